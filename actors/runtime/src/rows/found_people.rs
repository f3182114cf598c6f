//! Rows that find people as Patients: whether all are there, and those of older records.

use actors_patient::found;
use actors_store::{Mutation, ReadError, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::EntityId;
use schema_types::patient::Demographics;

use crate::error::SubmitError;
use crate::rows::Host;
use crate::rows::alike::{Missing, fill_missing};
use crate::rows::found::found_row;

const COMPLETE: &str = "people-found";

/// Says of a new store that no row is missing.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(keys::meta(COMPLETE), Bytes::new())
}

/// Whether everybody is found.
///
/// # Errors
/// [`ReadError`].
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, ReadError> {
    Ok(snapshot.get(&keys::meta(COMPLETE)).await?.is_some())
}

/// Makes the rows of older records that are missing, as [`alike::fill`](crate::alike::fill) does.
///
/// # Errors
/// [`SubmitError`] when the store refuses or a patient does not load.
pub async fn fill(node: &dyn Host) -> Result<u64, SubmitError> {
    fill_missing(node, Missing { done: keys::meta(COMPLETE), rows }).await
}

/// The rows of a person.
pub(crate) fn rows(patient: &EntityId, person: &Demographics) -> Vec<Bytes> {
    found::rows(person).iter().map(|found| found_row(patient, found)).collect()
}
