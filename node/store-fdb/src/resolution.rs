//! Resolves a commit with an unknown outcome by reading the marker key to which the commit writes
//! its ticket, a single-use number (see `attempt`). If the marker contains the ticket, the commit
//! took effect. Otherwise, a fencing transaction ensures that the commit never will: it reads the
//! marker and writes the ticket's conflict range. If the fencing transaction commits, the original
//! commit cannot have taken effect earlier, because the changed marker would have caused a
//! conflict. Nor can it take effect later, because its conflict range has been written since its
//! read version.

use actors_store::{KeyRange, Versionstamp};

use crate::attempt::Ticket;
use crate::client::{ConflictSide, TransactionPurpose};
use crate::code::Code;
use crate::core::{Core, RetryTimer, with_client_timeout};
use crate::limits::PROOF_VERSIONS_MAX;

/// The resolved outcome of a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResolvedOutcome {
    /// The commit took effect with this versionstamp.
    Landed(Versionstamp),
    /// The commit had no effect and never will.
    Void,
    /// The outcome cannot be determined because too much time has passed since the commit.
    Lost,
}

/// Resolves the outcome, retrying until the deadline of `tries`. Returns the last error if the
/// deadline passes.
pub(crate) async fn resolve_outcome(
    core: &Core,
    ticket: &Ticket,
    tries: &mut RetryTimer,
) -> Result<ResolvedOutcome, Code> {
    loop {
        let code = match try_resolve_outcome(core, ticket).await {
            Ok(fate) => {
                match fate {
                    ResolvedOutcome::Landed(_) => core.counters.found_done.add(),
                    ResolvedOutcome::Void => core.counters.found_void.add(),
                    ResolvedOutcome::Lost => {}
                }
                return Ok(fate);
            }
            Err(code) => code,
        };
        // Retry after any error, since the outcome still has to be determined.
        if core.is_closed() || !tries.wait_for_retry(core).await {
            return Err(code);
        }
    }
}

async fn try_resolve_outcome(core: &Core, ticket: &Ticket) -> Result<ResolvedOutcome, Code> {
    let limit_ms = core.config.commit_try_ms_max;
    let transaction = core.transaction(TransactionPurpose::Commit)?;
    let version = with_client_timeout(limit_ms, transaction.read_version()).await?;
    core.observe_version(version);
    let stored = with_client_timeout(limit_ms, transaction.get(&ticket.marker)).await?;
    if let Some(stamp) = ticket.committed_stamp(stored.as_deref()) {
        return Ok(ResolvedOutcome::Landed(stamp));
    }
    if version.saturating_sub(ticket.read_version) > PROOF_VERSIONS_MAX {
        // The commit is so old that cleanup may have removed its marker, so a missing marker proves
        // nothing.
        return Ok(ResolvedOutcome::Lost);
    }
    let marker = KeyRange::single(&ticket.marker);
    transaction.add_conflict(ConflictSide::Read, &marker.begin, &marker.end)?;
    let own = &ticket.own_range;
    transaction.add_conflict(ConflictSide::Write, &own.begin, &own.end)?;
    with_client_timeout(limit_ms, transaction.commit()).await.map(|_| ResolvedOutcome::Void)
}
