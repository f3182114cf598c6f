//! Account administration through the API: who may use it, secrets that are returned only once, and
//! immediate lockout.

use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use schema_env::Clock;
use schema_env::fake::SeededRng;
use serde_json::{Value, json};

use super::world::{Answer, Node};

const PASSWORD: &str = "correct horse battery";

fn account(name: &str, role: &str, seed: u64) -> Account {
    let rights = Rights { roles: vec![role.to_owned()], ..Rights::default() };
    Account::new(name.to_owned(), PASSWORD, rights, &SeededRng::new(seed)).unwrap()
}

struct Site {
    node: Node,
    vera: Account,
    ada: Account,
}

impl Site {
    async fn new() -> Self {
        let (vera, ada) = (account("vera", "administrator", 1), account("ada", "clinician", 2));
        let directory =
            Directory { account: vec![vera.clone(), ada.clone()], ..Directory::default() };
        Self { node: Node::new().await.guarded(directory), vera, ada }
    }

    fn code(&self, account: &Account) -> String {
        let seconds = self.node.clock.wall_unix_micros() / 1_000_000;
        account.code_at(u64::try_from(seconds).unwrap()).unwrap()
    }

    async fn log_in(&self, account: &Account, password: &str) -> Answer {
        let code = self.code(account);
        let body = json!({ "name": account.name, "password": password, "code": code });
        self.node.send("POST", "/auth/login", &[], body.to_string()).await
    }

    async fn token(&self, account: &Account) -> String {
        let answer = self.log_in(account, PASSWORD).await.expect(200);
        answer.at("/access_token").as_str().unwrap().to_owned()
    }

    async fn ask(&self, token: &str, method: &str, path: &str, body: &Value) -> Answer {
        let bearer = format!("Bearer {token}");
        let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "HSYSADMIN")];
        let body = if method == "GET" { Body::empty() } else { body.to_string().into() };
        self.node.send(method, &format!("/api/v1/{path}"), &headers, body).await
    }
}

/// Returns the account with the TOTP secret from the response's `otpauth` URI, as an authenticator
/// app would store it.
fn with_codes(name: &str, told: &Answer) -> Account {
    let address = told.at("/otpauth").as_str().unwrap();
    let (_, rest) = address.split_once("secret=").unwrap();
    let codes = rest.split('&').next().unwrap().to_owned();
    Account { name: name.to_owned(), codes, ..account("nobody", "clinician", 9) }
}

#[tokio::test]
async fn added_account_can_log_in_and_lockout_is_immediate() {
    let site = Site::new().await;
    let vera = site.token(&site.vera).await;
    let wanted =
        json!({ "password": "a long first one", "roles": ["clinician"], "facilities": ["NORTH"] });
    let made = site.ask(&vera, "POST", "accounts/tom", &wanted).await.expect(200);
    let tom = with_codes("tom", &made);
    site.ask(&vera, "POST", "accounts/tom", &wanted).await.expect(409);
    let issued = site.log_in(&tom, "a long first one").await.expect(200);
    let token = issued.at("/access_token").as_str().unwrap();
    let me = site.ask(token, "GET", "me", &json!({})).await.expect(200);
    assert_eq!(me.json["facilities"], json!(["NORTH"]));

    let listed = site.ask(&vera, "GET", "accounts", &json!({})).await.expect(200);
    assert!(!listed.text.contains("argon2") && !listed.text.contains(&tom.codes), "no secret");
    let names: Vec<&Value> = listed.list("/accounts").iter().map(|one| &one["name"]).collect();
    assert_eq!(names, ["ada", "tom", "vera"]);

    site.ask(&vera, "POST", "accounts/tom/lock", &json!({ "locked": true })).await.expect(200);
    site.ask(token, "GET", "me", &json!({})).await.expect(401);
    site.node.advance_seconds(90);
    site.log_in(&tom, "a long first one").await.expect(401);
    site.ask(&vera, "POST", "accounts/tom/lock", &json!({ "locked": false })).await.expect(200);
    site.ask(token, "GET", "me", &json!({})).await.expect(401);
    site.node.advance_seconds(90);
    site.log_in(&tom, "a long first one").await.expect(200);
    site.ask(&vera, "POST", "accounts/tom/remove", &json!({})).await.expect(200);
    site.node.advance_seconds(90);
    site.log_in(&tom, "a long first one").await.expect(401);
}

#[tokio::test]
async fn only_administrators_manage_accounts_and_changes_are_audited_aud_1() {
    let site = Site::new().await;
    let (vera, ada) = (site.token(&site.vera).await, site.token(&site.ada).await);
    let wanted = json!({ "roles": ["system"] });
    for path in ["accounts/gate", "accounts/vera/lock", "accounts/vera/second-factor"] {
        site.ask(&ada, "POST", path, &wanted).await.refused(403, "MED-AUTH-006");
    }
    site.ask(&ada, "GET", "accounts", &json!({})).await.refused(403, "MED-AUTH-006");
    site.ask(&vera, "POST", "accounts/gate", &wanted).await.expect(200);
    assert!(site.node.gateway.security.as_ref().unwrap().authenticate_certificate("gate").is_ok());
    for (name, body, status) in [
        ("x", json!({ "roles": ["clinican"] }), 400),
        ("x", json!({ "roles": ["clinician"], "password": "short" }), 400),
        ("a%23b", json!({ "roles": ["clinician"] }), 400),
        ("vera/lock", json!({ "locked": true }), 400),
        ("vera/remove", json!({}), 409),
        ("nobody/lock", json!({ "locked": true }), 404),
    ] {
        let path = format!("accounts/{name}");
        site.ask(&vera, "POST", &path, &body).await.expect(status);
    }
    let log = site.node.gateway.runtime.snapshot().await.unwrap();
    let desk = site.node.gateway.facility("accounts");
    let trail = actors_runtime::trail::of_entity(&*log, &desk, 100).await.unwrap();
    let of_vera = trail.iter().filter(|entry| entry.record.principal.as_str() == "vera");
    let done: Vec<&str> = of_vera.map(|entry| entry.record.operation.as_str()).collect();
    assert_eq!(done, ["account-add gate"]);
}

#[tokio::test]
async fn new_second_factor_ends_existing_sessions() {
    let site = Site::new().await;
    let (vera, ada) = (site.token(&site.vera).await, site.token(&site.ada).await);
    let told = site.ask(&vera, "POST", "accounts/ada/second-factor", &json!({})).await.expect(200);
    site.ask(&ada, "GET", "me", &json!({})).await.expect(401);
    site.node.advance_seconds(90);
    site.log_in(&site.ada, PASSWORD).await.expect(401);
    let ada = with_codes("ada", &told);
    let token = site.token(&ada).await;
    let me = site.ask(&token, "GET", "me", &json!({})).await.expect(200);
    assert_eq!(me.json["roles"], json!(["clinician"]), "roles from the file are retained");
}

#[tokio::test]
async fn users_can_change_their_password_with_credentials_and_log_out() {
    let site = Site::new().await;
    let token = site.token(&site.ada).await;
    site.node.advance_seconds(90);
    let new = "staple them together";
    let change =
        |password: &str, code: &str| json!({ "password": password, "code": code, "new": new });
    let wrong = change("not hers at all", &site.code(&site.ada));
    site.ask(&token, "POST", "me/password", &wrong).await.refused(401, "MED-AUTH-002");
    let right = change(PASSWORD, &site.code(&site.ada));
    site.ask(&token, "POST", "me/password", &right).await.expect(200);
    site.node.advance_seconds(90);
    site.log_in(&site.ada, PASSWORD).await.expect(401);
    site.log_in(&site.ada, "staple them together").await.expect(200);

    site.ask(&token, "POST", "me/leave", &json!({})).await.expect(200);
    site.ask(&token, "GET", "me", &json!({})).await.expect(401);
}

#[tokio::test]
async fn permissions_are_reported_per_purpose() {
    let site = Site::new().await;
    let (vera, ada) = (site.token(&site.vera).await, site.token(&site.ada).await);
    let of_ada = site.ask(&ada, "GET", "me/purposes", &json!({})).await.expect(200);
    let treat = of_ada.list("/purposes").iter().find(|one| one["purpose"] == "TREAT").unwrap();
    let desks = treat["desks"].as_array().unwrap();
    assert!(desks.contains(&json!("alerts")) && !desks.contains(&json!("cluster")), "{treat}");
    let waits = site.ask(&ada, "GET", "waiting", &json!({})).await.expect(200);
    let expected =
        json!({ "alerts": 0, "quarantined": null, "emergencies": null, "stalled_feeds": [] });
    assert_eq!(waits.json, expected);
    let of_vera = site.ask(&vera, "GET", "me/purposes", &json!({})).await.expect(200);
    assert!(of_vera.text.contains("accounts") && !of_vera.text.contains("alerts"));
}
