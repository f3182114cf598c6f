//! Regularly spaced time series with missing values.

use chrono::{Days, Months, NaiveDateTime, TimeDelta};
use serde::Serialize;
use thiserror::Error;

use crate::limits::VALUES_MAX;

/// The interval between two values, which also determines the seasonal period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Step {
    /// Hourly values, with a period of one day (24 steps).
    Hour,
    /// Daily values, with a period of one week (7 steps).
    Day,
    /// Weekly values, with a period of one year (52 steps).
    Week,
    /// Monthly values, with a period of one year (12 steps).
    Month,
}

impl Step {
    /// Returns the length of the seasonal cycle in steps.
    #[must_use]
    pub const fn period(self) -> usize {
        match self {
            Self::Hour => 24,
            Self::Day => 7,
            Self::Week => 52,
            Self::Month => 12,
        }
    }

    /// Returns the time `steps` steps after `start`, or `None` if it is outside the supported date
    /// range.
    #[must_use]
    pub fn after(self, start: NaiveDateTime, steps: usize) -> Option<NaiveDateTime> {
        let count = u32::try_from(steps).ok()?;
        match self {
            Self::Hour => start.checked_add_signed(TimeDelta::hours(i64::from(count))),
            Self::Day => start.checked_add_days(Days::new(u64::from(count))),
            Self::Week => start.checked_add_days(Days::new(u64::from(count) * 7)),
            Self::Month => start.checked_add_months(Months::new(count)),
        }
    }
}

/// The reason why values do not form a valid series.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SeriesError {
    /// There are no values.
    #[error("the series has no values")]
    Empty,
    /// There are more than [`VALUES_MAX`] values.
    #[error("the series has {have} values; the maximum is {VALUES_MAX}")]
    TooLong {
        /// The number of values supplied.
        have: usize,
    },
    /// A value is infinite or NaN.
    #[error("value {at_index} of the series is not a finite number")]
    NotFinite {
        /// The zero-based index of the value.
        at_index: usize,
    },
    /// The time of the last value is outside the supported date range.
    #[error("the series extends beyond the supported date range")]
    BeyondCalendar,
}

/// Counts or measurements, one per hour, day, week or month. Missing values are `None`, not 0.
#[derive(Debug, Clone, PartialEq)]
pub struct Series {
    name: String,
    start: NaiveDateTime,
    step: Step,
    values: Vec<Option<f64>>,
    lowest: Option<f64>,
    highest: Option<f64>,
}

impl Series {
    /// Creates a series of counts, whose forecasts are never negative. `start` is the time of the
    /// first value.
    ///
    /// # Errors
    /// Returns [`SeriesError`] if there are no values, too many values, or a value that is not
    /// finite.
    pub fn counts(
        name: impl Into<String>,
        start: NaiveDateTime,
        step: Step,
        values: Vec<Option<f64>>,
    ) -> Result<Self, SeriesError> {
        let have = values.len();
        if have == 0 {
            return Err(SeriesError::Empty);
        }
        if have > VALUES_MAX {
            return Err(SeriesError::TooLong { have });
        }
        let odd = values.iter().position(|value| value.is_some_and(|value| !value.is_finite()));
        if let Some(at_index) = odd {
            return Err(SeriesError::NotFinite { at_index });
        }
        step.after(start, have).ok_or(SeriesError::BeyondCalendar)?;
        Ok(Self { name: name.into(), start, step, values, lowest: Some(0.0), highest: None })
    }

    /// Allows negative forecasts, for measures such as admissions minus discharges.
    #[must_use]
    pub fn with_negatives(self) -> Self {
        Self { lowest: None, ..self }
    }

    /// Sets an upper bound for forecasts, such as the number of beds in a ward. A non-finite
    /// capacity means no bound.
    #[must_use]
    pub fn with_capacity(self, capacity: f64) -> Self {
        Self { highest: capacity.is_finite().then_some(capacity), ..self }
    }

    /// Returns the name of the series.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the interval between two values.
    #[must_use]
    pub const fn step(&self) -> Step {
        self.step
    }

    /// Returns the values, oldest first.
    #[must_use]
    pub fn values(&self) -> &[Option<f64>] {
        &self.values
    }

    /// Returns the time of the past or future value at an index, or the start time if that is
    /// outside the supported date range.
    #[must_use]
    pub fn time_of(&self, at_index: usize) -> NaiveDateTime {
        self.step.after(self.start, at_index).unwrap_or(self.start)
    }

    /// Clamps a forecast to the bounds of the series.
    pub(crate) fn clamp_to_bounds(&self, value: f64) -> f64 {
        let value = self.highest.map_or(value, |highest| value.min(highest));
        self.lowest.map_or(value, |lowest| value.max(lowest))
    }
}
