//! The status of a source, derived from its traffic and from the state of its rejected messages.

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::time::Timestamp;

use super::inactivity::silent_from;
use super::tally::Tally;
use crate::quarantine;

/// A source has the status `Refused` if at least this many of its latest messages in a row were
/// rejected. If it has sent fewer messages, all of them must have been rejected.
const REFUSED_MIN: usize = 3;

/// The status of a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceStatus {
    /// No message has been received yet.
    New,
    Sound,
    /// The latest messages are pending in quarantine, since the given time.
    Refused(Timestamp),
    /// Expected messages have not arrived since the given time.
    Silent(Timestamp),
}

/// Returns the status of a source at `now`, and the time from which it is inactive if nothing more
/// arrives. `stated` is the configured inactivity timeout in minutes, if any.
///
/// # Errors
/// Returns [`SubmitError`] if the quarantine cannot be read.
pub(crate) async fn evaluate_source_status(
    snapshot: &dyn Snapshot,
    tally: &Tally,
    now: Timestamp,
    stated: Option<u32>,
) -> Result<(SourceStatus, Option<Timestamp>), SubmitError> {
    let Some(last) = tally.last_at() else { return Ok((SourceStatus::New, None)) };
    let silent_from = silent_from(tally, stated);
    if silent_from.is_some_and(|from| from <= now) {
        return Ok((SourceStatus::Silent(last), silent_from));
    }
    let standing = match refused_since(snapshot, tally).await? {
        Some(since) => SourceStatus::Refused(since),
        None => SourceStatus::Sound,
    };
    Ok((standing, silent_from))
}

/// Returns the time since which messages have been rejected, if the latest ones were rejected and
/// any of them is still pending.
async fn refused_since(
    snapshot: &dyn Snapshot,
    tally: &Tally,
) -> Result<Option<Timestamp>, SubmitError> {
    let newest: Vec<_> = tally.recent.iter().rev().take_while(|one| one.kept.is_some()).collect();
    if newest.is_empty() || newest.len() < REFUSED_MIN.min(tally.recent.len()) {
        return Ok(None);
    }
    for id in newest.iter().take(REFUSED_MIN).filter_map(|one| one.kept) {
        let record = quarantine::read(snapshot, id).await?;
        if record.is_some_and(|record| record.resolved_at.is_none()) {
            return Ok(newest.last().map(|one| one.at));
        }
    }
    Ok(None)
}
