//! Synchronous HL7 v2 queries: patient demographics (PDQ, ITI-21 and ITI-22), identifier
//! cross-references (PIX, ITI-9) and immunisation history (Z34). Patients are read through search
//! with the caller's permissions, and the access is audited before the response is sent (AUD-1).
//!
//! | query | requests | response |
//! |---|---|---|
//! | `QBP^Q21` | a patient by identifier | `RSP^K21` |
//! | `QBP^Q22` | patients by name, birth date and other demographics | `RSP^K22` |
//! | `QBP^ZV1` | the same, with the current encounter | `RSP^ZV2` |
//! | `QBP^Q23` | a patient's other identifiers | `RSP^K23` |
//! | `QBP^Q11` | vaccinations | `RSP^K11` |
//! | `QCN^J01` | cancellation of further pages | `ACK` |

mod people;
mod request;
mod response;
mod vaccinations;

use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use request::QueryParameters;
use response::{QueryRejection, QueryResponse};
use schema_hl7::Header;
use schema_hl7::ack::AckCode;
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use super::acknowledgement::{AckContent, control_id, reply};
use super::read::ReadableMessage;
use super::{Disposition, MessageFailure, ProcessedMessage};

/// The message types that are queries.
const QUERIES: [&str; 4] = ["QBP", "QCN", "QSB", "QVR"];

/// Returns whether the bytes are a query message.
pub(super) fn is_query(raw: &[u8]) -> bool {
    Header::salvage_type(raw).is_some_and(|kind| QUERIES.contains(&kind.as_str()))
}

/// Executes a query and returns the response, or `None` if the message has no header. The query is
/// not stored.
pub(super) async fn handle_query(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
) -> Option<ProcessedMessage> {
    let header = Header::salvage(raw)?;
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => return Some(rejected_query(gateway, &header, unread.failure)),
    };
    let (header, message) = (&reading.header, &reading.message);
    if header.message_type == "QCN" {
        // Each page is computed on request, so there is no query state to release.
        let reply = reply(gateway, Some(header), &AckContent::default());
        return Some(processed_query(header, AckCode::Accept, Disposition::Accepted, reply));
    }
    let known = [("Q21", "K21"), ("Q22", "K22"), ("Q23", "K23"), ("ZV1", "ZV2"), ("Q11", "K11")];
    let known = known.iter().find(|(query, _)| *query == header.trigger);
    let Some((_, trigger)) = known.filter(|_| header.message_type == "QBP") else {
        let position = schema_hl7::MessagePosition::segment("MSH", 1).with_field(9);
        let reason = "this query type is not supported";
        let code = ErrorCode::Hl7UnsupportedEvent;
        return Some(rejected_query(
            gateway,
            header,
            MessageFailure::content(code, position, reason),
        ));
    };
    let answered = match QueryParameters::read(message) {
        Ok(question) => {
            let desk = QueryHandler { gateway, caller, header, question: &question };
            let found = match header.trigger.as_str() {
                "Q23" => Box::pin(desk.numbers()).await,
                "Q21" => Box::pin(desk.person()).await,
                "Q11" => Box::pin(desk.vaccinations()).await,
                _ => Box::pin(desk.candidates()).await,
            };
            found.unwrap_or_else(QueryResponse::from_rejection)
        }
        Err(refusal) => QueryResponse::from_rejection(refusal),
    };
    let code = answered.code();
    let disposition = match &answered.refusal {
        None => Disposition::Accepted,
        Some(refusal) => Disposition::Refused { code: refusal.code },
    };
    let bytes = answered.write(gateway, header, message, trigger, &control_id(gateway)).await;
    match bytes {
        Ok(bytes) => Some(processed_query(header, code, disposition, bytes)),
        Err(error) => Some(rejected_query(gateway, header, error.into())),
    }
}

fn processed_query(
    header: &Header,
    answer: AckCode,
    disposition: Disposition,
    reply: Vec<u8>,
) -> ProcessedMessage {
    let (control_id, changes) = (header.control_id.clone(), Phi::default());
    ProcessedMessage { disposition, answer, reply, control_id, changes }
}

fn rejected_query(gateway: &Gateway, header: &Header, failure: MessageFailure) -> ProcessedMessage {
    let ack_content = AckContent { failure: Some(&failure), ..AckContent::default() };
    let disposition = Disposition::Refused { code: failure.code };
    processed_query(header, failure.answer, disposition, reply(gateway, Some(header), &ack_content))
}

/// The context in which one query is executed.
struct QueryHandler<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    header: &'a Header,
    question: &'a QueryParameters,
}

type QueryResult = Result<QueryResponse, QueryRejection>;

impl From<ApiError> for QueryRejection {
    fn from(error: ApiError) -> Self {
        let is_denied = matches!(error.code, ErrorCode::AccessDenied | ErrorCode::PurposeRefused);
        let status = if is_denied || error.is_transient() { "AR" } else { "AE" };
        Self { status, code: error.code, place: None, reason: error.message }
    }
}

impl From<actors_runtime::SubmitError> for QueryRejection {
    fn from(error: actors_runtime::SubmitError) -> Self {
        ApiError::from(error).into()
    }
}
