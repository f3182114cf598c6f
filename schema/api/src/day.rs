//! The daily hospital overview: past and forecast occupancy, arrivals and departures, rising
//! illnesses, and alert load per ward. It contains only counts and identifies no one.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// The daily hospital overview, computed from historical data.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HospitalDay {
    /// The last complete hour of historical data; null if there is none yet.
    pub as_of: Option<Time>,
    /// The number of patients in beds.
    pub patients: u64,
    /// Patients in beds by hour, with a forecast.
    pub beds: DayCurve,
    /// Arrivals by day, with a forecast.
    pub arrivals: DayCurve,
    /// The wards, by facility and name.
    pub wards: Vec<WardDay>,
    /// Illnesses with more cases in the last week than expected from the preceding weeks, latest
    /// first.
    pub rising: Vec<RisingIllness>,
    /// The number of diagnoses that `rising` is based on.
    pub diagnoses: u64,
}

/// A time series of counts, with a forecast.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DayCurve {
    /// Seconds between two values.
    pub step_seconds: u64,
    /// The time of the last value in `past`; for daily values, the start of that day.
    pub until: Time,
    /// The values so far, oldest first.
    pub past: Vec<u64>,
    /// The forecast for each following step; empty if there is too little history.
    pub ahead: Vec<ExpectedCount>,
    /// The reduction in forecast error on past data compared with a seasonal naive forecast, in
    /// percent; null if the forecast is the seasonal naive one or there is no forecast.
    pub better_percent: Option<f64>,
}

/// A forecast count.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ExpectedCount {
    /// The lower bound of the 80% prediction interval.
    pub low: f64,
    /// The most likely value.
    pub expected: f64,
    /// The upper bound of the 80% prediction interval.
    pub high: f64,
}

/// A ward's statistics for the last day.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WardDay {
    /// The facility.
    pub facility: String,
    /// The ward.
    pub ward: String,
    /// The current number of patients.
    pub patients: u64,
    /// The number of beds, if known.
    pub beds: Option<u64>,
    /// The number of patients who arrived.
    pub came: u64,
    /// The number of patients who left.
    pub left: u64,
    /// The number of alerts raised.
    pub alerts: u64,
    /// The number of those alerts that are still unanswered.
    pub unanswered: u64,
    /// The median response time of the answered alerts, in minutes; null if none was answered.
    pub answer_minutes: Option<u64>,
}

/// An illness with more cases than expected.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RisingIllness {
    /// The illness.
    pub illness: String,
    /// The start of the day.
    pub day: Time,
    /// The number of new patients with the illness on that day.
    pub observed: u64,
    /// The number expected from the preceding weeks.
    pub expected: f64,
    /// The threshold above which a count is reported.
    pub threshold: f64,
}
