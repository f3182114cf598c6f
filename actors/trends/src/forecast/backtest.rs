//! Backtesting: forecasts from many past points in time, each using only the data available at that
//! point.

use super::TrainingData;
use super::panel::Panel;
use crate::limits::BACKTEST_STEPS_MAX;

/// The weight of the latest value in the running mean of the season-to-season change.
const SEASONAL_CHANGE_WEIGHT: f64 = 0.05;

/// The backtest errors of all methods in a panel.
#[derive(Debug)]
pub(crate) struct ForecastBacktest {
    pub(crate) panel: Panel,
    /// The mean absolute error of each method.
    pub(crate) sizes: Vec<f64>,
    /// The errors (observed minus expected), indexed by method and horizon step. Each is divided by
    /// the mean seasonal change at the time of its forecast.
    pub(crate) errors: Vec<Vec<Vec<f64>>>,
    /// The mean seasonal change at the end of the series.
    pub(crate) usual_change: f64,
}

/// The mean absolute change from the previous season, weighted towards recent values.
struct MeanSeasonalChange {
    size: f64,
    known: f64,
}

impl MeanSeasonalChange {
    fn observe(&mut self, value: Option<f64>, before: Option<f64>) {
        if let (Some(value), Some(before)) = (value, before) {
            self.known += 1.0;
            let share = (1.0 / self.known).max(SEASONAL_CHANGE_WEIGHT);
            self.size += share * ((value - before).abs() - self.size);
        }
    }
}

impl ForecastBacktest {
    /// Fits the methods to the values before `from`, then backtests them on the remaining values.
    pub(crate) fn run(learned: TrainingData<'_>, from: usize, horizon: usize) -> Self {
        let TrainingData { values, period, is_season_sure } = learned;
        let mut panel = Panel::fit(&values[..from], period, is_season_sure);
        let count = panel.methods().count();
        let mut errors = vec![vec![Vec::new(); horizon]; count];
        let mut sums = vec![0.0; count];
        let mut known = 0.0;
        let mut change = MeanSeasonalChange { size: 0.0, known: 0.0 };
        // A lower bound on the scale. Without it, scaled errors would be unbounded after a long
        // constant period.
        let least = least_change(values, period);
        let stride = stride((values.len() - from) * horizon, period);
        let mut predictions = Vec::with_capacity(count);
        for (at, value) in values.iter().enumerate() {
            if at >= from && (values.len() - at).is_multiple_of(stride) {
                let unit = change.size.max(least);
                for (step, observed) in values[at..].iter().take(horizon).enumerate() {
                    let Some(observed) = observed else { continue };
                    panel.ahead(step + 1, &mut predictions);
                    known += 1.0;
                    for ((predictions, sum), errors) in
                        predictions.iter().zip(&mut sums).zip(&mut errors)
                    {
                        *sum += (observed - predictions).abs();
                        errors[step].push((observed - predictions) / unit);
                    }
                }
            }
            panel.observe(*value);
            change.observe(*value, at.checked_sub(period).and_then(|before| values[before]));
        }
        let sizes = sums.iter().map(|sum| if known > 0.0 { sum / known } else { 0.0 });
        let sizes = sizes.collect();
        Self { panel, sizes, errors, usual_change: change.size.max(least) }
    }
}

/// Returns the number of steps between backtest forecasts that keeps the total within
/// `BACKTEST_STEPS_MAX`. It is never a multiple of the period, or all forecasts would start on the
/// same weekday.
fn stride(steps: usize, period: usize) -> usize {
    let stride = steps.div_ceil(BACKTEST_STEPS_MAX).max(1);
    if period > 1 && stride.is_multiple_of(period) { stride + 1 } else { stride }
}

/// Returns a quarter of the mean absolute seasonal change over the entire series.
fn least_change(values: &[Option<f64>], period: usize) -> f64 {
    let changes = values.iter().zip(values.iter().skip(period));
    let changes = changes.filter_map(|(before, value)| Some(((*value)? - (*before)?).abs()));
    let changes: Vec<f64> = changes.collect();
    (crate::statistics::mean(&changes) / 4.0).max(f64::MIN_POSITIVE)
}
