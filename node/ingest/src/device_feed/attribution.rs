//! Checks before values go to their device: that a delayed value without a timestamp has a certain
//! owner, and that a patient whom the device names is the associated one (DEV-10, ID-1). They read
//! stored state, and run only for such messages.

use std::collections::BTreeSet;
use std::ops::Range;

use actors_device::state::{is_owner_certain, measured_at};
use actors_device::{Device, clock};
use actors_patient::Patient;
use actors_patient::limits::LINK_DEPTH_MAX;
use actors_runtime::{SubmitError, entity_ref};
use actors_store::{Snapshot, keys};
use schema_fhir::{FhirFacts, Reference};
use schema_types::clinical::Observation;
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use crate::error::ApiError;
use crate::fhir::identified;
use crate::gateway::Gateway;
use crate::identity::{NameMatch, patient_named};

/// Whether a message waited on its way. If so, its arrival is not the time of its measurements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delay {
    /// It is live.
    None,
    /// It waited in a queue, behind the device's earlier messages.
    Queued,
    /// It was recorded at an unknown time.
    Unknown,
    /// It is the retained message of an MQTT topic, which the broker sends at every subscription.
    Retained,
}

/// A patient as a device message names them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NamedPatient {
    /// A record id or number.
    Name(Phi<String>),
    /// The system and value of an identifier.
    Identifier(String, Phi<String>),
}

/// A named patient, and the positions in their batch of the observations that name them.
pub(crate) type Claim = (NamedPatient, Range<usize>);

const OTHER_PATIENT: &str = "the message names another patient than the device's association";
const UNKNOWN_PATIENT: &str =
    "the device has no association, and the message names an unknown or ambiguous patient";

fn unattributed(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::DeviceValueUnattributed, reason)
}

/// Adds the subject of an Observation, if it is a patient. Its values start at position `first`.
pub(super) fn note_subject(claims: &mut Vec<Claim>, facts: &FhirFacts, first: usize) {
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

/// Whether a delayed message without a timestamp is stored already.
///
/// # Errors
/// `MED-DEV-002` when it is not, and its patient is not certain.
pub(super) async fn is_undated_repeat(
    gateway: &Gateway,
    (device, digest, is_numbered): (&EntityId, MessageDigest, bool),
    delay: Delay,
) -> Result<bool, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = &gateway.runtime.known_state::<Device>(&*snapshot, device).await?.state;
    let is_certain = match delay {
        Delay::None => true,
        Delay::Queued => is_owner_certain(state, state.last_received_at),
        Delay::Unknown => is_owner_certain(state, None),
        Delay::Retained => false,
    };
    if is_certain {
        return Ok(false);
    }
    // Otherwise the same bytes may be another measurement.
    let can_repeat = is_numbered || delay == Delay::Retained;
    let archived = keys::raw_chunk(&digest.0, Some(entity_ref(device)), 0);
    if can_repeat && snapshot.get(&archived).await.map_err(SubmitError::from)?.is_some() {
        return Ok(true);
    }
    Err(unattributed("the message was delayed or retained and has no timestamp"))
}

/// Rejects values that name another patient than the one associated when they were measured, and
/// records the named patient in the others, so that a later association cannot contradict it.
///
/// # Errors
/// `MED-DEV-002` for such a conflict, and when neither name nor association identifies a patient.
pub(crate) async fn check_patients(
    gateway: &Gateway,
    (device, summary): (&EntityId, &SampleSummary),
    claims: &[Claim],
    observations: &mut [Observation],
) -> Result<(), ApiError> {
    if claims.is_empty() {
        return Ok(());
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let state = &gateway.runtime.known_state::<Device>(&*snapshot, device).await?.state;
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
            let patient = match measured_at(state, at) {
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

/// Whether a device had a patient at a time.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn is_associated(
    gateway: &Gateway,
    device: &EntityId,
    at: Timestamp,
) -> Result<bool, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let known = gateway.runtime.known_state::<Device>(&*snapshot, device).await?;
    Ok(measured_at(&known.state, at).is_some())
}

/// The records that a name can mean, and whether they exist.
async fn resolve(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    named: &NamedPatient,
) -> Result<(Vec<EntityId>, bool), SubmitError> {
    Ok(match named {
        NamedPatient::Name(name) => match patient_named(gateway, snapshot, name.expose()).await? {
            NameMatch::Somebody(patient) => (vec![patient], true),
            NameMatch::Nobody(patient) => (vec![patient], false),
            // A number that several authorities assigned confirms each of its bearers.
            NameMatch::Several(_) => {
                let bearers =
                    identified::patients(gateway, snapshot, (None, name.expose())).await?;
                (bearers.into_iter().collect(), true)
            }
        },
        NamedPatient::Identifier(system, value) => {
            let system = Some(system.as_str()).filter(|system| !system.is_empty());
            let bearers = identified::patients(gateway, snapshot, (system, value.expose())).await?;
            (bearers.into_iter().collect(), true)
        }
    })
}

/// The record in use that a record was merged into, or itself.
async fn survivor(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    mut patient: EntityId,
) -> Result<EntityId, SubmitError> {
    for _ in 0..LINK_DEPTH_MAX {
        let known = gateway.runtime.known_state::<Patient>(snapshot, &patient).await?;
        let Some((into, _)) = &known.state.merged_into else { break };
        patient = into.clone();
    }
    Ok(patient)
}
