//! Withdraws asynchronous responses that contain erased patients. Such responses are held in the
//! memory of the node that produced them. Each erasure therefore writes a row with its time, and
//! every node checks these rows before it returns such a response.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use node_gateway::context::Gateway;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_gateway::resource_index;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::Value;

use crate::linked;

/// Maximum number of erasures that a response is checked against. If more have occurred since the
/// response was started, it is withdrawn without checking.
const COMPARED_MAX: usize = 1_000;
/// The types of Bundle that the server generates, as opposed to stored Bundles.
const ENVELOPES: [&str; 4] = ["batch-response", "history", "searchset", "transaction-response"];

fn log(gateway: &Gateway) -> TupleWriter {
    keys::index("erasure", gateway.tenant.as_str())
}

/// Records an erasure. The row identifies the patient only by the entity hash, which also assigns
/// the record to its shard.
///
/// # Errors
///
/// Fails if the erasure row cannot be written.
pub async fn record_erasure_time(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    let key = log(gateway).signed(gateway.runtime.now().unix_micros()).unsigned(patient.hash());
    gateway.runtime.write_counts(vec![Mutation::set(key.finish(), Vec::new())]).await
}

/// Returns whether a response that was started at `begun_at` may contain a patient who has since
/// been erased.
///
/// # Errors
///
/// Fails if the erasure rows or the owner index cannot be read or are corrupt.
pub async fn has_erased(
    gateway: &Gateway,
    response: &Value,
    begun_at: Timestamp,
) -> Result<bool, SubmitError> {
    let (snapshot, prefix) =
        (RenewedSnapshot::begin(&gateway.runtime).await?, log(gateway).finish());
    let mut range = KeyRange::prefix(&prefix);
    range.begin = log(gateway).signed(begun_at.unix_micros() - CLOCK_MARGIN_MICROS).finish();
    let mut erased = BTreeSet::new();
    let rows = RangeQuery::forward(range, COMPARED_MAX).read(&snapshot).await?;
    for (key, _) in &rows {
        let mut reader = TupleReader::new(&key[prefix.len()..]);
        let hash = reader.signed().and_then(|_| reader.unsigned());
        erased.insert(hash.map_err(|_| SubmitError::Damaged { place: "erasure row".to_owned() })?);
    }
    if erased.is_empty() {
        return Ok(false);
    }
    let mut contents = BTreeSet::new();
    if rows.len() >= COMPARED_MAX || !collect(response, &mut contents) {
        return Ok(true);
    }
    for ResourceKey { resource_type, id } in contents {
        let owner = match resource_type.as_str() {
            "Patient" => Some(gateway.patient(&id)),
            _ => resource_index::owner(&snapshot, &gateway.tenant, &resource_type, &id)
                .await?
                .map(|one| one.entity),
        };
        if owner.is_none_or(|owner| erased.contains(&owner.hash())) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Collects the resources of a response and the patients that they refer to. Returns `false` if it
/// has content whose patients cannot be determined this way.
fn collect(resource: &Value, found: &mut BTreeSet<ResourceKey>) -> bool {
    let key = linked::key_of(resource);
    if resource.is_null() || key.resource_type == "OperationOutcome" {
        return true;
    }
    if key.resource_type == linked::BUNDLE && ENVELOPES.iter().any(|of| resource["type"] == *of) {
        let mut entries = resource["entry"].as_array().into_iter().flatten();
        return entries.all(|entry| collect(&entry["resource"], found));
    }
    collect_patients(resource, found);
    if linked::is_filed(&key.resource_type) {
        found.extend(linked::patients::sources(resource));
    }
    let is_reported = !key.id.is_empty() && !linked::TYPES.contains(&key.resource_type.as_str());
    found.insert(key);
    is_reported
}

fn collect_patients(value: &Value, found: &mut BTreeSet<ResourceKey>) {
    let reference = value["reference"].as_str().map(Reference::from_text);
    let id = reference.and_then(|reference| reference.into_local_reference().into_patient());
    found.extend(id.map(|id| ResourceKey { resource_type: "Patient".to_owned(), id }));
    let members = value.as_object().into_iter().flat_map(serde_json::Map::values);
    for inner in members.chain(value.as_array().into_iter().flatten()) {
        collect_patients(inner, found);
    }
}

/// Maximum assumed clock skew between two nodes.
pub const CLOCK_MARGIN_MICROS: i64 = 60 * MICROS_PER_SECOND;
