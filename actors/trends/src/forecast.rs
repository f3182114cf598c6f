//! Time series forecasts with prediction intervals. The method is selected by backtesting on the
//! series' own history. If no method beats the seasonal naive forecast, that forecast is returned
//! and flagged as such.

mod backtest;
mod fit;
mod panel;
mod season;
pub(crate) mod smoothing;
mod spread;

use serde::Serialize;
use thiserror::Error;

use self::backtest::ForecastBacktest;
use self::spread::{LEVEL_80, LEVEL_95, Spread};
use crate::limits::{HORIZON_MAX, NON_MISSING_VALUES_MIN, TRAINING_VALUES_MAX};
use crate::series::Series;

/// A forecasting method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Method {
    /// Repeats the value from the same weekday, hour, week or month of the previous season.
    SeasonalNaive,
    /// The latest level plus the typical offset of each weekday (or hour, or month).
    LevelAndProfile,
    /// Holt-Winters with additive seasons, without trend.
    HoltWinters,
    /// Holt-Winters with additive seasons and a damped trend.
    HoltWintersDamped,
    /// The smoothed level without seasonality, for short or non-seasonal series.
    Level,
    /// The smoothed level and a damped trend, without seasonality.
    DampedTrend,
    /// The mean of all methods but the naive one.
    Mean,
}

/// The reason why a forecast cannot be made.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ForecastError {
    /// The series has too few values.
    #[error(
        "a forecast needs at least {NON_MISSING_VALUES_MIN} values, but the series has {known}"
    )]
    TooShort {
        /// The number of non-missing values.
        known: usize,
    },
    /// The horizon is zero or exceeds [`HORIZON_MAX`].
    #[error("the forecast horizon must be 1 to {HORIZON_MAX} steps, not {steps}")]
    Horizon {
        /// The requested number of steps.
        steps: usize,
    },
}

/// One step of a forecast.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Point {
    /// The index in the series. The first point follows the last observed value.
    pub at_index: usize,
    /// The point forecast.
    pub expected: f64,
    /// The lower bound of the 80% prediction interval.
    pub low80: f64,
    /// The upper bound of the 80% prediction interval.
    pub high80: f64,
    /// The lower bound of the 95% prediction interval.
    pub low95: f64,
    /// The upper bound of the 95% prediction interval.
    pub high95: f64,
}

/// A forecast and its accuracy on past data.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Forecast {
    /// The selected method.
    pub method: Method,
    /// One point per step of the horizon.
    pub points: Vec<Point>,
    /// The method's backtest error divided by that of the naive forecast: 0.8 means 20% less error.
    /// It is 1 if the naive forecast was selected.
    pub error_ratio_to_naive: f64,
    /// Whether any method did better than the naive one.
    pub is_better_than_naive: bool,
    /// The length of a season in steps, or 1 if the series is too short to show seasonality.
    pub period: usize,
}

/// A method is only selected if its error ratio to the naive forecast is below this value. Smaller
/// improvements are treated as noise.
const RATIO_BETTER_MAX: f64 = 0.98;

/// With fewer seasons of data than this, non-seasonal methods are also tried, because the seasonal
/// profile is noisy.
const RELIABLE_SEASONS_MIN: usize = 10;

/// The training data of a forecast.
#[derive(Debug, Clone, Copy)]
struct TrainingData<'a> {
    values: &'a [Option<f64>],
    period: usize,
    is_season_sure: bool,
}

impl<'a> TrainingData<'a> {
    fn from(series: &'a Series) -> Result<Self, ForecastError> {
        let all = series.values();
        let values = &all[all.len().saturating_sub(TRAINING_VALUES_MAX)..];
        // Skip leading gaps, which would otherwise count towards the number of observed seasons.
        let from = values.iter().position(Option::is_some).unwrap_or(values.len());
        let values = &values[from..];
        let known = values.iter().flatten().count();
        if known < NON_MISSING_VALUES_MIN {
            return Err(ForecastError::TooShort { known });
        }
        let season = series.step().period();
        let period = if values.len() >= 2 * season { season } else { 1 };
        Ok(Self { values, period, is_season_sure: values.len() >= RELIABLE_SEASONS_MIN * season })
    }

    /// Returns the index at which backtesting starts. The first half of the values, and at least
    /// one season, is only used for training.
    fn backtest_start(self) -> usize {
        let count = self.values.len();
        (count / 2).max(self.period).min(count - NON_MISSING_VALUES_MIN / 2)
    }
}

/// Forecasts the next `horizon` steps.
///
/// Takes 1 to 2 ms for two years of daily values. A series shorter than two seasons is forecast
/// without seasonality, and the naive forecast then repeats the last value.
///
/// # Errors
/// Returns [`ForecastError`] if the series has too few values or the horizon is out of range.
pub fn forecast(series: &Series, horizon: usize) -> Result<Forecast, ForecastError> {
    if horizon == 0 || horizon > HORIZON_MAX {
        return Err(ForecastError::Horizon { steps: horizon });
    }
    let learned = TrainingData::from(series)?;
    let trial = ForecastBacktest::run(learned, learned.backtest_start(), horizon);
    let naive = trial.sizes[0];
    let best = (0..trial.sizes.len()).min_by(|a, b| trial.sizes[*a].total_cmp(&trial.sizes[*b]));
    let best = best.filter(|best| trial.sizes[*best] < RATIO_BETTER_MAX * naive).unwrap_or(0);
    let is_better_than_naive = best != 0;
    let error_ratio_to_naive = if is_better_than_naive { trial.sizes[best] / naive } else { 1.0 };
    let TrainingData { values, period, .. } = learned;
    let mut panel = trial.panel.refit(values);
    values.iter().for_each(|value| panel.observe(*value));
    let spreads = Spread::by_step(&trial.errors[best]);
    let mut predictions = Vec::new();
    let points = spreads.iter().enumerate().map(|(at, spread)| {
        panel.ahead(at + 1, &mut predictions);
        let expected = series.clamp_to_bounds(predictions[best]);
        let bound =
            |error: f64| series.clamp_to_bounds(predictions[best] + error * trial.usual_change);
        let (low80, high80) = spread.bounds(LEVEL_80);
        let (low95, high95) = spread.bounds(LEVEL_95);
        Point {
            at_index: series.values().len() + at,
            expected,
            low80: bound(low80).min(expected),
            high80: bound(high80).max(expected),
            low95: bound(low95).min(expected),
            high95: bound(high95).max(expected),
        }
    });
    let points = points.collect();
    let method = panel.methods().nth(best).unwrap_or(Method::SeasonalNaive);
    Ok(Forecast { method, points, error_ratio_to_naive, is_better_than_naive, period })
}
