//! The reads that precede a batch: precondition rows (including the effects of batches in flight),
//! the guards of groups with remote members, and shard owners. The reads run concurrently, because
//! with a remote store each sequential read adds a round trip during which nothing is committed.

use std::collections::{BTreeMap, VecDeque};

use actors_store::{KeyRange, Mutation, RangeQuery, ReadError, Snapshot, keys};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use schema_types::ids::ShardId;

use crate::commit::marks::Guard;
use crate::commit::ownership::{Fence, Ownership};
use crate::commit::unit::{CommitFailure, Precondition, Work};
use crate::limits::{BATCH_READS_AT_ONCE_MAX, OWNER_READ_AMPLIFICATION_MAX};

/// Whether each key has a value.
pub(super) type Presence = BTreeMap<Bytes, bool>;

/// Runs reads concurrently and returns their results in order.
async fn read_concurrently<T>(
    reads: Vec<impl Future<Output = Result<T, ReadError>>>,
) -> Result<Vec<T>, ReadError> {
    stream::iter(reads).buffered(BATCH_READS_AT_ONCE_MAX).try_collect().await
}

/// Checks the stored owner of each shard (OWN-1). `shards` must be sorted. Nearby shards are read
/// with one range query.
pub(super) async fn fences(
    snapshot: &dyn Snapshot,
    ownership: &Ownership,
    shards: &[ShardId],
) -> Result<Vec<Fence>, ReadError> {
    if let [first, _, .., last] = shards
        && let span = usize::from(last.0.abs_diff(first.0)) + 1
        && span <= shards.len() * OWNER_READ_AMPLIFICATION_MAX
    {
        let range = KeyRange::new(keys::owner(first.0), KeyRange::single(&keys::owner(last.0)).end);
        let rows = RangeQuery::forward(range, span).read(snapshot).await?;
        return Ok(shards.iter().map(|shard| ownership.check_among(&rows, *shard)).collect());
    }
    read_concurrently(shards.iter().map(|shard| ownership.check(snapshot, *shard)).collect()).await
}

/// Returns the presence of each key, from the batches in flight if they write it, otherwise from
/// the store.
pub(super) async fn presence(
    snapshot: &dyn Snapshot,
    written: &VecDeque<Presence>,
    requested: Vec<Bytes>,
) -> Result<Presence, ReadError> {
    let (mut present, mut unknown) = (BTreeMap::new(), Vec::new());
    for key in requested {
        let newest = written.iter().rev().find_map(|keys| keys.get(&key).copied());
        match newest {
            Some(holds) => present.extend([(key, holds)]),
            None => unknown.push(key),
        }
    }
    let stored = read_concurrently(unknown.iter().map(|key| snapshot.get(key)).collect()).await?;
    present.extend(unknown.into_iter().zip(stored.iter().map(Option::is_some)));
    Ok(present)
}

/// Checks that a set of units (each one command's writes) can commit. If a guard is stale, or any
/// unit builds on a failed commit, has an invalid row or fails a precondition, none takes effect.
pub(super) fn check(present: &Presence, stale: &[Guard], work: &Work) -> Result<(), CommitFailure> {
    if let Some(guard) = work.guards.iter().find(|guard| stale.contains(guard)) {
        return Err(CommitFailure::NotServed(Some(guard.shard)));
    }
    for unit in &work.units {
        if let Some((residency, generation)) = &unit.origin
            && residency.is_discarded(*generation)
        {
            return Err(CommitFailure::Discarded);
        }
        // One invalid row must not fail the rest of the batch.
        unit.mutations.iter().try_for_each(Mutation::validate).map_err(CommitFailure::Store)?;
        let holds = |precondition: &Precondition| {
            let is_there = present.get(precondition.key()).copied().unwrap_or(false);
            match precondition {
                Precondition::Absent(_) => !is_there,
                Precondition::Present(_) => is_there,
            }
        };
        if !unit.preconditions.iter().all(holds) {
            return Err(CommitFailure::Precondition);
        }
    }
    Ok(())
}

/// Returns whether a precondition depends on a write that is not yet durable. That write may still
/// fail, so a rejection based on it could make the caller assume an effect that never happened.
pub(super) fn depends_on_pending_write(
    in_flight: &VecDeque<Presence>,
    batch: &[Mutation],
    work: &Work,
) -> bool {
    let mut requested =
        work.units.iter().flat_map(|unit| &unit.preconditions).map(Precondition::key);
    requested.any(|requested| {
        in_flight.iter().any(|keys| keys.contains_key(requested))
            || batch.iter().filter_map(key_presence_after).any(|(key, _)| key == requested)
    })
}

/// Returns the key that a mutation writes, and whether the key has a value afterwards.
const fn key_presence_after(mutation: &Mutation) -> Option<(&Bytes, bool)> {
    match mutation {
        Mutation::Set { key, .. } => Some((key, true)),
        Mutation::Clear { key } => Some((key, false)),
        Mutation::ClearRange { .. }
        | Mutation::Add { .. }
        | Mutation::SetVersionstampedKey { .. }
        | Mutation::SetVersionstampedValue { .. } => None,
    }
}

/// Tracks the batch's writes to precondition keys, and to timers and outbox messages, which later
/// batches may check while this one is in flight.
pub(super) fn track_presence(
    present: &mut Presence,
    followed: &[KeyRange],
    mutations: &[Mutation],
) {
    for (key, is_set) in mutations.iter().filter_map(key_presence_after) {
        if let Some(holds) = present.get_mut(key) {
            *holds = is_set;
        } else if followed.iter().any(|range| range.contains(key)) {
            present.insert(key.clone(), is_set);
        }
    }
}

/// Returns the guards of cross-node atomic groups that no longer match the store, because a
/// member's shard has a new owner or its owner has stopped waiting for the group.
pub(super) async fn stale(
    snapshot: &dyn Snapshot,
    guards: &[Guard],
) -> Result<Vec<Guard>, ReadError> {
    let held =
        read_concurrently(guards.iter().map(|guard| is_guard_valid(snapshot, guard)).collect())
            .await?;
    Ok(guards.iter().zip(held).filter(|(_, holds)| !holds).map(|(one, _)| one.clone()).collect())
}

async fn is_guard_valid(snapshot: &dyn Snapshot, guard: &Guard) -> Result<bool, ReadError> {
    let [(owner_key, owner), (mark_key, mark)] = guard.rows();
    let stored = futures::try_join!(snapshot.get(&owner_key), snapshot.get(&mark_key))?;
    let is_marked = stored.1.as_ref() == Some(mark);
    Ok(stored.0.as_ref() == Some(owner) && is_marked)
}
