//! One user's access statistics for one day, stored as a small row: charts opened, the patients'
//! locations, purposes of use, hours and denials. This module is pure; it neither reads logs nor
//! evaluates behaviour.

use std::collections::BTreeMap;

use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::EntityKind;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The maximum number of distinct charts tracked per day. Beyond it, the count is a lower bound
/// (LIM-1).
const CHARTS_MAX: usize = 2_000;
/// The maximum number of distinct locations, and of purposes, tracked per day. Further ones are
/// counted as [`ELSEWHERE`].
const NAMES_MAX: usize = 32;
/// The placeholder for an unknown location, or for names beyond the limit.
pub const ELSEWHERE: &str = "?";
/// Operations that return many patients at once. Reading a list does not count as opening a chart.
const LISTS: [&str; 3] = ["alerts", "list", "query"];
/// The key of the entity that audits logins. Failed logins must not create rows, because they can
/// use any name.
const LOGINS: &str = "sessions";

/// The category under which an audit record is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessCategory {
    /// A patient's chart was opened.
    Chart,
    /// An access was denied.
    Denial,
}

impl AccessCategory {
    /// Returns the category of a record, or `None` if it is not counted.
    #[must_use]
    pub fn of(record: &AuditDraft) -> Option<Self> {
        match record.outcome {
            AuditOutcome::Denied(_) => (record.entity.key() != LOGINS).then_some(Self::Denial),
            AuditOutcome::Done => {
                let is_chart = record.entity.kind() == EntityKind::Patient
                    && record.action == AuditAction::Read
                    && !LISTS.contains(&record.operation.as_str());
                is_chart.then_some(Self::Chart)
            }
            AuditOutcome::Repeated | AuditOutcome::Rejected(_) => None,
        }
    }
}

/// A count of events with the times of the first and last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Occurrences {
    /// The number of events.
    pub count: u32,
    first: i64,
    last: i64,
}

impl Occurrences {
    fn add(&mut self, at: Timestamp) {
        let at = at.unix_micros();
        self.first = if self.count == 0 { at } else { self.first.min(at) };
        self.last = self.last.max(at);
        self.count = self.count.saturating_add(1);
    }

    /// Combines two counts.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self.count, other.count) {
            (0, _) => other,
            (_, 0) => self,
            (one, two) => Self {
                count: one.saturating_add(two),
                first: self.first.min(other.first),
                last: self.last.max(other.last),
            },
        }
    }

    /// Returns the time of the first event. Meaningless if the count is zero.
    #[must_use]
    pub fn first(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.first)
    }

    /// Returns the time of the last event.
    #[must_use]
    pub fn last(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.last)
    }
}

/// One user's activity on one day.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Day {
    /// The opened charts, as a map from the patient's hash to an index into `places`.
    charts: BTreeMap<u64, u8>,
    places: Vec<(String, Occurrences)>,
    purposes: Vec<(String, Occurrences)>,
    /// Chart counts by the hour in which each chart was first opened.
    hours: BTreeMap<u8, Occurrences>,
    denied: Occurrences,
}

fn find_or_insert_name(all: &mut Vec<(String, Occurrences)>, name: &str) -> usize {
    if let Some(known) = all.iter().position(|(known, _)| known == name) {
        return known;
    }
    // The last entry is reserved for all names beyond the limit.
    let name = if all.len() + 1 < NAMES_MAX { name } else { ELSEWHERE };
    if let Some(known) = all.iter().position(|(known, _)| known == name) {
        return known;
    }
    all.push((name.to_owned(), Occurrences::default()));
    all.len() - 1
}

impl Day {
    /// Returns whether a chart still needs to be counted, in which case the caller must look up the
    /// patient's location.
    #[must_use]
    pub fn should_count(&self, chart: u64) -> bool {
        !self.charts.contains_key(&chart) && self.charts.len() < CHARTS_MAX
    }

    /// Records that a chart was opened. Each chart is counted once.
    pub fn open(&mut self, chart: u64, place: &str, purpose: &str, at: Timestamp, hour: u8) {
        if !self.should_count(chart) {
            return;
        }
        let place = find_or_insert_name(&mut self.places, place);
        self.places[place].1.add(at);
        self.charts.insert(chart, u8::try_from(place).unwrap_or(u8::MAX));
        let purpose = find_or_insert_name(&mut self.purposes, purpose);
        self.purposes[purpose].1.add(at);
        self.hours.entry(hour).or_default().add(at);
    }

    /// Records a denial.
    pub fn deny(&mut self, at: Timestamp) {
        self.denied.add(at);
    }

    /// Returns the total over all charts.
    #[must_use]
    pub fn charts(&self) -> Occurrences {
        self.places.iter().fold(Occurrences::default(), |sum, (_, times)| sum.and(*times))
    }

    /// Returns chart counts by patient location: `FACILITY/WARD`, an empty string for patients not
    /// in a hospital, or [`ELSEWHERE`].
    pub fn places(&self) -> impl Iterator<Item = (&str, Occurrences)> {
        self.places.iter().map(|(name, times)| (name.as_str(), *times))
    }

    /// Returns the total for charts of patients known to be in a location other than `place`.
    #[must_use]
    pub fn outside(&self, place: &str) -> Occurrences {
        let others = self.places().filter(|(name, _)| *name != place && *name != ELSEWHERE);
        others.fold(Occurrences::default(), |sum, (_, times)| sum.and(times))
    }

    /// Returns whether a chart's patient was known to be in a location other than `place`.
    #[must_use]
    pub fn is_outside(&self, chart: u64, place: &str) -> bool {
        let of = self.charts.get(&chart).and_then(|number| self.places.get(usize::from(*number)));
        of.is_some_and(|(name, _)| name != place && name != ELSEWHERE)
    }

    /// Returns chart counts by purpose of use.
    pub fn purposes(&self) -> impl Iterator<Item = (&str, Occurrences)> {
        self.purposes.iter().map(|(name, times)| (name.as_str(), *times))
    }

    /// Returns chart counts by hour.
    pub fn hours(&self) -> impl Iterator<Item = (u8, Occurrences)> {
        self.hours.iter().map(|(hour, times)| (*hour, *times))
    }

    /// Returns the denials.
    #[must_use]
    pub const fn denied(&self) -> Occurrences {
        self.denied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_is_counted_once_and_names_are_bounded() {
        let at = Timestamp::from_unix_seconds;
        let mut day = Day::default();
        day.open(1, "N/A", "TREAT", at(60), 8);
        day.open(1, "N/B", "TREAT", at(90), 8);
        day.open(2, "N/B", "HOPERAT", at(30), 9);
        assert_eq!((day.charts().count, day.charts().first()), (2, at(30)));
        assert_eq!((day.outside("N/A").count, day.outside("N/B").count), (1, 1));
        assert!(day.is_outside(2, "N/A") && !day.is_outside(1, "N/A") && !day.is_outside(3, ""));
        for chart in 3..2 * u64::try_from(NAMES_MAX).unwrap() {
            day.open(chart, &format!("N/{chart}"), "TREAT", at(60), 8);
        }
        assert_eq!(day.places().count(), NAMES_MAX);
        assert_eq!(day.places().last().unwrap().0, ELSEWHERE, "the rest is together");
        assert!(!day.is_outside(2 * u64::try_from(NAMES_MAX).unwrap() - 1, "N/A"), "nobody knows");
        for chart in 0..2 * u64::try_from(CHARTS_MAX).unwrap() {
            day.open(chart, "N/A", "TREAT", at(60), 8);
        }
        assert_eq!(usize::try_from(day.charts().count).unwrap(), CHARTS_MAX);
    }
}
