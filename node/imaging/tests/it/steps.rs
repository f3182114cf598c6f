//! Tests of Modality Performed Procedure Step (MPPS): a device starts, updates and ends a step from
//! its worklist.

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use schema_dicom::{AttributeValue, Attributes, syntaxes};
use serde_json::{Value, json};

use super::scu::{Answer, Scu};
use super::services::{Node, keys};

const STEP: &str = uids::MODALITY_PERFORMED_PROCEDURE_STEP;
const WORKLIST: &str = uids::MODALITY_WORKLIST_INFORMATION_MODEL_FIND;
const CONTEXTS: &[(&str, &str)] =
    &[(STEP, syntaxes::EXPLICIT_LITTLE), (WORKLIST, syntaxes::EXPLICIT_LITTLE)];

/// Starts a node with a patient and a CT order.
async fn ordered() -> Node {
    let node = Node::new(Vec::new()).await;
    let patient = json!({
        "resourceType": "Patient", "id": "ada",
        "identifier": [{ "system": "urn:oid:1.2.3", "value": "4711" }],
        "name": [{ "family": "Canary", "given": ["Ada"] }],
    });
    let order = json!({
        "resourceType": "ServiceRequest", "id": "o1", "status": "active", "intent": "order",
        "identifier": [{ "type": { "coding": [{ "code": "ACSN" }] }, "value": "A-1" }],
        "code": { "text": "CT Chest" }, "subject": { "reference": "Patient/ada" },
        "occurrenceDateTime": "2026-11-23T08:00:00Z",
    });
    for (path, resource) in [("Patient/ada", patient), ("ServiceRequest/o1", order)] {
        assert!(node.world.put(path, &resource).await < 300, "{path}");
    }
    node
}

/// Returns the status and attributes of each step on the worklist.
fn planned(scu: &mut Scu) -> Vec<(String, Attributes)> {
    let mut asked = keys(&[
        (tags::ACCESSION_NUMBER, ""),
        (tags::STUDY_INSTANCE_UID, ""),
        (tags::PATIENT_ID, ""),
        (tags::ISSUER_OF_PATIENT_ID, ""),
        (tags::PATIENT_NAME, ""),
    ]);
    let step = keys(&[(tags::SCHEDULED_PROCEDURE_STEP_STATUS, "")]);
    asked.put(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE, AttributeValue::Items(vec![step]));
    let found = scu.ask(WORKLIST, 0x20, &asked, &[]).into_iter().filter_map(|answer| answer.data);
    let found = found.map(|found| {
        let step = &found.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE)[0];
        (step.text(tags::SCHEDULED_PROCEDURE_STEP_STATUS).to_owned(), found.clone())
    });
    found.collect()
}

/// Builds the attributes that a device sends when it starts a step from its worklist.
fn begun(entry: &Attributes) -> Attributes {
    let mut told = keys(&[
        (tags::PERFORMED_PROCEDURE_STEP_STATUS, "IN PROGRESS"),
        (tags::PERFORMED_PROCEDURE_STEP_START_DATE, "20261123"),
        (tags::PERFORMED_PROCEDURE_STEP_START_TIME, "081500"),
        (tags::PERFORMED_STATION_AE_TITLE, "SCU"),
    ]);
    let scheduled =
        entry.only(|tag| [tags::ACCESSION_NUMBER, tags::STUDY_INSTANCE_UID].contains(&tag));
    told.put(tags::SCHEDULED_STEP_ATTRIBUTES_SEQUENCE, AttributeValue::Items(vec![scheduled]));
    for tag in [tags::PATIENT_ID, tags::ISSUER_OF_PATIENT_ID, tags::PATIENT_NAME] {
        told.set(tag, entry.text(tag));
    }
    told
}

fn create(scu: &mut Scu, uid: &str, told: &Attributes) -> Answer {
    scu.ask(STEP, 0x140, told, &[(tags::AFFECTED_SOP_INSTANCE_UID, uid)]).remove(0)
}

fn set(scu: &mut Scu, uid: &str, told: &[(Tag, &str)]) -> Answer {
    let named = [(tags::REQUESTED_SOP_CLASS_UID, STEP), (tags::REQUESTED_SOP_INSTANCE_UID, uid)];
    scu.ask(STEP, 0x120, &keys(told), &named).remove(0)
}

async fn only(node: &Node, question: &str) -> Value {
    let found = node.world.fhir(question).await;
    let [one] = &found[..] else { panic!("one {question}: {found:?}") };
    one.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn completed_step_completes_its_order_and_is_final() {
    let node = ordered().await;
    node.ask(CONTEXTS, |mut scu| {
        let (state, entry) = planned(&mut scu).remove(0);
        assert_eq!(state, "SCHEDULED");
        let created = create(&mut scu, "1.2.9.1", &begun(&entry));
        assert_eq!(created.status, 0, "{:?}", created.command.text(tags::ERROR_COMMENT));
        assert_eq!(created.command.text(tags::AFFECTED_SOP_INSTANCE_UID), "1.2.9.1");
        assert_eq!(planned(&mut scu)[0].0, "STARTED");
        assert_eq!(create(&mut scu, "1.2.9.1", &begun(&entry)).status, 0x0111, "duplicate step");
    })
    .await;
    let procedure = only(&node, "Procedure?subject=Patient/ada").await;
    assert_eq!(procedure["status"], "in-progress");
    assert_eq!(procedure["basedOn"][0]["reference"], "ServiceRequest/o1");
    assert_eq!(procedure["performedPeriod"]["start"], "2026-11-23T08:15:00Z");
    assert_eq!(only(&node, "ServiceRequest?_id=o1").await["status"], "active");
    node.ask(CONTEXTS, |mut scu| {
        let ended = [
            (tags::PERFORMED_PROCEDURE_STEP_STATUS, "COMPLETED"),
            (tags::PERFORMED_PROCEDURE_STEP_END_DATE, "20261123"),
            (tags::PERFORMED_PROCEDURE_STEP_END_TIME, "083000"),
        ];
        assert_eq!(set(&mut scu, "1.2.9.1", &[(tags::PERFORMED_LOCATION, "Room 2")]).status, 0);
        assert_eq!(set(&mut scu, "1.2.9.1", &ended).status, 0);
        assert!(planned(&mut scu).is_empty(), "nothing is left to do");
        let late = set(&mut scu, "1.2.9.1", &[(tags::PERFORMED_LOCATION, "Room 3")]);
        assert_eq!((late.status, late.command.text(tags::ERROR_ID)), (0x0110, "42768"));
        assert!(late.command.text(tags::ERROR_COMMENT).contains("no longer be updated"));
    })
    .await;
    let procedure = only(&node, "Procedure?subject=Patient/ada").await;
    assert_eq!(procedure["status"], "completed");
    assert_eq!(procedure["location"]["display"], "Room 2");
    assert_eq!(only(&node, "ServiceRequest?_id=o1").await["status"], "completed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn discontinued_step_leaves_its_order_active() {
    let node = ordered().await;
    node.ask(CONTEXTS, |mut scu| {
        let entry = planned(&mut scu).remove(0).1;
        assert_eq!(create(&mut scu, "1.2.9.1", &begun(&entry)).status, 0);
        let given_up = [(tags::PERFORMED_PROCEDURE_STEP_STATUS, "DISCONTINUED")];
        assert_eq!(set(&mut scu, "1.2.9.1", &given_up).status, 0);
        assert_eq!(planned(&mut scu)[0].0, "SCHEDULED");
        assert_eq!(set(&mut scu, "1.2.9.1", &given_up).status, 0x0110);
        assert_eq!(create(&mut scu, "1.2.9.2", &begun(&entry)).status, 0, "another try");
    })
    .await;
    let given_up = only(&node, "Procedure?_id=1.2.9.1").await;
    assert_eq!(given_up["status"], "stopped");
    assert_eq!(only(&node, "ServiceRequest?_id=o1").await["status"], "active");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_step_is_rejected_and_changes_nothing() {
    let node = ordered().await;
    node.ask(CONTEXTS, |mut scu| {
        let entry = planned(&mut scu).remove(0).1;
        let mut told = begun(&entry);
        assert_eq!(create(&mut scu, "1.2&x=y", &told).status, 0x0117, "no UID");
        assert_eq!(
            set(&mut scu, "1.2.9.9", &[(tags::PERFORMED_LOCATION, "Room 2")]).status,
            0x0112,
            "unknown step"
        );
        told.set(tags::PERFORMED_PROCEDURE_STEP_STATUS, "COMPLETED");
        assert_eq!(create(&mut scu, "1.2.9.1", &told).status, 0x0106, "a step begins first");
        let mut nobody = begun(&entry);
        nobody.set(tags::PATIENT_ID, "");
        assert_eq!(create(&mut scu, "1.2.9.1", &nobody).status, 0x0106, "no patient is identified");
    })
    .await;
    assert!(node.world.fhir("Procedure?subject=Patient/ada").await.is_empty());
    // In an emergency there is no order, and the patient is unknown.
    node.ask(CONTEXTS, |mut scu| {
        let stranger = [(tags::PATIENT_ID, "E1"), (tags::PATIENT_NAME, "Wren^Otto")];
        let told = begun(&keys(&stranger));
        assert_eq!(create(&mut scu, "1.2.9.5", &told).status, 0);
    })
    .await;
    let procedure = only(&node, "Procedure?_id=1.2.9.5").await;
    let patient = only(&node, "Patient?identifier=E1").await;
    let subject = format!("Patient/{}", patient["id"].as_str().unwrap());
    assert_eq!(procedure["subject"]["reference"], subject);
    assert_eq!(procedure.get("basedOn"), None);
}
