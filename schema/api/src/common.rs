//! Types that both patient views and alerts contain.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Number, Time};

/// A location in a hospital. Any part may be empty.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Location {
    /// The facility.
    pub facility: String,
    /// The ward.
    pub ward: String,
    /// The room.
    pub room: String,
    /// The bed.
    pub bed: String,
}

/// The result of a risk model.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Score {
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
    /// The components that lack an input.
    pub missing: Vec<MissingPart>,
    /// The patient, if the score is sent alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patient: Option<String>,
}

/// A score component that has no points.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MissingPart {
    /// The name of the component.
    pub parameter: String,
    /// The reason why it has no points.
    #[schemars(extend("enum" = ["absent", "stale"]))]
    pub missing: String,
}
