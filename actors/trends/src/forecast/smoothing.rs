//! Holt-Winters exponential smoothing with additive seasonality. Each forecast error updates the
//! level, the damped trend and the seasonal profile. A period of 1 means no seasonality.

use crate::statistics::mean;

/// The number of cycles used to initialise the seasonal profile.
const FIRST_CYCLES: usize = 13;

/// Errors are clamped to this multiple of the mean absolute error before they update the profile,
/// so that a single public holiday does not distort it.
const PROFILE_ERROR_RATIO_MAX: f64 = 2.0;

/// The weight of a new error in the running mean absolute error, after the initial warm-up.
const MEAN_ERROR_WEIGHT: f64 = 0.03;

/// The smoothing parameters: how quickly each component adapts to new values, from 0 (never) to 1
/// (immediately).
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct SmoothingParams {
    pub(crate) level: f64,
    pub(crate) trend: f64,
    pub(crate) season: f64,
    /// The fraction of the trend that remains after one step. 0 disables the trend.
    pub(crate) damping: f64,
}

#[derive(Debug, Clone)]
pub(crate) struct Smoothing {
    pace: SmoothingParams,
    level: f64,
    trend: f64,
    season: Vec<f64>,
    place: usize,
    /// The running mean absolute error, and the number of errors observed.
    usual_error: f64,
    errors: f64,
}

impl Smoothing {
    /// Initialises the level and the seasonal profile from the first cycles.
    pub(crate) fn start(values: &[Option<f64>], period: usize) -> Self {
        let cycles = values.chunks_exact(period).take(FIRST_CYCLES);
        let mut above = vec![Vec::new(); period];
        let mut level = None;
        for cycle in cycles {
            let known: Vec<f64> = cycle.iter().flatten().copied().collect();
            if known.is_empty() {
                continue;
            }
            let mean = mean(&known);
            level = level.or(Some(mean));
            for (value, above) in cycle.iter().zip(&mut above) {
                above.extend(value.map(|value| value - mean));
            }
        }
        let season = above.iter().map(|above| mean(above)).collect();
        let level = level.unwrap_or_default();
        let pace = SmoothingParams { level: 0.0, trend: 0.0, season: 0.0, damping: 0.0 };
        Self { pace, level, trend: 0.0, season, place: 0, usual_error: 0.0, errors: 0.0 }
    }

    /// Returns a copy of this model with different smoothing parameters.
    pub(crate) fn with_params(&self, pace: SmoothingParams) -> Self {
        Self { pace, ..self.clone() }
    }

    pub(crate) const fn pace(&self) -> SmoothingParams {
        self.pace
    }

    pub(crate) const fn period(&self) -> usize {
        self.season.len()
    }

    /// Returns the mean absolute error, weighted towards recent errors.
    pub(crate) const fn mean_absolute_error(&self) -> f64 {
        self.usual_error
    }

    /// Updates the model with the next value and returns the one-step forecast error, or `None` if
    /// the value is missing.
    pub(crate) fn observe(&mut self, value: Option<f64>) -> Option<f64> {
        self.trend *= self.pace.damping;
        self.level += self.trend;
        let place = self.place;
        self.place = if place + 1 == self.season.len() { 0 } else { place + 1 };
        let error = value? - self.level - self.season[place];
        self.errors += 1.0;
        let share = (1.0 / self.errors).max(MEAN_ERROR_WEIGHT);
        self.usual_error += share * (error.abs() - self.usual_error);
        let learned = PROFILE_ERROR_RATIO_MAX * self.usual_error;
        self.season[place] += self.pace.season * error.clamp(-learned, learned);
        self.level += self.pace.level * error;
        self.trend += self.pace.trend * error;
        Some(error)
    }

    pub(crate) fn ahead(&self, steps: usize) -> f64 {
        let damping = self.pace.damping;
        // Sum damping + damping² + … over all steps. The power is expensive, so skip it in the
        // common case of no trend.
        let trend = if self.trend.abs() > 0.0 {
            let exponent = i32::try_from(steps).unwrap_or(i32::MAX);
            self.trend * damping * (1.0 - damping.powi(exponent)) / (1.0 - damping)
        } else {
            0.0
        };
        self.level + trend + self.season[(self.place + steps - 1) % self.season.len()]
    }
}
