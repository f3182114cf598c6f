//! What a batch finds in the store before it is sent: rows that preconditions ask about, as the
//! batches in flight leave them, the guards of groups with members elsewhere, and the owners of its
//! shards. All is read at once: over a network, every read that waits for another is a round trip
//! for which nothing is committed.

use std::collections::{BTreeMap, VecDeque};

use actors_store::{KeyRange, Mutation, RangeQuery, ReadError, Snapshot, keys};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use schema_types::ids::ShardId;

use crate::commit::marks::Guard;
use crate::commit::ownership::{Fence, Ownership};
use crate::commit::unit::{CommitFailure, Precondition, Work};
use crate::limits::{BATCH_READS_AT_ONCE_MAX, OWNERS_READ_ALONG_MAX};

/// Whether keys hold a value, by key.
pub(super) type Presence = BTreeMap<Bytes, bool>;

/// What reads find, in their order.
async fn together<T>(
    reads: Vec<impl Future<Output = Result<T, ReadError>>>,
) -> Result<Vec<T>, ReadError> {
    stream::iter(reads).buffered(BATCH_READS_AT_ONCE_MAX).try_collect().await
}

/// What the store says of the owner of each shard, given in order (OWN-1). Neighbours are one read.
pub(super) async fn fences(
    snapshot: &dyn Snapshot,
    ownership: &Ownership,
    shards: &[ShardId],
) -> Result<Vec<Fence>, ReadError> {
    if let [first, _, .., last] = shards
        && let span = usize::from(last.0.abs_diff(first.0)) + 1
        && span <= shards.len() * OWNERS_READ_ALONG_MAX
    {
        let range = KeyRange::new(keys::owner(first.0), KeyRange::single(&keys::owner(last.0)).end);
        let rows = RangeQuery::forward(range, span).read(snapshot).await?;
        return Ok(shards.iter().map(|shard| ownership.check_among(&rows, *shard)).collect());
    }
    together(shards.iter().map(|shard| ownership.check(snapshot, *shard)).collect()).await
}

/// What batches in flight made of the asked keys, else what is stored.
pub(super) async fn presence(
    snapshot: &dyn Snapshot,
    written: &VecDeque<Presence>,
    asked: Vec<Bytes>,
) -> Result<Presence, ReadError> {
    let (mut present, mut unknown) = (BTreeMap::new(), Vec::new());
    for key in asked {
        let newest = written.iter().rev().find_map(|keys| keys.get(&key).copied());
        match newest {
            Some(holds) => present.extend([(key, holds)]),
            None => unknown.push(key),
        }
    }
    let stored = together(unknown.iter().map(|key| snapshot.get(key)).collect()).await?;
    present.extend(unknown.into_iter().zip(stored.iter().map(Option::is_some)));
    Ok(present)
}

/// All units of a work must be current and have their preconditions, or none takes effect.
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
        // One row that the store cannot take must not fail the others in its batch.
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

/// Whether a precondition of the work is about a key that something not yet durable writes. Such a
/// transaction may still fail: who was refused for its sake would take for done what never was.
pub(super) fn is_open(in_flight: &VecDeque<Presence>, batch: &[Mutation], work: &Work) -> bool {
    let mut asked = work.units.iter().flat_map(|unit| &unit.preconditions).map(Precondition::key);
    asked.any(|asked| {
        in_flight.iter().any(|keys| keys.contains_key(asked))
            || batch.iter().filter_map(written).any(|(key, _)| key == asked)
    })
}

/// The key that a mutation writes, and whether it holds a value then.
const fn written(mutation: &Mutation) -> Option<(&Bytes, bool)> {
    match mutation {
        Mutation::Set { key, .. } => Some((key, true)),
        Mutation::Clear { key } => Some((key, false)),
        Mutation::ClearRange { .. }
        | Mutation::Add { .. }
        | Mutation::SetVersionstampedKey { .. }
        | Mutation::SetVersionstampedValue { .. } => None,
    }
}

/// Follows what the batch does to asked keys, and to timers and messages, which later batches may
/// ask about while this one is in flight.
pub(super) fn note_presence(present: &mut Presence, followed: &[KeyRange], mutations: &[Mutation]) {
    for (key, is_set) in mutations.iter().filter_map(written) {
        if let Some(holds) = present.get_mut(key) {
            *holds = is_set;
        } else if followed.iter().any(|range| range.contains(key)) {
            present.insert(key.clone(), is_set);
        }
    }
}

/// The guards that do not hold: a member's shard has another owner, or its owner waits no longer.
pub(super) async fn stale(
    snapshot: &dyn Snapshot,
    guards: &[Guard],
) -> Result<Vec<Guard>, ReadError> {
    let held = together(guards.iter().map(|guard| holds(snapshot, guard)).collect()).await?;
    Ok(guards.iter().zip(held).filter(|(_, holds)| !holds).map(|(one, _)| one.clone()).collect())
}

async fn holds(snapshot: &dyn Snapshot, guard: &Guard) -> Result<bool, ReadError> {
    let [(owner_key, owner), (mark_key, mark)] = guard.rows();
    let stored = futures::try_join!(snapshot.get(&owner_key), snapshot.get(&mark_key))?;
    let is_marked = stored.1.as_ref() == Some(mark);
    Ok(stored.0.as_ref() == Some(owner) && is_marked)
}
