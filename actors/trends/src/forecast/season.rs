//! Forecasting methods that need no fitting: seasonal naive, and the latest level plus a seasonal
//! profile.

use std::collections::VecDeque;

use crate::statistics::mean;

/// The number of cycles averaged for the seasonal profile (half a year of weeks). Fewer cycles
/// would make it noisy.
const PROFILE_CYCLES: usize = 26;

/// Predicts the value at the same position in the previous cycle.
#[derive(Debug, Clone)]
pub(crate) struct SeasonalNaive {
    /// The latest value at each position in the cycle.
    newest: Vec<Option<f64>>,
    place: usize,
    mean: f64,
    known: f64,
}

impl SeasonalNaive {
    pub(crate) fn new(period: usize) -> Self {
        Self { newest: vec![None; period], place: 0, mean: 0.0, known: 0.0 }
    }

    /// Returns the same model in its initial state.
    pub(crate) fn fresh_copy(&self) -> Self {
        Self::new(self.newest.len())
    }

    pub(crate) fn observe(&mut self, value: Option<f64>) {
        if let Some(known) = value {
            self.known += 1.0;
            self.mean += (known - self.mean) / self.known;
            self.newest[self.place] = value;
        }
        self.place = (self.place + 1) % self.newest.len();
    }

    /// Forecasts `steps` steps ahead. A position in the cycle that was never observed gets the
    /// overall mean.
    pub(crate) fn ahead(&self, steps: usize) -> f64 {
        self.newest[(self.place + steps - 1) % self.newest.len()].unwrap_or(self.mean)
    }
}

/// Predicts the latest level plus the typical offset of each position in the cycle.
#[derive(Debug, Clone)]
pub(crate) struct LevelAndProfile {
    /// The weight of the latest value in the level.
    share: f64,
    /// The values of the current, incomplete cycle.
    cycle: Vec<Option<f64>>,
    /// The most recent complete cycles, oldest first. Each value is stored as its offset from the
    /// mean of its cycle.
    past: VecDeque<Vec<Option<f64>>>,
    /// The sum and count of the values in `past` for each position in the cycle.
    sums: Vec<(f64, f64)>,
    profile: Vec<f64>,
    level: Option<f64>,
}

impl LevelAndProfile {
    pub(crate) fn new(share: f64, period: usize) -> Self {
        Self {
            share,
            cycle: Vec::with_capacity(period),
            past: VecDeque::with_capacity(PROFILE_CYCLES + 1),
            sums: vec![(0.0, 0.0); period],
            profile: vec![0.0; period],
            level: None,
        }
    }

    /// Returns the same model in its initial state.
    pub(crate) fn fresh_copy(&self) -> Self {
        Self::new(self.share, self.profile.len())
    }

    pub(crate) fn observe(&mut self, value: Option<f64>) {
        if let Some(value) = value {
            let now = value - self.profile[self.cycle.len()];
            let level = self.level.unwrap_or(now);
            self.level = Some(level + self.share * (now - level));
        }
        self.cycle.push(value);
        // The profile changes slowly, so one update per cycle is enough.
        if self.cycle.len() == self.profile.len() {
            self.update_profile();
        }
    }

    pub(crate) fn ahead(&self, steps: usize) -> f64 {
        let place = (self.cycle.len() + steps - 1) % self.profile.len();
        self.level.unwrap_or_default() + self.profile[place]
    }

    /// Updates the profile with the completed cycle. Values are taken relative to their own cycle's
    /// mean, so that a trend over weeks is not mistaken for seasonality. The level is adjusted to
    /// compensate for the change in the profile at the latest value.
    fn update_profile(&mut self) {
        let mut cycle = std::mem::take(&mut self.cycle);
        let known: Vec<f64> = cycle.iter().flatten().copied().collect();
        // Ignore a cycle unless more than half of its values are present: the mean would reflect
        // the particular days rather than the level.
        let is_sure = known.len() * 2 > cycle.len();
        let mean = mean(&known);
        for (value, (sum, count)) in cycle.iter_mut().zip(&mut self.sums) {
            *value = value.filter(|_| is_sure).map(|value| value - mean);
            if let Some(value) = value {
                *sum += *value;
                *count += 1.0;
            }
        }
        self.past.push_back(cycle);
        let oldest = if self.past.len() > PROFILE_CYCLES { self.past.pop_front() } else { None };
        for (value, (sum, count)) in oldest.iter().flatten().zip(&mut self.sums) {
            if let Some(value) = value {
                *sum -= value;
                *count -= 1.0;
            }
        }
        let before = self.profile.last().copied().unwrap_or_default();
        for (usual, (sum, count)) in self.profile.iter_mut().zip(&self.sums) {
            if *count > 0.5 {
                *usual = sum / count;
            }
        }
        let after = self.profile.last().copied().unwrap_or_default();
        self.level = self.level.map(|level| level + self.share * (before - after));
    }
}
