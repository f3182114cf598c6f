//! The census at a time that a facility's live state no longer covers, read from its journal. The
//! facility has already authorised and audited the access (AUD-1).

use actors_facility::Facility;
use actors_facility::command::{Read, Reply};
use actors_facility::historical_census::HistoricalCensus;
use actors_runtime::SubmitError;
use actors_runtime::limits::REPLAY_ROWS_MAX;
use actors_runtime::load::JournalReader;
use schema_types::ids::EntityId;

use crate::context::Gateway;

/// Computes the result of a query from the journal if the facility replied with
/// [`Reply::InJournal`]. Any other reply is returned unchanged. Reads the entire journal.
///
/// # Errors
/// Returns [`SubmitError`] if the journal cannot be read or is too long.
pub async fn complete(
    gateway: &Gateway,
    facility: &EntityId,
    read: &Read,
    reply: Reply,
) -> Result<Reply, SubmitError> {
    if reply != Reply::InJournal {
        return Ok(reply);
    }
    let mut past =
        HistoricalCensus::new(facility.clone(), read).ok_or(SubmitError::OutcomeUnknown)?;
    let mut reader = JournalReader::new(facility, 1);
    let mut rows_read = 0;
    loop {
        // Take a new snapshot for each page, because snapshots expire within seconds. Journal rows
        // are immutable, so the pages are still consistent with each other.
        let snapshot = gateway.runtime.snapshot().await?;
        let Some(rows) = reader.next_page::<Facility>(&*snapshot).await? else { break };
        rows_read += rows.len();
        if rows_read > REPLAY_ROWS_MAX {
            return Err(SubmitError::TooLarge { bytes: rows_read });
        }
        rows.iter().flat_map(|row| &row.events).for_each(|event| past.apply_event(event));
        tokio::task::yield_now().await;
    }
    Ok(past.to_reply())
}
