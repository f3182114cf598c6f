//! Plans the split of a record by source message. Everything that the selected messages
//! contributed goes to the target record; the source record is rebuilt from the other messages.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::Event;
use actors_patient::corrections::{is_split_off, latest};
use actors_patient::evolve::evolve;
use actors_patient::state::is_known;
use actors_runtime::load::JournalRow;
use node_gateway::context::{Caller, Gateway};
use node_gateway::corrected_items::split_id;
use node_gateway::error::ApiError;
use schema_types::clinical::{Movement, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, EntityId, MessageDigest};
use schema_types::patient::{Correction, CorrectionKind, ItemChange, PatientState, RecordIdentity};

use super::changes::{Changes, Plan};
use super::moving::check_target;
use super::record::{Record, Version};
use super::split_person::{self, Statement};
use super::transfer::Transfer;
use super::{check_size, correction_error, repeats};

/// A record's journal, partitioned into the messages selected for the split and the remaining ones.
struct Division<'a> {
    selected: &'a BTreeSet<MessageDigest>,
    /// The corrections that the record already has.
    earlier: &'a [Correction],
    /// The demographics and encounters that result from the remaining messages.
    remaining: PatientState,
    /// The selected messages that are part of the record, with their demographics.
    statements: Vec<Statement>,
    /// Whether this record has received data from another record's split since one of the selected
    /// messages arrived. That split must be reverted first.
    is_entangled: bool,
}

impl Division<'_> {
    fn read(&mut self, row: &JournalRow<Event>) {
        let message = row.record.message;
        if message.is_some_and(|message| is_split_off(self.earlier, &message)) {
            return;
        }
        if let Some(message) = message.filter(|message| self.selected.contains(message)) {
            let is_stated = |event: &&Event| matches!(event, Event::DemographicsStated { .. });
            let events = row.events.iter().filter(is_stated).cloned().collect();
            self.statements.push(Statement { message, events });
            return;
        }
        for event in &row.events {
            if let Event::CorrectionRecorded { correction, identity: Some(identity) } = event {
                let is_received = correction.kind == CorrectionKind::Split && !correction.is_source;
                let is_reverted = |one: &Correction| {
                    one.id == correction.id && one.kind == CorrectionKind::Revert
                };
                if is_received && !self.earlier.iter().any(is_reverted) {
                    self.is_entangled |= !self.statements.is_empty();
                    self.remaining.demographics.clone_from(&identity.demographics);
                }
            } else if matches!(event, Event::DemographicsStated { .. })
                || matches!(event, Event::MovementRecorded { .. }) && message.is_some()
            {
                evolve(&mut self.remaining, event);
            }
        }
    }

    /// Adds the selected messages that only repeated existing data and so have no journal event.
    fn add_repeats(&mut self, accepted: impl Iterator<Item = MessageDigest>) {
        let found: BTreeSet<_> = self.statements.iter().map(|one| one.message).collect();
        for message in accepted.filter(|one| self.selected.contains(one) && !found.contains(one)) {
            if !is_split_off(self.earlier, &message) {
                self.statements.push(Statement { message, events: Vec::new() });
            }
        }
    }

    fn check(&self) -> Result<(), ApiError> {
        let found: BTreeSet<_> = self.statements.iter().map(|one| one.message).collect();
        if let Some(missing) = self.selected.difference(&found).next() {
            let reason = format!("message {} is not part of this record", missing.to_hex());
            return Err(ApiError::new(ErrorCode::FhirNotFound, reason));
        }
        if self.is_entangled {
            return Err(correction_error(
                "the record has since received a split: revert that split first",
            ));
        }
        Ok(())
    }
}

/// Plans the split. Without `target`, the messages go to a new record.
pub(super) async fn plan(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
    selected: &BTreeSet<MessageDigest>,
    id: &str,
    target: Option<&EntityId>,
) -> Result<Plan, ApiError> {
    let earlier = Record::load(gateway, patient).await?.state.corrections;
    let mut division = Division {
        selected,
        earlier: &earlier,
        remaining: PatientState::default(),
        statements: Vec::new(),
        is_entangled: false,
    };
    let mut source =
        Record::read(gateway, patient, selected, &mut |row| division.read(row)).await?;
    if source.state.corrections != earlier {
        return Err(actors_runtime::SubmitError::Precondition.into());
    }
    let accepted = repeats::accepted_messages(gateway, patient).await?;
    division.add_repeats(accepted.iter().map(|(message, _)| *message));
    division.check()?;
    repeats::add_versions(gateway, caller, &mut source, &accepted).await?;
    let Division { mut remaining, statements, .. } = division;
    let mut person = split_person::Person::read(gateway, statements).await?;
    person.separate_from(&mut remaining.demographics);
    let target = match target {
        Some(target) => Record::load(gateway, target).await?,
        None => {
            let record = Record::load(gateway, &person.new_record(gateway, patient, id)).await?;
            if is_known(&record.state) {
                return Err(correction_error(
                    "this person already has a record: specify it as the target",
                ));
            }
            record
        }
    };
    person.check(gateway, patient, &remaining.demographics, &target)?;
    let mut transfer = Transfer::new(&source, &target);
    let mut changes = Changes::default();
    divide_encounters(&source, &remaining, selected, &mut changes, &mut transfer);
    divide_items(gateway, &source, &target, selected, &mut changes, &mut transfer).await?;
    let mut added = transfer.into_changes();
    check_target(gateway, &source, &target, &added).await?;
    let registration = source.state.registration;
    let identity = RecordIdentity { registration, demographics: remaining.demographics };
    let restored = split_person::patient_resource(gateway, &source, selected, &identity).await?;
    changes.written.extend(restored);
    changes.identity = Some(identity);
    added.identity = Some(person.identity_in(&target));
    added.marks.extend(split_person::person_labels(&source, &target));
    Ok(Plan { parts: vec![(source, changes), (target, added)], messages: selected.clone() })
}

fn divide_encounters(
    source: &Record,
    remaining: &PatientState,
    selected: &BTreeSet<MessageDigest>,
    changes: &mut Changes,
    transfer: &mut Transfer<'_>,
) {
    let is_selected = |movement: &&Movement| selected.contains(&movement.provenance.message);
    for (id, encounter) in &source.state.encounters {
        let moved: Vec<Movement> =
            encounter.movements.iter().filter(is_selected).cloned().collect();
        if moved.is_empty() {
            continue;
        }
        // A FHIR Encounter of the other person may have replaced the record's own ADT events, so
        // restore them from the remaining messages.
        let own = remaining.encounters.get(id).into_iter().flat_map(|own| &own.movements);
        let own: Vec<(EncounterId, Movement)> = own.map(|one| (id.clone(), one.clone())).collect();
        let is_shared = !own.is_empty() || moved.len() < encounter.movements.len();
        transfer.add_encounter(id, moved, is_shared);
        changes.encounters.push(id.clone());
        changes.movements.extend(own);
    }
}

/// Returns, for each resource, the latest version from the selected messages and the latest from
/// the other messages.
fn latest_versions(
    source: &Record,
    selected: &BTreeSet<MessageDigest>,
) -> BTreeMap<ResourceKey, (u64, Option<u64>)> {
    let corrections = &source.state.corrections;
    let is_selected = |one: &Version| one.message.is_some_and(|of| selected.contains(&of));
    let counts = |one: &&Version| {
        !one.is_restored && !one.message.is_some_and(|of| is_split_off(corrections, &of))
    };
    let mut found = BTreeMap::new();
    for (key, versions) in &source.versions {
        let corrected = latest(corrections, (&key.resource_type, &key.id));
        let has_left = corrected.is_some_and(|(_, item)| item.change == ItemChange::Removed);
        if has_left || key.resource_type == "Patient" {
            continue;
        }
        let versions: Vec<&Version> = versions.iter().filter(counts).collect();
        let (Some(first), Some(last)) = (versions.first(), versions.last()) else { continue };
        let theirs = versions.iter().rfind(|one| is_selected(one)).map(|one| one.number);
        let own = versions.iter().rfind(|one| !is_selected(one)).map(|one| one.number);
        let pair = match key.resource_type.as_str() {
            // The image archive rewrites an ImagingStudy as instances arrive, but all its images
            // belong to one person. So its first message decides which record gets it.
            "ImagingStudy" => is_selected(first).then_some((last.number, None)),
            _ => theirs.map(|theirs| (theirs, own)),
        };
        found.extend(pair.map(|pair| (key.clone(), pair)));
    }
    found
}

/// Divides the resources between the two records. If messages of both people wrote a resource, each
/// record gets the latest version from its own messages.
async fn divide_items(
    gateway: &Gateway,
    source: &Record,
    target: &Record,
    selected: &BTreeSet<MessageDigest>,
    changes: &mut Changes,
    transfer: &mut Transfer<'_>,
) -> Result<(), ApiError> {
    let versions = latest_versions(source, selected);
    check_size(versions.len())?;
    for (key, (their_version, own_version)) in versions {
        let current = source.item(gateway, &key, None).await?;
        let theirs = source.item(gateway, &key, Some(their_version)).await?;
        let is_journal_observation = theirs.as_ref().is_some_and(|item| item.body().is_none());
        let is_latest = own_version.is_none_or(|own| own < their_version);
        if is_journal_observation && !is_latest {
            // A message that is not selected has since corrected the observation, so the
            // observation stays in the source record.
            continue;
        }
        // An item from HL7 v2 may be identified by its content alone, such as an allergy by its
        // allergen. Such an item is marked as `Released` instead of `Removed`, so that the source
        // record can later have its own item with that identity.
        let is_derived = theirs.as_ref().is_some_and(|item| item.is_from_hl7());
        let keeps_id = own_version.is_none();
        if let Some(item) = theirs {
            let id = if keeps_id { key.id.clone() } else { split_id(&key.id, &target.entity) };
            transfer.add_item(item, &id);
        }
        let own = match own_version {
            Some(version) => source.item(gateway, &key, Some(version)).await?,
            None => None,
        };
        let change = if is_derived { ItemChange::Released } else { ItemChange::Removed };
        match own {
            Some(item) if is_latest => changes.written.push((item, source.labels(&key))),
            None if is_latest => changes.removed.extend(current.map(|item| (item, change))),
            Some(_) | None => {}
        }
    }
    Ok(())
}
