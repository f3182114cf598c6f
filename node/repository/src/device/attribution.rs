//! Patient attribution checks that run before values are sent to their device entity (DEV-10,
//! ID-1). A delayed value without a timestamp must belong to one patient with certainty. If the
//! message specifies a patient, it must be the patient associated with the device. The checks read
//! stored state, so they run only for messages of these two kinds.

use std::collections::BTreeSet;
use std::ops::Range;

use actors_device::state::{associated_patient_at, is_owner_certain};
use actors_device::{Device, clock};
use actors_patient::Patient;
use actors_patient::limits::LINK_DEPTH_MAX;
use actors_runtime::{SubmitError, entity_ref};
use actors_store::{Snapshot, keys};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::{NameMatch, resolve_patient_name};
use schema_fhir::{FhirFacts, Reference};
use schema_types::clinical::Observation;
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use crate::identifier;

/// Whether a message was delayed in transit. If so, its arrival time is not the time of its
/// measurements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delay {
    /// The message is live.
    None,
    /// The message was queued behind the device's earlier messages.
    Queued,
    /// The message was recorded at an unknown time.
    Unknown,
    /// The retained message of an MQTT topic, which the broker sends on every subscription.
    Retained,
}

/// A patient reference in a device message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NamedPatient {
    /// A record ID or record number.
    Name(Phi<String>),
    /// The system and value of an identifier.
    Identifier(String, Phi<String>),
}

/// A patient reference, and the positions in the batch of the observations that contain it.
pub type Claim = (NamedPatient, Range<usize>);

const OTHER_PATIENT: &str =
    "the message specifies a patient that differs from the device's association";
const UNKNOWN_PATIENT: &str =
    "the device has no association, and the message specifies an unknown or ambiguous patient";

fn unattributed(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::DeviceValueUnattributed, reason)
}

/// Adds the subject of an Observation, if it is a patient. Its values start at position `first`.
pub fn note_subject(claims: &mut Vec<Claim>, facts: &FhirFacts, first: usize) {
    let named = match &facts.patient_reference {
        Some(Reference::Local { resource_type: "Patient", id }) => {
            NamedPatient::Name(Phi::new(id.clone()))
        }
        Some(Reference::Identifier { system, value, .. }) => {
            NamedPatient::Identifier(system.clone(), Phi::new(value.clone()))
        }
        Some(_) | None => return,
    };
    let end = first + facts.observations.len();
    match claims.last_mut() {
        Some((last, earlier)) if *last == named && earlier.end == first => earlier.end = end,
        Some(_) | None => claims.push((named, first..end)),
    }
}

/// Checks a message that has no timestamp. Returns `false` if its patient is certain, so that it
/// can be processed, and `true` if its patient is uncertain but it duplicates a stored message.
///
/// # Errors
/// Returns `MED-DEV-002` if the message is not stored and its patient is uncertain.
pub async fn is_undated_duplicate(
    gateway: &Gateway,
    device: &EntityId,
    digest: MessageDigest,
    is_numbered: bool,
    delay: Delay,
) -> Result<bool, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = &gateway.runtime.cached_state::<Device>(&*snapshot, device).await?.state;
    let is_certain = match delay {
        Delay::None => true,
        Delay::Queued => is_owner_certain(state, state.last_received_at),
        Delay::Unknown => is_owner_certain(state, None),
        Delay::Retained => false,
    };
    if is_certain {
        return Ok(false);
    }
    // Treat identical bytes as a duplicate only if the message has a sequence number or is an MQTT
    // retained message. Otherwise they may be a new measurement.
    let can_repeat = is_numbered || delay == Delay::Retained;
    let archived = keys::raw_chunk(&digest.0, Some(entity_ref(device)), 0);
    if can_repeat && snapshot.get(&archived).await.map_err(SubmitError::from)?.is_some() {
        return Ok(true);
    }
    Err(unattributed("the message was delayed or retained and has no timestamp"))
}

/// Rejects values that specify a patient other than the one associated with the device at the time
/// of measurement. In the values that pass, it records the specified patient, so that a later
/// association cannot contradict it.
///
/// # Errors
/// Returns `MED-DEV-002` for such a conflict, or if neither the message nor the association
/// identifies a patient.
pub async fn check_patients(
    gateway: &Gateway,
    device: &EntityId,
    summary: &SampleSummary,
    claims: &[Claim],
    observations: &mut [Observation],
) -> Result<(), ApiError> {
    if claims.is_empty() {
        return Ok(());
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let state = &gateway.runtime.cached_state::<Device>(&*snapshot, device).await?.state;
    let offset_micros = match clock::is_dated_by_arrival(summary) {
        true => 0,
        false => clock::assess(state, summary, &[]).offset_micros,
    };
    for (named, positions) in claims {
        let (bearers, is_known) = resolve(gateway, &*snapshot, named).await?;
        let mut candidates = BTreeSet::new();
        for patient in bearers {
            candidates.insert(survivor(gateway, &*snapshot, patient).await?);
        }
        let mut confirmed = None;
        for observation in observations.get_mut(positions.clone()).unwrap_or_default() {
            let at = clock::measured_time(state, observation.effective_at, offset_micros);
            let patient = match associated_patient_at(state, at) {
                Some(owner) if confirmed == Some(owner) => owner,
                Some(owner) => {
                    if !candidates.contains(&survivor(gateway, &*snapshot, owner.clone()).await?) {
                        return Err(unattributed(OTHER_PATIENT));
                    }
                    *confirmed.insert(owner)
                }
                None => {
                    let only = candidates.first().filter(|_| is_known && candidates.len() == 1);
                    only.ok_or_else(|| unattributed(UNKNOWN_PATIENT))?
                }
            };
            observation.details.named_patient = Some(patient.clone());
        }
    }
    Ok(())
}

/// Returns whether a device was associated with a patient at the given time.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn is_associated(
    gateway: &Gateway,
    device: &EntityId,
    at: Timestamp,
) -> Result<bool, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let known = gateway.runtime.cached_state::<Device>(&*snapshot, device).await?;
    Ok(associated_patient_at(&known.state, at).is_some())
}

/// Returns the records that a patient reference can denote, and whether they exist.
async fn resolve(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    named: &NamedPatient,
) -> Result<(Vec<EntityId>, bool), SubmitError> {
    Ok(match named {
        NamedPatient::Name(name) => match resolve_patient_name(gateway, snapshot, name.expose())
            .await?
        {
            NameMatch::Found(patient) => (vec![patient], true),
            NameMatch::NotFound(patient) => (vec![patient], false),
            // A number that several authorities have assigned matches every patient who has it.
            NameMatch::Several(_) => {
                let bearers = identifier::patients(gateway, snapshot, None, name.expose()).await?;
                (bearers.into_iter().collect(), true)
            }
        },
        NamedPatient::Identifier(system, value) => {
            let system = Some(system.as_str()).filter(|system| !system.is_empty());
            let bearers = identifier::patients(gateway, snapshot, system, value.expose()).await?;
            (bearers.into_iter().collect(), true)
        }
    })
}

/// Returns the surviving record into which a record was merged, or the record itself.
async fn survivor(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    mut patient: EntityId,
) -> Result<EntityId, SubmitError> {
    for _ in 0..LINK_DEPTH_MAX {
        let known = gateway.runtime.cached_state::<Patient>(snapshot, &patient).await?;
        let Some((into, _)) = &known.state.merged_into else { break };
        patient = into.clone();
    }
    Ok(patient)
}
