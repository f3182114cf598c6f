//! Matches a received item, such as an order or allergy, against those that users have moved or
//! retracted as misfiled (PAT-15). An item's "names" are its matching keys, such as its order
//! number or allergen.

use actors_runtime::{SubmitError, query};
use node_gateway::corrected_items::{CorrectedItems, LatestChange};
use node_repository::stored;
use node_repository::write::derived;
use schema_types::ids::EntityId;
use schema_types::patient::ItemChange;
use serde_json::Value;

use super::ResourceBuilder;
use super::diagnoses_allergies::name_of;
use super::item_identity::{Item, SOURCE_URI};
use super::item_lookup::first_id;

/// Maximum number of versions of a removed item that a received item is compared with, latest
/// first.
const VERSIONS_COMPARED_MAX: usize = 32;

async fn changes_by_name<'a>(
    writer: &ResourceBuilder<'_>,
    corrected: &'a CorrectedItems,
    resource_type: &str,
    name: &str,
    change: ItemChange,
) -> Result<Vec<LatestChange<'a>>, SubmitError> {
    let first = |record: &EntityId| first_id(record, resource_type, name);
    let mut changes = corrected.named(writer.snapshot, resource_type, &first).await?;
    changes.retain(|(_, _, entry)| entry.change == change);
    Ok(changes)
}

/// Returns the removed items that share a name with an item.
pub(super) async fn find_removed_items<'a>(
    writer: &ResourceBuilder<'_>,
    corrected: &'a CorrectedItems,
    item: &Item<'_>,
) -> Result<Vec<LatestChange<'a>>, SubmitError> {
    let mut all = Vec::new();
    for name in &item.names {
        all.extend(
            changes_by_name(writer, corrected, item.resource_type, name, ItemChange::Removed)
                .await?,
        );
    }
    Ok(all)
}

/// Returns the records and ids of the moved items that are known under `name`, which is one of the
/// names of `item`.
pub(super) async fn find_moved_items(
    writer: &ResourceBuilder<'_>,
    corrected: &CorrectedItems,
    item: &Item<'_>,
    name: &str,
) -> Result<Vec<(EntityId, String)>, SubmitError> {
    let resource_type = item.resource_type;
    let mut found =
        changes_by_name(writer, corrected, resource_type, name, ItemChange::Written).await?;
    // The name of a diagnosis without an identifier includes its encounter, which is not moved with
    // it. Such diagnoses are therefore also compared by content.
    if resource_type == "Condition" && name.starts_with("of\n") {
        for change @ (record, _, entry) in corrected.of_type(resource_type) {
            let known =
                derived::load_stored_body(writer.snapshot, record, (resource_type, &entry.key.id));
            if known.await?.and_then(|one| one.body).is_some_and(|one| is_diagnosis(item, &one)) {
                found.push(change);
            }
        }
    }
    Ok(found.into_iter().map(|(record, _, entry)| (record.clone(), entry.key.id.clone())).collect())
}

fn is_diagnosis(item: &Item<'_>, moved: &Value) -> bool {
    let agrees = |name: &str| moved.get(name).is_none_or(|one| item.body.get(name) == Some(one));
    let has_code = item.body.get("code").is_some_and(|one| name_of(one) == name_of(&moved["code"]));
    has_code && ["identifier", "encounter", "onsetDateTime"].into_iter().all(agrees)
}

/// Returns whether an allergy, diagnosis, coverage or next of kin is a resend of one that a
/// correction removed. It is if it has the same identifier, or if the same sender repeats or
/// deletes it in an encounter that began before the correction. `stay` is the id of that Encounter,
/// or empty.
pub(super) async fn is_resend(
    writer: &ResourceBuilder<'_>,
    corrected: &CorrectedItems,
    item: &Item<'_>,
    stay: &str,
) -> Result<bool, SubmitError> {
    let (snapshot, source) = (writer.snapshot, format!("{SOURCE_URI}{}", writer.sender()));
    // The identifier of a coverage or a relative identifies the policy or the person, not an entry
    // in one patient's record. Identifiers are therefore compared only for allergies and diagnoses.
    let is_numbered = matches!(item.resource_type, "AllergyIntolerance" | "Condition");
    let number = item.body.get("identifier").filter(|_| is_numbered);
    let is_deletion = item.body.contains_key("verificationStatus");
    for (record, correction, entry) in find_removed_items(writer, corrected, item).await? {
        let is_earlier_stay = stay.is_empty() || {
            let first = query::resource(snapshot, record, "Encounter", stay, Some(1)).await?;
            first.is_some_and(|first| first.meta.updated_at <= correction.at)
        };
        for version in (1..=entry.previous_version).rev().take(VERSIONS_COMPARED_MAX) {
            let (resource_type, id) = (item.resource_type, &entry.key.id);
            let found = query::resource(snapshot, record, resource_type, id, Some(version)).await?;
            let Some(old) = found.as_ref().and_then(stored::json) else { continue };
            let is_same_sender = old["meta"]["source"] == source;
            let has_same_number = number.is_some_and(|number| {
                *number == old["identifier"] && (is_same_sender || number[0]["system"].is_string())
            });
            // Skip references in the comparison, because they are resolved only when a resource is
            // stored.
            let has_same_content = item.body.iter().all(|(name, value)| {
                *value == old[name] || value.to_string().contains("\"reference\":")
            });
            let is_repeated = is_same_sender && (has_same_content || is_deletion);
            if has_same_number || is_repeated && is_earlier_stay {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
