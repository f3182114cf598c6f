//! The retry loop of a commit. A commit is retried until it has a definite outcome or reaches its
//! deadline. If an attempt has an unknown outcome, that outcome is resolved before any retry
//! (ONCE-1).

use actors_store::limits::TRANSACTION_BYTES_MAX;
use actors_store::mutation::versionstamp;
use actors_store::{CommitError, CommitRequest, Committed, Versionstamp};

use crate::attempt::{Ticket, attempt, stamp_version};
use crate::client::CommittedAt;
use crate::code::{Code, CommitErrorKind};
use crate::core::{Core, RetryTimer};
use crate::limits::RETRY_AFTER_MS;
use crate::resolution::{ResolvedOutcome, resolve_outcome};
use crate::versions::fetch_read_version;

pub(crate) type CommitResult = Result<Committed, CommitError>;

/// The outcome of a commit.
pub(crate) enum CommitEnd {
    /// The outcome is known.
    Known(CommitResult),
    /// The outcome was not resolved in time. The ticket identifies the attempt and allows resolving
    /// it later.
    InDoubt(Ticket, CommitError),
}

/// The action to take after a failed attempt.
enum NextStep {
    Again(Code),
    End(CommitEnd),
}

/// Runs one commit. The caller must have exclusive use of `slot`, which selects the marker key in
/// which the commit records that it took effect (see `attempt`).
pub(crate) async fn run(core: &Core, request: &CommitRequest, slot: u32) -> CommitEnd {
    let mut tries = RetryTimer::within_ms(core.config.commit_ms_max);
    let mut is_recent_usable = true;
    loop {
        let code = match read_version(core, request, is_recent_usable).await {
            Err(MissingVersion::Answer(error)) => return CommitEnd::Known(Err(error)),
            Err(MissingVersion::Version(code)) => code,
            Ok(version) => {
                let ticket = Ticket::new(core, slot, version);
                match attempt(core, request, &ticket).await {
                    Ok(landed) => return CommitEnd::Known(Ok(record_commit(core, landed))),
                    Err(code) => {
                        match handle_failed_attempt(core, request, ticket, code, &mut tries).await {
                            NextStep::End(ended) => return ended,
                            NextStep::Again(code) => code,
                        }
                    }
                }
            }
        };
        is_recent_usable = false;
        if code.commit_error_kind() == CommitErrorKind::Refused {
            return CommitEnd::Known(Err(CommitError::Stopped { reason: code.to_string() }));
        }
        if core.is_closed() || !tries.wait_for_retry(core).await {
            // All attempts are known to have had no effect, so the result is `Overloaded` rather
            // than `UnknownResult`.
            core.counters.overloaded.add();
            return CommitEnd::Known(Err(CommitError::Overloaded {
                retry_after_ms: RETRY_AFTER_MS,
            }));
        }
    }
}

fn has_read(request: &CommitRequest) -> bool {
    request.read_conflicts.iter().any(|range| !range.is_empty())
}

enum MissingVersion {
    /// An error to return to the caller.
    Answer(CommitError),
    /// Fetching a read version failed.
    Version(Code),
}

/// Returns the read version for the request. A request without reads may use a recently seen
/// version. Its only read conflict range is a key unique to this attempt (see `Ticket`), which
/// cannot have been written before this attempt.
async fn read_version(
    core: &Core,
    request: &CommitRequest,
    is_recent_usable: bool,
) -> Result<i64, MissingVersion> {
    if !has_read(request) {
        return match core.recent_version().filter(|_| is_recent_usable) {
            Some(version) => Ok(version),
            None => fetch_read_version(core).await.map_err(MissingVersion::Version),
        };
    }
    let future = CommitError::Invalid { reason: "the read version is in the future" };
    let Ok(version) = i64::try_from(request.read_version) else {
        return Err(MissingVersion::Answer(future));
    };
    if version == 0 {
        return Err(MissingVersion::Answer(CommitError::TooOld));
    }
    if core.has_reached(version) {
        return Ok(version);
    }
    let newest = fetch_read_version(core).await.map_err(MissingVersion::Version)?;
    if version > newest { Err(MissingVersion::Answer(future)) } else { Ok(version) }
}

async fn handle_failed_attempt(
    core: &Core,
    request: &CommitRequest,
    ticket: Ticket,
    code: Code,
    tries: &mut RetryTimer,
) -> NextStep {
    let has_read = has_read(request);
    let known = |error| NextStep::End(CommitEnd::Known(Err(error)));
    match code.commit_error_kind() {
        CommitErrorKind::Conflict if has_read => {
            core.counters.conflicts.add();
            known(CommitError::Conflict)
        }
        CommitErrorKind::TooOld if has_read => known(CommitError::TooOld),
        CommitErrorKind::TooLarge => {
            let (bytes, bytes_max) = (request.size_bytes(), TRANSACTION_BYTES_MAX);
            known(CommitError::TooLarge { bytes, bytes_max })
        }
        // A request without reads has no real conflicts and cannot be too old, so retry it.
        CommitErrorKind::Conflict | CommitErrorKind::TooOld | CommitErrorKind::Transient => {
            NextStep::Again(code)
        }
        // Reported by the client library before anything was sent.
        CommitErrorKind::Refused => known(CommitError::Stopped { reason: code.to_string() }),
        CommitErrorKind::Unknown => resolve_unknown_outcome(core, ticket, code, tries).await,
    }
}

async fn resolve_unknown_outcome(
    core: &Core,
    ticket: Ticket,
    code: Code,
    tries: &mut RetryTimer,
) -> NextStep {
    core.counters.unknown.add();
    let unknown = |reason: String| CommitError::UnknownResult { reason };
    match resolve_outcome(core, &ticket, tries).await {
        Ok(ResolvedOutcome::Landed(stamp)) => {
            NextStep::End(CommitEnd::Known(Ok(record_resolved_commit(core, stamp))))
        }
        Ok(ResolvedOutcome::Void) => NextStep::Again(code),
        Ok(ResolvedOutcome::Lost) => {
            let reason = format!("{code}, and its marker is out of date");
            NextStep::End(CommitEnd::Known(Err(unknown(reason))))
        }
        Err(last) => {
            let reason = format!("{code}, and then {last}");
            NextStep::End(CommitEnd::InDoubt(ticket, unknown(reason)))
        }
    }
}

fn record_commit(core: &Core, landed: CommittedAt) -> Committed {
    core.observe_version(landed.version);
    core.counters.commits.add();
    let version = u64::try_from(landed.version).unwrap_or(0);
    schema_env::always!(
        landed.versionstamp[..8] == version.to_be_bytes(),
        "STORE-1",
        "a versionstamp begins with the version of its commit"
    );
    Committed { version, versionstamp: landed.versionstamp }
}

fn record_resolved_commit(core: &Core, stamp: Versionstamp) -> Committed {
    let version = stamp_version(&stamp);
    schema_env::always!(
        stamp >= versionstamp(1, 0),
        "STORE-1",
        "a marker holds the versionstamp of a commit"
    );
    record_commit(core, CommittedAt { version, versionstamp: stamp })
}
