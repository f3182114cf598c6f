//! Processes a quarantined item again, as it is or with bytes that a person repaired.

use actors_runtime::SubmitError;
use schema_hl7::batch::{BatchItem, split};
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::audit::QUARANTINE_COMMAND;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, MessageDigest};
use schema_wire::journal::QuarantineRecord;

use super::content::content_of;
use super::failure::MessageFailure;
use super::intake::{COMPLETION, IntakeOutcome, PARTLY_TAKEN, take};
use super::rehearse::rehearse;
use crate::gateway::{Caller, Gateway, Origin};
use crate::quarantine;

/// The outcome of a replayed item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Replayed {
    /// Its effect is durable; the item is settled.
    Accepted,
    /// Everything in it was taken before; the item is settled.
    Duplicate,
    /// It is still wrong and keeps waiting.
    Refused {
        /// The stable code.
        code: ErrorCode,
        /// Why, without patient data.
        reason: String,
        /// Segment and field; may be empty.
        location: String,
    },
    /// Not now; nothing was noted.
    NotNow {
        /// The stable code.
        code: ErrorCode,
        /// Why.
        reason: String,
    },
}

/// Takes an HL7 item of quarantine again (channels `mllp`, `file` and `api`) and settles it when
/// all of it was taken. A cut frame or a message past the limit can only be replayed repaired:
/// what is kept of it may look whole and is not.
///
/// # Errors
/// [`SubmitError`] when the item cannot be read or its end cannot be noted.
pub async fn replay(
    gateway: &Gateway,
    caller: &Caller,
    mut record: QuarantineRecord,
    repaired: Option<Vec<u8>>,
) -> Result<Replayed, SubmitError> {
    if record.resolved_at.is_some() {
        return settled_before(gateway, caller, &record).await;
    }
    let is_part = matches!(record.code, ErrorCode::Hl7Frame | ErrorCode::Hl7TooLarge);
    let is_incomplete = record.reason.starts_with(PARTLY_TAKEN);
    let result = match &repaired {
        _ if is_incomplete => complete(gateway, caller, &record, repaired.as_deref()).await,
        None if is_part => {
            let reason = "only a part of the message is kept; replay it with repaired bytes";
            Err(MessageFailure::content(record.code, MessagePosition::default(), reason))
        }
        None => {
            let snapshot = gateway.runtime.snapshot().await?;
            let raw = quarantine::raw(&*snapshot, &record).await?;
            drop(snapshot);
            take_all(gateway, caller, (&raw, &record.id), "").await
        }
        Some(bytes) => take_repaired(gateway, caller, &record, bytes).await,
    };
    let failure = match result {
        Ok(is_new) => {
            let how = if is_new { "taken" } else { "taken before" };
            let how = if repaired.is_some() { format!("{how}, repaired") } else { how.to_owned() };
            quarantine::settle(gateway, caller, record, Ok(how)).await?;
            return Ok(if is_new { Replayed::Accepted } else { Replayed::Duplicate });
        }
        Err(failure) => failure,
    };
    if failure.is_transient {
        return Ok(Replayed::NotNow { code: failure.code, reason: failure.reason });
    }
    let location = failure.location();
    let MessageFailure { code, reason, .. } = failure;
    // The kept bytes are what they were: what is wrong with others is not noted as theirs.
    let noted = if repaired.is_some() || is_part || is_incomplete {
        (record.code, record.reason.clone())
    } else {
        record.location.clone_from(&location);
        (code, reason.clone())
    };
    quarantine::settle(gateway, caller, record, Err(noted)).await?;
    Ok(Replayed::Refused { code, reason, location })
}

async fn take_repaired(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
    bytes: &[u8],
) -> Result<bool, MessageFailure> {
    // Commands that the message gave before it failed keep their names to themselves.
    let suffix = format!(".repair-{}-{}", record.id, record.attempts);
    take_all(gateway, caller, (bytes, &record.id), &suffix).await
}

/// Stores the rest of a message that was accepted in part. Unchanged it would count as a duplicate,
/// so it is processed under a new name, and only if nothing would be left out again (LOSS-1).
async fn complete(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
    repaired: Option<&[u8]>,
) -> Result<bool, MessageFailure> {
    let snapshot = gateway.runtime.snapshot().await?;
    let raw = quarantine::raw(&*snapshot, record).await?;
    drop(snapshot);
    if let Some(bytes) = repaired.filter(|bytes| content_of(bytes) != content_of(&raw)) {
        return take_repaired(gateway, caller, record, bytes).await;
    }
    let rehearsal = Box::pin(rehearse(gateway, caller, &raw, None)).await;
    if let Some(failure) = rehearsal.failure.or_else(|| left_out(&rehearsal.warnings)) {
        return Err(failure);
    }
    take_all(gateway, caller, (&raw, &record.id), &format!("{COMPLETION}{}", record.id)).await
}

/// The first part of a message that is not stored.
fn left_out(warnings: &[Hl7Error]) -> Option<MessageFailure> {
    let first = warnings.iter().find(|warning| warning.is_left_out())?;
    let failure = MessageFailure::content(first.code, first.position, first.reason);
    Some(MessageFailure { reason: format!("{PARTLY_TAKEN}{}", first.reason), ..failure })
}

/// Takes every message of the bytes; whether any was new. Stops at the first failure: what was
/// taken until then is a repeat the next time.
async fn take_all(
    gateway: &Gateway,
    caller: &Caller,
    (bytes, item_id): (&[u8], &str),
    suffix: &str,
) -> Result<bool, MessageFailure> {
    let mut is_new = false;
    for item in split(bytes) {
        match item {
            BatchItem::Message { bytes, .. } => {
                let raw = (bytes.expose().as_slice(), "replay");
                let attempt = Box::pin(take(gateway, caller, raw, suffix)).await;
                is_new |= matches!(attempt.result?, IntakeOutcome::Accepted(_));
                // The item itself is what keeps the missing part: it must stay open.
                let is_kept_here = attempt.kept.is_some_and(|id| id.to_string() == item_id);
                if let Some(failure) = left_out(&attempt.warnings).filter(|_| is_kept_here) {
                    return Err(failure);
                }
            }
            BatchItem::Refused { error, .. } => return Err(error.into()),
            BatchItem::Warning(_) => {}
        }
    }
    Ok(is_new)
}

async fn settled_before(
    gateway: &Gateway,
    caller: &Caller,
    record: &QuarantineRecord,
) -> Result<Replayed, SubmitError> {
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
    let what = (AuditAction::Execute, "quarantine replay", AuditOutcome::Rejected(code));
    let draft = gateway.draft(caller, &origin, gateway.facility("quarantine"), what);
    gateway.runtime.record(draft, Vec::new()).await?;
    let reason = "the item was settled before".to_owned();
    Ok(Replayed::Refused { code, reason, location: String::new() })
}
