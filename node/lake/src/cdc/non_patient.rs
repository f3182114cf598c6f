//! Resources that are stored outside patient records. A row without a patient is not subject to
//! consent checks and appears in no patient's audit trail, so only reference data and non-patient
//! measurements get such rows. A Group is split by member. Other resources outside patient records
//! have no rows in the lake.

use std::sync::Arc;

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::identity::{NameMatch, resolve_patient_name};
use schema_fhir::Reference;
use schema_fhir::extract::security_labels;
use serde_json::{Value, json};

use super::LakeWriter;

pub(super) const GROUP: &str = "Group";
pub(super) const OBSERVATION: &str = "Observation";
/// The extension of a cohort that contains its query, which may name patients.
const COHORT_QUERY: &str = "urn:medulla:question";

/// Directories, catalogues, definitions and terminology.
const REFERENCE_TYPES: &[&str] = &[
    "ActivityDefinition",
    "ChargeItemDefinition",
    "CodeSystem",
    "ConceptMap",
    "Device",
    "DeviceDefinition",
    "Endpoint",
    "HealthcareService",
    "InsurancePlan",
    "Library",
    "Location",
    "Measure",
    "Medication",
    "MedicationKnowledge",
    "NamingSystem",
    "ObservationDefinition",
    "Organization",
    "OrganizationAffiliation",
    "PlanDefinition",
    "Practitioner",
    "PractitionerRole",
    "Questionnaire",
    "ResearchStudy",
    "Schedule",
    "Slot",
    "SpecimenDefinition",
    "StructureDefinition",
    "Substance",
    "ValueSet",
];
/// JSON members that are assumed to concern a patient if their reference does not specify a
/// resource type.
const PERSONAL_MEMBERS: [&str; 6] =
    ["actor", "encounter", "entity", "patient", "specimen", "subject"];

/// Returns whether a JSON element contains only reference data (`REFERENCE_TYPES`) and refers only
/// to reference data or Groups. The recursion depth is bounded by the limits of the parser.
fn is_impersonal(member: &str, value: &Value) -> bool {
    if let Some(items) = value.as_array() {
        return items.iter().all(|item| is_impersonal(member, item));
    }
    let target = Reference::from_value(value).and_then(|reference| reference.resource_type());
    let is_allowed = match (value["resourceType"].as_str(), target) {
        (Some(contained), _) => REFERENCE_TYPES.contains(&contained),
        (None, Some(target)) => target == GROUP || REFERENCE_TYPES.contains(&target),
        (None, None) => !PERSONAL_MEMBERS.contains(&member),
    };
    is_allowed && has_impersonal_members(value, "")
}

fn has_impersonal_members(value: &Value, except: &str) -> bool {
    let mut members = value.as_object().into_iter().flatten();
    members.all(|(name, inner)| name == except || is_impersonal(name, inner))
}

/// Whether a resource may have rows without a patient.
pub(super) fn is_public(resource: &Value) -> bool {
    let resource_type = resource["resourceType"].as_str().unwrap_or_default();
    (resource_type == OBSERVATION || REFERENCE_TYPES.contains(&resource_type))
        && has_impersonal_members(resource, "")
        && security_labels(resource).is_empty()
}

/// A Group, split into smaller Groups (parts) that each list at most one patient.
#[derive(Default)]
pub(super) struct SplitGroup {
    /// The elements common to all parts.
    shell: Value,
    /// The `member` entries of each part, with the patient's key (empty for non-patient members).
    members: Vec<(Arc<str>, Vec<Value>)>,
}

impl SplitGroup {
    /// Returns each part as a resource, with the key of its patient.
    pub(super) fn parts(&self) -> impl Iterator<Item = (&Arc<str>, Value)> {
        self.members.iter().map(|(patient, members)| {
            let mut part = self.shell.clone();
            if !members.is_empty() {
                part["member"] = json!(members);
            }
            (patient, part)
        })
    }
}

impl LakeWriter {
    /// Splits a Group by patient. Each part omits anything that may concern another patient.
    pub(super) async fn split(
        &self,
        snapshot: &dyn Snapshot,
        mut shell: Value,
    ) -> Result<SplitGroup, SubmitError> {
        let Some(map) = shell.as_object_mut() else { return Ok(SplitGroup::default()) };
        let all = map.shift_remove("member").unwrap_or_default();
        map.retain(|name, value| {
            if let Some(items) = value.as_array_mut() {
                items.retain(|item| item["url"] != COHORT_QUERY && is_impersonal(name, item));
            }
            !["text", "quantity"].contains(&name.as_str()) && is_impersonal(name, value)
        });
        let (mut members, mut others) = (Vec::new(), Vec::new());
        for member in all.as_array().into_iter().flatten() {
            let reference =
                Reference::from_value(&member["entity"]).map(Reference::into_local_reference);
            let Some(id) = reference.and_then(Reference::into_patient) else {
                others.extend(is_impersonal("member", member).then(|| member.clone()));
                continue;
            };
            if let NameMatch::Found(patient) | NameMatch::NotFound(patient) =
                resolve_patient_name(&self.gateway, snapshot, &id).await?
            {
                let mut member = member.clone();
                if !has_impersonal_members(&member, "entity")
                    && let Some(map) = member.as_object_mut()
                {
                    map.shift_remove("extension");
                }
                members.push((self.names.entity(&patient), vec![member]));
            }
        }
        if !others.is_empty() || all.is_null() {
            members.push((Arc::from(""), others));
        }
        Ok(SplitGroup { shell, members })
    }
}
