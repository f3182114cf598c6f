//! Source profiles: updating them, rejecting invalid ones, and dry runs of messages.

use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use schema_env::Clock;
use schema_env::fake::SeededRng;
use serde_json::{Value, json};

use super::world::{Node, TREATS};

const PASSWORD: &str = "correct horse battery";
const SOURCE: &str = "/api/v1/sources/LAB%7CNORTH";
const TRY: &str = "/api/v1/sources/try";
const RESULT: &str = "MSH|^~\\&|LAB|NORTH|MED|HERE|20261123080000||ORU^R01|1|P|2.5.1\r\
    PID|1||MRN-p1\rOBR|1||F1|85353-1^Vital signs^LN|||20261123080000\r\
    OBX|1|NM|8867-4^Heart rate^LN||190|/min|||||F\r";

fn kinds(patient: &Value) -> Vec<&str> {
    let items = patient["would_record"].as_array().unwrap().iter();
    items.map(|item| item["kind"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn profile_is_patched_by_member_and_invalid_updates_change_nothing() {
    let node = Node::new().await;
    let berlin = json!({ "profile": { "time_zone": "Europe/Berlin" } });
    node.post(SOURCE, &berlin).await.expect(200);
    let wrong = json!({ "profile": { "time_zone": "Berlin" } });
    node.post(SOURCE, &wrong).await.refused(400, "MED-NODE-013");
    let known = node.get(SOURCE).await.expect(200);
    assert_eq!(known.at("/profile/time_zone"), "Europe/Berlin");
    assert_eq!(known.at("/revision"), 1);
    node.get("/api/v1/sources/OTHER%7CNORTH").await.expect(404);
}

#[tokio::test]
async fn dry_run_changes_nothing() {
    let node = Node::new().await;
    node.register("p1").await;
    let before = node.get("/api/v1/patients/p1").await.expect(200);
    let tried = node.send("POST", TRY, TREATS, RESULT).await.expect(200);
    assert_eq!(tried.at("/patients/0/patient"), "p1", "{}", tried.text);
    let kinds = kinds(tried.at("/patients/0"));
    assert!(kinds.contains(&"observation") && kinds.contains(&"alert"), "{}", tried.text);
    let after = node.get("/api/v1/patients/p1").await.expect(200);
    assert_eq!(
        (after.at("/latest"), after.at("/alerts")),
        (before.at("/latest"), before.at("/alerts"))
    );
}

/// PHI-1: scores and alerts come from the record, not from the message.
#[tokio::test]
async fn dry_run_without_read_access_returns_only_message_content() {
    let node = Node::new().await;
    node.register("p1").await;
    let tenant = node.gateway.tenant.as_str().to_owned();
    let rights = Rights { roles: vec!["operator".to_owned()], tenant, ..Rights::default() };
    let eve = Account::new("eve".to_owned(), PASSWORD, rights, &SeededRng::new(1)).unwrap();
    let node = node.guarded(Directory { account: vec![eve.clone()], ..Directory::default() });
    let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
    let code = eve.code_at(seconds).unwrap();
    let body = json!({ "name": "eve", "password": PASSWORD, "code": code }).to_string();
    let login = node.send("POST", "/auth/login", &[], body).await.expect(200);
    let bearer = format!("Bearer {}", login.at("/access_token").as_str().unwrap());
    let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "HSYSADMIN")];
    let tried = node.send("POST", TRY, &headers, Body::from(RESULT)).await.expect(200);
    assert_eq!(tried.at("/patients/0/withheld"), true, "{}", tried.text);
    assert_eq!(kinds(tried.at("/patients/0")), ["observation"], "{}", tried.text);
}
