//! The access check of all interfaces (ACC-1, AUD-1).
//!
//! A [`Permit`] can be obtained only from the access decision for a patient, and a [`Disclosed`]
//! value only by committing the audit record that lists the permitted patients. An HTTP route
//! cannot respond with patient data without having done both: see [`Receipt`].

mod checks;
mod device_writes;
mod devices;
mod query;
mod receipt;

use std::collections::BTreeSet;

use actors_core::{Authority, purpose};
use actors_patient::{Patient, State, Withheld};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::EntityId;

use crate::gateway::{Caller, Gateway, Origin};

pub(crate) use self::device_writes::{DeviceWrite, Writer};
pub(crate) use self::devices::strip;
pub use self::devices::{VisibleDevice, device};
pub use self::query::QueryAccess;
pub use self::receipt::{Content, Receipt};

/// The decision that the caller may see a patient, except for what is withheld.
#[derive(Debug, Clone)]
pub struct Permit {
    patient: EntityId,
    withheld: Withheld,
    labels: Vec<String>,
}

impl Permit {
    /// The patient.
    #[must_use]
    pub fn patient(&self) -> &EntityId {
        &self.patient
    }

    /// The parts of the record that the caller may not see.
    #[must_use]
    pub fn withheld(&self) -> &Withheld {
        &self.withheld
    }

    /// The labels that the caller may not see, including that of what the purpose does not need.
    #[must_use]
    pub fn withheld_labels(&self) -> &[String] {
        &self.labels
    }
}

/// A value whose disclosure is in the audit log.
#[derive(Debug)]
#[must_use]
pub struct Disclosed<T>(T);

impl<T> Disclosed<T> {
    /// The value.
    pub fn into_inner(self) -> T {
        self.0
    }
}

/// An answer under construction: who asks for what, and whose data it contains so far.
#[must_use]
pub struct Disclosure {
    gateway: Gateway,
    caller: Caller,
    desk: EntityId,
    operation: String,
    source: &'static str,
    patients: BTreeSet<EntityId>,
}

impl Disclosure {
    /// Begins a disclosure. The audit record is filed under `desk`; policies see `operation`.
    pub fn new(gateway: &Gateway, caller: &Caller, (desk, operation): (EntityId, &str)) -> Self {
        let (gateway, caller, operation) = (gateway.clone(), caller.clone(), operation.to_owned());
        Self { gateway, caller, desk, operation, source: "api", patients: BTreeSet::new() }
    }

    /// Names the interface in the audit record; the default is `api`.
    pub fn via(self, source: &'static str) -> Self {
        Self { source, ..self }
    }

    /// Decides by policy, consent, purpose and scopes whether the caller may see a patient.
    /// Returns `None` if access is denied.
    ///
    /// # Errors
    /// [`SubmitError`] when the record cannot be read.
    pub async fn check(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<Permit>, SubmitError> {
        let known = self.gateway.runtime.known_state::<Patient>(snapshot, patient).await?;
        Ok(self.check_state(patient, &known.state))
    }

    /// Like [`Disclosure::check`], for a state that is already loaded. A scan of all patients
    /// should use this, so that it does not evict the states that other readers use.
    #[must_use]
    pub fn check_state(&self, patient: &EntityId, state: &State) -> Option<Permit> {
        let (runtime, request) = (&self.gateway.runtime, self.caller.asking());
        let has_purpose = matches!(request.authority, Authority::Internal)
            || purpose::check(request.purpose).is_ok();
        if !has_purpose || !runtime.may_read::<Patient>(request, (patient, state), &self.operation)
        {
            return None;
        }
        let labels = runtime.withheld_labels::<Patient>(request, (patient, state));
        Some(Permit { patient: patient.clone(), withheld: Withheld::of(state, &labels), labels })
    }

    /// Notes that the answer contains data of this patient.
    pub fn add(&mut self, permit: &Permit) {
        if !self.patients.contains(&permit.patient) {
            self.patients.insert(permit.patient.clone());
        }
    }

    /// Notes that the answer contains audit records about this patient, which auditors read
    /// without a decision for the patient.
    pub(crate) fn add_audited(&mut self, patient: EntityId) {
        self.patients.insert(patient);
    }

    /// Commits the audit record with the set of patients, after which the value may be sent.
    ///
    /// # Errors
    /// [`SubmitError`] when the record cannot be committed; the value is dropped.
    pub async fn release<T>(self, value: T) -> Result<Disclosed<T>, SubmitError> {
        let draft = self.draft(self.desk.clone());
        let (runtime, patients) = (&self.gateway.runtime, Vec::from_iter(self.patients));
        match &self.caller.view {
            None => runtime.record_touching(draft, &patients).await?,
            // A page that stays open records each patient once.
            Some(view) => {
                let look = view.glance(&self.desk, &self.operation).await;
                let unseen = view.unseen(&patients);
                if !look.is_recorded() || !unseen.is_empty() {
                    runtime.record_touching(draft, &unseen).await?;
                    view.saw(&unseen);
                    look.record();
                }
            }
        }
        self.caller.note(Receipt::note_disclosed);
        Ok(Disclosed(value))
    }

    /// Like [`Disclosure::release`], for an answer that is usually about one person. The record is
    /// then filed under the patient, as are those of an open page.
    ///
    /// # Errors
    /// As [`Disclosure::release`].
    pub async fn release_to_trail<T>(self, value: T) -> Result<Disclosed<T>, SubmitError> {
        if self.patients.is_empty() || (self.patients.len() > 1 && self.caller.view.is_none()) {
            return self.release(value).await;
        }
        for patient in &self.patients {
            self.gateway.record_look(&self.caller, self.draft(patient.clone())).await?;
        }
        self.caller.note(Receipt::note_disclosed);
        Ok(Disclosed(value))
    }

    pub(crate) fn origin(&self) -> Origin {
        self.gateway.read_origin(self.source)
    }

    fn draft(&self, entity: EntityId) -> AuditDraft {
        let what = (AuditAction::Read, self.operation.as_str(), AuditOutcome::Done);
        self.gateway.draft(&self.caller, &self.origin(), entity, what)
    }
}
