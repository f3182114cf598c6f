//! FHIR writes on top of data from another interface, such as an HL7 v2 result or a patient
//! registered by ADT. Version numbers continue from the version that reads returned, and security
//! labels that were not visible through FHIR are retained.

use actors_patient::Patient;
use actors_patient::command::WriteMode;
use actors_patient::event::Event;
use actors_patient::resource_write::DerivedVersion;
use actors_patient::state::has_person;
use actors_runtime::SubmitError;
use actors_runtime::load::{self, JournalReader};
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use schema_fhir::{FhirError, Resource};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::Registration;

use super::retained_labels;

/// The version from another interface that a write is based on.
pub(crate) struct ForeignBase {
    pub(crate) version: DerivedVersion,
    /// The security labels that the patient record stores for the resource.
    pub(crate) labels: Vec<String>,
}

/// Returns the version that a write is based on, if that version was not written through FHIR.
/// `shown` is the version number that reads return for an observation. If it is `None`, the write
/// is for a patient who has no Patient resource yet.
///
/// # Errors
/// Fails with 412 if the client expects a different version.
pub(crate) async fn load_base_version(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    key: &ResourceKey,
    shown: Option<u64>,
    mode: WriteMode,
    if_match: Option<u64>,
) -> Result<Option<ForeignBase>, ApiError> {
    let loaded = load::load::<Patient>(snapshot, patient).await?;
    let (state, sequence) = (&loaded.state, loaded.sequence);
    let version = match shown {
        Some(version) => version,
        None => {
            // If only an identifier is known for the patient, the first write creates a new
            // Patient.
            let is_meant = if_match.is_some() && state.registration != Registration::Unknown;
            if mode == WriteMode::Create || !(has_person(state) || is_meant) {
                return Ok(None);
            }
            sequence
        }
    };
    if let Some(expected) = if_match.filter(|expected| *expected != version) {
        let is_same = shown.is_none()
            && expected < version
            && demographics_unchanged_since(snapshot, patient, expected).await?;
        if !is_same {
            let reason = "the current version is not the expected one";
            return Err(FhirError::new(ErrorCode::FhirVersionConflict, "", reason).into());
        }
    }
    let labels = state.marks.get(key).map(|marks| marks.labels.clone()).unwrap_or_default();
    Ok(Some(ForeignBase { version: DerivedVersion { version, sequence }, labels }))
}

/// Returns whether a patient's demographics are unchanged since the sequence number `event`. The
/// journal must be read, because other events also advance the sequence number.
async fn demographics_unchanged_since(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    event: u64,
) -> Result<bool, SubmitError> {
    let mut reader = JournalReader::new(patient, event.saturating_add(1));
    while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
        let mut events = rows.iter().flat_map(|row| &row.events);
        if events.any(|event| matches!(event, Event::DemographicsStated { .. })) {
            return Ok(false);
        }
    }
    Ok(true)
}

impl ForeignBase {
    /// Returns the resource with the stored security labels added, or `None` if the resource
    /// specifies its own labels.
    pub(crate) fn labelled(&self, resource: &Resource) -> Option<Resource> {
        let is_stated = resource.value().pointer("/meta/security").is_some();
        if is_stated { None } else { retained_labels::with_added_labels(resource, &self.labels) }
    }
}
