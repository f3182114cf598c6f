//! Tests that every message in the public corpus for which there is a map converts to valid FHIR.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use schema_hl7::batch::{BatchItem, split};
use schema_hl7::message::Message;
use schema_hl7_to_fhir::Maps;

use crate::fixture::{map, problems};

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root)
}

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut entries: Vec<PathBuf> = entries.collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            files(&path, found);
        } else {
            found.push(path);
        }
    }
}

#[schema_testing::requires(corpus)]
#[test]
fn corpus_messages_convert_to_valid_fhir() {
    let corpus = corpus();
    let (mut paths, maps) = (Vec::new(), Maps::standard());
    files(&corpus.join("hl7v2"), &mut paths);
    let (mut built, mut wrong, mut odd) = (BTreeMap::new(), Vec::new(), BTreeMap::new());
    for path in paths {
        let bytes = std::fs::read(&path).unwrap();
        for item in split(&bytes) {
            let BatchItem::Message { bytes, .. } = item else { continue };
            let Ok(message) = Message::parse(bytes.expose()) else { continue };
            let mapped = map(&maps, &message);
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            for resource in mapped.resources.iter().filter(|one| !one.is_change) {
                *built.entry(resource.resource_type.clone()).or_insert(0) += 1;
                let found = problems(resource).into_iter();
                wrong.extend(
                    found.map(|problem| format!("{name} {}: {problem}", resource.position)),
                );
            }
            for warning in mapped.warnings {
                *odd.entry(format!("{name}: {warning}")).or_insert(0) += 1;
            }
        }
    }
    println!("{built:#?}\n{odd:#?}");
    assert!(wrong.is_empty(), "{wrong:#?}");
}
