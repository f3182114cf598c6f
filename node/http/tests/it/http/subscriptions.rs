//! FHIR subscriptions from the subscriber's side, with a mock receiver that tracks event numbers,
//! rejects requests, drops responses and goes offline.

use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use node_gateway::config::IngestLimits;
use node_gateway::webhook_target::{WebhookAllowlist, WebhookTarget};
use node_outbound::post::Dial;
use node_outbound::subscriptions::run;
use schema_env::net::{BoxedDuplex, NetFuture};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use super::world::{Node, TREATS, patient};

/// A request received by the mock receiver.
#[derive(Debug, Clone)]
struct Notification {
    line: String,
    head: String,
    body: Value,
}

/// The mock endpoint that receives notifications.
struct Receiver {
    notifications: Mutex<Vec<Notification>>,
    arrival: Notify,
    /// The HTTP status of its responses. With 0, it records the request but does not respond.
    answers: AtomicU16,
}

impl Receiver {
    fn new() -> Arc<Self> {
        let answers = AtomicU16::new(200);
        Arc::new(Self { notifications: Mutex::default(), arrival: Notify::new(), answers })
    }

    fn notifications(&self) -> Vec<Notification> {
        self.notifications.lock().unwrap().clone()
    }

    fn answer(&self, status: u16) {
        self.answers.store(status, Ordering::Relaxed);
    }

    /// Returns the type and the event numbers of each notification received.
    fn summary(&self) -> Vec<(String, Vec<u64>)> {
        self.notifications().iter().map(|notification| summary(&notification.body)).collect()
    }
}

fn parameters<'a>(body: &'a Value, name: &'a str) -> impl Iterator<Item = &'a Value> {
    let listed = body.pointer("/entry/0/resource/parameter").and_then(Value::as_array);
    listed.into_iter().flatten().filter(move |one| one["name"] == name)
}

fn summary(body: &Value) -> (String, Vec<u64>) {
    let kind = parameters(body, "type").next().map_or("", |one| one["valueCode"].as_str().unwrap());
    let number = |event: &Value| event["part"][0]["valueString"].as_str().unwrap().parse().unwrap();
    (kind.to_owned(), parameters(body, "notification-event").map(number).collect())
}

struct Line(Arc<Receiver>);

impl Dial for Line {
    fn dial<'a>(&'a self, _target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex> {
        let (ours, theirs) = tokio::io::duplex(64 * 1024);
        tokio::spawn(receive(Arc::clone(&self.0), theirs));
        Box::pin(async move { Ok(Box::new(ours) as BoxedDuplex) })
    }
}

async fn receive(receiver: Arc<Receiver>, mut stream: DuplexStream) {
    let (mut held, mut part) = (Vec::new(), [0; 4096]);
    let (head, mut body) = loop {
        let count = stream.read(&mut part).await.unwrap_or(0);
        if count == 0 {
            return;
        }
        held.extend_from_slice(&part[..count]);
        if let Some(end) = held.windows(4).position(|four| four == b"\r\n\r\n") {
            break (String::from_utf8(held[..end].to_vec()).unwrap(), held[end + 4..].to_vec());
        }
    };
    let lines = head.lines().filter_map(|line| line.split_once(": "));
    let mut length = lines.filter(|(name, _)| name.eq_ignore_ascii_case("content-length"));
    let length: usize = length.next_back().map_or(0, |(_, length)| length.parse().unwrap());
    while body.len() < length {
        let count = stream.read(&mut part).await.unwrap_or(0);
        if count == 0 {
            return;
        }
        body.extend_from_slice(&part[..count]);
    }
    let body = serde_json::from_slice(&body).unwrap_or(Value::Null);
    let line = head.lines().next().unwrap().to_owned();
    receiver.notifications.lock().unwrap().push(Notification { line, head, body });
    receiver.arrival.notify_waiters();
    match receiver.answers.load(Ordering::Relaxed) {
        0 => {}
        status => {
            let answer = format!("HTTP/1.1 {status} X\r\ncontent-length: 0\r\n\r\n");
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    }
}

/// A node with a running subscription service.
struct Fixture {
    node: Node,
    receiver: Arc<Receiver>,
    serving: JoinHandle<()>,
    stopping: watch::Sender<bool>,
}

impl Fixture {
    async fn new() -> Self {
        let hooks =
            WebhookAllowlist { hosts: vec!["hooks.example".to_owned()], allows_plain: false };
        let node = Node::with(IngestLimits { hooks, ..IngestLimits::default() }).await;
        let (receiver, stopping) = (Receiver::new(), watch::Sender::new(false));
        let serving = serve(&node, &receiver, &stopping);
        Self { node, receiver, serving, stopping }
    }

    /// Aborts the subscription service mid-operation and starts it again.
    fn restart(&mut self) {
        self.serving.abort();
        self.serving = serve(&self.node, &self.receiver, &self.stopping);
    }

    /// Advances time until the receiver satisfies the predicate.
    async fn until(&self, holds: impl Fn(&Receiver) -> bool) {
        for _ in 0..3_000 {
            if holds(&self.receiver) {
                return;
            }
            self.pass(100).await;
        }
        panic!("timed out waiting for a notification: {:?}", self.receiver.summary());
    }

    /// Waits for the next notification, for at most `milliseconds`.
    async fn pass(&self, milliseconds: u32) {
        self.node.clock.advance_micros(milliseconds * 1_000);
        let time_limit = Duration::from_millis(u64::from(milliseconds));
        let _arrived =
            tokio::time::timeout(time_limit, self.receiver.arrival.notified()).await.is_ok();
    }

    async fn subscribe(&self, id: &str, body: &Value) {
        self.node.put(&format!("/fhir/Subscription/{id}"), body).await.expect(201);
        self.until_status(id, "active").await;
    }

    async fn until_status(&self, id: &str, status: &str) -> Value {
        for _ in 0..3_000 {
            let read = self.node.get(&format!("/fhir/Subscription/{id}")).await;
            if read.json["status"] == status {
                return read.json;
            }
            self.pass(100).await;
        }
        panic!("timed out waiting for status {status}");
    }
}

fn serve(node: &Node, receiver: &Arc<Receiver>, stopping: &watch::Sender<bool>) -> JoinHandle<()> {
    let line = Arc::new(Line(Arc::clone(receiver)));
    tokio::spawn(run(node.gateway.clone(), line, stopping.subscribe()))
}

const GUIDE: &str = "http://hl7.org/fhir/uv/subscriptions-backport/StructureDefinition";

fn to_topic(id: &str, topic: &str, filters: &[&str], content: &str) -> Value {
    let filter = |text: &&str| {
        let url = format!("{GUIDE}/backport-filter-criteria");
        json!({ "url": url, "valueString": text })
    };
    let content =
        json!({ "url": format!("{GUIDE}/backport-payload-content"), "valueCode": content });
    json!({
        "resourceType": "Subscription",
        "id": id,
        "meta": { "profile": [format!("{GUIDE}/backport-subscription")] },
        "status": "requested",
        "reason": "test",
        "criteria": format!("urn:medulla:topic:{topic}"),
        "_criteria": { "extension": filters.iter().map(filter).collect::<Vec<_>>() },
        "channel": {
            "type": "rest-hook",
            "endpoint": "https://hooks.example/in",
            "header": ["Authorization: Bearer s3cret"],
            "payload": "application/fhir+json",
            "_payload": { "extension": [content] },
        },
    })
}

fn heart_rate(id: &str, of: &str) -> Value {
    let coding = json!([{ "system": "http://loinc.org", "code": "8867-4" }]);
    json!({
        "resourceType": "Observation",
        "id": id,
        "status": "final",
        "code": { "coding": coding },
        "subject": { "reference": format!("Patient/{of}") },
        "effectiveDateTime": "2026-11-22T10:00:00Z",
        "valueQuantity": { "value": 72, "unit": "/min", "code": "/min",
                           "system": "http://unitsofmeasure.org" },
    })
}

#[tokio::test(start_paused = true)]
async fn events_arrive_in_order_with_number_and_focus() {
    let fixture = Fixture::new().await;
    let node = &fixture.node;
    node.register("before").await;
    let filters = ["Observation?code=http://loinc.org|8867-4&patient=Patient/p1"];
    let wanted = to_topic("s1", "resource-created", &filters, "full-resource");
    fixture.subscribe("s1", &wanted).await;
    let handshake = fixture.receiver.notifications().remove(0);
    assert_eq!(handshake.line, "POST /in HTTP/1.1");
    assert!(handshake.head.contains("authorization: Bearer s3cret"), "{}", handshake.head);
    assert_eq!(summary(&handshake.body), ("handshake".to_owned(), vec![]));
    node.register("p1").await;
    node.register("p2").await;
    for number in 1..=5 {
        for of in ["p1", "p2"] {
            let id = format!("{of}-{number}");
            node.put(&format!("/fhir/Observation/{id}"), &heart_rate(&id, of)).await.expect(201);
        }
    }
    let numbers = |receiver: &Receiver| -> Vec<u64> {
        receiver.summary().into_iter().flat_map(|(_, numbers)| numbers).collect()
    };
    fixture.until(|receiver| numbers(receiver).len() >= 5).await;
    assert_eq!(numbers(&fixture.receiver), [1, 2, 3, 4, 5]);
    let notifications = fixture.receiver.notifications();
    let entries =
        notifications.iter().flat_map(|one| one.body["entry"].as_array().unwrap()[1..].to_vec());
    let ids: Vec<Value> = entries.map(|entry| entry["resource"]["id"].clone()).collect();
    assert_eq!(ids, ["p1-1", "p1-2", "p1-3", "p1-4", "p1-5"]);
    let status = node.get("/fhir/Subscription/s1/$status").await.expect(200);
    let count = status.json.pointer("/entry/0/resource/parameter/4/valueString");
    assert_eq!(count, Some(&json!("5")), "{}", status.text);
    let again = node.get("/fhir/Subscription/s1/$events?eventsSinceNumber=4&content=id-only").await;
    assert_eq!(summary(&again.expect(200).json), ("query-event".to_owned(), vec![4, 5]));
}

#[tokio::test(start_paused = true)]
async fn undelivered_events_are_resent_with_the_same_numbers() {
    let mut fixture = Fixture::new().await;
    fixture.subscribe("s1", &to_topic("s1", "resource-changed", &["Patient?"], "id-only")).await;
    // The receiver gets the notification, but its response is lost.
    fixture.receiver.answer(0);
    fixture.node.register("p1").await;
    fixture.until(|receiver| receiver.notifications().len() >= 2).await;
    fixture.restart();
    fixture.receiver.answer(503);
    fixture.node.register("p2").await;
    fixture.until(|receiver| receiver.notifications().len() >= 3).await;
    fixture.receiver.answer(200);
    for number in 3..=20 {
        fixture.node.register(&format!("p{number}")).await;
        if number % 5 == 0 {
            fixture.restart();
        }
    }
    for _ in 0..200 {
        fixture.pass(1_000).await;
    }
    let summary = fixture.receiver.summary();
    let mut reached = 0;
    for number in summary.iter().flat_map(|(_, numbers)| numbers) {
        // There are no gaps, and only unacknowledged events are repeated.
        assert!(*number <= reached + 1, "{summary:?}");
        reached = reached.max(*number);
    }
    assert_eq!(reached, 20);
    let events = fixture.node.get("/fhir/Subscription/s1/$events").await.expect(200);
    let focus = |event: &Value| {
        let parts = event["part"].as_array().unwrap();
        let focus = parts.iter().find(|part| part["name"] == "focus").unwrap();
        focus["valueReference"]["reference"]
            .as_str()
            .unwrap()
            .rsplit('/')
            .next()
            .unwrap()
            .to_owned()
    };
    let order: Vec<String> = parameters(&events.json, "notification-event").map(focus).collect();
    let wanted: std::collections::BTreeSet<String> = (1..=20).map(|n| format!("p{n}")).collect();
    assert_eq!(order.len(), 20);
    assert_eq!(order.into_iter().collect::<std::collections::BTreeSet<_>>(), wanted);
}

#[tokio::test(start_paused = true)]
async fn unreachable_receiver_puts_the_subscription_in_error() {
    let fixture = Fixture::new().await;
    fixture.receiver.answer(302);
    let wanted = to_topic("s1", "resource-created", &["Patient?"], "empty");
    fixture.node.put("/fhir/Subscription/s1", &wanted).await.expect(201);
    let failed = fixture.until_status("s1", "error").await;
    assert!(failed["error"].as_str().unwrap().contains("redirects are not followed"), "{failed}");
    // The subscription's owner reactivates it.
    fixture.receiver.answer(200);
    fixture.node.put("/fhir/Subscription/s1", &wanted).await.expect(200);
    let active = fixture.until_status("s1", "active").await;
    assert_eq!(active.get("error"), None);
    fixture.node.register("p1").await;
    fixture.until(|receiver| receiver.summary().iter().any(|one| one.1 == [1])).await;
    let notifications = fixture.receiver.notifications();
    assert!(!notifications.last().unwrap().body.to_string().contains("Patient/"), "empty payload");
    let off = json!({ "status": "off" });
    let mut body = wanted.clone();
    body["status"] = off["status"].clone();
    fixture.node.put("/fhir/Subscription/s1", &body).await.expect(200);
    fixture.node.register("p2").await;
    let other = to_topic("s2", "resource-created", &["Patient?"], "empty");
    fixture.subscribe("s2", &other).await;
    fixture.node.send("DELETE", "/fhir/Subscription/s2", TREATS, "").await.expect(204);
    fixture.node.register("p3").await;
    fixture.pass(5_000).await;
    let events: Vec<_> =
        fixture.receiver.summary().into_iter().filter(|one| !one.1.is_empty()).collect();
    assert_eq!(events.len(), 1, "{events:?}");
}

#[tokio::test(start_paused = true)]
async fn r4_search_criteria_subscription_is_supported() {
    let fixture = Fixture::new().await;
    let channel = json!({
        "type": "rest-hook",
        "endpoint": "https://hooks.example/fhir",
        "payload": "application/fhir+json",
    });
    let wanted = json!({
        "resourceType": "Subscription",
        "status": "requested",
        "reason": "test",
        "criteria": "Observation?code=http://loinc.org|8867-4",
        "channel": channel,
    });
    // Create the subscription in a transaction, together with a resource that does not trigger it
    // yet.
    let entry = |method: &str, url: &str, resource: &Value| {
        let request = json!({ "method": method, "url": url });
        json!({ "resource": resource, "request": request })
    };
    let bundle = json!({
        "resourceType": "Bundle",
        "type": "transaction",
        "entry": [
            entry("POST", "Subscription", &wanted),
            entry("PUT", "Patient/p1", &patient("p1")),
        ],
    });
    let stored = fixture.node.post("/fhir", &bundle).await.expect(200);
    let location = stored.json["entry"][0]["response"]["location"].as_str().unwrap().to_owned();
    let id = location.split("Subscription/").nth(1).unwrap().split('/').next().unwrap().to_owned();
    fixture.until_status(&id, "active").await;
    let body = heart_rate("o1", "p1");
    fixture.node.put("/fhir/Observation/o1", &body).await.expect(201);
    fixture.until(|receiver| !receiver.notifications().is_empty()).await;
    let notification = fixture.receiver.notifications().remove(0);
    assert_eq!(notification.line, "PUT /fhir/Observation/o1 HTTP/1.1");
    assert!(notification.head.contains("x-medulla-event: 1"), "{}", notification.head);
    assert_eq!(notification.body["valueQuantity"]["value"], 72);
}

#[tokio::test(start_paused = true)]
async fn unsupported_subscription_is_rejected_with_a_reason() {
    let fixture = Fixture::new().await;
    let good = to_topic("s1", "resource-created", &["Patient?"], "id-only");
    let refused = [
        ("/criteria", json!("urn:medulla:topic:weather"), "no such topic"),
        ("/criteria", json!("Observation?patient.name=Anna"), "other resources"),
        ("/criteria", json!("Patient?_has:Observation:patient:code=1"), "other resources"),
        ("/criteria", json!("Observation?code:in=http://example.org/set"), "alone"),
        ("/criteria", json!("Observation?colour=blue"), "colour"),
        ("/criteria", json!("Observation?code=1&_sort=date"), "sorted"),
        ("/channel/endpoint", json!("https://elsewhere.example/"), "may not go to this host"),
        ("/channel/endpoint", json!("http://hooks.example/"), "https"),
        ("/channel/type", json!("email"), "rest-hook"),
        ("/channel/payload", json!("application/fhir+xml"), "json"),
        ("/channel/header", json!(["Host: elsewhere.example"]), "header"),
        (
            "/_criteria/extension",
            json!([{
                "url": format!("{GUIDE}/backport-filter-criteria"), "valueString": "code=1",
            }]),
            "must specify the resource type",
        ),
        ("/end", json!("2020-01-01T00:00:00Z"), "in the past"),
    ];
    for (place, value, reason) in refused {
        let mut body = good.clone();
        if place == "/end" {
            body["end"] = value;
        } else {
            *body.pointer_mut(place).unwrap() = value;
        }
        let answer = fixture.node.put("/fhir/Subscription/s1", &body).await.expect(422);
        assert!(answer.text.contains(reason), "{place}: {}", answer.text);
    }
    fixture.node.get("/fhir/Subscription/s1").await.expect(404);
    assert!(fixture.receiver.notifications().is_empty());
    let statement = fixture.node.get("/fhir/metadata").await.expect(200);
    assert!(statement.text.contains("urn:medulla:topic:patient-admission"));
}

#[tokio::test(start_paused = true)]
async fn resource_with_a_withheld_second_patient_is_notified_masked() {
    let fixture = Fixture::new().await;
    let node = &fixture.node;
    for id in ["p1", "p2"] {
        node.register(id).await;
        let filter = format!("Appointment?actor=Patient/{id}");
        let wanted = to_topic(id, "resource-created", &[filter.as_str()], "full-resource");
        fixture.subscribe(id, &wanted).await;
    }
    let consent = json!({
        "resourceType": "Consent", "id": "c1", "status": "active",
        "scope": { "coding": [{ "code": "patient-privacy" }] },
        "category": [{ "text": "privacy" }], "policyRule": { "text": "house rules" },
        "patient": { "reference": "Patient/p2" },
        "provision": { "type": "deny", "purpose": [{ "code": "TREAT" }] },
    });
    node.put("/fhir/Consent/c1", &consent).await.expect(201);
    let attends = |who: &str| json!({ "status": "accepted", "actor": { "reference": who } });
    let appointment = json!({
        "resourceType": "Appointment", "id": "a1", "status": "proposed",
        "participant": [attends("Patient/p1"), attends("Patient/p2")],
    });
    let headers = [("x-medulla-principal", "clerk"), ("x-medulla-purpose", "ETREAT")];
    node.send("PUT", "/fhir/Appointment/a1", &headers, appointment.to_string()).await.expect(201);
    fixture.until(|receiver| receiver.summary().iter().any(|one| one.1 == [1])).await;
    let sent = fixture.receiver.notifications().pop().unwrap().body;
    let resource = sent["entry"][1]["resource"].to_string();
    assert!(resource.contains("Patient/p1") && !resource.contains("Patient/p2"), "{sent}");
    // A filter on the withheld patient must not reveal the appointment.
    let status = node.get("/fhir/Subscription/p2/$status").await.expect(200);
    assert_eq!(status.at("/entry/0/resource/parameter/4/valueString"), "0");
}
