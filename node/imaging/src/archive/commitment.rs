//! Storage Commitment: decides which instances the archive commits to. The sender deletes its own
//! copy afterwards, so any doubt is reported as a failure (LOSS-1).

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use actors_store::Mutation;
use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_gateway::quarantine;
use schema_dicom::DicomFile;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;

use super::put::IncomingInstance;
use super::{Archive, object_api_error};
use crate::archive::UID_LENGTH_MAX;
use crate::index::{self, InstanceRecord, RefusedFile};
use crate::objects::ObjectError;

impl Archive {
    /// Returns the SOP class of each instance that the archive commits to, by UID. An instance
    /// qualifies if it is not rejected or retracted, its file has just been verified as intact and
    /// complete, and no file that failed to store has the same UID. Any caller who may store images
    /// may call this.
    ///
    /// # Errors
    /// Fails if the caller may not store images, or if the store or the files cannot be read at the
    /// moment.
    pub async fn committed_instances(
        &self,
        caller: &Caller,
        instances: &[String],
    ) -> Result<BTreeMap<String, String>, ApiError> {
        const OPERATION: &str = "dicom-commitment";
        self.check(caller, AuditAction::Execute, OPERATION).await?;
        let (mut kept, mut outcome) = (BTreeMap::new(), AuditOutcome::Done);
        for instance in instances.iter().collect::<BTreeSet<_>>() {
            let records = self.committable(instance).await?;
            let Some(first) = records.first() else { continue };
            if let Some(code) = self.commitment_fault(instance, &records).await? {
                outcome = AuditOutcome::Rejected(code);
                continue;
            }
            kept.insert(instance.clone(), first.attributes.first(tags::SOP_CLASS_UID).to_owned());
        }
        self.audit(
            caller,
            self.gateway.directory("ImagingStudy"),
            AuditAction::Execute,
            OPERATION,
            outcome,
        )
        .await?;
        Ok(kept)
    }

    /// Returns the index records of the instances with this UID. A commitment request could refer
    /// to any of them, so the result is empty if one is rejected, deleted or retracted. A rejection
    /// note that has taken effect counts as stored.
    async fn committable(&self, instance: &str) -> Result<Vec<InstanceRecord>, ApiError> {
        let (snapshot, tenant) = (self.gateway.runtime.snapshot().await?, &self.gateway.tenant);
        let mut records = Vec::new();
        for at in index::addresses(&*snapshot, tenant, instance).await? {
            let rejected = index::rejections(&*snapshot, tenant, &at.study, Some(instance)).await?;
            let is_rejected = rejected.values().flatten().any(|(_, one)| !one.reason.is_note());
            let study = self.study(&*snapshot, &at.study).await?;
            if is_rejected || study.is_none_or(|study| study.is_retracted) {
                return Ok(Vec::new());
            }
            let rows = index::stored_instances(&*snapshot, tenant, at.uids()).await?;
            records.extend(rows.into_iter().map(|row| row.record));
        }
        Ok(records)
    }

    /// Returns the reason why the archive may not have a complete copy of the sender's instance, if
    /// there is one. The request could refer to any of the records.
    async fn commitment_fault(
        &self,
        instance: &str,
        records: &[InstanceRecord],
    ) -> Result<Option<ErrorCode>, ApiError> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        for (_, refused) in index::refusals(&*snapshot, &self.gateway.tenant, instance).await? {
            if records.iter().any(|record| record.digest == refused.digest) {
                continue;
            }
            let Some(id) = refused.quarantine else { return Ok(Some(ErrorCode::FileTooLarge)) };
            let item = quarantine::read(&*snapshot, id).await?;
            if let Some(item) = item.filter(|item| item.resolved_at.is_none()) {
                return Ok(Some(item.code));
            }
        }
        for record in records {
            let bytes = match self.open(record, 0..record.length).await {
                Ok(bytes) => bytes,
                Err(ObjectError::Missing | ObjectError::Damaged) => {
                    record.report_lost();
                    return Ok(Some(ErrorCode::DicomFileLost));
                }
                Err(error) => return Err(object_api_error(&error)),
            };
            let is_complete = move || {
                DicomFile::open_received(&bytes).is_ok_and(|file| file.truncated_in().is_none())
            };
            if !self.compute(true, is_complete).await? {
                return Ok(Some(ErrorCode::FileCut));
            }
        }
        Ok(None)
    }

    /// Records that a file with this UID was not stored.
    pub(super) async fn record_refusal(
        &self,
        instance: &str,
        file: &RefusedFile,
    ) -> Result<(), ApiError> {
        if !(1..=UID_LENGTH_MAX).contains(&instance.len()) {
            return Ok(());
        }
        let (runtime, tenant) = (&self.gateway.runtime, &self.gateway.tenant);
        let rows = vec![index::refusal_row(tenant, instance, file)?];
        let is_written = runtime.write_if_unchanged(runtime.snapshot().await?, &[], rows).await?;
        if is_written { Ok(()) } else { Err(SubmitError::OutcomeUnknown.into()) }
    }

    /// Returns mutations that clear the refusal records (`RefusedFile`) that a newly stored file
    /// supersedes: those for the same bytes and, if the content is new, those from the same sender.
    /// A refusal record without a quarantine item is cleared by any resend from its sender.
    pub(super) async fn superseded_refusals(
        &self,
        IncomingInstance { at, digest, source, .. }: &IncomingInstance,
        is_new: bool,
    ) -> Result<Vec<Mutation>, ApiError> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        let refusals = index::refusals(&*snapshot, &self.gateway.tenant, &at.instance).await?;
        let superseded = refusals.into_iter().filter(|(_, one)| {
            let is_replaced = one.source == source.as_str() && (is_new || one.quarantine.is_none());
            one.digest == digest.0 || is_replaced
        });
        Ok(superseded.map(|(key, _)| Mutation::clear(key)).collect())
    }
}
