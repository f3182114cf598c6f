//! The archive: stores DICOM objects, finds them by what is in them, and gives them back. C-STORE
//! and STOW-RS, C-FIND and QIDO-RS, C-MOVE, C-GET and WADO-RS are forms of these three.
//!
//! Every access is judged as a look into the record of the patient, and audited there before the
//! answer goes out (AUD-1).

pub(crate) mod access;
mod admit;
mod commitment;
mod filing;
mod find;
mod get;
mod put;
mod reject;
mod renumbering;
mod steps;
mod summary;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use node_ingest::error::ApiError;
use node_ingest::foreign::{Change, ForeignFile, KeepsImages, TakenFile, TakenResource};
use node_ingest::gateway::{Caller, Gateway};
use node_ingest::resources;
use schema_dicom::Attributes;
use schema_drafts::LeftOut;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId, TenantId};
use schema_types::phi::Phi;

use crate::index::InstanceRecord;
use crate::objects::{ObjectError, Objects};
use crate::studies::GrowingStudies;

pub use find::{Found, Page};
pub use get::Selection;
pub use reject::RejectedInstance;

pub(crate) use filing::{ENTERED_IN_ERROR, FiledStudy, IMAGING_STUDY};
pub(crate) use get::not_rewritable;
pub(crate) use steps::{StepError, ToldStep};
pub(crate) use summary::summarize;

/// Settings of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ArchiveOptions {
    /// Whether instances stay available after a rejection note for quality reasons.
    pub shows_rejected_for_quality: bool,
    /// The default issuer of Patient IDs by source, for files that are replayed from quarantine.
    pub issuers: BTreeMap<String, String>,
}

/// The archive of a node. Cheap to clone.
#[derive(Clone)]
pub struct Archive {
    pub(crate) gateway: Gateway,
    pub(crate) objects: Arc<dyn Objects>,
    pub(crate) growing: Arc<GrowingStudies>,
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
    /// An archive over a place for objects.
    #[must_use]
    pub fn new(gateway: Gateway, objects: Arc<dyn Objects>) -> Self {
        let (growing, options, renumberings) = Default::default();
        Self { gateway, objects, growing, options, renumberings }
    }

    /// The same archive with other settings.
    #[must_use]
    pub fn with_options(self, options: ArchiveOptions) -> Self {
        Self { options: Arc::new(options), ..self }
    }

    /// The same archive for the callers of another organisation.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        Self { gateway: self.gateway.of_tenant(tenant), ..self.clone() }
    }

    /// The gateway that it works with.
    #[must_use]
    pub const fn gateway(&self) -> &Gateway {
        &self.gateway
    }
}

impl KeepsImages for Archive {
    fn keep<'a>(
        &'a self,
        gateway: &'a Gateway,
        caller: &'a Caller,
        file: &'a ForeignFile,
    ) -> BoxFuture<'a, Result<TakenFile, ApiError>> {
        Box::pin(async move {
            let issuer = self.options.issuers.get(file.source.as_str()).cloned();
            let (source, issuer) = (file.source.clone(), issuer.unwrap_or_default());
            let sent = SentInstance { source, issuer, file: file.bytes.to_vec() };
            let stored = self.of_tenant(&gateway.tenant).store(caller, sent).await?;
            let change = if stored.is_repeat { Change::None } else { Change::Updated };
            let place = format!("object {}", stored.instance);
            let (reference, body) = (stored.resource, Phi::default());
            let resources = vec![TakenResource { reference, place, change, body }];
            let cut = LeftOut::new(ErrorCode::FileCut, "", stored.warning);
            let left = if cut.reason.is_empty() { Vec::new() } else { vec![cut] };
            Ok(TakenFile { resources, left, quarantined: Vec::new() })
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

/// A file that is to be stored.
#[derive(Clone)]
pub struct SentInstance {
    /// The sending system.
    pub source: SourceId,
    /// Who numbers its patients, where the file does not say it; may be empty.
    pub issuer: String,
    /// The whole file. It is stored as it is.
    pub file: Vec<u8>,
}

impl std::fmt::Debug for SentInstance {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { source, file, .. } = self;
        write!(formatter, "SentInstance {{ {source}, {} bytes }}", file.len())
    }
}

/// What became of a file that was stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredInstance {
    /// UID of the study.
    pub study: String,
    /// UID of the series.
    pub series: String,
    /// UID of the object.
    pub instance: String,
    /// UID of its class.
    pub sop_class: String,
    /// The ImagingStudy of its study: type and id.
    pub resource: String,
    /// Whether it was there already, in this or another encoding.
    pub is_repeat: bool,
    /// What of it is damaged, in words; empty: nothing. It was stored all the same.
    pub warning: String,
}

/// An object of the archive that somebody may read: he was judged, and the access is on record.
#[derive(Clone)]
pub struct Instance {
    /// UID of the study.
    pub study: String,
    /// UID of the series.
    pub series: String,
    /// UID of the object.
    pub instance: String,
    /// UID of its class.
    pub sop_class: String,
    /// How its data set is encoded.
    pub syntax: String,
    /// Bytes of the file.
    pub length: u64,
    /// Where the data set begins in the file.
    pub data_set_at: u64,
    /// Whose it is.
    pub patient: EntityId,
    /// Of the object itself, such as its number and the size of its frames.
    pub attributes: Attributes,
    record: InstanceRecord,
    /// The issuer of a Patient ID that names none.
    issuer: String,
    current: Arc<filing::CurrentPatient>,
    /// Whether the purpose of use hides who the patient is.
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
    /// Identifies the bytes that [`Archive::read`] returns: the SHA-256 of the stored file, and the
    /// Patient ID of a copy without identity.
    pub(crate) fn content_key(&self) -> ContentKey {
        (self.record.digest, self.is_anonymous.then(|| self.current.record.key.clone()))
    }
}

/// Bytes of an image: nothing prints them.
pub type ImageBytes = Phi<Bytes>;

pub(crate) fn failed(error: &ObjectError) -> ApiError {
    ApiError::new(error.code(), error.to_string())
}

fn too_many(limit: usize, what: &str) -> ApiError {
    ApiError::new(ErrorCode::QueryLimit, format!("there are more than {limit} {what}"))
}
