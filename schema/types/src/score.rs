//! Risk score types: the result of a model, the exact inputs that it used and the inputs that were
//! missing.

use std::borrow::Cow;

use rust_decimal::Decimal;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ids::ObservationId;
use crate::measure::Measure;
use crate::time::Timestamp;

/// The risk models that run on live observations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ScoreModel {
    /// National Early Warning Score 2 (RCP 2017).
    News2,
    /// Modified Early Warning Score (Subbe 2001).
    Mews,
    /// Quick SOFA (Sepsis-3, 2016).
    Qsofa,
    /// Systemic inflammatory response syndrome (1992).
    Sirs,
    /// Heart rate over systolic pressure.
    ShockIndex,
    /// KDIGO acute kidney injury stage (2012).
    KdigoAki,
}

impl ScoreModel {
    /// Every model, in stable order.
    pub const ALL: &'static [Self] =
        &[Self::News2, Self::Mews, Self::Qsofa, Self::Sirs, Self::ShockIndex, Self::KdigoAki];

    /// The number of models.
    pub const COUNT: usize = Self::ALL.len();

    /// Returns the index in [`ScoreModel::ALL`]. It is not stable, so use it only for in-memory
    /// tables.
    #[must_use]
    pub const fn index(self) -> usize {
        self as usize
    }

    /// The stable number in stored data; never reused.
    #[must_use]
    pub const fn number(self) -> u16 {
        match self {
            Self::News2 => 1,
            Self::Mews => 2,
            Self::Qsofa => 3,
            Self::Sirs => 4,
            Self::ShockIndex => 5,
            Self::KdigoAki => 6,
        }
    }

    /// Returns the model with the given stable number.
    #[must_use]
    pub fn from_number(number: u16) -> Option<Self> {
        Self::ALL.iter().copied().find(|model| model.number() == number)
    }

    /// Lower-case name for JSON, queries and terminals.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::News2 => "news2",
            Self::Mews => "mews",
            Self::Qsofa => "qsofa",
            Self::Sirs => "sirs",
            Self::ShockIndex => "shock-index",
            Self::KdigoAki => "kdigo-aki",
        }
    }
}

/// The risk band of a result, as defined by its model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Band {
    /// Nothing notable.
    Normal,
    /// NEWS2 1-4.
    Low,
    /// NEWS2 below 5 with a single parameter of 3.
    LowMedium,
    /// NEWS2 5-6, MEWS 4, shock index from 0.9, AKI stage 1.
    Medium,
    /// NEWS2 from 7, MEWS from 5, positive qSOFA or SIRS, shock index from 1.0, AKI stage 2 and 3.
    High,
}

impl Band {
    /// The stable number in stored data.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::Normal => 0,
            Self::Low => 1,
            Self::LowMedium => 2,
            Self::Medium => 3,
            Self::High => 4,
        }
    }

    /// Returns the band with the given stable number.
    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        [Self::Normal, Self::Low, Self::LowMedium, Self::Medium, Self::High]
            .into_iter()
            .find(|band| band.number() == number)
    }

    /// Lower-case name with hyphens.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Normal => "normal",
            Self::Low => "low",
            Self::LowMedium => "low-medium",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}

/// One value that a model used, with its provenance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScoreInput {
    /// The measure.
    pub measure: Measure,
    /// The value as observed, in the measure's unit (before the table's rounding).
    pub value: Decimal,
    /// When it was observed.
    pub observed_at: Timestamp,
    /// The source observation.
    pub observation: ObservationId,
}

/// Why a parameter of a score has no points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Missing {
    /// No value was ever observed.
    Absent,
    /// The latest value is older than its validity period.
    Stale,
}

/// The name of a parameter: one of [`PARAMETERS`].
pub type Parameter = &'static str;

/// Deserialises a name to the matching entry of [`PARAMETERS`]. For use with
/// `#[serde(deserialize_with = ..)]`.
///
/// # Errors
/// Fails if the name is not in the list.
pub fn parameter_from_name<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Parameter, D::Error> {
    let name = Cow::<str>::deserialize(deserializer)?;
    let known = PARAMETERS.iter().copied().find(|known| *known == name);
    known.ok_or_else(|| D::Error::custom("unknown score parameter"))
}

/// The contribution of one parameter: either its points or the reason why it has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScorePart {
    /// The parameter's name in the model, for example `respiratory-rate`.
    #[serde(deserialize_with = "parameter_from_name")]
    pub parameter: Parameter,
    /// The points, if the input was usable.
    pub points: Result<i32, Missing>,
    /// The values used (or too old to use).
    pub inputs: Vec<ScoreInput>,
}

/// The result of a model at one instant. Missing inputs are not treated as zero, so an incomplete
/// result is a range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score {
    /// The model.
    pub model: ScoreModel,
    /// The version of the model's tables and rules.
    pub model_version: u16,
    /// The time at which the score applies: that of the latest observation that triggered it.
    pub as_of: Timestamp,
    /// The lowest possible total, given the missing inputs.
    pub minimum: Decimal,
    /// The highest possible total, given the missing inputs. Equal to `minimum` if the score is
    /// complete.
    pub maximum: Decimal,
    /// The band of `minimum`, so that alarms depend only on points that are certain.
    pub band: Band,
    /// Every parameter in table order.
    pub parts: Vec<ScorePart>,
}

impl Score {
    /// Whether every parameter had a usable input.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.parts.iter().all(|part| part.points.is_ok())
    }

    /// Returns the summary that is stored. `future_dated` indicates that the inputs are dated in
    /// the future.
    #[must_use]
    pub fn result(&self, future_dated: bool) -> ScoreResult {
        ScoreResult {
            model: self.model,
            model_version: self.model_version,
            as_of: self.as_of,
            minimum: self.minimum,
            maximum: self.maximum,
            band: self.band,
            complete: self.is_complete(),
            future_dated,
        }
    }
}

/// A score without its per-parameter breakdown, as stored in states and events. The breakdown is
/// recomputed on request from the stored values and the model version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScoreResult {
    /// The model.
    pub model: ScoreModel,
    /// The version of the model's tables and rules.
    pub model_version: u16,
    /// The time at which the result applies.
    pub as_of: Timestamp,
    /// The lowest possible total, given the missing inputs.
    pub minimum: Decimal,
    /// The highest possible total, given the missing inputs.
    pub maximum: Decimal,
    /// The band of `minimum`.
    pub band: Band,
    /// Whether every parameter had a usable input.
    pub complete: bool,
    /// Whether the inputs are dated in the future; such results are kept apart from present ones.
    pub future_dated: bool,
}

impl ScoreResult {
    /// Returns whether the storage encoding can represent the result: the mantissas of `minimum`
    /// and `maximum` must fit in an `i32`.
    #[must_use]
    pub fn is_storable(&self) -> bool {
        [self.minimum, self.maximum].iter().all(|total| i32::try_from(total.mantissa()).is_ok())
    }
}

/// The current result of each model: a map without allocations.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Scores([Option<ScoreResult>; ScoreModel::COUNT]);

impl Scores {
    /// The result of a model.
    #[must_use]
    pub const fn get(&self, model: &ScoreModel) -> Option<&ScoreResult> {
        self.0[model.index()].as_ref()
    }

    /// Whether there is a result of a model.
    #[must_use]
    pub const fn contains_key(&self, model: &ScoreModel) -> bool {
        self.0[model.index()].is_some()
    }

    /// Inserts a result and returns the previous result of the same model.
    pub const fn insert(&mut self, result: ScoreResult) -> Option<ScoreResult> {
        self.0[result.model.index()].replace(result)
    }

    /// Removes and returns the result of a model.
    pub const fn remove(&mut self, model: ScoreModel) -> Option<ScoreResult> {
        self.0[model.index()].take()
    }

    /// Removes all results.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// The results in the order of their models.
    pub fn values(&self) -> impl Iterator<Item = &ScoreResult> {
        self.0.iter().flatten()
    }

    /// Models and their results, in the order of the models.
    pub fn iter(&self) -> ScoresIter<'_> {
        self.0.iter().filter_map(|result| result.as_ref().map(|result| (&result.model, result)))
    }

    /// Returns the number of results.
    #[must_use]
    pub fn len(&self) -> usize {
        self.values().count()
    }

    /// Returns whether there are no results.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Option::is_none)
    }
}

/// A map-style iterator over [`Scores`].
pub type ScoresIter<'a> = std::iter::FilterMap<
    std::slice::Iter<'a, Option<ScoreResult>>,
    fn(&'a Option<ScoreResult>) -> Option<(&'a ScoreModel, &'a ScoreResult)>,
>;

impl<'a> IntoIterator for &'a Scores {
    type Item = (&'a ScoreModel, &'a ScoreResult);
    type IntoIter = ScoresIter<'a>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl std::ops::Index<&ScoreModel> for Scores {
    type Output = ScoreResult;

    /// # Panics
    /// Panics if there is no result for the model.
    fn index(&self, model: &ScoreModel) -> &ScoreResult {
        self.get(model).expect("the model should have a result")
    }
}

impl FromIterator<ScoreResult> for Scores {
    fn from_iter<T: IntoIterator<Item = ScoreResult>>(results: T) -> Self {
        let mut scores = Self::default();
        for result in results {
            scores.insert(result);
        }
        scores
    }
}

impl Serialize for Scores {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.values())
    }
}

impl<'de> Deserialize<'de> for Scores {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let results = Vec::<ScoreResult>::deserialize(deserializer)?;
        let mut scores = Self::default();
        for result in results {
            if scores.insert(result).is_some() {
                return Err(D::Error::custom("duplicate result for a score model"));
            }
        }
        Ok(scores)
    }
}

/// Every parameter name that a stored `ScorePart` may carry; the wire format refers to them by
/// position. Append only.
pub const PARAMETERS: &[&str] = &[
    "respiratory-rate",
    "oxygen-saturation",
    "supplemental-oxygen",
    "systolic-pressure",
    "heart-rate",
    "consciousness",
    "temperature",
    "altered-mentation",
    "ventilation",
    "white-cells",
    "shock-index",
    "creatinine",
    "urine-output",
];
