//! Clinical scores that are calculated on request for an encounter, a discharge or a diagnosis.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A patient's scores, calculated from the patient record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedsideScores {
    /// The patient.
    pub patient: String,
    /// The time that the scores refer to.
    pub as_of: Time,
    /// All scores, including those that do not apply to this patient.
    pub scores: Vec<BedsideScore>,
}

/// A score, calculated from the available inputs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedsideScore {
    /// The id of the score, for example `sofa`.
    pub id: String,
    /// The display name.
    pub title: String,
    /// The version of the scoring tables and rules.
    pub version: u16,
    /// The publication that defines the scoring tables.
    pub source: String,
    /// The lowest possible total given the missing inputs; null if the score does not apply to this
    /// patient.
    pub minimum: Option<i32>,
    /// The highest possible total.
    pub maximum: Option<i32>,
    /// A short label for the band that contains the minimum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub band: Option<String>,
    /// The outcomes observed in patients in that band, if published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meaning: Option<String>,
    /// The components of the score.
    pub parts: Vec<BedsidePart>,
    /// Inputs that could still change the total, each with the reason why it was not used.
    pub missing: Vec<BedsideMissing>,
    /// The reason why the score does not apply to this patient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_applicable: Option<String>,
}

/// A component of a score.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedsidePart {
    /// The name of the component, for example `platelets`.
    pub name: String,
    /// The lowest possible points; null for a value that is used in a formula.
    pub minimum: Option<i32>,
    /// The highest possible points.
    pub maximum: Option<i32>,
    /// The input values of the component, with units.
    pub shown: String,
}

/// An input that was not used.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedsideMissing {
    /// The name of the input.
    pub input: String,
    /// The reason why the input was not used.
    #[schemars(extend("enum" = ["absent", "stale", "implausible"]))]
    pub why: String,
}
