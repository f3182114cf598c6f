//! Stores every file of the corpus in the archive.

use std::path::{Path, PathBuf};

use schema_types::error_code::ErrorCode;

use super::world::World;

/// The files that are rejected, with their error codes. All others are stored.
const REFUSED: [(&str, ErrorCode); 14] = [
    ("DICOMDIR", ErrorCode::FileKind),
    ("JPEGLSNearLossless_08.dcm", ErrorCode::FileMissing),
    ("JPEGLSNearLossless_16.dcm", ErrorCode::FileMissing),
    ("SC_jpeg_no_color_transform.dcm", ErrorCode::FilePerson),
    ("SC_jpeg_no_color_transform_2.dcm", ErrorCode::FilePerson),
    ("SC_rgb_jls_lossy_line.dcm", ErrorCode::FileMissing),
    ("SC_rgb_jls_lossy_sample.dcm", ErrorCode::FileMissing),
    ("SC_rgb_jpeg.dcm", ErrorCode::FilePerson),
    ("UN_sequence.dcm", ErrorCode::FileMissing),
    ("meta_missing_tsyntax.dcm", ErrorCode::FileMissing),
    ("no_meta.dcm", ErrorCode::FileUnreadable),
    ("no_meta_group_length.dcm", ErrorCode::FileMissing),
    ("priv_SQ.dcm", ErrorCode::FileMissing),
    ("test-SR.dcm", ErrorCode::FilePerson),
];

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

fn corpus() -> PathBuf {
    PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set")).join("dicom")
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn every_file_is_stored_or_rejected_with_expected_code() {
    let corpus = corpus();
    let (world, mut found) = (World::new().await, Vec::new());
    files(&corpus.join("files"), &mut found);
    found.sort();
    let mut wrong = Vec::new();
    for path in found {
        let name = path.file_name().unwrap().to_str().unwrap();
        let expected = REFUSED.iter().find(|(file, _)| *file == name).map(|(_, code)| *code);
        let stored = world.try_to_store(std::fs::read(&path).unwrap()).await;
        let code = stored.as_ref().err().map(|error| error.code);
        if code != expected {
            wrong.push(format!("{name}: {code:?} {:?}", stored.err().map(|error| error.message)));
        }
        if let Some(code) = code {
            assert!(world.quarantined().await.iter().any(|one| one.code == code), "{name}");
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
