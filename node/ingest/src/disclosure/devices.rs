//! The state of a device names the patients who wear or wore it, so reading it discloses them.

use std::collections::BTreeSet;

use actors_device::Device;
use actors_device::command::{Command, Read, Reply};
use actors_patient::Patient;
use actors_runtime::SubmitError;
use schema_types::device::DeviceState;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::{Disclosed, Disclosure, QueryAccess};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::{Caller, Gateway};

const OPERATION: &str = "device-state";

/// A device without the associations of patients whom the caller may not see.
#[derive(Debug)]
pub struct VisibleDevice {
    /// The state.
    pub state: Box<DeviceState>,
    /// The start of the current association, if that was left out.
    pub withheld_since: Option<Timestamp>,
}

/// Reads a device through the interface `source`.
///
/// # Errors
/// [`SubmitError`] when the device refuses, or the store fails.
pub async fn device(
    (gateway, caller): (&Gateway, &Caller),
    source: &'static str,
    device: &EntityId,
) -> Result<Disclosed<VisibleDevice>, SubmitError> {
    let read = Command::Read(Read::State);
    let (Reply::State(mut state), _) =
        gateway.ask_via::<Device>((caller, source), device.clone(), read).await?
    else {
        return Err(SubmitError::OutcomeUnknown);
    };
    let current = state.association.iter().map(|(patient, _)| patient);
    let past = state.past_associations.iter().map(|(patient, ..)| patient);
    let patients: BTreeSet<EntityId> = current.chain(past).cloned().collect();
    let access = QueryAccess::for_operation((gateway, caller), (device.clone(), OPERATION), &[]);
    let mut disclosure = Disclosure::new(gateway, caller, (device.clone(), OPERATION)).via(source);
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    for patient in &patients {
        let record = Box::pin(gateway.runtime.known_state::<Patient>(&snapshot, patient)).await?;
        if let Some(permit) = access.check(patient, &record.state) {
            disclosure.add(&permit);
        }
    }
    let is_shown = |patient: &EntityId| disclosure.patients.contains(patient);
    state.past_associations.retain(|(patient, ..)| is_shown(patient));
    let withheld = state.association.take_if(|(patient, _)| !is_shown(patient));
    let visible = VisibleDevice { state, withheld_since: withheld.map(|(_, since)| since) };
    if disclosure.patients.is_empty() {
        // The device has recorded the read.
        return Ok(Disclosed(visible));
    }
    disclosure.release(visible).await
}
