//! Authorisation and auditing of access to images.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::purpose::WithheldData;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Origin};
use node_gateway::disclosure::{Disclosure, Permit};
use node_gateway::error::ApiError;
use node_gateway::receipt::Disclosed;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};

use super::Archive;
use super::filing::{CurrentPatient, FiledStudy};

const SOURCE: &str = "dicom";

/// Whether the purpose of use requires patient identities to be hidden.
pub(crate) fn hides_identity(caller: &Caller) -> bool {
    WithheldData::of(&caller.purpose) == Some(WithheldData::Identity)
}

/// A patient whose images the caller may see.
struct VisiblePatient {
    current: Arc<CurrentPatient>,
    own: Permit,
    survivor: Permit,
}

/// Tracks the patients accessed by one request, so that each is loaded and authorised once.
pub(super) struct PatientAccess<'a> {
    archive: &'a Archive,
    disclosure: Disclosure,
    known: BTreeMap<EntityId, Option<VisiblePatient>>,
}

impl<'a> PatientAccess<'a> {
    pub(super) fn new(archive: &'a Archive, caller: &Caller, operation: &'static str) -> Self {
        let desk = archive.gateway.directory("ImagingStudy");
        let disclosure = Disclosure::new(&archive.gateway, caller, desk, operation).via(SOURCE);
        Self { archive, disclosure, known: BTreeMap::new() }
    }

    /// Returns the current patient of a study, or `None` if the caller may not see the study.
    pub(super) async fn patient(
        &mut self,
        snapshot: &dyn Snapshot,
        study: &FiledStudy,
    ) -> Result<Option<Arc<CurrentPatient>>, ApiError> {
        if study.row_owner != study.patient {
            // The ImagingStudy was moved to another patient by a plain FHIR update, so the index
            // must catch up.
            self.archive.schedule_refresh(&study.uid);
        }
        if !self.known.contains_key(&study.patient) {
            let visible = self.load(snapshot, &study.patient).await?;
            self.known.insert(study.patient.clone(), visible);
        }
        let visible = self.known.get(&study.patient).and_then(Option::as_ref);
        let visible = visible.filter(|one| !one.own.withheld().hides(&study.resource_key()));
        Ok(visible.map(|one| Arc::clone(&one.current)))
    }

    /// Authorises access to a patient. After a merge both records must allow it, because the images
    /// then show the surviving patient's name.
    async fn load(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<VisiblePatient>, ApiError> {
        let Some(own) = self.disclosure.check(snapshot, patient).await? else { return Ok(None) };
        let current = self.archive.current_patient(snapshot, patient).await?;
        let survivor = if current.entity == *patient {
            Some(own.clone())
        } else {
            self.disclosure.check(snapshot, &current.entity).await?
        };
        Ok(survivor.map(|survivor| VisiblePatient { current, own, survivor }))
    }

    /// Marks a study as included in the response. [`PatientAccess::patient`] must have returned its
    /// patient.
    pub(super) fn mark_disclosed(&mut self, study: &FiledStudy) {
        if let Some(Some(visible)) = self.known.get(&study.patient) {
            self.disclosure.add(&visible.own);
            self.disclosure.add(&visible.survivor);
        }
    }

    /// Audits the patients of the studies in the response, then releases the response.
    pub(super) async fn release<T>(self, answer: T) -> Result<Disclosed<T>, ApiError> {
        Ok(self.disclosure.release_to_trail(answer).await?)
    }
}

impl Archive {
    /// Denies callers who have no accepted purpose of use or whom no policy allows the operation.
    /// The denial is audited.
    pub(super) async fn check(
        &self,
        caller: &Caller,
        action: AuditAction,
        operation: &'static str,
    ) -> Result<(), ApiError> {
        let place = self.gateway.directory("ImagingStudy");
        let error = if actors_core::purpose::check(&caller.purpose).is_err() {
            let reason = "the purpose of use is missing or not accepted";
            ApiError::new(ErrorCode::PurposeRefused, reason)
        } else if self.gateway.is_allowed(caller, action, &place, operation) {
            return Ok(());
        } else {
            ApiError::new(ErrorCode::AccessDenied, "no policy allows this")
        };
        let denied = AuditOutcome::Denied(error.code);
        self.audit(caller, place, action, operation, denied).await?;
        Err(error)
    }

    /// Audits an access, unless it is part of an access that is already audited (AUD-1).
    pub(super) async fn audit(
        &self,
        caller: &Caller,
        entity: EntityId,
        action: AuditAction,
        operation: &str,
        outcome: AuditOutcome,
    ) -> Result<(), ApiError> {
        let draft =
            self.gateway.draft(caller, &self.request_origin(), entity, action, operation, outcome);
        Ok(self.gateway.audit_access_once(caller, draft).await?)
    }

    pub(super) fn request_origin(&self) -> Origin {
        Origin {
            source: SourceId::new(SOURCE),
            command_id: CommandId::new(self.gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        }
    }
}
