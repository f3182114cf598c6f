//! Clinical alerts, the actions on them and the alert event stream.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::common::{Location, Score};
use crate::error::Problem;
use crate::value::{Number, Time};

/// A condition of a patient that needs attention.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Alert {
    /// The id, unique within the patient.
    pub id: String,
    /// The patient.
    pub patient: String,
    /// A one-word name for the condition.
    pub condition: String,
    /// The details of the condition.
    pub about: Subject,
    /// The severity.
    #[schemars(extend("enum" = ["warning", "critical"]))]
    pub severity: String,
    /// The status.
    #[schemars(extend("enum" = ["active", "escalated", "acknowledged", "muted", "resolved"]))]
    pub status: String,
    /// When the alert was raised.
    pub raised_at: Time,
    /// The time of the value that triggered the alert.
    pub observed_at: Time,
    /// When the alert last changed.
    pub changed_at: Time,
    /// The number of escalations.
    pub escalations: u32,
    /// The number of times the alert was triggered again without a page being sent.
    pub suppressed: u32,
    /// The user who acknowledged the alert.
    pub acknowledged_by: Option<String>,
    /// Whether the triggering value is dated in the future.
    pub future_dated: bool,
    /// The value that triggered the alert.
    pub trigger: Number,
    /// The observation that contains the triggering value.
    pub observation: Option<String>,
    /// When the alert was acknowledged.
    #[serde(default)]
    pub acknowledged_at: Option<Time>,
    /// The patient's location when the alert was raised.
    #[serde(default)]
    pub raised_in: Option<Location>,
    /// The user who muted the alert, and the reason; null if it is not muted.
    #[serde(default)]
    pub muted: Option<Muted>,
    /// Whether the alert's ward has a call list. Without one, the alert is only displayed on
    /// screens.
    #[serde(default)]
    pub has_call_list: bool,
    /// The calls made about the alert, oldest first.
    #[serde(default)]
    pub calls: Vec<Call>,
    /// The next step if the alert is not acted on.
    #[serde(default)]
    pub next: Option<NextStep>,
}

/// The details of a muted alert, which sends no pages for a limited time.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Muted {
    /// The user who muted the alert.
    pub by: String,
    /// The reason for muting.
    pub reason: String,
    /// When the muting started.
    pub since: Time,
    /// When the muting ends. It ends earlier if the alert worsens.
    pub until: Time,
}

/// A notification about an alert, sent to screens or to the paging system.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Call {
    /// The time of the call.
    pub at: Time,
    /// The recipient from the call list; null for all users who monitor alerts.
    pub whom: Option<String>,
    /// The channel: the screens that display alerts, or the site's paging system.
    #[schemars(extend("enum" = ["screen", "pager"]))]
    pub way: String,
    /// The user who requested the call; null for an escalation.
    pub by: Option<String>,
    /// The delivery status.
    #[schemars(extend("enum" = ["waiting", "delivered", "failed"]))]
    pub outcome: String,
}

/// The next step for an alert that is not acted on.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NextStep {
    /// When the step is due.
    pub at: Time,
    /// `call`: the next person is called; `unmute`: the muting ends.
    #[schemars(extend("enum" = ["call", "unmute"]))]
    pub what: String,
    /// The recipient from the call list; null for all users who monitor alerts.
    pub whom: Option<String>,
}

/// A request to mute an alert for at most 4 hours. Specify either `until` or `minutes`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MuteRequest {
    /// When the muting ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The duration in minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub minutes: Option<u64>,
    /// The reason, at most 200 characters.
    pub reason: String,
}

/// The subject of an alert.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Subject {
    /// The kind of subject, which determines which other field is present.
    #[schemars(extend("enum" = [
        "score", "critical-value", "device-silent", "flagged-result", "overdue-result",
        "personal-limit"
    ]))]
    pub kind: String,
    /// The risk model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// The measure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measure: Option<String>,
    /// The device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
    /// The code of the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// A page of open alerts, covering at most `limit` patients.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AlertList {
    /// The alerts.
    pub alerts: Vec<Alert>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// An alert after a change.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AlertChanged {
    /// The alert; null for a duplicate request whose original response is no longer stored.
    pub alert: Option<Alert>,
    /// The patient.
    pub patient: String,
}

/// A changed result of a risk model.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ScoreChanged {
    /// The result, with its patient.
    pub score: Score,
}

/// The stream fell behind. Every open alert is sent again.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Lagged {
    /// Always true.
    pub lagged: bool,
}

/// The error that ended the stream.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WatchFailed {
    /// The error code and message.
    pub error: WatchProblem,
}

/// An error within a stream.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WatchProblem {
    /// A stable code.
    pub code: String,
    /// A description of the error.
    pub message: String,
}

impl From<Problem> for WatchProblem {
    fn from(problem: Problem) -> Self {
        Self { code: problem.code, message: problem.message }
    }
}

/// The `data` of a stream event: an alert, or the payload that the event name indicates.
#[derive(Clone, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum WatchEvent {
    /// An alert in its current state. A resolved alert is not sent again.
    Alert(Box<Alert>),
    /// A result of a risk model.
    Score(Box<ScoreChanged>),
    /// Event `lagged`.
    Lagged(Lagged),
    /// Event `error`.
    Failed(WatchFailed),
}
