//! End-to-end tests from FHIR vital signs to a score, an alert, its acknowledgement and the
//! explanation.

use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use node_rest::limits::WATCHERS_MAX;
use serde_json::{Value, json};

use super::world::{Node, TREATS, bundle, vital};

/// Returns vital signs whose NEWS2 is 3 + 3 + 2 + 3 + 3 + 0 + 2, according to the Royal College of
/// Physicians table.
fn very_ill(patient: &str) -> Vec<Value> {
    let at = "2026-11-22T23:00:00Z";
    let mut resources = vec![
        vital(patient, "9279-1", "26", "/min", at),
        vital(patient, "2708-6", "90", "%", at),
        vital(patient, "3151-8", "4", "L/min", at),
        vital(patient, "8480-6", "85", "mm[Hg]", at),
        vital(patient, "8867-4", "135", "/min", at),
        vital(patient, "8310-5", "39.5", "Cel", at),
    ];
    let mut awake = vital(patient, "67775-7", "0", "1", at);
    let map = awake.as_object_mut().unwrap();
    map.remove("valueQuantity");
    map.insert("valueString".to_owned(), json!("Alert"));
    resources.push(awake);
    resources
}

async fn observe(node: &Node, resources: &[Value]) {
    let entries: Vec<Value> = resources
        .iter()
        .map(|resource| {
            json!({
                "resource": resource,
                "request": { "method": "POST", "url": "Observation" },
            })
        })
        .collect();
    node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
}

#[tokio::test]
async fn vital_signs_raise_an_alert_that_is_acknowledged_and_resolved() {
    let node = Node::new().await;
    node.register("p1").await;
    observe(&node, &very_ill("p1")).await;
    let view = node.get("/api/v1/patients/p1").await.expect(200);
    let scores = view.list("/scores");
    let news2 = scores.iter().find(|score| score["model"] == "news2").unwrap();
    assert_eq!((&news2["minimum"], &news2["complete"]), (&json!(16), &json!(true)));
    assert_eq!(news2["band"], "high");

    let open = node.get("/api/v1/alerts").await.expect(200);
    let alert = open.list("/alerts").iter().find(|alert| alert["condition"] == "news2").unwrap();
    assert_eq!((&alert["severity"], &alert["status"]), (&json!("critical"), &json!("active")));
    let path = format!("/api/v1/alerts/p1/{}", alert["id"].as_str().unwrap());
    let taken = node.post(&format!("{path}/acknowledge"), &json!({})).await.expect(200);
    assert_eq!(taken.at("/alert/status"), "acknowledged");
    assert_eq!(taken.at("/alert/acknowledged_by"), "nurse:ada");
    node.post(&format!("{path}/acknowledge"), &json!({})).await.refused(409, "MED-PAT-004");
    let nameless = [("x-medulla-principal", "clerk:eve")];
    let denied = node.send("POST", &format!("{path}/resolve"), &nameless, "{}").await;
    denied.refused(403, "MED-AUTH-001");
    node.post(&format!("{path}/resolve"), &json!({})).await.expect(200);
    let open = node.get("/api/v1/alerts").await.expect(200);
    assert!(open.list("/alerts").iter().all(|alert| alert["condition"] != "news2"));
}

#[tokio::test]
async fn explain_names_every_input_with_age_and_origin() {
    let node = Node::new().await;
    node.register("p1").await;
    observe(&node, &very_ill("p1")).await;
    let explained = node.get("/api/v1/patients/p1/explain?model=news2").await.expect(200);
    let parts = explained.list("/explanations/0/parts");
    assert_eq!(parts.len(), 7);
    let heart = parts.iter().find(|part| part["parameter"] == "heart-rate").unwrap();
    assert_eq!(heart["points"], 3);
    let input = &heart["inputs"][0];
    assert_eq!((&input["value"], &input["age_seconds"]), (&json!(135), &json!(0)));
    assert_eq!(input["source"], "fhir:nurse:ada");
    assert_eq!(input["position"], "Bundle.entry[4].Observation");
    assert_eq!(input["message"].as_str().unwrap().len(), 64);
    assert_eq!(explained.at("/explanations/0/alert/condition"), "news2");
    node.get("/api/v1/patients/p1/explain?model=tarot").await.refused(400, "MED-NODE-013");
}

#[tokio::test]
async fn spo2_scale_is_set_by_a_clinician() {
    let node = Node::new().await;
    node.register("p1").await;
    observe(&node, &very_ill("p1")).await;
    node.post("/api/v1/patients/p1/oxygen-scale", &json!({ "scale": 3 }))
        .await
        .refused(400, "MED-NODE-013");
    node.post("/api/v1/patients/p1/oxygen-scale", &json!({ "scale": 2 })).await.expect(200);
    let view = node.get("/api/v1/patients/p1").await.expect(200);
    let scores = view.list("/scores");
    let news2 = scores.iter().find(|score| score["model"] == "news2").unwrap();
    assert_eq!(news2["minimum"], 13, "90 % on scale 2 scores no points");
}

#[tokio::test(start_paused = true)]
async fn watcher_is_notified_of_alert_changes() {
    let node = Node::new().await;
    node.register("p1").await;
    let mut request = Request::builder().uri("/api/v1/alerts/watch?scores=true");
    for (name, value) in TREATS {
        request = request.header(*name, *value);
    }
    let response = node.raw(request.body(Body::empty()).unwrap()).await;
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    let mut body = response.into_body();
    observe(&node, &very_ill("p1")).await;
    let mut received = String::new();
    while !(received.contains("\"condition\":\"news2\"")
        && received.contains("\"model\":\"news2\""))
    {
        let frame = body.frame().await.unwrap().unwrap();
        received.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
    }
    // The alert is not acknowledged, so a timer escalates it and the watcher is notified.
    node.advance_seconds(301);
    while !received.contains("\"status\":\"escalated\"") {
        let frame = body.frame().await.unwrap().unwrap();
        received.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
    }
    let open = node.get("/api/v1/alerts").await.expect(200);
    let alert = open.list("/alerts").iter().find(|alert| alert["condition"] == "news2").unwrap();
    let path = format!("/api/v1/alerts/p1/{}/acknowledge", alert["id"].as_str().unwrap());
    node.post(&path, &json!({})).await.expect(200);
    while !received.contains("\"status\":\"acknowledged\"") {
        let frame = body.frame().await.unwrap().unwrap();
        received.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
    }
}

/// Reads complete server-sent events until one contains `word`.
async fn events_until(body: &mut Body, word: &str) -> Vec<String> {
    let mut received = String::new();
    while !(received.contains(word) && received.ends_with("\n\n")) {
        let frame = body.frame().await.unwrap().unwrap();
        received.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
    }
    received.split_terminator("\n\n").map(str::to_owned).collect()
}

async fn watcher(node: &Node, last_event_id: &str) -> axum::response::Response {
    let mut request = Request::builder().uri("/api/v1/alerts/watch");
    for (name, value) in TREATS.iter().chain([&("last-event-id", last_event_id)]) {
        request = request.header(*name, *value);
    }
    node.raw(request.body(Body::empty()).unwrap()).await
}

#[tokio::test(start_paused = true)]
async fn reconnecting_watcher_receives_the_changes_it_missed() {
    let node = Node::new().await;
    for id in ["p1", "p2", "p3"] {
        node.register(id).await;
        observe(&node, &very_ill(id)).await;
    }
    let mut body = watcher(&node, "").await.into_body();
    let id_of =
        |event: &str| event.lines().find_map(|line| line.strip_prefix("id: ")).map(str::to_owned);
    // The final cursor of the initial scan is sent after all open alerts.
    let mut received = events_until(&mut body, "\"patient\":\"p3\"").await;
    while received.last().is_none_or(|event| event.contains("data:")) {
        let frame = body.frame().await.unwrap().unwrap();
        received
            .push(std::str::from_utf8(frame.data_ref().unwrap()).unwrap().trim_end().to_owned());
    }
    assert!(received.iter().all(|event| id_of(event).is_some()), "{received:?}");
    let last = id_of(received.last().unwrap()).unwrap();
    drop(body);
    let open = node.get("/api/v1/alerts").await.expect(200);
    let of = |id: &str| {
        let alert = open.list("/alerts").iter().find(|one| one["patient"] == id).unwrap();
        format!("/api/v1/alerts/{id}/{}", alert["id"].as_str().unwrap())
    };
    node.post(&format!("{}/resolve", of("p1")), &json!({})).await.expect(200);
    node.post(&format!("{}/acknowledge", of("p2")), &json!({})).await.expect(200);
    let mut body = watcher(&node, &last).await.into_body();
    let received = events_until(&mut body, "\"status\":\"acknowledged\"").await;
    assert!(
        received.iter().all(|event| id_of(event).is_some_and(|id| !id.is_empty())),
        "{received:?}"
    );
    let received: Vec<&String> = received.iter().filter(|event| event.contains("data:")).collect();
    assert_eq!(received.len(), 2, "nothing else changed: {received:?}");
    assert!(received[0].contains("\"patient\":\"p1\"") && received[0].contains("\"resolved\""));
    let refused = watcher(&node, "00ff").await;
    assert_eq!(refused.status(), 400);
}

#[tokio::test]
async fn watchers_are_bounded_lim_1() {
    let node = Node::new().await;
    let watch = || {
        let request = Request::builder().uri("/api/v1/alerts/watch");
        request.header("x-medulla-purpose", "TREAT").body(Body::empty()).unwrap()
    };
    let mut held = Vec::new();
    for _ in 0..WATCHERS_MAX {
        held.push(node.raw(watch()).await);
    }
    assert!(held.iter().all(|response| response.status() == 200));
    node.get("/api/v1/alerts/watch").await.refused(429, "MED-NODE-001");
    held.clear();
    assert_eq!(node.raw(watch()).await.status(), 200, "a disconnect frees capacity");
}
