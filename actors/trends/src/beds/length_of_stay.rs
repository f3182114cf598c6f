//! The length-of-stay distribution of a ward, estimated from completed and ongoing stays (Kaplan
//! and Meier, 1958).

use super::{Stay, hours_between};

/// Once fewer stays than this remain at risk, the longest stays are pooled into a single discharge
/// rate.
const AT_RISK_MIN: f64 = 5.0;

/// The survival function: the fraction of stays that last at least a given time.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct LengthOfStay {
    /// The surviving fraction, indexed by hours. The first element is 1.
    left: Vec<f64>,
    /// The hourly discharge rate of the longest stays.
    leaving: f64,
}

impl LengthOfStay {
    pub(super) fn learn(stays: &[Stay], now: i64) -> Self {
        let length = |stay: &Stay| hours_between(stay.from, stay.until.unwrap_or(now));
        let longest = stays.iter().map(length).max().unwrap_or(0);
        let (mut ended, mut going) = (vec![0.0; longest + 1], vec![0.0; longest + 1]);
        for stay in stays {
            let counts = if stay.until.is_some() { &mut ended } else { &mut going };
            if let Some(count) = counts.get_mut(length(stay)) {
                *count += 1.0;
            }
        }
        let mut at_risk: f64 = stays.len() as f64;
        let mut left = vec![1.0];
        let mut share = 1.0;
        let mut places = ended.iter().zip(&going);
        for (ended, going) in places.by_ref() {
            if at_risk < AT_RISK_MIN {
                break;
            }
            share *= 1.0 - ended / at_risk;
            at_risk -= ended + going;
            left.push(share);
        }
        // Use one pooled discharge rate for the few longest stays, or the overall rate if none of
        // them has ended.
        let pace = |counts: &[f64], hours: f64| counts.iter().sum::<f64>() / hours.max(1.0);
        let from = left.len().saturating_sub(1);
        let beyond: f64 = stays.iter().map(|stay| length(stay).saturating_sub(from) as f64).sum();
        let all: f64 = stays.iter().map(|stay| length(stay).max(1) as f64).sum();
        let of_longest = pace(ended.get(from..).unwrap_or_default(), beyond);
        let leaving = if of_longest > 0.0 { of_longest } else { pace(&ended, all) };
        Self { left, leaving: leaving.clamp(1e-6, 1.0) }
    }

    /// Returns the fraction of patients still in the ward after `hours` hours.
    pub(super) fn survival(&self, hours: usize) -> f64 {
        let last = self.left.len() - 1;
        let known = self.left.get(hours.min(last)).copied().unwrap_or(0.0);
        known * self.tail_survival(hours.saturating_sub(last))
    }

    /// Returns the fraction of the longest stays that continue for another `hours` hours.
    fn tail_survival(&self, hours: usize) -> f64 {
        (1.0 - self.leaving).powi(i32::try_from(hours).unwrap_or(i32::MAX))
    }

    /// Returns the probability that a patient who has been in the ward for `been` hours remains for
    /// another `more` hours.
    pub(super) fn conditional_survival(&self, been: usize, more: usize) -> f64 {
        let until_now = self.survival(been);
        if until_now > 0.0 {
            (self.survival(been.saturating_add(more)) / until_now).clamp(0.0, 1.0)
        } else {
            // No earlier stay has lasted this long, so use the discharge rate of the longest stays.
            self.tail_survival(more)
        }
    }
}
