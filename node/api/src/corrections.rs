//! Corrections of misfiled data: move, retract, split and revert (PAT-15, ID-1).
//!
//! A correction is planned from the stored records and committed to both patients atomically, so
//! there is no intermediate state to recover. If a record changes between the plan and the commit,
//! the correction is planned again.
//!
//! | module | purpose |
//! |---|---|
//! | `record` | reads a record with the source message of each resource version |
//! | `repeats` | finds data that a message sent again without changing the record |
//! | `selection` | adds the items that belong to the selected items, such as a report's results |
//! | `transfer` | rewrites items and encounters for another record |
//! | `moving`, `split`, `split_person`, `revert` | plan the changes to each record |
//! | `duplicates` | finds moved items that the target already has |
//! | `changes` | turns the changes to one record into a command |
//! | `commit`, `index` | check access, commit, and look up corrections |
//! | `overlays` | finds records that contain more than one person |

mod changes;
mod commit;
mod duplicates;
pub(crate) mod index;
mod moving;
pub(crate) mod overlays;
mod record;
mod repeats;
mod revert;
mod selection;
mod split;
mod split_person;
mod transfer;

use std::collections::BTreeSet;

use node_gateway::error::ApiError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::patient::CorrectionKind;

pub(crate) use commit::{Applied, correct};

/// Maximum number of resources that one correction changes in one record. They are committed in one
/// transaction.
pub(crate) const ITEMS_MAX: usize = 2_000;
/// Maximum number of source messages in one correction.
pub(crate) const MESSAGES_MAX: usize = 10_000;
/// Maximum length of a reason, in characters.
pub(crate) const REASON_CHARACTERS_MAX: usize = 500;

/// A request for a correction.
pub(crate) struct Request {
    /// The ID of the correction. For a revert, the ID of the correction to undo.
    pub(crate) id: String,
    /// Digest of the request, which distinguishes a retry from a different request with the same
    /// idempotency key.
    pub(crate) content: MessageDigest,
    /// The record in which the data is, or originally was, filed.
    pub(crate) patient: EntityId,
    pub(crate) operation: Operation,
    pub(crate) reason: String,
    pub(crate) is_dry_run: bool,
}

/// The operation with its arguments.
pub(crate) enum Operation {
    Move { selection: Selection, target: EntityId },
    Retract { selection: Selection },
    Split { messages: BTreeSet<MessageDigest>, person: Option<u32>, target: Option<EntityId> },
    Revert,
}

/// The items (FHIR resources and observations) that the user selected.
pub(crate) struct Selection {
    pub(crate) items: BTreeSet<ResourceKey>,
    /// Selects the items that these messages created.
    pub(crate) messages: BTreeSet<MessageDigest>,
}

impl Operation {
    pub(crate) const fn kind(&self) -> CorrectionKind {
        match self {
            Self::Move { .. } => CorrectionKind::Move,
            Self::Retract { .. } => CorrectionKind::Retract,
            Self::Split { .. } => CorrectionKind::Split,
            Self::Revert => CorrectionKind::Revert,
        }
    }
}

/// Returns the FHIR reference to a resource.
pub(crate) fn reference(key: &ResourceKey) -> String {
    format!("{}/{}", key.resource_type, key.id)
}

/// Parses a relative FHIR reference, ignoring any version.
pub(crate) fn parse_reference(text: &str) -> Option<ResourceKey> {
    let unversioned = text.split("/_history/").next()?;
    let (resource_type, id) = unversioned.split_once('/')?;
    let is_type = !resource_type.is_empty() && resource_type.chars().all(char::is_alphabetic);
    let is_id = !id.is_empty() && !id.contains('/');
    (is_type && is_id).then(|| key(resource_type, id))
}

fn key(resource_type: &str, id: &str) -> ResourceKey {
    ResourceKey { resource_type: resource_type.to_owned(), id: id.to_owned() }
}

fn correction_error(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::CorrectionRefused, reason)
}

fn check_size(items: usize) -> Result<(), ApiError> {
    if items <= ITEMS_MAX {
        return Ok(());
    }
    let reason =
        format!("the correction has more than {ITEMS_MAX} items: make it in several steps");
    Err(ApiError::new(ErrorCode::EntityLimit, reason))
}
