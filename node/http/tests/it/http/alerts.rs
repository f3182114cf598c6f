//! Alert handling over HTTP: temporary muting, escalation, competing acknowledgements, call lists
//! and ward load.

use node_gateway::context::Caller;
use node_hl7::message;
use serde_json::{Value, json};

use super::world::{Node, vital};

/// Creates an admitted patient with a critical potassium value.
async fn ill() -> Node {
    let node = Node::new().await;
    let admission = "MSH|^~\\&|ADT|NORTH|MED|NORTH|20261122090000||ADT^A01|1|P|2.5.1\r\
                     EVN|A01|20261122083000\rPID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F\r\
                     PV1|1|I|ICU1^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN\r";
    let caller = Caller::unproven("mllp:t", "TREAT");
    let received = message::receive(&node.gateway, &caller, admission.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
    let potassium = vital("NORTH.4711", "2823-3", "7.1", "mmol/L", "2026-11-22T23:50:00Z");
    node.post("/fhir/Observation", &potassium).await.expect(201);
    node
}

const ALERT: &str = "/api/v1/alerts/NORTH.4711/critical-potassium-1";

async fn answer(node: &Node, what: &str, body: Value) -> super::world::Answer {
    node.post(&format!("{ALERT}/{what}"), &body).await
}

#[tokio::test]
async fn muted_alert_reports_who_why_and_until_when_and_reactivates() {
    let node = ill().await;
    let body = json!({ "minutes": 30, "reason": "known, treated" });
    let muted = answer(&node, "mute", body).await.expect(200);
    assert_eq!(muted.at("/alert/status"), "muted");
    assert_eq!(muted.at("/alert/muted/by"), "nurse:ada");
    assert_eq!(muted.at("/alert/muted/reason"), "known, treated");
    assert_eq!(muted.at("/alert/muted/until"), "2026-11-23T00:30:00Z");
    assert_eq!(muted.at("/alert/next/what"), "unmute");
    node.advance_seconds(30 * 60);
    let is_back = |answer: &super::world::Answer| answer.at("/alerts/0/status") == "active";
    let back = node.until("/api/v1/alerts", is_back).await;
    assert_eq!(back.at("/alerts/0/next/at"), "2026-11-23T00:35:00Z", "the delay restarts");
}

#[tokio::test]
async fn invalid_alert_actions_are_rejected() {
    let node = ill().await;
    let wrong = [
        json!({ "reason": "known" }),
        json!({ "minutes": 30 }),
        json!({ "minutes": 241, "reason": "known" }),
        json!({ "minutes": 30, "until": "2026-11-23T00:30:00Z", "reason": "known" }),
        json!({ "until": "soon", "reason": "known" }),
    ];
    for body in wrong {
        answer(&node, "mute", body).await.refused(400, "MED-NODE-013");
    }
    answer(&node, "unmute", json!({})).await.refused(409, "MED-PAT-004");
}

#[tokio::test]
async fn second_responder_sees_who_acknowledged_and_can_escalate() {
    let node = ill().await;
    answer(&node, "acknowledge", json!({})).await.expect(200);
    let second = answer(&node, "acknowledge", json!({})).await.refused(409, "MED-PAT-004");
    let words = "nurse:ada acknowledged it at 2026-11-23 00:00 UTC";
    assert_eq!(second.at("/error/message"), words);
    let called = answer(&node, "call", json!({})).await.expect(200);
    assert_eq!(called.at("/alert/status"), "acknowledged");
    assert_eq!(called.at("/alert/calls/0/by"), "nurse:ada");
}

#[tokio::test]
async fn call_list_is_stored_with_its_author_and_can_be_removed() {
    let node = ill().await;
    let path = "/api/v1/facilities/NORTH/call-lists";
    let steps = json!([
        { "after_minutes": 0, "whom": "Sister", "way": "screen" },
        { "after_minutes": 5, "whom": "Doctor on call", "way": "screen" },
    ]);
    let set = node.post(path, &json!({ "ward": "ICU1", "steps": steps })).await.expect(200);
    assert_eq!((set.at("/lists/0/ward"), set.at("/has_pager")), (&json!("ICU1"), &json!(false)));
    assert_eq!(set.at("/lists/0/changed_by"), "nurse:ada");
    let pager = json!([{ "after_minutes": 0, "whom": "Sister", "way": "pager" }]);
    node.post(path, &json!({ "steps": pager })).await.refused(400, "MED-NODE-013");
    node.post(path, &json!({ "ward": "ICU1", "steps": [] })).await.expect(200);
    assert!(node.get(path).await.expect(200).list("/lists").is_empty());
}

#[tokio::test]
async fn alerts_are_counted_once_for_their_ward() {
    let node = ill().await;
    answer(&node, "acknowledge", json!({})).await.expect(200);
    for _ in 0..2 {
        let load = node.get("/api/v1/alerts/load").await.expect(200);
        assert_eq!(load.list("/wards").len(), 1);
        let ward = load.at("/wards/0");
        assert_eq!((&ward["facility"], &ward["ward"]), (&json!("NORTH"), &json!("ICU1")));
        assert_eq!((&ward["alerts"], &ward["answered"]), (&json!(1), &json!(1)));
        assert_eq!(ward["answered_percent"], 100);
        assert_eq!(load.at("/from"), "2026-11-17T00:00:00Z");
        node.gateway.runtime.aggregate_ward_alerts().await.unwrap();
    }
}
