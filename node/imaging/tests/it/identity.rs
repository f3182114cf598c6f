//! Tests of patient identity: the patient of every instance is identified (ID-1), and queries and
//! headers reflect merges, corrections and moves.

use std::time::Duration;

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use node_files::images::ImageSink as _;
use node_files::import::person;
use node_hl7::message::{self, Disposition};
use node_imaging::Page;
use schema_dicom::{AttributeValue, Attributes, DicomFile, Level, syntaxes};
use schema_types::error_code::ErrorCode;
use serde_json::json;

use super::archive::{query, study};
use super::services::{Node, keys, statuses};
use super::web::{Client, IMAGE};
use super::world::{World, doctor, image};

const NORTH: (Tag, &str) = (tags::ISSUER_OF_PATIENT_ID, "NORTH");
const GET: &str = uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET;

/// Sends an ADT message. Later messages need a higher `minute`.
pub(crate) async fn adt(world: &World, event: &str, minute: u8, segments: &str) {
    let message = format!(
        "MSH|^~\\&|ADT|NORTH|||2026112300{minute:02}+0000||ADT^{event}|{event}{minute}|P|2.5.1\r\
         {segments}\r"
    );
    let received = message::receive(&world.gateway, &doctor(), message.as_bytes(), "mllp").await;
    let reply = String::from_utf8_lossy(&received.reply).into_owned();
    assert_eq!(received.disposition, Disposition::Accepted, "{reply}");
}

pub(crate) async fn studies(world: &World, keys: &[(Tag, &str)]) -> Vec<Attributes> {
    let found = world.archive.find(&doctor(), &query(Level::Study, keys), Page::default()).await;
    found.unwrap().matches
}

/// Polls until the patient has the expected number of studies. Polling is needed because a merge
/// reaches the retired patient record shortly after the ACK.
async fn expect_studies(world: &World, patient_id: &str, count: usize) {
    let poll = async {
        while studies(world, &[(tags::PATIENT_ID, patient_id)]).await.len() != count {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), poll).await.expect(patient_id);
}

async fn retrieved(world: &World) -> Vec<u8> {
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    world.archive.retrieve(&found[0]).await.unwrap().expose().to_vec()
}

fn header(file: &[u8]) -> Attributes {
    Attributes::read(DicomFile::open(file).unwrap().elements(), |_| true)
}

fn previous(header: &Attributes) -> &Attributes {
    let original = &header.items(tags::ORIGINAL_ATTRIBUTES_SEQUENCE)[0];
    assert_eq!(original.text(tags::REASON_FOR_THE_ATTRIBUTE_MODIFICATION), "COERCE");
    &original.items(tags::MODIFIED_ATTRIBUTES_SEQUENCE)[0]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_merge_and_its_reversal_reach_queries_and_headers() {
    const KNOWN: &str = "PID|1||5000^^^NORTH^MR||Heron^Ida||19580302|F";
    let node = Node::new(Vec::new()).await;
    let world = &node.world;
    let file = image("1.2.3.1.1", &[NORTH]);
    world.store(file.clone()).await;
    adt(world, "A28", 1, KNOWN).await;
    adt(world, "A40", 2, &format!("{KNOWN}\rMRG|4711^^^NORTH^MR")).await;
    expect_studies(world, "4711", 0).await;
    assert_eq!(studies(world, &[(tags::PATIENT_NAME, "Heron*")]).await.len(), 1);
    let found = studies(world, &[(tags::PATIENT_ID, "5000"), NORTH]).await;
    assert_eq!(found[0].text(tags::PATIENT_BIRTH_DATE), "19580302");
    let client = Client::new(world);
    let metadata = client.get(&format!("{IMAGE}/metadata"), "*/*").await.expect(200).json();
    assert_eq!(metadata[0]["00100020"]["Value"], json!(["5000"]));
    let by_web = client.get(IMAGE, "application/dicom").await.expect(200).bytes;
    const CONTEXTS: &[(&str, &str)] =
        &[(uids::CT_IMAGE_STORAGE, syntaxes::IMPLICIT_LITTLE), (GET, syntaxes::IMPLICIT_LITTLE)];
    let (_, by_get) = node
        .ask(CONTEXTS, |mut scu| {
            let wanted = [(tags::QUERY_RETRIEVE_LEVEL, "PATIENT"), (tags::PATIENT_ID, "5000")];
            scu.get(GET, &keys(&wanted))
        })
        .await;
    for header in [header(&by_web), header(&by_get[0])] {
        assert_eq!(header.text(tags::PATIENT_ID), "5000");
        assert_eq!(header.text(tags::PATIENT_NAME), "Heron^Ida");
        assert_eq!(previous(&header).text(tags::PATIENT_ID), "4711");
        assert_eq!(previous(&header).text(tags::PATIENT_NAME), "Canary^Ada");
    }
    adt(world, "A37", 3, &format!("{KNOWN}\rPID|2||4711^^^NORTH^MR||Canary^Ada")).await;
    expect_studies(world, "4711", 1).await;
    assert_eq!(studies(world, &[(tags::PATIENT_ID, "5000")]).await.len(), 0);
    assert_eq!(retrieved(world).await, file);
}

#[tokio::test]
async fn a_corrected_name_and_a_new_number_find_the_study() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[NORTH])).await;
    adt(&world, "A31", 1, "PID|1||4711^^^NORTH^MR||Canari^Adah||19610504|F").await;
    assert_eq!(studies(&world, &[(tags::PATIENT_NAME, "Canary*")]).await.len(), 0);
    assert_eq!(studies(&world, &[(tags::PATIENT_NAME, "Canari^Adah")]).await.len(), 1);
    let header = header(&retrieved(&world).await);
    assert_eq!(header.text(tags::PATIENT_NAME), "Canari^Adah");
    assert!(previous(&header).get(tags::PATIENT_ID).is_none(), "the ID is unchanged");
    let renumbered = "PID|1||4800^^^NORTH^MR||Canari^Adah||19610504|F\rMRG|4711^^^NORTH^MR";
    adt(&world, "A47", 2, renumbered).await;
    let found = studies(&world, &[(tags::PATIENT_ID, "4800")]).await;
    assert_eq!(found[0].text(tags::PATIENT_ID), "4800");
}

#[tokio::test]
async fn every_instance_of_a_study_is_identified() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[NORTH])).await;
    // The same patient ID and name as in the study, but from another issuer.
    let namesake = [(tags::ISSUER_OF_PATIENT_ID, "SOUTH"), (tags::PATIENT_BIRTH_DATE, "19990101")];
    let refused = world.try_to_store(image("1.2.3.1.2", &namesake)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::FilePerson);
    assert_eq!(world.quarantined().await.len(), 1);
    assert_eq!(world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_patients_with_one_number_are_kept_apart() {
    let node = Node::new(Vec::new()).await;
    let world = &node.world;
    world.store(image("1.2.3.1.1", &[NORTH])).await;
    let other = [
        (tags::STUDY_INSTANCE_UID, "1.2.4"),
        (tags::ISSUER_OF_PATIENT_ID, "SOUTH"),
        (tags::PATIENT_NAME, "Wren^Otto"),
        (tags::PATIENT_BIRTH_DATE, "19990101"),
    ];
    world.store(image("1.2.4.1.1", &other)).await;
    let found = studies(world, &[(tags::PATIENT_ID, "4711"), NORTH]).await;
    assert_eq!(
        found.iter().map(|one| one.text(tags::PATIENT_NAME)).collect::<Vec<_>>(),
        ["Canary^Ada"]
    );
    let listed = Client::new(world).get("/dicom-web/studies?PatientID=4711", "*/*").await.json();
    assert_eq!(
        [&listed[0]["00100021"]["Value"][0], &listed[1]["00100021"]["Value"][0]],
        ["NORTH", "SOUTH"]
    );
    const CONTEXTS: &[(&str, &str)] =
        &[(uids::CT_IMAGE_STORAGE, syntaxes::IMPLICIT_LITTLE), (GET, syntaxes::IMPLICIT_LITTLE)];
    let (answers, files) = node
        .ask(CONTEXTS, |mut scu| {
            let wanted = [(tags::QUERY_RETRIEVE_LEVEL, "PATIENT"), (tags::PATIENT_ID, "4711")];
            scu.get(GET, &keys(&wanted))
        })
        .await;
    assert_eq!((statuses(&answers), files.len()), (vec![0xA900], 0));
}

#[tokio::test]
async fn an_outside_study_is_identified_by_another_id_with_an_issuer() {
    let world = World::new().await;
    adt(&world, "A28", 1, "PID|1||5000^^^NORTH^MR||Canary^Ada||19610504|F").await;
    let mut outside = header(&image("1.2.3.1.1", &[(tags::ISSUER_OF_PATIENT_ID, "AWAY")]));
    let local = keys(&[(tags::PATIENT_ID, "5000"), NORTH]);
    outside.put(tags::OTHER_PATIENT_I_DS_SEQUENCE, AttributeValue::Items(vec![local]));
    world.store(schema_dicom::encode_data_set(&outside, true)).await;
    assert_eq!(world.fhir("Patient?family=Canary").await.len(), 1);
    assert_eq!(studies(&world, &[(tags::PATIENT_ID, "5000"), NORTH]).await.len(), 1);
}

#[tokio::test]
async fn phantom_and_service_images_are_quarantined() {
    let world = World::new().await;
    let marks = [
        (tags::QUALITY_CONTROL_SUBJECT, "YES"),
        (tags::QUALITY_CONTROL_IMAGE, "YES"),
        (tags::CONTENT_QUALIFICATION, "SERVICE"),
    ];
    for mark in marks {
        let refused = world.try_to_store(image("1.2.3.1.1", &[mark])).await.unwrap_err();
        assert_eq!(refused.code, ErrorCode::FileNotProduction);
    }
    assert_eq!(world.quarantined().await.len(), 3);
    assert!(world.fhir("Patient?identifier=4711").await.is_empty());
    world.store(image("1.2.3.1.1", &[(tags::QUALITY_CONTROL_IMAGE, "BOTH")])).await;
}

#[tokio::test]
async fn the_archive_follows_a_moved_and_a_retracted_imaging_study() {
    let world = World::new().await;
    let file = image("1.2.3.1.1", &[NORTH]);
    let path = world.store(file.clone()).await.resource;
    world.store(image("1.2.3.1.2", &[NORTH])).await;
    adt(&world, "A28", 1, "PID|1||5000^^^NORTH^MR||Heron^Ida||19580302|F").await;
    let identifier = json!([{ "system": "NORTH", "value": "5000" }]);
    let described = json!({ "resourceType": "Patient", "identifier": identifier });
    let right = person(&world.gateway, "", &described).await.unwrap().unwrap();
    let original = world.fhir("ImagingStudy").await.remove(0);
    let mut moved = original.clone();
    moved["subject"] = json!({ "reference": format!("Patient/{}", right.key()) });
    assert_eq!(world.put(&path, &moved).await / 100, 2);
    for _ in ["before the index has followed", "after"] {
        assert_eq!(studies(&world, &[(tags::PATIENT_ID, "4711")]).await.len(), 0);
        assert_eq!(studies(&world, &[(tags::PATIENT_ID, "5000")]).await.len(), 1);
        assert_eq!(header(&retrieved(&world).await).text(tags::PATIENT_NAME), "Heron^Ida");
        world.archive.follow(&world.gateway, moved["id"].as_str().unwrap()).await.unwrap();
    }
    assert!(world.differences(false).await.is_empty());
    assert!(world.store(file.clone()).await.is_repeat);
    let refused = world.try_to_store(image("1.2.3.1.3", &[NORTH])).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::FilePerson, "the file identifies the former patient");
    world.archive.flush_study_updates().await;
    let now = world.fhir("ImagingStudy").await.remove(0);
    assert_eq!((&now["subject"], &now["numberOfInstances"]), (&moved["subject"], &json!(2)));
    moved["status"] = json!("entered-in-error");
    assert_eq!(world.put(&path, &moved).await, 200);
    assert!(studies(&world, &[]).await.is_empty());
    assert!(world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap().is_empty());
    assert_eq!(world.try_to_store(file.clone()).await.unwrap_err().code, ErrorCode::DicomRejected);
    assert_eq!(world.put(&path, &original).await / 100, 2);
    assert_eq!(studies(&world, &[(tags::PATIENT_ID, "4711")]).await.len(), 1);
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    assert_eq!(world.archive.retrieve(&found[0]).await.unwrap().expose(), &file);
}

#[tokio::test]
async fn study_without_issuer_is_not_linked_to_another_person_with_its_id() {
    const STRANGER: &str = "PID|1||4711^^^NORTH^MR||Wren^Otto||19990101|M";
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    adt(&world, "A28", 1, STRANGER).await;
    world.store(image("1.2.3.1.2", &[])).await;
    world.archive.flush_study_updates().await;
    assert_eq!(world.fhir("ImagingStudy?patient.family=Canary").await[0]["numberOfInstances"], 2);
    assert!(studies(&world, &[(tags::PATIENT_ID, "4711"), NORTH]).await.is_empty());
    assert_eq!(retrieved(&world).await, image("1.2.3.1.1", &[]));

    let world = World::new().await;
    adt(&world, "A28", 1, STRANGER).await;
    // The instance is either quarantined or filed under a new patient record.
    let is_stored = world.try_to_store(image("1.2.3.1.1", &[])).await.is_ok();
    assert_eq!(world.quarantined().await.len(), usize::from(!is_stored));
    assert_eq!(world.fhir("Patient?family=Wren").await.len(), 1);
    assert!(world.fhir("ImagingStudy?patient.family=Wren").await.is_empty());
}

#[tokio::test]
async fn headers_and_queries_follow_a_change_of_the_record_number() {
    let world = World::new().await;
    let pid = |number: &str| format!("PID|1||{number}^^^NORTH^MR||Canary^Ada||19610504|F");
    let change = |old: &str, new: &str| format!("{}\rMRG|{old}^^^NORTH^MR", pid(new));
    adt(&world, "A28", 1, &pid("4711")).await;
    world.store(image("1.2.3.1.1", &[NORTH])).await;
    let steps = [
        (("A47", 2), change("4711", "4800"), "4800"),
        (("A31", 3), pid("4711"), "4800"),
        (("A47", 4), change("4800", "4100"), "4100"),
        (("A47", 5), change("4100", "4711"), "4711"),
    ];
    for (event, segments, expected) in steps {
        adt(&world, event.0, event.1, &segments).await;
        assert_eq!(header(&retrieved(&world).await).text(tags::PATIENT_ID), expected, "{event:?}");
        let found = studies(&world, &[(tags::STUDY_INSTANCE_UID, "1.2.3")]).await;
        assert_eq!(found[0].text(tags::PATIENT_ID), expected, "{event:?}");
        assert_eq!(studies(&world, &[(tags::PATIENT_ID, expected)]).await.len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_error_comment_has_the_code_once_and_the_whole_reason() {
    let node = Node::new(Vec::new()).await;
    node.world.store(image("1.2.3.1.1", &[])).await;
    let other =
        image("1.2.3.1.2", &[(tags::PATIENT_ID, "4712"), (tags::PATIENT_NAME, "Wren^Otto")]);
    const CONTEXTS: &[(&str, &str)] = &[(uids::CT_IMAGE_STORAGE, syntaxes::EXPLICIT_LITTLE)];
    let answer = node.ask(CONTEXTS, move |mut scu| scu.store_answer(&other)).await;
    let comment = answer.command.text(tags::ERROR_COMMENT);
    assert_eq!(comment, "MED-FILE-007: the study is filed under another patient");
}
