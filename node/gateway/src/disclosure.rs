//! The access check shared by all interfaces (ACC-1, AUD-1).
//!
//! A [`Permit`] can be obtained only from the access decision for a patient, and a [`Disclosed`]
//! value only by committing the audit record that lists the permitted patients. An HTTP route
//! cannot respond with patient data without having done both: see [`Receipt`].

mod checks;
pub mod devices;
mod query;

use std::collections::BTreeSet;

use actors_core::{Authority, purpose};
use actors_patient::{Patient, State, Withheld};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::EntityId;

use crate::context::{Caller, Gateway, Origin};
use crate::receipt::Disclosed;

pub use self::query::QueryAccess;
pub use crate::receipt::{Content, Receipt};

/// A decision that the caller may see a patient's record, except for the withheld parts.
#[derive(Debug, Clone)]
pub struct Permit {
    patient: EntityId,
    withheld: Withheld,
    labels: Vec<String>,
}

impl Permit {
    /// Returns the patient.
    #[must_use]
    pub fn patient(&self) -> &EntityId {
        &self.patient
    }

    /// Returns the parts of the record that the caller may not see.
    #[must_use]
    pub fn withheld(&self) -> &Withheld {
        &self.withheld
    }

    /// Returns the security labels that the caller may not see, including the label for data that
    /// the purpose of use does not need.
    #[must_use]
    pub fn withheld_labels(&self) -> &[String] {
        &self.labels
    }
}

/// A response under construction: the caller, the operation, and the patients whose data it
/// contains so far.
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
    /// Starts a disclosure. The audit record is filed under `desk`, the entity that represents the
    /// endpoint rather than a patient. Policies are evaluated for `operation`.
    pub fn new(gateway: &Gateway, caller: &Caller, desk: EntityId, operation: &str) -> Self {
        let (gateway, caller, operation) = (gateway.clone(), caller.clone(), operation.to_owned());
        Self { gateway, caller, desk, operation, source: "api", patients: BTreeSet::new() }
    }

    /// Sets the interface name in the audit record. The default is `api`.
    pub fn via(self, source: &'static str) -> Self {
        Self { source, ..self }
    }

    /// Decides by policy, consent, purpose and scopes whether the caller may see a patient.
    /// Returns `None` if access is denied.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be read.
    pub async fn check(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<Permit>, SubmitError> {
        let known = self.gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
        Ok(self.check_state(patient, &known.state))
    }

    /// Like [`Disclosure::check`], for a state that is already loaded. A scan of all patients
    /// should use this, so that it does not evict the states that other readers use.
    #[must_use]
    pub fn check_state(&self, patient: &EntityId, state: &State) -> Option<Permit> {
        let (runtime, request) = (&self.gateway.runtime, self.caller.access_request());
        let has_purpose = matches!(request.authority, Authority::Internal)
            || purpose::check(request.purpose).is_ok();
        if !has_purpose || !runtime.may_read::<Patient>(request, patient, state, &self.operation) {
            return None;
        }
        let labels = runtime.withheld_labels::<Patient>(request, patient, state);
        Some(Permit { patient: patient.clone(), withheld: Withheld::of(state, &labels), labels })
    }

    /// Records that the response contains data of this patient.
    pub fn add(&mut self, permit: &Permit) {
        if !self.patients.contains(&permit.patient) {
            self.patients.insert(permit.patient.clone());
        }
    }

    /// Records that the response contains audit records about this patient, which auditors read
    /// without a per-patient access decision.
    pub fn add_audited(&mut self, patient: EntityId) {
        self.patients.insert(patient);
    }

    /// Commits the audit record with the set of patients, after which the value may be sent.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be committed. The value is then dropped.
    pub async fn release<T>(self, value: T) -> Result<Disclosed<T>, SubmitError> {
        let draft = self.audit_entry_for(self.desk.clone());
        let (runtime, patients) = (&self.gateway.runtime, Vec::from_iter(self.patients));
        match &self.caller.view {
            None => runtime.record_touching(draft, &patients).await?,
            // A console page that refreshes itself audits each patient only once.
            Some(view) => {
                let look = view.begin_access(&self.desk, &self.operation).await;
                let unseen = view.unseen(&patients);
                if !look.is_recorded() || !unseen.is_empty() {
                    runtime.record_touching(draft, &unseen).await?;
                    view.mark_audited(&unseen);
                    look.record();
                }
            }
        }
        self.caller.note(Receipt::note_disclosed);
        Ok(Disclosed(value))
    }

    /// Like [`Disclosure::release`], for a response that is usually about one patient. If it is
    /// about exactly one, or belongs to an open console page, an audit record is filed under each
    /// patient instead of under `desk`.
    ///
    /// # Errors
    /// Fails like [`Disclosure::release`].
    pub async fn release_to_trail<T>(self, value: T) -> Result<Disclosed<T>, SubmitError> {
        if self.patients.is_empty() || (self.patients.len() > 1 && self.caller.view.is_none()) {
            return self.release(value).await;
        }
        for patient in &self.patients {
            self.gateway
                .audit_access_once(&self.caller, self.audit_entry_for(patient.clone()))
                .await?;
        }
        self.caller.note(Receipt::note_disclosed);
        Ok(Disclosed(value))
    }

    /// Returns the origin under which the disclosure is audited.
    pub fn origin(&self) -> Origin {
        self.gateway.read_origin(self.source)
    }

    fn audit_entry_for(&self, entity: EntityId) -> AuditDraft {
        self.gateway.draft(
            &self.caller,
            &self.origin(),
            entity,
            AuditAction::Read,
            self.operation.as_str(),
            AuditOutcome::Done,
        )
    }
}
