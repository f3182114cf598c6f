//! The expected census: the ward of each inpatient at any time. It is recorded during the
//! simulation and never derived from messages.

use std::collections::BTreeMap;

use super::places::Ward;

/// The history of each patient's ward.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Oracle {
    /// Changes in chronological order: the time, the patient and the new ward.
    changes: Vec<(i64, usize, Option<Ward>)>,
    now: BTreeMap<usize, Ward>,
}

impl Oracle {
    /// Records that the patient belongs to the census of `ward`, or of no ward, from time `at`.
    pub(crate) fn record_change(&mut self, at: i64, person: usize, ward: Option<Ward>) {
        match ward {
            Some(ward) => self.now.insert(person, ward),
            None => self.now.remove(&person),
        };
        self.changes.push((at, person, ward));
    }

    /// Returns the patient's ward after the latest change.
    pub(crate) fn current_ward(&self, person: usize) -> Option<Ward> {
        self.now.get(&person).copied()
    }

    /// Returns the number of occupied beds at an instant, by ward code. Empty wards are omitted.
    pub(crate) fn census(&self, at: i64) -> BTreeMap<String, u64> {
        let mut places = BTreeMap::new();
        for (_, person, ward) in self.changes.iter().filter(|(when, _, _)| *when <= at) {
            places.insert(*person, *ward);
        }
        let mut census = BTreeMap::new();
        for ward in places.into_values().flatten() {
            *census.entry(ward.code().to_owned()).or_insert(0) += 1;
        }
        census
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn census_uses_each_patients_latest_ward() {
        let mut oracle = Oracle::default();
        oracle.record_change(10, 1, Some(Ward::Surgical));
        oracle.record_change(20, 2, Some(Ward::Surgical));
        oracle.record_change(30, 1, Some(Ward::Intensive));
        oracle.record_change(40, 2, None);
        let census = |at| oracle.census(at).into_iter().collect::<Vec<_>>();
        assert_eq!(census(9), vec![]);
        assert_eq!(census(20), vec![("SURG1".to_owned(), 2)]);
        assert_eq!(census(30), vec![("ICU1".to_owned(), 1), ("SURG1".to_owned(), 1)]);
        assert_eq!(census(99), vec![("ICU1".to_owned(), 1)]);
        assert_eq!(oracle.current_ward(2), None);
    }
}
