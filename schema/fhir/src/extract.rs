//! Extracts domain values from a resource: patient, codes and date for all types, and the facts
//! that entities store for Observation, Patient and Encounter. Nothing is inferred: values that the
//! resource lacks remain empty.

mod encounter;
mod monitoring;
mod observation;
mod paths;
mod person;
mod privacy;
mod subject;
mod timing;

use schema_types::clinical::{Code, Observation};
use schema_types::ids::{MessageDigest, SourceId, TenantId};
use schema_types::patient::{DemographicsPatch, MonitoringPlan};
use schema_types::privacy::AccessMarks;
use schema_types::time::Timestamp;

use crate::reference::Reference;
use crate::resource::Resource;
use crate::time::Interval;

pub use encounter::{EncounterFacts, EncounterLifecycle, EncounterLocation};
pub use monitoring::{EXPECTED_MAX, GRACE, TIMES_IN_A_ROW};
pub(crate) use observation::decimal;
pub use paths::FactPaths;
pub(crate) use paths::text;
pub use person::{ADDRESS_USES, NAME_USES, PHONE_USES, demographics};
pub use privacy::{
    CONFIDENTIALITY, NAMES_MAX, PROVISIONS_MAX, SENSITIVITY, access_marks, security_labels,
};
pub use subject::{contained_subject, unresolvable_subject};

/// The context of the message in which a resource was received.
#[derive(Debug, Clone)]
pub struct ExtractContext {
    /// The tenant that owns the data.
    pub tenant: TenantId,
    /// The sending system.
    pub source: SourceId,
    /// The archived raw message.
    pub message: MessageDigest,
    /// When the message was received. This is the default time of an observation that has none.
    pub received_at: Timestamp,
}

/// A statement that two patient records are about one person (`Patient.link`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatientLink {
    /// The role of this record in the link.
    pub role: PatientLinkRole,
    /// The other record.
    pub other: Reference,
}

/// The codes of `Patient.link.type` that retire a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PatientLinkRole {
    /// `replaced-by`: this record was retired into the other.
    ReplacedBy,
    /// `replaces`: the other record was retired into this one.
    Replaces,
}

/// The domain values extracted from a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FhirFacts {
    /// The FHIR type.
    pub resource_type: &'static str,
    /// The logical id, if it has one yet.
    pub id: Option<String>,
    /// The patient that the resource belongs to: the first Patient compartment reference that can
    /// refer to a patient. For a Patient with an id, this is the resource itself.
    pub patient_reference: Option<Reference>,
    /// The device that the resource is about or came from.
    pub device_reference: Option<Reference>,
    /// The encounter that the resource belongs to.
    pub encounter_reference: Option<Reference>,
    /// The codes for code search, most specific element first.
    pub codes: Vec<Code>,
    /// Categories for category search.
    pub categories: Vec<Code>,
    /// The interval that the clinical date covers, given its precision.
    pub date: Option<Interval>,
    /// Status as sent; empty when there is none.
    pub status: String,
    /// The observations in an Observation resource: one for each component, and one for the
    /// resource itself if it has its own value or no components. Empty for other types.
    pub observations: Vec<Observation>,
    /// The demographics in a Patient resource.
    pub demographics: Option<DemographicsPatch>,
    /// The facts in an Encounter resource.
    pub encounter: Option<EncounterFacts>,
    /// The records that a Patient replaces or is replaced by.
    pub links: Vec<PatientLink>,
    /// The resource's security labels and consent rules; `None` for a Consent that has too many
    /// provisions, or too many actors or codes in one provision.
    pub marks: Option<AccessMarks>,
    /// The patient's home monitoring plan; `None` if it exceeds the limit.
    pub monitoring: Option<MonitoringPlan>,
}

/// Extracts the facts of a resource. Assign the id first, because observation ids are derived from
/// it.
#[must_use]
pub fn extract(resource: &Resource, context: &ExtractContext) -> FhirFacts {
    let mut facts = outline(resource);
    facts.marks = access_marks(resource.value());
    facts.monitoring = monitoring::plan(resource, context);
    match facts.resource_type {
        "Observation" => facts.observations = observation::observations(resource, &facts, context),
        "Patient" => {
            facts.demographics = Some(demographics(resource.value()));
            facts.links = person::links(resource.value());
        }
        "Encounter" => facts.encounter = Some(encounter::encounter(resource.value())),
        _ => {}
    }
    facts
}

/// Extracts the facts that are common to all types, without observations, demographics or encounter
/// facts.
#[must_use]
pub fn outline(resource: &Resource) -> FhirFacts {
    let resource_type = resource.resource_type();
    let table = FactPaths::of(resource_type);
    let value = resource.value();
    let id = resource.id().map(str::to_owned);
    let patient_reference = match (&id, resource_type) {
        (Some(id), "Patient") => Some(Reference::Local { resource_type, id: id.clone() }),
        _ => paths::patient(table, value),
    };
    let reference = |list: &[&str], requested: &str| paths::reference(list, value, requested);
    FhirFacts {
        resource_type,
        patient_reference,
        device_reference: reference(&table.device, "Device"),
        encounter_reference: reference(&table.encounter, "Encounter"),
        codes: paths::codes(&table.code, value),
        categories: paths::codes(&table.category, value),
        date: paths::date(&table.date, value),
        status: paths::status(table, value),
        observations: Vec::new(),
        demographics: None,
        encounter: None,
        links: Vec::new(),
        marks: Some(AccessMarks::default()),
        monitoring: Some(MonitoringPlan::default()),
        id,
    }
}
