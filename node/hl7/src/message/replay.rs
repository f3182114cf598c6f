//! Replays a quarantined message, either unchanged or with manually repaired bytes.

use actors_runtime::SubmitError;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::quarantine;
use schema_hl7::batch::{BatchItem, split};
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::audit::{AuditAction, AuditOutcome, QUARANTINE_COMMAND};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, MessageDigest};
use schema_wire::journal::QuarantineRecord;

use super::content::content_digest;
use super::dry_run::dry_run_hl7;
use super::failure::MessageFailure;
use super::intake::{COMPLETION, IntakeOutcome, PARTLY_ACCEPTED_PREFIX, ingest_message};

/// The outcome of a replayed item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplayOutcome {
    /// The message was durably applied and the item is resolved.
    Accepted,
    /// All of the content was already ingested, and the item is resolved.
    Duplicate,
    /// The message is still invalid and remains in quarantine.
    Refused {
        /// The stable error code.
        code: ErrorCode,
        /// The error text. Contains no patient data.
        reason: String,
        /// Segment and field; may be empty.
        location: String,
    },
    /// A transient failure occurred. Nothing was recorded.
    NotNow {
        /// The stable error code.
        code: ErrorCode,
        /// The error text.
        reason: String,
    },
}

/// Replays a quarantined HL7 item (channels `mllp`, `file` and `api`) and resolves it if all of it
/// is accepted. A truncated frame or oversized message can only be replayed with repaired bytes,
/// because the stored part may appear complete when it is not.
///
/// # Errors
/// Returns [`SubmitError`] if the item cannot be read or the outcome cannot be recorded.
pub async fn replay(
    gateway: &Gateway,
    caller: &Caller,
    mut record: QuarantineRecord,
    repaired: Option<Vec<u8>>,
) -> Result<ReplayOutcome, SubmitError> {
    if record.resolved_at.is_some() {
        return reject_resolved_item(gateway, caller, &record).await;
    }
    let is_part = matches!(record.code, ErrorCode::Hl7Frame | ErrorCode::Hl7TooLarge);
    let is_incomplete = record.reason.starts_with(PARTLY_ACCEPTED_PREFIX);
    let result = match &repaired {
        _ if is_incomplete => complete(gateway, caller, &record, repaired.as_deref()).await,
        None if is_part => {
            let reason = "only part of the message was stored; replay it with repaired bytes";
            Err(MessageFailure::content(record.code, MessagePosition::default(), reason))
        }
        None => {
            let snapshot = gateway.runtime.snapshot().await?;
            let raw = quarantine::raw(&*snapshot, &record).await?;
            drop(snapshot);
            ingest_all(gateway, caller, &raw, &record.id, "").await
        }
        Some(bytes) => ingest_repaired(gateway, caller, &record, bytes).await,
    };
    let failure = match result {
        Ok(is_new) => {
            let how = if is_new { "taken" } else { "taken before" };
            let how = if repaired.is_some() { format!("{how}, repaired") } else { how.to_owned() };
            quarantine::record_replay(gateway, caller, record, Ok(how)).await?;
            return Ok(if is_new { ReplayOutcome::Accepted } else { ReplayOutcome::Duplicate });
        }
        Err(failure) => failure,
    };
    if failure.is_transient {
        return Ok(ReplayOutcome::NotNow { code: failure.code, reason: failure.reason });
    }
    let location = failure.location();
    let MessageFailure { code, reason, .. } = failure;
    // Keep the item's original reason if the new error may not describe the stored bytes, for
    // example because a repaired copy was replayed.
    let noted = if repaired.is_some() || is_part || is_incomplete {
        (record.code, record.reason.clone())
    } else {
        record.location.clone_from(&location);
        (code, reason.clone())
    };
    quarantine::record_replay(gateway, caller, record, Err(noted)).await?;
    Ok(ReplayOutcome::Refused { code, reason, location })
}

async fn ingest_repaired(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
    bytes: &[u8],
) -> Result<bool, MessageFailure> {
    // The suffix avoids reusing the ids of commands that the message submitted before it failed.
    let suffix = format!(".repair-{}-{}", record.id, record.attempts);
    ingest_all(gateway, caller, bytes, &record.id, &suffix).await
}

/// Stores the remainder of a partially accepted message. The unchanged message would be treated as
/// a duplicate, so it is processed under a new command id, and only if nothing would be skipped
/// again (LOSS-1).
async fn complete(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
    repaired: Option<&[u8]>,
) -> Result<bool, MessageFailure> {
    let snapshot = gateway.runtime.snapshot().await?;
    let raw = quarantine::raw(&*snapshot, record).await?;
    drop(snapshot);
    if let Some(bytes) = repaired.filter(|bytes| content_digest(bytes) != content_digest(&raw)) {
        return ingest_repaired(gateway, caller, record, bytes).await;
    }
    let dry_result = Box::pin(dry_run_hl7(gateway, caller, &raw, None)).await;
    if let Some(failure) = dry_result.failure.or_else(|| first_skipped(&dry_result.warnings)) {
        return Err(failure);
    }
    ingest_all(gateway, caller, &raw, &record.id, &format!("{COMPLETION}{}", record.id)).await
}

/// Returns a failure for the first skipped part of a message.
fn first_skipped(warnings: &[Hl7Error]) -> Option<MessageFailure> {
    let first = warnings.iter().find(|warning| warning.is_content_dropped())?;
    let failure = MessageFailure::content(first.code, first.position, first.reason);
    Some(MessageFailure { reason: format!("{PARTLY_ACCEPTED_PREFIX}{}", first.reason), ..failure })
}

/// Ingests every message in the bytes and returns whether any was new. Stops at the first failure.
/// Messages accepted before it are treated as duplicates on the next attempt.
async fn ingest_all(
    gateway: &Gateway,
    caller: &Caller,
    bytes: &[u8],
    item_id: &str,
    suffix: &str,
) -> Result<bool, MessageFailure> {
    let mut is_new = false;
    for item in split(bytes) {
        match item {
            BatchItem::Message { bytes, .. } => {
                let raw = bytes.expose().as_slice();
                let attempt =
                    Box::pin(ingest_message(gateway, caller, raw, "replay", suffix)).await;
                is_new |= matches!(attempt.result?, IntakeOutcome::Accepted(_));
                // The skipped content is stored only in the quarantine item being replayed, so that
                // item must remain open.
                let is_kept_here = attempt.kept.is_some_and(|id| id.to_string() == item_id);
                if let Some(failure) = first_skipped(&attempt.warnings).filter(|_| is_kept_here) {
                    return Err(failure);
                }
            }
            BatchItem::Refused { error, .. } => return Err(error.into()),
            BatchItem::Warning(_) => {}
        }
    }
    Ok(is_new)
}

async fn reject_resolved_item(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
) -> Result<ReplayOutcome, SubmitError> {
    let code = ErrorCode::QuarantineUnknown;
    let origin = Origin {
        source: record.source.clone(),
        command_id: CommandId::new(format!(
            "{QUARANTINE_COMMAND}{}-{}",
            record.id,
            gateway.fresh_id()
        )),
        content: MessageDigest::default(),
        message: None,
    };
    let rejected = AuditOutcome::Rejected(code);
    let draft = gateway.draft(
        caller,
        &origin,
        gateway.facility("quarantine"),
        AuditAction::Execute,
        "quarantine replay",
        rejected,
    );
    gateway.runtime.record(draft, Vec::new()).await?;
    let reason = "the item is already resolved".to_owned();
    Ok(ReplayOutcome::Refused { code, reason, location: String::new() })
}
