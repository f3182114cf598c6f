//! How each resource type can be linked to patients.

use schema_fhir::extract::FactPaths;
use schema_types::ids::{EntityId, EntityKind};

pub(crate) const BINARY: &str = "Binary";
pub(crate) const BUNDLE: &str = "Bundle";
pub(crate) const DEVICE: &str = "Device";
pub(crate) const GROUP: &str = "Group";
pub(crate) const LIST: &str = "List";
pub(crate) const PATIENT: &str = "Patient";
pub(crate) const PERSON: &str = "Person";
pub(crate) const PROVENANCE: &str = "Provenance";
/// The types whose owner is determined from their entire content and never from a subject element.
pub(crate) const TYPES: [&str; 5] = [BINARY, BUNDLE, DEVICE, GROUP, PERSON];

/// Reference data and definition types that cannot be recognised by a name prefix or suffix.
const IMPERSONAL: [&str; 35] = [
    "CapabilityStatement",
    "CatalogEntry",
    "CodeSystem",
    "ConceptMap",
    "DeviceMetric",
    "EffectEvidenceSynthesis",
    "Endpoint",
    "Evidence",
    "EvidenceVariable",
    "ExampleScenario",
    "HealthcareService",
    "ImplementationGuide",
    "InsurancePlan",
    "Library",
    "Location",
    "Measure",
    "Medication",
    "MedicationKnowledge",
    "NamingSystem",
    "Organization",
    "OrganizationAffiliation",
    "Practitioner",
    "PractitionerRole",
    "Questionnaire",
    "ResearchStudy",
    "RiskEvidenceSynthesis",
    "Schedule",
    "SearchParameter",
    "Slot",
    "StructureMap",
    "Subscription",
    "TerminologyCapabilities",
    "TestReport",
    "TestScript",
    "ValueSet",
];

/// Returns whether a type is reference data or a definition. The content of such types is not
/// searched for patients.
pub(super) fn is_impersonal(resource_type: &str) -> bool {
    IMPERSONAL.contains(&resource_type)
        || resource_type.ends_with("Definition")
        || resource_type.starts_with("MedicinalProduct")
        || resource_type.starts_with("Substance")
}

/// Returns whether a resource of this type that concerns one patient is stored in that patient's
/// record even if the patient is not its subject. False for clinical types: an Observation of a
/// Location would otherwise become a vital sign of the patient.
pub(crate) fn is_filed(resource_type: &str) -> bool {
    let has_no_subject = !FactPaths::of(resource_type).has_patient() && resource_type != PATIENT;
    (has_no_subject
        || is_patient_optional(resource_type)
        || [DEVICE, LIST].contains(&resource_type))
        && !is_impersonal(resource_type)
}

/// Returns whether a reference to a resource of this type links the referring resource to the
/// patient whose record stores the target. False for devices and groups, whose patients change over
/// time.
pub(crate) fn is_source(resource_type: &str) -> bool {
    ![DEVICE, GROUP, PATIENT].contains(&resource_type) && !is_impersonal(resource_type)
}

/// Returns whether resources of this type are either returned in full or withheld entirely.
pub(crate) fn is_indivisible(resource_type: &str) -> bool {
    [BINARY, BUNDLE, DEVICE, PERSON].contains(&resource_type)
}

/// Returns whether resources of this type stored by `owner` are outside the patient records and can
/// concern patients.
pub(crate) fn is_outside(owner: &EntityId, resource_type: &str) -> bool {
    match owner.kind() {
        EntityKind::Patient => false,
        EntityKind::Device => resource_type == DEVICE,
        EntityKind::Facility => !is_impersonal(resource_type),
    }
}

/// Types that can refer to several parties, or to parties other than patients. If the logical
/// reference in such a resource matches no patient, the resource belongs to no patient.
const OPTIONAL_PATIENT_TYPES: &[&str] = &[
    "Appointment",
    "AppointmentResponse",
    "AuditEvent",
    "Basic",
    "Communication",
    "CommunicationRequest",
    "Invoice",
    "Provenance",
    "QuestionnaireResponse",
    "Schedule",
    "Task",
];

/// Returns whether resources of a type may exist with or without a patient.
pub(crate) fn is_patient_optional(resource_type: &str) -> bool {
    OPTIONAL_PATIENT_TYPES.contains(&resource_type)
}
