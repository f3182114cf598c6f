//! Files and messages of other formats than FHIR and HL7 v2's movements and results. Whatever they
//! are in, they take one way: a crate of the format reads them into drafts of FHIR resources
//! ([`schema_drafts`]); persons are found by their identifiers; what belongs together is stored as
//! one transaction with a Provenance that names the bytes; and what could not be read waits in
//! quarantine with its place.
//!
//! | module | what it does |
//! |---|---|
//! | `answers` | what senders of X12 are owed |
//! | `read` | bytes to drafts, by format; messages of devices go to `device_feed` |
//! | `known` | persons, directories and earlier versions that are there already |
//! | `items` | which stored claim, order or entry a draft is |
//! | `transaction` | drafts to a bundle, with names and references |
//! | `take` | all of it, in order; and again from quarantine |
//! | `images` | whoever keeps images: they are more than what can be said of them |

mod answers;
mod archived;
mod images;
mod items;
mod known;
mod read;
mod take;
mod transaction;

use bytes::Bytes;
use schema_drafts::{Format, LeftOut};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId};
use schema_types::phi::Phi;
use schema_wearable::Person;
use serde_json::Value;

use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::identity::DescribedPatient;

pub(crate) use answers::x12_answers;
pub(crate) use archived::archived_table_people;
pub(crate) use images::{Keeper, images_follow_patient};
pub use images::{KeepsImages, images_follow};
pub(crate) use known::STATED_AT;
pub(crate) use take::{PATH, keep, rehearse, replay};
pub use take::{take, take_parts};

/// Bytes as they came.
#[derive(Clone)]
pub struct ForeignFile {
    /// What they are.
    pub format: Format,
    /// The sending system.
    pub source: SourceId,
    /// The content.
    pub bytes: Bytes,
    /// Whom it is about, where it does not say that itself.
    pub patient: Option<Person>,
}

impl std::fmt::Debug for ForeignFile {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { format, source, bytes, patient: _ } = self;
        let length = bytes.len();
        write!(formatter, "ForeignFile {{ {format:?}, {source}, {length} bytes }}")
    }
}

/// What became of a file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TakenFile {
    /// What it amounts to, in the order of the file.
    pub resources: Vec<TakenResource>,
    /// What could not be read.
    pub left: Vec<LeftOut>,
    /// The items of quarantine that keep it.
    pub quarantined: Vec<u64>,
}

impl TakenFile {
    /// Whether nothing changed, because all of it was there.
    #[must_use]
    pub fn is_duplicate(&self) -> bool {
        self.left.is_empty() && self.resources.iter().all(|one| one.change == Change::None)
    }
}

/// A resource of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenResource {
    /// Type and id.
    pub reference: String,
    /// What of the file it was made of.
    pub place: String,
    /// What happened to it.
    pub change: Change,
    /// Its body as it was drafted; only in a dry run.
    pub body: Phi<Value>,
}

/// What a file did to a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// It was there, as the file has it or as somebody said later.
    None,
    /// It has a first version.
    Created,
    /// It has a further version.
    Updated,
}

/// The record of the patient whom a Patient resource describes (ID-1); `None` for a new patient.
///
/// # Errors
/// `MED-FILE-007` when the resource has no identifier or conflicts with a record.
pub async fn person(
    gateway: &Gateway,
    described: (&str, &Value),
) -> Result<Option<EntityId>, ApiError> {
    person_of_age(gateway, described, None).await
}

/// Like [`person`], for an input that states an age. `birth_year` is computed from that age; it is
/// compared with the record and never stored.
///
/// # Errors
/// As [`person`].
pub async fn person_of_age(
    gateway: &Gateway,
    (place, resource): (&str, &Value),
    birth_year: Option<i32>,
) -> Result<Option<EntityId>, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let described = DescribedPatient::of(resource);
    let found = known::person(gateway, &*snapshot, (place, &described)).await?;
    if let Some(year) = birth_year
        && described.contradicts_age((gateway, &*snapshot), (&found, year)).await?
    {
        let reason = "the identifier belongs to a patient of a different age";
        return Err(ApiError::new(ErrorCode::FilePerson, reason));
    }
    Ok(found.is_known.then_some(found.survivor))
}
