//! Quarantines rejected FHIR input together with its request line, so that it can be replayed
//! through the same endpoint.

use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::quarantine::{self, RejectedInput};
use node_gateway::traffic::{self, Arrival};
use schema_types::ids::SourceId;
use schema_types::phi::Phi;

use crate::exchange::Exchange;
use crate::media_type::is_json;

/// The channel name of the FHIR interface in quarantine.
pub const CHANNEL: &str = "fhir";

/// The request that delivered the rejected input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestTarget {
    /// `POST` or `PUT`.
    pub method: String,
    /// The path and query, for example `/fhir/Patient/p1`.
    pub path: String,
    /// The FHIR base URL that the client used. References with this base point to this server.
    pub base_url: Option<String>,
    /// The media type of the body, unless it is JSON.
    pub media_type: Option<String>,
}

impl RequestTarget {
    /// Creates a target without a base URL or media type.
    pub fn new(method: &str, path: &str) -> Self {
        Self { method: method.to_owned(), path: path.to_owned(), base_url: None, media_type: None }
    }

    /// Sets the FHIR base URL.
    pub fn at(self, base_url: &str) -> Self {
        Self { base_url: Some(base_url.to_owned()), ..self }
    }

    /// Encodes the request as parameters of the media type, because a quarantine item has no other
    /// field for it.
    pub fn content_type(&self, media_type: &str) -> String {
        let plain = media_type.split(';').next().unwrap_or_default().trim();
        let base = self.base_url.as_ref().map(|url| format!("; base={url}")).unwrap_or_default();
        format!("{plain}{base}; request=\"{} {}\"", self.method, self.path)
    }

    /// Parses the request from the content type of a quarantined item.
    pub fn of(content_type: &str) -> Option<Self> {
        let (media_type, request) = content_type.split_once("; request=\"")?;
        let (method, path) = request.strip_suffix('"')?.split_once(' ')?;
        let base_url = media_type.split_once("; base=").map(|(_, url)| url.to_owned());
        let plain = media_type.split(';').next().unwrap_or_default();
        let media_type = (!is_json(plain)).then(|| plain.to_owned());
        Some(Self { base_url, media_type, ..Self::new(method, path) })
    }
}

/// Quarantines input that was rejected because of its content, and adds the item id to the error.
/// If quarantining fails, returns that failure instead, so that the sender retains the input.
pub async fn keep(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    target: &RequestTarget,
    raw: &[u8],
    media_type: &str,
    mut error: ApiError,
) -> ApiError {
    if raw.is_empty() || !error.concerns_content() {
        return error;
    }
    let location = error.problems.first().map(|problem| problem.path.clone()).unwrap_or_default();
    let rejected = RejectedInput {
        source: source.clone(),
        channel: CHANNEL,
        code: error.code,
        reason: error.message.clone(),
        location,
        raw: Phi::new(raw.to_vec()),
        content_type: target.content_type(media_type),
    };
    match quarantine::keep(gateway, caller, rejected).await {
        Ok(id) => {
            let arrival = Arrival { kind: kind(&target.path), kept: Some(id), sent_at: None };
            traffic::record_client_arrival(gateway, caller, source.as_str(), &arrival);
            error.quarantine = Some(id);
            error
        }
        Err(failure) => failure.into(),
    }
}

/// Quarantines one entry of a bundle as a separate bundle.
pub(crate) async fn quarantine_entry(
    exchange: &Exchange,
    bundle: &[u8],
    error: ApiError,
) -> ApiError {
    let target = RequestTarget::new("POST", "/fhir").at(&exchange.base_url);
    keep(
        &exchange.gateway,
        &exchange.caller,
        &exchange.source,
        &target,
        bundle,
        "application/fhir+json",
        error,
    )
    .await
}

/// Returns the resource type in the path of a write.
pub fn kind(target: &str) -> &'static str {
    let path = target.split('?').next().unwrap_or_default();
    if path.starts_with("/api/v1/devices/") {
        return "Observation";
    }
    operand(&path.trim_matches('/').split('/').collect::<Vec<_>>())
}

/// Returns the resource type in a path, for the audit log.
pub fn operand(parts: &[&str]) -> &'static str {
    let name = parts.get(1).copied().unwrap_or("Bundle");
    schema_fhir::tables::resource_type(name).unwrap_or("Bundle")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_round_trips_through_the_media_type() {
        let target = RequestTarget::new("PUT", "/fhir/Patient/p1?x=\"y\"");
        let content_type = target.content_type("application/fhir+json; charset=utf-8");
        assert!(content_type.starts_with("application/fhir+json; request="));
        assert_eq!(RequestTarget::of(&content_type), Some(target.clone()));
        let target = target.at("http://h:1/fhir");
        let content_type = target.content_type("application/fhir+json");
        assert_eq!(RequestTarget::of(&content_type), Some(target));
        assert_eq!(RequestTarget::of("application/json"), None);
    }
}
