//! The order of a record's values: by effective time, then source timestamp, then arrival. Clients
//! know only the effective time by their own clock, so the order is derived from the journal.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, ObservationId};
use schema_types::measure::Measure;
use schema_types::patient::PatientEvent;
use schema_types::time::Timestamp;

use crate::durable::Durable;

/// The timestamps that determine a value's position.
#[derive(Debug, Clone, Copy)]
struct ValueTimes {
    measure: Measure,
    at: Timestamp,
    stated_at: Timestamp,
    came_at: Timestamp,
    /// A lower bound on how far the sender's clock was ahead, in microseconds.
    ahead_micros: i64,
}

/// The positions of one patient's values.
#[derive(Debug, Default)]
pub struct ValueOrder<'a> {
    /// Each value's recorded effective time and its position. The position is the value's 1-based
    /// rank in sort order, stored as a `Timestamp` so that it can replace the time in comparisons.
    places: BTreeMap<&'a ObservationId, (Timestamp, Timestamp)>,
    doubtful: BTreeSet<Measure>,
}

impl<'a> ValueOrder<'a> {
    /// Builds the order from a patient's journal.
    #[must_use]
    pub fn of(durable: &'a Durable, patient: &EntityId) -> Self {
        let rows = durable.journals.get(patient).into_iter().flatten();
        let mut recorded: BTreeMap<&ObservationId, ValueTimes> = BTreeMap::new();
        let mut doubtful = BTreeSet::new();
        for event in rows.flat_map(|row| row.patient_events()) {
            let PatientEvent::ObservationRecorded { observation, recorded_at, .. } = event else {
                continue;
            };
            let Some((measure, _)) = observation.measured else { continue };
            if observation.issues.contains(&ErrorCode::ClinicalFuture) {
                doubtful.insert(measure);
            }
            let stated_at = observation.details.stated_at;
            let value = ValueTimes {
                measure,
                at: observation.effective_at,
                stated_at: stated_at.min(*recorded_at),
                came_at: *recorded_at,
                ahead_micros: stated_at.micros_since(*recorded_at).max(0),
            };
            recorded.insert(&observation.id, value);
        }
        let mut ordered: Vec<(&ObservationId, ValueTimes)> = recorded.into_iter().collect();
        ordered.sort_by_key(|(id, one)| (one.at, one.stated_at, one.came_at, *id));
        for (index, (_, value)) in ordered.iter().enumerate() {
            let earlier = ordered[..index].iter().rev();
            let mut near = earlier
                .take_while(|(_, other)| value.at.micros_since(other.at) <= value.ahead_micros);
            // The sender's clock was ahead by at least the gap to an earlier value of the same
            // measure. Their order then depends on which arrived first, so mark it as ambiguous.
            if value.ahead_micros > 0 && near.any(|(_, other)| other.measure == value.measure) {
                doubtful.insert(value.measure);
            }
        }
        let placed = ordered.into_iter().zip(1_i64..);
        let places =
            placed.map(|((id, value), place)| (id, (value.at, Timestamp::from_unix_micros(place))));
        Self { places: places.collect(), doubtful }
    }

    /// Returns the position of a value that a client reported.
    #[must_use]
    pub fn reported_position(&self, id: &ObservationId, at: Timestamp) -> Timestamp {
        self.places.get(id).map_or(at, |(_, place)| *place)
    }

    /// Returns the position of a value returned to a client, or `at` unchanged if that differs from
    /// the recorded time.
    #[must_use]
    pub fn returned_position(&self, id: &ObservationId, at: Timestamp) -> Timestamp {
        let known = self.places.get(id).filter(|(recorded, _)| *recorded == at);
        known.map_or(at, |(_, place)| *place)
    }

    /// Returns whether clock skew makes the order of a measure's values ambiguous.
    #[must_use]
    pub fn is_order_ambiguous(&self, measure: Measure) -> bool {
        self.doubtful.contains(&measure)
    }
}
