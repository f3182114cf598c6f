//! The search index rows for patient demographics: completeness check and backfill for legacy
//! records.

use actors_patient::search_index;
use actors_store::{Mutation, ReadError, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::EntityId;
use schema_types::patient::Demographics;

use crate::error::SubmitError;
use crate::rows::Host;
use crate::rows::match_index::{PatientBackfill, fill_missing};
use crate::rows::resource_index::search_index_key;

const COMPLETE: &str = "people-found";

/// Returns the mutation that marks the index of a new store as complete.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(keys::meta(COMPLETE), Bytes::new())
}

/// Returns whether every patient is indexed.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, ReadError> {
    Ok(snapshot.get(&keys::meta(COMPLETE)).await?.is_some())
}

/// Backfills the missing rows of legacy records, like `match_index::fill`.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a patient cannot be loaded.
pub async fn fill(node: &dyn Host) -> Result<u64, SubmitError> {
    fill_missing(node, PatientBackfill { done: keys::meta(COMPLETE), rows }).await
}

/// Returns the row keys for a patient's demographics.
pub(crate) fn rows(patient: &EntityId, person: &Demographics) -> Vec<Bytes> {
    search_index::rows(person).iter().map(|found| search_index_key(patient, found)).collect()
}
