//! HTTP handlers for `GET` of a resource or version, with support for `_summary`, `_elements` and
//! conditional reads.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::header;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_repository::path::key;
use node_repository::read::{FoundResource, is_not_modified, read};
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_fhir_r4::search::{Handling, Query, Summary};
use schema_fhir_r4::subset::subset;
use schema_types::error_code::ErrorCode;

use crate::prefer::Preferences;
use crate::respond::{HttpResult, check_accept, finish, resource_response, unchanged_response};

/// The parameters that a read accepts.
const SUBSET_PARAMETERS: [&str; 2] = ["_summary", "_elements"];

pub(crate) async fn get_read(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(read_one(&app, &head, &name, &id, None).await)
}

pub(crate) async fn get_version(
    State(app): State<Arc<App>>,
    Path((name, id, version)): Path<(String, String, String)>,
    head: RequestHead,
) -> Response {
    let Ok(version) = version.parse() else {
        let error = ApiError::new(ErrorCode::FhirNotFound, "there is no such version");
        return error.into_fhir();
    };
    finish(read_one(&app, &head, &name, &id, Some(version)).await)
}

async fn read_one(
    app: &Arc<App>,
    head: &RequestHead,
    name: &str,
    id: &str,
    version: Option<u64>,
) -> HttpResult {
    check_accept(head)?;
    let key = key(name, id)?;
    let (summary, elements) = parse_subset_parameters(&key.resource_type, head)?;
    let found = read(&app.gateway, &head.caller, key, version).await?;
    let tag = head.header(header::IF_NONE_MATCH);
    let since = head.header(header::IF_MODIFIED_SINCE);
    if is_not_modified(&found, tag, since) {
        return Ok(unchanged_response(&found));
    }
    let resource = subset(found.resource, summary, &elements);
    Ok(resource_response(200, &FoundResource { resource, ..found }))
}

/// Parses `_summary` and `_elements`, which select the part of the resource to return.
fn parse_subset_parameters(
    resource_type: &str,
    head: &RequestHead,
) -> Result<(Summary, Vec<String>), ApiError> {
    let (parts, others): (Vec<_>, Vec<_>) = head
        .pairs
        .iter()
        .cloned()
        .partition(|(name, _)| SUBSET_PARAMETERS.contains(&name.as_str()));
    if !others.is_empty() && !Preferences::of(&head.headers).is_lenient {
        let reason = "a read accepts only _summary, _elements, _format and _pretty";
        return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
    }
    if parts.is_empty() {
        return Ok((Summary::False, Vec::new()));
    }
    let refused = |reason: String| ApiError::new(ErrorCode::FhirSearchParameter, reason);
    let query = Query::parse(Some(resource_type), &parts, Handling::Strict)
        .map_err(|problem| refused(problem.to_string()))?;
    if query.summary == Summary::Count {
        return Err(refused("_summary=count is not supported for a read".to_owned()));
    }
    Ok((query.summary, query.elements))
}

#[cfg(test)]
mod tests {
    use schema_types::time::Timestamp;
    use serde_json::Value;

    use super::*;

    #[test]
    fn not_modified_is_decided_by_etag_or_time() {
        let updated_at = Timestamp::from_unix_micros(1_795_392_000_900_000);
        let found = FoundResource { resource: Value::Null, version: 3, updated_at };
        let known = |tag, since| is_not_modified(&found, tag, since);
        let (same, before) = ("Mon, 23 Nov 2026 00:00:00 GMT", "Sun, 22 Nov 2026 23:59:59 GMT");
        assert!(known(Some("W/\"2\", W/\"3\""), None) && known(Some("*"), None));
        assert!(known(None, Some(same)) && !known(None, Some(before)));
        assert!(!known(Some("W/\"2\""), Some(same)), "the ETag takes precedence");
        assert!(!known(None, None) && !known(None, Some("yesterday")));
    }
}
