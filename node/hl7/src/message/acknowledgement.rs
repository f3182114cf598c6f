//! Builds the acknowledgements for a message, in the acknowledgement mode that its sender requests.

use node_gateway::context::Gateway;
use schema_hl7::ack::{self, AckCode, AckProblem, Acknowledgement, acknowledge};
use schema_hl7::limits::ACK_WARNINGS_MAX;
use schema_hl7::{Header, Hl7Error, MessagePosition};

use super::failure::MessageFailure;
use super::limits::REPLY_CONTROL_ID_CHARACTERS_MAX;

/// The MSA-3 text for a duplicate message, so that senders can count duplicates.
const DUPLICATE_NOTE: &str = "duplicate";

/// Returns a new control id for an acknowledgement.
pub(crate) fn control_id(gateway: &Gateway) -> String {
    let mut id = gateway.fresh_id();
    id.truncate(REPLY_CONTROL_ID_CHARACTERS_MAX);
    id
}

/// The content of an acknowledgement.
#[derive(Default)]
pub(crate) struct AckContent<'a> {
    /// The reason why the message was not accepted.
    pub(crate) failure: Option<&'a MessageFailure>,
    /// Warnings about a message that was nevertheless accepted.
    pub(crate) warnings: &'a [Hl7Error],
    /// The quarantine item that contains the data that was not stored in the record.
    pub(crate) kept: Option<u64>,
    /// Whether the message is a duplicate.
    pub(crate) is_repeat: bool,
}

/// Builds the acknowledgements that the sender requested, concatenated (see [`ack::messages`]).
pub(crate) fn reply(
    gateway: &Gateway,
    header: Option<&Header>,
    content: &AckContent<'_>,
) -> Vec<u8> {
    let first = content.warnings.first().map_or("", |warning| warning.reason);
    let first =
        content.kept.map_or_else(|| first.to_owned(), |id| format!("{first}; quarantine {id}"));
    let problems = problems(content, &first);
    let outcome = content.failure.map_or(AckCode::Accept, |failure| failure.answer);
    let codes = ack::requested_acks(header, outcome);
    let mut reply = Vec::new();
    for (index, code) in codes.iter().enumerate() {
        let is_last = index + 1 == codes.len();
        let answer = Acknowledgement {
            code: *code,
            note: if content.is_repeat { DUPLICATE_NOTE } else { "" },
            control_id: &control_id(gateway),
            at: gateway.runtime.now(),
            problems: if is_last { &problems } else { &[] },
        };
        reply.extend(acknowledge(header, &answer));
    }
    reply
}

/// Lists the failure and warnings for the acknowledgement. `first` is the reason text of the first
/// warning.
fn problems<'a>(content: &AckContent<'a>, first: &'a str) -> Vec<AckProblem<'a>> {
    let failure = content.failure.map(|failure| AckProblem {
        code: failure.code,
        position: failure.position,
        reason: &failure.reason,
        is_warning: false,
    });
    let as_warning = |warning| AckProblem { is_warning: true, ..AckProblem::from(warning) };
    let mut named: Vec<AckProblem<'_>> =
        content.warnings.iter().take(ACK_WARNINGS_MAX).map(as_warning).collect();
    if let Some(problem) = named.first_mut() {
        problem.reason = first;
    }
    let further = content.warnings.get(ACK_WARNINGS_MAX).map(|next| AckProblem {
        position: MessagePosition::default(),
        reason: "there are further warnings",
        ..as_warning(next)
    });
    failure.into_iter().chain(named).chain(further).collect()
}

/// Builds a negative acknowledgement when no message header has been read.
pub(crate) fn refusal(gateway: &Gateway, failure: &MessageFailure) -> Vec<u8> {
    reply(gateway, None, &AckContent { failure: Some(failure), ..AckContent::default() })
}
