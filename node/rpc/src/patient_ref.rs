//! Resolves the patient to which a call refers. The "name" in a call is a record key or an
//! identifier, not a personal name, and has the same meaning in reads and writes on every
//! interface. An unknown patient is created under the name used by the first observation, so
//! messages can arrive in any order.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use node_gateway::context::Caller;
use node_gateway::identity::{AMBIGUOUS_IDENTIFIER, NameMatch, resolve_patient_name};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use crate::failure::Failure;
use crate::service::Service;

/// A reference to a patient by the name that a caller supplied. It is resolved once and then
/// cached.
#[derive(Debug, Clone)]
pub(crate) struct PatientRef {
    name: String,
    by_key: EntityId,
    found: OnceLock<EntityId>,
    turns: Arc<CallOrder>,
}

/// A lock that makes the calls of one connection proceed in arrival order.
type CallOrder = tokio::sync::Mutex<()>;

impl PatientRef {
    pub(crate) fn new(service: &Service, name: &str, turns: &Arc<CallOrder>) -> Self {
        let by_key = service.gateway.patient(name);
        let found = OnceLock::new();
        if service.known.has(&by_key) {
            let _is_first = found.set(by_key.clone());
        }
        Self { name: name.to_owned(), by_key, found, turns: Arc::clone(turns) }
    }

    /// Returns the patient's key as far as it is known without a lookup. Used to audit denied
    /// calls.
    pub(crate) fn key_before_lookup(&self) -> EntityId {
        self.found.get().unwrap_or(&self.by_key).clone()
    }

    /// Resolves the patient and starts `work` before the connection's next call proceeds. A call
    /// therefore cannot overtake another because its name resolves faster (ORD-1).
    ///
    /// # Errors
    /// Returns the errors of [`PatientRef::patient`] and of `work`.
    pub(crate) async fn with_patient<T, F>(
        &self,
        service: &Service,
        caller: &Caller,
        action: AuditAction,
        work: impl FnOnce(EntityId) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let mut turn = Some(self.turns.lock().await);
        let mut work = pin!(work(self.patient(service, caller, action).await?));
        poll_fn(|context| {
            let polled = work.as_mut().poll(context);
            drop(turn.take());
            polled
        })
        .await
    }

    /// Resolves the patient.
    ///
    /// # Errors
    /// Returns `MED-PAT-002` if the name matches several patients. The attempt is audited (AUD-1).
    pub(crate) async fn patient(
        &self,
        service: &Service,
        caller: &Caller,
        action: AuditAction,
    ) -> Result<EntityId, Failure> {
        match self.found.get() {
            Some(found) => Ok(found.clone()),
            None => Box::pin(self.look_up(service, caller, action)).await,
        }
    }

    async fn look_up(
        &self,
        service: &Service,
        caller: &Caller,
        action: AuditAction,
    ) -> Result<EntityId, Failure> {
        let snapshot = service.gateway.runtime.snapshot().await?;
        let named = resolve_patient_name(&service.gateway, &*snapshot, &self.name).await?;
        drop(snapshot);
        match named {
            NameMatch::Found(patient) => {
                if patient == self.by_key {
                    service.known.add(&patient);
                }
                Ok(self.found.get_or_init(|| patient).clone())
            }
            // Do not cache this result: a later admission may assign the identifier to a patient.
            NameMatch::NotFound(patient) => Ok(patient),
            NameMatch::Several(one) => {
                let failure = Failure::new(ErrorCode::PatientAmbiguous, AMBIGUOUS_IDENTIFIER);
                Err(service.audit_rejection(caller, one, action, "rpc-patient", failure).await)
            }
        }
    }
}
