//! Source systems, assigning authorities and dry runs of messages.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::timeline::TimelineItem;
use crate::value::Time;

/// A page of sources, with all authorities.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SourceList {
    /// The sources. Without `limit`, all are returned.
    pub sources: Vec<Source>,
    /// The assigning authorities with their names.
    pub authorities: Vec<Authority>,
    /// The combined traffic of all sources.
    #[serde(default)]
    pub traffic: Traffic,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A sending system.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Source {
    /// `APPLICATION|FACILITY`, as in MSH-3 and MSH-4.
    pub name: String,
    /// The application part of the name.
    pub application: String,
    /// The facility part of the name; may be empty.
    pub facility: String,
    /// When the first message was received.
    pub first_heard_at: Option<Time>,
    /// The number of minutes by which the first message's timestamp was ahead of the time of
    /// receipt (negative if behind). Set only if the difference suggests another time zone.
    pub clock_ahead_minutes: Option<i64>,
    /// The number of changes to the profile; 0 if it was never set.
    pub revision: u64,
    /// When the profile last changed.
    pub changed_at: Option<Time>,
    /// The user who last changed the profile.
    pub changed_by: String,
    /// The profile that controls how the source's messages are interpreted.
    pub profile: Profile,
    /// The number of minutes without a message after which the source is considered inactive, if
    /// configured; 0 for never.
    #[serde(default)]
    pub silent_after_minutes: Option<u32>,
    /// The TOML mapping that converts the source's tables (CSV) to FHIR resources; empty if it
    /// sends no tables.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub table: String,
    /// The source's traffic statistics.
    #[serde(default)]
    pub arrivals: Arrivals,
}

/// The traffic statistics of a source across all nodes. They include accepted messages and fully or
/// partly quarantined messages.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Arrivals {
    /// The health of the source. `new`: no message has been received yet. `refused`: the latest
    /// messages are in quarantine. `silent`: during the hours in which the source normally sends,
    /// no message has arrived for three times the typical interval and at least five minutes.
    #[schemars(extend("enum" = ["new", "sound", "refused", "silent"]))]
    pub state: String,
    /// When the source entered the state `refused` or `silent`.
    pub since: Option<Time>,
    /// When the source will become `silent` if no further message arrives; null if unknown.
    pub silent_from: Option<Time>,
    /// The types that the source sends, most frequent first: HL7 v2 message types such as `ORU`, or
    /// FHIR resource types such as `Observation`.
    pub kinds: Vec<String>,
    /// When the latest message was received.
    pub last_at: Option<Time>,
    /// The typical interval between messages, in seconds.
    pub usual_pause_seconds: Option<u64>,
    /// The typical delay from sending to processing, in milliseconds; negative if the source's
    /// clock is ahead, null if its messages have no timestamp.
    pub delay_ms: Option<i64>,
    /// Messages in each minute of the last hour, oldest first. The last minute is incomplete.
    pub last_hour: Vec<u64>,
    /// Messages in the last minute, with a resolution of ten seconds.
    pub last_minute: u64,
    /// Messages accepted since midnight in the site's time zone.
    pub taken_today: u64,
    /// Messages fully or partly rejected since midnight.
    pub refused_today: u64,
}

/// The preferred name for [`Arrivals`].
pub type TrafficStatistics = Arrivals;

/// The traffic of all sources on all nodes.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Traffic {
    /// Messages accepted in each minute of the last three hours, oldest first. The last minute is
    /// incomplete.
    pub taken: Vec<u64>,
    /// Messages fully or partly rejected in the same minutes.
    pub refused: Vec<u64>,
    /// Messages in the last minute, with a resolution of ten seconds.
    pub last_minute: u64,
    /// Messages accepted since midnight in the site's time zone.
    pub taken_today: u64,
    /// Messages fully or partly rejected since midnight.
    pub refused_today: u64,
}

/// Settings that control how a source's messages are interpreted. Empty fields default to the
/// site's settings.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Profile {
    /// The time zone of timestamps without an offset: an IANA name such as `Europe/Berlin`, or an
    /// offset.
    pub time_zone: String,
    /// The character set of messages that declare none, by its HL7 or common name.
    pub character_set: String,
    /// Maps the source's names for assigning authorities to the names used at this site.
    pub authorities: BTreeMap<String, String>,
    /// The default identifier type (HL7 table 0203) for identifiers without one, by assigning
    /// authority.
    pub numbers: BTreeMap<String, String>,
    /// The default unit for results without one, by code.
    pub units: BTreeMap<String, String>,
    /// Whether the source only sends results. If so, it cannot register or transfer patients.
    pub reports_only: bool,
    /// Whether all of the source's messages are treated as tests, regardless of MSH-11.
    pub is_test: bool,
}

/// A name of an assigning authority.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Authority {
    /// The name.
    pub name: String,
    /// The facility that uses this name; may be empty.
    pub facility: String,
    /// The preferred name of the authority.
    pub same_as: String,
    /// The URI of the authority, if it has one.
    pub system: Option<String>,
}

/// A request to change a source's profile.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProfileRequest {
    /// A JSON merge patch (RFC 7396) for the profile. Absent fields are unchanged, and null resets
    /// a field.
    #[serde(default)]
    pub profile: Map<String, Value>,
    /// The number of minutes without a message after which the source is considered inactive. Use 0
    /// for never or null for the default rule, or omit the field to leave it unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_after_minutes: Option<Value>,
    /// The table mapping, in TOML. An empty string removes the mapping. Omit the field to leave it
    /// unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
}

/// Two names of the same assigning authority.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuthorityRequest {
    /// The first name.
    pub name: String,
    /// The second name.
    pub same_as: String,
}

/// The result of linking two names of an assigning authority.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuthoritySet {
    /// The alias.
    pub name: String,
    /// The preferred name.
    pub same_as: String,
}

/// The result of a dry run of a message.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Rehearsal {
    /// The sender.
    pub source: String,
    /// The message header; null if it cannot be parsed.
    pub message: Option<MessageHeader>,
    /// Whether the message would be accepted.
    pub would_be_taken: bool,
    /// The reason why the message would be rejected.
    pub refused: Option<Finding>,
    /// Warnings about the message.
    pub warnings: Vec<Finding>,
    /// Pairs of records that the message suggests belong to the same person.
    pub perhaps_one_person: Vec<(String, String)>,
    /// The effect on each patient.
    pub patients: Vec<Rehearsed>,
}

/// The preferred name for [`Rehearsal`].
pub type DryRunResult = Rehearsal;

/// The header of a message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MessageHeader {
    /// The message type, for example `ADT^A01`.
    #[serde(rename = "type")]
    pub message_type: String,
    /// The control id that the sender assigned.
    pub control_id: String,
    /// When the message was sent.
    pub sent_at: Option<Time>,
}

/// An error or warning about a message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// A stable code.
    pub code: String,
    /// The segment and field.
    pub location: String,
    /// A description of the problem.
    pub reason: String,
}

/// The effect that a message would have on one patient.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Rehearsed {
    /// The patient.
    pub patient: String,
    /// Whether the patient already exists.
    pub known: bool,
    /// The events that would be recorded.
    pub would_record: Vec<TimelineItem>,
    /// Whether scores and alerts are omitted because the caller may not read the record.
    pub withheld: bool,
    /// The reason why the patient's record would reject the message.
    pub refused: Option<Reason>,
}

/// The preferred name for [`Rehearsed`].
pub type DryRunEffect = Rehearsed;

/// The reason why a record would reject a message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reason {
    /// A stable code.
    pub code: String,
    /// A description of the error.
    pub reason: String,
}
