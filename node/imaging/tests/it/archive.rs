//! Tests of the archive without a network: stored instances can be queried and retrieved, are
//! published as one ImagingStudy, and are audited.

use dicom_dictionary_std::tags;
use node_imaging::{Page, Selection};
use schema_dicom::{Attributes, Level, Query};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;

use super::world::{World, doctor, image};

pub(crate) fn query(level: Level, keys: &[(dicom_core::Tag, &str)]) -> Query {
    let mut attributes = Attributes::default();
    for (tag, text) in keys {
        attributes.set(*tag, *text);
    }
    Query { level, keys: attributes, is_fuzzy: false }
}

pub(crate) fn study(uid: &str) -> Selection {
    Selection { study: uid.to_owned(), ..Selection::default() }
}

#[tokio::test]
async fn stored_file_is_retrieved_unchanged() {
    let world = World::new().await;
    let file = image("1.2.3.1.1", &[]);
    let stored = world.store(file.clone()).await;
    assert_eq!((stored.study.as_str(), stored.is_repeat), ("1.2.3", false));
    assert!(world.store(file.clone()).await.is_repeat);
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    let [one] = &found[..] else { panic!("one object: {found:?}") };
    assert_eq!(world.archive.read(one).await.unwrap().expose(), &file);
    let part = world.archive.read_range(one, 100..200).await.unwrap();
    assert_eq!(part.expose(), &file[100..200]);
    let entries: Vec<_> = walk(world.folder.path());
    assert_eq!(entries.len(), 1, "a duplicate adds no entry");
    let kept = std::fs::read(&entries[0]).unwrap();
    assert!(!kept.windows(6).any(|window| window == b"Canary"), "the file is encrypted");
    let trail = world.trail(&one.patient).await;
    let count = |operation: &str, outcome: AuditOutcome| {
        let is_one = |record: &schema_types::audit::AuditDraft| {
            record.operation == operation && record.outcome == outcome
        };
        trail.iter().filter(|entry| is_one(&entry.record)).count()
    };
    assert_eq!(count("dicom-store", AuditOutcome::Done), 1);
    assert_eq!(count("dicom-store", AuditOutcome::Repeated), 1);
    assert_eq!(count("dicom-retrieve", AuditOutcome::Done), 1);
    assert!(trail.iter().any(|entry| entry.record.action == AuditAction::Create));
}

pub(crate) fn walk(folder: &std::path::Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { walk(&path) } else { vec![path] }).collect()
}

#[tokio::test]
async fn new_instances_update_one_imaging_study() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let patients = world.fhir("Patient?identifier=4711").await;
    assert_eq!(patients.len(), 1);
    assert_eq!(patients[0]["name"][0]["family"], "Canary");
    let mr = [(tags::SERIES_INSTANCE_UID, "1.2.3.2"), (tags::MODALITY, "MR")];
    world.store(image("1.2.3.2.1", &mr)).await;
    world.store(image("1.2.3.1.2", &[(tags::INSTANCE_NUMBER, "2")])).await;
    world.archive.flush_study_updates().await;
    let studies = world.fhir("ImagingStudy?patient.identifier=4711").await;
    let [study] = &studies[..] else { panic!("one study: {studies:?}") };
    assert_eq!(
        (study["numberOfSeries"].as_u64(), study["numberOfInstances"].as_u64()),
        (Some(2), Some(3))
    );
    assert_eq!(study["series"][0]["instance"].as_array().unwrap().len(), 2);
    assert_eq!(study["identifier"][0]["value"], "urn:oid:1.2.3");
    let version = study["meta"]["versionId"].clone();
    world.store(image("1.2.3.1.2", &[(tags::INSTANCE_NUMBER, "2")])).await;
    world.archive.flush_study_updates().await;
    let studies = world.fhir("ImagingStudy?patient.identifier=4711").await;
    assert_eq!(studies[0]["meta"]["versionId"], version, "repeats change nothing");
}

#[tokio::test]
async fn queries_match_at_every_level() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    world.store(image("1.2.3.1.2", &[])).await;
    let other = [
        (tags::STUDY_INSTANCE_UID, "1.2.4"),
        (tags::SERIES_INSTANCE_UID, "1.2.4.1"),
        (tags::STUDY_DATE, "20261122"),
        (tags::MODALITY, "MR"),
        (tags::ACCESSION_NUMBER, ""),
    ];
    world.store(image("1.2.4.1.1", &other)).await;
    let find = |level, keys: &'static [(dicom_core::Tag, &'static str)]| {
        let archive = world.archive.clone();
        async move {
            let found = archive.find(&doctor(), &query(level, keys), Page::default()).await;
            found.unwrap().matches
        }
    };
    let all = find(Level::Study, &[]).await;
    let uids: Vec<&str> = all.iter().map(|one| one.text(tags::STUDY_INSTANCE_UID)).collect();
    assert_eq!(uids, ["1.2.4", "1.2.3"], "the newest comes first");
    assert_eq!(all[1].text(tags::NUMBER_OF_STUDY_RELATED_INSTANCES), "2");
    assert_eq!(find(Level::Patient, &[(tags::PATIENT_NAME, "canary^*")]).await.len(), 1);
    assert_eq!(find(Level::Study, &[(tags::ACCESSION_NUMBER, "A77")]).await.len(), 1);
    assert_eq!(find(Level::Study, &[(tags::STUDY_DATE, "20261121-")]).await.len(), 1);
    assert_eq!(find(Level::Study, &[(tags::MODALITIES_IN_STUDY, "CT")]).await.len(), 1);
    assert_eq!(find(Level::Study, &[(tags::PATIENT_ID, "47*")]).await.len(), 2);
    assert_eq!(find(Level::Study, &[(tags::PATIENT_ID, "4712")]).await.len(), 0);
    let series = find(Level::Series, &[(tags::STUDY_INSTANCE_UID, "1.2.3")]).await;
    assert_eq!(series[0].text(tags::NUMBER_OF_SERIES_RELATED_INSTANCES), "2");
    let one = find(Level::Instance, &[(tags::SOP_INSTANCE_UID, "1.2.4.1.1")]).await;
    assert_eq!(one[0].text(tags::STUDY_INSTANCE_UID), "1.2.4");
    world.archive.flush_study_updates().await;
    assert_eq!(find(Level::Study, &[(tags::MODALITIES_IN_STUDY, "CT\\MR")]).await.len(), 2);
    let page = Page { offset: 1, limit: 1 };
    let found = world.archive.find(&doctor(), &query(Level::Instance, &[]), page).await.unwrap();
    assert!(found.matches.len() == 1 && found.has_more);
}

#[tokio::test]
async fn instances_with_mismatched_patient_are_rejected() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    // Another person uses the same patient ID: the name and birth date differ.
    let stranger = [
        (tags::STUDY_INSTANCE_UID, "1.2.5"),
        (tags::PATIENT_NAME, "Wren^Otto"),
        (tags::PATIENT_BIRTH_DATE, "19990101"),
    ];
    let refused = world.try_to_store(image("1.2.5.1.1", &stranger)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::FilePerson);
    let waiting = world.quarantined().await;
    assert_eq!((waiting.len(), waiting[0].code), (1, ErrorCode::FilePerson));
    // An instance of an existing study, but with a different patient.
    let mixed = [(tags::PATIENT_ID, "4712")];
    let refused = world.try_to_store(image("1.2.3.1.9", &mixed)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::FilePerson);
    let unnamed = [(tags::PATIENT_ID, ""), (tags::STUDY_INSTANCE_UID, "1.2.6")];
    let refused = world.try_to_store(image("1.2.6.1.1", &unnamed)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::FilePerson);
    let found = world.archive.find(&doctor(), &query(Level::Instance, &[]), Page::default()).await;
    assert_eq!(found.unwrap().matches.len(), 1);
}

#[tokio::test]
async fn corrected_instance_replaces_previous_version() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let corrected = image("1.2.3.1.1", &[(tags::CONTENT_DESCRIPTION, "turned")]);
    assert!(!world.store(corrected.clone()).await.is_repeat);
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    assert_eq!(found.len(), 1);
    assert_eq!(world.archive.read(&found[0]).await.unwrap().expose(), &corrected);
    assert_eq!(walk(world.folder.path()).len(), 2, "the former is kept");
    let cut = corrected[..corrected.len() - 2].to_vec();
    let stored = world.store(cut).await;
    assert!(stored.is_repeat && !stored.warning.is_empty(), "a truncated file replaces nothing");
    assert_eq!(walk(world.folder.path()).len(), 3, "the file is retained");
}

#[tokio::test]
async fn corrupt_file_is_never_returned() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    let path = walk(world.folder.path()).remove(0);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[200] ^= 1;
    std::fs::write(&path, &bytes).unwrap();
    let refused = world.archive.read(&found[0]).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::DataDamaged);
    std::fs::remove_file(&path).unwrap();
    let refused = world.archive.read(&found[0]).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::DataDamaged);
}

#[tokio::test]
async fn images_require_a_purpose_of_use() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let caller = node_gateway::context::Caller::unproven("doctor", "CURIOSITY");
    let found = world.archive.find(&caller, &query(Level::Study, &[]), Page::default()).await;
    assert_eq!(found.unwrap_err().code, ErrorCode::PurposeRefused);
    let found = world.archive.instances(&caller, &[study("1.2.3")]).await;
    assert_eq!(found.unwrap_err().code, ErrorCode::PurposeRefused);
}

#[tokio::test]
async fn an_age_is_compared_with_the_record_if_there_is_no_birth_date() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let ages = [
        (("001D", "20261120", ""), false),
        (("004Y", "20261120", "19000101"), false),
        (("080Y", "20261120", ""), false),
        (("064Y", "20261120", ""), true),
        (("018M", "19621120", ""), true),
        (("004Y", "20261120", "19610504"), true),
    ];
    for (number, ((age, day, born), is_stored)) in ages.into_iter().enumerate() {
        let uid = format!("1.2.4.{number}");
        let changes = [
            (tags::STUDY_INSTANCE_UID, uid.as_str()),
            (tags::PATIENT_AGE, age),
            (tags::STUDY_DATE, day),
            (tags::PATIENT_BIRTH_DATE, born),
        ];
        let refused = world.try_to_store(image(&format!("{uid}.1"), &changes)).await.err();
        let expected = (!is_stored).then_some(ErrorCode::FilePerson);
        assert_eq!(refused.map(|error| error.code), expected, "{age}");
    }
    let new = [
        (tags::STUDY_INSTANCE_UID, "1.2.5"),
        (tags::PATIENT_ID, "4712"),
        (tags::PATIENT_BIRTH_DATE, ""),
        (tags::PATIENT_AGE, "004Y"),
    ];
    world.store(image("1.2.5.1", &new)).await;
    assert!(world.fhir("Patient?identifier=4712").await[0].get("birthDate").is_none());
}
