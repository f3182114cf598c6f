//! An in-memory filter of the commands that may have an idempotency record. It identifies a new
//! command without a store read (ONCE-1). With a remote store, that read costs as much as three
//! rows.
//!
//! Only the entity's actor writes its idempotency records, and it consults this filter before each
//! write. The filter therefore covers all existing records once it contains both the keys that the
//! actor has checked and one listing from the store, made at any time since the actor started.

use std::hash::{DefaultHasher, Hasher};

use actors_store::keys::{self, Family};
use actors_store::{RangeQuery, ReadError, Snapshot};
use schema_env::squeezed;
use schema_types::ids::EntityId;

use crate::limits::{IDEMPOTENCY_KEYS_CACHED_MAX, IDEMPOTENCY_ROWS_PER_READ};
use crate::rows::entity_ref;

/// The number of reads before the idempotency records are first listed. An entity activated for a
/// single command would gain nothing from the list.
const READS_FIRST: usize = 2;
/// If there were too many records to list, listing is retried once the number of reads has grown by
/// this factor.
const READS_GROWTH: usize = 4;

/// Sorted short digests of the keys of idempotency records. A collision only costs an extra read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum IdempotencyFilter {
    /// The digests of the keys checked so far, and the number of store reads.
    Checked(Vec<u16>, usize),
    /// The digests of all keys.
    All(Vec<u16>),
    /// There are too many keys to cache.
    Many,
}

impl Default for IdempotencyFilter {
    fn default() -> Self {
        Self::Checked(Vec::new(), 0)
    }
}

impl IdempotencyFilter {
    /// Returns whether the key definitely has no idempotency record, and adds the key to the
    /// filter.
    pub(super) fn insert_and_check_new(&mut self, key: &[u8]) -> bool {
        let (digests, is_all) = match self {
            Self::Checked(digests, _) => (digests, false),
            Self::All(digests) => (digests, true),
            Self::Many => return false,
        };
        let digest = digest(key);
        let Err(place) = digests.binary_search(&digest) else { return false };
        digests.insert(place, digest);
        if digests.len() > cached_digests_max() {
            *self = Self::Many;
        }
        is_all
    }

    /// Counts a read of an idempotency record. If a listing is now due, returns the maximum number
    /// of records to list.
    pub(super) fn count_read(&mut self) -> Option<usize> {
        let Self::Checked(_, reads) = self else { return None };
        *reads += 1;
        let mut due = std::iter::successors(Some(READS_FIRST), |due| due.checked_mul(READS_GROWTH));
        let is_due = due.find(|due| *due >= *reads) == Some(*reads);
        is_due.then(|| reads.saturating_mul(IDEMPOTENCY_ROWS_PER_READ).min(cached_digests_max()))
    }

    /// Loads the keys of the stored idempotency records, if there are fewer than `limit`.
    pub(super) async fn list(
        &mut self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
        limit: usize,
    ) -> Result<(), ReadError> {
        let marks = keys::entity_range(Family::CommandDone, entity_ref(entity));
        let stored = RangeQuery::forward(marks, limit).read(snapshot).await?;
        let Self::Checked(digests, _) = self else { return Ok(()) };
        if stored.len() < limit {
            digests.extend(stored.iter().map(|(key, _)| digest(key)));
            digests.sort_unstable();
            digests.dedup();
            *self = Self::All(std::mem::take(digests));
        } else if limit >= cached_digests_max() {
            *self = Self::Many;
        }
        Ok(())
    }
}

fn cached_digests_max() -> usize {
    squeezed("marks-known", IDEMPOTENCY_KEYS_CACHED_MAX, 4)
}

/// Hashes a key. The digest is only compared within one process.
fn digest(key: &[u8]) -> u16 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    let [low, high, ..] = hasher.finish().to_le_bytes();
    u16::from_le_bytes([low, high])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listing_limits_grow_with_the_number_of_reads() {
        let mut marked = IdempotencyFilter::default();
        let lists: Vec<_> =
            (1..200).filter_map(|read| Some((read, marked.count_read()?))).collect();
        assert_eq!(lists, [(2, 64), (8, 256), (32, 1_024), (128, IDEMPOTENCY_KEYS_CACHED_MAX)]);
    }

    #[test]
    fn no_key_is_new_twice_and_the_filter_is_bounded_lim_1() {
        let mut marked = IdempotencyFilter::All(Vec::new());
        let mut round =
            || (0..4_000_u32).filter(|n| marked.insert_and_check_new(&n.to_be_bytes())).count();
        let (first, second) = (round(), round());
        assert!(first > 3_800 && second == 0, "{first} {second}");
        let later =
            (4_000..5_000_u32).filter(|n| marked.insert_and_check_new(&n.to_be_bytes())).count();
        assert_eq!(
            (first + later, marked),
            (IDEMPOTENCY_KEYS_CACHED_MAX + 1, IdempotencyFilter::Many)
        );
    }
}
