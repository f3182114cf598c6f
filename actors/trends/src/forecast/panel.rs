//! Runs all forecasting methods side by side on the same values.

use super::Method;
use super::fit::{fit, refit};
use super::season::{LevelAndProfile, SeasonalNaive};
use super::smoothing::Smoothing;

/// Candidate weights of the latest value in the level, to suit both stable and volatile series.
const LEVEL_WEIGHTS: [f64; 3] = [0.2, 0.5, 0.8];

#[derive(Debug, Clone)]
enum Model {
    Naive(SeasonalNaive),
    Profile(LevelAndProfile),
    Smoothing(Smoothing),
}

/// The candidate methods for a series. The naive method is first, and the mean of the others is
/// last.
#[derive(Debug, Clone)]
pub(crate) struct Panel {
    models: Vec<(Method, Model)>,
}

impl Panel {
    /// Fits all models to `values` and returns them in their initial state. If `is_season_sure` is
    /// set, the non-seasonal methods are omitted.
    pub(crate) fn fit(values: &[Option<f64>], period: usize, is_season_sure: bool) -> Self {
        let profile = |share| Model::Profile(LevelAndProfile::new(share, period));
        let smoothing = |period, has_trend| Model::Smoothing(fit(values, period, has_trend));
        let mut models = vec![(Method::SeasonalNaive, Model::Naive(SeasonalNaive::new(period)))];
        models.extend(LEVEL_WEIGHTS.map(|share| (Method::LevelAndProfile, profile(share))));
        models.push((Method::HoltWinters, smoothing(period, false)));
        models.push((Method::HoltWintersDamped, smoothing(period, true)));
        if period > 1 && !is_season_sure {
            models.push((Method::Level, smoothing(1, false)));
            models.push((Method::DampedTrend, smoothing(1, true)));
        }
        Self { models }
    }

    /// Refits the same methods to a longer series and returns them in their initial state.
    pub(crate) fn refit(&self, values: &[Option<f64>]) -> Self {
        let models = self.models.iter().map(|(method, model)| {
            let model = match model {
                Model::Naive(model) => Model::Naive(model.fresh_copy()),
                Model::Profile(model) => Model::Profile(model.fresh_copy()),
                Model::Smoothing(model) => Model::Smoothing(refit(model, values)),
            };
            (*method, model)
        });
        Self { models: models.collect() }
    }

    pub(crate) fn observe(&mut self, value: Option<f64>) {
        for (_, model) in &mut self.models {
            match model {
                Model::Naive(model) => model.observe(value),
                Model::Profile(model) => model.observe(value),
                Model::Smoothing(model) => {
                    model.observe(value);
                }
            }
        }
    }

    /// Returns the methods, in the same order as [`Panel::ahead`].
    pub(crate) fn methods(&self) -> impl Iterator<Item = Method> {
        self.models.iter().map(|(method, _)| *method).chain([Method::Mean])
    }

    /// Fills `predictions` with each method's forecast for `steps` steps ahead.
    pub(crate) fn ahead(&self, steps: usize, predictions: &mut Vec<f64>) {
        predictions.clear();
        predictions.extend(self.models.iter().map(|(_, model)| match model {
            Model::Naive(model) => model.ahead(steps),
            Model::Profile(model) => model.ahead(steps),
            Model::Smoothing(model) => model.ahead(steps),
        }));
        // The methods make different errors, which largely cancel out in their mean.
        predictions.push(crate::statistics::mean(&predictions[1..]));
    }
}
