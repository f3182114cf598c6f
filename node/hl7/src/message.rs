//! HL7 v2 ingestion. Each message is decoded to commands, applied once, and acknowledged when its
//! effect is durable (ACK-1). A message that cannot be accepted is quarantined, and its ACK
//! contains the reason.
//!
//! Sockets and framing are in [`crate::mllp`]. Field semantics are in `schema-hl7`.

mod acknowledgement;
mod archived;
mod batch;
mod collections;
mod content;
pub mod dry_run;
mod failure;
pub mod from_fhir;
mod intake;
pub mod limits;
mod merge_check;
mod merged_results;
mod patient_check;
mod plan;
mod query;
mod read;
mod relay;
mod removed_results;
pub mod replay;
mod result_context;
mod to_fhir;
mod unread_segments;

use acknowledgement::AckContent;
use actors_patient::command::Changes;
use intake::{Attempt, IntakeOutcome};
use node_gateway::context::{Caller, Gateway};
use node_gateway::quarantine::{self, RejectedInput};
use node_gateway::traffic::{self, Arrival};
use schema_hl7::ack::AckCode;
use schema_hl7::{Header, Hl7Error};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId};
use schema_types::phi::Phi;

pub(crate) use acknowledgement::refusal;
pub use archived::archived_person;
pub use batch::{FrameReply, receive_file, receive_frame};
pub use dry_run::{MessageDryRun, decode_errors};
pub use failure::MessageFailure;
pub use patient_check::{is_only_about, text_of};
pub use relay::{AcceptedMessage, is_fully_applied};
pub use replay::{ReplayOutcome, replay};
pub use to_fhir::{
    backfill_all_encounters, backfill_patient_encounters, register_backfill,
    stored_items_in_message,
};

/// Media type of HL7 v2 in its classic encoding.
pub const CONTENT_TYPE: &str = "x-application/hl7-v2+er7";

/// The marker in the id of a follow-up command, which stores FHIR resources that were not committed
/// with the message's main command.
pub const CONTINUATION: &str = "+resources-";

/// The outcome of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disposition {
    /// The message was applied, and its effect is durable.
    Accepted,
    /// The message was already processed and has no further effect (ONCE-1).
    Duplicate,
    /// The message was quarantined for manual review.
    Quarantined {
        /// The id of the quarantine item.
        id: u64,
        /// The stable error code of the reason.
        code: ErrorCode,
    },
    /// The message was neither applied nor quarantined. The sender must resend it.
    Refused {
        /// The stable error code of the reason.
        code: ErrorCode,
    },
}

/// A processed message with its acknowledgement.
#[derive(Debug)]
pub struct ProcessedMessage {
    /// The outcome of the message.
    pub disposition: Disposition,
    /// MSA-1 of the acknowledgement: `AA`, `AE` or `AR`.
    pub answer: AckCode,
    /// The acknowledgement, without framing.
    pub reply: Vec<u8>,
    /// MSH-10; empty when it could not be read.
    pub control_id: String,
    /// The changes that the message made, per patient in command order. Empty for a duplicate.
    pub changes: Phi<Vec<(EntityId, Changes)>>,
}

/// Processes one message. Returns `AA` only once its effect is durable (ACK-1). `channel` is
/// `mllp`, `file` or `api`. Uses one commit, even for a duplicate or a quarantined message.
pub async fn receive(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
) -> ProcessedMessage {
    if query::is_query(raw)
        && let Some(answered) = Box::pin(query::handle_query(gateway, caller, raw)).await
    {
        return answered;
    }
    let attempt = Box::pin(intake::ingest_message(gateway, caller, raw, channel, "")).await;
    conclude(gateway, caller, raw, channel, attempt).await
}

/// Quarantines bytes that are not a valid message, such as a truncated frame, and returns an
/// acknowledgement with the reason.
pub async fn refuse(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
    error: Hl7Error,
) -> ProcessedMessage {
    let attempt = Attempt::failed(Header::salvage(raw), error);
    conclude(gateway, caller, raw, channel, attempt).await
}

/// Returns the source system as a caller, with the principal `{channel}:{MSH-3}|{MSH-4}` and the
/// purpose of use `TREAT`.
#[must_use]
pub fn sender(raw: &[u8], channel: &str) -> Caller {
    let source = Header::salvage_source(raw).map(|source| bounded_source(&source));
    let source = source.unwrap_or_else(unknown_source);
    Caller::unproven(format!("{channel}:{source}"), "TREAT")
}

fn unknown_source() -> SourceId {
    SourceId::new("unknown")
}

/// Truncates a source id so that it fits in a key.
fn bounded_source(source: &SourceId) -> SourceId {
    let source = source.as_str();
    let end = source.floor_char_boundary(limits::SOURCE_BYTES_MAX);
    SourceId::new(&source[..end])
}

async fn conclude(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
    attempt: Attempt,
) -> ProcessedMessage {
    let Attempt { header, result, warnings, kept } = attempt;
    let (disposition, failure, changes) = match result {
        Ok(IntakeOutcome::Accepted(changes)) => (Disposition::Accepted, None, changes),
        Ok(IntakeOutcome::Duplicate) => (Disposition::Duplicate, None, Vec::new()),
        Err(failure) => {
            let handling = Box::pin(handle_failed_message(
                gateway,
                caller,
                raw,
                channel,
                header.as_ref(),
                failure,
                kept,
            ));
            let (disposition, failure) = handling.await;
            (disposition, Some(failure), Vec::new())
        }
    };
    count(gateway, header.as_ref(), &disposition, kept);
    let is_repeat = disposition == Disposition::Duplicate;
    let ack_content =
        AckContent { failure: failure.as_ref(), warnings: &warnings, kept, is_repeat };
    ProcessedMessage {
        disposition,
        answer: failure.as_ref().map_or(AckCode::Accept, |failure| failure.answer),
        reply: acknowledgement::reply(gateway, header.as_ref(), &ack_content),
        control_id: header.map(|header| header.control_id).unwrap_or_default(),
        changes: Phi::new(changes),
    }
}

/// Adds a message to its sender's traffic statistics. A message that must be resent is not counted
/// yet.
fn count(gateway: &Gateway, header: Option<&Header>, outcome: &Disposition, kept: Option<u64>) {
    let kept = match outcome {
        Disposition::Accepted | Disposition::Duplicate => kept,
        Disposition::Quarantined { id, .. } => Some(*id),
        Disposition::Refused { .. } => return,
    };
    let source = header.map_or_else(unknown_source, |header| bounded_source(&header.source));
    // Only three upper-case letters are recorded as a message type, because any other value could
    // contain patient data (PHI-1).
    let is_type = |kind: &&str| kind.len() == 3 && kind.bytes().all(|one| one.is_ascii_uppercase());
    let kind = header.map(|header| header.message_type.as_str()).filter(is_type);
    let arrival = Arrival {
        kind: kind.unwrap_or_default(),
        sent_at: header.and_then(|header| header.sent_at),
        kept,
    };
    traffic::record_arrival(gateway, source.as_str(), &arrival);
}

/// Quarantines a message that failed permanently. If it cannot be quarantined, it is rejected so
/// that the sender retains it.
async fn handle_failed_message(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
    header: Option<&Header>,
    failure: MessageFailure,
    kept: Option<u64>,
) -> (Disposition, MessageFailure) {
    if failure.is_transient {
        return (Disposition::Refused { code: failure.code }, failure);
    }
    let refused = RejectedInput {
        source: header.map_or_else(unknown_source, |header| bounded_source(&header.source)),
        channel,
        code: failure.code,
        reason: failure.reason.clone(),
        location: failure.location(),
        raw: Phi::new(raw.to_vec()),
        content_type: CONTENT_TYPE.to_owned(),
    };
    // If this attempt already quarantined the message as partially accepted, reclassify that item
    // as rejected.
    match quarantine::store_or_reclassify(gateway, caller, refused, kept.is_some()).await {
        Ok(id) => {
            let reason = format!("{}; quarantine {id}", failure.reason);
            let disposition = Disposition::Quarantined { id, code: failure.code };
            (disposition, MessageFailure { reason, ..failure })
        }
        Err(error) => {
            let failure = MessageFailure { answer: AckCode::Reject, ..error.into() };
            (Disposition::Refused { code: failure.code }, failure)
        }
    }
}
