//! A ring buffer of counts for a fixed number of consecutive time slots, ending with the latest.
//! The user of the ring chooses the length of a slot.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The numbers of accepted and rejected messages.
pub(crate) type MessageCounts = [u32; 2];

/// Counts for the most recent time slots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CountRing {
    /// The number of the latest slot.
    newest: i64,
    /// Oldest first.
    counts: VecDeque<MessageCounts>,
}

impl CountRing {
    /// Adds counts to a slot, retaining at most `length_max` slots. Counts that are older than all
    /// retained slots are dropped.
    pub(crate) fn add(&mut self, at: i64, more: MessageCounts, length_max: usize) {
        if self.counts.is_empty() || at.saturating_sub(self.newest) >= length(length_max) {
            (self.newest, self.counts) = (at, VecDeque::from([more]));
            return;
        }
        while self.newest < at {
            self.newest += 1;
            self.counts.push_back([0; 2]);
        }
        while at < self.oldest() && self.counts.len() < length_max {
            self.counts.push_front([0; 2]);
        }
        while self.counts.len() > length_max {
            self.counts.pop_front();
        }
        let place = usize::try_from(at - self.oldest()).ok();
        if let Some(counts) = place.and_then(|place| self.counts.get_mut(place)) {
            *counts = sum(*counts, more);
        }
    }

    /// Returns the number of the oldest retained slot.
    pub(crate) fn oldest(&self) -> i64 {
        self.newest - length(self.counts.len()) + 1
    }

    /// Returns the counts of a slot.
    pub(crate) fn at(&self, at: i64) -> MessageCounts {
        let place = usize::try_from(at - self.oldest()).ok();
        place.and_then(|place| self.counts.get(place)).copied().unwrap_or_default()
    }

    /// Adds all counts of another ring.
    pub(crate) fn absorb(&mut self, other: &Self, length_max: usize) {
        for (at, counts) in (other.oldest()..).zip(&other.counts) {
            if *counts != [0; 2] {
                self.add(at, *counts, length_max);
            }
        }
    }
}

fn length(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Adds two pairs of counts.
pub(crate) fn sum(
    [taken, refused]: MessageCounts,
    [more, further]: MessageCounts,
) -> MessageCounts {
    [taken.saturating_add(more), refused.saturating_add(further)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_slots_are_retained_and_late_counts_reach_their_slot() {
        let mut ring = CountRing::default();
        for at in [10, 12, 12, 11, 9, 7] {
            ring.add(at, [1, 0], 4);
        }
        let found: Vec<u32> = (7..=13).map(|at| ring.at(at)[0]).collect();
        assert_eq!(found, [0, 0, 1, 1, 1, 2, 0]);
        ring.add(14, [0, 1], 4);
        assert_eq!((ring.oldest(), ring.at(10), ring.at(14)), (11, [0, 0], [0, 1]));
        ring.add(900, [1, 1], 4);
        assert_eq!((ring.oldest(), ring.at(14), ring.at(900)), (900, [0, 0], [1, 1]));
    }

    #[test]
    fn counts_of_two_nodes_are_summed() {
        let (mut one, mut other) = (CountRing::default(), CountRing::default());
        one.add(5, [2, 0], 4);
        other.add(3, [1, 1], 4);
        other.add(5, [3, 0], 4);
        one.absorb(&other, 4);
        assert_eq!([one.at(3), one.at(4), one.at(5)], [[1, 1], [0, 0], [5, 0]]);
    }
}
