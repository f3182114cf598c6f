//! Which commands of an entity may have a mark, so that a new one is known to be new without a read
//! (ONCE-1). In a store on the network that read costs as much as three rows.
//!
//! Only the entity's actor writes its marks, and it asks here before each. So the names that it
//! asked about, and those that were stored at some time since it started, are all that there are.

use std::hash::{DefaultHasher, Hasher};

use actors_store::keys::{self, Family};
use actors_store::{RangeQuery, ReadError, Snapshot};
use node_env::squeezed;
use schema_types::ids::EntityId;

use crate::limits::{MARKS_KNOWN_MAX, MARKS_LISTED_PER_READ};
use crate::rows::entity_ref;

/// Reads before the marks are first listed: who is woken for one command gains nothing by it.
const READS_FIRST: usize = 2;
/// A list that was too long is tried again after so many times the reads.
const READS_GROWTH: usize = 4;

/// Short digests of the keys of marks, in order. Two keys with one digest cost a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Marked {
    /// Of those that were asked about; the store has been read so often.
    Asked(Vec<u16>, usize),
    /// Of all.
    All(Vec<u16>),
    /// They are too many to keep.
    Many,
}

impl Default for Marked {
    fn default() -> Self {
        Self::Asked(Vec::new(), 0)
    }
}

impl Marked {
    /// Whether there certainly is no such mark. From now on there may be one.
    pub(super) fn takes_as_new(&mut self, key: &[u8]) -> bool {
        let (digests, is_all) = match self {
            Self::Asked(digests, _) => (digests, false),
            Self::All(digests) => (digests, true),
            Self::Many => return false,
        };
        let digest = digest(key);
        let Err(place) = digests.binary_search(&digest) else { return false };
        digests.insert(place, digest);
        if digests.len() > known_max() {
            *self = Self::Many;
        }
        is_all
    }

    /// Counts a read of a mark. How many marks it is worth to list now, if any.
    pub(super) fn count_read(&mut self) -> Option<usize> {
        let Self::Asked(_, reads) = self else { return None };
        *reads += 1;
        let mut due = std::iter::successors(Some(READS_FIRST), |due| due.checked_mul(READS_GROWTH));
        let is_due = due.find(|due| *due >= *reads) == Some(*reads);
        is_due.then(|| reads.saturating_mul(MARKS_LISTED_PER_READ).min(known_max()))
    }

    /// Learns the stored marks, if they are fewer than `limit`.
    pub(super) async fn list(
        &mut self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
        limit: usize,
    ) -> Result<(), ReadError> {
        let marks = keys::entity_range(Family::CommandDone, entity_ref(entity));
        let stored = RangeQuery::forward(marks, limit).read(snapshot).await?;
        let Self::Asked(digests, _) = self else { return Ok(()) };
        if stored.len() < limit {
            digests.extend(stored.iter().map(|(key, _)| digest(key)));
            digests.sort_unstable();
            digests.dedup();
            *self = Self::All(std::mem::take(digests));
        } else if limit >= known_max() {
            *self = Self::Many;
        }
        Ok(())
    }
}

fn known_max() -> usize {
    squeezed("marks-known", MARKS_KNOWN_MAX, 4)
}

/// Only ever compared within one process.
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
    fn lists_grow_with_the_reads_that_they_would_have_saved() {
        let mut marked = Marked::default();
        let lists: Vec<_> =
            (1..200).filter_map(|read| Some((read, marked.count_read()?))).collect();
        assert_eq!(lists, [(2, 64), (8, 256), (32, 1_024), (128, MARKS_KNOWN_MAX)]);
    }

    #[test]
    fn no_name_is_new_twice_and_few_are_kept_lim_1() {
        let mut marked = Marked::All(Vec::new());
        let mut round = || (0..4_000_u32).filter(|n| marked.takes_as_new(&n.to_be_bytes())).count();
        let (first, second) = (round(), round());
        assert!(first > 3_800 && second == 0, "{first} {second}");
        let later = (4_000..5_000_u32).filter(|n| marked.takes_as_new(&n.to_be_bytes())).count();
        assert_eq!((first + later, marked), (MARKS_KNOWN_MAX + 1, Marked::Many));
    }
}
