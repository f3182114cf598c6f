//! One patient's values as replayed from the journal, without the limits of a live record.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::limits::{HISTORY_MICROS_MAX, HISTORY_VALUES_MAX};
use schema_types::Decimal;
use schema_types::clinical::{Observation, ObservationStatus};
use schema_types::ids::ObservationId;
use schema_types::measure::Measure;
use schema_types::patient::{FieldUpdate, PatientEvent};
use schema_types::time::Timestamp;

use super::age::OracleBirthDate;

/// A value's effective time, source timestamp, arrival time and id. Of two values with the same
/// effective time, the one with the later source timestamp is newer.
type ValuePosition = (Timestamp, Timestamp, Timestamp, ObservationId);

/// A value, with a lower bound on how far its sender's clock was ahead, in microseconds.
type HeldValue = (Decimal, i64);

/// Values by measure and position.
#[derive(Debug, Clone, Default)]
pub struct PatientValues {
    by_measure: BTreeMap<Measure, BTreeMap<ValuePosition, HeldValue>>,
    place: BTreeMap<ObservationId, (Measure, ValuePosition)>,
    born: Option<OracleBirthDate>,
    beyond: Option<&'static str>,
    had_more: bool,
    had_clock_ahead: bool,
}

impl PatientValues {
    /// Applies an event.
    pub fn apply_event(&mut self, event: &PatientEvent) {
        if matches!(event, PatientEvent::LinkAdded { .. } | PatientEvent::LinkRemoved { .. }) {
            self.beyond = Some("was merged with another record");
        }
        self.apply_own_event(event);
    }

    /// Applies an event, ignoring links to other records.
    pub fn apply_own_event(&mut self, event: &PatientEvent) {
        if let PatientEvent::ObservationRecorded {
            observation, recorded_at, future_dated, ..
        } = event
        {
            self.apply_observation(observation, *recorded_at, *future_dated);
        } else if let PatientEvent::DemographicsStated { patch, .. } = event
            && let FieldUpdate::Set(born) = &patch.birth_date
        {
            self.apply_birth_date(OracleBirthDate::parse(born.expose()));
        }
    }

    fn apply_birth_date(&mut self, born: Option<OracleBirthDate>) {
        if born != self.born && self.may_have_been_child(born) {
            self.beyond = Some("had a birth date change after values were recorded");
        }
        self.born = born;
    }

    /// Returns whether either the old or the new birth date makes the patient a child at the time
    /// of the oldest value.
    fn may_have_been_child(&self, born: Option<OracleBirthDate>) -> bool {
        let oldest = self.place.values().map(|(_, (at, ..))| *at).min();
        let is_child =
            |born: Option<OracleBirthDate>, at| born.is_some_and(|born| born.is_child_at(at));
        oldest.is_some_and(|oldest| is_child(born, oldest) || is_child(self.born, oldest))
    }

    /// Returns whether the patient is known to be too young for the adult charts at the given time.
    #[must_use]
    pub fn is_child(&self, at: Timestamp) -> bool {
        self.born.is_some_and(|born| born.is_child_at(at))
    }

    fn apply_observation(
        &mut self,
        observation: &Observation,
        came_at: Timestamp,
        future_dated: bool,
    ) {
        if future_dated {
            self.beyond = Some("has values that are dated in the future");
        }
        self.remove_observation(&observation.id);
        let is_withdrawn = observation.status == ObservationStatus::Withdrawn;
        if let Some((measure, value)) = observation.measured.filter(|_| !is_withdrawn) {
            let stated_at = observation.details.stated_at;
            let ahead_micros = stated_at.micros_since(came_at).max(0);
            let stated_at = stated_at.min(came_at);
            let place = (observation.effective_at, stated_at, came_at, observation.id.clone());
            self.reorder_skewed_values(measure, &place, ahead_micros);
            self.put(measure, (value, ahead_micros), place);
        }
    }

    /// Re-dates stored values to just before the new value at `place`, if they arrived earlier and
    /// appear newer by no more than their sender's clock skew.
    fn reorder_skewed_values(
        &mut self,
        measure: Measure,
        place: &ValuePosition,
        ahead_micros: i64,
    ) {
        let (at, _, came_at, _) = place;
        let values = self.by_measure.entry(measure).or_default();
        let is_doubtful = |(held, (_, uncertain_micros)): &(&ValuePosition, &HeldValue)| {
            *uncertain_micros > ahead_micros
                && held.0 >= *at
                && held.0.micros_since(*at) <= *uncertain_micros
                && held.2 <= *came_at
        };
        let doubtful = values.iter().filter(is_doubtful).map(|(held, _)| held.clone());
        for held in doubtful.collect::<Vec<_>>() {
            self.had_clock_ahead = true;
            if let Some(value) = values.remove(&held) {
                let (_, stated_at, came_at, id) = held;
                let before = (at.plus_micros(-1), stated_at, came_at, id.clone());
                self.place.insert(id, (measure, before.clone()));
                values.insert(before, value);
            }
        }
    }

    fn remove_observation(&mut self, id: &ObservationId) {
        if let Some((measure, place)) = self.place.remove(id)
            && let Some(values) = self.by_measure.get_mut(&measure)
        {
            values.remove(&place);
        }
    }

    fn put(&mut self, measure: Measure, value: HeldValue, place: ValuePosition) {
        let at = place.0;
        self.place.insert(place.3.clone(), (measure, place.clone()));
        let values = self.by_measure.entry(measure).or_default();
        values.insert(place, value);
        // A patient record retains a limited number of values for a limited time. Scores for
        // earlier times use only the retained values.
        let newest = values.last_key_value().map_or(at, |((newest, ..), _)| *newest);
        let held_since = newest.plus_micros(-HISTORY_MICROS_MAX);
        while let Some(((oldest, ..), _)) = values.first_key_value()
            && (*oldest < held_since || values.len() > HISTORY_VALUES_MAX)
            && let Some(((at, _, _, gone), _)) = values.pop_first()
        {
            self.place.remove(&gone);
            self.had_more |= at >= held_since;
        }
    }

    /// Removes observations by id.
    pub fn remove_observations(&mut self, names: &BTreeSet<&str>) {
        let gone = self.place.keys().filter(|id| names.contains(id.as_str()));
        for id in gone.cloned().collect::<Vec<_>>() {
            self.remove_observation(&id);
        }
    }

    /// Returns the reason why this oracle cannot check the patient, if any.
    #[must_use]
    pub const fn unsupported_reason(&self) -> Option<&'static str> {
        self.beyond
    }

    /// Returns whether a measure had more values than one record retains. Several merged records
    /// can retain more.
    #[must_use]
    pub const fn exceeded_history_limit(&self) -> bool {
        self.had_more
    }

    /// Returns whether values were ordered by arrival because a sender's clock was ahead. Merged
    /// patient records may then disagree on the order, since each has its own arrival order.
    #[must_use]
    pub const fn had_clock_ahead(&self) -> bool {
        self.had_clock_ahead
    }

    /// Returns the latest value of a measure as of the given time, with its effective time.
    #[must_use]
    pub fn newest(&self, measure: Measure, as_of: Timestamp) -> Option<(Timestamp, Decimal)> {
        let values = self.by_measure.get(&measure)?;
        let mut newest_first = values.iter().rev();
        let ((at, ..), (value, _)) = newest_first.find(|((at, ..), _)| *at <= as_of)?;
        Some((*at, *value))
    }

    /// Returns the plausible values of a measure in `from..before`, with their times.
    pub fn between(
        &self,
        measure: Measure,
        from: Timestamp,
        before: Timestamp,
    ) -> impl Iterator<Item = (Timestamp, Decimal)> {
        let values = self.by_measure.get(&measure).into_iter().flatten();
        let inside = values.filter(move |((at, ..), _)| (from..before).contains(at));
        let timed = inside.map(|((at, ..), (value, _))| (*at, *value));
        timed.filter(move |(_, value)| measure.is_plausible(*value))
    }

    /// Returns the latest value of a measure as of the given time, if it is plausible and has not
    /// expired.
    #[must_use]
    pub fn fresh(&self, measure: Measure, as_of: Timestamp) -> Option<Decimal> {
        let (at, value) = self.newest(measure, as_of)?;
        let is_fresh = as_of.micros_since(at) <= measure.validity_micros();
        (is_fresh && measure.is_plausible(value)).then_some(value)
    }
}
