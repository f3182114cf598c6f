//! Probability calibration: maps the summed tree outputs to an outcome rate, using a curve fitted
//! to held-out patients.

use super::arithmetic::sigmoid;

/// The calibration curve in a model file.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Calibration {
    /// A logistic curve over the log-odds (Platt 1999).
    Platt { slope: f64, intercept: f64 },
    /// Linear interpolation between points that increase in both log-odds and probability (Zadrozny
    /// and Elkan 2002). The curve is flat before the first point and after the last.
    Isotonic(Vec<(f64, f64)>),
}

impl Calibration {
    pub(super) fn probability(&self, margin: f64) -> f64 {
        let points = match self {
            Self::Platt { slope, intercept } => return sigmoid(slope * margin + intercept),
            Self::Isotonic(points) => points,
        };
        let after = points.partition_point(|(at, _)| *at <= margin);
        let before = after.checked_sub(1).and_then(|place| points.get(place));
        match (before, points.get(after)) {
            (Some((low_at, low)), Some((high_at, high))) => {
                low + (high - low) * ((margin - low_at) / (high_at - low_at))
            }
            (Some((_, only)), None) | (None, Some((_, only))) => *only,
            (None, None) => sigmoid(margin),
        }
    }
}
