//! The Farrington algorithm (Farrington 1996; Noufaily 2013), which compares weekly counts with the
//! same season in past years. Past outbreaks are down-weighted so that they do not mask new ones.

mod regression;
mod weeks;

use self::regression::{Fit, Row};
use self::weeks::{BaselineWeek, YEARS_MAX};
use super::{AlarmError, CheckedStep, Settings};
use crate::distributions::{CountDistribution, normal_quantile, student_t_p_value};
use crate::series::{Series, Step};

/// The history required before monitoring starts, in weeks: three years plus the window around that
/// season.
pub(super) const HISTORY_WEEKS_MIN: usize = 160;

/// No alarm is raised if there are fewer cases than this in the last `CASES_WEEKS` weeks, including
/// the current week.
const CASES_MIN: f64 = 5.0;
const CASES_WEEKS: usize = 4;

/// The 1996 method only includes a trend if its p-value is below this limit.
const TREND_P_VALUE_MAX: f64 = 0.05;

/// The variant of the Farrington algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FarringtonVariant {
    /// Uses only weeks from the same season.
    Of1996,
    /// Uses all weeks, with a seasonal factor of ten levels.
    Flexible,
}

impl FarringtonVariant {
    /// Returns the standardised residual above which a week is treated as a past outbreak.
    const fn outbreak_threshold(self) -> f64 {
        match self {
            Self::Of1996 => 1.0,
            Self::Flexible => 2.58,
        }
    }
}

pub(super) fn check(
    series: &Series,
    settings: &Settings,
    form: FarringtonVariant,
) -> Result<Vec<CheckedStep>, AlarmError> {
    if series.step() != Step::Week {
        return Err(AlarmError::OnlyWeeks);
    }
    let have = series.values().len();
    if have <= HISTORY_WEEKS_MIN {
        return Err(AlarmError::TooShort { have, needed: HISTORY_WEEKS_MIN });
    }
    let weeks = HISTORY_WEEKS_MIN..have;
    Ok(weeks.filter_map(|at| check_week(series, at, settings, form)).collect())
}

fn check_week(
    series: &Series,
    at: usize,
    settings: &Settings,
    form: FarringtonVariant,
) -> Option<CheckedStep> {
    let values = series.values();
    let observed = values[at]?;
    let newest: f64 = values[at + 1 - CASES_WEEKS..=at].iter().flatten().sum();
    if newest < CASES_MIN {
        return None;
    }
    let back = weeks::anniversary_weeks(series, at);
    let parts = match form {
        FarringtonVariant::Of1996 => weeks::same_season(at, &back),
        FarringtonVariant::Flexible => weeks::all_baseline_weeks(at, &back),
    };
    let rows = parts.into_iter().filter_map(|BaselineWeek { week, part }| {
        // Time is in years to keep the sums similar in magnitude. 0 is the week being evaluated.
        let time = (week as f64 - at as f64) / 52.0;
        Some(Row { count: values[week]?.max(0.0), time, part })
    });
    let rows: Vec<Row> = rows.collect();
    let fit = fit(&rows, form)?;
    let expected = fit.expected();
    let threshold = match form {
        FarringtonVariant::Of1996 => {
            let far = normal_quantile(1.0 - settings.false_alarms / 2.0);
            let spread = fit.dispersion + expected * fit.variance * fit.dispersion;
            // The 2/3-power transformation makes the distribution of counts roughly symmetric.
            let deviation = (4.0 / 9.0 * expected.cbrt() * spread).sqrt();
            (expected.powf(2.0 / 3.0) + far * deviation).powf(1.5)
        }
        FarringtonVariant::Flexible => {
            let counts = CountDistribution { mean: expected, dispersion: fit.dispersion };
            counts.quantile(1.0 - settings.false_alarms)
        }
    };
    Some(CheckedStep { at_index: at, observed, expected, threshold })
}

/// Fits the model with a trend. Falls back to no trend if the prediction exceeds the highest
/// baseline count or, for the 1996 method, if the trend is not significant.
fn fit(rows: &[Row], form: FarringtonVariant) -> Option<Fit> {
    let with_trend = regression::fit(rows, true, form.outbreak_threshold()).filter(|fit| {
        let highest = rows.iter().map(|row| row.count).fold(0.0, f64::max);
        let is_likely = match form {
            FarringtonVariant::Of1996 => {
                student_t_p_value(fit.trend_t, fit.freedom) < TREND_P_VALUE_MAX
            }
            FarringtonVariant::Flexible => true,
        };
        is_likely && fit.expected() <= highest
    });
    with_trend.or_else(|| regression::fit(rows, false, form.outbreak_threshold()))
}

const _: () = assert!(YEARS_MAX * 52 > HISTORY_WEEKS_MIN);
