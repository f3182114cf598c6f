//! Tests that no acknowledged image is lost silently (LOSS-1).

use std::io::Write as _;

use dicom_dictionary_std::tags;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use node_bucket::Bucket;
use node_gateway::quarantine;
use node_imaging::backup::{Mirror, copy_images};
use node_imaging::objects::{BucketObjects, Folder, Objects as _};
use node_imaging::verify::DifferenceKind;
use schema_dicom::{DicomFile, encode_file_head, recode, syntaxes};
use schema_types::error_code::ErrorCode;
use serde_json::json;

use super::archive::{study, walk};
use super::web::Client;
use super::world::{World, doctor, image};

fn in_syntax(file: &[u8], syntax: &str) -> Vec<u8> {
    let file = DicomFile::open(file).unwrap();
    let mut written = encode_file_head(&file.sop_class, &file.sop_instance, syntax);
    if syntax == syntaxes::DEFLATED {
        let mut encoder = DeflateEncoder::new(written, Compression::fast());
        encoder.write_all(file.elements().rest()).unwrap();
        return encoder.finish().unwrap();
    }
    written.extend(recode(&file, syntax).unwrap());
    written
}

async fn current(world: &World) -> Vec<u8> {
    let found = world.archive.instances(&doctor(), &[study("1.2.3")]).await.unwrap();
    let [one] = &found[..] else { panic!("one instance: {found:?}") };
    world.archive.retrieve(one).await.unwrap().expose().to_vec()
}

#[tokio::test]
async fn other_encoding_is_a_duplicate_only_with_the_same_content() {
    let world = World::new().await;
    let left = image("1.2.3.1.1", &[(tags::LATERALITY, "L")]);
    world.store(left.clone()).await;
    for syntax in [syntaxes::IMPLICIT_LITTLE, syntaxes::DEFLATED] {
        assert!(world.store(in_syntax(&left, syntax)).await.is_repeat);
    }
    let mut other_pixels = in_syntax(&left, syntaxes::IMPLICIT_LITTLE);
    *other_pixels.last_mut().unwrap() = 9;
    assert!(!world.store(other_pixels.clone()).await.is_repeat);
    assert_eq!(current(&world).await, other_pixels);
    let right = [(tags::LATERALITY, "R"), (tags::SERIES_INSTANCE_UID, "1.2.3.2")];
    world.store(image("1.2.3.1.1", &right[..1])).await;
    world.archive.flush_study_updates().await;
    assert_eq!(world.fhir("ImagingStudy").await[0]["series"][0]["laterality"]["display"], "Right");
    world.store(image("1.2.3.1.1", &right)).await;
    assert_eq!(current(&world).await, image("1.2.3.1.1", &right), "moved to another series");
}

#[tokio::test]
async fn a_lost_file_is_reported_not_committed_and_stored_again() {
    let world = World::new().await;
    let (file, uid) = (image("1.2.3.1.1", &[]), ["1.2.3.1.1".to_owned()]);
    world.store(file.clone()).await;
    for kind in [DifferenceKind::Corrupt, DifferenceKind::Missing] {
        let path = walk(world.folder.path()).remove(0);
        match kind == DifferenceKind::Corrupt {
            true => std::fs::write(&path, vec![7; 2 * file.len()]).unwrap(),
            false => std::fs::remove_dir_all(path.parent().unwrap()).unwrap(),
        }
        assert!(world.archive.committed_instances(&doctor(), &uid).await.unwrap().is_empty());
        assert_eq!(world.differences(true).await, [(kind, false)]);
        assert!(!world.store(file.clone()).await.is_repeat);
        assert_eq!(current(&world).await, file);
        assert_eq!(world.archive.committed_instances(&doctor(), &uid).await.unwrap().len(), 1);
        assert_eq!(world.differences(false).await, []);
    }
}

#[tokio::test]
async fn reconciliation_repairs_an_imaging_study() {
    let world = World::new().await;
    let path = world.store(image("1.2.3.1.1", &[])).await.resource;
    world.archive.flush_study_updates().await;
    let mut resource = world.fhir("ImagingStudy").await.remove(0);
    resource["numberOfInstances"] = json!(7);
    resource["note"] = json!([{ "text": "Added by a user" }]);
    assert_eq!(world.put(&path, &resource).await, 200);
    assert_eq!(world.differences(false).await, [(DifferenceKind::ResourceDiffers, false)]);
    assert_eq!(world.differences(true).await, [(DifferenceKind::ResourceDiffers, true)]);
    let repaired = world.fhir("ImagingStudy").await.remove(0);
    assert_eq!((&repaired["numberOfInstances"], &repaired["note"]), (&json!(1), &resource["note"]));
}

#[tokio::test]
async fn a_corrupt_deflated_file_is_quarantined() {
    let world = World::new().await;
    let mut file = image("1.2.3.1.1", &[]);
    file.truncate(file.len() - 8);
    file.extend(4_000_000_u32.to_le_bytes());
    file.resize(file.len() + 4_000_000, 0);
    let deflated = in_syntax(&file, syntaxes::DEFLATED);
    let refused = world.try_to_store(deflated[..deflated.len() - 50].to_vec()).await.unwrap_err();
    assert_eq!((refused.code, world.quarantined().await.len()), (ErrorCode::FileCut, 1));
    assert_eq!(world.store(deflated).await.warning, "");
}

#[tokio::test]
async fn a_single_part_request_may_contain_any_bytes() {
    let world = World::new().await;
    let mut file = image("1.2.3.1.1", &[]);
    file.extend_from_slice(b"\xFC\xFF\xFC\xFFOB\0\0\x0A\0\0\0\r\n--one--\0");
    let (client, single) = (Client::new(&world), ("content-type", "application/dicom"));
    client.send("POST", "/dicom-web/studies", &[single], file.clone()).await.expect(200);
    assert_eq!(current(&world).await, file);
}

#[tokio::test]
async fn files_are_copied_to_a_bucket_verified_and_followed() {
    let world = World::new().await;
    let disk = std::sync::Arc::new(schema_env::real::RealDisk);
    let folder = Folder::new(disk, world.folder.path(), schema_env::Offload::Pool);
    let bucket = BucketObjects::new(Bucket::in_memory(&"s3://backup/images".parse().unwrap()));
    let copy = async || {
        let snapshot = world.gateway.runtime.snapshot().await.unwrap();
        let copied = copy_images(&*snapshot, &folder, &bucket).await.unwrap();
        (copied.files, copied.missing)
    };
    world.store(image("1.2.3.1.1", &[])).await;
    world.store(image("1.2.3.1.1", &[(tags::LATERALITY, "R")])).await;
    assert_eq!(copy().await, (2, 0), "the replaced version too");
    world.store(image("1.2.3.1.2", &[])).await;
    let mut mirror = Mirror::default();
    assert_eq!(mirror.update(&folder, &bucket).await.unwrap(), 1);
    assert_eq!(mirror.update(&folder, &bucket).await.unwrap(), 0);
    world.store(image("1.2.3.1.3", &[])).await;
    for name in folder.list().await.unwrap() {
        folder.put(name, vec![0; 1_000].into()).await.unwrap();
    }
    assert_eq!(copy().await, (3, 1), "a corrupt file does not count as a copy");
}

async fn is_committed(world: &World) -> bool {
    !world
        .archive
        .committed_instances(&doctor(), &["1.2.3.1.1".to_owned()])
        .await
        .unwrap()
        .is_empty()
}

#[tokio::test]
async fn a_truncated_file_is_not_committed_until_it_is_complete() {
    let world = World::new().await;
    let file = image("1.2.3.1.1", &[]);
    assert_ne!(world.store(file[..file.len() - 2].to_vec()).await.warning, "");
    assert!(!is_committed(&world).await);
    world.store(file).await;
    assert!(is_committed(&world).await);
}

#[tokio::test]
async fn a_uid_is_not_committed_while_another_file_with_it_is_quarantined() {
    let world = World::new().await;
    let other =
        |name| image("1.2.3.1.1", &[(tags::PATIENT_ID, "4712"), (tags::PATIENT_NAME, name)]);
    world.store(image("1.2.3.1.1", &[])).await;
    let id = world.try_to_store(other("Wren^Otto")).await.unwrap_err().quarantine.unwrap();
    world.store(image("1.2.3.1.1", &[])).await;
    assert!(!is_committed(&world).await, "resending the stored file resolves nothing");
    let item = world.quarantined().await.remove(0);
    assert_eq!(item.id, id.to_string());
    quarantine::discard(&world.gateway, &doctor(), item, "duplicate UID".to_owned()).await.unwrap();
    assert!(is_committed(&world).await);
    world.try_to_store(other("Wren^Olga")).await.unwrap_err();
    assert!(!is_committed(&world).await);
    world.store(image("1.2.3.1.1", &[(tags::LATERALITY, "R")])).await;
    assert!(is_committed(&world).await, "the sender has corrected the instance");
}

#[tokio::test]
async fn a_study_with_a_lost_file_is_retrieved_as_partial_content() {
    const STUDY: &str = "/dicom-web/studies/1.2.3";
    const PARTS: &str = "multipart/related; type=\"application/dicom\"";
    let world = World::new().await;
    let (client, metadata) = (Client::new(&world), format!("{STUDY}/metadata"));
    world.store(image("1.2.3.1.1", &[])).await;
    let lost = walk(world.folder.path()).remove(0);
    world.store(image("1.2.3.1.2", &[])).await;
    std::fs::remove_file(lost).unwrap();
    let files = client.get(STUDY, PARTS).await.expect(206);
    assert!(files.header("warning").contains("MED-DICOM-004"));
    assert_eq!(files.parts(), [("application/dicom".to_owned(), image("1.2.3.1.2", &[]))]);
    let described = client.get(&metadata, "*/*").await.expect(206);
    assert_eq!(described.header("warning"), files.header("warning"));
    assert_eq!(described.json().as_array().unwrap().len(), 1);
    std::fs::write(walk(world.folder.path()).remove(0), [7; 4_000]).unwrap();
    for (path, accept) in [(STUDY, PARTS), (metadata.as_str(), "*/*")] {
        let failure = client.get(path, accept).await.expect(500).json();
        assert!(failure.to_string().contains("MED-DICOM-004"));
    }
}

#[tokio::test]
async fn another_image_with_the_same_uid_replaces_nothing() {
    let world = World::new().await;
    let file = image("1.2.3.1.1", &[]);
    world.store(file.clone()).await;
    for change in [(tags::SERIES_INSTANCE_UID, "1.2.3.2"), (tags::STUDY_DATE, "20261122")] {
        let mut other = image("1.2.3.1.1", &[change]);
        *other.last_mut().unwrap() = 9;
        let refused = world.try_to_store(other).await.unwrap_err();
        assert_eq!((refused.code, refused.quarantine.is_some()), (ErrorCode::ItemConflict, true));
        assert_eq!(current(&world).await, file);
        assert!(!is_committed(&world).await);
    }
}

#[tokio::test]
async fn a_uid_is_not_committed_while_it_is_hidden_in_any_study() {
    for (patient, hidden) in [("4711", "1.2.3"), ("4711", "1.2.4"), ("4712", "1.2.4")] {
        let world = World::new().await;
        world.store(image("1.2.3.1.1", &[])).await;
        let other = [(tags::STUDY_INSTANCE_UID, "1.2.4"), (tags::PATIENT_ID, patient)];
        world.store(image("1.2.3.1.1", &other)).await;
        world.archive.delete(&doctor(), &study(hidden)).await.unwrap();
        assert!(!is_committed(&world).await);
        world.archive.restore(&doctor(), &study(hidden)).await.unwrap();
        assert!(is_committed(&world).await);
        retract(&world, hidden).await;
        assert!(!is_committed(&world).await);
    }
}

async fn retract(world: &World, uid: &str) {
    world.archive.flush_study_updates().await;
    let mut resource =
        world.fhir(&format!("ImagingStudy?identifier=urn:oid:{uid}")).await.remove(0);
    resource["status"] = json!("entered-in-error");
    let path = format!("ImagingStudy/{}", resource["id"].as_str().unwrap());
    assert_eq!(world.put(&path, &resource).await, 200);
}

#[tokio::test]
async fn a_lost_file_of_a_retracted_study_does_not_fail_a_backup() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    retract(&world, "1.2.3").await;
    let empty = BucketObjects::new(Bucket::in_memory(&"s3://backup/images".parse().unwrap()));
    let snapshot = world.gateway.runtime.snapshot().await.unwrap();
    let copied = copy_images(&*snapshot, &empty, &empty).await.unwrap();
    assert_eq!((copied.missing, copied.missing_inactive), (0, 1));
}
