//! Ingestion of files and messages in formats other than FHIR and HL7 v2 ADT events and results.
//! All formats share one pipeline. The format's crate converts the input to draft FHIR resources
//! ([`schema_conversion`]), and patients are matched by their identifiers. Related resources are
//! stored as one transaction, with a Provenance that references the original bytes. Input that
//! cannot be parsed is quarantined with its position.
//!
//! | module | purpose |
//! |---|---|
//! | `x12_acks` | acknowledgements for X12 senders |
//! | `read` | converts bytes to `Draft` resources; device messages go to `device_feed` |
//! | `existing` | looks up existing patients, directory entries and earlier versions |
//! | `items` | matches a `Draft` to a stored claim, order or entry |
//! | `transaction` | builds a bundle from `Draft`s, assigning ids and references |
//! | `pipeline` | runs the pipeline, including replay from quarantine |
//! | `crate::images` | the interface to the image archive, which stores the images themselves |

mod archived;
mod existing;
mod items;
pub mod pipeline;
mod read;
pub(crate) mod screen;
mod transaction;
mod x12_acks;

use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::DescribedPatient;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::Value;

pub use crate::images::{ImageSink, refile_study_images, register_image_archive};
pub use archived::archived_table_people;
pub use existing::STATED_AT;
pub use pipeline::{dry_run_file, ingest_file, ingest_parts, replay};
pub use x12_acks::x12_acknowledgements;

/// Returns the record of the patient that a Patient resource describes (ID-1), or `None` for a new
/// patient.
///
/// # Errors
/// Returns `MED-FILE-007` if the resource has no identifier or conflicts with a record.
pub async fn person(
    gateway: &Gateway,
    place: &str,
    resource: &Value,
) -> Result<Option<EntityId>, ApiError> {
    person_of_age(gateway, place, resource, None).await
}

/// Like [`person`], for an input that states an age. `birth_year` is computed from that age; it is
/// compared with the record and never stored.
///
/// # Errors
/// See [`person`].
pub async fn person_of_age(
    gateway: &Gateway,
    place: &str,
    resource: &Value,
    birth_year: Option<i32>,
) -> Result<Option<EntityId>, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let described = DescribedPatient::of(resource);
    let found = existing::person(gateway, &*snapshot, place, &described).await?;
    if let Some(year) = birth_year
        && described.contradicts_age(gateway, &*snapshot, &found, year).await?
    {
        let reason = "the identifier belongs to a patient of a different age";
        return Err(ApiError::new(ErrorCode::FilePerson, reason));
    }
    Ok(found.is_known.then_some(found.survivor))
}
