//! Tests the lake of a complete node: it matches the patient records, has no duplicates after a
//! crash, and contains nothing about erased patients (KEY-1).

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use actors_patient::command::{Command, Reply};
use node_app::Node;
use node_hl7::message::{self, Disposition};
use node_lake::delta::{TableState, read_state};
use node_lake::files::Files;
use schema_env::{Disk, OpenMode};

use crate::sealed::{SECRETS, ask, fill};
use crate::world::{DATA, World, caller, result};

fn state(world: &World, table: &str) -> TableState {
    let files = Files::new(Arc::new(world.disk.clone()), Path::new(DATA).join("lake").join(table));
    read_state(&files, None).unwrap().unwrap()
}

fn rows(world: &World, table: &str) -> u64 {
    state(world, table).rows()
}

async fn take(node: &Node, raw: &[u8]) {
    let taken = message::receive(node.gateway(), &caller(), raw, "mllp").await.disposition;
    assert_eq!(taken, Disposition::Accepted);
}

/// Returns the path and content of every file in the lake.
fn contents(world: &World) -> Vec<(PathBuf, Vec<u8>)> {
    let tables = [
        "people/patient",
        "people/omop_person",
        "population/person",
        "findings/observation",
        "findings/omop_measurement",
        "raw/raw_message",
    ];
    let mut found = Vec::new();
    for table in tables {
        let folder = Path::new(DATA).join("lake").join(table);
        let state = state(world, table);
        for path in state.files.keys().chain(state.removed.keys()) {
            let path = folder.join(path);
            if world.disk.open(&path, OpenMode::Read).is_ok() {
                found.push((path.clone(), world.disk.contents(&path).unwrap()));
            }
        }
    }
    found
}

#[tokio::test]
async fn lake_matches_the_records_without_duplicates_after_a_crash() {
    let world = World::new(51);
    let node = world.start_with_lake().await.unwrap();
    for number in 0..40_u32 {
        take(&node, &result(&format!("{}", number % 5), &format!("A{number}"), number)).await;
    }
    let version = node.lake().unwrap().refresh().await.unwrap();
    assert!(version > 0);
    assert_eq!(rows(&world, "findings/observation"), 40);
    assert_eq!(rows(&world, "people/patient"), 5);
    assert_eq!(rows(&world, "raw/raw_message"), 40);
    take(&node, &result("1", "B1", 50)).await;
    // Simulate a crash by copying the disk while the node is running.
    let crashed = world.fork(3);
    node.stop().await;
    let node = crashed.start_with_lake().await.unwrap();
    take(&node, &result("9", "B2", 51)).await;
    node.lake().unwrap().refresh().await.unwrap();
    assert_eq!(rows(&crashed, "findings/observation"), 42);
    assert_eq!(rows(&crashed, "people/patient"), 6);
    node.stop().await;
}

#[tokio::test]
async fn nothing_of_an_erased_patient_is_in_the_lake_key_1() {
    let world = World::new(52);
    let node = world.start_with_lake().await.unwrap();
    fill(&node).await;
    node.lake().unwrap().refresh().await.unwrap();
    let (people, found) = (rows(&world, "people/patient"), rows(&world, "findings/observation"));
    let researched = rows(&world, "findings/omop_measurement");
    let erased = ask(&node, Command::Erase).await;
    assert!(matches!(erased, Ok(Reply::Done(_))), "{erased:?}");
    node.lake().unwrap().refresh().await.unwrap();
    assert_eq!(rows(&world, "people/patient"), people - 1);
    assert_eq!(rows(&world, "findings/observation"), found - 1);
    assert_eq!(rows(&world, "findings/omop_measurement") + 1, researched);
    let files = contents(&world);
    assert!(files.len() > 2, "other files remain");
    for (path, bytes) in files {
        let has = |secret: &&str| {
            bytes.windows(secret.len()).any(|part| part.eq_ignore_ascii_case(secret.as_bytes()))
        };
        assert!(!SECRETS.iter().any(has), "{}", path.display());
    }
    node.stop().await;
}

#[tokio::test]
async fn an_erasure_reaches_the_lake_of_a_node_that_no_longer_writes_it_key_1() {
    let world = World::new(53);
    let node = world.start_with_lake().await.unwrap();
    fill(&node).await;
    node.lake().unwrap().refresh().await.unwrap();
    let people = rows(&world, "people/patient");
    node.stop().await;
    let node = world.start().await.unwrap();
    ask(&node, Command::Erase).await.unwrap();
    let mut ticks = tokio::time::interval(Duration::from_millis(50));
    let erased = async {
        while rows(&world, "people/patient") == people {
            ticks.tick().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), erased).await.unwrap();
    node.stop().await;
}
