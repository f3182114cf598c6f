//! Access checks for device reads. The state of a device identifies its current and former
//! patients, so reading it discloses them. Its waveforms are also their data.

use std::collections::BTreeSet;

use actors_core::{AuditDescription, Rejection};
use actors_device::command::{Command, Read, Reply};
use actors_device::state::associated_patient_at;
use actors_device::{Device, clock};
use actors_patient::Patient;
use actors_patient::state::is_known;
use actors_runtime::SubmitError;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::device::DeviceState;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use crate::context::{Caller, Gateway};
use crate::disclosure::{Disclosure, QueryAccess};
use crate::receipt::Disclosed;
use crate::renewed_snapshot::RenewedSnapshot;
use crate::waveforms::{BufferedWaveform, WaveformSegment, Waveforms};

const OPERATION: &str = "device-state";
const STRIP: &str = "device-strip";

/// A device without the associations of patients whom the caller may not see.
#[derive(Debug)]
pub struct VisibleDevice {
    /// The state.
    pub state: Box<DeviceState>,
    /// The start of the current association, if that association is withheld.
    pub withheld_since: Option<Timestamp>,
}

/// Reads a device through the interface `source`.
///
/// # Errors
/// Returns [`SubmitError`] if the device entity denies the read or the store fails.
pub async fn device(
    gateway: &Gateway,
    caller: &Caller,
    source: &'static str,
    device: &EntityId,
) -> Result<Disclosed<VisibleDevice>, SubmitError> {
    let mut state = ask(gateway, caller, source, device).await?;
    let current = state.association.iter().map(|(patient, _)| patient);
    let past = state.past_associations.iter().map(|(patient, ..)| patient);
    let patients: BTreeSet<EntityId> = current.chain(past).cloned().collect();
    let access = QueryAccess::for_operation(gateway, caller, device.clone(), OPERATION, &[]);
    let mut disclosure = Disclosure::new(gateway, caller, device.clone(), OPERATION).via(source);
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    for patient in &patients {
        let record = Box::pin(gateway.runtime.cached_state::<Patient>(&snapshot, patient)).await?;
        // An erased patient is omitted.
        if let Some(permit) =
            access.check(patient, &record.state).filter(|_| is_known(&record.state))
        {
            disclosure.add(&permit);
        }
    }
    let is_shown = |patient: &EntityId| disclosure.patients.contains(patient);
    state.past_associations.retain(|(patient, ..)| is_shown(patient));
    let withheld = state.association.take_if(|(patient, _)| !is_shown(patient));
    let visible = VisibleDevice { state, withheld_since: withheld.map(|(_, since)| since) };
    if disclosure.patients.is_empty() {
        // The device entity has already audited the read.
        return Ok(Disclosed(visible));
    }
    disclosure.release(visible).await
}

/// Reads the latest waveforms of a device: those since its current association began or, without an
/// association, those whose patients the caller may see.
///
/// # Errors
/// Returns [`SubmitError`] if access to the device or its current patient is denied, or the store
/// fails.
pub async fn strip(
    gateway: &Gateway,
    caller: &Caller,
    device: &EntityId,
) -> Result<Disclosed<Vec<BufferedWaveform>>, SubmitError> {
    let state = ask(gateway, caller, "api", device).await?;
    let (current, since) = state.association.clone().unzip();
    let mut curves = gateway.shared.get::<Waveforms>().of(device, since);
    let stretches = curves.iter().flat_map(|curve| &curve.stretches);
    let measured = stretches.flat_map(|stretch| patients_of(&state, stretch));
    let patients: BTreeSet<EntityId> = measured.chain(&current).cloned().collect();
    let mut disclosure = Disclosure::new(gateway, caller, device.clone(), STRIP);
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let findings = ResourceKey { resource_type: "Observation".to_owned(), id: String::new() };
    for patient in patients {
        let record = Box::pin(gateway.runtime.cached_state::<Patient>(&snapshot, &patient)).await?;
        let is_erased = !is_known(&record.state) && current.as_ref() != Some(&patient);
        let permit = disclosure.check_state(&patient, &record.state).filter(|_| !is_erased);
        match permit.filter(|permit| !permit.withheld().hides(&findings)) {
            Some(permit) => disclosure.add(&permit),
            None if current.as_ref() == Some(&patient) => {
                let (action, code) = (AuditAction::Read, ErrorCode::AccessDenied);
                let draft = gateway.draft(
                    caller,
                    &disclosure.origin(),
                    patient,
                    action,
                    STRIP,
                    AuditOutcome::Denied(code),
                );
                gateway.audit_access_once(caller, draft).await?;
                let reason = "no policy allows this for the patient of the device";
                return Err(
                    Rejection::denied(code, reason, AuditDescription::new(action, STRIP)).into()
                );
            }
            None => {}
        }
    }
    let is_shown = |patient: &EntityId| disclosure.patients.contains(patient);
    for curve in &mut curves {
        curve.stretches.retain(|stretch| patients_of(&state, stretch).all(is_shown));
    }
    if disclosure.patients.is_empty() {
        return Ok(Disclosed(curves));
    }
    disclosure.release_to_trail(curves).await
}

/// Returns the patients to whom a waveform segment may belong. Its timestamp may be on the device's
/// clock or the node's.
fn patients_of<'a>(
    state: &'a DeviceState,
    stretch: &'a WaveformSegment,
) -> impl Iterator<Item = &'a EntityId> {
    let times =
        [stretch.begins_at, clock::to_hospital_time(stretch.begins_at, state.clock_offset_micros)];
    times.into_iter().filter_map(|at| associated_patient_at(state, at)).chain(&stretch.patient)
}

async fn ask(
    gateway: &Gateway,
    caller: &Caller,
    source: &'static str,
    device: &EntityId,
) -> Result<Box<DeviceState>, SubmitError> {
    let read = Command::Read(Read::State);
    let (reply, _) = gateway.ask_via::<Device>(caller, source, device.clone(), read).await?;
    let Reply::State(state) = reply else { return Err(SubmitError::OutcomeUnknown) };
    Ok(state)
}
