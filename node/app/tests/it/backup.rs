//! Tests backups of a running node, and the effect of an erasure on them (KEY-1).

use std::path::Path;
use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_store::MemoryStore;
use node_app::backup::{back_up, copy_keys, replace_keys, restore};
use node_app::cluster::{ClusterConfig, Membership};
use node_app::offline::{self, OfflineDirectory};
use node_app::sealing::{RENEW_FILE, ROOT_KEY_FILE};
use node_app::{
    DirectoryKind, GivenStore, Node, NodeConfig, NodeError, StoreConfig, assemble, enrol,
};
use node_hl7::message::{self, Disposition};
use schema_env::fake::ManualClock;
use schema_env::{Disk, OpenMode};
use schema_types::error_code::ErrorCode;

use crate::world::{DATA, World, caller, result};

async fn take(node: &Node, patient: &str, control_id: &str) {
    let raw = result(patient, control_id, 7);
    let received = message::receive(node.gateway(), &caller(), &raw, "mllp").await;
    assert_eq!(received.disposition, Disposition::Accepted);
}

async fn observations(node: &Node, patient: &str) -> Option<u64> {
    let patient = node.gateway().patient(&format!("H.{patient}"));
    let read = Command::Read(Read::State);
    match node.gateway().ask::<Patient>(&caller(), patient, read).await {
        Ok(Reply::State(state)) => Some(state.observations_total),
        _ => None,
    }
}

fn directory(world: &World, data: &str) -> OfflineDirectory {
    let root_key = world.root_key();
    let environment = world.environment();
    let (disk, rng) = (environment.disk, environment.rng);
    OfflineDirectory { disk, rng, data: data.into(), root_key, keyring: None }
}

/// Starts a node on a restored directory.
async fn start(world: &World, data: &str) -> Result<Node, NodeError> {
    let config = NodeConfig { root_key: Some(world.root_key()), ..NodeConfig::new(data) };
    assemble(world.environment(), config).await
}

#[tokio::test]
async fn a_running_node_is_backed_up_and_restored_with_its_audit_log() {
    let world = World::new(51);
    let node = world.start().await.unwrap();
    for number in 0..40 {
        take(&node, &format!("{}", number % 5), &format!("A{number}")).await;
    }
    let made = back_up(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    assert!(made.report.is_ok() && made.report.records() >= 40, "{:?}", made.report);
    let twice = back_up(&directory(&world, DATA), Path::new("/backup")).await.unwrap_err();
    assert_eq!(twice.code(), ErrorCode::DataDamaged);
    take(&node, "9", "LATER").await;
    node.stop().await;
    let restored = restore(Path::new("/backup"), &directory(&world, "/restored")).await.unwrap();
    assert!(restored.report.is_ok());
    assert_eq!((restored.files, restored.bytes), (made.files, made.bytes));
    let node = start(&world, "/restored").await.unwrap();
    assert_eq!(observations(&node, "3").await, Some(8));
    assert_eq!(observations(&node, "9").await, None, "written after the backup");
    take(&node, "3", "NEW").await;
    assert_eq!(observations(&node, "3").await, Some(9));
    node.stop().await;
}

#[tokio::test]
async fn backup_with_a_missing_root_key_fails_and_creates_no_key() {
    let world = World::new(56);
    let node = world.start().await.unwrap();
    take(&node, "1", "A1").await;
    let missing = Path::new("/elsewhere/root.key");
    let root_key = world.root_key_at(missing);
    let directory = OfflineDirectory { root_key, ..directory(&world, DATA) };
    let refused = back_up(&directory, Path::new("/backup")).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::KeysRefused);
    assert_eq!(world.disk.contents(missing), None);
    node.stop().await;
}

#[tokio::test]
async fn erased_patient_is_in_no_decryptable_backup_key_1() {
    let world = World::new(52);
    let node = world.start().await.unwrap();
    take(&node, "1", "A1").await;
    take(&node, "2", "A2").await;
    back_up(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    let patient = node.gateway().patient("H.1");
    let erased = node.gateway().ask::<Patient>(&caller(), patient, Command::Erase).await;
    assert!(erased.is_ok(), "{erased:?}");
    copy_keys(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    node.stop().await;
    restore(Path::new("/backup"), &directory(&world, "/restored")).await.unwrap();
    let node = start(&world, "/restored").await.unwrap();
    assert_eq!((observations(&node, "1").await, observations(&node, "2").await), (None, Some(1)));
    node.stop().await;
}

#[tokio::test]
async fn a_changed_backup_is_not_restored() {
    let world = World::new(53);
    let node = world.start().await.unwrap();
    take(&node, "1", "A1").await;
    back_up(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    node.stop().await;
    let contents =
        String::from_utf8(world.disk.contents(Path::new("/backup/backup.json")).unwrap());
    let elsewhere = contents.unwrap().replace("store/MANIFEST", "store/../../etc");
    let path = Path::new("/backup/store/MANIFEST");
    world.disk.flip_bit(path, 9, 1);
    let refused = restore(Path::new("/backup"), &directory(&world, "/restored")).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::DataDamaged, "{refused}");
    let file = world.disk.open(Path::new("/backup/backup.json"), OpenMode::ReadWrite).unwrap();
    file.truncate(0).unwrap();
    file.write_at(0, elsewhere.as_bytes()).unwrap();
    let refused = restore(Path::new("/backup"), &directory(&world, "/other")).await.unwrap_err();
    assert!(refused.to_string().contains("elsewhere"), "{refused}");
}

/// A backup made before a rotation of all keys is the only copy of the data at that time and must
/// remain usable.
#[tokio::test(start_paused = true)]
async fn backup_keys_are_not_replaced_by_keys_that_cannot_open_it_key_1() {
    let world = World::new(57);
    let node = world.start().await.unwrap();
    take(&node, "1", "A1").await;
    back_up(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    replace_keys(&directory(&world, DATA), Path::new("/backup")).await.unwrap();
    let root_key = Path::new(DATA).join(ROOT_KEY_FILE);
    let old_key = world.disk.contents(&root_key);
    let asked = Path::new(DATA).join(RENEW_FILE);
    drop(world.disk.open(&asked, OpenMode::CreateNew).unwrap());
    let mut looks = tokio::time::interval(std::time::Duration::from_secs(1));
    while world.disk.contents(&asked).is_some() {
        looks.tick().await;
    }
    assert_ne!(world.disk.contents(&root_key), old_key);
    let refused = replace_keys(&directory(&world, DATA), Path::new("/backup")).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::KeysRefused, "{refused}");
    node.stop().await;
}

/// A cluster node stores its data elsewhere, but the content of its directory is still backed up
/// and checked.
#[tokio::test]
async fn every_directory_kind_is_identified_and_not_reported_corrupt() {
    let world = World::new(58);
    let fresh = directory(&world, "/fresh");
    for folder in ["/fresh", DATA] {
        world.disk.create_dir(Path::new(folder)).unwrap();
    }
    let report = offline::check(&fresh).await.unwrap();
    assert_eq!((report.is_ok(), report.folder), (true, DirectoryKind::Fresh));
    let refused = back_up(&fresh, Path::new("/backup")).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::BadRequest, "{refused}");

    let shared = Arc::new(MemoryStore::new(Arc::new(ManualClock::new(0))));
    let mut config = NodeConfig::new("/member");
    config.store = StoreConfig::Given(GivenStore(shared));
    config.cluster = Some(ClusterConfig::new(
        Membership::Form,
        "127.0.0.1:7101".parse().unwrap(),
        "127.0.0.1:7201".parse().unwrap(),
    ));
    assert_eq!(enrol(&world.environment(), &config).await.unwrap(), 1);
    let member = directory(&world, "/member");
    let report = offline::check(&member).await.unwrap();
    assert!(report.is_ok(), "{report:?}");
    assert!(matches!(report.folder, DirectoryKind::Member { node: 1, has_left: false, .. }));
    assert!(report.without_logs().unwrap().starts_with("node 1 of cluster "));
    let made = back_up(&member, Path::new("/kept")).await.unwrap();
    assert_eq!(made.files, 1, "only the public key; the private key is stored wrapped");
    restore(Path::new("/kept"), &directory(&world, "/anew")).await.unwrap();
    let report = offline::check(&directory(&world, "/anew")).await.unwrap();
    assert_eq!((report.is_ok(), report.folder), (true, DirectoryKind::Keys), "ready to rejoin");
    let key = |data: &str| world.disk.contents(&Path::new(data).join("audit-signing.key"));
    assert_eq!(key("/anew"), key("/member"));

    let public = Path::new("/member/audit-signing.pub");
    world.disk.flip_bit(public, 3, 1);
    let report = offline::check(&member).await.unwrap();
    assert_eq!(report.problems.len(), 1, "{:?}", report.problems);
}
