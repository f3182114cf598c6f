//! Prediction intervals derived from backtest errors.

use crate::distributions::normal_quantile;

/// A lower bound on the z-score assumed for the most extreme backtest error. With only one or two
/// errors, that z-score is near zero, so the interval could otherwise be scaled up without limit.
const STRETCH_DEVIATIONS_MIN: f64 = 0.4;

/// The confidence level of an interval: the fraction of values in each tail, in thousandths, and
/// the corresponding normal z-score.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Level {
    outside_thousandths: usize,
    deviations: f64,
}

/// The 80% interval, with 10% in each tail.
pub(crate) const LEVEL_80: Level = Level { outside_thousandths: 100, deviations: 1.2816 };
/// The 95% interval, with 2.5% in each tail.
pub(crate) const LEVEL_95: Level = Level { outside_thousandths: 25, deviations: 1.96 };

/// The minimum number of errors for a horizon step. With fewer, the errors of an earlier step are
/// scaled up instead.
const ERRORS_MIN: usize = 5;

/// A horizon step with at least this many errors is not pooled with its neighbours.
const ERRORS_ENOUGH: usize = 200;

/// The backtest errors of one horizon step, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct Spread {
    sorted: Vec<f64>,
    /// The number of backtest forecasts. Errors pooled from neighbouring steps are correlated, so
    /// they are not counted again.
    trials: usize,
}

impl Spread {
    /// Builds the error distribution of each horizon step, pooling the errors of neighbouring steps
    /// if there are few.
    pub(crate) fn by_step(errors: &[Vec<f64>]) -> Vec<Self> {
        let mut spreads: Vec<Self> = Vec::with_capacity(errors.len());
        // The last step that had enough errors, numbered from 1.
        let mut sure = 1;
        for step in 1..=errors.len() {
            let own = &errors[step - 1];
            let near = errors[step.saturating_sub(2)..].iter().take(3).flatten();
            let mut sorted: Vec<f64> =
                if own.len() < ERRORS_ENOUGH { near.copied().collect() } else { own.clone() };
            if own.len() >= ERRORS_MIN || step == 1 {
                sure = step;
            } else {
                // Accumulated random errors grow with the square root of time.
                let stretch = (step as f64 / sure as f64).sqrt();
                let known = &spreads[sure - 1].sorted;
                sorted = known.iter().map(|error| error * stretch).collect();
            }
            sorted.sort_by(f64::total_cmp);
            let trials = errors[sure - 1].len();
            spreads.push(Self { sorted, trials });
        }
        spreads
    }

    /// Returns the lower and upper error quantiles for `level`. The rank includes the future value
    /// as an additional sample (conformal prediction). If there are too few errors for that rank,
    /// the extreme errors are scaled up assuming a normal distribution.
    pub(crate) fn bounds(&self, level: Level) -> (f64, f64) {
        let count = self.sorted.len();
        let (Some(first), Some(last)) = (self.sorted.first(), self.sorted.last()) else {
            return (0.0, 0.0);
        };
        let rank = (count + 1) * level.outside_thousandths / 1_000;
        if rank >= 1 {
            return (self.sorted[rank - 1], self.sorted[count - rank]);
        }
        let reached = normal_quantile(1.0 - 1.0 / (self.trials + 1) as f64);
        let stretch = level.deviations / reached.max(STRETCH_DEVIATIONS_MIN);
        (first * stretch, last * stretch)
    }
}
