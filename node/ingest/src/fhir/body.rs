//! The body of a write as JSON, whatever form it came in.

use actors_runtime::SubmitError;
use bytes::Bytes;
use schema_budget::json::ParseError;
use schema_budget::{Budget, OverBudget};
use schema_fhir::FhirError;
use schema_r4::xml::{XmlError, XmlFault, from_xml_within};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::answer_form::is_xml;
use super::exchange::Exchange;
use super::patch;
use super::respond;
use super::take::RawWrite;
use crate::error::ApiError;
use crate::http::limits::PARSE_INLINE_BYTES_MAX;
use crate::http::request::RequestHead;

/// Reads the body, as far as its media type says what it is.
///
/// # Errors
/// 413, 415, or what is wrong with the XML.
pub(super) async fn read_body(exchange: &mut Exchange, sent: &RawWrite) -> Result<(), ApiError> {
    if sent.is_cut {
        return Err(ApiError::new(ErrorCode::FhirTooLarge, "the body is larger than the limit"));
    }
    let media_type = sent.media_type.as_deref().filter(|_| sent.method != "DELETE");
    let Some(media_type) = media_type else { return Ok(()) };
    if is_xml(media_type) {
        if !sent.raw.is_empty() {
            exchange.body = json_of(exchange, &sent.raw).await?;
        }
        return Ok(());
    }
    let is_patch = sent.method == "PATCH" && patch::is_patch(media_type);
    if is_patch || respond::is_json(media_type) {
        return Ok(());
    }
    let reason = match sent.method.as_str() {
        "PATCH" => "a patch is application/json-patch+json, or Parameters as application/fhir+json",
        _ => "a body is application/fhir+json or application/fhir+xml",
    };
    Err(ApiError::new(ErrorCode::FhirMediaType, reason))
}

/// What was posted to an operation, in JSON or XML.
///
/// # Errors
/// What is wrong with it.
pub(super) fn posted(asked: &RequestHead, body: &[u8]) -> Result<Value, ApiError> {
    if asked.header("content-type").is_some_and(is_xml) {
        return Ok(from_xml(body).map_err(|error| refusal(&error))?);
    }
    schema_budget::json::parse(body).map_err(|error| match error {
        ParseError::OverBudget(over) => FhirError::from(over).into(),
        ParseError::Syntax(_) => ApiError::new(ErrorCode::FhirSyntax, "the body is not JSON"),
    })
}

fn from_xml(document: &[u8]) -> Result<Value, XmlError> {
    from_xml_within(document, Budget::for_input(document.len()).remaining())
}

async fn json_of(exchange: &Exchange, raw: &Bytes) -> Result<Bytes, ApiError> {
    let document = raw.clone();
    let read = move || from_xml(&document).map(|resource| Bytes::from(resource.to_string()));
    let read = if raw.len() <= PARSE_INLINE_BYTES_MAX {
        read()
    } else {
        let read = exchange.gateway.offload.run(read).await;
        read.map_err(|_| SubmitError::OutcomeUnknown)?
    };
    Ok(read.map_err(|error| refusal(&error))?)
}

fn refusal(error: &XmlError) -> FhirError {
    let code = match error.fault {
        XmlFault::Malformed | XmlFault::Entity | XmlFault::Character | XmlFault::TooDeep => {
            ErrorCode::FhirSyntax
        }
        XmlFault::TooLarge => return OverBudget.into(),
        XmlFault::Unknown | XmlFault::Repeated | XmlFault::Namespace => ErrorCode::FhirStructure,
    };
    FhirError::new(code, &error.path, error.fault.to_string())
}
