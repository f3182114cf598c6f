//! Audit records that list the patients of a disclosure (AUD-1).

use actors_store::keys;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::remote::audit;
use super::world::*;
use crate::trail::{self, TrailRange};

#[tokio::test(start_paused = true)]
async fn a_large_disclosure_is_compact_and_in_the_trail_of_its_patients_only() {
    let world = World::new();
    let runtime = world.start().await;
    let all: Vec<EntityId> = (0..30_000).map(|n| patient(&format!("NORTH.{n:07}"))).collect();
    runtime.record_touching(audit(&runtime), &all[..2]).await.unwrap();
    runtime.record_touching(audit(&runtime), &all).await.unwrap();
    runtime.record_touching(audit(&runtime), &all[1..3]).await.unwrap();
    let snapshot = runtime.snapshot().await.unwrap();

    let (mut listed, mut bytes, mut rows) = (0, 0, 0);
    let everything = TrailRange { entity: None, from: Timestamp::MIN, to: Timestamp::MAX };
    let mut entries = Vec::new();
    trail::visit(&*snapshot, everything, usize::MAX, |entry| entries.push(entry)).await.unwrap();
    for entry in &entries {
        entry.for_each_patient(|_| listed += 1).unwrap();
        let leaf = snapshot.get(&keys::audit_leaf(entry.shard, entry.index)).await.unwrap();
        bytes += leaf.unwrap().len();
    }
    assert_eq!(listed, all.len() + 4);
    assert!(bytes < 6 * all.len(), "{bytes}");
    assert!(
        trail::visit_index(&*snapshot, all[0].tenant().as_str(), usize::MAX, |_, _| rows += 1)
            .await
            .unwrap()
    );
    assert_eq!(rows, 4, "only the small sets have a row per patient");

    for (one, count) in [(&all[0], 2), (&all[1], 3), (&all[29_999], 1), (&patient("other"), 0)] {
        let forward = trail::of_entity(&*snapshot, one, 10).await.unwrap();
        let places: Vec<u64> = forward.iter().map(|entry| entry.index).collect();
        assert!(places.len() == count && places.is_sorted(), "{places:?}");
        let backward = trail::last_of_entity(&*snapshot, one, None, 10).await.unwrap();
        assert_eq!(backward.iter().map(|entry| entry.index).collect::<Vec<_>>(), places);
        assert_eq!(trail::count_of_entity(&*snapshot, one, 10).await.unwrap(), count);
        let (stretch, mut visited) = (TrailRange { entity: Some(one), ..everything }, 0);
        trail::visit(&*snapshot, stretch, usize::MAX, |_| visited += 1).await.unwrap();
        assert_eq!(visited, count);
    }
    assert_eq!(verified_records(&runtime).await, u64::try_from(entries.len()).unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_disclosure_without_patients_has_an_empty_set() {
    let world = World::new();
    let runtime = world.start().await;
    let draft = audit(&runtime);
    runtime.record(draft.clone(), Vec::new()).await.unwrap();
    runtime.record_touching(draft.clone(), &[]).await.unwrap();
    let snapshot = runtime.snapshot().await.unwrap();
    let (mut records, mut has_set) = (trail::EntityRecords::all(&draft.entity), Vec::new());
    while let Some(entry) = records.next(&*snapshot).await.unwrap() {
        has_set.push(entry.patients.is_some());
    }
    assert_eq!(has_set, [false, true]);
}
