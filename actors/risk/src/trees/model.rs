//! The in-memory model and its predictions.

use schema_types::ids::MessageDigest;
use schema_types::measure::Measure;
use schema_types::score::ScoreModel;

use super::arithmetic::sigmoid;
use super::calibration::Calibration;
use super::drift::Distribution;
use super::{Feature, ModelFileError, file};
use crate::{Person, depends_on};

/// The permitted use of a model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// Shadow mode: predictions are computed and evaluated, but not shown to the treating
    /// clinicians.
    Trial,
    /// The model outperformed NEWS2 alone on held-out patients.
    Usable,
}

/// Boosted trees with their inputs, calibration and expected distributions.
#[derive(Debug, Clone, PartialEq)]
pub struct Model {
    pub(super) fingerprint: MessageDigest,
    pub(super) name: String,
    pub(super) status: Status,
    pub(super) within_hours: u32,
    pub(super) outcome: String,
    pub(super) years_min: u32,
    pub(super) rows: u64,
    pub(super) events: u64,
    pub(super) features: Vec<Feature>,
    /// The training distribution of each feature.
    pub(super) expected: Vec<Distribution>,
    pub(super) output: Distribution,
    pub(super) calibration: Calibration,
    pub(super) trees: Vec<Tree>,
}

/// A model's prediction for one patient at one point in time.
#[derive(Debug, Clone, PartialEq)]
pub struct Prediction {
    /// The sum of the tree outputs, in log-odds.
    pub margin: f64,
    /// The uncalibrated probability.
    pub probability: f64,
    /// The calibrated probability: the outcome rate among held-out patients with a similar margin.
    /// This is the value to display.
    pub calibrated: f64,
    /// The contribution of each feature to the margin, in the order of [`Model::features`]. It
    /// explains the model's output, not the patient's condition.
    pub contributions: Vec<f64>,
}

impl Model {
    /// Parses a model file. See `file.rs` for the format.
    ///
    /// # Errors
    /// Returns [`ModelFileError`], with the line number, if the file is not a complete, valid
    /// model.
    pub fn read(bytes: &[u8]) -> Result<Self, ModelFileError> {
        file::read(bytes)
    }

    /// Returns the features, in the order in which [`Model::predict`] expects their values.
    #[must_use]
    pub fn features(&self) -> &[Feature] {
        &self.features
    }

    /// Returns the measures that the model reads. Other measures cannot affect its predictions.
    #[must_use]
    pub fn depends_on(&self) -> Vec<Measure> {
        let mut measures: Vec<Measure> = Vec::new();
        for feature in &self.features {
            match feature {
                Feature::Years => {}
                Feature::News2 => measures.extend(depends_on(ScoreModel::News2)),
                Feature::Of { measure, .. } => measures.push(*measure),
            }
        }
        measures.sort_unstable();
        measures.dedup();
        measures
    }

    /// Returns the SHA-256 digest of the file, which results record as the model version.
    #[must_use]
    pub const fn fingerprint(&self) -> MessageDigest {
        self.fingerprint
    }

    /// Returns the model's name, which is a single word.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the permitted use of the model.
    #[must_use]
    pub const fn status(&self) -> Status {
        self.status
    }

    /// Returns a description of the predicted outcome.
    #[must_use]
    pub fn outcome(&self) -> &str {
        &self.outcome
    }

    /// Returns the prediction horizon, in hours.
    #[must_use]
    pub const fn within_hours(&self) -> u32 {
        self.within_hours
    }

    /// Returns the number of training rows. Each row is one point in time in an encounter.
    #[must_use]
    pub const fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns the number of training rows that were followed by the outcome.
    #[must_use]
    pub const fn events(&self) -> u64 {
        self.events
    }

    /// Returns whether the model was trained on people of this age. A person of unknown age is
    /// treated as an adult.
    #[must_use]
    pub fn is_for(&self, person: &Person) -> bool {
        person.age_years.is_none_or(|age| age >= self.years_min)
    }

    /// Computes a prediction. If a value is missing, not finite or beyond the end of `values`, each
    /// split sends it to the branch for missing values.
    #[must_use]
    pub fn predict(&self, values: &[Option<f64>]) -> Prediction {
        let mut contributions = vec![0.0; self.features.len()];
        // Sum the trees in a fixed order, because floating-point addition is not associative.
        let margin = self
            .trees
            .iter()
            .fold(0.0, |margin, tree| margin + tree.leaf(values, &mut contributions));
        Prediction {
            margin,
            probability: sigmoid(margin),
            calibrated: self.calibration.probability(margin),
            contributions,
        }
    }
}

/// A decision tree. The root is the first node, and every node precedes its children.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Tree {
    pub(super) nodes: Vec<Node>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Node {
    /// The mean margin of the training rows that reached this node.
    pub(super) mean: f64,
    /// `None` for a leaf.
    pub(super) split: Option<Split>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Split {
    pub(super) feature: usize,
    /// Values less than or equal to the threshold go left.
    pub(super) threshold: f64,
    pub(super) is_missing_left: bool,
    pub(super) left: usize,
    pub(super) right: usize,
}

impl Split {
    fn next(&self, values: &[Option<f64>]) -> usize {
        let value = values.get(self.feature).copied().flatten().filter(|value| value.is_finite());
        let is_left = value.map_or(self.is_missing_left, |value| value <= self.threshold);
        if is_left { self.left } else { self.right }
    }
}

impl Tree {
    /// Returns the margin of the leaf that `values` reach, and adds the effect of each split on the
    /// path to `contributions`.
    fn leaf(&self, values: &[Option<f64>], contributions: &mut [f64]) -> f64 {
        let mut node = &self.nodes[0];
        while let Some(split) = &node.split {
            let next = &self.nodes[split.next(values)];
            contributions[split.feature] += next.mean - node.mean;
            node = next;
        }
        node.mean
    }
}
