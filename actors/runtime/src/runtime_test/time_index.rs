//! Tests of the time index: every event is found by its effective time, in order and at the cost of
//! one page, regardless of arrival order.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_core::Entity;
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_store::keys::{self, Family};
use actors_store::{CommitError, KeyValue, Mutation, RangeQuery, Snapshot, Store};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::world::*;
use crate::rows::load::JournalReader;
use crate::rows::time_index::{Direction, Position, TimeIndexCursor, fill, is_complete};
use crate::{Runtime, RuntimeConfig};

/// Returns a deterministic pseudo-random number.
fn drawn(seed: u64, below: u64) -> u64 {
    let mut word = seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    (word ^ (word >> 27)) % below
}

/// An arrival pattern, which maps each value's number to its effective time in seconds.
type Arrival = fn(u64) -> i64;

fn seconds(number: u64) -> i64 {
    i64::try_from(number).unwrap()
}

const ARRIVALS: [(&str, Arrival); 6] = [
    ("in order", |number| seconds(number) - 100_000),
    ("backwards", |number| -seconds(number)),
    ("at one time", |_| -5_000),
    ("some late", |number| match drawn(number, 7) {
        0 => -100_000 - seconds(drawn(number, 900)),
        _ => seconds(number / 2) - 50_000,
    }),
    ("dated in the future", |number| match drawn(number, 5) {
        0 => 1_000_000 + seconds(drawn(number, 50)),
        _ => seconds(number) - 50_000,
    }),
    ("in no order", |number| -seconds(drawn(number, 3_000))),
];

async fn record(runtime: &Runtime, patient: &EntityId, number: u64, at: i64) {
    let Command::RecordObservations(mut report) = heart_rate(70, 0) else { unreachable!() };
    report.observations[0].id = schema_types::ids::ObservationId::new(format!("o{number}"));
    report.observations[0].effective_at = Timestamp::from_unix_micros(START + at * 1_000_000);
    let command = Command::RecordObservations(report);
    submit(runtime, patient, &format!("m{number}"), command).await.unwrap();
}

/// Returns every effective time in the journal by reading the entire journal.
async fn all(snapshot: &dyn Snapshot, patient: &EntityId) -> Vec<Position> {
    let mut reader = JournalReader::new(patient, 1);
    let mut places = BTreeSet::new();
    while let Some(rows) = reader.next_page::<Patient>(snapshot).await.unwrap() {
        for row in rows {
            for event in &row.events {
                Patient::moments(event, row.record.recorded_at, &mut |at, _| {
                    places.insert((at, row.record.sequence));
                });
            }
        }
    }
    places.into_iter().collect()
}

async fn walk(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    direction: Direction,
    from: Position,
    count: usize,
) -> (Vec<Position>, usize) {
    let mut moments =
        TimeIndexCursor::<Patient>::new(patient.clone(), direction, from, count.min(50));
    let mut found = Vec::new();
    while found.len() < count
        && let Some(moment) = moments.next(snapshot).await.unwrap()
    {
        found.push((moment.at, moment.row.record.sequence));
    }
    (found, moments.rows_read())
}

/// Checks scans in both directions, starting from both ends and from positions in between.
async fn check(runtime: &Runtime, patient: &EntityId, name: &str) {
    let snapshot = runtime.snapshot().await.unwrap();
    assert!(is_complete(&*snapshot, patient).await.unwrap(), "{name}");
    let all = all(&*snapshot, patient).await;
    let count = u64::try_from(all.len()).unwrap();
    let drawn = (0..6).map(|seed| all[usize::try_from(drawn(seed, count)).unwrap()]);
    let ends = [(Timestamp::MIN, 0), (Timestamp::MAX, u64::MAX)];
    for from in drawn.chain(ends).chain([all[0], all[all.len() - 1]]) {
        let forth: Vec<Position> = all.iter().copied().filter(|place| *place >= from).collect();
        assert_eq!(
            walk(&*snapshot, patient, Direction::Forth, from, usize::MAX).await.0,
            forth,
            "{name} {from:?}"
        );
        let back: Vec<Position> =
            all.iter().rev().copied().filter(|place| *place <= from).collect();
        assert_eq!(
            walk(&*snapshot, patient, Direction::Back, from, usize::MAX).await.0,
            back,
            "{name} {from:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn all_events_are_found_by_time_regardless_of_arrival_order() {
    for (name, at) in ARRIVALS {
        let world = World::new();
        let mut runtime = world.start().await;
        let p = patient("p1");
        for number in 0..400_u64 {
            match number {
                // The actor restarts and no longer knows the journal's watermark.
                90 | 250 => {
                    assert!(runtime.shut_down(1_000).await);
                    runtime = world.start().await;
                }
                // A commit fails, so its time index rows are not written.
                30 | 200 => {
                    world.store.fail_next_commit(CommitError::NoSpace);
                    let command = potassium(40, 1);
                    submit(&runtime, &p, "lost", command).await.unwrap_err();
                }
                _ => {}
            }
            record(&runtime, &p, number, at(number)).await;
        }
        submit(&runtime, &p, "admit", admit("W1", "a1")).await.unwrap();
        check(&runtime, &p, name).await;
    }
}

async fn moment_rows(runtime: &Runtime, patient: &EntityId) -> Vec<KeyValue> {
    let snapshot = runtime.snapshot().await.unwrap();
    let range = keys::entity_range(Family::Moment, crate::entity_ref(patient));
    RangeQuery::forward(range, 10_000).read(&*snapshot).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn page_cost_ignores_history_length_and_ordered_data_needs_few_rows() {
    for (name, at) in ARRIVALS {
        let mut read = Vec::new();
        for count in [200, 2_000] {
            let world = World::new();
            let runtime = world.start().await;
            let p = patient("p1");
            for number in 0..count {
                record(&runtime, &p, number, at(number)).await;
            }
            let snapshot = runtime.snapshot().await.unwrap();
            let (page, rows) =
                walk(&*snapshot, &p, Direction::Back, (Timestamp::MAX, u64::MAX), 20).await;
            assert_eq!(page.len(), 20);
            read.push(rows);
            let rows = moment_rows(&runtime, &p).await.len();
            if name == "in order" {
                assert!(rows <= usize::try_from(count).unwrap() / 32 + 4, "{rows} rows of {count}");
            }
        }
        let block = usize::try_from(crate::rows::time_index::BLOCK_EVENTS).unwrap();
        assert!(read[1] <= read[0] + block, "{name}: {read:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_legacy_journal_is_indexed_on_first_read() {
    for (name, at) in ARRIVALS {
        let world = World::new();
        let runtime = world.start().await;
        let p = patient("p1");
        for number in 0..150 {
            record(&runtime, &p, number, at(number)).await;
        }
        assert!(runtime.shut_down(1_000).await);
        // Remove the index to simulate a journal written by an earlier release.
        let range = keys::entity_range(Family::Moment, crate::entity_ref(&p));
        let store = Arc::clone(&world.store) as Arc<dyn Store>;
        crate::rows::blob::stage(&store, vec![Mutation::ClearRange { range }]).await.unwrap();
        let runtime = world.start().await;
        for number in 150..300 {
            record(&runtime, &p, number, at(number)).await;
        }
        assert!(!is_complete(&*runtime.snapshot().await.unwrap(), &p).await.unwrap());
        fill::<Patient>(&runtime, &p).await.unwrap();
        for number in 300..450 {
            record(&runtime, &p, number, at(number)).await;
        }
        check(&runtime, &p, name).await;
    }
}

/// A node of an earlier release serves the patient for a while without writing time index rows, and
/// is then upgraded.
#[tokio::test(start_paused = true)]
async fn events_written_by_an_earlier_release_are_found_after_upgrade() {
    // The node itself is upgraded, or another one takes over.
    for ((name, at), node) in ARRIVALS.into_iter().zip(["node-1", "node-2"].into_iter().cycle()) {
        let world = World::new();
        let runtime = world.start().await;
        let p = patient("p1");
        for number in 0..100 {
            record(&runtime, &p, number, at(number)).await;
        }
        let before = moment_rows(&runtime, &p).await;
        for number in 100..200 {
            record(&runtime, &p, number, at(number)).await;
        }
        assert!(runtime.shut_down(1_000).await);
        let store = Arc::clone(&world.store) as Arc<dyn Store>;
        let range = keys::entity_range(Family::Moment, crate::entity_ref(&p));
        let rows = before.into_iter().map(|(key, value)| Mutation::set(key, value));
        let never = Mutation::clear(keys::meta("moments-written:node-1"));
        let rows = [Mutation::ClearRange { range }, never].into_iter().chain(rows).collect();
        crate::rows::blob::stage(&store, rows).await.unwrap();
        let upgraded = RuntimeConfig { node: node.to_owned(), ..RuntimeConfig::default() };
        let runtime = world.start_with(upgraded).await;
        for number in 200..300 {
            record(&runtime, &p, number, at(number)).await;
        }
        assert!(!is_complete(&*runtime.snapshot().await.unwrap(), &p).await.unwrap());
        fill::<Patient>(&runtime, &p).await.unwrap();
        for number in 300..400 {
            record(&runtime, &p, number, at(number)).await;
        }
        check(&runtime, &p, name).await;
    }
}
