//! Tests that no service returns or matches patient identities under a purpose of use that hides
//! them.

use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_imaging::Page;
use schema_dicom::Level;

use super::archive::{query, study};
use super::web::{Client, IMAGE};
use super::world::{World, image};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_and_birth_dates_are_hidden_for_research() {
    let world = World::new().await;
    world.store(image("1.2.3.1.1", &[])).await;
    let client = Client::new(&world);
    let paths = [
        "/dicom-web/studies".to_owned(),
        "/dicom-web/instances".to_owned(),
        "/dicom-web/studies/1.2.3".to_owned(),
        "/dicom-web/studies/1.2.3/metadata".to_owned(),
        format!("{IMAGE}/bulkdata/00100010"),
    ];
    // Request with the treatment purpose both before and after the research purpose, to check that
    // the two purposes do not share cached files.
    for (purpose, is_named) in [("TREAT", true), ("HRESCH", false), ("TREAT", true)] {
        for path in &paths {
            let headers = [("x-medulla-purpose", purpose), ("accept", "*/*")];
            let answer = client.send("GET", path, &headers, "").await.expect(200);
            let text = String::from_utf8_lossy(&answer.bytes);
            assert_eq!(text.contains("Canary"), is_named, "{purpose} {path}");
            assert!(is_named || !text.contains("19610504"), "{path}");
        }
    }
    // C-FIND, C-GET and C-MOVE use these archive methods.
    let analyst = Caller::unproven("analyst", "HRESCH");
    for (key, count) in [
        ((tags::STUDY_DATE, "20261120"), 1),
        ((tags::PATIENT_NAME, "Canary*"), 0),
        ((tags::PATIENT_BIRTH_DATE, "19610504"), 0),
        ((tags::ACCESSION_NUMBER, "A77"), 0),
    ] {
        let found =
            world.archive.find(&analyst, &query(Level::Study, &[key]), Page::default()).await;
        assert_eq!(found.unwrap().matches.len(), count, "{key:?}");
    }
    let found = world.archive.instances(&analyst, &[study("1.2.3")]).await.unwrap();
    let file = world.archive.retrieve(&found[0]).await.unwrap();
    assert!(!String::from_utf8_lossy(file.expose()).contains("Canary"));
    assert!(file.expose().ends_with(&[1, 2, 3, 4]));
}
