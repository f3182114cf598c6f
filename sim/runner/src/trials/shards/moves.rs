//! The schedule of shard owners, generated before the run. Shards move between nodes, and in some
//! runs every shard is temporarily split in two.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use actors_runtime::ShardGrant;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::{ShardCount, ShardId};
use sim_world::Seed;

use crate::plan::Timetable;

/// The initial number of shards. The upper half of a split shard has the original number plus this
/// count.
pub(super) const SHARDS: ShardCount = ShardCount(6);
/// Maximum interval between moves of a shard, in microseconds.
const MOVE_MICROS: u64 = 4_000_000;

/// One in this many moves is reverted immediately, possibly before the previous owner learns of it.
const REVERTED_ONE_IN: u64 = 4;
/// Maximum delay before such a move is reverted, in microseconds.
const REVERT_MICROS_MAX: u64 = 300_000;

/// The successive owners of a shard: the start time in simulated microseconds, and the host.
type OwnerHistory = Vec<(u64, u8)>;

pub(super) struct ShardMoves {
    /// The owners of each shard. The position in the list is the epoch.
    owners: Mutex<BTreeMap<ShardId, OwnerHistory>>,
    /// The period during which every shard is split.
    halved: Option<(u64, u64)>,
}

impl ShardMoves {
    pub(super) fn draw(seed: Seed, nodes: &[u8], times: Timetable) -> Self {
        let rng = seed.stream("moves");
        let pick = |number: u64| nodes[usize::try_from(number % nodes.len() as u64).unwrap_or(0)];
        let (first, last) = (times.faults_micros, times.heal_micros);
        let halved = (rng.below(2) == 0).then(|| {
            let begins = first + rng.below((last - first) / 2);
            let ends = begins + 1_000_000 + rng.below((last - first) / 3);
            // The halves must be merged again by the time the faults end, because the final owners
            // are then assigned to the merged shards.
            (begins, ends.min(last))
        });
        let of_shard = |shard: u16| {
            let is_half = shard >= SHARDS.0;
            // Every shard must move when its range changes and when all nodes have recovered.
            let (begins, ends) = halved.unwrap_or((last, last));
            let mut moves = if is_half { Vec::new() } else { vec![(0, pick(u64::from(shard)))] };
            let mut at = if is_half { begins } else { first + rng.below(MOVE_MICROS) };
            let until = if is_half { ends } else { last };
            while at < until {
                let before = moves.last().map(|(_, owner)| *owner);
                moves.push((at, pick(rng.below(nodes.len() as u64))));
                let back = at + 1 + rng.below(REVERT_MICROS_MAX);
                if let Some(before) = before.filter(|_| rng.below(REVERTED_ONE_IN) == 0) {
                    moves.extend((back < until).then_some((back, before)));
                }
                at = back + rng.below(MOVE_MICROS);
            }
            if !is_half {
                let changes = [begins, ends].map(|at| (at, pick(rng.below(nodes.len() as u64))));
                moves.extend(changes.into_iter().filter(|(at, _)| *at < last));
                moves.push((last, pick(u64::from(shard))));
            }
            moves.sort_by_key(|(at, _)| *at);
            (ShardId(shard), moves)
        };
        let count = if halved.is_some() { 2 * SHARDS.0 } else { SHARDS.0 };
        Self { owners: Mutex::new((0..count).map(of_shard).collect()), halved }
    }

    fn owners(&self) -> MutexGuard<'_, BTreeMap<ShardId, OwnerHistory>> {
        self.owners.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_halved(&self, now_micros: u64) -> bool {
        self.halved.is_some_and(|(begins, ends)| (begins..ends).contains(&now_micros))
    }

    /// Returns the shards that exist at a simulated time.
    pub(super) fn shards(&self, now_micros: u64) -> impl Iterator<Item = ShardId> {
        let count = if self.is_halved(now_micros) { 2 * SHARDS.0 } else { SHARDS.0 };
        (0..count).map(ShardId)
    }

    /// Returns the shard that covers a hash at a given time.
    pub(super) fn shard_of(&self, hash: u64, now_micros: u64) -> ShardId {
        let whole = SHARDS.shard_of(hash);
        let middle = HashRange::equal(SHARDS, whole).and_then(HashRange::middle);
        let is_upper = middle.is_some_and(|middle| hash >= middle);
        let offset = if is_upper && self.is_halved(now_micros) { SHARDS.0 } else { 0 };
        ShardId(whole.0 + offset)
    }

    /// Returns the epoch and owner of a shard at a given time.
    pub(super) fn at(&self, shard: ShardId, now_micros: u64) -> Option<(Epoch, u8)> {
        if shard.0 >= SHARDS.0 && !self.is_halved(now_micros) {
            return None;
        }
        let owners = self.owners();
        let moves = owners.get(&shard)?;
        let epoch = moves.iter().take_while(|(at, _)| *at <= now_micros).count();
        let (_, owner) = moves.get(epoch.checked_sub(1)?)?;
        Some((Epoch(epoch as u64), *owner))
    }

    /// Returns the time of a shard's next move.
    pub(super) fn next_move(&self, shard: ShardId, now_micros: u64) -> Option<u64> {
        let owners = self.owners();
        let mut times = owners.get(&shard)?.iter().map(|(at, _)| *at);
        times.find(|at| *at > now_micros)
    }

    /// Starts a new epoch for each shard of a restarted node. It must claim them again, because its
    /// previous incarnation may still be active.
    pub(super) fn record_restart(&self, node: u8, now_micros: u64) {
        let shards: Vec<ShardId> = self.shards(now_micros).collect();
        for shard in shards {
            if let Some((epoch, owner)) = self.at(shard, now_micros)
                && owner == node
                && let Some(moves) = self.owners().get_mut(&shard)
            {
                let place = usize::try_from(epoch.0).unwrap_or(usize::MAX);
                moves.insert(place.min(moves.len()), (now_micros, node));
            }
        }
    }

    /// Returns the assignment (`ShardGrant`) with which the owner opens a shard at a given time.
    /// Its hash range depends on whether the shard is split at that time.
    pub(super) fn grant(
        &self,
        shard: ShardId,
        epoch: Epoch,
        now_micros: u64,
    ) -> Option<ShardGrant> {
        let whole = HashRange::equal(SHARDS, ShardId(shard.0 % SHARDS.0))?;
        let (lower, upper) = whole.split_at(whole.middle()?)?;
        let other = vec![ShardId((shard.0 + SHARDS.0) % (2 * SHARDS.0))];
        let was_halved = self.halved.is_some_and(|(_, ends)| ends <= now_micros);
        let (range, inherits, retires) = match (self.is_halved(now_micros), shard < other[0]) {
            (true, true) => (lower, Vec::new(), Vec::new()),
            (true, false) => (upper, other, Vec::new()),
            (false, _) if was_halved => (whole, other.clone(), other),
            (false, _) => (whole, Vec::new(), Vec::new()),
        };
        Some(ShardGrant { shard, range, epoch, inherits, retires })
    }

    /// Returns the epoch in which a shard shrinks to the lower half of its range. Once that epoch
    /// is claimed, the owner of the full range can no longer commit.
    pub(super) fn split_epoch(&self, shard: ShardId) -> Epoch {
        let begins = self.halved.map_or(0, |(begins, _)| begins);
        let owners = self.owners();
        let before = owners.get(&shard).into_iter().flatten().filter(|(at, _)| *at < begins);
        Epoch(before.count() as u64 + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_hash_has_one_shard_and_one_owner_at_any_time() {
        let times = Timetable {
            work_micros: 0,
            faults_micros: 1_000_000,
            heal_micros: 5_000_000,
            last_micros: 18_000_000,
            end_micros: 20_000_000,
        };
        for seed in 0..40 {
            let moves = ShardMoves::draw(Seed(seed), &[1, 2, 3], times);
            if let Some((_, ends)) = moves.halved {
                let owners = moves.owners();
                let is_assigned = |shard| owners[&ShardId(shard)].iter().any(|(at, _)| *at == ends);
                assert!((0..SHARDS.0).all(is_assigned), "a shard has no final owner");
            }
            moves.record_restart(2, 5_000_000);
            for now in (0..20_000_000).step_by(370_000) {
                let shards: Vec<ShardId> = moves.shards(now).collect();
                let grants = shards.iter().filter_map(|shard| {
                    let (epoch, _) = moves.at(*shard, now)?;
                    moves.grant(*shard, epoch, now)
                });
                let grants: Vec<ShardGrant> = grants.collect();
                assert_eq!(grants.len(), shards.len());
                let width: u128 = grants.iter().map(|grant| grant.range.width()).sum();
                assert_eq!(width, HashRange::WHOLE.width());
                for grant in &grants {
                    assert_eq!(moves.shard_of(grant.range.first(), now), grant.shard);
                    assert_eq!(moves.shard_of(grant.range.last(), now), grant.shard);
                }
            }
        }
    }
}
