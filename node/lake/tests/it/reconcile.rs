//! Reconciliation finds and repairs missing, stale and surplus rows, and reports nothing else.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::scan::SearchRow;
use actors_runtime::{Host as _, trail};
use actors_store::{CommitRequest, KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use node_lake::cdc::{Reconciler, refresh_channel};
use node_lake::date::Day;
use node_lake::delta::read_state;
use node_lake::lake::Lake;
use node_lake::position::Plan;
use node_lake::read::{integer_cell, read_since};
use node_lake::rows::Row;
use node_lake::table::TableChange;
use node_repository::reconcile::{FINISHED, Findings, Job};
use schema_api::reconcile::ComponentCheck;

use crate::world::{World, caller, condition, patient};

async fn filled() -> World {
    let world = World::new().await;
    world.put([patient("a"), condition("c0", "a", "I10"), condition("c1", "a", "E11")]).await;
    world.put([condition("c1", "a", "E10"), condition("deleted", "a", "J45")]).await;
    world.delete("Condition/deleted").await;
    world.result("7", 1).await;
    world.harvest().await;
    world
}

async fn reconciler(world: &World) -> Reconciler {
    let (harvester, (fresh, mut requests)) = (world.open().await, refresh_channel());
    let reconciler = Reconciler::new(&harvester, fresh);
    tokio::spawn(async move { harvester.run(&mut requests, std::future::pending()).await });
    reconciler
}

/// Formats each group of differences as `object kind found/repaired`.
fn summary(check: &ComponentCheck) -> Vec<String> {
    assert_eq!(check.error, None);
    let groups = check.differences.iter();
    groups
        .map(|one| format!("{} {} {}/{}", one.object, one.kind, one.count, one.repaired))
        .collect()
}

async fn lake(reconciler: &Reconciler, repair: bool) -> Vec<String> {
    let findings = Findings::new("lake");
    Box::pin(reconciler.run(repair, &findings)).await.unwrap();
    summary(&findings.report())
}

async fn index(world: &World, repair: bool) -> ComponentCheck {
    let job = Job::default();
    job.start(&world.gateway, &caller(), repair).await.unwrap();
    while job.report().state != FINISHED {
        tokio::task::yield_now().await;
    }
    job.report().components.remove(0)
}

/// Removes one row of `view_condition`, blanks the other, and adds one.
fn tamper(world: &World) {
    let (files, now) = (world.files("lake"), world.gateway.runtime.now());
    let shape = world.shapes().into_iter().find(|shape| shape.name == "view_condition").unwrap();
    let batches = read_since(&files, &shape, Day(0), &["row_key"]).unwrap();
    let rows = batches.iter().flat_map(|rows| (0..rows.num_rows()).map(move |at| (rows, at)));
    let keys: Vec<i64> =
        rows.map(|(rows, at)| integer_cell(rows, "row_key", at).unwrap()).collect();
    let blank = |key| Row { day: Day(1), key, order: 1, patient: Arc::from(""), cells: Vec::new() };
    let change = TableChange {
        rows: vec![blank(keys[1]), blank(12_345)],
        gone: vec![(keys[0], 1)],
        moved: [keys[1]].into(),
        ..TableChange::default()
    };
    let mut lake = Lake::open(files, world.shapes(), &*world.gateway.rng, now, 24).unwrap();
    let last = lake.plan().0.clone();
    lake.begin(Plan { number: last.number + 1, from: last.to.clone(), ..last }).unwrap();
    lake.write(BTreeMap::from([(shape.name, change)]), now).unwrap();
}

#[tokio::test]
async fn missing_stale_and_surplus_rows_of_the_lake_are_reported_and_repaired() {
    let world = filled().await;
    tamper(&world);
    let reconciler = reconciler(&world).await;
    world.expire_snapshots_after(12);
    let expected = |repaired: u8| {
        ["missing", "stale", "surplus"].map(|kind| format!("view_condition {kind} 1/{repaired}"))
    };
    assert_eq!(lake(&reconciler, false).await, expected(0));
    assert_eq!(lake(&reconciler, true).await, expected(1));
    assert_eq!(world.column("view_condition", "code"), ["E10", "I10"]);
    assert!(lake(&reconciler, false).await.is_empty());
}

#[tokio::test]
async fn lost_and_corrupt_files_of_a_running_lake_are_replaced() {
    let world = filled().await;
    let reconciler = reconciler(&world).await;
    let files = world.files("lake/findings/observation");
    let path = read_state(&files, None).unwrap().unwrap().files.into_keys().next().unwrap();
    files.put(&path, b"not Parquet").unwrap();
    std::fs::remove_dir_all(world.path("lake/findings/view_condition")).unwrap();
    let found = lake(&reconciler, true).await;
    assert!(found.contains(&format!("observation/{path} file-corrupt 1/1")), "{found:?}");
    assert!(found.contains(&"view_condition/_delta_log file-missing 1/1".to_owned()), "{found:?}");
    assert_eq!(world.column("view_condition", "id"), ["c0", "c1"]);
    assert_eq!(world.column("observation", "code"), ["2823-3"]);
    assert!(lake(&reconciler, false).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_writes_are_not_differences() {
    let world = Arc::new(filled().await);
    let (reconciler, writer) = (reconciler(&world).await, Arc::clone(&world));
    let writing = tokio::spawn(async move {
        for number in 2..30 {
            let id = format!("p{number}");
            writer.put([patient(&id), condition("c0", &id, &format!("I{number}"))]).await;
            writer.result("7", number).await;
        }
    });
    loop {
        assert_eq!(lake(&reconciler, true).await, [""; 0]);
        assert_eq!(summary(&index(&world, true).await), [""; 0]);
        if writing.is_finished() {
            break;
        }
    }
    writing.await.unwrap();
}

async fn index_rows(world: &World) -> Vec<(Bytes, Bytes)> {
    let snapshot = world.gateway.runtime.snapshot().await.unwrap();
    let rows = RangeQuery::forward(SearchRow::range(&world.gateway.tenant), 1_000);
    rows.read(&*snapshot).await.unwrap()
}

#[tokio::test]
async fn a_lost_search_index_is_restored_and_orphans_are_removed() {
    let world = filled().await;
    let before = index_rows(&world).await;
    let orphan = keys::index("found", "test").unsigned(1).text("x").signed(0).unsigned(0);
    let orphan = orphan.text("deleted").unsigned(world.gateway.patient("a").kind().number().into());
    let lost = ["found", "fhir-owner", "resource", "changed"].map(|name| Mutation::ClearRange {
        range: KeyRange::prefix(&keys::index(name, "test").finish()),
    });
    let mut mutations = lost.to_vec();
    mutations.push(Mutation::set(orphan.text("a").finish(), Bytes::new()));
    let request = CommitRequest { mutations, ..CommitRequest::default() };
    world.gateway.runtime.store().commit(request).await.unwrap();
    let reported = index(&world, false).await;
    assert!(reported.found > 10 && reported.repaired == 0, "{reported:?}");
    assert_eq!(index_rows(&world).await.len(), 1, "a dry run changes nothing");
    let repaired = summary(&index(&world, true).await);
    assert!(repaired.contains(&"rows without a resource surplus 1/1".to_owned()), "{repaired:?}");
    assert_eq!(index_rows(&world).await, before);
    assert_eq!(index(&world, false).await.found, 0);
    let snapshot = world.gateway.runtime.snapshot().await.unwrap();
    let audited = trail::of_entity(&*snapshot, &world.gateway.facility("cluster"), 10).await;
    let last = audited.unwrap().pop().unwrap().record.operation;
    assert_eq!(last, "reconcile search-index [found 0, repaired 0]");
}

#[tokio::test]
async fn observations_without_a_patient_have_rows_that_follow_the_resource() {
    let observation = |id: &str, member: &str, reference: &str| {
        serde_json::json!({
            "resourceType": "Observation", "id": id, "status": "final", "code": { "text": "Air" },
            "valueQuantity": { "value": 21 }, member: { "reference": reference },
        })
    };
    let world = World::new().await;
    let ids = |table| world.column(table, "observation_id");
    world.put([patient("a"), observation("room", "subject", "Location/l")]).await;
    let mut none = observation("none", "subject", "");
    none.as_object_mut().unwrap().shift_remove("subject");
    world.put([none, observation("sample", "specimen", "Specimen/s")]).await;
    world.put([observation("sensor", "device", "Device/d")]).await;
    world.harvest().await;
    assert_eq!(ids("observation"), ["none", "room"]);
    assert_eq!(world.column("observation", "patient_key"), ["", ""]);
    assert_eq!(ids("device_observation"), ["sensor"]);
    world.put([observation("none", "subject", "Patient/a")]).await;
    world.put([observation("room", "subject", "Group/g")]).await;
    world.delete("Observation/sensor").await;
    world.harvest().await;
    assert_eq!(ids("observation"), ["none", "room"]);
    assert!(ids("device_observation").is_empty());
    assert!(lake(&reconciler(&world).await, false).await.is_empty());
}
