//! How each resource type can be linked to patients.

use schema_fhir::extract::FactPaths;
use schema_types::ids::{EntityId, EntityKind};

use crate::fhir::place::is_loose;

pub(crate) const BINARY: &str = "Binary";
pub(crate) const BUNDLE: &str = "Bundle";
pub(crate) const DEVICE: &str = "Device";
pub(crate) const GROUP: &str = "Group";
pub(crate) const LIST: &str = "List";
pub(crate) const PATIENT: &str = "Patient";
pub(crate) const PERSON: &str = "Person";
pub(crate) const PROVENANCE: &str = "Provenance";
/// The types whose owner is determined from all of their content and never from a subject.
pub(crate) const TYPES: [&str; 5] = [BINARY, BUNDLE, DEVICE, GROUP, PERSON];

/// Reference data and definitions whose names follow no pattern.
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

/// Whether a type is reference data or a definition, whose content is not searched for patients.
pub(super) fn is_impersonal(resource_type: &str) -> bool {
    IMPERSONAL.contains(&resource_type)
        || resource_type.ends_with("Definition")
        || resource_type.starts_with("MedicinalProduct")
        || resource_type.starts_with("Substance")
}

/// Whether a resource that concerns one patient is stored in that record even if the patient is not
/// its subject. Clinical types are not: an Observation of a Location would become the patient's
/// vital sign.
pub(crate) fn is_filed(resource_type: &str) -> bool {
    let has_no_subject = !FactPaths::of(resource_type).has_patient() && resource_type != PATIENT;
    (has_no_subject || is_loose(resource_type) || [DEVICE, LIST].contains(&resource_type))
        && !is_impersonal(resource_type)
}

/// Whether a reference to a resource of a type concerns the patient whose record stores it. Devices
/// and groups change patients.
pub(crate) fn is_source(resource_type: &str) -> bool {
    ![DEVICE, GROUP, PATIENT].contains(&resource_type) && !is_impersonal(resource_type)
}

/// Whether a resource is shown either whole or not at all.
pub(crate) fn is_indivisible(resource_type: &str) -> bool {
    [BINARY, BUNDLE, DEVICE, PERSON].contains(&resource_type)
}

/// Whether resources of a type at an owner are outside the records and can concern patients.
pub(crate) fn is_outside(owner: &EntityId, resource_type: &str) -> bool {
    match owner.kind() {
        EntityKind::Patient => false,
        EntityKind::Device => resource_type == DEVICE,
        EntityKind::Facility => !is_impersonal(resource_type),
    }
}
