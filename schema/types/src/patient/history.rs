//! A patient's in-memory values: one series per measure, and a small index that tests whether an
//! observation may be present without scanning all values. Retention limits and the interpretation
//! of values are handled elsewhere.

use std::collections::VecDeque;
use std::collections::btree_map::{self, BTreeMap};
use std::ops::Deref;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ids::ObservationId;
use crate::measure::Measure;
use crate::patient::value::MeasuredValue;
use crate::time::Timestamp;

/// The values of one measure, oldest first. It is a ring buffer, so removing the oldest value does
/// not move the others.
pub type Series = VecDeque<MeasuredValue>;

/// Returns the canonical sort key of a value. Values with the same effective time are ordered by
/// source timestamp, then by the time they were recorded.
#[must_use]
pub fn value_order(value: &MeasuredValue) -> (Timestamp, Timestamp, Timestamp, &ObservationId) {
    (value.effective_at, value.stated_at(), value.recorded_at, &value.observation)
}

/// Inserts a value in canonical order. Capacity grows in small steps so that short series waste no
/// memory.
pub fn insert_in_order(series: &mut Series, value: MeasuredValue) {
    if series.len() == series.capacity() {
        series.reserve_exact(1 + series.len() / 4);
    }
    if series.back().is_none_or(|last| value_order(last) < value_order(&value)) {
        series.push_back(value);
    } else {
        let place = series.partition_point(|one| value_order(one) < value_order(&value));
        series.insert(place, value);
    }
}

/// The fields of a new value that determine whether stored values are re-dated so that they sort
/// before it.
#[derive(Debug, Clone, Copy)]
pub struct IncomingValue<'a> {
    /// The clinically effective time.
    pub effective_at: Timestamp,
    /// The time at which the value was recorded.
    pub recorded_at: Timestamp,
    /// [`MeasuredValue::clock_ahead_micros`].
    pub clock_ahead_micros: i64,
    /// The id of its observation.
    pub observation: &'a ObservationId,
    /// Whether it is future-dated.
    pub future_dated: bool,
}

impl IncomingValue<'_> {
    /// Returns whether the stored value `held` must be re-dated so that it sorts before this value.
    /// If the clock of its sender was ahead by some amount, its timestamp may be too late by as
    /// much. A value that arrives later from a more accurate clock therefore counts as newer, even
    /// if its timestamp is earlier by up to that amount.
    #[must_use]
    pub fn overtakes(&self, held: &MeasuredValue) -> bool {
        let uncertain_micros = held.clock_ahead_micros();
        uncertain_micros > self.clock_ahead_micros
            && held.effective_at >= self.effective_at
            && held.effective_at.micros_since(self.effective_at) <= uncertain_micros
            && held.recorded_at <= self.recorded_at
            && held.future_dated == self.future_dated
            && held.observation != *self.observation
    }
}

impl<'a> From<&'a MeasuredValue> for IncomingValue<'a> {
    fn from(value: &'a MeasuredValue) -> Self {
        Self {
            effective_at: value.effective_at,
            recorded_at: value.recorded_at,
            clock_ahead_micros: value.clock_ahead_micros(),
            observation: &value.observation,
            future_dated: value.future_dated,
        }
    }
}

/// Returns whether a value sorts after all values in the series without displacing any of them.
#[must_use]
pub fn is_last(series: &Series, value: &MeasuredValue) -> bool {
    let newcomer = IncomingValue::from(value);
    let mut beside = series.iter().rev().take_while(|one| one.effective_at >= value.effective_at);
    beside.all(|one| value_order(one) < value_order(value) && !newcomer.overtakes(one))
}

fn displace(series: &mut Series, value: &MeasuredValue) {
    let newcomer = IncomingValue::from(value);
    let mut is_moved = false;
    for one in series.iter_mut().rev().take_while(|one| one.effective_at >= value.effective_at) {
        if newcomer.overtakes(one) {
            one.effective_at = value.effective_at.plus_micros(-1);
            is_moved = true;
        }
    }
    if is_moved {
        put_in_order(series);
    }
}

/// Inserts a new value in order. Stored values that only appear newer because their sender's clock
/// was ahead are first re-dated to just before the new value.
pub fn insert_arriving(series: &mut Series, value: MeasuredValue) {
    displace(series, &value);
    insert_in_order(series, value);
}

/// Sorts a series that may be in the order used by an earlier release.
pub fn put_in_order(series: &mut Series) {
    if !series.iter().is_sorted_by(|one, next| value_order(one) <= value_order(next)) {
        series.make_contiguous().sort_by(|one, other| value_order(one).cmp(&value_order(other)));
    }
}

/// The series of each measure, readable as a map. No series is empty.
#[derive(Debug, Clone, Default)]
pub struct Measures {
    series: BTreeMap<Measure, Series>,
    index: ValueIndex,
}

/// A summary index that is derived from all stored values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ValueIndex {
    /// The sorted [`fingerprint`] of every stored observation.
    fingerprints: Vec<u32>,
    /// How many values are future-dated.
    future_dated: usize,
}

impl ValueIndex {
    fn note(&mut self, value: &MeasuredValue) {
        let print = fingerprint(&value.observation);
        let place = self.fingerprints.partition_point(|one| *one < print);
        self.fingerprints.insert(place, print);
        self.future_dated += usize::from(value.future_dated);
    }

    /// Whether any value is future-dated.
    #[must_use]
    pub const fn has_future_dated(&self) -> bool {
        self.future_dated > 0
    }

    /// Removes a value from the index.
    pub fn forget(&mut self, value: &MeasuredValue) {
        if let Ok(place) = self.fingerprints.binary_search(&fingerprint(&value.observation)) {
            self.fingerprints.remove(place);
            self.future_dated = self.future_dated.saturating_sub(usize::from(value.future_dated));
        }
    }
}

/// Hashes the id with FNV-1a, folded to 32 bits. The result is the same on every platform (DET-1).
fn fingerprint(id: &ObservationId) -> u32 {
    let mix = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = id.as_str().as_bytes().iter().fold(0xcbf2_9ce4_8422_2325, mix);
    let [a, b, c, d, e, f, g, h] = hash.to_le_bytes();
    u32::from_le_bytes([a ^ e, b ^ f, c ^ g, d ^ h])
}

impl Measures {
    /// Returns whether an observation may be present. `false` is definite, and false positives are
    /// rare.
    #[must_use]
    pub fn may_hold(&self, id: &ObservationId) -> bool {
        self.index.fingerprints.binary_search(&fingerprint(id)).is_ok()
    }

    /// Returns the measure and value of an observation, if it is present.
    #[must_use]
    pub fn find(&self, id: &ObservationId) -> Option<(Measure, &MeasuredValue)> {
        if !self.may_hold(id) {
            return None;
        }
        self.series.iter().find_map(|(measure, series)| {
            let found = series.iter().rfind(|value| value.observation == *id);
            found.map(|value| (*measure, value))
        })
    }

    /// Whether any value is future-dated.
    #[must_use]
    pub const fn has_future_dated(&self) -> bool {
        self.index.has_future_dated()
    }

    /// Removes and returns the value of an observation.
    pub fn remove(&mut self, id: &ObservationId) -> Option<(Measure, MeasuredValue)> {
        let (measure, _) = self.find(id)?;
        let btree_map::Entry::Occupied(mut entry) = self.series.entry(measure) else { return None };
        let place = entry.get().iter().rposition(|value| value.observation == *id)?;
        let value = entry.get_mut().remove(place)?;
        if entry.get().is_empty() {
            entry.remove();
        }
        self.index.forget(&value);
        Some((measure, value))
    }

    /// Inserts a value into its series in order. `bound` must then evict the values that exceed the
    /// series' limits, never the latest one, and remove them from the index.
    pub fn insert(
        &mut self,
        measure: Measure,
        value: MeasuredValue,
        bound: impl FnOnce(&mut Series, &mut ValueIndex),
    ) {
        self.index.note(&value);
        let series = self.series.entry(measure).or_default();
        insert_arriving(series, value);
        bound(series, &mut self.index);
    }

    /// Whether the index agrees with the values.
    #[must_use]
    pub fn is_consistent(&self) -> bool {
        let again: Self = self.series.clone().into_iter().collect();
        again.index == self.index && self.series.values().all(|series| !series.is_empty())
    }
}

impl FromIterator<(Measure, Series)> for Measures {
    /// Sorts each series, because earlier releases ordered values with equal times differently.
    fn from_iter<T: IntoIterator<Item = (Measure, Series)>>(series: T) -> Self {
        let mut series: BTreeMap<Measure, Series> = series.into_iter().collect();
        series.values_mut().for_each(put_in_order);
        let values = || series.values().flatten();
        let mut fingerprints: Vec<u32> =
            values().map(|value| fingerprint(&value.observation)).collect();
        fingerprints.sort_unstable();
        let future_dated = values().filter(|value| value.future_dated).count();
        Self { series, index: ValueIndex { fingerprints, future_dated } }
    }
}

impl Deref for Measures {
    type Target = BTreeMap<Measure, Series>;

    fn deref(&self) -> &Self::Target {
        &self.series
    }
}

impl<'a> IntoIterator for &'a Measures {
    type Item = (&'a Measure, &'a Series);
    type IntoIter = btree_map::Iter<'a, Measure, Series>;

    fn into_iter(self) -> Self::IntoIter {
        self.series.iter()
    }
}

impl PartialEq for Measures {
    /// Compares only the values, because the index is derived from them.
    fn eq(&self, other: &Self) -> bool {
        self.series == other.series
    }
}

impl Eq for Measures {}

impl Serialize for Measures {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.series.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Measures {
    /// Rebuilds the index. Rejects series that are empty or out of order.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let series = BTreeMap::<Measure, Series>::deserialize(deserializer)?;
        let is_kept = |one: &Series| {
            let in_order = one.iter().is_sorted_by(|a, b| value_order(a) <= value_order(b));
            in_order && !one.is_empty()
        };
        if !series.values().all(is_kept) {
            return Err(D::Error::custom("a series of values is empty or out of order"));
        }
        Ok(series.into_iter().collect())
    }
}
