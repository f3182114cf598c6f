//! The interface to the image archive, which stores the original images and not only their
//! metadata. The archive is created after the gateways and depends on them.

use std::sync::{OnceLock, Weak};

use actors_patient::Patient;
use actors_runtime::load;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use schema_types::ids::EntityId;

use crate::file::{IngestedFile, InputFile};

/// An archive that stores DICOM files and describes them as FHIR resources.
pub trait ImageSink: Send + Sync {
    /// Ingests a file, or quarantines it and returns the reason.
    fn keep<'a>(
        &'a self,
        gateway: &'a Gateway,
        caller: &'a Caller,
        file: &'a InputFile,
    ) -> BoxFuture<'a, Result<IngestedFile, ApiError>>;

    /// Moves the images of an ImagingStudy to the resource's current patient. Idempotent.
    fn follow<'a>(
        &'a self,
        _gateway: &'a Gateway,
        _imaging_study: &'a str,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async { Ok(()) })
    }
}

/// Updates the image archive after an ImagingStudy was moved or reinstated, so that its index rows
/// are encrypted with the correct patient's key (KEY-1). Does nothing if there is no archive.
///
/// # Errors
/// Fails if the store cannot be read or written. The call can be retried.
pub async fn refile_study_images(gateway: &Gateway, imaging_study: &str) -> Result<(), ApiError> {
    match gateway.shared.get::<ImageSinkHandle>().get() {
        Some(keeper) => keeper.follow(gateway, imaging_study).await,
        None => Ok(()),
    }
}

/// Updates the image archive for every study that a patient has or had. Called before an erasure,
/// which must destroy this patient's images and no others.
///
/// # Errors
///
/// Fails if the patient cannot be loaded or the images of a study cannot be refiled.
pub async fn refile_patient_images(gateway: &Gateway, patient: &EntityId) -> Result<(), ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, patient).await?.state;
    for key in state.resources.keys().filter(|key| key.resource_type == "ImagingStudy") {
        refile_study_images(gateway, &key.id).await?;
    }
    Ok(())
}

/// A handle to the node's image archive, set once the archive has been created.
#[derive(Default)]
pub(crate) struct ImageSinkHandle(OnceLock<Weak<dyn ImageSink>>);

impl ImageSinkHandle {
    pub(crate) fn set(&self, keeper: Weak<dyn ImageSink>) {
        // A node has only one archive, so a second call is ignored.
        drop(self.0.set(keeper));
    }

    pub(crate) fn get(&self) -> Option<std::sync::Arc<dyn ImageSink>> {
        self.0.get().and_then(Weak::upgrade)
    }
}

/// Registers the archive that stores uploaded DICOM files. Only the first call has an effect.
pub fn register_image_archive(gateway: &Gateway, archive: Weak<dyn ImageSink>) {
    gateway.shared.get::<ImageSinkHandle>().set(archive);
}
