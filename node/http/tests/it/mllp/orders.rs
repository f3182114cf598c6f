//! Orders and medication: an order number identifies one order, regardless of the sequence in which
//! its messages arrive.

use schema_types::measure::Measure;
use serde_json::Value;

use crate::mllp::world::{Ack, PID, PV1, World, join};

/// Returns a message whose send time is derived from `minute`.
fn sent(kind: &str, minute: u32, segments: &[&str]) -> Vec<u8> {
    let at = format!("202611201{:02}{:02}00", minute / 60, minute % 60);
    let at = at.replacen("2026112010", "2026112009", 1);
    let msh = format!("MSH|^~\\&|CPOE|NORTH|LAB|NORTH|{at}||{kind}|C{minute}|P|2.5.1");
    join(&[&[&*msh, PID], segments].concat())
}

async fn taken(world: &World, message: &[u8]) -> Ack {
    let ack = world.client().await.exchange(message).await;
    assert_eq!(ack.msa().0, "AA", "{}", ack.0);
    ack
}

async fn only(world: &World, resource_type: &str) -> Value {
    let mut all = world.resources("NORTH.4711", resource_type).await;
    assert_eq!(all.len(), 1, "{resource_type}: {all:#?}");
    all.remove(0)
}

const NEW: &str = "ORC|NW|P1^CPOE||G7|||||20261120090000|||77^Tell^Wilma^^^Dr^^^NORTH";
const POTASSIUM: &str = "OBR|1|P1^CPOE||2823-3^Potassium^LN|||||||||||||||||||||||1^^^^^S";

#[tokio::test]
async fn placer_and_filler_numbers_identify_the_same_order() {
    let world = World::new().await;
    taken(&world, &sent("ORM^O01", 1, &[PV1, NEW, POTASSIUM, "NTE|1||fasting"])).await;
    let order = only(&world, "ServiceRequest").await;
    assert_eq!(order["status"], "active");
    assert_eq!(order["priority"], "stat");
    assert_eq!(order["code"]["coding"][0]["code"], "2823-3");
    assert_eq!(order["subject"]["reference"], "Patient/NORTH.4711");
    assert_eq!(order["encounter"]["reference"], "Encounter/NORTH.V900");
    assert_eq!(order["note"][0]["text"], "fasting");
    let requester = order["requester"]["reference"].as_str().unwrap();
    assert!(requester.starts_with("Practitioner/"), "{requester}");
    // The laboratory assigns a filler number, and later sends only that number.
    taken(&world, &sent("ORR^O02", 2, &["ORC|OK|P1^CPOE|F9^LAB"])).await;
    taken(&world, &sent("ORM^O01", 3, &["ORC|SC||F9^LAB||HD"])).await;
    let order = only(&world, "ServiceRequest").await;
    assert_eq!(order["status"], "on-hold");
    assert_eq!(order["identifier"].as_array().unwrap().len(), 2, "{order}");
    assert_eq!(order["code"]["coding"][0]["code"], "2823-3", "an omitted field is retained");
    world.verify_audit().await;
}

#[tokio::test]
async fn cancelled_order_stays_cancelled_when_messages_are_reordered() {
    let world = World::new().await;
    taken(&world, &sent("ORM^O01", 5, &["ORC|CA|P1^CPOE"])).await;
    assert_eq!(only(&world, "ServiceRequest").await["status"], "revoked");
    taken(&world, &sent("ORM^O01", 1, &[NEW, POTASSIUM])).await;
    let order = only(&world, "ServiceRequest").await;
    assert_eq!(order["status"], "revoked", "the order was sent before its end");
    assert_eq!(order["code"]["coding"][0]["code"], "2823-3", "the ordered test is stored");
    // The laboratory confirms the order, which it received before the cancellation.
    taken(&world, &sent("ORR^O02", 6, &["ORC|OK|P1^CPOE|F9^LAB"])).await;
    assert_eq!(only(&world, "ServiceRequest").await["status"], "revoked");
}

#[tokio::test]
async fn stop_is_matched_to_the_medication_by_order_number() {
    let world = World::new().await;
    let medication = "RXE|1^Q6H|999^Ampicillin 250 mg^NDC|250||mg^^UCUM||^by mouth";
    taken(&world, &sent("RDE^O11", 1, &["ORC|NW|P5^CPOE", medication, "RXR|PO"])).await;
    let ordered = only(&world, "MedicationRequest").await;
    assert_eq!(ordered["status"], "active");
    let dosage = &ordered["dosageInstruction"][0];
    assert_eq!(dosage["timing"]["repeat"]["period"], 6);
    assert_eq!(dosage["doseAndRate"][0]["doseQuantity"]["code"], "mg");
    taken(&world, &sent("ORM^O01", 2, &["ORC|DC|P5^CPOE"])).await;
    assert_eq!(only(&world, "MedicationRequest").await["status"], "stopped");
    assert_eq!(world.resources("NORTH.4711", "ServiceRequest").await, Vec::<Value>::new());
}

#[tokio::test]
async fn dispense_and_administration_refer_to_the_order() {
    let world = World::new().await;
    let ordered = ["ORC|NW|P5^CPOE|F5^RX", "RXE|1^BID|999^Ampicillin^NDC|250||mg"];
    taken(&world, &sent("RDE^O11", 1, &ordered)).await;
    let request = only(&world, "MedicationRequest").await;
    let request = format!("MedicationRequest/{}", request["id"].as_str().unwrap());
    let dispensed = ["ORC|RE|P5^CPOE", "RXD|1|999^Ampicillin^NDC|20261120|20|TAB||RX1"];
    taken(&world, &sent("RDS^O13", 2, &dispensed)).await;
    let given = [
        "ORC|RE|P5^CPOE",
        "RXA|0|1|20261120093000|20261120093000|999^Ampicillin^NDC|250|mg|||||||||||||CP",
        "OBX|1|NM|8867-4^Heart rate^LN||104|/min|||||F|||20261120093000",
    ];
    taken(&world, &sent("RAS^O17", 3, &given)).await;
    let dispense = only(&world, "MedicationDispense").await;
    assert_eq!(dispense["quantity"]["value"], 20);
    let administration = only(&world, "MedicationAdministration").await;
    assert_eq!(administration["status"], "completed");
    assert_eq!(administration["dosage"]["dose"]["value"], 250);
    for reference in [&dispense["authorizingPrescription"][0], &administration["request"]] {
        assert_eq!(reference["reference"], request.as_str());
    }
    let state = world.state("NORTH.4711").await;
    assert_eq!(state.measures[&Measure::HeartRate].len(), 1, "stored as a normal measurement");
    // The patient refuses the next dose.
    let refused =
        ["ORC|RE|P5^CPOE", "RXA|0|2|20261120153000||999^Ampicillin^NDC|999||||||||||||^nausea||RE"];
    taken(&world, &sent("RAS^O17", 4, &refused)).await;
    let all = world.resources("NORTH.4711", "MedicationAdministration").await;
    let states: Vec<&Value> = all.iter().map(|one| &one["status"]).collect();
    assert_eq!(all.len(), 2);
    assert!(states.contains(&&Value::from("not-done")), "{states:?}");
}
