//! A write to a device changes the records of the patients who wear it, so it needs the access
//! decision for each of them and an entry in their audit trails.
//!
//! Sending systems are never denied. Their samples cause no state to be read and no additional
//! audit record.

use std::collections::BTreeSet;

use actors_core::{AuditDescription, Authority, Entity as _, Rejection};
use actors_device::state::associated_patient_at;
use actors_device::{Command, Device, State, clock};
use actors_patient::Patient;
use actors_runtime::{AccessRequest, SubmitError};
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

/// An authorised write to a device, to be audited after its commit.
#[derive(Debug, Clone)]
#[must_use]
pub struct DeviceWrite {
    device: EntityId,
    action: AuditAction,
    operation: String,
    patients: Vec<EntityId>,
}

/// The kind of principal that writes to a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writer {
    /// The node itself, or any client of a node with authentication disabled.
    Unchecked,
    /// A principal with the role `system`, or one that may read no patient.
    SendingSystem,
    /// Any other principal.
    User,
}

impl Writer {
    /// Classifies the caller of a write.
    pub fn of(gateway: &Gateway, caller: &Caller) -> Self {
        if !matches!(caller.authority, Authority::Granted(_)) {
            return Self::Unchecked;
        }
        user(gateway, caller).map_or(Self::SendingSystem, |_| Self::User)
    }
}

/// Returns the permissions of the user behind a request. An app's SMART scopes are checked
/// separately, by the device entity.
fn user(gateway: &Gateway, caller: &Caller) -> Option<Authority> {
    gateway.runtime.user_authority(caller.access_request(), &gateway.patient(""))
}

impl DeviceWrite {
    /// Authorises a command for the patients that it affects.
    ///
    /// # Errors
    /// Returns [`SubmitError::Rejected`] after auditing the denial in the patient's trail. If
    /// access is denied to the patient who was to be associated, that patient is reported as
    /// unknown.
    pub async fn check(
        gateway: &Gateway,
        caller: &Caller,
        origin: &Origin,
        device: &EntityId,
        command: &Command,
    ) -> Result<Self, SubmitError> {
        let (action, operation) = match command {
            Command::RecordSamples { .. } => (AuditAction::Create, "device-samples"),
            Command::Associate { .. } => (AuditAction::Update, "device-associate"),
            Command::Dissociate { .. } => (AuditAction::Update, "device-dissociate"),
            Command::SetInterval { .. } => (AuditAction::Update, "device-interval"),
            Command::StoreResources { .. }
            | Command::Notice(_)
            | Command::Timer(_)
            | Command::Read(_)
            | Command::Reattribute(_) => (AuditAction::Execute, "device-command"),
        };
        let mut write = Self::new(device, action, operation, BTreeSet::new());
        let writer = Writer::of(gateway, caller);
        let is_report = writer == Writer::SendingSystem && action == AuditAction::Create;
        if writer == Writer::Unchecked || is_report {
            return Ok(write);
        }
        let runtime = &gateway.runtime;
        let snapshot = runtime.snapshot().await?;
        let known = Box::pin(runtime.cached_state::<Device>(&*snapshot, device)).await?;
        drop(snapshot);
        let named =
            if let Command::Associate { patient, .. } = command { Some(patient) } else { None };
        // Check the patient to be associated first. Otherwise a denial for one of the other
        // patients could reveal that this patient exists.
        let others = wearers(&known.state, command).into_iter().filter(|one| Some(*one) != named);
        write.patients = named.into_iter().chain(others).cloned().collect();
        Box::pin(write.decide(gateway, caller, origin, named)).await?;
        Ok(write)
    }

    /// Authorises a user's write of a resource that a device stores for these patients.
    ///
    /// # Errors
    /// Fails like [`DeviceWrite::check`].
    pub(crate) async fn check_resource(
        gateway: &Gateway,
        caller: &Caller,
        origin: &Origin,
        device: &EntityId,
        patients: BTreeSet<EntityId>,
        action: AuditAction,
        operation: &str,
    ) -> Result<Self, SubmitError> {
        let write = Self::new(device, action, operation, patients);
        write.decide(gateway, caller, origin, None).await?;
        Ok(write)
    }

    fn new(
        device: &EntityId,
        action: AuditAction,
        operation: &str,
        patients: BTreeSet<EntityId>,
    ) -> Self {
        let (device, operation) = (device.clone(), operation.to_owned());
        Self { device, action, operation, patients: Vec::from_iter(patients) }
    }

    /// Authorises the write for each patient. A user also needs read access, because the response
    /// identifies the patient.
    async fn decide(
        &self,
        gateway: &Gateway,
        caller: &Caller,
        origin: &Origin,
        named: Option<&EntityId>,
    ) -> Result<(), SubmitError> {
        let Some(authority) = user(gateway, caller) else { return Ok(()) };
        let runtime = &gateway.runtime;
        let request = AccessRequest { authority: &authority, ..caller.access_request() };
        let (action, operation) = (self.action, self.operation.as_str());
        let snapshot = RenewedSnapshot::begin(runtime).await?;
        for patient in &self.patients {
            let known = Box::pin(runtime.cached_state::<Patient>(&snapshot, patient)).await?;
            if runtime.may_read::<Patient>(request, patient, &known.state, operation)
                && runtime.may_change::<Patient>(request, patient, &known.state, action, operation)
            {
                continue;
            }
            let outcome = AuditOutcome::Denied(ErrorCode::AccessDenied);
            let draft = gateway.draft(caller, origin, patient.clone(), action, operation, outcome);
            runtime.record(draft, Vec::new()).await?;
            let (code, reason) = if named == Some(patient) {
                Patient::UNKNOWN
            } else {
                (ErrorCode::AccessDenied, "no policy allows this for the patient of the device")
            };
            return Err(
                Rejection::denied(code, reason, AuditDescription::new(action, operation)).into()
            );
        }
        Ok(())
    }

    /// Adds the write to the audit trail of each patient.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be committed.
    pub async fn record(
        &self,
        gateway: &Gateway,
        caller: &Caller,
        origin: &Origin,
    ) -> Result<(), SubmitError> {
        if self.patients.is_empty() {
            return Ok(());
        }
        let draft = gateway.draft(
            caller,
            origin,
            self.device.clone(),
            self.action,
            self.operation.as_str(),
            AuditOutcome::Done,
        );
        Box::pin(gateway.runtime.record_touching(draft, &self.patients)).await
    }
}

/// Returns the current patient of a device, and the former patients whose values a command affects.
fn wearers<'a>(state: &'a State, command: &Command) -> BTreeSet<&'a EntityId> {
    let mut patients: BTreeSet<_> = state.association.iter().map(|(one, _)| one).collect();
    let since = |at: Timestamp| {
        let past = state.past_associations.iter();
        past.filter(move |(_, _, to)| *to > at).map(|(one, ..)| one)
    };
    match command {
        Command::Associate { at, .. } | Command::Dissociate { at } => patients.extend(since(*at)),
        Command::RecordSamples { summary, observations } => {
            // The device entity will correct the timestamps by either its stored clock offset or
            // one estimated from this batch, depending on the order of the batches. Consider both.
            let assessed = clock::assess(state, summary, observations).offset_micros;
            let offsets = match clock::is_dated_by_arrival(summary) {
                true => [0, 0],
                false => [assessed, state.clock_offset_micros],
            };
            for one in observations {
                let times = offsets.map(|by| clock::measured_time(state, one.effective_at, by));
                patients
                    .extend(times.into_iter().filter_map(|at| associated_patient_at(state, at)));
            }
        }
        Command::SetInterval { .. }
        | Command::StoreResources { .. }
        | Command::Notice(_)
        | Command::Timer(_)
        | Command::Read(_)
        | Command::Reattribute(_) => {}
    }
    patients
}
