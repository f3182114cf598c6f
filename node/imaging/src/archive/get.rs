//! Retrieves instances and verifies their files.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chrono::DateTime;
use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use schema_dicom::{Attributes, Coercion, DicomFile, Level, attribute_level};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;

use super::access::{PatientAccess, hides_identity};
use super::{Archive, ImageBytes, Instance, limit_exceeded, object_api_error};
use crate::index::{self, InstanceRecord};
use crate::limits::{
    INLINE_ENCRYPT_BYTES_MAX, READS_PER_SNAPSHOT_MAX, STUDY_INSTANCES_MAX, VERIFIED_AT_ONCE_BYTES,
};
use crate::objects::{ChunkRanges, ObjectError};

/// The instances to retrieve: a study, one of its series, or a single instance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    /// The Study Instance UID. If empty, it is looked up from the instance.
    pub study: String,
    /// The Series Instance UID, or `None` for all series.
    pub series: Option<String>,
    /// The SOP Instance UID, or `None` for all instances.
    pub instance: Option<String>,
}

impl Selection {
    pub(super) fn uids(&self) -> index::Uids<'_> {
        index::Uids {
            study: &self.study,
            series: self.series.as_deref(),
            instance: self.instance.as_deref(),
        }
    }
}

impl Archive {
    /// Returns the selected instances that the caller may read, which may be none. The access is
    /// audited for their patient.
    ///
    /// # Errors
    /// Fails if the caller may not read images or the store cannot be read.
    pub async fn instances(
        &self,
        caller: &Caller,
        selections: &[Selection],
    ) -> Result<Vec<Instance>, ApiError> {
        const OPERATION: &str = "dicom-retrieve";
        self.check(caller, AuditAction::Read, OPERATION).await?;
        let mut snapshot = self.gateway.runtime.snapshot().await?;
        let (tenant, mut found) = (&self.gateway.tenant, Vec::new());
        let (mut sight, is_anonymous) =
            (PatientAccess::new(self, caller, OPERATION), hides_identity(caller));
        for (number, selection) in selections.iter().enumerate() {
            if (number + 1) % READS_PER_SNAPSHOT_MAX == 0 {
                snapshot = self.gateway.runtime.snapshot().await?;
            }
            let mut selection = selection.clone();
            if let (true, Some(instance)) = (selection.study.is_empty(), &selection.instance) {
                let Some(at) = self.find_available(&*snapshot, instance).await? else { continue };
                (selection.study, selection.series) = (at.study, Some(at.series));
            }
            let study = self.study(&*snapshot, &selection.study).await?;
            let Some(study) = study.filter(|study| !study.is_retracted) else { continue };
            let Some(current) = sight.patient(&*snapshot, &study).await? else { continue };
            let rows = index::instances(&*snapshot, tenant, selection.uids()).await?;
            let instance = |row| Instance::new(&study, &current, is_anonymous, row);
            found.extend(rows.into_iter().map(instance));
            sight.mark_disclosed(&study);
            if found.len() > 2 * STUDY_INSTANCES_MAX {
                return Err(limit_exceeded(2 * STUDY_INSTANCES_MAX, "instances in one request"));
            }
        }
        Ok(sight.release(found).await?.into_inner())
    }

    /// Finds a study and series in which an instance is available. A sender may have used the same
    /// UID in several studies.
    async fn find_available(
        &self,
        snapshot: &dyn actors_store::Snapshot,
        instance: &str,
    ) -> Result<Option<index::Address>, ApiError> {
        let tenant = &self.gateway.tenant;
        for at in index::addresses(snapshot, tenant, instance).await? {
            let is_filed =
                self.study(snapshot, &at.study).await?.is_some_and(|it| !it.is_retracted);
            if is_filed && !index::instances(snapshot, tenant, at.uids()).await?.is_empty() {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }

    /// Reads and authenticates an entire file in chunks. Returns `ObjectError::Missing` or
    /// [`ObjectError::Damaged`] if it is lost, and an error if that cannot be determined at the
    /// moment.
    pub(crate) async fn file_fault(
        &self,
        record: &InstanceRecord,
    ) -> Result<Option<ObjectError>, ApiError> {
        self.range_fault(record, 0..record.length).await
    }

    /// Whether a range of an instance's file exists and passes authentication.
    pub(crate) async fn is_intact(
        &self,
        instance: &Instance,
        range: Range<u64>,
    ) -> Result<bool, ApiError> {
        Ok(self.range_fault(&instance.record, range).await?.is_none())
    }

    async fn range_fault(
        &self,
        record: &InstanceRecord,
        range: Range<u64>,
    ) -> Result<Option<ObjectError>, ApiError> {
        for start in range.clone().step_by(VERIFIED_AT_ONCE_BYTES) {
            let end = range.end.min(start + VERIFIED_AT_ONCE_BYTES as u64);
            match self.open(record, start..end).await {
                Ok(_) => {}
                Err(fault @ (ObjectError::Missing | ObjectError::Damaged)) => {
                    record.report_lost();
                    return Ok(Some(fault));
                }
                Err(error) => return Err(object_api_error(&error)),
            }
        }
        Ok(None)
    }

    /// Returns an instance's file for a client. It is returned as sent, unless its patient
    /// attributes are outdated. In either case its data set starts at [`Instance::data_set_at`].
    ///
    /// # Errors
    /// Fails like [`Archive::read`], or if an outdated header cannot be rewritten.
    pub async fn retrieve(&self, instance: &Instance) -> Result<ImageBytes, ApiError> {
        let bytes = self.read(instance).await?.into_exposed();
        let is_heavy = instance.is_heavy();
        let (instance, now) = (instance.clone(), self.coercion_time());
        let rewrite = move || {
            let file = DicomFile::open(&bytes).ok()?;
            match instance.coercion(&file) {
                Some(coercion) => coercion.rewrite_file(&file, &bytes, &now).map(Bytes::from),
                None => Some(bytes.clone()),
            }
        };
        self.compute(is_heavy, rewrite).await?.map(ImageBytes::new).ok_or_else(not_rewritable)
    }

    /// Returns the current time as a DT value.
    pub(crate) fn coercion_time(&self) -> String {
        let now = DateTime::from_timestamp_micros(self.gateway.runtime.now().unix_micros());
        now.unwrap_or_default().format("%Y%m%d%H%M%S+0000").to_string()
    }

    /// Returns an instance's file as it was sent, with the identity removed if the purpose of use
    /// requires it.
    ///
    /// # Errors
    /// Fails if the file is missing, corrupt or unreadable at the moment.
    pub async fn read(&self, instance: &Instance) -> Result<ImageBytes, ApiError> {
        self.read_range(instance, 0..instance.length).await
    }

    /// Returns a byte range of an instance's file.
    ///
    /// # Errors
    /// Fails like [`Archive::read`].
    pub async fn read_range(
        &self,
        instance: &Instance,
        range: Range<u64>,
    ) -> Result<ImageBytes, ApiError> {
        // All content leaves the archive through this method, so no service can forget to remove
        // the identity.
        let stored = if instance.is_anonymous { 0..instance.length } else { range.clone() };
        let bytes =
            self.open(&instance.record, stored).await.map_err(|error| object_api_error(&error))?;
        if !instance.is_anonymous {
            return Ok(ImageBytes::new(bytes));
        }
        let key = instance.current.record.key.clone();
        let rewrite = move || schema_dicom::file_without_identity(&bytes, &key);
        let file = self.compute(instance.is_heavy(), rewrite).await?.ok_or_else(|| {
            let reason = "the identity of the patient cannot be removed from the instance";
            ApiError::new(ErrorCode::DicomUnreadable, reason)
        })?;
        // The rewritten file has a different length, so an offset at the end of the stored file is
        // mapped to the end of the rewritten file.
        let offset = |at: u64| match usize::try_from(at) {
            Ok(offset) if at < instance.length => offset.min(file.len()),
            Ok(_) | Err(_) => file.len(),
        };
        let range = offset(range.start)..offset(range.end);
        Ok(ImageBytes::new(Bytes::from(file).slice(range)))
    }

    pub(crate) async fn open(
        &self,
        record: &InstanceRecord,
        range: Range<u64>,
    ) -> Result<Bytes, ObjectError> {
        let length = record.length;
        let range = range.start.min(length)..range.end.min(length);
        let (piece, name) = (ChunkRanges::of(&range, length), record.object());
        // A full read needs one request. For a partial read, the authentication tags are in a
        // separate range.
        let (content, tags) = if piece.content == (0..length) {
            let mut content = self.objects.get(name, 0..piece.tags.end).await?;
            let at = usize::try_from(length).unwrap_or(usize::MAX).min(content.len());
            let tags = content.split_off(at);
            (content, tags)
        } else {
            let content = self.objects.get(name, piece.content.clone());
            let tags = self.objects.get(name, piece.tags.clone());
            futures::future::try_join(content, tags).await?
        };
        let key = record.key.clone();
        let open = move || key.open(&piece, content.into(), &tags, &range);
        let opened = self.gateway.offload.run(open).await;
        let opened =
            opened.map_err(|_| ObjectError::Failed("decryption did not finish".to_owned()))?;
        Ok(Bytes::from(opened?))
    }
}

impl Instance {
    fn new(
        study: &super::FiledStudy,
        current: &Arc<super::filing::CurrentPatient>,
        is_anonymous: bool,
        index::InstanceRow { at, record, .. }: index::InstanceRow,
    ) -> Self {
        Self {
            study: at.study,
            series: at.series,
            instance: at.instance,
            sop_class: record.attributes.first(tags::SOP_CLASS_UID).to_owned(),
            syntax: record.syntax.clone(),
            length: record.length,
            data_set_at: record.data_set_at,
            patient: study.patient.clone(),
            attributes: if is_anonymous {
                record.attributes.without_identity(&current.record.key)
            } else {
                record.attributes.clone()
            },
            record,
            issuer: study.record.issuer.clone(),
            current: Arc::clone(current),
            is_anonymous,
        }
    }

    /// Whether rewriting the file takes too long to do it on the caller's thread.
    fn is_heavy(&self) -> bool {
        self.length > INLINE_ENCRYPT_BYTES_MAX as u64
            || self.syntax == schema_dicom::syntaxes::DEFLATED
    }

    /// Returns the changes that the header of this instance's file needs, or `None` if it is up to
    /// date.
    pub(crate) fn coercion(&self, file: &DicomFile<'_>) -> Option<Coercion> {
        if self.is_anonymous {
            return None;
        }
        let is_of_patient = |tag| attribute_level(tag) == Some(Level::Patient);
        let header = Attributes::read(file.elements(), is_of_patient);
        self.current.record.coercion(&header, &self.issuer)
    }
}

/// Returns the error for a header that cannot be rewritten. A file is never returned with an
/// outdated identity.
pub(crate) fn not_rewritable() -> ApiError {
    let reason = "the header of the instance cannot be updated to its patient's current identity";
    ApiError::new(ErrorCode::DicomUnreadable, reason)
}
