//! CUSUM on forecast residuals (Fricker 2008). The cumulative sum rises while counts are above the
//! seasonal expectation and falls otherwise.

use super::{AlarmError, CheckedStep, Settings};
use crate::forecast::smoothing::{Smoothing, SmoothingParams};
use crate::series::Series;

/// The smoothing parameters are small, so that an outbreak lasting days is not absorbed into the
/// level.
const SMOOTHING_PARAMS: SmoothingParams =
    SmoothingParams { level: 0.03, trend: 0.0, season: 0.05, damping: 0.0 };

/// The minimum training period before monitoring starts, in steps and in seasons. The longer one
/// applies.
const TRAINING_STEPS_MIN: usize = 14;
const TRAINING_SEASONS_MIN: usize = 2;

/// Values are capped at this many standard deviations above the expected count before they update
/// the model, so that outbreaks do not become the baseline.
const TRAINING_DEVIATIONS_MAX: f64 = 2.0;

/// The ratio of standard deviation to mean absolute error for a normal distribution.
const DEVIATION_PER_ERROR: f64 = 1.2533;

/// The sum is capped at this multiple of its alarm limit. Otherwise alarms would continue for weeks
/// after a large outbreak.
const SUM_PER_LIMIT_MAX: f64 = 2.0;

pub(super) fn check(series: &Series, settings: &Settings) -> Result<Vec<CheckedStep>, AlarmError> {
    let values = series.values();
    let season = series.step().period();
    let has_season = values.len() > 2 * TRAINING_SEASONS_MIN * season;
    let period = if has_season { season } else { 1 };
    let needed = TRAINING_STEPS_MIN.max(TRAINING_SEASONS_MIN * period);
    if values.len() <= needed {
        return Err(AlarmError::TooShort { have: values.len(), needed });
    }
    let mut smoothing = Smoothing::start(&values[..needed], period).with_params(SMOOTHING_PARAMS);
    let mut sum = 0.0;
    let mut checked = Vec::with_capacity(values.len() - needed);
    for (at_index, value) in values.iter().enumerate() {
        let expected = series.clamp_to_bounds(smoothing.ahead(1));
        // The variance of counts is at least their mean (Poisson).
        let deviation = (DEVIATION_PER_ERROR * smoothing.mean_absolute_error())
            .max(expected.abs().sqrt())
            .max(settings.deviation_min);
        let usual = expected + TRAINING_DEVIATIONS_MAX * deviation;
        smoothing.observe(value.map(|value| value.min(usual)));
        let Some(observed) = *value else { continue };
        if at_index < needed {
            continue;
        }
        let missing = settings.cusum_sum_max + settings.cusum_slack - sum;
        // A count at or below the expected count is never an alarm, however high the sum still is.
        let threshold = (expected + deviation * missing).max(expected);
        checked.push(CheckedStep { at_index, observed, expected, threshold });
        let error = (observed - expected) / deviation;
        let most = SUM_PER_LIMIT_MAX * settings.cusum_sum_max;
        sum = (sum + error - settings.cusum_slack).clamp(0.0, most);
    }
    Ok(checked)
}
