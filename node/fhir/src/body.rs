//! Converts the body of a write to JSON, from any supported format.

use actors_runtime::SubmitError;
use bytes::Bytes;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_repository::exchange::Exchange;
use node_repository::limits::PARSE_INLINE_BYTES_MAX;
use node_repository::media_type;
use node_repository::write::patch;
use node_rest::request::RequestHead;
use schema_budget::json::ParseError;
use schema_budget::{Budget, OverBudget};
use schema_fhir::FhirError;
use schema_fhir_r4::xml::{XmlError, XmlFault, from_xml_within};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::media::is_xml;

/// Reads the body according to its media type.
///
/// # Errors
/// Returns 413 if the body is too large, 415 for an unsupported media type, or an error for invalid
/// XML.
pub(crate) async fn read_body(exchange: &mut Exchange, sent: &RawWrite) -> Result<(), ApiError> {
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
    if is_patch || media_type::is_json(media_type) {
        return Ok(());
    }
    let reason = match sent.method.as_str() {
        "PATCH" => {
            "a patch must be application/json-patch+json, or Parameters as application/fhir+json"
        }
        _ => "the body must be application/fhir+json or application/fhir+xml",
    };
    Err(ApiError::new(ErrorCode::FhirMediaType, reason))
}

/// Parses the JSON or XML body that was posted to an operation.
///
/// # Errors
/// Fails if the body cannot be parsed.
pub(crate) fn parse_operation_body(head: &RequestHead, body: &[u8]) -> Result<Value, ApiError> {
    if head.header("content-type").is_some_and(is_xml) {
        return Ok(from_xml(body).map_err(|error| xml_error_to_fhir(&error))?);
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
    Ok(read.map_err(|error| xml_error_to_fhir(&error))?)
}

fn xml_error_to_fhir(error: &XmlError) -> FhirError {
    let code = match error.fault {
        XmlFault::Malformed | XmlFault::Entity | XmlFault::Character | XmlFault::TooDeep => {
            ErrorCode::FhirSyntax
        }
        XmlFault::TooLarge => return OverBudget.into(),
        XmlFault::Unknown | XmlFault::Repeated | XmlFault::Namespace => ErrorCode::FhirStructure,
    };
    FhirError::new(code, &error.path, error.fault.to_string())
}

/// A write request as it was received.
#[derive(Clone)]
pub struct RawWrite {
    /// The HTTP method.
    pub method: String,
    /// Path and query.
    pub target: String,
    /// The media type of the body.
    pub media_type: Option<String>,
    /// The `If-Match` header.
    pub if_match: Option<String>,
    /// The `If-None-Exist` header.
    pub if_none_exist: Option<String>,
    /// The `Prefer` header.
    pub prefer: Option<String>,
    /// The idempotency key.
    pub key: Option<String>,
    /// The caller who sent the request.
    pub caller: Caller,
    /// The body before parsing.
    pub raw: Bytes,
    /// Whether the body exceeded the size limit, so that `raw` contains only its beginning.
    pub is_cut: bool,
}
