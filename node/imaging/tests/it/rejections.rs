//! Rejection notes (IHE IOCM) and DICOMweb DELETE.

use axum::body::Body;
use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use node_gateway::context::Caller;
use node_imaging::{ArchiveOptions, Page};
use schema_dicom::{AttributeValue, Attributes, DicomFile, Level, encode_data_set};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;

use super::archive::{query, study};
use super::identity::studies;
use super::services::keys;
use super::web::{Client, IMAGE};
use super::world::{World, doctor, image};

const NOTE: &str = "1.2.3.9.1";

/// Builds a rejection note for instances of a study.
fn note(title: &str, study: &str, instances: &[String], changes: &[(Tag, &str)]) -> Vec<u8> {
    let own = [
        (tags::SOP_CLASS_UID, uids::KEY_OBJECT_SELECTION_DOCUMENT_STORAGE),
        (tags::SERIES_INSTANCE_UID, "1.2.3.9"),
        (tags::MODALITY, "KO"),
    ];
    let file = image(NOTE, &[&own, changes].concat());
    let mut note = Attributes::read(DicomFile::open(&file).unwrap().elements(), |_| true);
    let title = keys(&[(tags::CODE_VALUE, title), (tags::CODING_SCHEME_DESIGNATOR, "DCM")]);
    note.put(tags::CONCEPT_NAME_CODE_SEQUENCE, AttributeValue::Items(vec![title]));
    let references = instances.iter().map(|uid| keys(&[(tags::REFERENCED_SOP_INSTANCE_UID, uid)]));
    let mut series = keys(&[(tags::SERIES_INSTANCE_UID, "1.2.3.1")]);
    series.put(tags::REFERENCED_SOP_SEQUENCE, AttributeValue::Items(references.collect()));
    let mut evidence = keys(&[(tags::STUDY_INSTANCE_UID, study)]);
    evidence.put(tags::REFERENCED_SERIES_SEQUENCE, AttributeValue::Items(vec![series]));
    let evidence = AttributeValue::Items(vec![evidence]);
    note.put(tags::CURRENT_REQUESTED_PROCEDURE_EVIDENCE_SEQUENCE, evidence);
    encode_data_set(&note, true)
}

fn note_for_first(title: &str) -> Vec<u8> {
    note(title, "1.2.3", &["1.2.3.1.1".to_owned()], &[])
}

async fn available(world: &World) -> Vec<String> {
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    found.into_iter().map(|one| one.instance).collect()
}

#[tokio::test]
async fn each_title_has_the_behaviour_that_iocm_specifies() {
    // The title code, whether the note remains available, and whether the instance may be stored
    // again.
    let titles = [
        ("113001", true, false),
        ("113037", false, false),
        ("113038", false, false),
        ("113039", false, true),
    ];
    for (title, keeps_note, accepts_resend) in titles {
        let world = World::new().await;
        world.store(image("1.2.3.1.1", &[])).await;
        world.store(image("1.2.3.1.2", &[])).await;
        world.store(note_for_first(title)).await;
        let expected = if keeps_note { vec!["1.2.3.1.2", NOTE] } else { vec!["1.2.3.1.2"] };
        assert_eq!(available(&world).await, expected, "{title}");
        assert_eq!(world.fhir("ImagingStudy").await[0]["numberOfInstances"], expected.len());
        let asked = ["1.2.3.1.1".to_owned(), NOTE.to_owned()];
        let committed = world.archive.committed_instances(&doctor(), &asked).await.unwrap();
        assert_eq!(committed.into_keys().collect::<Vec<_>>(), [NOTE]);
        let resent = world.try_to_store(image("1.2.3.1.1", &[])).await;
        let refusal = (!accepts_resend).then_some(ErrorCode::DicomRejected);
        assert_eq!(resent.err().map(|error| error.code), refusal, "{title}");
        assert_eq!(available(&world).await.len(), expected.len() + usize::from(accepts_resend));
        assert_eq!(world.quarantined().await.len(), usize::from(!accepts_resend));
    }
}

#[tokio::test]
async fn a_site_can_keep_showing_instances_that_were_rejected_for_quality() {
    let mut world = World::new().await;
    let options = ArchiveOptions { shows_rejected_for_quality: true, ..ArchiveOptions::default() };
    world.archive = world.archive.with_options(options);
    world.store(image("1.2.3.1.1", &[])).await;
    world.store(note_for_first("113001")).await;
    assert_eq!(available(&world).await, ["1.2.3.1.1", NOTE]);
}

#[tokio::test]
async fn long_note_may_precede_its_instances_and_is_reverted_permanently() {
    let world = World::new().await;
    let instances: Vec<String> = (1..=300).map(|number| format!("1.2.3.1.{number}")).collect();
    let note = note("113037", "1.2.3", &instances, &[]);
    world.store(note.clone()).await;
    assert!(studies(&world, &[]).await.is_empty());
    assert_eq!(world.fhir("ImagingStudy").await[0]["status"], "entered-in-error");
    let late = image("1.2.3.1.300", &[]);
    assert_eq!(world.try_to_store(late.clone()).await.unwrap_err().code, ErrorCode::DicomRejected);
    let restored = world.archive.restore_rejected(&doctor(), &study("1.2.3"), NOTE).await;
    assert_eq!(restored.unwrap(), 300);
    world.store(late).await;
    assert!(world.store(note).await.is_repeat);
    world.archive.flush_study_updates().await;
    assert_eq!(available(&world).await, ["1.2.3.1.300"]);
    assert_eq!(world.fhir("ImagingStudy").await[0]["status"], "available");
}

#[tokio::test]
async fn a_note_rejects_nothing_of_another_patient() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let other = [
        (tags::STUDY_INSTANCE_UID, "1.2.4"),
        (tags::PATIENT_ID, "4712"),
        (tags::PATIENT_NAME, "Wren^Otto"),
    ];
    let note = note("113037", "1.2.3", &["1.2.3.1.1".to_owned()], &other);
    assert_eq!(world.try_to_store(note).await.unwrap_err().code, ErrorCode::FilePerson);
    assert_eq!(available(&world).await, ["1.2.3.1.1"]);
}

#[tokio::test]
async fn delete_is_audited_and_reversible_at_each_level() {
    let world = World::new().await;
    let client = Client::new(&world);
    let send = async |method, path: &str| client.send(method, path, &[], Body::empty()).await;
    world.store(image("1.2.3.1.1", &[])).await;
    world.store(image("1.2.3.1.2", &[])).await;
    world.store(image("1.2.3.2.1", &[(tags::SERIES_INSTANCE_UID, "1.2.3.2")])).await;
    let patient =
        world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap().remove(0).patient;
    let stranger = Caller::unproven("doctor", "CURIOSITY");
    let refused = world.archive.delete(&stranger, &study("1.2.3")).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::PurposeRefused);
    let (whole, series) = ("/dicom-web/studies/1.2.3", "/dicom-web/studies/1.2.3/series/1.2.3.1");
    for (path, left, series_left) in [(IMAGE, 2, 2), (series, 1, 1), (whole, 0, 0)] {
        send("DELETE", path).await.expect(204);
        send("DELETE", path).await.expect(404);
        send("GET", path).await.expect(404);
        assert_eq!(available(&world).await.len(), left);
        let listed = send("GET", "/dicom-web/series").await.json();
        assert_eq!(listed.as_array().unwrap().len(), series_left);
        assert_eq!(world.fhir("ImagingStudy").await[0]["numberOfInstances"], left);
        let resent = world.try_to_store(image("1.2.3.1.1", &[])).await;
        assert_eq!(resent.unwrap_err().code, ErrorCode::DicomRejected);
        let rejected = send("GET", &format!("{whole}/rejected")).await.expect(200).json();
        assert_eq!(rejected.as_array().unwrap().len(), 3 - left);
        let restored = send("POST", &format!("{path}/restore")).await.expect(200).json();
        assert_eq!(restored["restored"], 3 - left);
        assert_eq!(world.fhir("ImagingStudy?status=available").await[0]["numberOfInstances"], 3);
    }
    let trail = world.trail(&patient).await;
    let count = |action, operation: &str| {
        trail
            .iter()
            .filter(|it| it.record.action == action && it.record.operation == operation)
            .count()
    };
    assert_eq!(count(AuditAction::Delete, "dicom-delete"), 3);
    assert_eq!(count(AuditAction::Update, "dicom-restore"), 3);
    send("DELETE", IMAGE).await.expect(204);
    for change in [(tags::PATIENT_NAME, "Renamed^Ada"), (tags::STATION_NAME, "ROUTER")] {
        let refused = world.try_to_store(image("1.2.3.1.1", &[change])).await.unwrap_err();
        assert_eq!(refused.code, ErrorCode::DicomRejected, "a changed header restores nothing");
    }
    assert_eq!(available(&world).await.len(), 2);
}

#[tokio::test]
async fn a_misfiled_instance_does_not_return_to_its_patient_in_another_study() {
    let moved = (tags::STUDY_INSTANCE_UID, "1.2.4");
    for (title, is_stored_first) in [("113037", true), ("113038", false)] {
        let world = World::new().await;
        if is_stored_first {
            world.store(image("1.2.3.1.1", &[])).await;
        }
        world.store(note_for_first(title)).await;
        let refused = world.try_to_store(image("1.2.3.1.1", &[moved])).await.unwrap_err();
        assert_eq!((refused.code, world.quarantined().await.len()), (ErrorCode::DicomRejected, 1));
        assert!(studies(&world, &[]).await.is_empty());
        let other = [moved, (tags::PATIENT_ID, "4712"), (tags::PATIENT_NAME, "Wren^Otto")];
        world.store(image("1.2.3.1.1", &other)).await;
    }
}

#[tokio::test]
async fn restoring_a_study_reverts_a_rejection_only_if_its_note_is_named() {
    let world = World::new().await;
    let client = Client::new(&world);
    let send = async |method, path: &str| client.send(method, path, &[], Body::empty()).await;
    world.store(image("1.2.3.1.1", &[])).await;
    world.store(image("1.2.3.1.2", &[])).await;
    world.store(note_for_first("113037")).await;
    send("DELETE", "/dicom-web/studies/1.2.3").await.expect(204);
    let restore = "/dicom-web/studies/1.2.3/restore";
    send("POST", restore).await.expect(200);
    send("POST", restore).await.expect(404);
    assert_eq!(available(&world).await, ["1.2.3.1.2"]);
    send("POST", &format!("{restore}?note={NOTE}")).await.expect(200);
    assert_eq!(available(&world).await, ["1.2.3.1.1", "1.2.3.1.2"]);
}

#[tokio::test]
async fn an_instance_is_hidden_until_every_rejection_is_reverted() {
    // An empty title represents a DELETE.
    let pairs = [["113037", "113038"], ["113039", "113001"], ["", "113037"], ["113037", ""]];
    for (titles, order) in pairs.into_iter().flat_map(|pair| [(pair, [0, 1]), (pair, [1, 0])]) {
        let world = World::new().await;
        let client = Client::new(&world);
        let send = async |method, path: &str| client.send(method, path, &[], Body::empty()).await;
        world.store(image("1.2.3.1.1", &[])).await;
        let mut reverts = Vec::new();
        for (title, uid) in titles.into_iter().zip([NOTE, "1.2.3.9.2"]) {
            if title.is_empty() {
                send("DELETE", IMAGE).await.expect(204);
                reverts.push(format!("{IMAGE}/restore"));
            } else {
                world
                    .store(note(
                        title,
                        "1.2.3",
                        &["1.2.3.1.1".to_owned()],
                        &[(tags::SOP_INSTANCE_UID, uid)],
                    ))
                    .await;
                reverts.push(format!("/dicom-web/studies/1.2.3/restore?note={uid}"));
            }
        }
        for (at, is_shown) in order.into_iter().zip([false, true]) {
            send("POST", &reverts[at]).await.expect(200);
            let shown = available(&world).await;
            assert_eq!(shown.iter().any(|uid| uid == "1.2.3.1.1"), is_shown, "{titles:?}");
        }
    }
}

#[tokio::test]
async fn a_study_and_its_series_are_described_by_visible_instances() {
    let left = [(tags::STUDY_DESCRIPTION, "Left knee"), (tags::LATERALITY, "L")];
    let right = [(tags::ACCESSION_NUMBER, "A78"), (tags::LATERALITY, "R")];
    for title in ["113001", "113038"] {
        let world = World::new().await;
        let expect = async |(accession, other), laterality, description: Option<&str>| {
            let asked = query(Level::Series, &[(tags::ACCESSION_NUMBER, accession)]);
            let found = world.archive.find(&doctor(), &asked, Page::default()).await.unwrap();
            assert_eq!(found.matches[0].text(tags::LATERALITY), laterality);
            assert_eq!(found.matches[0].text(tags::STUDY_DESCRIPTION), description.unwrap_or(""));
            assert!(studies(&world, &[(tags::ACCESSION_NUMBER, other)]).await.is_empty());
            world.archive.flush_study_updates().await;
            let resource = world.fhir("ImagingStudy").await.remove(0);
            assert_eq!(resource["description"].as_str(), description);
            assert_eq!(resource["identifier"][1]["value"], accession);
            assert_eq!(resource["basedOn"][0]["identifier"]["value"], accession);
        };
        world.store(image("1.2.3.1.1", &left)).await;
        world.store(note_for_first(title)).await;
        world.store(image("1.2.3.1.2", &right)).await;
        expect(("A78", "A77"), "R", None).await;
        world.archive.delete(&doctor(), &study("1.2.3")).await.unwrap();
        world.archive.restore_rejected(&doctor(), &study("1.2.3"), NOTE).await.unwrap();
        let restore = format!("{IMAGE}/restore");
        Client::new(&world).send("POST", &restore, &[], Body::empty()).await.expect(200);
        expect(("A77", "A78"), "L", Some("Left knee")).await;
    }
}
