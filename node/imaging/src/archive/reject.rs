//! Rejects, deletes and restores instances. No file is removed: a rejected instance is hidden, and
//! is destroyed only with its patient (KEY-1). A rejection note is the DICOM Key Object Selection
//! document with which a sender withdraws instances (IHE IOCM).

use actors_patient::Patient;
use actors_store::{Mutation, Snapshot};
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use schema_dicom::{RejectionNote, RejectionTitle};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use super::access::PatientAccess;
use super::filing::FiledStudy;
use super::{Archive, Selection};
use crate::index::{self, Address, Reason, Rejection};
use crate::limits::{REJECTIONS_PER_TRANSACTION_MAX, STUDY_INSTANCES_MAX};

const REJECT: &str = "dicom-reject";

/// A rejected or deleted instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedInstance {
    /// Series Instance UID; empty if the instance has not been received.
    pub series: String,
    /// SOP Instance UID.
    pub instance: String,
    /// `quality`, `patient-safety`, `incorrect-worklist-entry`, `retention-expired` or `deleted`.
    pub reason: &'static str,
    /// SOP Instance UID of the rejection note; empty for a deletion.
    pub note: String,
    /// The time of the rejection, in microseconds since the Unix epoch.
    pub at: i64,
}

impl Archive {
    /// Deletes a study, a series or an instance, reversibly. Returns the number of instances.
    ///
    /// # Errors
    /// Returns `MED-FHIR-006` if there is nothing that the caller may delete. Also fails on access
    /// and store errors.
    pub async fn delete(&self, caller: &Caller, selection: &Selection) -> Result<usize, ApiError> {
        let (action, operation) = (AuditAction::Delete, "dicom-delete");
        let study =
            self.study_to_change(caller, selection, AuditAction::Delete, "dicom-delete").await?;
        let snapshot = self.gateway.runtime.snapshot().await?;
        let (tenant, uids) = (&self.gateway.tenant, selection.uids());
        let mut found = index::stored_instances(&*snapshot, tenant, uids).await?;
        // An instance that is already rejected is deleted too, so that it stays hidden if its
        // rejection note is reverted.
        let earlier = index::rejections(&*snapshot, tenant, uids.study, uids.instance).await?;
        found.retain(|row| {
            let mut earlier = earlier.get(&row.at.instance).into_iter().flatten();
            !earlier.any(|(_, one)| matches!(one.reason, Reason::Deleted | Reason::HiddenNote))
        });
        let at = self.gateway.runtime.now().unix_micros();
        let rejection = Rejection { reason: Reason::Deleted, note: String::new(), at };
        let rows = found.iter().map(|one| {
            index::rejection_row(&study.patient, &study.uid, &one.at.instance, &rejection)
        });
        self.commit_rejections(caller, &study, action, operation, rows.collect::<Result<_, _>>()?)
            .await
    }

    /// Reverts the deletions within a selection. If the selection is a single instance that is not
    /// deleted, reverts its rejections instead. Returns the number reverted.
    ///
    /// # Errors
    /// Fails like [`Archive::delete`].
    pub async fn restore(&self, caller: &Caller, selection: &Selection) -> Result<usize, ApiError> {
        self.revert(caller, selection, None).await
    }

    /// Reverts the rejections made by one rejection note within a selection. Returns the number of
    /// instances.
    ///
    /// # Errors
    /// Fails like [`Archive::delete`].
    pub async fn restore_rejected(
        &self,
        caller: &Caller,
        selection: &Selection,
        note: &str,
    ) -> Result<usize, ApiError> {
        self.revert(caller, selection, Some(note)).await
    }

    async fn revert(
        &self,
        caller: &Caller,
        selection: &Selection,
        note: Option<&str>,
    ) -> Result<usize, ApiError> {
        let (action, operation) = (AuditAction::Update, "dicom-restore");
        let study =
            self.study_to_change(caller, selection, AuditAction::Update, "dicom-restore").await?;
        let snapshot = self.gateway.runtime.snapshot().await?;
        let mut rejected = self.rejected_within(&*snapshot, selection).await?;
        let is_any = !rejected.is_empty();
        let reverts_notes =
            selection.instance.is_some() && rejected.iter().all(|(_, one)| !one.note.is_empty());
        rejected.retain(|(_, one)| match note {
            Some(note) => one.note == note,
            None => reverts_notes || one.note.is_empty(),
        });
        if is_any && rejected.is_empty() && note.is_none() {
            let reason = "the selection has no deleted instances: to revert a rejection, specify \
                its note or instance";
            return Err(ApiError::new(ErrorCode::FhirNotFound, reason));
        }
        let rows = rejected.into_iter().map(|(owner, one)| {
            index::clear_rejection(&owner, &study.uid, &one.instance, &one.note)
        });
        self.commit_rejections(caller, &study, action, operation, rows.collect()).await
    }

    /// Lists the deleted and rejected instances within a selection. The access is audited.
    ///
    /// # Errors
    /// Returns `MED-FHIR-006` if the study does not exist or the caller may not read it. Also fails
    /// on access and store errors.
    pub async fn rejected(
        &self,
        caller: &Caller,
        selection: &Selection,
    ) -> Result<Vec<RejectedInstance>, ApiError> {
        const OPERATION: &str = "dicom-find";
        self.check(caller, AuditAction::Read, OPERATION).await?;
        let snapshot = self.gateway.runtime.snapshot().await?;
        let study = self.study(&*snapshot, &selection.study).await?.ok_or_else(not_found)?;
        let mut sight = PatientAccess::new(self, caller, OPERATION);
        sight.patient(&*snapshot, &study).await?.ok_or_else(not_found)?;
        let rejected = self.rejected_within(&*snapshot, selection).await?;
        sight.mark_disclosed(&study);
        let rejected: Vec<_> = rejected.into_iter().map(|(_, one)| one).collect();
        Ok(sight.release(rejected).await?.into_inner())
    }

    async fn rejected_within(
        &self,
        snapshot: &dyn Snapshot,
        selection: &Selection,
    ) -> Result<Vec<(EntityId, RejectedInstance)>, ApiError> {
        let tenant = &self.gateway.tenant;
        let index::Uids { study, series, instance } = selection.uids();
        let stored = index::stored_instances(snapshot, tenant, selection.uids()).await?;
        let series_of: std::collections::BTreeMap<String, String> =
            stored.into_iter().map(|one| (one.at.instance, one.at.series)).collect();
        let rejections = index::rejections(snapshot, tenant, study, instance).await?;
        let rejections = rejections
            .into_iter()
            .flat_map(|(uid, all)| all.into_iter().map(move |one| (uid.clone(), one)));
        let selected = rejections.filter(|(uid, (_, rejection))| {
            let is_within = series.is_none() || instance.is_some() || series_of.contains_key(uid);
            is_within && !rejection.reason.is_note()
        });
        let listed = selected.map(|(instance, (owner, Rejection { reason, note, at }))| {
            let series = series_of.get(&instance).cloned().unwrap_or_default();
            (owner, RejectedInstance { series, instance, reason: reason.as_str(), note, at })
        });
        Ok(listed.collect())
    }

    /// Returns the study of a selection if the caller may see and change it. A denial is audited.
    async fn study_to_change(
        &self,
        caller: &Caller,
        selection: &Selection,
        action: AuditAction,
        operation: &'static str,
    ) -> Result<FiledStudy, ApiError> {
        self.check(caller, action, operation).await?;
        let snapshot = self.gateway.runtime.snapshot().await?;
        let study = self.study(&*snapshot, &selection.study).await?.ok_or_else(not_found)?;
        let mut sight = PatientAccess::new(self, caller, operation);
        let is_visible = sight.patient(&*snapshot, &study).await?.is_some();
        if is_visible && self.gateway.is_allowed(caller, action, &study.patient, operation) {
            return Ok(study);
        }
        let denied = AuditOutcome::Denied(ErrorCode::AccessDenied);
        self.audit(caller, study.patient, action, operation, denied).await?;
        Err(not_found())
    }

    /// Commits rejection rows and updates the ImagingStudy. Returns the number of rows.
    async fn commit_rejections(
        &self,
        caller: &Caller,
        study: &FiledStudy,
        action: AuditAction,
        operation: &str,
        rows: Vec<Mutation>,
    ) -> Result<usize, ApiError> {
        if rows.is_empty() {
            return Err(not_found());
        }
        self.write_rejections(caller, &study.patient, &study.uid, action, operation, &rows).await?;
        Box::pin(self.refresh_now(&study.uid)).await;
        Ok(rows.len())
    }

    async fn write_rejections(
        &self,
        caller: &Caller,
        patient: &EntityId,
        study: &str,
        action: AuditAction,
        operation: &str,
        rows: &[Mutation],
    ) -> Result<(), ApiError> {
        let runtime = &self.gateway.runtime;
        for rows in rows.chunks(REJECTIONS_PER_TRANSACTION_MAX) {
            let mut rows = rows.to_vec();
            rows.push(index::outdated_marker_row(patient, study, runtime.now().unix_micros())?);
            let draft = self.gateway.draft(
                caller,
                &self.request_origin(),
                patient.clone(),
                action,
                operation,
                AuditOutcome::Done,
            );
            runtime.record(draft, rows).await?;
        }
        Ok(())
    }

    /// Checks that the sender of a rejection note may delete images, and that the note concerns
    /// only one patient.
    pub(crate) async fn check_note(
        &self,
        caller: &Caller,
        own: &FiledStudy,
        note_uid: &str,
        note: &RejectionNote,
    ) -> Result<(), ApiError> {
        self.check(caller, AuditAction::Delete, REJECT).await?;
        let (runtime, asking) = (&self.gateway.runtime, caller.access_request());
        let snapshot = runtime.snapshot().await?;
        let patient = self.survivor(&*snapshot, &own.patient).await?;
        let loaded = runtime.cached_state::<Patient>(&*snapshot, &patient).await?;
        // Sending systems have no read access at all, so they are exempt from this check. A caller
        // who does have read access to images must be allowed to read this patient's record.
        let directory = self.gateway.directory("ImagingStudy");
        let reads = self.gateway.is_allowed(caller, AuditAction::Read, &directory, REJECT);
        let is_hidden =
            reads && !runtime.may_read::<Patient>(asking, &patient, &loaded.state, REJECT);
        if is_hidden || !self.gateway.is_allowed(caller, AuditAction::Delete, &patient, REJECT) {
            let code = ErrorCode::AccessDenied;
            let denied = AuditOutcome::Denied(code);
            self.audit(caller, patient, AuditAction::Delete, REJECT, denied).await?;
            return Err(ApiError::new(code, "no policy allows this"));
        }
        for (uid, instances) in &note.instances {
            // Limit the rejection rows that notes create for a study, so that rows for deletions
            // still fit within `INDEX_ROWS_MAX`.
            let earlier = index::rejections(&*snapshot, &self.gateway.tenant, uid, None).await?;
            let earlier = earlier.values().flatten();
            let others = earlier.filter(|(_, one)| !one.note.is_empty() && one.note != note_uid);
            if others.count() + instances.len() > STUDY_INSTANCES_MAX {
                let reason = format!("a study can have at most {STUDY_INSTANCES_MAX} rejections");
                return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
            }
            let other = if *uid == own.uid { None } else { self.study(&*snapshot, uid).await? };
            let is_same_patient = match other {
                Some(other) => self.survivor(&*snapshot, &other.patient).await? == patient,
                None => *uid == own.uid,
            };
            if !is_same_patient {
                let reason =
                    "the rejection note references a study that this patient does not have";
                return Err(ApiError::new(ErrorCode::FilePerson, reason));
            }
        }
        Ok(())
    }

    /// Applies a stored rejection note at most once, so that a resend does not undo a restore. The
    /// note's own row is written last and marks it as applied.
    pub(crate) async fn apply_note(
        &self,
        caller: &Caller,
        own: &FiledStudy,
        at: &Address,
        note: &RejectionNote,
    ) -> Result<(), ApiError> {
        let runtime = &self.gateway.runtime;
        if self.is_applied(&*runtime.snapshot().await?, at).await? {
            return Ok(());
        }
        let is_quality = note.title == RejectionTitle::Quality;
        let (action, operation) = (AuditAction::Delete, REJECT);
        let now = runtime.now().unix_micros();
        let rejection = Rejection { reason: note.title.into(), note: at.instance.clone(), at: now };
        let hides = !(is_quality && self.options.shows_rejected_for_quality);
        for (uid, instances) in note.instances.iter().filter(|_| hides) {
            let snapshot = runtime.snapshot().await?;
            let Some(study) = self.study(&*snapshot, uid).await? else { continue };
            let mut rows = Vec::new();
            for instance in instances {
                if rejection.reason.bars_patient() {
                    rows.push(index::barred_row(&study.patient, uid, instance)?);
                }
                rows.push(index::rejection_row(&study.patient, uid, instance, &rejection)?);
            }
            self.write_rejections(caller, &study.patient, uid, action, operation, &rows).await?;
            if *uid != own.uid {
                Box::pin(self.refresh_now(uid)).await;
            }
        }
        let reason = if is_quality { Reason::VisibleNote } else { Reason::HiddenNote };
        let applied = Rejection { reason, ..rejection };
        let row = index::rejection_row(&own.patient, &own.uid, &at.instance, &applied)?;
        self.write_rejections(caller, &own.patient, &own.uid, action, operation, &[row]).await?;
        Box::pin(self.refresh_now(&own.uid)).await;
        Ok(())
    }

    /// Whether a stored rejection note has taken effect, or was itself rejected.
    pub(crate) async fn is_applied(
        &self,
        snapshot: &dyn Snapshot,
        note: &Address,
    ) -> Result<bool, ApiError> {
        let tenant = &self.gateway.tenant;
        let rejections = index::rejections(snapshot, tenant, &note.study, Some(&note.instance));
        Ok(!rejections.await?.is_empty())
    }
}

fn not_found() -> ApiError {
    ApiError::new(ErrorCode::FhirNotFound, "no matching images were found")
}
