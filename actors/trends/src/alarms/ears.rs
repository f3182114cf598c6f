//! Methods C1, C2 and C3 of the Early Aberration Reporting System (EARS; Hutwagner 2003). They need
//! only one or two weeks of history.

use super::{AlarmError, CheckedStep};
use crate::distributions::normal_quantile;
use crate::statistics::{deviation, mean};

/// The number of steps in the baseline.
const BASELINE: usize = 7;
/// The minimum number of non-missing values in the baseline.
const BASELINE_VALUES_MIN: usize = 5;
/// The guard band of C2: the number of steps between the baseline and the evaluated step.
const GUARD: usize = 2;
/// The false alarm probability per step for C1 and C2.
const ALPHA_C1_C2: f64 = 0.001;
/// The false alarm probability per step for C3.
const ALPHA_C3: f64 = 0.025;
/// The sum of scores above which C3 raises an alarm.
const SUM_MAX: f64 = 2.0;

/// The baseline statistics that a count is compared with.
#[derive(Debug, Clone, Copy)]
struct Baseline {
    mean: f64,
    deviation: f64,
}

impl Baseline {
    /// Computes the baseline from the steps before `at`, excluding the last `guard` steps.
    fn before(values: &[Option<f64>], at: usize, guard: usize, least: f64) -> Option<Self> {
        let until = at.checked_sub(guard)?;
        let known: Vec<f64> =
            values[until.checked_sub(BASELINE)?..until].iter().flatten().copied().collect();
        (known.len() >= BASELINE_VALUES_MIN)
            .then(|| Self { mean: mean(&known), deviation: deviation(&known).max(least) })
    }

    /// Returns the score that C3 sums: the z-score of `value` minus one, or zero if that is
    /// negative.
    fn excess(self, value: f64) -> f64 {
        let above = value - self.mean;
        if above <= 0.0 {
            return 0.0;
        }
        // A constant baseline would give any increase an infinite score, which is why the deviation
        // has a lower bound.
        (above / self.deviation - 1.0).max(0.0)
    }
}

/// Runs C1, which signals a count significantly above the mean of the previous 7 steps.
pub(super) fn c1(values: &[Option<f64>], least: f64) -> Result<Vec<CheckedStep>, AlarmError> {
    check_against_baseline(values, least, 0)
}

/// Runs C2, which is C1 with a baseline that ends 2 steps earlier.
pub(super) fn c2(values: &[Option<f64>], least: f64) -> Result<Vec<CheckedStep>, AlarmError> {
    check_against_baseline(values, least, GUARD)
}

fn check_against_baseline(
    values: &[Option<f64>],
    least: f64,
    guard: usize,
) -> Result<Vec<CheckedStep>, AlarmError> {
    let far = normal_quantile(1.0 - ALPHA_C1_C2);
    check_each_step(values, BASELINE + guard, |at_index, observed| {
        let Baseline { mean, deviation } = Baseline::before(values, at_index, guard, least)?;
        Some(CheckedStep { at_index, observed, expected: mean, threshold: mean + far * deviation })
    })
}

/// Runs C3, which signals when the excess over the C2 baseline, summed over this step and the
/// previous two, is above 2.
pub(super) fn c3(values: &[Option<f64>], least: f64) -> Result<Vec<CheckedStep>, AlarmError> {
    check_each_step(values, BASELINE + 2 * GUARD, |at_index, observed| {
        let Baseline { mean, deviation } = Baseline::before(values, at_index, GUARD, least)?;
        let missing = SUM_MAX - excess_before(values, at_index, least);
        // If the sum is already above the limit, any case prolongs the alarm.
        let threshold = if missing < 0.0 { 0.0 } else { mean + deviation * (1.0 + missing) };
        Some(CheckedStep { at_index, observed, expected: mean, threshold })
    })
}

/// Runs C3 with the threshold used by R's `earsC(method = "C3")`.
pub(super) fn c3_as_in_surveillance(
    values: &[Option<f64>],
    least: f64,
) -> Result<Vec<CheckedStep>, AlarmError> {
    let far = normal_quantile(1.0 - ALPHA_C3);
    check_each_step(values, BASELINE + 2 * GUARD, |at_index, observed| {
        let Baseline { mean, deviation } = Baseline::before(values, at_index, GUARD, least)?;
        let missing = far - excess_before(values, at_index, least);
        let threshold = (observed + deviation * missing).max(0.0);
        Some(CheckedStep { at_index, observed, expected: mean, threshold })
    })
}

/// Returns the total excess of the two previous steps.
fn excess_before(values: &[Option<f64>], at: usize, least: f64) -> f64 {
    let excess = |at: usize| {
        let baseline = Baseline::before(values, at, GUARD, least)?;
        Some(baseline.excess(values[at]?))
    };
    (1..=2).filter_map(|back| excess(at.checked_sub(back)?)).sum()
}

fn check_each_step(
    values: &[Option<f64>],
    needed: usize,
    check: impl Fn(usize, f64) -> Option<CheckedStep>,
) -> Result<Vec<CheckedStep>, AlarmError> {
    if values.len() <= needed {
        return Err(AlarmError::TooShort { have: values.len(), needed });
    }
    let later = values.iter().enumerate().skip(needed);
    Ok(later.filter_map(|(at, value)| check(at, (*value)?)).collect())
}
