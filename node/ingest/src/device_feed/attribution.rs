//! Checks before values go to their device: that a delayed value without a timestamp has a certain
//! owner, and that a patient whom the device names is the associated one (DEV-10, ID-1). They read
//! stored state, and run only for such messages.

use std::collections::BTreeSet;

use actors_device::state::{is_owner_certain, measured_at};
use actors_device::{Device, clock};
use actors_patient::Patient;
use actors_patient::limits::LINK_DEPTH_MAX;
use actors_runtime::{SubmitError, entity_ref};
use actors_store::{Snapshot, keys};
use schema_fhir::{FhirFacts, Reference};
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

/// A named patient, and the times of the values that name them, on the device clock.
pub(crate) type Claim = (NamedPatient, Vec<Timestamp>);

fn unattributed(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::DeviceValueUnattributed, reason)
}

/// Adds the subject of an Observation, if it is a patient.
pub(super) fn note_subject(claims: &mut Vec<Claim>, facts: &FhirFacts) {
    let named = match &facts.patient_reference {
        Some(Reference::Local { resource_type: "Patient", id }) => {
            NamedPatient::Name(Phi::new(id.clone()))
        }
        Some(Reference::Identifier { system, value, .. }) => {
            NamedPatient::Identifier(system.clone(), Phi::new(value.clone()))
        }
        Some(_) | None => return,
    };
    let times = facts.observations.iter().map(|one| one.effective_at);
    match claims.last_mut() {
        Some((last, earlier)) if *last == named => earlier.extend(times),
        Some(_) | None => claims.push((named, times.collect())),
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

/// Rejects values that name another patient than the one associated when they were measured.
///
/// # Errors
/// `MED-DEV-002` for such a conflict.
pub(crate) async fn check_patients(
    gateway: &Gateway,
    device: &EntityId,
    summary: &SampleSummary,
    claims: &[Claim],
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
    for (named, times) in claims {
        let mut candidates = BTreeSet::new();
        for patient in resolve(gateway, &*snapshot, named).await? {
            candidates.insert(survivor(gateway, &*snapshot, patient).await?);
        }
        let mut owners = BTreeSet::new();
        for at in times {
            owners.extend(measured_at(state, clock::corrected(*at, offset_micros)).cloned());
        }
        for owner in owners {
            if !candidates.contains(&survivor(gateway, &*snapshot, owner).await?) {
                let reason = "the message names another patient than the device's association";
                return Err(unattributed(reason));
            }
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

async fn resolve(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    named: &NamedPatient,
) -> Result<Vec<EntityId>, SubmitError> {
    Ok(match named {
        NamedPatient::Name(name) => match patient_named(gateway, snapshot, name.expose()).await? {
            NameMatch::Somebody(patient) | NameMatch::Nobody(patient) => vec![patient],
            // A number that several authorities assigned confirms each of its bearers.
            NameMatch::Several(_) => {
                let bearers =
                    identified::patients(gateway, snapshot, (None, name.expose())).await?;
                bearers.into_iter().collect()
            }
        },
        NamedPatient::Identifier(system, value) => {
            let system = Some(system.as_str()).filter(|system| !system.is_empty());
            let bearers = identified::patients(gateway, snapshot, (system, value.expose())).await?;
            bearers.into_iter().collect()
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
