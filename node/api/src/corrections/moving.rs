//! Plans a move of misfiled items (FHIR resources and observations) to another patient record, or
//! their retraction.

use std::collections::BTreeSet;

use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use schema_fhir::render::encounter_id;
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::ItemChange;

use super::changes::{Changes, Plan};
use super::record::Record;
use super::selection::{select, shortened_reports};
use super::transfer::Transfer;
use super::{Selection, correction_error, duplicates, key};

/// Returns the record that contains the selected items: the patient's own, or one that is merged
/// into it.
pub(super) async fn filing_record(
    gateway: &Gateway,
    patient: &EntityId,
    selection: &Selection,
) -> Result<EntityId, ApiError> {
    let mut pending = vec![patient.clone()];
    for _ in 0..MERGED_RECORDS_MAX {
        let Some(entity) = pending.pop() else { break };
        let has_items = match selection.items.first() {
            Some(key) => {
                let record = Record::load(gateway, &entity).await?;
                pending.extend(record.state.links.keys().cloned());
                record.item(gateway, key, None).await?.is_some()
            }
            None => {
                let record =
                    Record::read(gateway, &entity, &selection.messages, &mut |_| {}).await?;
                pending.extend(record.state.links.keys().cloned());
                let mut messages = record.versions.values().flatten().filter_map(|one| one.message);
                messages.any(|message| selection.messages.contains(&message))
            }
        };
        if has_items {
            return Ok(entity);
        }
    }
    Ok(patient.clone())
}

/// Plans the removal of the selected items, and their addition to `target` if there is one.
pub(super) async fn plan(
    gateway: &Gateway,
    patient: &EntityId,
    selection: &Selection,
    target: Option<&EntityId>,
) -> Result<Plan, ApiError> {
    let source = Record::read(gateway, patient, &selection.messages, &mut |_| {}).await?;
    let (items, mut rewritten) = select(gateway, &source, selection).await?;
    let is_selected = |id: &&EncounterId| {
        items.contains_key(&key("Encounter", &encounter_id(patient.key(), id.as_str())))
    };
    let encounters = source.state.encounters.keys().filter(is_selected).cloned().collect();
    let mut changes = Changes { encounters, ..Changes::default() };
    let mut shortened = shortened_reports(gateway, &source, &items).await?;
    shortened.retain(|report| rewritten.iter().all(|one| one.key != report.key));
    rewritten.extend(shortened);
    for item in rewritten {
        let labels = source.labels(&item.key);
        changes.written.push((item, labels));
    }
    let mut received = None;
    if let Some(target) = target {
        let target = Record::load(gateway, target).await?;
        let mut transfer = Transfer::new(&source, &target);
        for (id, encounter) in &source.state.encounters {
            if changes.encounters.contains(id) {
                transfer.add_encounter(id, encounter.movements.clone(), false);
            }
        }
        items.values().for_each(|item| transfer.add_item(item.clone(), &item.key.id));
        let added = transfer.into_changes();
        check_target(gateway, &source, &target, &added).await?;
        duplicates::check(gateway, &source, &target, selection, &added).await?;
        received = Some((target, added));
    }
    changes.removed = items.into_values().map(|item| (item, ItemChange::Removed)).collect();
    let parts = [(source, changes)].into_iter().chain(received).collect();
    Ok(Plan { parts, messages: BTreeSet::new() })
}

/// Rejects a target record that is the source itself, has been merged into another record, or has
/// items that the move would overwrite.
pub(super) async fn check_target(
    gateway: &Gateway,
    source: &Record,
    target: &Record,
    added: &Changes,
) -> Result<(), ApiError> {
    if source.entity == target.entity {
        return Err(correction_error("the target is the record that already contains the items"));
    }
    if target.state.merged_into.is_some() {
        return Err(correction_error(
            "the target is merged into another record: specify that record",
        ));
    }
    for (item, _) in &added.written {
        if target.item(gateway, &item.key, None).await?.is_some() {
            return Err(duplicates::rejection(&item.key));
        }
    }
    Ok(())
}
