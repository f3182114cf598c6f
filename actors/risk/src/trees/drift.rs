//! Model drift detection. Compares binned distributions of current patients with the training
//! population, and observed outcomes with predicted outcomes.

use schema_types::ids::MessageDigest;

use super::arithmetic::logarithm;
use super::limits::DRIFT_ROWS_MIN;
use super::{Model, Prediction};

/// The count added to each bin, so that an empty bin does not make the index infinite.
const SMOOTHING: f64 = 0.5;
/// Probabilities are summed as integer millionths, so that totals across nodes do not depend on the
/// order of addition.
const MILLION: f64 = 1_000_000.0;

/// A histogram of values.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Distribution {
    /// The bin edges in ascending order. A value equal to an edge belongs to the bin that ends at
    /// that edge.
    pub(super) edges: Vec<f64>,
    /// The count of missing values, followed by the count for each bin.
    pub(super) counts: Vec<u64>,
}

impl Distribution {
    fn bin_index(&self, value: Option<f64>) -> usize {
        let known = value.filter(|value| value.is_finite());
        known.map_or(0, |value| 1 + self.edges.partition_point(|edge| *edge < value))
    }

    /// Population stability index: the sum of (now - then) * ln(now / then) over the bins.
    fn stability(&self, counts: &[u64]) -> Option<f64> {
        let (then, now) = (shares(&self.counts)?, shares(counts)?);
        let parts = then.iter().zip(&now);
        Some(parts.fold(0.0, |sum, (then, now)| sum + (now - then) * logarithm(now / then)))
    }
}

fn shares(counts: &[u64]) -> Option<Vec<f64>> {
    let total = counts.iter().fold(0_u64, |sum, count| sum.saturating_add(*count));
    let smoothed = counts.iter().map(|count| *count as f64 + SMOOTHING);
    let whole = total as f64 + SMOOTHING * counts.len() as f64;
    (total >= DRIFT_ROWS_MIN).then(|| smoothed.map(|count| count / whole).collect())
}

/// Counts of a model's inputs and outputs over one period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tally {
    model: MessageDigest,
    features: Vec<Vec<u64>>,
    output: Vec<u64>,
    outcomes: Outcomes,
}

/// Totals for predictions whose outcome is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Outcomes {
    /// The number of predictions with a known outcome.
    pub known: u64,
    /// The number of predictions for which the outcome occurred.
    pub happened: u64,
    /// The expected number of outcomes: the sum of the calibrated probabilities, in millionths.
    pub foretold_millionths: u64,
}

impl Tally {
    /// Creates an empty tally.
    #[must_use]
    pub fn new(model: &Model) -> Self {
        let features = model.expected.iter().map(|expected| vec![0; expected.counts.len()]);
        let output = vec![0; model.output.counts.len()];
        Self {
            model: model.fingerprint,
            features: features.collect(),
            output,
            outcomes: Outcomes::default(),
        }
    }

    /// Records one prediction and its inputs. Training sampled each encounter once per hour, so
    /// callers should also record one prediction per hour. Otherwise patients with many values are
    /// overweighted.
    pub fn add(&mut self, model: &Model, values: &[Option<f64>], prediction: &Prediction) {
        let expected = model.expected.iter().zip(&mut self.features);
        for (place, (expected, counts)) in expected.enumerate() {
            let value = values.get(place).copied().flatten();
            increase(counts, expected.bin_index(value));
        }
        increase(&mut self.output, model.output.bin_index(Some(prediction.margin)));
    }

    /// Records the outcome of a prediction after its prediction horizon has passed.
    pub fn record_outcome(&mut self, calibrated: f64, has_happened: bool) {
        let outcomes = &mut self.outcomes;
        outcomes.known = outcomes.known.saturating_add(1);
        outcomes.happened = outcomes.happened.saturating_add(u64::from(has_happened));
        let foretold = millionths(calibrated);
        outcomes.foretold_millionths = outcomes.foretold_millionths.saturating_add(foretold);
    }

    /// Adds the counts from another period or node. Returns `false` and adds nothing if they belong
    /// to a different model.
    #[must_use]
    pub fn merge(&mut self, other: &Self) -> bool {
        if self.model != other.model {
            return false;
        }
        for (counts, others) in self.features.iter_mut().zip(&other.features) {
            add_all(counts, others);
        }
        add_all(&mut self.output, &other.output);
        let (ours, theirs) = (&mut self.outcomes, &other.outcomes);
        ours.known = ours.known.saturating_add(theirs.known);
        ours.happened = ours.happened.saturating_add(theirs.happened);
        ours.foretold_millionths =
            ours.foretold_millionths.saturating_add(theirs.foretold_millionths);
        true
    }

    /// Returns the number of recorded predictions.
    #[must_use]
    pub fn predictions(&self) -> u64 {
        self.output.iter().fold(0, |sum, count| sum.saturating_add(*count))
    }
}

fn increase(counts: &mut [u64], place: usize) {
    if let Some(count) = counts.get_mut(place) {
        *count = count.saturating_add(1);
    }
}

fn add_all(counts: &mut [u64], others: &[u64]) {
    for (count, other) in counts.iter_mut().zip(others) {
        *count = count.saturating_add(*other);
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "within 0 and 1e6")]
fn millionths(probability: f64) -> u64 {
    (probability.clamp(0.0, 1.0) * MILLION + 0.5) as u64
}

/// The drift of current data from the training data.
#[derive(Debug, Clone, PartialEq)]
pub struct Drift {
    /// Stability index of each feature, in the order of [`Model::features`]: 0 is unchanged; see
    /// [`super::limits::DRIFT_WATCH`] and [`super::limits::DRIFT_CHANGED`]. `None` while either
    /// side has fewer than [`super::limits::DRIFT_ROWS_MIN`] rows.
    pub features: Vec<Option<f64>>,
    /// The stability index of the model's output.
    pub output: Option<f64>,
    /// Calibration in the large: the ratio of observed to expected outcomes. A value above 1 means
    /// that the model underestimates risk. `None` until an outcome is known.
    pub happened_per_foretold: Option<f64>,
    /// The totals from which the ratio is computed.
    pub outcomes: Outcomes,
}

/// Compares a tally with the model's training distributions. Returns `None` if the tally belongs to
/// a different model.
#[must_use]
pub fn drift(model: &Model, tally: &Tally) -> Option<Drift> {
    if tally.model != model.fingerprint {
        return None;
    }
    let features = model.expected.iter().zip(&tally.features);
    let outcomes = tally.outcomes;
    let foretold = outcomes.foretold_millionths as f64 / MILLION;
    Some(Drift {
        features: features.map(|(expected, counts)| expected.stability(counts)).collect(),
        output: model.output.stability(&tally.output),
        happened_per_foretold: (foretold > 0.0).then(|| outcomes.happened as f64 / foretold),
        outcomes,
    })
}
