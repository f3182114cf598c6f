//! Queries in HL7 v2, answered at once: people by what is known of them (ITI-21, ITI-22), the
//! numbers of one person (ITI-9), and vaccinations (Z34). Whoever is shown is read as by a search,
//! with the rights of who asks, and the look is on record before the answer leaves (AUD-1).
//!
//! | query | asks for | answer |
//! |---|---|---|
//! | `QBP^Q21` | a person by number | `RSP^K21` |
//! | `QBP^Q22` | people by name, birth date and so on | `RSP^K22` |
//! | `QBP^ZV1` | the same with their stay | `RSP^ZV2` |
//! | `QBP^Q23` | the other numbers of a person | `RSP^K23` |
//! | `QBP^Q11` | vaccinations | `RSP^K11` |
//! | `QCN^J01` | no further pages | `ACK` |

mod answered;
mod asked;
mod people;
mod vaccinations;

use answered::{Answer, Refusal};
use asked::Question;
use schema_hl7::Header;
use schema_hl7::ack::AckCode;
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use super::answer::{AckContent, control_id, reply};
use super::read::ReadableMessage;
use super::{Disposition, MessageFailure, ProcessedMessage};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};

/// Types of messages that ask.
const QUERIES: [&str; 4] = ["QBP", "QCN", "QSB", "QVR"];

/// Whether the bytes are a query.
pub(super) fn is_query(raw: &[u8]) -> bool {
    Header::salvage_type(raw).is_some_and(|kind| QUERIES.contains(&kind.as_str()))
}

/// Answers a query; `None` when it has no header. Nothing of it is kept.
pub(super) async fn answer(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
) -> Option<ProcessedMessage> {
    let header = Header::salvage(raw)?;
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => return Some(refused(gateway, &header, unread.failure)),
    };
    let (header, message) = (&reading.header, &reading.message);
    if header.message_type == "QCN" {
        // Pages are found anew each time: nothing is held for a query.
        let reply = reply(gateway, Some(header), &AckContent::default());
        return Some(processed(header, (AckCode::Accept, Disposition::Accepted), reply));
    }
    let known = [("Q21", "K21"), ("Q22", "K22"), ("Q23", "K23"), ("ZV1", "ZV2"), ("Q11", "K11")];
    let known = known.iter().find(|(query, _)| *query == header.trigger);
    let Some((_, trigger)) = known.filter(|_| header.message_type == "QBP") else {
        let position = schema_hl7::MessagePosition::segment("MSH", 1).with_field(9);
        let reason = "this query is not one that is answered here";
        let code = ErrorCode::Hl7UnsupportedEvent;
        return Some(refused(gateway, header, MessageFailure::content(code, position, reason)));
    };
    let answered = match Question::read(message) {
        Ok(question) => {
            let desk = Desk { gateway, caller, header, question: &question };
            let found = match header.trigger.as_str() {
                "Q23" => Box::pin(desk.numbers()).await,
                "Q21" => Box::pin(desk.person()).await,
                "Q11" => Box::pin(desk.vaccinations()).await,
                _ => Box::pin(desk.candidates()).await,
            };
            found.unwrap_or_else(Answer::refused)
        }
        Err(refusal) => Answer::refused(refusal),
    };
    let code = answered.code();
    let disposition = match &answered.refusal {
        None => Disposition::Accepted,
        Some(refusal) => Disposition::Refused { code: refusal.code },
    };
    let bytes = answered.write(gateway, (header, message), (trigger, &control_id(gateway))).await;
    match bytes {
        Ok(bytes) => Some(processed(header, (code, disposition), bytes)),
        Err(error) => Some(refused(gateway, header, error.into())),
    }
}

fn processed(
    header: &Header,
    (answer, disposition): (AckCode, Disposition),
    reply: Vec<u8>,
) -> ProcessedMessage {
    let (control_id, changes) = (header.control_id.clone(), Phi::default());
    ProcessedMessage { disposition, answer, reply, control_id, changes }
}

fn refused(gateway: &Gateway, header: &Header, failure: MessageFailure) -> ProcessedMessage {
    let said = AckContent { failure: Some(&failure), ..AckContent::default() };
    let disposition = Disposition::Refused { code: failure.code };
    processed(header, (failure.answer, disposition), reply(gateway, Some(header), &said))
}

/// Where one query is answered.
struct Desk<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    header: &'a Header,
    question: &'a Question,
}

type Answered = Result<Answer, Refusal>;

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        let is_denied = matches!(error.code, ErrorCode::AccessDenied | ErrorCode::PurposeRefused);
        let status = if is_denied || error.is_transient() { "AR" } else { "AE" };
        Self { status, code: error.code, place: None, reason: error.message }
    }
}

impl From<actors_runtime::SubmitError> for Refusal {
    fn from(error: actors_runtime::SubmitError) -> Self {
        ApiError::from(error).into()
    }
}
