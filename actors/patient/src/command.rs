//! The commands and replies of the patient entity. Gateways build the commands and `decide`
//! evaluates them. The wire format is defined elsewhere.

use std::collections::BTreeMap;

use schema_types::clinical::{Movement, Observation, Provenance, ResourceKey, ResourceMeta};
use schema_types::ids::{AlertId, EncounterId, EntityId, ObservationId};
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, CallStep, Demographics, DemographicsPatch, MeasuredValue, PatientNotice, PatientState,
};
use schema_types::phi::Phi;
use schema_types::score::{Parameter, Score, ScoreModel, ScoreResult};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::resource_write::ResourceWrite;

pub use actors_core::encounter::FoldedEncounter;
pub use actors_core::resource::{ResourceFacts, StoredVersion, WriteMode, WriteOutcome};
pub use schema_types::clinical::VisitName;

/// A command to a patient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Applies an ADT message: demographics and, optionally, an ADT event for an encounter. Returns
    /// [`Reply::Done`].
    ApplyAdt(Box<AdtReport>),
    /// Merges another record into this one, which survives (A40). Returns [`Reply::Done`].
    Merge {
        /// The record to retire.
        retired: EntityId,
        /// The time of the merge according to the source system.
        at: Timestamp,
        /// The origin of the merge request.
        provenance: Provenance,
    },
    /// Undoes a merge. Sent to the surviving record. Returns [`Reply::Done`].
    Unmerge {
        /// The record that was merged into this one.
        retired: EntityId,
        /// The time of the unmerge.
        at: Timestamp,
    },
    /// Records results that did not arrive as FHIR resources. Returns [`Reply::Done`].
    RecordObservations(Box<ObservationReport>),
    /// Stores FHIR resources of this patient atomically. Returns [`Reply::Stored`].
    StoreResources {
        /// The operation for the audit log, for example `fhir-update Observation`.
        operation: String,
        /// The writes, in order.
        writes: Vec<ResourceWrite>,
    },
    /// Applies an ADT or observation report and stores the FHIR resources derived from the same
    /// message, atomically. The reply is the same as for the report alone ([`Command::ApplyAdt`] or
    /// [`Command::RecordObservations`]).
    ReportWithResources {
        /// The report.
        report: Box<Command>,
        /// The writes, in order.
        writes: Vec<ResourceWrite>,
    },
    /// Acknowledges an open alert on behalf of the caller. Returns [`Reply::Alerts`] with that
    /// alert.
    AcknowledgeAlert {
        /// The alert.
        alert: AlertId,
    },
    /// Resolves an open alert on behalf of the caller. Returns [`Reply::Alerts`] with that alert.
    ResolveAlert {
        /// The alert.
        alert: AlertId,
    },
    /// Suspends paging for an open alert for a period. Returns [`Reply::Alerts`] with that alert.
    MuteAlert {
        /// The alert.
        alert: AlertId,
        /// The time at which the mute expires.
        until: Timestamp,
        /// The reason for muting.
        reason: Phi<String>,
    },
    /// Unmutes an alert, so that it awaits acknowledgement again. Returns [`Reply::Alerts`] with
    /// that alert.
    UnmuteAlert {
        /// The alert.
        alert: AlertId,
    },
    /// Escalates an alert to the next step immediately. Returns [`Reply::Alerts`] with that alert.
    CallTeam {
        /// The alert.
        alert: AlertId,
    },
    /// Assigns the ward's call list (whom to page, and when) to an alert. Returns [`Reply::Done`].
    ListCalls {
        /// The alert.
        alert: AlertId,
        /// The escalation steps, ordered by time.
        steps: Vec<CallStep>,
    },
    /// Records the outcome of a call to the paging system. Returns [`Reply::Done`].
    NoteCall {
        /// The alert.
        alert: AlertId,
        /// The sequence number of the call within the alert.
        call: u32,
        /// Whether the paging system accepted the call.
        delivered: bool,
    },
    /// A notice from another entity. Returns [`Reply::Done`].
    Notice(PatientNotice),
    /// A durable timer fired. Returns [`Reply::Done`].
    Timer(Timer),
    /// A read-only query. It is audited and requires a purpose of use from
    /// [`actors_core::purpose::PURPOSES_OF_USE`].
    Read(Read),
    /// Makes the entire record permanently unreadable (KEY-1). Returns [`Reply::Done`].
    Erase,
    /// Records a reviewer's decision that this record and another belong to different people.
    /// Returns [`Reply::Done`].
    TellApart {
        /// The other record.
        other: EntityId,
    },
    /// Removes or adds this record's data as specified by a correction of misfiled data. Returns
    /// [`Reply::Done`].
    Correct(Box<crate::corrections::CorrectionCommand>),
}

/// The content of an ADT message for one patient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdtReport {
    /// The operation for the audit log, for example `adt-a01`.
    pub operation: String,
    /// The demographics in the message.
    pub patch: DemographicsPatch,
    /// The source timestamp (EVN-2, or otherwise MSH-7).
    pub stated_at: Timestamp,
    /// The encounter and its ADT event, if the message affects an encounter.
    pub movement: Option<(EncounterId, Movement)>,
    /// Whether the message registers the patient. If not, an unknown patient is created as
    /// provisional.
    pub registers: bool,
    /// The security labels for the encounter, or for the patient if there is no encounter. Sorted
    /// and without duplicates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<String>,
    /// The visit identifier in the message, if it may be an alias of an existing encounter. `None`
    /// if the id in `movement` is exact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visit: Option<VisitName>,
    /// The previous identifier of the encounter, if the message changes its visit number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_visit: Option<(EncounterId, VisitName)>,
    /// Measurements taken on admission and sent in the same message.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub observations: Vec<Observation>,
}

/// The results for one patient in one message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservationReport {
    /// The operation for the audit log, for example `oru-r01`.
    pub operation: String,
    /// The demographics in the message, with their source timestamp.
    pub patch: Option<(DemographicsPatch, Timestamp)>,
    /// The results. An observation with an existing id corrects the earlier observation.
    pub observations: Vec<Observation>,
    /// Whether an unknown patient is created as provisional. If not, the command is rejected with
    /// `PatientUnknown`.
    pub provisional: bool,
    /// The security labels for all results, sorted and without duplicates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<String>,
    /// The visit identifier in the message. `None` if the encounter ids in the observations are
    /// exact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visit: Option<VisitName>,
    /// Other ids under which earlier messages may have reported the same results.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_names: BTreeMap<ObservationId, Vec<ObservationId>>,
}

/// Returns the id of an observation in a FHIR `Observation` resource: the resource id for its own
/// value, or `{id}.c{n}` (n from 0) for a component.
#[must_use]
pub fn observation_id(resource_id: &str, component: Option<usize>) -> ObservationId {
    match component {
        None => ObservationId::new(resource_id),
        Some(index) => ObservationId::new(format!("{resource_id}.c{index}")),
    }
}

/// Returns whether an observation id is one that [`observation_id`] produces for this resource.
#[must_use]
pub fn is_observation_of(resource_id: &str, observation: &ObservationId) -> bool {
    observation.as_str().strip_prefix(resource_id).is_some_and(|rest| {
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        rest.is_empty() || rest.strip_prefix(".c").is_some_and(is_number)
    })
}

/// A timer of this entity that fired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// An alert was not acknowledged in time.
    EscalateAlert {
        /// The label of the alert's condition ([`crate::state::condition_label`]).
        label: String,
        /// When the timer was due.
        due: Timestamp,
    },
    /// Home monitoring results are due.
    LookForResults {
        /// When the timer was due.
        due: Timestamp,
    },
}

/// A read-only query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Read {
    /// Reads the complete live state. Returns [`Reply::State`].
    State,
    /// Lists the open alerts. Returns [`Reply::Alerts`].
    OpenAlerts,
    /// Reads the current version of a resource. Returns [`Reply::Resource`], or is rejected with
    /// `FhirNotFound` or `FhirGone`.
    Resource(ResourceKey),
    /// Reads a specific version of a resource. Returns [`Reply::Resource`].
    ResourceVersion(ResourceKey, u64),
    /// Lists the current resources of the given types (all types if empty), excluding deleted
    /// resources. Returns [`Reply::Resources`]. Observations that did not arrive as FHIR are not
    /// included; they exist only in the store's resource rows.
    Resources {
        /// FHIR types.
        types: Vec<String>,
    },
    /// Lists the items in the live state for an interval, oldest first. Returns
    /// [`Reply::Timeline`].
    Timeline {
        /// The start, inclusive.
        from: Timestamp,
        /// The end, exclusive.
        to: Timestamp,
    },
    /// Explains how scores were computed. Returns [`Reply::Explained`].
    Explain {
        /// The model, or `None` for all models.
        model: Option<ScoreModel>,
        /// The instant to explain, or `None` for the current results.
        as_of: Option<Timestamp>,
    },
    /// Reads the patient's state at an effective time, using everything recorded so far. Returns
    /// [`Reply::AsOf`]. To see only the data recorded by then, run this query on a state replayed
    /// up to that time.
    AsOf {
        /// The instant.
        at: Timestamp,
    },
}

/// A patient entity's reply to a command.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// A change was made, or there was nothing to change.
    Done(Changes),
    /// Resources were stored: one entry per write, in order.
    Stored {
        /// The version that resulted from each write.
        versions: Vec<StoredVersion>,
        /// The other changes caused by the writes.
        changes: Changes,
    },
    /// The live state.
    State(#[serde(with = "crate::state_serde")] Box<PatientState>),
    /// Alerts.
    Alerts(Vec<Alert>),
    /// The resource version to fetch from the store.
    Resource {
        /// Type and id.
        key: ResourceKey,
        /// The requested version, or `None` for the latest stored version.
        version: Option<u64>,
        /// The metadata of the current version. `None` for an observation that did not arrive as
        /// FHIR, which is tracked only in the store and may not exist.
        current: Option<Box<ResourceMeta>>,
    },
    /// Resource metadata, ordered by key.
    Resources(Vec<ResourceMeta>),
    /// The items in an interval, oldest first.
    Timeline(Vec<TimelineItem>),
    /// Scores with the origin of every input.
    Explained(Vec<Explanation>),
    /// The patient's state at an instant.
    AsOf(Box<AsOfView>),
}

/// The changes made by a command, for gateways and subscribers.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Changes {
    /// The number of observations recorded or corrected.
    pub observations_recorded: u32,
    /// The number of duplicate observations.
    pub observations_repeated: u32,
    /// The number of ADT events recorded.
    pub movements_recorded: u32,
    /// The score results that changed, in order.
    pub scores: Vec<ScoreResult>,
    /// The alerts that were raised, changed or resolved, in their new state.
    pub alerts: Vec<Alert>,
}

/// An item on a timeline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum TimelineItem {
    /// An ADT event of an encounter.
    Movement {
        /// The encounter.
        encounter: EncounterId,
        /// The ADT event.
        movement: Movement,
    },
    /// A value of a recognised measure.
    Value {
        /// The measure.
        measure: Measure,
        /// The value.
        value: MeasuredValue,
    },
    /// The current result of a model.
    Score(ScoreResult),
    /// An open or recently resolved alert, at the time it was raised.
    Alert(Box<Alert>),
    /// A resource with a clinical date.
    Resource(Box<ResourceMeta>),
}

impl TimelineItem {
    /// Returns the item's effective time.
    #[must_use]
    pub fn at(&self) -> Timestamp {
        match self {
            Self::Movement { movement, .. } => movement.at,
            Self::Value { value, .. } => value.effective_at,
            Self::Score(score) => score.as_of,
            Self::Alert(alert) => alert.raised_at,
            Self::Resource(meta) => meta.date.unwrap_or(meta.updated_at),
        }
    }
}

/// A score with the origin of every input.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    /// The result, with the model version, the score's components (`parts`) and the missing inputs.
    pub score: Score,
    /// Whether every component of the score had a usable input.
    pub complete: bool,
    /// Whether the score's components could be recomputed. `false` if the model version that
    /// produced the result is not built in; `score` then has no components and there are no inputs.
    pub replayed: bool,
    /// Every input of every score component, in the order of the components.
    pub inputs: Vec<ExplainedInput>,
    /// The open alert that this model raised.
    pub alert: Option<Alert>,
}

/// The origin of a score input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainedInput {
    /// The parameter of the model.
    #[serde(deserialize_with = "schema_types::score::parameter_from_name")]
    pub parameter: Parameter,
    /// The measure.
    pub measure: Measure,
    /// The observation that supplied the value.
    pub observation: ObservationId,
    /// The age of the value at the time of the score, in microseconds.
    pub age_micros: i64,
    /// Whether the value was dated in the future.
    pub future_dated: bool,
    /// The origin of the value. `None` if the value has since been dropped from the bounded
    /// history.
    pub provenance: Option<Provenance>,
    /// The merged (retired) record that the value came from, or `None` if it belongs to this
    /// record.
    pub contributed_by: Option<EntityId>,
}

/// The patient's state at an effective time, using everything recorded so far.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AsOfView {
    /// The instant.
    pub at: Timestamp,
    /// The current demographics.
    pub demographics: Demographics,
    /// The latest value of each measure at the instant.
    pub values: BTreeMap<Measure, MeasuredValue>,
    /// The score of each model that had any input at the instant.
    pub scores: Vec<Score>,
    /// The encounters that had any event by the instant, folded up to that instant.
    pub stays: BTreeMap<EncounterId, FoldedEncounter>,
}
