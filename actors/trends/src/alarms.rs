//! Outbreak detection: alarms for counts that are higher than expected. For every time step, each
//! method computes an expected count and a threshold. A step whose count exceeds the threshold is
//! an alarm.

mod cusum;
mod ears;
mod farrington;

use chrono::NaiveDateTime;
use serde::Serialize;
use thiserror::Error;

use crate::series::{Series, Step};

/// An outbreak detection algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Method {
    /// EARS C1: the count is far above the mean of the previous 7 steps. Detects sudden increases.
    C1,
    /// EARS C2: like C1, but the baseline excludes the last 2 steps, so that an increase over
    /// several days does not mask itself.
    C2,
    /// EARS C3: the sum of the last three C2 scores, including the current one (Hutwagner 2003).
    /// Detects gradual increases, and its alarms last a few days longer.
    C3,
    /// EARS C3 as implemented in the R package `surveillance`. It uses the scores of the two
    /// previous steps, so it signals one step later than [`Method::C3`].
    C3AsInSurveillance,
    /// The cumulative sum (CUSUM) of the errors of a seasonal forecast. Detects small, sustained
    /// increases.
    Cusum,
    /// Farrington (1996), for weekly counts. The baseline is the same season in each of the last
    /// five years.
    Farrington,
    /// Farrington flexible (Noufaily 2013), for weekly counts. The baseline is all of the last five
    /// years, modelled with a trend and ten seasonal periods.
    FarringtonFlexible,
}

/// Sensitivity settings of the detection methods.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Settings {
    /// For EARS: the lower bound on the baseline's standard deviation, in cases. With 0, the first
    /// case after a week without cases raises an alarm.
    pub deviation_min: f64,
    /// For CUSUM: the allowance subtracted from each error, in standard deviations.
    pub cusum_slack: f64,
    /// For CUSUM: the cumulative sum above which an alarm is raised, in standard deviations.
    pub cusum_sum_max: f64,
    /// For Farrington: the accepted false alarm rate per week. For the 1996 method it is two-sided,
    /// as in the paper, so half of it applies to the upper threshold.
    pub false_alarms: f64,
}

impl Default for Settings {
    fn default() -> Self {
        Self { deviation_min: 1.0, cusum_slack: 0.5, cusum_sum_max: 5.0, false_alarms: 0.01 }
    }
}

/// The result of evaluating one time step.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct CheckedStep {
    /// The index in the series.
    pub at_index: usize,
    /// The observed count.
    pub observed: f64,
    /// The expected count.
    pub expected: f64,
    /// The count above which an alarm is raised.
    pub threshold: f64,
}

impl CheckedStep {
    /// Returns whether the observed count exceeds the threshold.
    #[must_use]
    pub fn is_alarm(&self) -> bool {
        self.observed > self.threshold
    }
}

/// An alarm: the series, time and size of an unexpected increase.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Alarm {
    /// The name of the series.
    pub what: String,
    /// The start of the hour, day, week or month.
    #[serde(serialize_with = "as_text")]
    pub when: NaiveDateTime,
    /// The index in the series.
    pub at_index: usize,
    /// The observed count.
    pub observed: f64,
    /// The expected count.
    pub expected: f64,
    /// The count above which an alarm is raised.
    pub threshold: f64,
    /// The ratio of the observed to the expected count, or `None` if no cases were expected.
    pub times_expected: Option<f64>,
    /// The method that raised the alarm.
    pub method: Method,
}

fn as_text<S: serde::Serializer>(time: &NaiveDateTime, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(&time.format("%Y-%m-%dT%H:%M:%S"))
}

/// The reason why a method cannot be applied to a series.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AlarmError {
    /// The Farrington methods only support weekly counts.
    #[error("this method requires weekly counts")]
    OnlyWeeks,
    /// No step has enough history.
    #[error("this method needs more than {needed} steps, but the series has {have}")]
    TooShort {
        /// The number of steps in the series.
        have: usize,
        /// The number of steps of history that the method requires.
        needed: usize,
    },
}

impl Method {
    /// Returns the methods that suit a series, most reliable first: Farrington for weekly series
    /// with enough history, otherwise CUSUM and EARS.
    #[must_use]
    pub fn suitable_for(series: &Series) -> Vec<Self> {
        if series.step() == Step::Week && series.values().len() > farrington::HISTORY_WEEKS_MIN {
            return vec![Self::FarringtonFlexible, Self::Farrington];
        }
        vec![Self::Cusum, Self::C2, Self::C1, Self::C3]
    }

    /// Evaluates every step that has enough history. Missing values are skipped.
    ///
    /// # Errors
    /// Returns [`AlarmError`] if the series is too short, or if the method requires weekly counts
    /// and the series is not weekly.
    pub fn check(
        self,
        series: &Series,
        settings: &Settings,
    ) -> Result<Vec<CheckedStep>, AlarmError> {
        match self {
            Self::C1 => ears::c1(series.values(), settings.deviation_min),
            Self::C2 => ears::c2(series.values(), settings.deviation_min),
            Self::C3 => ears::c3(series.values(), settings.deviation_min),
            Self::C3AsInSurveillance => {
                ears::c3_as_in_surveillance(series.values(), settings.deviation_min)
            }
            Self::Cusum => cusum::check(series, settings),
            Self::Farrington => {
                farrington::check(series, settings, farrington::FarringtonVariant::Of1996)
            }
            Self::FarringtonFlexible => {
                farrington::check(series, settings, farrington::FarringtonVariant::Flexible)
            }
        }
    }

    /// Returns the alarms found by [`Method::check`], with the details needed to review them.
    ///
    /// # Errors
    /// Returns the errors of [`Method::check`].
    pub fn alarms(self, series: &Series, settings: &Settings) -> Result<Vec<Alarm>, AlarmError> {
        let checked = self.check(series, settings)?;
        let alarms = checked.into_iter().filter(CheckedStep::is_alarm).map(|checked| {
            let CheckedStep { at_index, observed, expected, threshold } = checked;
            Alarm {
                what: series.name().to_owned(),
                when: series.time_of(at_index),
                at_index,
                observed,
                expected,
                threshold,
                times_expected: (expected > 0.0).then(|| observed / expected),
                method: self,
            }
        });
        Ok(alarms.collect())
    }
}
