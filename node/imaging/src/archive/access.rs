//! Who may do what with images, and the record of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::purpose::Needless;
use actors_store::Snapshot;
use node_ingest::disclosure::{Disclosed, Disclosure, Permit};
use node_ingest::error::ApiError;
use node_ingest::gateway::{Caller, Origin};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};

use super::Archive;
use super::filing::{CurrentPatient, FiledStudy};

const SOURCE: &str = "dicom";

/// Whether the purpose of use hides who patients are.
pub(crate) fn hides_identity(caller: &Caller) -> bool {
    Needless::of(&caller.purpose) == Some(Needless::Identity)
}

/// A patient whose images the caller may see.
struct Visible {
    current: Arc<CurrentPatient>,
    own: Permit,
    survivor: Permit,
}

/// The patients of one request: each is loaded and authorised once.
pub(super) struct Sight<'a> {
    archive: &'a Archive,
    disclosure: Disclosure,
    known: BTreeMap<EntityId, Option<Visible>>,
}

impl<'a> Sight<'a> {
    pub(super) fn new(archive: &'a Archive, caller: &Caller, operation: &'static str) -> Self {
        let desk = (archive.gateway.directory("ImagingStudy"), operation);
        let disclosure = Disclosure::new(&archive.gateway, caller, desk).via(SOURCE);
        Self { archive, disclosure, known: BTreeMap::new() }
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
        let visible = visible.filter(|one| !one.own.withheld().hides(&study.resource_key()));
        Ok(visible.map(|one| Arc::clone(&one.current)))
    }

    /// After a merge both records must allow it, since the images then show the survivor's name.
    async fn load(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<Visible>, ApiError> {
        let Some(own) = self.disclosure.check(snapshot, patient).await? else { return Ok(None) };
        let current = self.archive.current_patient(snapshot, patient).await?;
        let survivor = if current.entity == *patient {
            Some(own.clone())
        } else {
            self.disclosure.check(snapshot, &current.entity).await?
        };
        Ok(survivor.map(|survivor| Visible { current, own, survivor }))
    }

    /// Notes that a study for which [`Sight::patient`] returned a patient is in the answer.
    pub(super) fn show(&mut self, study: &FiledStudy) {
        if let Some(Some(visible)) = self.known.get(&study.patient) {
            self.disclosure.add(&visible.own);
            self.disclosure.add(&visible.survivor);
        }
    }

    /// Records the patients of the studies in the answer.
    pub(super) async fn release<T>(self, answer: T) -> Result<Disclosed<T>, ApiError> {
        Ok(self.disclosure.release_to_trail(answer).await?)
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

    pub(super) fn question(&self) -> Origin {
        Origin {
            source: SourceId::new(SOURCE),
            command_id: CommandId::new(self.gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        }
    }
}
