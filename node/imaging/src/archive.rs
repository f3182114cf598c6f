//! The DICOM archive, which stores, queries and retrieves instances. These three operations back
//! C-STORE and STOW-RS, C-FIND and QIDO-RS, and C-MOVE, C-GET and WADO-RS.
//!
//! Every access is authorised as an access to the patient's record, and is audited there before the
//! response is sent (AUD-1).

pub(crate) mod access;
mod admit;
mod commitment;
mod filing;
mod find;
mod get;
mod procedure_steps;
mod put;
mod reject;
mod renumbering;
pub(crate) mod studies;
mod summary;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use node_files::file::{Change, IngestedFile, IngestedResource, InputFile};
use node_files::images::ImageSink;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::resources;
use schema_conversion::SkippedItem;
use schema_dicom::Attributes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId, TenantId};
use schema_types::phi::Phi;

use crate::archive::studies::PendingStudyUpdates;
use crate::index::InstanceRecord;
use crate::objects::{ObjectError, Objects};

pub(crate) use filing::{ENTERED_IN_ERROR, FiledStudy, IMAGING_STUDY};
pub use find::{FindResult, Page};
pub use get::Selection;
pub(crate) use get::not_rewritable;
pub(crate) use procedure_steps::{StepError, StepReport};
pub use reject::RejectedInstance;
pub(crate) use summary::summarize;

/// Settings of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ArchiveOptions {
    /// Whether instances stay available after a rejection note for quality reasons.
    pub shows_rejected_for_quality: bool,
    /// The default issuer of Patient IDs by source, for files that are replayed from quarantine.
    pub issuers: BTreeMap<String, String>,
}

/// A node's DICOM archive. It is cheap to clone.
#[derive(Clone)]
pub struct Archive {
    pub(crate) gateway: Gateway,
    pub(crate) objects: Arc<dyn Objects>,
    pub(crate) growing: Arc<PendingStudyUpdates>,
    pub(crate) options: Arc<ArchiveOptions>,
    renumberings: Arc<renumbering::Renumberings>,
}

impl std::fmt::Debug for Archive {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Archive")
            .field("tenant", &self.gateway.tenant)
            .finish_non_exhaustive()
    }
}

impl Archive {
    /// Creates an archive on an object store.
    #[must_use]
    pub fn new(gateway: Gateway, objects: Arc<dyn Objects>) -> Self {
        let (growing, options, renumberings) = Default::default();
        Self { gateway, objects, growing, options, renumberings }
    }

    /// Returns this archive with different options.
    #[must_use]
    pub fn with_options(self, options: ArchiveOptions) -> Self {
        Self { options: Arc::new(options), ..self }
    }

    /// Returns a handle to this archive for another tenant.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        Self { gateway: self.gateway.of_tenant(tenant), ..self.clone() }
    }

    /// Returns the archive's gateway.
    #[must_use]
    pub const fn gateway(&self) -> &Gateway {
        &self.gateway
    }
}

impl ImageSink for Archive {
    fn keep<'a>(
        &'a self,
        gateway: &'a Gateway,
        caller: &'a Caller,
        file: &'a InputFile,
    ) -> BoxFuture<'a, Result<IngestedFile, ApiError>> {
        Box::pin(async move {
            let issuer = self.options.issuers.get(file.source.as_str()).cloned();
            let (source, issuer) = (file.source.clone(), issuer.unwrap_or_default());
            let sent = SentInstance { source, issuer, file: file.bytes.to_vec() };
            let stored = self.of_tenant(&gateway.tenant).store(caller, sent).await?;
            let change = if stored.is_repeat { Change::None } else { Change::Updated };
            let place = format!("object {}", stored.instance);
            let (reference, body) = (stored.resource, Phi::default());
            let resources = vec![IngestedResource { reference, place, change, body }];
            let cut = SkippedItem::new(ErrorCode::FileCut, "", stored.warning);
            let left = if cut.reason.is_empty() { Vec::new() } else { vec![cut] };
            Ok(IngestedFile { resources, left, quarantined: Vec::new() })
        })
    }

    fn follow<'a>(
        &'a self,
        gateway: &'a Gateway,
        imaging_study: &'a str,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let (snapshot, name) =
                (gateway.runtime.snapshot().await?, (IMAGING_STUDY, imaging_study));
            let resource = resources::latest_content(gateway, &*snapshot, name).await?;
            match resource.as_ref().and_then(filing::study_uid) {
                Some(uid) => self.of_tenant(&gateway.tenant).refresh(uid).await,
                None => Ok(()),
            }
        })
    }
}

/// A file to store.
#[derive(Clone)]
pub struct SentInstance {
    /// The sending system.
    pub source: SourceId,
    /// The default issuer of the Patient ID, used if the file specifies none. May be empty.
    pub issuer: String,
    /// The complete file. It is stored unchanged.
    pub file: Vec<u8>,
}

impl std::fmt::Debug for SentInstance {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { source, file, .. } = self;
        write!(formatter, "SentInstance {{ {source}, {} bytes }}", file.len())
    }
}

/// The result of storing a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredInstance {
    /// UID of the study.
    pub study: String,
    /// UID of the series.
    pub series: String,
    /// The SOP Instance UID.
    pub instance: String,
    /// The SOP Class UID.
    pub sop_class: String,
    /// A reference (type and ID) to the study's ImagingStudy.
    pub resource: String,
    /// Whether the instance was already stored, in this or another encoding.
    pub is_repeat: bool,
    /// A description of any corruption in the file, or empty. The file was stored regardless.
    pub warning: String,
}

/// An instance that the caller may read. The access has already been authorised and audited.
#[derive(Clone)]
pub struct Instance {
    /// UID of the study.
    pub study: String,
    /// UID of the series.
    pub series: String,
    /// The SOP Instance UID.
    pub instance: String,
    /// The SOP Class UID.
    pub sop_class: String,
    /// The transfer syntax of the data set.
    pub syntax: String,
    /// The file size in bytes.
    pub length: u64,
    /// The offset of the data set in the file.
    pub data_set_at: u64,
    /// The patient to whom the instance belongs.
    pub patient: EntityId,
    /// The instance-level attributes, such as the instance number and frame size.
    pub attributes: Attributes,
    record: InstanceRecord,
    /// The default issuer for a Patient ID that has none.
    issuer: String,
    current: Arc<filing::CurrentPatient>,
    /// Whether the purpose of use requires the patient's identity to be hidden.
    is_anonymous: bool,
}

/// See [`Instance::content_key`].
pub(crate) type ContentKey = ([u8; 32], Option<String>);

impl std::fmt::Debug for Instance {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { instance, syntax, length, .. } = self;
        write!(formatter, "Instance {{ {instance}, {syntax}, {length} bytes }}")
    }
}

impl Instance {
    /// Identifies the bytes that [`Archive::read`] returns: the SHA-256 of the stored file and, for
    /// a copy with the identity removed, its Patient ID.
    pub(crate) fn content_key(&self) -> ContentKey {
        (self.record.digest, self.is_anonymous.then(|| self.current.record.key.clone()))
    }
}

/// Image bytes, wrapped so that they are never printed.
pub type ImageBytes = Phi<Bytes>;

pub(crate) fn object_api_error(error: &ObjectError) -> ApiError {
    ApiError::new(error.code(), error.to_string())
}

fn limit_exceeded(limit: usize, what: &str) -> ApiError {
    ApiError::new(ErrorCode::QueryLimit, format!("there are more than {limit} {what}"))
}

/// Maximum length of a UID, in characters (PS3.5, 9.1).
pub const UID_LENGTH_MAX: usize = 64;
