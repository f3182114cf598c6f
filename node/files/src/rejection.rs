//! Quarantines a rejected file with the request that replays it.

use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::quarantine::{self, RejectedInput};
use node_gateway::traffic::{self, Arrival};
use node_repository::rejection::{CHANNEL, RequestTarget};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema_types::phi::Phi;

use crate::file::InputFile;

/// The path of the file upload endpoint.
pub const PATH: &str = "/api/v1/files";

pub(crate) fn error_position(error: &ApiError, part: &str) -> String {
    error.problems.first().map_or_else(|| part.to_owned(), |problem| problem.path.clone())
}

/// Quarantines rejected bytes and adds the item id to the error.
pub(crate) async fn keep(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    raw: &[u8],
    mut error: ApiError,
) -> ApiError {
    if raw.is_empty() || !error.concerns_content() {
        return error;
    }
    let (format, source) = (file.format, &file.source);
    let encoded = utf8_percent_encode(source.as_str(), NON_ALPHANUMERIC);
    let patient = file.patient.as_ref().map(|patient| {
        let named = format!("{}|{}", patient.system, patient.value);
        format!("&patient={}", utf8_percent_encode(&named, NON_ALPHANUMERIC))
    });
    let patient = patient.unwrap_or_default();
    let target = format!("{PATH}?format={}&source={encoded}{patient}", format.as_str());
    let rejected = RejectedInput {
        source: source.clone(),
        channel: CHANNEL,
        code: error.code,
        reason: error.message.clone(),
        location: error_position(&error, ""),
        raw: Phi::new(raw.to_vec()),
        content_type: RequestTarget::new("POST", &target).content_type(format.media_type()),
    };
    match quarantine::keep(gateway, caller, rejected).await {
        Ok(id) => {
            let arrival = Arrival { kind: format.as_str(), kept: Some(id), sent_at: None };
            traffic::record_client_arrival(gateway, caller, source.as_str(), &arrival);
            error.quarantine = Some(id);
            error
        }
        Err(failure) => failure.into(),
    }
}
