//! HL7 v2 messages as commands: each is decoded, taken once, and answered when its effect is
//! durable (ACK-1). What cannot be taken is kept in quarantine and answered with the reason.
//!
//! Sockets and frames are in [`crate::mllp`]; what the fields mean is in `schema-hl7`.

mod about;
mod answer;
mod archived;
mod as_fhir;
mod batch;
mod collections;
mod content;
mod failure;
mod intake;
pub mod limits;
mod merge_check;
mod merged_results;
mod passed_on;
mod plan;
mod query;
mod read;
mod rehearse;
mod removed_results;
mod replay;
mod result_context;
mod unread_segments;
pub(crate) mod written;

use actors_patient::command::Changes;
use answer::AckContent;
use intake::{Attempt, IntakeOutcome};
use schema_hl7::ack::AckCode;
use schema_hl7::{Header, Hl7Error};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, SourceId};
use schema_types::phi::Phi;

use crate::arrivals::{self, Arrival};
use crate::gateway::{Caller, Gateway};
use crate::quarantine::{self, RefusedInput};

pub(crate) use about::{is_only_about, text_of};
pub(crate) use answer::refusal;
pub(crate) use archived::archived_person;
pub(crate) use as_fhir::stated_items;
pub use as_fhir::{complete_all, complete_stays};
pub use batch::{FrameReply, receive_file, receive_frame};
pub(crate) use failure::MessageFailure;
pub(crate) use passed_on::{TakenMessage, is_taken};
pub(crate) use rehearse::{Rehearsal, faults, rehearse};
pub use replay::{Replayed, replay};

/// Media type of HL7 v2 in its classic encoding.
pub const CONTENT_TYPE: &str = "x-application/hl7-v2+er7";

/// In the id of a command that stores the remaining resources of a message.
pub(crate) const CONTINUATION: &str = "+resources-";

/// The outcome of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disposition {
    /// Its effect is durable.
    Accepted,
    /// It was taken before; no second effect (ONCE-1).
    Duplicate,
    /// It is kept for a person to look at.
    Quarantined {
        /// The item.
        id: u64,
        /// The stable code of the reason.
        code: ErrorCode,
    },
    /// It is neither taken nor kept: the sender must send it again.
    Refused {
        /// The stable code of the reason.
        code: ErrorCode,
    },
}

/// A message with its answer.
#[derive(Debug)]
pub struct ProcessedMessage {
    /// Its outcome.
    pub disposition: Disposition,
    /// MSA-1 of the answer: `AA`, `AE` or `AR`.
    pub answer: AckCode,
    /// The acknowledgement, without framing.
    pub reply: Vec<u8>,
    /// MSH-10; empty when it could not be read.
    pub control_id: String,
    /// What the message changed, per patient in the order of its commands; empty for a repeat.
    pub changes: Phi<Vec<(EntityId, Changes)>>,
}

/// Takes the bytes of one message: `AA` only when its effect is durable (ACK-1). `channel` is
/// `mllp`, `file` or `api`. Costs one commit, also for a repeat or for quarantine.
pub async fn receive(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
) -> ProcessedMessage {
    if query::is_query(raw)
        && let Some(answered) = Box::pin(query::answer(gateway, caller, raw)).await
    {
        return answered;
    }
    let attempt = Box::pin(intake::take(gateway, caller, (raw, channel), "")).await;
    conclude(gateway, caller, (raw, channel), attempt).await
}

/// Keeps bytes that are not a message, such as a cut frame, and answers with the reason.
pub async fn refuse(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
    error: Hl7Error,
) -> ProcessedMessage {
    let attempt = Attempt::failed(Header::salvage(raw), error);
    conclude(gateway, caller, (raw, channel), attempt).await
}

/// The sending system as a caller: `{channel}:{MSH-3}|{MSH-4}`, treating.
#[must_use]
pub fn sender(raw: &[u8], channel: &str) -> Caller {
    let source = Header::salvage_source(raw).map(|source| bounded_source(&source));
    let source = source.unwrap_or_else(unknown_source);
    Caller::unproven(format!("{channel}:{source}"), "TREAT")
}

fn unknown_source() -> SourceId {
    SourceId::new("unknown")
}

/// The source, shortened where it would not fit into a key.
fn bounded_source(source: &SourceId) -> SourceId {
    let source = source.as_str();
    let end = source.floor_char_boundary(limits::SOURCE_BYTES_MAX);
    SourceId::new(&source[..end])
}

async fn conclude(
    gateway: &Gateway,
    caller: &Caller,
    (raw, channel): (&[u8], &'static str),
    attempt: Attempt,
) -> ProcessedMessage {
    let Attempt { header, result, warnings, kept } = attempt;
    let (disposition, failure, changes) = match result {
        Ok(IntakeOutcome::Accepted(changes)) => (Disposition::Accepted, None, changes),
        Ok(IntakeOutcome::Duplicate) => (Disposition::Duplicate, None, Vec::new()),
        Err(failure) => {
            let failed = (header.as_ref(), failure, kept);
            let (disposition, failure) =
                Box::pin(settle_failed(gateway, caller, (raw, channel), failed)).await;
            (disposition, Some(failure), Vec::new())
        }
    };
    count(gateway, header.as_ref(), (&disposition, kept));
    let is_repeat = disposition == Disposition::Duplicate;
    let said = AckContent { failure: failure.as_ref(), warnings: &warnings, kept, is_repeat };
    ProcessedMessage {
        disposition,
        answer: failure.as_ref().map_or(AckCode::Accept, |failure| failure.answer),
        reply: answer::reply(gateway, header.as_ref(), &said),
        control_id: header.map(|header| header.control_id).unwrap_or_default(),
        changes: Phi::new(changes),
    }
}

/// Counts a message of a sender. One that has to be sent again does not count yet.
fn count(gateway: &Gateway, header: Option<&Header>, (became, kept): (&Disposition, Option<u64>)) {
    let kept = match became {
        Disposition::Accepted | Disposition::Duplicate => kept,
        Disposition::Quarantined { id, .. } => Some(*id),
        Disposition::Refused { .. } => return,
    };
    let source = header.map_or_else(unknown_source, |header| bounded_source(&header.source));
    // Whatever else stands there is no type, and may be anything (PHI-1).
    let is_type = |kind: &&str| kind.len() == 3 && kind.bytes().all(|one| one.is_ascii_uppercase());
    let kind = header.map(|header| header.message_type.as_str()).filter(is_type);
    let came = Arrival {
        kind: kind.unwrap_or_default(),
        sent_at: header.and_then(|header| header.sent_at),
        kept,
    };
    arrivals::note(gateway, source.as_str(), &came);
}

/// Keeps what is wrong in itself. What could not be kept is answered as not taken, so that the
/// sender keeps it.
async fn settle_failed(
    gateway: &Gateway,
    caller: &Caller,
    (raw, channel): (&[u8], &'static str),
    (header, failure, kept): (Option<&Header>, MessageFailure, Option<u64>),
) -> (Disposition, MessageFailure) {
    if failure.is_transient {
        return (Disposition::Refused { code: failure.code }, failure);
    }
    let refused = RefusedInput {
        source: header.map_or_else(unknown_source, |header| bounded_source(&header.source)),
        channel,
        code: failure.code,
        reason: failure.reason.clone(),
        location: failure.location(),
        raw: Phi::new(raw.to_vec()),
        content_type: CONTENT_TYPE.to_owned(),
    };
    // An item that this attempt filed as accepted in part is a refusal after all.
    match quarantine::keep_or_refile(gateway, caller, refused, kept.is_some()).await {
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
