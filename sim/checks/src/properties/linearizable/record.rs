//! The sequential model of a patient record: the effect of each command, and what a read must
//! return.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::ids::ObservationId;
use schema_types::measure::Measure;
use schema_types::time::Timestamp;

use super::search::Model;

/// A value's time and id. Of two values with the same time, the one with the greater id is newer.
pub(super) type TimedValue<'a> = (Timestamp, &'a ObservationId);

/// For each measure in [`Measure::ALL`] order, the 1-based rank of its latest value among all
/// reported values, or 0 if it has none. Compact because the search creates many instances.
pub(super) type LatestRanks = [u16; Measure::COUNT];

/// The rank of a value that no client reported. It matches no model state.
const UNKNOWN: u16 = u16::MAX;

/// All values that clients reported for a patient.
#[derive(Default)]
pub(super) struct ReportedValues<'a>(BTreeMap<Measure, Vec<TimedValue<'a>>>);

impl<'a> ReportedValues<'a> {
    pub(super) fn of(values: impl Iterator<Item = (Measure, TimedValue<'a>)>) -> Self {
        let mut sorted: BTreeMap<Measure, BTreeSet<TimedValue<'a>>> = BTreeMap::new();
        for (measure, value) in values {
            sorted.entry(measure).or_default().insert(value);
        }
        let listed = |(measure, values): (_, BTreeSet<_>)| (measure, values.into_iter().collect());
        Self(sorted.into_iter().map(listed).collect())
    }

    fn rank_of(&self, measure: Measure, value: TimedValue<'_>) -> u16 {
        let known = self.0.get(&measure).and_then(|values| values.binary_search(&value).ok());
        known.and_then(|at| u16::try_from(at + 1).ok()).unwrap_or(UNKNOWN)
    }

    /// Returns the rank of the latest of `values` for each measure.
    pub(super) fn newest<'b>(
        &self,
        values: impl Iterator<Item = (Measure, TimedValue<'b>)>,
    ) -> LatestRanks {
        let mut newest = LatestRanks::default();
        for (measure, value) in values {
            let newest = &mut newest[measure.index()];
            *newest = (*newest).max(self.rank_of(measure, value));
        }
        newest
    }
}

/// A client's request to the record, with its response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RecordCall {
    /// A write of new values.
    Observe { version: Option<u64>, newest: LatestRanks },
    /// Any other write, which may have no effect.
    Change { version: Option<u64> },
    /// A read.
    Read { version: Option<u64>, newest: Option<LatestRanks> },
}

/// The model state. Timers and other entities also modify the record, so only a lower bound on its
/// version is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct RecordModel {
    version_min: u64,
    newest: LatestRanks,
}

impl RecordModel {
    fn at(self, version: Option<u64>, least: u64) -> Option<Self> {
        let version_min = version.unwrap_or(least);
        (version_min >= least).then_some(Self { version_min, ..self })
    }
}

impl Model for RecordModel {
    type Call = RecordCall;

    fn step(&self, call: &RecordCall) -> Option<Self> {
        match call {
            RecordCall::Observe { version, newest } => {
                let mut next = self.at(*version, self.version_min + 1)?;
                for (before, reported) in next.newest.iter_mut().zip(newest) {
                    *before = (*before).max(*reported);
                }
                Some(next)
            }
            RecordCall::Change { version } => self.at(*version, self.version_min),
            RecordCall::Read { version, newest } => {
                let is_shown = newest.is_none_or(|newest| newest == self.newest);
                is_shown.then(|| self.at(*version, self.version_min))?
            }
        }
    }
}
