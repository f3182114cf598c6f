//! Extends the items (FHIR resources and observations) selected for a correction with the items
//! that belong to them: a report's results, a document's content and entries, and the `Provenance`
//! resources of the items that leave the record.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::corrections::removed_by;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::record::{Item, Record, Version};
use super::{Selection, check_size, correction_error, parse_reference, reference};

/// Items by key.
pub(super) type Items = BTreeMap<ResourceKey, Item>;

/// For each resource type, the elements that refer to child resources, which move with it.
const PARTS: [(&str, &[&str]); 5] = [
    ("Composition", &["section"]),
    ("DiagnosticReport", &["result", "media", "presentedForm"]),
    ("DocumentReference", &["content"]),
    ("Media", &["content"]),
    ("Observation", &["hasMember"]),
];
/// The resource types that represent an entire document in the `Provenance` of an imported file.
const DOCUMENTS: [&str; 2] = ["Composition", "DocumentReference"];

/// Collects the resources that a value refers to, by reference or by attachment URL.
pub(super) fn collect_references(value: &Value, found: &mut BTreeSet<ResourceKey>) {
    if let Value::Object(members) = value {
        let texts = ["reference", "url"].into_iter().filter_map(|name| members.get(name)?.as_str());
        found.extend(texts.filter_map(parse_reference));
        members.values().for_each(|member| collect_references(member, found));
    } else if let Value::Array(items) = value {
        items.iter().for_each(|item| collect_references(item, found));
    }
}

fn referenced_in(item: &Item, elements: &[&str]) -> BTreeSet<ResourceKey> {
    let mut found = BTreeSet::new();
    let values = elements.iter().filter_map(|name| item.body()?.get(name));
    values.for_each(|value| collect_references(value, &mut found));
    found.retain(|key| key.resource_type != "Patient");
    found
}

/// Returns the selected items of a record, with everything that belongs to them. Also returns the
/// earlier versions of document entries that remain in the record because another imported file
/// contains them too.
pub(super) async fn select(
    gateway: &Gateway,
    record: &Record,
    selection: &Selection,
) -> Result<(Items, Vec<Item>), ApiError> {
    if selection.items.iter().any(|key| key.resource_type == "Patient") {
        return Err(correction_error(
            "a Patient resource cannot be moved or retracted: split the record",
        ));
    }
    let mut items = Items::new();
    let selected = selection.items.iter().cloned().chain(created_by(record, selection)?);
    let selected: Vec<ResourceKey> = selected.collect();
    let is_selected_document = |key: &ResourceKey| {
        DOCUMENTS.contains(&key.resource_type.as_str()) && selected.contains(key)
    };
    let (own, others): (Vec<Item>, Vec<Item>) =
        (record.items_of_type(gateway, "Provenance").await?)
            .into_iter()
            .partition(|one| targets(one).iter().any(is_selected_document));
    let [entries, confirmed]: [BTreeSet<ResourceKey>; 2] =
        [&own, &others].map(|files| files.iter().flat_map(targets).collect());
    let mut shared = &entries & &confirmed;
    shared.retain(|key| !selected.contains(key));
    add_with_parts(gateway, record, &mut items, &shared, selected).await?;
    if let Some(missing) = selection.items.iter().find(|key| !items.contains_key(key)) {
        return Err(not_in_record(record, missing));
    }
    if items.is_empty() {
        return Err(correction_error("the record no longer has any item of these messages"));
    }
    add_with_parts(gateway, record, &mut items, &shared, entries.into_iter().collect()).await?;
    let specimens =
        unshared_specimens(&items, &record.items_of_type(gateway, "DiagnosticReport").await?);
    add_with_parts(gateway, record, &mut items, &shared, specimens).await?;
    let mut restored = Vec::new();
    for key in &shared {
        if let Some(version) = earlier_version(record, key, &own, &others)
            && record.item(gateway, key, None).await?.is_some()
        {
            restored.extend(record.item(gateway, key, Some(version)).await?);
        }
    }
    items.extend(own.into_iter().map(|provenance| (provenance.key.clone(), provenance)));
    for provenance in others {
        let targets = targets(&provenance);
        let remains = |key: &ResourceKey| {
            let stored = record.state.resources.get(key);
            stored.is_some_and(|meta| !meta.deleted) && !items.contains_key(key)
        };
        if targets.iter().any(|key| items.contains_key(key)) && !targets.iter().any(remains) {
            items.insert(provenance.key.clone(), provenance);
        }
    }
    check_size(items.len() + restored.len())?;
    Ok((items, restored))
}

fn targets(provenance: &Item) -> BTreeSet<ResourceKey> {
    referenced_in(provenance, &["target"])
}

/// Returns the version to restore for a resource that several imported files contain. `own` has the
/// `Provenance` of each file that leaves the record, and `others` that of each remaining file. The
/// result is the last version that a remaining file wrote before a leaving file changed the
/// resource. Returns `None` if there is no such version, or if the resource has since been updated
/// or sent again in a remaining file.
fn earlier_version(
    record: &Record,
    key: &ResourceKey,
    own: &[Item],
    others: &[Item],
) -> Option<u64> {
    let arrival = |file: &Item| record.versions.get(&file.key)?.first();
    let is_from = |files: &[Item], version: &Version| {
        files.iter().filter_map(arrival).any(|file| file.message == version.message)
    };
    let versions = record.versions.get(key)?;
    let mut stated = versions.iter().filter(|one| !one.is_restored);
    let changed = stated.rfind(|one| is_from(own, one))?;
    let is_current = versions.last().is_some_and(|last| last.is_restored || is_from(own, last));
    let mut later =
        others.iter().filter(|file| arrival(file).is_some_and(|at| at.sequence > changed.sequence));
    let is_restated = later.any(|file| targets(file).contains(key));
    let earlier = stated.rfind(|one| is_from(others, one))?;
    (is_current && !is_restated).then_some(earlier.number)
}

/// Returns the items that the selected messages created. The encounter of an HL7 v2 message is
/// excluded, because a misfiled result refers to the encounter of the patient under whom it was
/// filed.
fn created_by(record: &Record, selection: &Selection) -> Result<Vec<ResourceKey>, ApiError> {
    let (mut keys, mut unknown) = (Vec::new(), selection.messages.clone());
    for (key, versions) in &record.versions {
        let Some(Version { message: Some(message), .. }) = versions.first() else { continue };
        let is_item = !matches!(key.resource_type.as_str(), "Patient" | "Encounter");
        if is_item && selection.messages.contains(message) {
            unknown.remove(message);
            keys.push(key.clone());
        }
    }
    let Some(message) = unknown.first() else { return Ok(keys) };
    let reason = format!("message {} created no item in this record", message.to_hex());
    Err(ApiError::new(ErrorCode::FhirNotFound, reason))
}

/// Returns the error for an item that is not in a record, or that is hidden from the caller.
pub(super) fn not_in_record(record: &Record, key: &ResourceKey) -> ApiError {
    let name = reference(key);
    match removed_by(&record.state.corrections, (&key.resource_type, &key.id)) {
        Some(correction) => {
            correction_error(format!("correction {} has removed {name}", correction.id))
        }
        None => ApiError::new(ErrorCode::FhirNotFound, format!("{name} is not in this record")),
    }
}

/// Adds the items in `pending` that exist in the record and, recursively, their child resources
/// (see `PARTS`). Items in `shared` are skipped.
async fn add_with_parts(
    gateway: &Gateway,
    record: &Record,
    items: &mut Items,
    shared: &BTreeSet<ResourceKey>,
    mut pending: Vec<ResourceKey>,
) -> Result<(), ApiError> {
    while let Some(key) = pending.pop() {
        if items.contains_key(&key) || shared.contains(&key) {
            continue;
        }
        let Some(item) = record.item(gateway, &key, None).await? else { continue };
        if let Some((_, elements)) = PARTS.iter().find(|(of, _)| *of == key.resource_type) {
            pending.extend(referenced_in(&item, elements));
        }
        items.insert(key, item);
        check_size(items.len())?;
    }
    Ok(())
}

/// Returns the specimens of the selected reports that no remaining report refers to.
fn unshared_specimens(items: &Items, reports: &[Item]) -> Vec<ResourceKey> {
    let specimens = |is_selected: bool| -> BTreeSet<ResourceKey> {
        let reports = reports.iter().filter(|one| items.contains_key(&one.key) == is_selected);
        reports.flat_map(|report| referenced_in(report, &["specimen"])).collect()
    };
    specimens(true).difference(&specimens(false)).cloned().collect()
}

/// Returns the reports that remain in the record and list a selected result, with those results
/// removed.
pub(super) async fn shortened_reports(
    gateway: &Gateway,
    record: &Record,
    items: &Items,
) -> Result<Vec<Item>, ApiError> {
    let leaves = |result: &Value| {
        let key = result.get("reference").and_then(Value::as_str).and_then(parse_reference);
        key.is_some_and(|key| items.contains_key(&key))
    };
    let mut reports = record.items_of_type(gateway, "DiagnosticReport").await?;
    reports.retain(|report| {
        let results = referenced_in(report, &["result"]);
        !items.contains_key(&report.key) && results.iter().any(|key| items.contains_key(key))
    });
    for report in &mut reports {
        report.edit(|body| {
            let Some(members) = body.as_object_mut() else { return };
            let Some(Value::Array(results)) = members.get_mut("result") else { return };
            results.retain(|result| !leaves(result));
            if results.is_empty() {
                members.shift_remove("result");
            }
        });
    }
    Ok(reports)
}
