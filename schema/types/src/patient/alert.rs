//! Alert types: conditions, status, notification history and muting. The logic that decides when to
//! notify is elsewhere.

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::clinical::Location;
use crate::ids::{AlertId, EntityId, ObservationId, PrincipalId};
use crate::measure::Measure;
use crate::phi::Phi;
use crate::score::ScoreModel;
use crate::serial::is_default;
use crate::time::Timestamp;

/// How urgent an alert is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    /// Needs attention within an hour.
    Warning,
    /// Needs immediate attention.
    Critical,
}

/// The condition that an alert reports. At most one pager notification per condition is active.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AlertCondition {
    /// A risk score reached its threshold.
    Score(ScoreModel),
    /// A laboratory value or vital sign is critical by itself.
    CriticalValue(Measure),
    /// A device associated with the patient stopped sending data.
    DeviceSilent(EntityId),
    /// The sender flagged a result as critical, and Medulla has no limit for it. Contains the
    /// result's code.
    FlaggedResult(String),
    /// An expected remote monitoring result was not received. Contains its label.
    OverdueResult(String),
    /// Values are outside a patient-specific limit.
    PersonalLimit(Measure),
}

/// The lifecycle status of an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertStatus {
    /// Raised and not yet acknowledged.
    Active,
    /// Not acknowledged in time; more people were notified.
    Escalated,
    /// Acknowledged by a user.
    Acknowledged,
    /// Resolved.
    Resolved,
}

/// One alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Unique within the patient.
    pub id: AlertId,
    /// The condition that the alert reports.
    pub condition: AlertCondition,
    /// How urgent it is.
    pub severity: Severity,
    /// The lifecycle status.
    pub status: AlertStatus,
    /// The clinical time of the triggering value.
    pub observed_at: Timestamp,
    /// When Medulla raised the alert.
    pub raised_at: Timestamp,
    /// When it last changed.
    pub changed_at: Timestamp,
    /// How often it was escalated.
    pub escalations: u32,
    /// The number of further triggers that were added to the alert without paging anyone again.
    pub suppressed: u32,
    /// How many results in a row were below the threshold (hysteresis).
    pub calm_results: u32,
    /// The user who acknowledged the alert.
    pub acknowledged_by: Option<PrincipalId>,
    /// Whether the triggering value was dated in the future.
    pub future_dated: bool,
    /// The triggering value: a score's lowest possible total, or a measured value.
    pub trigger: Decimal,
    /// The observation that triggered it.
    pub observation: Option<ObservationId>,
    /// When the user in `acknowledged_by` acknowledged the alert.
    #[serde(default, skip_serializing_if = "is_default")]
    pub acknowledged_at: Option<Timestamp>,
    /// When a user first responded by acknowledging, muting or resolving the alert.
    #[serde(default, skip_serializing_if = "is_default")]
    pub answered_at: Option<Timestamp>,
    /// Where the patient was when it was raised.
    #[serde(default, skip_serializing_if = "is_default")]
    pub raised_in: Option<Location>,
    /// The reason for and duration of muting, if the alert is muted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub muted: Option<Mute>,
    /// The ward's escalation list: the recipients to notify, in order. Empty if the ward has none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub call_list: Vec<CallStep>,
    /// The most recent notifications, oldest first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub calls: Vec<Call>,
}

impl Alert {
    /// Returns whether the alert is open and muted.
    #[must_use]
    pub fn is_muted(&self) -> bool {
        self.muted.is_some() && self.status != AlertStatus::Resolved
    }

    /// Returns the status as a label for users and applications.
    #[must_use]
    pub fn standing(&self) -> &'static str {
        match self.status {
            AlertStatus::Resolved => "resolved",
            AlertStatus::Active | AlertStatus::Escalated | AlertStatus::Acknowledged
                if self.muted.is_some() =>
            {
                "muted"
            }
            AlertStatus::Active => "active",
            AlertStatus::Escalated => "escalated",
            AlertStatus::Acknowledged => "acknowledged",
        }
    }
}

/// A temporary suppression of notifications for an alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mute {
    /// The user who muted the alert.
    pub by: PrincipalId,
    /// The free-text reason that the user gave.
    pub reason: Phi<String>,
    /// The start of the mute period.
    pub since: Timestamp,
    /// The end of the mute period, after which the alert needs a response again.
    pub until: Timestamp,
    /// The condition's value when the alert was muted. A much worse value ends the mute period
    /// early.
    pub trigger: Decimal,
}

/// A notification channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CallWay {
    /// The console and applications that subscribe to alerts.
    Screen,
    /// The site's paging system.
    Pager,
}

/// One step of a ward's escalation list: a recipient, a channel and a delay.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallStep {
    /// The minutes without a response after which this step is notified. The delay is longer for
    /// warnings.
    pub after_minutes: u32,
    /// The recipient: a name or a role.
    pub whom: String,
    /// The notification channel.
    pub way: CallWay,
}

/// The delivery status of a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallOutcome {
    /// The paging system has not accepted the notification yet.
    Waiting,
    /// The notification is displayed on screen, or the paging system accepted it.
    Delivered,
    /// The paging system did not accept the notification.
    Failed,
}

/// A person was notified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The sequence number within the alert, starting at 1.
    pub number: u32,
    /// The time of the notification.
    pub at: Timestamp,
    /// The recipient. Empty means all alert subscribers.
    pub whom: String,
    /// The notification channel.
    pub way: CallWay,
    /// The user who requested the notification, or `None` for an automatic escalation.
    pub by: Option<PrincipalId>,
    /// The delivery status.
    pub outcome: CallOutcome,
}

/// An action on an open alert other than acknowledging or resolving it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertHandling {
    /// Notifications are temporarily suppressed.
    Muted {
        /// The end of the mute period, after which the alert needs a response again.
        until: Timestamp,
        /// The reason for muting.
        reason: Phi<String>,
        /// The condition's current value.
        trigger: Decimal,
    },
    /// The alert was unmuted and needs a response again.
    Unmuted,
    /// Immediate escalation to the next step was requested.
    Called,
    /// The ward's escalation list was attached to the alert.
    Listed {
        /// The steps, ordered by delay.
        steps: Vec<CallStep>,
    },
    /// The outcome of delivering a notification to the paging system.
    Told {
        /// The sequence number of the notification.
        call: u32,
        /// Whether the paging system accepted it.
        delivered: bool,
    },
}
