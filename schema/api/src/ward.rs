//! The ward overview: patients by urgency, with their NEWS2 trend over the last day.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Number, Time};

/// The patients of a ward.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Ward {
    /// The facility.
    pub facility: String,
    /// The ward.
    pub ward: String,
    /// The time of the view.
    pub at: Time,
    /// Number of patients.
    pub total: usize,
    /// Number of patients with a high NEWS2.
    pub high: usize,
    /// Number of patients whose observations are due.
    pub late: usize,
    /// A page of patients, in the requested order.
    pub patients: Vec<WardPatient>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A patient in a ward.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WardPatient {
    /// The key of the record.
    pub patient: String,
    /// The room; may be empty.
    pub room: String,
    /// The bed; may be empty.
    pub bed: String,
    /// When the encounter started.
    pub admitted_at: Option<Time>,
    /// The time of the latest value.
    pub observed_at: Option<Time>,
    /// When the next observations are due according to NEWS2; null if NEWS2 does not apply.
    pub due_at: Option<Time>,
    /// Whether the next observations are due.
    pub late: bool,
    /// NEWS2; null if none of its inputs was measured, or it does not apply.
    pub news2: Option<WardScore>,
    /// Whether the person is too young for NEWS2.
    pub child: bool,
    /// Open alerts.
    pub open_alerts: u64,
    /// Open alerts that have not been acknowledged.
    pub unanswered_alerts: u64,
    /// When the oldest unacknowledged alert was raised.
    pub unanswered_since: Option<Time>,
}

/// NEWS2 of a patient in a ward.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WardScore {
    /// The lowest possible score, whatever the values of the missing inputs.
    pub minimum: Number,
    /// The highest possible score.
    pub maximum: Number,
    /// The risk band of the minimum.
    pub band: String,
    /// The time that the score refers to.
    pub as_of: Time,
    /// The most recent different score within the last day; null if there was none.
    pub before: Option<u64>,
    /// The hour since which the score has been unchanged; null if there is no earlier data.
    pub same_since: Option<Time>,
    /// The last score of each hour, oldest first. Hours without a score are omitted.
    pub hours: Vec<HourScore>,
    /// The components that contribute points, highest first.
    pub scoring: Vec<Scoring>,
    /// The components without a recent value.
    pub missing: Vec<String>,
}

/// The NEWS2 result of one hour.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HourScore {
    /// The start of the hour.
    pub at: Time,
    /// The lowest possible score.
    pub minimum: u64,
}

/// A NEWS2 component that contributes points.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Scoring {
    /// The name of the component.
    pub parameter: String,
    /// The number of points.
    pub points: i32,
    /// The measure.
    pub measure: String,
    /// The measured value.
    pub value: Number,
    /// The unit of the value (UCUM).
    pub unit: String,
}
