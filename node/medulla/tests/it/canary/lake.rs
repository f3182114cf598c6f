//! The lake, whose files are compressed and so hide from a search for bytes. Some of its folders
//! are there to tell of people; the others are given to those who may not know of any.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use node_env::real::RealDisk;
use node_lake::files::Files;
use node_lake::read;
use node_lake::rows::Day;
use node_lake::shape::Shape;
use node_lake::tables::{self, FINDINGS, PEOPLE, POPULATION, PRIVACY, RAW};

use super::scan::hits_in;

const ABOUT_PEOPLE: [&str; 4] = [PEOPLE, POPULATION, FINDINGS, PRIVACY];

/// Every text of a column.
fn texts(lake: &Path, shape: &Shape, column: &str) -> Vec<String> {
    let files = Files::new(Arc::new(RealDisk), lake);
    let batches = read::since(&files, shape, (Day(0), &[column])).unwrap();
    let places = batches.iter().flat_map(|rows| (0..rows.num_rows()).map(move |at| (rows, at)));
    places.map(|(rows, at)| read::text(rows, column, at).to_owned()).collect()
}

/// Until the lake has come as far as the requests that were refused.
pub(super) fn wait_for_refused_purpose(lake: &Path) {
    let has_it = |_| {
        std::thread::park_timeout(Duration::from_millis(200));
        let purposes = texts(lake, &tables::access(), "purpose");
        purposes.iter().any(|purpose| purpose == "other" || !hits_in(purpose.as_bytes()).is_empty())
    };
    assert!((0..600).any(has_it), "the lake has no refused access");
}

/// Columns of the other folders in which the person stands.
pub(super) fn hits(lake: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for shape in tables::all().iter().filter(|shape| !ABOUT_PEOPLE.contains(&&*shape.area)) {
        // The name that a sender gave its message is readable on purpose.
        let is_looked_at = |name: &&String| shape.area != RAW || *name != "message_id";
        for column in shape.columns.iter().map(|column| &column.name).filter(is_looked_at) {
            let hits = hits_in(texts(lake, shape, column).join("\n").as_bytes());
            found.extend(hits.iter().map(|hit| format!("{hit} in {}.{column}", shape.name)));
        }
    }
    found
}

pub(super) fn remove_what_is_about_people(lake: &Path) {
    for area in ABOUT_PEOPLE.into_iter().chain([RAW]) {
        std::fs::remove_dir_all(lake.join(area)).unwrap();
    }
}
