//! Cluster domain types: nodes, epochs, hash ranges and the shard map. They are the only types that
//! the actors and the control plane share, and they contain no decision logic.

use std::fmt;

use crate::ids::{ShardCount, ShardId};

/// The permanent id of a cluster node. A node with a fresh disk gets a new id, and ids are never
/// reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "n{}", self.0)
    }
}

/// An ownership term of one shard. Each new owner gets an epoch higher than all of the shard's
/// earlier ones, so that the store can reject commits from earlier owners (OWN-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Epoch(pub u64);

impl Epoch {
    /// Returns the next epoch, saturating at the maximum.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Epoch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "e{}", self.0)
    }
}

/// A non-empty range of the 64-bit hash space. Both ends are inclusive, because an exclusive end of
/// the full space would not fit in a `u64`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HashRange {
    first: u64,
    last: u64,
}

impl HashRange {
    /// The entire hash space.
    pub const WHOLE: Self = Self { first: 0, last: u64::MAX };

    /// Creates the inclusive range from `first` to `last`. Returns `None` if `first` is greater
    /// than `last`.
    #[must_use]
    pub const fn new(first: u64, last: u64) -> Option<Self> {
        if first <= last { Some(Self { first, last }) } else { None }
    }

    /// Returns the range of one of `count` equal shards, consistent with [`ShardCount::shard_of`].
    /// Returns `None` if there is no such shard.
    #[must_use]
    pub fn equal(count: ShardCount, shard: ShardId) -> Option<Self> {
        if shard.0 >= count.0 {
            return None;
        }
        let shards = u128::from(count.0);
        let start = |number: u128| (number << 64).div_ceil(shards);
        let first = u64::try_from(start(u128::from(shard.0))).ok()?;
        let last = u64::try_from(start(u128::from(shard.0) + 1) - 1).ok()?;
        Self::new(first, last)
    }

    /// Partitions the hash space, given the first hash of each shard. Each range extends to the
    /// start of the next, and the result is in hash order. Returns `None` if there would be a gap
    /// or an overlap.
    #[must_use]
    pub fn parts(begins: impl IntoIterator<Item = (u64, ShardId)>) -> Option<Vec<(ShardId, Self)>> {
        let mut begins: Vec<(u64, ShardId)> = begins.into_iter().collect();
        begins.sort_unstable();
        let next = begins.iter().skip(1).map(|(next, _)| next.checked_sub(1));
        let ends = next.chain([Some(u64::MAX)]);
        let parts = begins.iter().zip(ends);
        let parts = parts.map(|((first, shard), last)| Some((*shard, Self::new(*first, last?)?)));
        let parts: Vec<_> = parts.collect::<Option<_>>()?;
        parts.first().is_some_and(|(_, range)| range.first == 0).then_some(parts)
    }

    /// The first hash of the range.
    #[must_use]
    pub const fn first(self) -> u64 {
        self.first
    }

    /// The last hash of the range, inclusive.
    #[must_use]
    pub const fn last(self) -> u64 {
        self.last
    }

    /// Returns the number of hashes in the range.
    #[must_use]
    pub fn width(self) -> u128 {
        u128::from(self.last - self.first) + 1
    }

    /// Returns whether the range contains `hash`.
    #[must_use]
    pub const fn contains(self, hash: u64) -> bool {
        self.first <= hash && hash <= self.last
    }

    /// Returns whether the two ranges overlap.
    #[must_use]
    pub const fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Returns the first hash of the upper half, or `None` if the range contains only one hash.
    #[must_use]
    pub const fn middle(self) -> Option<u64> {
        let half = (self.last - self.first) / 2;
        if self.first == self.last { None } else { Some(self.first + half + 1) }
    }

    /// Splits the range so that the upper part starts at `at`. Returns `None` if either part would
    /// be empty.
    #[must_use]
    pub const fn split_at(self, at: u64) -> Option<(Self, Self)> {
        if at <= self.first || at > self.last {
            return None;
        }
        Some((Self { first: self.first, last: at - 1 }, Self { first: at, last: self.last }))
    }

    /// Merges this range with the adjacent range `upper`. Returns `None` if `upper` does not
    /// immediately follow.
    #[must_use]
    pub const fn join(self, upper: Self) -> Option<Self> {
        match self.last.checked_add(1) {
            Some(next) if next == upper.first => Some(Self { first: self.first, last: upper.last }),
            Some(_) | None => None,
        }
    }
}

impl fmt::Debug for HashRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:016x}..={:016x}", self.first, self.last)
    }
}

impl fmt::Display for HashRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, formatter)
    }
}

/// The placement of one shard according to the control plane. It is not authoritative: the store's
/// record under `own/{shard}` determines whose commits succeed (OWN-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardPlace {
    /// The shard.
    pub shard: ShardId,
    /// The shard's hash range.
    pub range: HashRange,
    /// The latest epoch that was issued.
    pub epoch: Epoch,
    /// The owner in that epoch; `None` while no node is available.
    pub owner: Option<NodeId>,
    /// Whether the owner is serving requests. Until it is, requests wait at the node that received
    /// them.
    pub is_open: bool,
}

/// All shards in the order of their ranges, at one revision of the control plane's placement plan.
/// The ranges cover the whole space and do not overlap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardMap {
    revision: u64,
    places: Vec<ShardPlace>,
}

impl ShardMap {
    /// Creates a map from placements in any order. Returns `None` unless they cover the hash space
    /// exactly once.
    #[must_use]
    pub fn new(revision: u64, mut places: Vec<ShardPlace>) -> Option<Self> {
        places.sort_unstable_by_key(|place| place.range);
        let mut covered = places.first()?.range;
        if covered.first != 0 {
            return None;
        }
        for place in places.iter().skip(1) {
            covered = covered.join(place.range)?;
        }
        (covered == HashRange::WHOLE).then_some(Self { revision, places })
    }

    /// Returns the revision, which increases with each change of the plan.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the placements in the order of their ranges.
    #[must_use]
    pub fn places(&self) -> &[ShardPlace] {
        &self.places
    }

    /// Returns the placement of the shard that contains `hash`, using a binary search.
    #[must_use]
    pub fn place_of(&self, hash: u64) -> &ShardPlace {
        let after = self.places.partition_point(|place| place.range.first <= hash);
        &self.places[after.saturating_sub(1)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_ranges_agree_with_shard_of() {
        for count in [1, 2, 3, 7, 16, 4_096, u16::MAX].map(ShardCount) {
            let mut covered: Option<HashRange> = None;
            for shard in (0..count.0).map(ShardId) {
                let range = HashRange::equal(count, shard).unwrap();
                assert_eq!(count.shard_of(range.first()), shard);
                assert_eq!(count.shard_of(range.last()), shard);
                covered = Some(covered.map_or(range, |covered| covered.join(range).unwrap()));
            }
            assert_eq!(covered, Some(HashRange::WHOLE));
            assert_eq!(HashRange::equal(count, ShardId(count.0)), None);
        }
    }

    #[test]
    fn parts_must_cover_the_hash_space_exactly_once() {
        let range = |first, last| HashRange::new(first, last).unwrap();
        let (a, b) = (ShardId(7), ShardId(2));
        let both = Some(vec![(a, range(0, 9)), (b, range(10, u64::MAX))]);
        assert_eq!(HashRange::parts([(10, b), (0, a)]), both);
        assert_eq!(HashRange::parts([(10, b), (1, a)]), None, "no shard covers hash 0");
        assert_eq!(HashRange::parts([(0, b), (0, a)]), None, "two shards cover hash 0");
        assert_eq!(HashRange::parts([]), None);
    }

    #[test]
    fn split_ranges_can_be_rejoined() {
        let cases = [(0, u64::MAX), (5, 6), (0, 1), (u64::MAX - 1, u64::MAX), (10, 20)];
        for range in cases.map(|(first, last)| HashRange::new(first, last).unwrap()) {
            let (lower, upper) = range.split_at(range.middle().unwrap()).unwrap();
            assert_eq!(lower.join(upper), Some(range));
            assert_eq!(lower.width() + upper.width(), range.width());
            assert!(lower.width().abs_diff(upper.width()) <= 1);
            assert!(!lower.overlaps(upper) && lower.overlaps(range));
            assert_eq!(upper.join(lower), None);
            assert_eq!(range.split_at(range.first()), None);
        }
        let single = HashRange::new(7, 7).unwrap();
        assert_eq!((single.middle(), single.width()), (None, 1));
        assert_eq!(HashRange::new(2, 1), None);
        assert_eq!(HashRange::WHOLE.width(), 1 << 64);
    }

    #[test]
    fn a_map_covers_the_space_and_finds_each_hash() {
        let place = |shard: u16, first, last| ShardPlace {
            shard: ShardId(shard),
            range: HashRange::new(first, last).unwrap(),
            epoch: Epoch(1),
            owner: Some(NodeId(1)),
            is_open: true,
        };
        let map = ShardMap::new(3, vec![place(4, 100, u64::MAX), place(9, 0, 99)]).unwrap();
        assert_eq!(map.revision(), 3);
        let cases = [(0, 9), (99, 9), (100, 4), (u64::MAX, 4)];
        for (hash, shard) in cases {
            assert_eq!(map.place_of(hash).shard, ShardId(shard), "{hash}");
        }
        assert_eq!(map.places().len(), 2);
        let broken = [
            vec![],
            vec![place(1, 0, 99)],
            vec![place(1, 1, u64::MAX)],
            vec![place(1, 0, 99), place(2, 101, u64::MAX)],
            vec![place(1, 0, 100), place(2, 100, u64::MAX)],
        ];
        for places in broken {
            assert_eq!(ShardMap::new(1, places), None);
        }
    }
}
