//! Finds positions in a journal without reading all of it.

use actors_store::keys::{self, Family};
use actors_store::{KeyRange, RangeQuery, Snapshot};
use schema_types::ids::EntityId;

use crate::error::SubmitError;
use crate::rows::entity_ref;

/// Returns the sequence of the journal row that contains an event, or 0 if there is none.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn row_of(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    event: u64,
) -> Result<u64, SubmitError> {
    let begin = keys::journal(entity_ref(entity), 0);
    let end = KeyRange::single(&keys::journal(entity_ref(entity), event)).end;
    let page = snapshot.range(RangeQuery::backward(KeyRange { begin, end }, 1)).await?;
    let Some((key, _)) = page.items.first() else { return Ok(0) };
    let damaged = |_| SubmitError::Damaged { place: "journal key".to_owned() };
    Ok(keys::parse_sequenced(Family::Journal, key).map_err(damaged)?.1)
}
