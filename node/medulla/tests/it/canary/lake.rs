//! Searches the lake, whose compressed files cannot be searched as raw bytes. Some of its folders
//! are meant to contain patient data. The other folders are shared with users who must not see
//! patient data.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::privacy::PRIVACY;
use node_lake::read;
use node_lake::shape::Shape;
use node_lake::tables::{self, FINDINGS, PEOPLE, POPULATION, RAW};
use schema_env::real::RealDisk;

use super::scan::hits_in;

const ABOUT_PEOPLE: [&str; 4] = [PEOPLE, POPULATION, FINDINGS, PRIVACY];

/// Returns all text values of a column.
fn texts(lake: &Path, shape: &Shape, column: &str) -> Vec<String> {
    let files = Files::new(Arc::new(RealDisk), lake);
    let batches = read::read_since(&files, shape, Day(0), &[column]).unwrap();
    let places = batches.iter().flat_map(|rows| (0..rows.num_rows()).map(move |at| (rows, at)));
    places.map(|(rows, at)| read::text(rows, column, at).to_owned()).collect()
}

/// Waits until the lake contains the denied requests.
pub(super) fn wait_for_refused_purpose(lake: &Path) {
    let has_it = |_| {
        std::thread::park_timeout(Duration::from_millis(200));
        let purposes = texts(lake, &tables::access(), "purpose");
        purposes.iter().any(|purpose| purpose == "other" || !hits_in(purpose.as_bytes()).is_empty())
    };
    assert!((0..600).any(has_it), "the lake has no denied access");
}

/// Returns the columns that contain canary values, in folders that must not contain patient data.
pub(super) fn hits(lake: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for shape in tables::all().iter().filter(|shape| !ABOUT_PEOPLE.contains(&&*shape.area)) {
        // The sender's message ID is intentionally stored in readable form.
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
