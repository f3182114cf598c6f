//! Extracts Observations from a `QuestionnaireResponse`, so that the patient's answers appear in
//! their chart. Observations from a deleted response, or that are missing from a new version, are
//! withdrawn as errors.

use std::collections::BTreeSet;

use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::{FhirError, Reference};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::CompanionWrite;
use super::questionnaire::{mark_entered_in_error, observations};
use crate::exchange::Exchange;
use crate::stored;
use crate::write::condition;

/// Maximum number of observations extracted from one response (LIM-1).
const OBSERVATIONS_MAX: usize = 500;

/// Returns the observations to write for a response.
pub(super) async fn observation_writes(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    response: Option<&Value>,
    former: Option<&Value>,
) -> Result<Vec<CompanionWrite>, ApiError> {
    let Some(either) = response.or(former) else { return Ok(Vec::new()) };
    let form = questionnaire(exchange, snapshot, either).await?;
    let read = |response: &Value| observations(response, form.as_ref());
    let mut extracted = response.map(read).unwrap_or_default();
    let id = |one: &Value| one["id"].as_str().unwrap_or_default().to_owned();
    let ids: BTreeSet<String> = extracted.iter().map(id).collect();
    let before = former.map(read).unwrap_or_default().into_iter();
    extracted.extend(before.filter(|one| !ids.contains(&id(one))).map(mark_entered_in_error));
    if extracted.len() > OBSERVATIONS_MAX {
        let reason = format!("a response cannot produce more than {OBSERVATIONS_MAX} observations");
        let path = "QuestionnaireResponse.item";
        return Err(FhirError::new(ErrorCode::EntityLimit, path, reason).into());
    }
    Ok(extracted.into_iter().map(CompanionWrite::of).collect())
}

/// Returns the Questionnaire of a response, if it is contained in the response or stored on this
/// server.
async fn questionnaire(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    response: &Value,
) -> Result<Option<Value>, ApiError> {
    let Some(address) = response["questionnaire"].as_str() else { return Ok(None) };
    if let Some(id) = address.strip_prefix('#') {
        let mut contained = response["contained"].as_array().into_iter().flatten();
        return Ok(contained.find(|one| one["id"] == id).cloned());
    }
    let (url, version) = address.split_once('|').unwrap_or((address, ""));
    let mut ids = Vec::new();
    if let Reference::Local { resource_type: "Questionnaire", id } = Reference::from_text(url) {
        ids.push(id);
    }
    if ids.is_empty() {
        let mut pairs = vec![("url".to_owned(), url.replace(',', "\\,"))];
        if !version.is_empty() {
            pairs.push(("version".to_owned(), version.replace(',', "\\,")));
        }
        ids = condition::matching_ids(&exchange.gateway, "Questionnaire", &pairs).await?;
    }
    let mut newest: Option<(u64, Value)> = None;
    for id in ids {
        let tenant = &exchange.gateway.tenant;
        let Some((_, found)) =
            resource_index::newest(snapshot, tenant, "Questionnaire", &id).await?
        else {
            continue;
        };
        let written_at = u64::try_from(found.meta.updated_at.unix_micros()).unwrap_or(0);
        let is_newer = newest.as_ref().is_none_or(|(at, _)| written_at > *at);
        if let Some(body) = stored::json(&found).filter(|_| is_newer) {
            newest = Some((written_at, body));
        }
    }
    Ok(newest.map(|(_, body)| body))
}
