//! Response types, as plain Rust values. The names follow `rpc.capnp`, which documents their
//! meaning.

use std::collections::BTreeMap;
use std::fmt;

use schema_types::Decimal;

/// A durable subscription cursor. Items after it have not been delivered yet. Store it as opaque
/// bytes.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Position(pub Vec<u8>);

impl fmt::Debug for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Position({} bytes)", self.0.len())
    }
}

/// The outcome of recording one observation.
#[derive(Debug, Clone, PartialEq)]
pub struct Receipt {
    /// The command ID with which the observation was sent.
    pub command_id: String,
    /// The patient's journal sequence after the command, or 0 for a duplicate whose original
    /// response is no longer available.
    pub sequence: u64,
    /// Whether an earlier call with the same command ID had already taken effect (ONCE-1).
    pub repeated: bool,
    /// Whether the call changed anything. False if the observation was already stored.
    pub recorded: bool,
    /// The model results that changed.
    pub scores: Vec<ScoreView>,
    /// Alerts that were raised, changed or resolved.
    pub alerts: Vec<AlertSummary>,
}

/// A summary of a patient's live state.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LiveState {
    /// The patient's record key.
    pub patient: String,
    /// `unknown`, `provisional` or `registered`.
    pub registration: String,
    /// The ward of the open encounter, or empty if there is none.
    pub ward: String,
    /// The bed of the open encounter, or empty if there is none.
    pub bed: String,
    /// The latest value of each measure.
    pub vitals: Vec<VitalView>,
    /// The current result of each model.
    pub scores: Vec<ScoreView>,
    /// Open alerts.
    pub alerts: Vec<AlertSummary>,
    /// The total number of observations ever recorded.
    pub observations_total: u64,
}

/// The latest value of a measure.
#[derive(Debug, Clone, PartialEq)]
pub struct VitalView {
    /// The measure's label, for example `heart-rate`.
    pub measure: String,
    /// The value, expressed in `unit`.
    pub value: Decimal,
    /// The UCUM unit.
    pub unit: String,
    /// The clinically effective time, in microseconds since the Unix epoch.
    pub effective_at_unix_micros: i64,
}

/// The result of a model.
#[derive(Debug, Clone, PartialEq)]
pub struct ScoreView {
    /// The model's label, for example `news2`.
    pub model: String,
    /// The version of the model's scoring tables.
    pub model_version: u16,
    /// The time to which the score applies, in microseconds since the Unix epoch.
    pub as_of_unix_micros: i64,
    /// The lowest possible total, given the missing parameters.
    pub minimum: Decimal,
    /// The highest possible total, given the missing parameters.
    pub maximum: Decimal,
    /// The band's label, for example `high`.
    pub band: String,
}

/// An alert.
#[derive(Debug, Clone, PartialEq)]
pub struct AlertSummary {
    /// The alert ID, unique within the patient.
    pub id: String,
    /// The condition that raised the alert, for example `news2` or `critical-potassium`.
    pub condition: String,
    /// `warning` or `critical`.
    pub severity: String,
    /// `active`, `escalated`, `acknowledged` or `resolved`.
    pub status: String,
    /// When it was raised, microseconds since the Unix epoch.
    pub raised_at_unix_micros: i64,
    /// When it last changed, microseconds since the Unix epoch.
    pub changed_at_unix_micros: i64,
}

/// The kind of change to an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlertChange {
    /// The alert was raised.
    Raised,
    /// The severity increased or decreased.
    SeverityChanged,
    /// The alert was acknowledged.
    Acknowledged,
    /// The alert was escalated because it was not acknowledged in time.
    Escalated,
    /// The alert was resolved.
    Resolved,
    /// A change that this client does not recognise, because the server is newer.
    Unknown,
}

/// One change to an alert. Changes are delivered once, and in order for each patient.
#[derive(Debug, Clone, PartialEq)]
pub struct AlertItem {
    /// The patient's record key.
    pub patient: String,
    /// The patient's journal sequence of the change.
    pub sequence: u64,
    /// The kind of change.
    pub change: AlertChange,
    /// The condition, for example `news2`.
    pub condition: String,
    /// The alert as it was when the item was sent; it may have changed since.
    pub alert: Option<AlertSummary>,
    /// The cursor for resuming after this item. Items that were pushed together share one cursor,
    /// which is set only on the last of them.
    pub position: Option<Position>,
}

/// The breakdown of a score.
#[derive(Debug, Clone, PartialEq)]
pub struct Explained {
    /// The score.
    pub score: ScoreView,
    /// The points for each parameter, or `None` if the parameter has no usable value.
    pub parts: Vec<(String, Option<i32>)>,
    /// The observations used: parameter, observation id, age in microseconds.
    pub inputs: Vec<(String, String, i64)>,
}

/// A page of a timeline, most recent first.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TimelinePage {
    /// The entries: time (microseconds since the Unix epoch), kind and a one-line description.
    pub items: Vec<(i64, String, String)>,
    /// The cursor for the next page, or `None` on the last page.
    pub next: Option<Vec<u8>>,
}

/// The bed occupancy of a facility.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CensusView {
    /// Occupied beds per ward.
    pub wards: BTreeMap<String, u32>,
}

/// One row of a query result, as text values in column order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QueryRow {
    /// The values.
    pub values: Vec<String>,
}

/// The status of the connected node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeStatus {
    /// The node's name.
    pub node: String,
    /// The node's software version.
    pub version: String,
    /// Whether the node is ready to accept requests.
    pub ready: bool,
    /// Counters by name.
    pub metrics: BTreeMap<String, u64>,
}
