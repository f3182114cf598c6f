//! Every score of a patient with the exact inputs, their ages and origins.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::alert::Alert;
use crate::value::{Number, Time};

/// The scores of a patient with their inputs.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Explanations {
    /// The patient.
    pub patient: String,
    /// One explanation for each model that has a result.
    pub explanations: Vec<Explanation>,
}

/// The result of a risk model with its inputs.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Explanation {
    /// The name of the model, for example `news2`.
    pub model: String,
    /// The version of the model's tables and rules.
    pub model_version: u16,
    /// The time that the result refers to.
    pub as_of: Time,
    /// The lowest possible score, whatever the values of the missing inputs.
    pub minimum: Number,
    /// The highest possible score.
    pub maximum: Number,
    /// Whether all inputs are available.
    pub complete: bool,
    /// The risk band of the minimum.
    pub band: String,
    /// The components of the score.
    pub parts: Vec<Part>,
    /// False if this version of the model is not available; otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replayed: Option<bool>,
    /// The alert that the result raised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alert: Option<Alert>,
}

/// A component of a score.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Part {
    /// The name of the component, for example `respiration-rate`.
    pub parameter: String,
    /// The points; null when there are none.
    pub points: Option<i32>,
    /// The values that were used, or that were too old.
    pub inputs: Vec<Input>,
    /// The reason why there are no points.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["absent", "stale", null]))]
    pub missing: Option<String>,
}

/// An input value of a score.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Input {
    /// The measure, for example `heart-rate`.
    pub measure: String,
    /// The value.
    pub value: Number,
    /// The canonical unit of the measure (UCUM).
    pub unit: String,
    /// The time of the value.
    pub observed_at: Time,
    /// The id of the observation.
    pub observation: String,
    /// The age of the value. This and the following fields are absent if the value is no longer
    /// retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_seconds: Option<i64>,
    /// Whether the value is dated in the future.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub future_dated: Option<bool>,
    /// The sending system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// SHA-256 of the source message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The position of the value in that message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// The merged record that the value came from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contributed_by: Option<String>,
}
