//! Searches inside writes: `If-None-Exist`, conditional updates and conditional references. They
//! find what is there, whoever writes: what somebody may not see is not made a second time. Only
//! the scopes of a token limit them.

use std::collections::BTreeSet;

use actors_core::Authority;
use actors_patient::Patient;
use actors_store::Snapshot;
use serde_json::Value;

use super::exchange::Exchange;
use super::search::{Searcher, matches as search};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::http::request::pairs;
use crate::identity::MERGED_RECORDS_MAX;

/// Resources up to which a condition says how many it finds.
const MATCHES_MAX: usize = 1_000;

/// The query of `If-None-Exist`, which clients also send as `?query`, `Type?query` or a full URL.
pub(super) fn query_of<'a>(resource_type: &str, condition: &'a str) -> &'a str {
    let is_prefix = |path: &str| {
        path.is_empty() || !path.contains('=') && path.rsplit('/').next() == Some(resource_type)
    };
    let split = condition.split_once('?').filter(|(path, _)| is_prefix(path));
    split.map_or(condition, |(_, query)| query)
}

/// The ids of the live resources that a conditional query finds.
///
/// # Errors
/// `MED-FHIR-004` for a query that no search would take; too costly when it finds too many.
pub(crate) async fn matches(
    Exchange { gateway, caller, .. }: &Exchange,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    query: &str,
) -> Result<Vec<String>, ApiError> {
    let pairs = pairs(query)?;
    if pairs.is_empty() {
        return Err(ApiError::bad_request("a condition names at least one search parameter"));
    }
    let mut ids = found_for(gateway, Some(caller), resource_type, &pairs).await?;
    if resource_type == "Patient" && (2..=MERGED_RECORDS_MAX).contains(&ids.len()) {
        // A record and one that is merged into it are one patient.
        for id in ids.clone() {
            let loaded =
                gateway.runtime.known_state::<Patient>(snapshot, &gateway.patient(&id)).await?;
            let into = loaded.state.merged_into.as_ref().map(|(into, _)| into.key());
            if ids.iter().any(|other| Some(other.as_str()) == into) {
                ids.retain(|other| *other != id);
            }
        }
    }
    Ok(ids)
}

/// The same for decoded names and values.
///
/// # Errors
/// As [`matches`].
pub(crate) async fn found(
    gateway: &Gateway,
    resource_type: &str,
    pairs: &[(String, String)],
) -> Result<Vec<String>, ApiError> {
    found_for(gateway, None, resource_type, pairs).await
}

/// The same within the scopes of the client that writes, if it has any.
async fn found_for(
    gateway: &Gateway,
    writer: Option<&Caller>,
    resource_type: &str,
    pairs: &[(String, String)],
) -> Result<Vec<String>, ApiError> {
    let caller = Caller { authority: Authority::Internal, ..Caller::unproven("fhir", "TREAT") };
    let mut searcher = Searcher::new(gateway, &caller, "");
    searcher.writer = writer;
    Box::pin(search(&searcher, resource_type, pairs, MATCHES_MAX)).await
}

/// Every conditional reference in a resource: type and query.
pub(crate) fn references(value: &Value, found: &mut BTreeSet<(&'static str, String)>) {
    match value {
        Value::Object(map) => {
            for (name, value) in map {
                if name == "reference"
                    && let Some(text) = value.as_str()
                    && let schema_fhir::Reference::Conditional { resource_type, query } =
                        schema_fhir::Reference::from_text(text)
                {
                    found.insert((resource_type, query));
                } else {
                    references(value, found);
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| references(item, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
