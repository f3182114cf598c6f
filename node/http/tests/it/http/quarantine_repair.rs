//! Repairs of quarantined items: suggestions, dry runs and bulk repair of similar items. Also
//! covers discarding.

use node_gateway::context::Caller;
use node_hl7::message;
use serde_json::{Value, json};

use super::world::{Answer, Node, vital};

const AT: &str = "2026-11-22T10:00:00Z";

async fn refused(node: &Node, value: &Value) -> String {
    let answer = node.post("/fhir/Observation", value).await;
    assert!(answer.status.is_client_error(), "{}", answer.text);
    answer.header("x-medulla-quarantine").to_owned()
}

fn potassium(value: &str) -> Value {
    let mut potassium = vital("p1", "2823-3", "4.9", "mmol/L", AT);
    potassium["valueQuantity"]["value"] = json!(value);
    potassium
}

async fn step(node: &Node, item: &str, step: &str, body: Value) -> Answer {
    node.post(&format!("/api/v1/quarantine/{item}/{step}"), &body).await
}

#[tokio::test]
async fn repair_is_suggested_dry_run_and_applied_to_similar_items() {
    let node = Node::new().await;
    node.register("p1").await;
    let mut items = Vec::new();
    for value in ["4,9", "5,1", "3,8"] {
        items.push(refused(&node, &potassium(value)).await);
    }
    let other = refused(&node, &potassium("1,234")).await;
    let shown = node.get(&format!("/api/v1/quarantine/{}", items[0])).await.expect(200);
    assert_eq!(shown.at("/repair/name"), "decimal-point", "{}", shown.text);
    let edit = shown.at("/repair/edits/0");
    assert_eq!((&edit["was"], &edit["value"]), (&json!("4,9"), &json!(4.9)));

    let repair = json!({ "repair": "decimal-point" });
    let as_it_is = step(&node, &items[0], "try", json!({})).await.expect(200);
    assert_eq!(as_it_is.at("/would_be_taken"), false, "{}", as_it_is.text);
    assert_eq!(as_it_is.at("/refused/code"), "MED-FHIR-002");
    let tried = step(&node, &items[0], "try", repair.clone()).await.expect(200);
    assert_eq!(tried.at("/would_be_taken"), true, "{}", tried.text);
    assert_eq!(tried.at("/patients/0/patient"), "p1");
    assert!(!tried.list("/patients/0/would_record").is_empty());
    let found = "/fhir/Observation?patient=p1";
    assert_eq!(node.get(found).await.expect(200).at("/total"), 0, "nothing counted yet");

    let one = step(&node, &items[0], "repair", repair.clone()).await.expect(200);
    assert_eq!(one.at("/accepted"), true, "{}", one.text);
    let all = step(&node, &items[1], "alike", repair.clone()).await.expect(200);
    assert_eq!((all.at("/taken"), all.at("/left")), (&json!(2), &json!(1)), "{}", all.text);
    assert_eq!(all.at("/stopped/id"), other.as_str(), "the value could mean one thousand");
    assert_eq!(node.get(found).await.expect(200).at("/total"), 3);

    let place = "Observation.valueQuantity.value";
    let edits = json!({ "edits": [{ "place": place, "value": "1.234" }] });
    let by_hand = step(&node, &other, "repair", edits).await.expect(200);
    assert_eq!(by_hand.at("/accepted"), true, "{}", by_hand.text);
    assert!(node.get("/api/v1/quarantine").await.list("/items").is_empty());
}

#[tokio::test]
async fn hl7_field_is_repaired_without_ingesting_the_rest_twice() {
    let node = Node::new().await;
    node.register("p1").await;
    let message = "MSH|^~\\&|LAB|NORTH|MED|HERE|20261122100000+0000||ORU^R01|1|P|2.5.1\r\
        PID|1||MRN-p1\rOBR|1||F1|24323-8^Panel^LN|||20261122100000+0000\r\
        OBX|1|NM|2951-2^Sodium^LN||138|mmol/L|||||F\r\
        OBX|2|NM|2823-3^Potassium^LN||4,9 mmol/L|mmol/L|||||F\r";
    let caller = Caller::unproven("mllp:LAB", "TREAT");
    message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    let list = node.get("/api/v1/quarantine").await.expect(200);
    assert_eq!(list.at("/items/0/location"), "OBX[2]-5", "{}", list.text);
    let item = list.at("/items/0/id").as_str().unwrap().to_owned();
    let shown = node.get(&format!("/api/v1/quarantine/{item}")).await.expect(200);
    assert_eq!(shown.at("/repair/name"), "unit-in-value", "{}", shown.text);
    let repair = json!({ "repair": "unit-in-value" });
    let tried = step(&node, &item, "try", repair.clone()).await.expect(200);
    assert_eq!(tried.at("/warnings"), &json!([]), "{}", tried.text);
    let taken = step(&node, &item, "repair", repair).await.expect(200);
    assert_eq!(taken.at("/accepted"), true, "{}", taken.text);
    assert!(node.get("/api/v1/quarantine").await.list("/items").is_empty());
    let latest = node.get("/api/v1/patients/p1").await.expect(200);
    assert!(latest.text.contains("4.9"), "{}", latest.text);
    let timeline = node.get("/api/v1/patients/p1/timeline").await.expect(200);
    let sodium = timeline.list("/items").iter().filter(|item| item.to_string().contains("138"));
    assert_eq!(sodium.count(), 1, "{}", timeline.text);
}

#[tokio::test]
async fn discarded_item_is_retained_with_its_reason() {
    let node = Node::new().await;
    let items = [refused(&node, &potassium("a")).await, refused(&node, &potassium("b")).await];
    step(&node, &items[0], "discard", json!({ "reason": " " })).await.refused(400, "MED-NODE-013");
    let all = json!({ "reason": "a test of the interface", "alike": true });
    let discarded = step(&node, &items[0], "discard", all.clone()).await.expect(200);
    assert_eq!((discarded.at("/discarded"), discarded.at("/left")), (&json!(2), &json!(0)));
    assert!(node.get("/api/v1/quarantine").await.list("/items").is_empty());
    let kept = node.get("/api/v1/quarantine?state=all").await.expect(200);
    let resolution = kept.at("/items/1/resolution").as_str().unwrap();
    assert!(resolution.ends_with("a test of the interface"), "{resolution}");
    step(&node, &items[0], "discard", all).await.refused(409, "MED-QUAR-001");
    let again = step(&node, &items[0], "repair", json!({})).await.expect(200);
    assert_eq!(again.at("/accepted"), false, "the entry is already resolved");
}
