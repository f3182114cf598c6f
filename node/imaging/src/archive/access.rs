//! Who may do what with images, and the record of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_patient::{Patient, Withheld};
use actors_store::Snapshot;
use node_ingest::error::ApiError;
use node_ingest::gateway::{Caller, Origin};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};

use super::Archive;
use super::filing::{CurrentPatient, FiledStudy};

/// A patient whose images the caller may see, and the labels that hide some of them.
type Visible = (Arc<CurrentPatient>, Withheld);

/// The patients of one request: each is loaded and authorised once.
pub(super) struct Sight<'a> {
    archive: &'a Archive,
    caller: &'a Caller,
    operation: &'static str,
    known: BTreeMap<EntityId, Option<Visible>>,
}

impl<'a> Sight<'a> {
    pub(super) fn new(archive: &'a Archive, caller: &'a Caller, operation: &'static str) -> Self {
        Self { archive, caller, operation, known: BTreeMap::new() }
    }

    /// The current patient of a study; `None` if the caller may not see the study.
    pub(super) async fn patient(
        &mut self,
        snapshot: &dyn Snapshot,
        study: &FiledStudy,
    ) -> Result<Option<Arc<CurrentPatient>>, ApiError> {
        if study.row_owner != study.patient {
            // The ImagingStudy was moved by a plain FHIR update.
            self.archive.note_change(&study.uid);
        }
        if !self.known.contains_key(&study.patient) {
            let visible = self.load(snapshot, &study.patient).await?;
            self.known.insert(study.patient.clone(), visible);
        }
        let visible = self.known.get(&study.patient).and_then(Option::as_ref);
        let visible = visible.filter(|(_, withheld)| !withheld.hides(&study.resource_key()));
        Ok(visible.map(|(current, _)| Arc::clone(current)))
    }

    /// After a merge both records must allow it, since the images then show the survivor's name.
    async fn load(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<Visible>, ApiError> {
        let (runtime, asking) = (&self.archive.gateway.runtime, self.caller.asking());
        let current = self.archive.current_patient(snapshot, patient).await?;
        let own = runtime.known_state::<Patient>(snapshot, patient).await?;
        let survivor = runtime.known_state::<Patient>(snapshot, &current.entity).await?;
        let records = [(patient, &own.state), (&current.entity, &survivor.state)];
        if !records.into_iter().all(|one| runtime.may_read::<Patient>(asking, one, self.operation))
        {
            return Ok(None);
        }
        let labels = runtime.withheld_labels::<Patient>(asking, (patient, &own.state));
        Ok(Some((current, Withheld::of(&own.state, &labels))))
    }
}

impl Archive {
    /// Refuses callers without an accepted purpose, and those whom no policy lets do this at all.
    /// The refusal is audited.
    pub(super) async fn check(
        &self,
        caller: &Caller,
        (action, operation): (AuditAction, &'static str),
    ) -> Result<(), ApiError> {
        let place = self.gateway.directory("ImagingStudy");
        let error = if actors_core::purpose::check(&caller.purpose).is_err() {
            let reason = "the purpose of use is missing or not accepted";
            ApiError::new(ErrorCode::PurposeRefused, reason)
        } else if self.gateway.is_allowed(caller, action, (&place, operation)) {
            return Ok(());
        } else {
            ApiError::new(ErrorCode::AccessDenied, "no policy allows this")
        };
        let what = (action, operation, AuditOutcome::Denied(error.code));
        self.audit(caller, place, what).await?;
        Err(error)
    }

    /// Records an access, unless it is part of one that is on record (AUD-1).
    pub(super) async fn audit(
        &self,
        caller: &Caller,
        entity: EntityId,
        what: (AuditAction, &str, AuditOutcome),
    ) -> Result<(), ApiError> {
        let draft = self.gateway.draft(caller, &self.question(), entity, what);
        Ok(self.gateway.record_look(caller, draft).await?)
    }

    /// Records one answer that told of several patients.
    pub(super) async fn audit_all(
        &self,
        caller: &Caller,
        patients: &[EntityId],
        operation: &'static str,
    ) -> Result<(), ApiError> {
        let what = (AuditAction::Read, operation, AuditOutcome::Done);
        // A study that is open in a viewer is one access, also where two records were merged.
        if patients.len() == 1 || (caller.view.is_some() && !patients.is_empty()) {
            for patient in patients {
                self.audit(caller, patient.clone(), what).await?;
            }
            return Ok(());
        }
        let place = self.gateway.directory("ImagingStudy");
        let draft = self.gateway.draft(caller, &self.question(), place, what);
        for patients in patients.chunks(actors_runtime::limits::TOUCHED_MAX) {
            self.gateway.runtime.record_touching(draft.clone(), patients).await?;
        }
        if patients.is_empty() {
            self.gateway.runtime.record(draft, Vec::new()).await?;
        }
        Ok(())
    }

    pub(super) fn question(&self) -> Origin {
        Origin {
            source: SourceId::new("dicom"),
            command_id: CommandId::new(self.gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        }
    }
}
