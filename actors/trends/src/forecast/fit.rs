//! Finds the smoothing parameters that minimise the error: a small grid search, followed by a local
//! search with decreasing step sizes. The search is deterministic, so equal inputs give equal
//! forecasts.

use super::smoothing::{Smoothing, SmoothingParams};

/// Initial guesses and step sizes of the search.
const LEVELS: [f64; 3] = [0.1, 0.4, 0.8];
const SEASONS: [f64; 2] = [0.01, 0.1];
const DAMPING: f64 = 0.9;
const STEP_FIRST: f64 = 0.16;
const STEP_AGAIN: f64 = 0.04;
const STEP_LAST: f64 = 0.02;

/// The allowed range of the damping factor. Above it, the trend would diverge from the data.
const DAMPING_RANGE: (f64, f64) = (0.7, 0.98);

/// A candidate is only accepted if its error is below this fraction of the best error so far.
const IMPROVEMENT_RATIO_MAX: f64 = 0.9995;

/// The state of a parameter search: the initial model, the values to fit and the best result so
/// far.
struct Search<'a> {
    start: Smoothing,
    values: &'a [Option<f64>],
    /// The sum of squared errors of the best parameters so far.
    squares: f64,
    best: SmoothingParams,
}

/// Returns a model in its initial state, with the parameters that minimise the one-step errors on
/// `values`.
pub(crate) fn fit(values: &[Option<f64>], period: usize, has_trend: bool) -> Smoothing {
    let start = Smoothing::start(values, period);
    let best = SmoothingParams { level: 0.5, trend: 0.0, season: 0.0, damping: 0.0 };
    let mut search = Search { start, values, squares: f64::INFINITY, best };
    let seasons = if period == 1 { &[0.0][..] } else { &SEASONS[..] };
    for level in LEVELS {
        for &season in seasons {
            let (trend, damping) = if has_trend { (level / 20.0, DAMPING) } else { (0.0, 0.0) };
            search.try_candidate(SmoothingParams { level, trend, season, damping });
        }
    }
    search.descend(STEP_FIRST, period > 1)
}

/// Refits a model to a longer version of its series, searching near the previous parameters.
pub(crate) fn refit(fitted: &Smoothing, values: &[Option<f64>]) -> Smoothing {
    let period = fitted.period();
    let start = Smoothing::start(values, period);
    let best = fitted.pace();
    let mut search = Search { start, values, squares: f64::INFINITY, best };
    search.try_candidate(best);
    search.descend(STEP_AGAIN, period > 1)
}

impl Search<'_> {
    /// Moves to better parameters, halving the step size whenever there is no improvement, until it
    /// reaches `STEP_LAST`.
    fn descend(&mut self, mut step: f64, has_season: bool) -> Smoothing {
        while step > STEP_LAST {
            if !self.improve(step, has_season) {
                step /= 2.0;
            }
        }
        self.start.with_params(self.best)
    }

    /// Tries one step up and one step down for each parameter. Returns whether any step improved
    /// the fit.
    fn improve(&mut self, step: f64, has_season: bool) -> bool {
        let mut is_better = false;
        for step in [step, -step] {
            let level = (self.best.level + step).clamp(0.01, 1.0);
            is_better |= self.try_candidate(SmoothingParams { level, ..self.best });
            if has_season {
                let season = (self.best.season + step / 5.0).clamp(0.0, 0.5);
                is_better |= self.try_candidate(SmoothingParams { season, ..self.best });
            }
            if self.best.damping > 0.0 {
                let trend = (self.best.trend + step / 4.0).clamp(0.0, self.best.level);
                is_better |= self.try_candidate(SmoothingParams { trend, ..self.best });
                let (least, most) = DAMPING_RANGE;
                let damping = (self.best.damping + step / 4.0).clamp(least, most);
                is_better |= self.try_candidate(SmoothingParams { damping, ..self.best });
            }
        }
        is_better
    }

    /// Accepts the parameters if they clearly reduce the error. A marginal gain is not worth
    /// another iteration.
    fn try_candidate(&mut self, pace: SmoothingParams) -> bool {
        let mut smoothing = self.start.with_params(pace);
        let most = self.squares * IMPROVEMENT_RATIO_MAX;
        let mut squares = 0.0;
        for value in self.values {
            squares += smoothing.observe(*value).map_or(0.0, |error| error * error);
            if squares >= most {
                return false;
            }
        }
        self.squares = squares;
        self.best = pace;
        true
    }
}
