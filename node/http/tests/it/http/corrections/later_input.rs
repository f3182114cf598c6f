//! Inputs that arrive after a correction (PAT-15).

use node_hl7::message::Disposition;
use serde_json::{Value, json};

use super::{
    AT, HOLM, REFUSED, VIDAL, accept, assert_rejected, counts, found, message, misfiled,
    move_request, reference, report, revert, send,
};
use crate::http::world::{Answer, Node, vital};

const MOVE: &str = "/api/v1/corrections/move";
const RETRACT: &str = "/api/v1/corrections/retract";
const ALLERGY: &str = "AllergyIntolerance";
const BERG: &str = "PID|1||303^^^NORTH^MR||Berg^Ida||19710605|F";
const MILD: &str = "AL1|1|DA|SUL^Sulfonamide^L|MI|Itching";

async fn three_patients() -> Node {
    let node = Node::new().await;
    for (control, pid) in [("a", HOLM), ("b", VIDAL), ("c", BERG)] {
        accept(&node, &message("ADT^A28", control, &[pid])).await;
    }
    node
}

async fn only(node: &Node, resource_type: &str, patient: &str) -> Value {
    let mut all = found(node, resource_type, patient).await;
    assert_eq!(all.len(), 1, "{all:?}");
    all.remove(0)
}

async fn move_only(node: &Node, resource_type: &str, from: &str, to: &str) -> Answer {
    let item = reference(&only(node, resource_type, from).await);
    let request = json!({ "patient": from, "target": to, "items": [item], "reason": "x" });
    node.post(MOVE, &request).await
}

fn admission(control: &str, pid: &str, visit: &str, finding: &str) -> String {
    let pv1 = format!("PV1|1|I|W1^{visit}^1^NORTH||||||||||||||||{visit}");
    message("ADT^A01", control, &[pid, &pv1, finding])
}

#[tokio::test]
async fn a_standing_order_continues_after_one_report_is_retracted_pat_15() {
    let (node, item) = misfiled().await;
    let request = json!({ "patient": "101", "items": [item], "reason": "x" });
    node.post("/api/v1/corrections/retract", &request).await.expect(200);
    accept(&node, &report("4", HOLM).replace("1122225000", "1121225000")).await;
    assert_eq!(counts(&node, "101").await[..2], [1, 2]);
    assert_ne!(send(&node, &report("5", HOLM)).await, Disposition::Accepted);
}

#[tokio::test]
async fn moved_items_are_found_after_further_moves_and_a_merge_pat_15() {
    let order = |control: &str, pid: &str, action: &str| {
        let orc = format!("ORC|{action}|R5^EHR");
        message("RDE^O11", control, &[pid, &orc, "RXE||DIG^Digoxin^L|1||mg"])
    };
    let node = three_patients().await;
    accept(&node, &order("1", HOLM, "NW")).await;
    accept(&node, &report("2", HOLM)).await;
    for resource_type in ["MedicationRequest", "DiagnosticReport"] {
        move_only(&node, resource_type, "101", "303").await.expect(200);
        move_only(&node, resource_type, "303", "202").await.expect(200);
    }
    assert_rejected(&node, &order("3", BERG, "NW")).await;
    let survivor = VIDAL.replace("202", "404");
    accept(&node, &message("ADT^A28", "4", &[&survivor])).await;
    accept(&node, &message("ADT^A40", "5", &[&survivor, "MRG|202^^^NORTH^MR"])).await;
    accept(&node, &order("6", &survivor, "DC")).await;
    assert_eq!(only(&node, "MedicationRequest", "404").await["status"], "stopped");
    accept(&node, &report("7", &survivor).replace("7.1", "4.1").replace("|F\r", "|C\r")).await;
    assert_eq!(counts(&node, "404").await[..2], [1, 2]);
}

#[tokio::test]
async fn a_moved_result_is_found_although_another_patient_had_its_number_pat_15() {
    let node = three_patients().await;
    accept(&node, &report("1", BERG)).await;
    accept(&node, &report("2", HOLM)).await;
    move_only(&node, "DiagnosticReport", "101", "202").await.expect(200);
    accept(&node, &report("3", VIDAL)).await;
    assert_eq!(counts(&node, "202").await, [1, 2, 1, 1]);
    accept(&node, &report("4", VIDAL).replace("|F\r", "|D\r")).await;
    assert_eq!(counts(&node, "202").await[2..], [0, 0]);
    assert_eq!(counts(&node, "303").await, [1, 2, 1, 1]);
}

#[tokio::test]
async fn a_move_does_not_duplicate_an_item_of_the_target_pat_15() {
    let (node, item) = misfiled().await;
    accept(&node, &report("4", VIDAL)).await;
    let result = reference(&found(&node, "Observation", "101").await[0]);
    for item in [item, result] {
        node.post(MOVE, &move_request(&item)).await.refused(409, REFUSED);
    }
    assert_eq!(counts(&node, "202").await, [1, 2, 1, 1]);
}

#[tokio::test]
async fn a_moved_diagnosis_joins_the_encounter_for_which_it_is_resent_pat_15() {
    let (node, dg1) = (three_patients().await, "DG1|1||J18.9^Pneumonia^I10|||F");
    accept(&node, &admission("1", HOLM, "V1", dg1)).await;
    move_only(&node, "Condition", "101", "202").await.expect(200);
    for control in ["2", "3"] {
        accept(&node, &admission(control, VIDAL, "V2", dg1)).await;
        assert!(only(&node, "Condition", "202").await["encounter"].is_object());
    }
    accept(&node, &admission("4", VIDAL, "V3", dg1)).await;
    assert_eq!(found(&node, "Condition", "202").await.len(), 2);
}

#[tokio::test]
async fn an_amended_fhir_resource_does_not_return_pat_15() {
    let node = three_patients().await;
    let plain = vital("NORTH.101", "8867-4", "77", "/min", AT);
    let mut numbered = vital("NORTH.101", "9279-1", "18", "/min", AT);
    numbered["identifier"] = json!([{ "system": "urn:ward", "value": "7" }]);
    for resource in [&plain, &numbered] {
        let item = reference(&node.post("/fhir/Observation", resource).await.expect(201).json);
        let request = json!({ "patient": "101", "items": [item], "reason": "x" });
        node.post(RETRACT, &request).await.expect(200);
        let mut amended = resource.clone();
        amended["status"] = json!("amended");
        amended["effectiveDateTime"] = json!(AT.replace('Z', "+00:00"));
        node.post("/fhir/Observation", &amended).await.refused(409, REFUSED);
    }
    numbered["valueQuantity"]["value"] = json!(19);
    let path = "/fhir/Observation?identifier=urn:ward%7C7";
    node.put(path, &numbered).await.refused(409, REFUSED);
    numbered["identifier"][0]["value"] = json!("8");
    node.post("/fhir/Observation", &numbered).await.expect(201);
}

#[tokio::test]
async fn revert_does_not_move_data_that_was_sent_for_the_target_pat_15() {
    let (node, item) = misfiled().await;
    accept(&node, &admission("4", HOLM, "V1", MILD)).await;
    let made = move_only(&node, ALLERGY, "101", "202").await.expect(200);
    accept(&node, &admission("5", VIDAL, "V2", MILD)).await;
    revert(&node, &made).await.refused(409, REFUSED);
    only(&node, ALLERGY, "202").await;

    let made = node.post(MOVE, &move_request(&item)).await.expect(200);
    accept(&node, &report("6", VIDAL)).await;
    revert(&node, &made).await.refused(409, REFUSED);

    let (node, item) = misfiled().await;
    let result = node.get(&format!("/fhir/{item}")).await.at("/result/0/reference").clone();
    let made = node.post(MOVE, &move_request(result.as_str().unwrap())).await.expect(200);
    accept(&node, &report("4", VIDAL)).await;
    revert(&node, &made).await.refused(409, REFUSED);
}

#[tokio::test]
async fn a_new_statement_of_a_removed_allergy_is_stored_pat_15() {
    let severe = MILD.replace("MI|Itching", "SV|Angioedema");
    let statements = [
        admission("3", HOLM, "V1", &severe),
        admission("3", HOLM, "V2", MILD),
        admission("3", HOLM, "V1", MILD).replace("|LAB|", "|ED|"),
    ];
    for statement in statements {
        let node = three_patients().await;
        accept(&node, &admission("1", HOLM, "V1", MILD)).await;
        let item = reference(&only(&node, ALLERGY, "101").await);
        let request = json!({ "patient": "101", "items": [item], "reason": "x" });
        node.post(RETRACT, &request).await.expect(200);
        node.advance_seconds(1);
        send(&node, &admission("2", HOLM, "V1", MILD)).await;
        assert!(found(&node, ALLERGY, "101").await.is_empty());

        accept(&node, &statement).await;
        let stored = only(&node, ALLERGY, "101").await;
        // Neither a resend nor the deletion of the misfiled allergy changes the genuine one.
        send(&node, &admission("4", HOLM, "V1", MILD)).await;
        send(&node, &admission("5", HOLM, "V1", "IAM|1|DA|SUL^Sulfonamide^L|||D")).await;
        assert_eq!(only(&node, ALLERGY, "101").await, stored);
    }
}
