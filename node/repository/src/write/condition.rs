//! Searches that are part of a write: `If-None-Exist`, conditional updates and conditional
//! references. They match all stored resources regardless of the caller's access rights, so that a
//! resource hidden from the caller is not created a second time. Only the token's scopes restrict
//! them.

use std::collections::BTreeSet;

use actors_core::Authority;
use actors_patient::Patient;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::identity::MERGED_RECORDS_MAX;
use node_gateway::query_string::pairs;
use serde_json::Value;

use crate::exchange::Exchange;
use crate::read::search::{Searcher, matches as search};

/// Maximum number of resources that a condition may match.
const MATCHES_MAX: usize = 1_000;

/// Extracts the query from `If-None-Exist`, which clients also send as `?query`, `Type?query` or a
/// full URL.
pub(crate) fn query_of<'a>(resource_type: &str, condition: &'a str) -> &'a str {
    let is_prefix = |path: &str| {
        path.is_empty() || !path.contains('=') && path.rsplit('/').next() == Some(resource_type)
    };
    let split = condition.split_once('?').filter(|(path, _)| is_prefix(path));
    split.map_or(condition, |(_, query)| query)
}

/// Returns the ids of the non-deleted resources that match a conditional query.
///
/// # Errors
/// Returns `MED-FHIR-004` if the query is not a valid search, and a too-costly error if it matches
/// too many resources.
pub(crate) async fn matches(
    Exchange { gateway, caller, .. }: &Exchange,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    query: &str,
) -> Result<Vec<String>, ApiError> {
    let pairs = pairs(query)?;
    if pairs.is_empty() {
        return Err(ApiError::bad_request(
            "a condition must contain at least one search parameter",
        ));
    }
    let mut ids = matching_ids_in_scope(gateway, Some(caller), resource_type, &pairs).await?;
    if resource_type == "Patient" && (2..=MERGED_RECORDS_MAX).contains(&ids.len()) {
        // A record and another record merged into it count as one patient.
        for id in ids.clone() {
            let loaded =
                gateway.runtime.cached_state::<Patient>(snapshot, &gateway.patient(&id)).await?;
            let into = loaded.state.merged_into.as_ref().map(|(into, _)| into.key());
            if ids.iter().any(|other| Some(other.as_str()) == into) {
                ids.retain(|other| *other != id);
            }
        }
    }
    Ok(ids)
}

/// Returns the ids of the resources that match already decoded search parameters.
///
/// # Errors
/// See [`matches`].
pub(crate) async fn matching_ids(
    gateway: &Gateway,
    resource_type: &str,
    pairs: &[(String, String)],
) -> Result<Vec<String>, ApiError> {
    matching_ids_in_scope(gateway, None, resource_type, pairs).await
}

/// Returns the ids of the matching resources, restricted to the scopes of the writing client if it
/// has any.
async fn matching_ids_in_scope(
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

/// Collects the resource type and query of every conditional reference in a resource.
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
