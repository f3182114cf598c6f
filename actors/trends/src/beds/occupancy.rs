//! The probability distribution of a ward's occupancy: current patients, each with an individual
//! probability of remaining, plus a Poisson number of new arrivals.

/// The Poisson tail is truncated below this relative probability.
const TAIL_CUTOFF: f64 = 1e-12;

/// The probability of each patient count, indexed from zero.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct OccupancyDistribution(Vec<f64>);

/// Computes Poisson probabilities outwards from the mode, so that the starting term cannot
/// underflow.
fn poisson(mean: f64) -> Vec<f64> {
    let mut above = vec![1.0];
    let most_likely = mean.max(0.0).floor();
    let mut number = most_likely;
    while let Some(last) = above.last().copied().filter(|last| *last > TAIL_CUTOFF) {
        number += 1.0;
        above.push(last * mean / number);
    }
    let mut below = Vec::new();
    let (mut number, mut last) = (most_likely, 1.0);
    while number > 0.0 {
        last *= number / mean;
        below.push(last);
        number -= 1.0;
    }
    let all: f64 = above.iter().chain(&below).sum();
    below.into_iter().rev().chain(above).map(|chance| chance / all).collect()
}

impl OccupancyDistribution {
    pub(super) fn of(staying: impl Iterator<Item = f64>, newcomers: f64) -> Self {
        let mut all = poisson(newcomers);
        for stays in staying {
            all.push(0.0);
            for number in (1..all.len()).rev() {
                all[number] = all[number] * (1.0 - stays) + all[number - 1] * stays;
            }
            all[0] *= 1.0 - stays;
        }
        Self(all)
    }

    fn numbered(&self) -> impl Iterator<Item = (f64, f64)> {
        self.0.iter().enumerate().map(|(number, chance)| (number as f64, *chance))
    }

    pub(super) fn mean(&self) -> f64 {
        self.numbered().map(|(number, chance)| number * chance).sum()
    }

    /// Returns the probability that there are more than `beds` patients.
    pub(super) fn probability_above(&self, beds: u32) -> f64 {
        let more = self.numbered().filter(|(number, _)| *number > f64::from(beds));
        // An empty sum is -0.0; adding 0.0 makes it positive zero.
        (more.map(|(_, chance)| chance).sum::<f64>() + 0.0).clamp(0.0, 1.0)
    }

    /// Returns the expected number of patients in excess of `beds`.
    pub(super) fn expected_excess(&self, beds: u32) -> f64 {
        self.numbered().map(|(number, chance)| (number - f64::from(beds)).max(0.0) * chance).sum()
    }

    /// Returns the equal-tailed interval with the coverage probability `within`.
    pub(super) fn interval(&self, within: f64) -> (u32, u32) {
        let outside = (1.0 - within) / 2.0;
        (self.quantile(outside), self.quantile(1.0 - outside))
    }

    fn quantile(&self, share: f64) -> u32 {
        let mut sum = 0.0;
        let reached = self.0.iter().position(|chance| {
            sum += chance;
            sum >= share
        });
        u32::try_from(reached.unwrap_or(self.0.len())).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_near(found: f64, expected: f64) -> bool {
        (found - expected).abs() < 1e-9
    }

    #[test]
    fn probabilities_match_closed_form_results() {
        // Binomial with n = 4 and p = 0.5.
        let four = OccupancyDistribution::of([0.5; 4].into_iter(), 0.0);
        assert!(is_near(four.0[2], 0.375) && is_near(four.mean(), 2.0));
        assert!(
            is_near(four.probability_above(2), 0.3125) && is_near(four.expected_excess(2), 0.375)
        );
        assert_eq!(four.interval(0.8), (1, 3));
        // Poisson with a mean of 3: P(0) = exp(-3).
        let three = OccupancyDistribution::of(std::iter::empty(), 3.0);
        assert!(is_near(three.0[0], (-3.0_f64).exp()) && is_near(three.mean(), 3.0));
        // A mean so large that exp(-mean) underflows.
        let many = OccupancyDistribution::of([1.0; 10].into_iter(), 2_000.0);
        assert!((many.mean() - 2_010.0).abs() < 1e-6);
    }
}
