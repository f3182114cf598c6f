//! Runs every file of the public corpus, checking that nothing panics, nothing is lost and valid
//! messages are accepted.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use schema_hl7::batch::{self, BatchItem};
use schema_hl7::typed::is_supported;
use schema_hl7::{Header, fuzz_entry};
use schema_types::error_code::ErrorCode;

use crate::fixture::read;

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root)
}

/// Collects the name and bytes of every file under `folder`, including archive members.
fn files(folder: &Path, found: &mut Vec<(String, Vec<u8>)>) {
    let mut entries: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        let name = path.display().to_string();
        if path.is_dir() {
            files(&path, found);
        } else if name.ends_with(".tar.gz") {
            let packed = std::fs::File::open(&path).unwrap();
            let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed));
            for entry in archive.entries().unwrap() {
                let mut entry = entry.unwrap();
                let inner = entry.path().unwrap().display().to_string();
                let mut bytes = Vec::new();
                entry.read_to_end(&mut bytes).unwrap();
                if !bytes.is_empty() {
                    found.push((format!("{name}/{inner}"), bytes));
                }
            }
        } else if !name.ends_with(".tsv") {
            found.push((name, std::fs::read(&path).unwrap()));
        }
    }
}

/// Returns the outcome for one item: `accepted`, `warning` or an error code.
fn outcome(item: &BatchItem) -> String {
    match item {
        BatchItem::Warning(error) => format!("warning {}", error.code),
        BatchItem::Refused { error, .. } => format!("not a message, {}", error.code),
        BatchItem::Message { bytes, .. } => match read(bytes.expose()) {
            Ok(_) => "accepted".to_owned(),
            Err(error) => error.code.to_string(),
        },
    }
}

/// The only errors for which a message of a supported type may be rejected: missing or invalid
/// content.
const CONTENT_ERRORS: [ErrorCode; 9] = [
    ErrorCode::Hl7NotProduction,
    ErrorCode::Hl7Version,
    ErrorCode::Hl7SegmentMissing,
    ErrorCode::Hl7FieldMissing,
    ErrorCode::Hl7DataType,
    ErrorCode::Hl7Segment,
    ErrorCode::Hl7Encoding,
    ErrorCode::Hl7UnsupportedEvent,
    ErrorCode::ClinicalFuture,
];

fn check_message(name: &str, bytes: &[u8]) {
    let Err(error) = read(bytes) else { return };
    assert!(CONTENT_ERRORS.contains(&error.code), "{name}: {error}");
    let header = Header::salvage(bytes).unwrap();
    let supported = is_supported(&header.message_type, &header.trigger);
    let unsupported = error.code == ErrorCode::Hl7UnsupportedEvent;
    let has_type = !header.message_type.is_empty() && !header.trigger.is_empty();
    assert_eq!(unsupported, !supported && has_type, "{name}: {error}");
}

#[schema_testing::requires(corpus)]
#[test]
fn every_file_of_the_corpus_is_accounted_for() {
    let corpus = corpus();
    let folder = corpus.join("hl7v2");
    let mut all = Vec::new();
    files(&folder, &mut all);
    assert!(all.len() >= 300, "the corpus is incomplete: {} files", all.len());
    let mut table: BTreeMap<String, usize> = BTreeMap::new();
    let mut whole_files = 0;
    for (name, bytes) in &all {
        fuzz_entry(bytes);
        let items = batch::split(bytes);
        assert!(!items.is_empty(), "{name}");
        for item in &items {
            if let BatchItem::Message { bytes, .. } = item {
                check_message(name, bytes.expose());
            }
            let place = Path::new(name).strip_prefix(&folder).unwrap();
            let source: PathBuf = place.components().take(2).collect();
            let row = format!("{:32} {}", source.display(), outcome(item));
            *table.entry(row).or_default() += 1;
        }
        whole_files += usize::from(items.iter().all(|item| outcome(item) == "accepted"));
    }
    println!("{} files, {whole_files} fully accepted", all.len());
    for (row, count) in &table {
        println!("{row:64} {count}");
    }
}

/// Every message of the ADT stream from which the census is computed must be accepted.
#[schema_testing::requires(corpus)]
#[test]
fn the_entire_adt_stream_is_accepted() {
    let corpus = corpus();
    let packed = std::fs::File::open(corpus.join("adt-stream/adt-stream.hl7.gz")).unwrap();
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
    let items = batch::split(&bytes);
    assert!(items.len() > 400, "{} messages", items.len());
    assert!(items.iter().all(|item| outcome(item) == "accepted"));
}
