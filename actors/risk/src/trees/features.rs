//! Model features, computed from a patient's values. `deploy/models/chart.py` has the same
//! definitions; both are checked against `tests/it/trees/examples.txt`.

use std::fmt;

use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::score::ScoreModel;
use schema_types::time::{MICROS_PER_HOUR, Timestamp};

use super::Model;
use super::arithmetic::decimal_to_f64;
use super::limits::{CHANGE_DECIMALS, VALUES_MAX};
use crate::{History, Observed, Person, evaluate};

/// One input of a model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// The age in completed years.
    Years,
    /// The lower bound of the NEWS2 range.
    News2,
    /// An aggregate of a measure's recent values.
    Of {
        /// The aggregate function.
        window: Window,
        /// The measure to aggregate.
        measure: Measure,
        /// The window length in hours. The window is (now - hours, now].
        hours: u32,
    },
}

/// An aggregate function over the values in a time window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Window {
    /// The latest value.
    Last,
    /// The hours since the latest value. This reflects staff activity rather than the patient's
    /// condition.
    Age,
    /// The latest value minus the oldest value. Missing if there are fewer than two values.
    Change,
    /// The number of values, which is never missing. This also reflects staff activity.
    Count,
    /// The smallest value.
    Minimum,
    /// The largest value.
    Maximum,
}

impl Window {
    /// All aggregate functions.
    pub const ALL: [Self; 6] =
        [Self::Last, Self::Age, Self::Change, Self::Count, Self::Minimum, Self::Maximum];

    /// Returns the keyword used in model files.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Last => "last",
            Self::Age => "age",
            Self::Change => "change",
            Self::Count => "count",
            Self::Minimum => "minimum",
            Self::Maximum => "maximum",
        }
    }

    fn number(self, values: &[&MeasuredValue], as_of: Timestamp) -> Option<f64> {
        let numbers = || values.iter().filter_map(|value| decimal_to_f64(value.value));
        let newest = values.last();
        match self {
            Self::Last => decimal_to_f64(newest?.value),
            Self::Age => Some(hours(as_of.micros_since(newest?.effective_at))),
            Self::Change if values.len() < 2 => None,
            Self::Change => {
                let moved = newest?.value.checked_sub(values.first()?.value)?;
                decimal_to_f64(moved.round_dp(CHANGE_DECIMALS))
            }
            Self::Count => u32::try_from(values.len()).ok().map(f64::from),
            Self::Minimum => numbers().reduce(f64::min),
            Self::Maximum => numbers().reduce(f64::max),
        }
    }
}

fn hours(micros: i64) -> f64 {
    micros as f64 / MICROS_PER_HOUR as f64
}

impl fmt::Display for Feature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Years => formatter.write_str("years"),
            Self::News2 => formatter.write_str("news2"),
            Self::Of { window, measure, hours } => {
                write!(formatter, "{} {} {hours} h", window.label(), measure.label())
            }
        }
    }
}

impl Feature {
    fn value(self, observed: &Observed<'_>, news2: Option<f64>, person: &Person) -> Option<f64> {
        match self {
            Self::Years => person.age_years.map(f64::from),
            Self::News2 => news2,
            Self::Of { window, measure, hours } => {
                let as_of = observed.as_of();
                let from = as_of.plus_micros(-i64::from(hours) * MICROS_PER_HOUR);
                let values: Vec<_> = observed.window(measure, from, as_of).collect();
                let newest = values.len().saturating_sub(VALUES_MAX);
                window.number(&values[newest..], as_of)
            }
        }
    }
}

/// Computes a model's inputs from the values available at `as_of`, in the order of
/// [`Model::features`].
#[must_use]
pub fn features(
    model: &Model,
    history: &dyn History,
    as_of: Timestamp,
    person: &Person,
) -> Vec<Option<f64>> {
    let observed = Observed::new(history, as_of);
    let score = || evaluate(ScoreModel::News2, history, as_of, person);
    let is_required = model.features().contains(&Feature::News2);
    let news2 = is_required.then(score).flatten().and_then(|found| decimal_to_f64(found.minimum));
    model.features().iter().map(|feature| feature.value(&observed, news2, person)).collect()
}
