//! Every segment with content is stored, or its message is quarantined with a warning (LOSS-1).

use actors_runtime::query;
use schema_types::clinical::ObservationValue;
use schema_wire::journal::StoredBody;

use crate::mllp::world::{PID, PV1, World, join, msh};

const PATIENT: &str = "NORTH.4711";
const ORDER: &str = "OBR|1||F1|BMP^Basic panel^L|||20261120080000";
const RESULT: &str = "OBX|1|NM|2823-3^Potassium^LN||6.1|mmol/L|||||F";
const TYPES: &str = "Account AllergyIntolerance Appointment ChargeItem Communication Condition \
    Coverage DiagnosticReport DocumentReference Goal Immunization MedicationAdministration \
    MedicationDispense MedicationRequest Procedure RelatedPerson ServiceRequest Specimen";

/// Message types with the segments of an ordinary message.
const MESSAGES: [(&str, &[&str]); 18] = [
    ("ADT^A08", &[]),
    ("ADT^A19", &[]),
    ("ADT^A40", &["MRG|4712^^^NORTH^MR"]),
    ("ORU^R01", &[ORDER, RESULT]),
    ("OUL^R22", &["SPM|1|S1||SER^Serum", ORDER, "ORC|SC", RESULT]),
    ("ORM^O01", &["ORC|NW|P1", ORDER]),
    ("OML^O21", &["ORC|NW|P1", ORDER]),
    ("OMD^O03", &["ORC|NW|P1", "ODS|D||LS^Low salt"]),
    ("RDE^O11", &["ORC|NW|P1", "RXE||D1^Drug^L|1||mg", "TQ1|1||BID", "RXR|PO"]),
    ("RDS^O13", &["ORC|RE|P1", "RXD|1|D1^Drug^L|20261120080000|1"]),
    ("RAS^O17", &["ORC|RE|P1", "RXA|0|1|20261120080000||D1^Drug^L|1|mg"]),
    ("VXU^V04", &["ORC|RE||V1", "RXA|0|1|20261120||08^HepB^CVX|1|mL"]),
    ("SIU^S12", &["SCH|A1|A2|||||||||^^^20270101100000^20270101103000"]),
    ("MDM^T02", &["TXA|1|DS||20261120080000||||||||D1|||||AU", "OBX|1|TX|T||Letter||||||F"]),
    ("DFT^P03", &["FT1|1|T1||20261120||CG|V^Visit^L"]),
    ("BAR^P01", &[]),
    ("REF^I12", &["RF1|A|R||||R1"]),
    ("PPR^PC1", &["PRB|AD|20261120|P1^Pain^L|N1"]),
];

/// Segments that are stored from any message that carries data about a single patient. `#` is a
/// placeholder for a marker.
const ALWAYS_STORED: [&str; 11] = [
    "AL1|1|DA|A1^#^L",
    "AL1|1|DA|A2^First^L~A3^#^L",
    "IAM|1|DA|A4^First^L~A5^#^L|||A|N4",
    "DG1|1||C1^#^L",
    "DG1|1||C2^First^L~C3^#^L|First||F||||||||||||||N2",
    "IN1|1|P1^#|I1|Insurer",
    "GT1|1||#^Gus",
    "NK1|1|#^Nell",
    "NK1|1||||||E||||||#",
    "NTE|1||#",
    "OBX|9|ST|X9^Remark^L||#||||||F",
];
const OTHERS: [&str; 19] = [
    "ACC|20261119|#",
    "DB1|1|PT|#",
    "DG1|1|||||||||||||||||||#|D",
    "DRG|#",
    "FT1|2|T2||20261120||CG|W^#^L",
    "GOL|AD|20261120|G1^#^L|N2",
    "NK1|1||||#",
    "ODS|D||X^#",
    "PDA|#",
    "PR1|1||S1^#^L||20261119",
    "PRB|AD|20261120|P2^#^L|N3",
    "RXA|0|2|20261120090000||D2^#^L|1|mg",
    "RXC|A|D3^#^L|20|mmol",
    "RXD|2|D4^#^L|20261120090000|1",
    "RXE||D5^#^L|1||mg",
    "RXR|IV\rRXR|X^#^L",
    "SPM|2|S2||X^#^L",
    "TXA|2|X^#||20261120080000||||||||D2|||||AU",
    "UB2|1|#",
];

async fn send(world: &World, kind: &str, id: &str, segments: &[&str]) -> String {
    let message = join(&[&[&*msh(kind, id), PID, PV1], segments].concat());
    let ack = world.client().await.exchange(&message).await;
    assert_eq!(ack.msa().0, "AA", "{kind} {segments:?}: {}", ack.0);
    ack.0
}

/// Returns the value and the notes of each result.
async fn results(world: &World) -> Vec<(String, String)> {
    let snapshot = world.gateway.runtime.snapshot().await.unwrap();
    let patient = world.gateway.patient(PATIENT);
    let stored = query::resources_of_entity(&*snapshot, &patient, "Observation").await.unwrap();
    let mut results = Vec::new();
    for one in stored {
        let StoredBody::Observation(one) = one.body else { continue };
        let text = if let ObservationValue::Text(text) = &one.value {
            text.expose()
        } else {
            &one.code.code
        };
        results.push((text.clone(), one.details.note.expose().clone()));
    }
    results.sort();
    results
}

async fn record(world: &World) -> String {
    let mut text = format!("{:?}", results(world).await);
    for resource_type in TYPES.split_whitespace() {
        text.extend(world.resources(PATIENT, resource_type).await.iter().map(ToString::to_string));
    }
    text
}

#[tokio::test]
async fn every_segment_is_stored_or_quarantined_loss_1() {
    let mut wrong = Vec::new();
    for (kind, ordinary) in MESSAGES {
        let is_about_one = !matches!(kind, "ADT^A19" | "ADT^A40");
        for segment in ALWAYS_STORED.iter().chain(&OTHERS).chain(&["ZZZ|1"]) {
            let (world, marked) = (World::new().await, segment.replace('#', "MARKER"));
            let ack = send(&world, kind, "C1", &[ordinary, &[&*marked]].concat()).await;
            let is_quarantined = world.quarantined().await.len() == 1;
            assert_eq!(is_quarantined, ack.contains("; quarantine "), "{ack}");
            // The text of a document is stored in base64.
            let is_stored = record(&world).await.contains("MARKER")
                || !marked.contains("MARKER")
                || kind == "MDM^T02" && marked.starts_with("OBX");
            let may_wait =
                OTHERS.contains(segment) || !is_about_one && ALWAYS_STORED.contains(segment);
            if !(if is_quarantined { may_wait } else { is_stored }) {
                wrong.push(format!("{kind} {segment}: quarantined {is_quarantined}"));
            }
            world.stop().await;
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn notes_reach_the_report_its_results_and_the_patient() {
    let world = World::new().await;
    let segments = [
        "NTE|1||Hard of hearing",
        ORDER,
        "NTE|1||Clotted",
        "NTE|2||Please redraw",
        RESULT,
        "NTE|1||Phoned",
        "ORC|RE",
        "NTE|1||Fasting",
        "OBR|2||F2|LIP^Lipase^L|||20261120080000",
        "OBX|1|NM|LIP^Lipase^L||40|U/L|||||F",
    ];
    for id in ["C1", "C2"] {
        send(&world, "ORU^R01", id, &segments).await;
    }
    let notes: Vec<String> = results(&world).await.into_iter().map(|(_, note)| note).collect();
    assert_eq!(notes, ["Clotted\nPlease redraw\nPhoned", "Fasting"]);
    let reports = world.resources(PATIENT, "DiagnosticReport").await;
    assert!(reports.iter().any(|one| one["conclusion"] == "Clotted\nPlease redraw"));
    let [note] = &world.resources(PATIENT, "Communication").await[..] else { panic!("not one") };
    assert_eq!(note["payload"][0]["contentString"], "Hard of hearing");
    assert!(world.quarantined().await.is_empty());
}

#[tokio::test]
async fn a_long_note_of_an_order_is_stored_in_full_with_or_without_a_report() {
    let note = format!("NTE|1||{} the end", "x".repeat(20_000));
    for order in [ORDER, "OBR|1|||BMP^Basic panel^L|||20261120080000"] {
        let world = World::new().await;
        send(&world, "ORU^R01", "C1", &[order, &note, RESULT]).await;
        assert!(record(&world).await.contains("x the end"));
        assert!(world.quarantined().await.is_empty());
    }
}

#[tokio::test]
async fn segments_stay_with_their_patient_in_a_message_about_two() {
    let world = World::new().await;
    let other = "PID|2||4712^^^NORTH^MR||Finch^Bo||19700101|M";
    let segments = [ORDER, RESULT, other, "NTE|1||MARKER", "DG1|1||C1^MARKER^L", "OBR|2||F2|X^X^L"];
    send(&world, "ORU^R01", "C1", &segments).await;
    assert!(!record(&world).await.contains("MARKER"));
    for resource_type in ["Communication", "Condition", "DiagnosticReport"] {
        assert_eq!(world.resources("NORTH.4712", resource_type).await.len(), 1, "{resource_type}");
    }
}

#[tokio::test]
async fn short_segments_are_reported_and_empty_ones_are_not() {
    let cases = [("DRG|1", 1), ("ADD|%", 1), ("DB1|1|P", 1), ("DB1|1||\"\"|^", 0), ("ACC|", 0)];
    for (segment, count) in cases {
        let world = World::new().await;
        send(&world, "ADT^A08", "C1", &[segment]).await;
        assert_eq!(world.quarantined().await.len(), count, "{segment}");
    }
}
