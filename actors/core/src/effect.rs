//! Effects: actions that a decision requests in the same commit as its events, represented as data.

use schema_types::clinical::{Observation, ResourceMeta};
use schema_types::device::DeviceNotice;
use schema_types::facility::FacilityNotice;
use schema_types::ids::{AlertId, EntityId, ObservationId};
use schema_types::patient::PatientNotice;
use schema_types::time::Timestamp;

use crate::search_index::SearchIndexEntry;

/// A message to another entity. It is stored with its cause, delivered at least once and applied
/// once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// A notice for a patient.
    Patient(PatientNotice),
    /// A notice for a device.
    Device(DeviceNotice),
    /// A notice for a facility.
    Facility(FacilityNotice),
}

/// The body of a stored resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResourceBody {
    /// FHIR JSON as it was sent.
    Json(schema_types::phi::Phi<Vec<u8>>),
    /// An observation that did not arrive as FHIR; rendered when read.
    Observation(Box<Observation>),
    /// No body: this version is a deletion.
    Deleted,
}

/// The part of a person's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameKind {
    /// A family name.
    Family,
    /// A given name.
    Given,
}

/// A counter in a ward's daily alert statistics (its alert load).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LoadCount {
    /// An alert was raised.
    Raised,
    /// An alert received a response in time.
    Answered,
}

/// An index row that lets queries find entities without activating them. The runtime scopes it to
/// the tenant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexEntry {
    /// An identifier belongs to this entity.
    Identifier {
        /// The assigning authority or system. May be empty.
        system: String,
        /// The identifier.
        value: schema_types::phi::Phi<String>,
    },
    /// This entity owns a FHIR resource.
    Resource {
        /// The FHIR type.
        resource_type: String,
        /// The logical id.
        id: String,
    },
    /// An observation of this entity is a FHIR resource whose versions are in the entity's journal.
    /// The row refers to the observation created by the first event of this command.
    Observation {
        /// The logical id.
        id: ObservationId,
    },
    /// This entity has at least one open alert.
    OpenAlerts,
    /// An alert of this entity may require paging a staff member.
    Calls,
    /// A pending increment of a ward's daily alert counters. A background task adds it to the
    /// counters shortly afterwards.
    Load {
        /// The hospital.
        facility: String,
        /// The ward.
        ward: String,
        /// The day the alert was raised, in days since 1970 (UTC).
        day: u64,
        /// The alert.
        alert: AlertId,
        /// The counter to increment.
        count: LoadCount,
    },
    /// This entity exists.
    Known,
    /// This patient is a match candidate for other patients with the same blocking key.
    Alike {
        /// The blocking key: a digest that does not reveal a name.
        key: String,
    },
    /// A reviewer confirmed that this patient and another are different people.
    Apart {
        /// The other patient.
        other: EntityId,
    },
    /// A search index entry for a resource of this entity.
    Found(SearchIndexEntry),
}

/// An action that a decision requests in the same commit as its events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Sends a notice to another entity (transactional outbox).
    Send {
        /// The recipient.
        to: EntityId,
        /// The notice.
        notice: Notice,
    },
    /// Sets or reschedules a durable timer of this entity.
    SetTimer {
        /// The timer's name within the entity.
        name: String,
        /// The time at which the timer fires.
        due: Timestamp,
    },
    /// Cancels a timer. Does nothing if the timer does not exist.
    CancelTimer {
        /// The timer's name within the entity.
        name: String,
    },
    /// Stores a version of a resource separately from the journal.
    PutResource {
        /// The resource's metadata.
        meta: ResourceMeta,
        /// The resource's body.
        body: ResourceBody,
    },
    /// Adds an index row.
    PutIndex(IndexEntry),
    /// Removes an index row.
    ClearIndex(IndexEntry),
    /// Destroys this entity's encryption key, so that none of its data can be read again (KEY-1).
    /// The entity is then treated as nonexistent.
    Erase,
}

/// The name, in the audit log and in policies, of the operation that erases an entity.
pub const ERASE: &str = "erase";

/// The policy action of corrections, and the prefix of their operations in the audit log.
pub const CORRECT: &str = "correct";

/// The operation that policies evaluate to decide whether a caller may record a patient's consent.
pub const RECORD_CONSENT: &str = "fhir-record Consent";
