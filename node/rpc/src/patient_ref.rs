//! The patient that a call is about. A name means the same in reads and writes and on every
//! interface: a key, or an identifier that leads to a record. An unknown patient is created under
//! the name that the first observation uses, so that messages may arrive in any order.

use std::collections::BTreeSet;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use node_ingest::gateway::Caller;
use node_ingest::identity::{NameMatch, SEVERAL, patient_named};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use crate::failure::Failure;
use crate::limits::KNOWN_KEYS_MAX;
use crate::service::Service;

/// A patient by the name that a caller gave; found once, then kept, as the object that it is.
#[derive(Debug, Clone)]
pub(crate) struct PatientRef {
    name: String,
    by_key: EntityId,
    found: OnceLock<EntityId>,
    turns: Arc<CallOrder>,
}

/// The calls of one connection, which go on in the order in which they came.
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

    /// Who it is as far as is known without looking: for the trail of what was refused.
    pub(crate) fn key_before_lookup(&self) -> EntityId {
        self.found.get().unwrap_or(&self.by_key).clone()
    }

    /// Finds the patient and begins the work before the next call of the connection goes on: none
    /// overtakes another because its name was found sooner (ORD-1).
    ///
    /// # Errors
    /// As [`PatientRef::patient`], and what the work answers.
    pub(crate) async fn about<T, F>(
        &self,
        service: &Service,
        asked: (&Caller, AuditAction),
        work: impl FnOnce(EntityId) -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let mut turn = Some(self.turns.lock().await);
        let mut work = pin!(work(self.patient(service, asked).await?));
        poll_fn(|context| {
            let polled = work.as_mut().poll(context);
            drop(turn.take());
            polled
        })
        .await
    }

    /// The patient.
    ///
    /// # Errors
    /// `MED-PAT-002` when the name means several; the attempt is on record (AUD-1).
    pub(crate) async fn patient(
        &self,
        service: &Service,
        (caller, action): (&Caller, AuditAction),
    ) -> Result<EntityId, Failure> {
        match self.found.get() {
            Some(found) => Ok(found.clone()),
            None => Box::pin(self.look_up(service, (caller, action))).await,
        }
    }

    async fn look_up(
        &self,
        service: &Service,
        (caller, action): (&Caller, AuditAction),
    ) -> Result<EntityId, Failure> {
        let snapshot = service.gateway.runtime.snapshot().await?;
        let named = patient_named(&service.gateway, &*snapshot, &self.name).await?;
        drop(snapshot);
        match named {
            NameMatch::Somebody(patient) => {
                if patient == self.by_key {
                    service.known.add(&patient);
                }
                Ok(self.found.get_or_init(|| patient).clone())
            }
            // Asked again next time: by then an admission may have said whose number it is.
            NameMatch::Nobody(patient) => Ok(patient),
            NameMatch::Several(one) => {
                let failure = Failure::new(ErrorCode::PatientAmbiguous, SEVERAL);
                Err(service.refuse(caller, (one, action, "rpc-patient"), failure).await)
            }
        }
    }
}

/// Keys that are known to have a record, so that a load of observations does not look for each. A
/// record that has a key keeps it, and a key goes before any number.
#[derive(Debug, Default)]
pub(crate) struct KnownKeys(Mutex<BTreeSet<EntityId>>);

impl KnownKeys {
    fn has(&self, patient: &EntityId) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(patient)
    }

    fn add(&self, patient: &EntityId) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN_KEYS_MAX {
            known.clear();
        }
        known.insert(patient.clone());
    }
}
