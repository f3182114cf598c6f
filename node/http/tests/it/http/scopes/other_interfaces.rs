//! Scopes on data that is delivered asynchronously or through another interface: exports,
//! subscriptions and the typed API.

use std::sync::Arc;
use std::time::Duration;

use node_gateway::webhook_target::WebhookTarget;
use node_outbound::post::Dial;
use node_outbound::subscriptions::run;
use schema_env::net::{BoxedDuplex, NetFuture};
use serde_json::{Value, json};

use super::{Client, LAB, Site, observation};

fn path(url: &str) -> &str {
    url.strip_prefix("http://localhost").unwrap()
}

/// Runs an export, and returns its status path and the sorted ids in its files.
async fn export(client: &Client<'_>, request: &str) -> (String, String) {
    let begun = client.get(request).await.expect(202);
    let status = path(begun.header("content-location"));
    let mut manifest = client.get(status).await;
    while manifest.status == 202 {
        tokio::task::yield_now().await;
        manifest = client.get(status).await;
    }
    let mut ids = Vec::new();
    for file in manifest.expect(200).list("/output") {
        let lines = client.get(path(file["url"].as_str().unwrap())).await.expect(200).text;
        assert_eq!(file["count"], lines.lines().count());
        let resources = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        ids.extend(resources.map(|one| one["id"].as_str().unwrap().to_owned()));
    }
    ids.sort_unstable();
    (status.to_owned(), ids.join(" "))
}

#[tokio::test]
async fn an_export_has_only_what_is_in_scope() {
    let site = Site::new().await;
    let filtered = site.service("system/Observation.rs?category=laboratory system/Condition.read");
    let (status, ids) = export(&filtered, "$export").await;
    assert_eq!(ids, "c1 c2 lab1 lab2");
    filtered.denied("GET", "$export?_type=Patient", &Value::Null).await;
    let narrower = site.service("system/Condition.rs");
    narrower.denied("GET", &status, &Value::Null).await;
    assert_eq!(export(&narrower, "Patient/$export").await.1, "c1 c2");
    let app = site.app("patient/*.rs");
    assert_eq!(export(&app, "Patient/$export").await.1, "c1 lab1 p1 vit1");
    app.denied("GET", "Patient/$export?patient=p2", &Value::Null).await;
}

#[tokio::test]
async fn other_interfaces_need_a_scope_for_all_data() {
    let site = Site::new().await;
    for path in ["/api/v1/patients", "/api/v1/patients/p1"] {
        site.service("system/*.rs").get(path).await.expect(200);
        for scopes in ["system/Patient.rs", "system/*.rs?_id=p1", "patient/*.rs"] {
            site.service(scopes).denied("GET", path, &Value::Null).await;
        }
    }
}

struct NoNetwork;

impl Dial for NoNetwork {
    fn dial<'a>(&'a self, _target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test(start_paused = true)]
async fn a_subscription_reports_only_what_is_in_scope() {
    let site = Site::new().await;
    let stopping = tokio::sync::watch::Sender::new(false);
    tokio::spawn(run(site.0.gateway.clone(), Arc::new(NoNetwork), stopping.subscribe()));
    let app = site.system("kiosk", &format!("{LAB} patient/Subscription.crus"));
    let to = |criteria: &str| {
        json!({
            "resourceType": "Subscription", "id": "s1", "status": "requested", "reason": "test",
            "criteria": criteria, "channel": { "type": "websocket" },
        })
    };
    app.denied("PUT", "Subscription/s1", &to("Condition?")).await;
    app.send("PUT", "Subscription/s1", &to("Observation?code=8867-4")).await.expect(201);
    for (id, patient) in [("vit3", "p1"), ("lab4", "p2"), ("lab3", "p1")] {
        let path = format!("Observation/{id}");
        site.service("").send("PUT", &path, &observation(id, patient)).await.expect(201);
    }
    for _ in 0..3_000 {
        let events = app.get("Subscription/s1/$events?content=id-only").await.expect(200).text;
        if events.contains("lab3") {
            assert!(!events.contains("vit3") && !events.contains("lab4"), "{events}");
            return;
        }
        site.0.clock.advance_micros(100_000);
        let pause = tokio::time::timeout(Duration::from_millis(100), std::future::pending::<()>());
        pause.await.unwrap_err();
    }
    panic!("timed out waiting for the event");
}
