//! Images are kept as they are, not only what can be said of them. Who keeps them is made after the
//! gateways, and knows them.

use std::sync::{OnceLock, Weak};

use actors_patient::Patient;
use actors_runtime::load;
use futures::future::BoxFuture;
use schema_types::ids::EntityId;

use super::{ForeignFile, TakenFile};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};

/// Keeps DICOM files, and tells of them as FHIR.
pub trait KeepsImages: Send + Sync {
    /// Takes a file, or keeps it in quarantine and says why.
    fn keep<'a>(
        &'a self,
        gateway: &'a Gateway,
        caller: &'a Caller,
        file: &'a ForeignFile,
    ) -> BoxFuture<'a, Result<TakenFile, ApiError>>;

    /// Files the images of an ImagingStudy under the patient that the resource now has. Idempotent.
    fn follow<'a>(
        &'a self,
        _gateway: &'a Gateway,
        _imaging_study: &'a str,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async { Ok(()) })
    }
}

/// Makes the image archive follow an ImagingStudy that was moved or reinstated, so that its index
/// rows are encrypted with the key of the right patient (KEY-1). Does nothing without an archive.
///
/// # Errors
/// When the store cannot be read or written; the call can be repeated.
pub async fn images_follow(gateway: &Gateway, imaging_study: &str) -> Result<(), ApiError> {
    match gateway.registry.images.get() {
        Some(keeper) => keeper.follow(gateway, imaging_study).await,
        None => Ok(()),
    }
}

/// The same for every study that a patient has or had. Called before an erasure, which must destroy
/// the images of this patient and no others.
pub(crate) async fn images_follow_patient(
    gateway: &Gateway,
    patient: &EntityId,
) -> Result<(), ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, patient).await?.state;
    for key in state.resources.keys().filter(|key| key.resource_type == "ImagingStudy") {
        images_follow(gateway, &key.id).await?;
    }
    Ok(())
}

/// Who keeps the images of a node, once it is there.
#[derive(Default)]
pub(crate) struct Keeper(OnceLock<Weak<dyn KeepsImages>>);

impl Keeper {
    pub(crate) fn set(&self, keeper: Weak<dyn KeepsImages>) {
        // There is one archive in a node.
        drop(self.0.set(keeper));
    }

    pub(crate) fn get(&self) -> Option<std::sync::Arc<dyn KeepsImages>> {
        self.0.get().and_then(Weak::upgrade)
    }
}
