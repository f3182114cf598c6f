//! Bed occupancy forecasts for a ward, including what-if scenarios with fewer beds or more
//! arrivals. They are computed analytically, without simulation, from the current patients, the
//! length-of-stay distribution and the arrival rate for each hour of the week.

mod arrivals;
mod length_of_stay;
mod occupancy;

use thiserror::Error;

use self::arrivals::Arrivals;
use self::length_of_stay::LengthOfStay;
use self::occupancy::OccupancyDistribution;
use crate::limits::{BEDS_HOURS_MAX, STAYS_ENDED_MIN, STAYS_HOURS_MIN, STAYS_MAX};

/// Hours per week.
const WEEK: i64 = 168;
/// Hours per day.
const DAY: i64 = 24;
/// The length of the history used to estimate arrival rates, in hours (one quarter).
const PAST_HOURS: i64 = 13 * WEEK;
/// The number of past days used for backtesting.
const BACKTEST_DAYS: i64 = 28;
/// The coverage probability of the prediction interval.
const INTERVAL_COVERAGE: f64 = 0.8;

/// A patient's time in a ward, in whole hours since an epoch at 00:00 on a Monday.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stay {
    /// The hour in which the patient arrived.
    pub from: i64,
    /// The hour in which the patient left, or `None` if the patient is still in the ward.
    pub until: Option<i64>,
}

impl Stay {
    /// Returns the stay as of the given hour, or `None` if it had not yet started.
    fn as_of(self, hour: i64) -> Option<Self> {
        let until = self.until.filter(|until| *until <= hour);
        (self.from <= hour).then_some(Self { until, ..self })
    }

    fn is_in_bed_at(self, hour: i64) -> bool {
        self.from <= hour && self.until.is_none_or(|until| until > hour)
    }
}

/// The reason why a ward cannot be forecast.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum BedsError {
    /// Too few completed stays, or too short a history.
    #[error(
        "{ended} stays have ended in {hours} hours; a forecast needs at least {STAYS_ENDED_MIN} \
         and one week of history"
    )]
    TooFew {
        /// The number of completed stays.
        ended: usize,
        /// Hours since the start of the first stay.
        hours: i64,
    },
    /// Too many stays.
    #[error("more than {STAYS_MAX} stays")]
    TooMany,
}

/// The scenario for which a ward is forecast.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct WhatIf {
    /// The number of beds.
    pub beds: u32,
    /// A multiplier for the baseline arrival rate: 1.2 means 20% more arrivals.
    pub arrivals: f64,
    /// The forecast horizon in hours.
    pub hours: usize,
}

/// The occupancy forecast for one future hour.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct HourAhead {
    /// The hour, on the same time scale as the stays.
    pub hour: i64,
    /// The expected number of patients who need a bed.
    pub patients: f64,
    /// The lower bound of the 80% prediction interval.
    pub low: u32,
    /// The upper bound of the 80% prediction interval.
    pub high: u32,
    /// The probability that there are more patients than beds.
    pub chance_of_waiting: f64,
    /// The expected number of patients without a bed.
    pub waiting: f64,
}

/// The result of backtesting the day-ahead forecast.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BedsBacktest {
    /// The number of days tested.
    pub days: u32,
    /// The number of days on which the actual occupancy was within the prediction interval.
    pub within: u32,
}

/// The occupancy model of a ward.
#[derive(Debug, Clone, PartialEq)]
pub struct Ward {
    now: i64,
    lengths: LengthOfStay,
    arrivals: Arrivals,
    /// The length of stay so far of each current patient, in hours.
    present: Vec<usize>,
}

impl Ward {
    /// Fits the model to the stays as of the hour `now`.
    ///
    /// # Errors
    /// Returns [`BedsError`] if there are too few or too many stays.
    pub fn learn(stays: &[Stay], now: i64) -> Result<Self, BedsError> {
        if stays.len() > STAYS_MAX {
            return Err(BedsError::TooMany);
        }
        let known: Vec<Stay> = stays.iter().filter_map(|stay| stay.as_of(now)).collect();
        let first = known.iter().map(|stay| stay.from).min().unwrap_or(now);
        let (hours, ended) =
            (now - first, known.iter().filter(|stay| stay.until.is_some()).count());
        if ended < STAYS_ENDED_MIN || hours < STAYS_HOURS_MIN {
            return Err(BedsError::TooFew { ended, hours });
        }
        let since = first.max(now - PAST_HOURS);
        let begun = known.iter().map(|stay| stay.from).filter(|from| *from > since);
        let present = known.iter().filter(|stay| stay.until.is_none());
        Ok(Self {
            now,
            lengths: LengthOfStay::learn(&known, now),
            arrivals: Arrivals::learn(begun, since, now),
            present: present.map(|stay| hours_between(stay.from, now)).collect(),
        })
    }

    /// Returns the current number of patients.
    #[must_use]
    pub fn patients(&self) -> usize {
        self.present.len()
    }

    /// Forecasts each hour of the scenario's horizon.
    #[must_use]
    pub fn forecast_hours(&self, what_if: &WhatIf) -> Vec<HourAhead> {
        let hours = what_if.hours.min(BEDS_HOURS_MAX);
        let coming: Vec<f64> = (self.now + 1..)
            .take(hours)
            .map(|hour| self.arrivals.at(hour) * what_if.arrivals.max(0.0))
            .collect();
        (1..=hours).map(|ahead| self.hour(ahead, &coming, what_if.beds)).collect()
    }

    fn hour(&self, ahead: usize, coming: &[f64], beds: u32) -> HourAhead {
        // The number of new arrivals who are still in the ward is a Poisson variable that is
        // independent of the current patients.
        let is_left = |(since, arrivals): (usize, &f64)| arrivals * self.lengths.survival(since);
        let newcomers: f64 = coming.iter().take(ahead).rev().enumerate().map(is_left).sum();
        let staying =
            self.present.iter().map(|been| self.lengths.conditional_survival(*been, ahead));
        let chances = OccupancyDistribution::of(staying, newcomers);
        let (low, high) = chances.interval(INTERVAL_COVERAGE);
        HourAhead {
            hour: self.now.saturating_add(i64::try_from(ahead).unwrap_or(i64::MAX)),
            patients: chances.mean(),
            low,
            high,
            chance_of_waiting: chances.probability_above(beds),
            waiting: chances.expected_excess(beds),
        }
    }

    /// Backtests the day-ahead forecast against the actual occupancy on each day of the last four
    /// weeks.
    #[must_use]
    pub fn run_backtest(stays: &[Stay], now: i64) -> BedsBacktest {
        let mut trial = BedsBacktest::default();
        for back in 1..=BACKTEST_DAYS {
            let then = now - back * DAY;
            let Ok(ward) = Self::learn(stays, then) else { break };
            let day = usize::try_from(DAY).unwrap_or(0);
            let Some(prediction) =
                ward.forecast_hours(&WhatIf { beds: 0, arrivals: 1.0, hours: day }).pop()
            else {
                break;
            };
            let came = stays.iter().filter(|stay| stay.is_in_bed_at(then + DAY)).count();
            trial.days += 1;
            let range = prediction.low..=prediction.high;
            trial.within += u32::from(range.contains(&u32::try_from(came).unwrap_or(u32::MAX)));
        }
        trial
    }
}

fn hours_between(from: i64, until: i64) -> usize {
    usize::try_from(until - from).unwrap_or(0)
}

#[cfg(test)]
#[path = "beds/beds_test.rs"]
mod tests;
