//! Call lists for alert escalation, and the alert load of wards.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Number, Time};

/// The call lists of a facility.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallLists {
    /// The facility.
    pub facility: String,
    /// One list for each ward that has its own.
    pub lists: Vec<CallList>,
    /// Whether a paging system is configured on this node.
    pub has_pager: bool,
}

/// The people to call about a ward's unanswered alerts.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallList {
    /// The ward; null for the default list, which applies to wards without their own.
    pub ward: Option<String>,
    /// The steps, in time order.
    pub steps: Vec<CallStep>,
    /// The user who last changed the list.
    pub changed_by: String,
    /// When the list last changed.
    pub changed_at: Time,
}

/// A step of a call list.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallStep {
    /// The delay in minutes after a critical alert is raised; 0 for the first step. For a warning,
    /// the delay is six times as long.
    pub after_minutes: u32,
    /// The recipient: a name or a role.
    pub whom: String,
    /// The channel: the screens that display alerts, or the site's paging system.
    #[schemars(extend("enum" = ["screen", "pager"]))]
    pub way: String,
}

/// The new call list.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CallListRequest {
    /// The ward. Omit it to set the default list, which applies to wards without their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ward: Option<String>,
    /// The steps, in time order. An empty array removes the list.
    pub steps: Vec<CallStep>,
}

/// The alert load of wards.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AlertLoad {
    /// The start of the first day (UTC), which is six days before the last day.
    pub from: Time,
    /// The end of the period, which is the current time.
    pub to: Time,
    /// Each ward that had an alert or a patient.
    pub wards: Vec<WardLoad>,
}

/// The alert load of a ward.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WardLoad {
    /// The facility.
    pub facility: String,
    /// The ward.
    pub ward: String,
    /// The number of alerts raised.
    pub alerts: u64,
    /// The number of alerts that were acknowledged, muted or resolved within 5 minutes.
    pub answered: u64,
    /// `answered` as a percentage; null if there were no alerts.
    pub answered_percent: Option<u64>,
    /// The total number of occupied bed days.
    pub bed_days: Number,
    /// Alerts per occupied bed day; null if the ward was empty.
    pub per_bed_day: Option<Number>,
}
