//! Integration tests of the crate. The official suites are used if `MEDULLA_CORPUS` is set.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod fhirpath;
mod search;
mod terminology;
mod validate;
mod xml;

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Where `cargo xtask gen` puts the official package, with all examples.
const PACKAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/definitions/package");

/// Returns the folder of the public test suites.
#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root)
}

/// Returns the official examples from the package, or else from the corpus.
fn example_texts() -> Vec<String> {
    let mut texts = Vec::new();
    if Path::new(PACKAGE).is_dir() {
        for entry in fs::read_dir(PACKAGE).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "json") {
                texts.push(fs::read_to_string(path).unwrap());
            }
        }
    } else {
        let packed =
            fs::File::open(corpus().join("fhir-r4-examples/r4-spec-examples.tar.gz")).unwrap();
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed));
        for entry in archive.entries().unwrap() {
            let mut text = String::new();
            entry.unwrap().read_to_string(&mut text).unwrap();
            texts.push(text);
        }
    }
    texts
}
