//! Writing on from what another interface brought: a result of HL7 v2, or a person known by ADT.
//! The version counts on from the one that was shown, and labels stay that FHIR has not shown.

use actors_patient::Patient;
use actors_patient::command::{ForeignVersion, WriteMode};
use actors_patient::event::Event;
use actors_patient::state::has_person;
use actors_runtime::SubmitError;
use actors_runtime::load::{self, JournalReader};
use actors_store::Snapshot;
use schema_fhir::{FhirError, Resource};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::Registration;

use super::kept_labels;
use crate::error::ApiError;

/// What a write follows.
pub(super) struct Recorded {
    pub(super) version: ForeignVersion,
    /// Security labels that the record keeps for it.
    pub(super) labels: Vec<String>,
}

/// What the version to be written follows, where FHIR did not bring it. `shown`: the version of an
/// observation; without one a Patient is meant that no resource describes yet.
///
/// # Errors
/// 412 when the client expects another version.
pub(super) async fn followed(
    snapshot: &dyn Snapshot,
    (patient, key): (&EntityId, &ResourceKey),
    shown: Option<u64>,
    (mode, if_match): (WriteMode, Option<u64>),
) -> Result<Option<Recorded>, ApiError> {
    let loaded = load::load::<Patient>(snapshot, patient).await?;
    let (state, sequence) = (&loaded.state, loaded.sequence);
    let version = match shown {
        Some(version) => version,
        None => {
            // Of whom only a number is known the first description is a new Patient.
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
            && is_same_person(snapshot, patient, expected).await?;
        if !is_same {
            let reason = "the current version is not the expected one";
            return Err(FhirError::new(ErrorCode::FhirVersionConflict, "", reason).into());
        }
    }
    let labels = state.marks.get(key).map(|marks| marks.labels.clone()).unwrap_or_default();
    Ok(Some(Recorded { version: ForeignVersion { version, sequence }, labels }))
}

/// Whether nothing was said of a person after an event: other events have numbers too.
async fn is_same_person(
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

impl Recorded {
    /// The resource with the labels that were kept for it; `None` when it says them, or others.
    pub(super) fn labelled(&self, resource: &Resource) -> Option<Resource> {
        let is_stated = resource.value().pointer("/meta/security").is_some();
        if is_stated { None } else { kept_labels::added(resource, &self.labels) }
    }
}
