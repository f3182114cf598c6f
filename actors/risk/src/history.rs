//! A model's view of a patient's observations: the latest value of a measure, whether it is still
//! fresh, and the values in a time window. The caller decides which values are usable (not
//! withdrawn, and not future-dated when current values exist).

use std::collections::{BTreeMap, VecDeque};

use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::score::Missing;
use schema_types::time::Timestamp;

use crate::input::Input;

/// The values of one patient that may be scored.
pub trait History {
    /// Returns the latest usable value of a measure at or before `as_of`.
    fn newest(&self, measure: Measure, as_of: Timestamp) -> Option<&MeasuredValue>;

    /// Returns the usable values in (from, to], oldest first.
    fn between(
        &self,
        measure: Measure,
        from: Timestamp,
        to: Timestamp,
    ) -> Box<dyn Iterator<Item = &MeasuredValue> + '_>;
}

/// A series of values per measure, oldest first, as stored in `PatientState::measures`. All values
/// are treated as usable. If two values have the same time, the one later in the list is the
/// latest.
impl History for BTreeMap<Measure, VecDeque<MeasuredValue>> {
    fn newest(&self, measure: Measure, as_of: Timestamp) -> Option<&MeasuredValue> {
        let values = self.get(&measure)?;
        values.iter().rev().find(|value| value.effective_at <= as_of)
    }

    fn between(
        &self,
        measure: Measure,
        from: Timestamp,
        to: Timestamp,
    ) -> Box<dyn Iterator<Item = &MeasuredValue> + '_> {
        let inside = move |at: Timestamp| from < at && at <= to;
        let values = self.get(&measure).into_iter().flatten();
        Box::new(values.filter(move |value| inside(value.effective_at)))
    }
}

/// The latest value of a measure, classified by age.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading<'a> {
    /// Not older than [`Measure::validity_micros`].
    Fresh(&'a MeasuredValue),
    /// Older than its validity period. The value is listed in the result but never scored.
    Stale(&'a MeasuredValue),
    /// Never observed, or implausible.
    Absent,
}

impl<'a> Reading<'a> {
    /// Returns the value, regardless of its age.
    #[must_use]
    pub const fn value(self) -> Option<&'a MeasuredValue> {
        match self {
            Self::Fresh(value) | Self::Stale(value) => Some(value),
            Self::Absent => None,
        }
    }

    /// Returns the value if it is fresh.
    ///
    /// # Errors
    /// Returns `Missing` if the value is stale or absent.
    pub const fn fresh(self) -> Result<&'a MeasuredValue, Missing> {
        match self {
            Self::Fresh(value) => Ok(value),
            Self::Stale(_) => Err(Missing::Stale),
            Self::Absent => Err(Missing::Absent),
        }
    }
}

/// Wraps a value as an input of a score.
pub(crate) const fn input(measure: Measure, value: &MeasuredValue) -> Input<'_> {
    Input { measure, value }
}

/// A view of a history at a point in time.
#[derive(Clone, Copy)]
pub struct Observed<'a> {
    history: &'a dyn History,
    as_of: Timestamp,
}

impl<'a> Observed<'a> {
    /// Creates a view of `history` as of `as_of`.
    #[must_use]
    pub fn new(history: &'a dyn History, as_of: Timestamp) -> Self {
        Self { history, as_of }
    }

    /// Returns the time of the view.
    #[must_use]
    pub const fn as_of(&self) -> Timestamp {
        self.as_of
    }

    /// Returns the latest value of a measure. A value whose age equals its validity period is still
    /// fresh. An implausible value, which the history should have excluded, is reported as absent
    /// and never scored.
    #[must_use]
    pub fn reading(&self, measure: Measure) -> Reading<'a> {
        match self.history.newest(measure, self.as_of) {
            Some(value) if measure.is_plausible(value.value) => {
                let age_micros = self.as_of.micros_since(value.effective_at);
                let is_valid = age_micros <= measure.validity_micros();
                if is_valid { Reading::Fresh(value) } else { Reading::Stale(value) }
            }
            Some(_) | None => Reading::Absent,
        }
    }

    /// Returns the plausible values in (from, to], oldest first. `to` is capped at the time of the
    /// view.
    pub fn window(
        &self,
        measure: Measure,
        from: Timestamp,
        to: Timestamp,
    ) -> impl Iterator<Item = &'a MeasuredValue> {
        let to = to.min(self.as_of);
        let values = self.history.between(measure, from, to);
        values.filter(move |value| measure.is_plausible(value.value))
    }
}
