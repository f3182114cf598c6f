//! Facilities: current and historical census, occupancy forecasts and bed status.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Time, present};

/// A page of facilities. Without `limit`, all facilities are returned.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FacilityList {
    /// The facility keys, sorted.
    pub facilities: Vec<String>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// The number of patients in each ward.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Census {
    /// The facility.
    pub facility: String,
    /// The time of the census; null if it reflects all recorded events.
    pub at: Option<Time>,
    /// Patients by ward, including empty wards.
    pub wards: BTreeMap<String, u32>,
}

/// The census at regular intervals.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CensusSeries {
    /// The facility.
    pub facility: String,
    /// One value per interval.
    pub hours: Vec<CensusAt>,
}

/// The census at one time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CensusAt {
    /// The instant.
    pub at: Option<Time>,
    /// Patients by ward.
    pub wards: BTreeMap<String, u32>,
}

/// Occupied beds in the last day, and the forecast for the next hours.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Forecast {
    /// The facility.
    pub facility: String,
    /// The ward; null: all of them.
    pub ward: Option<String>,
    /// Number of beds.
    pub beds: usize,
    /// The number of patients at each hour of the last day. The last entry is the current time.
    pub taken: Vec<Taken>,
    /// The forecast for each of the next hours; empty if there is too little history.
    pub expected: Vec<Expected>,
    /// Number of weeks that the forecast is based on.
    pub weeks: usize,
    /// Number of weeks required for a forecast.
    pub weeks_needed: usize,
}

/// The number of patients at one time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Taken {
    /// The instant.
    pub at: Time,
    /// The number of patients.
    pub patients: u32,
}

/// The preferred name for [`Taken`].
pub type Occupancy = Taken;

/// The forecast for one time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Expected {
    /// The instant.
    pub at: Time,
    /// The lowest forecast, based on the past week with the most departures.
    pub least: u32,
    /// The median value.
    pub likely: u32,
    /// The highest forecast, based on the past week with the most arrivals.
    pub most: u32,
}

/// All known beds with their patients.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedBoard {
    /// The facility.
    pub facility: String,
    /// The beds.
    pub beds: Vec<Bed>,
    /// Beds with more than one patient.
    pub conflicts: Vec<BedConflict>,
    /// Patients without a bed, by ward.
    pub without_bed: BTreeMap<String, Vec<Occupant>>,
}

/// A bed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bed {
    /// The ward.
    pub ward: String,
    /// The room; may be empty.
    pub room: String,
    /// The bed.
    pub bed: String,
    /// The state of the bed.
    #[schemars(extend("enum" = [
        "occupied", "conflict", "ready", "reserved", "dirty", "cleaning", "blocked", "closed"
    ]))]
    pub state: String,
    /// The patient. This and the following fields are absent if the caller may not see the patient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patient: Option<String>,
    /// The record that the patient's record was merged into.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged_into: Option<String>,
    /// The encounter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encounter: Option<String>,
    /// When the patient was placed in the bed; null if unknown.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub since: Option<Option<Time>>,
    /// The patients for whom the bed is reserved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_for: Option<Vec<Occupant>>,
}

/// A patient in a bed or ward; empty if the caller may not see the patient.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Occupant {
    /// The patient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patient: Option<String>,
    /// The record that the patient's record was merged into.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged_into: Option<String>,
    /// The encounter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encounter: Option<String>,
    /// When the patient arrived at this location; null if unknown.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub since: Option<Option<Time>>,
}

/// A bed with more than one patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedConflict {
    /// The ward.
    pub ward: String,
    /// The room; may be empty.
    pub room: String,
    /// The bed.
    pub bed: String,
    /// The patients assigned to the bed.
    pub patients: Vec<Occupant>,
}

/// Sets the state of a bed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedRequest {
    /// The ward.
    pub ward: String,
    /// The room, if it is needed to identify the bed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room: Option<String>,
    /// The bed.
    pub bed: String,
    /// The new state of the bed.
    #[schemars(extend("enum" = ["ready", "reserved", "dirty", "cleaning", "blocked", "closed"]))]
    pub status: String,
}

/// The state of a bed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BedSet {
    /// The facility.
    pub facility: String,
    /// The ward.
    pub ward: String,
    /// The room; may be empty.
    pub room: String,
    /// The bed.
    pub bed: String,
    /// The state of the bed.
    #[schemars(extend("enum" = ["ready", "reserved", "dirty", "cleaning", "blocked", "closed"]))]
    pub status: String,
    /// When the state took effect.
    pub at: Time,
}
