//! Remote patient monitoring: expected measurements, missing measurements and patient-specific
//! limits.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Number, Time};

/// The measurements and limits that monitoring plans specify for a patient at home.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HomeMonitoring {
    /// The patient.
    pub patient: String,
    /// Whether monitoring is paused because the patient is in hospital or has died.
    pub paused: bool,
    /// The expected results, with missing results first.
    pub expected: Vec<HomeResult>,
    /// Limits that raise an alert when they are crossed.
    pub limits: Vec<HomeLimit>,
}

/// A result that is expected at regular intervals.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HomeResult {
    /// The name of the measure, or its LOINC code.
    pub result: String,
    /// The resource that requests the result, for example `CarePlan/12`.
    pub plan: String,
    /// The number of results expected per period.
    pub count: usize,
    /// The number of results received in the current period.
    pub came: usize,
    /// The start of the current or next period; null if the plan has ended.
    pub from: Option<Time>,
    /// When the results are due.
    pub until: Option<Time>,
    /// When a notification is raised if the results are still missing.
    pub told_at: Option<Time>,
    /// The time of the latest result.
    pub last_at: Option<Time>,
    /// The time since which a result has been missing, without a later result to make up for it;
    /// null if none is missing.
    pub missing_since: Option<Time>,
}

/// A patient-specific limit for a measure.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HomeLimit {
    /// The measure.
    pub measure: String,
    /// The resource that specifies the limit, for example `Goal/7`.
    pub plan: String,
    /// The comparison that determines which values cross the limit.
    #[schemars(extend("enum" = ["above", "at-least", "below", "at-most"]))]
    pub sign: String,
    /// The limit.
    pub value: Number,
    /// The unit of the limit; may be empty.
    pub unit: String,
    /// The number of consecutive values that must cross the limit.
    pub times: u8,
    /// Whether an alert for this limit is open.
    pub crossed: bool,
}
