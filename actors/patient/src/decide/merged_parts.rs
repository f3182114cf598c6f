//! Encounters, device associations and monitoring plans of merged records. The surviving record
//! stores its copies of them in the `Link` entry for the retired record, apart from its own data,
//! so an unmerge removes all copies (PAT-8). The record that first received the data still owns it,
//! and updates sent to the survivor are forwarded to that record. Measured values are handled in
//! [`super::links`].

use std::collections::BTreeMap;

use actors_core::{Notice, RecordFormat};
use schema_types::clinical::{Movement, ResourceKey, VisitName};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::{KeptPlan, Link, PatientNotice};
use schema_types::time::Timestamp;

use super::links::reject_link;
use super::pending_decision::PendingDecision;
use crate::event::Event;
use crate::limits::PARTS_ENCOUNTERS_MAX;

type EncounterEvents = Vec<(EncounterId, Vec<Movement>)>;

/// The encounters, device associations and monitoring plans that a retired record sends to its
/// survivor. Devices and plans are included only if they changed.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) stays: EncounterEvents,
    pub(super) devices: Option<BTreeMap<EntityId, Timestamp>>,
    pub(super) plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
}

/// Sends this record's changes to its survivor, or all of its data if the merge is new.
pub(super) fn notify_survivor(draft: &mut PendingDecision<'_>) {
    let Some((into, _)) = draft.merged_into().cloned() else { return };
    let is_new = draft.base.merged_into.as_ref().map(|(before, _)| before) != Some(&into);
    let needs_notice = |id: &EncounterId| is_new || draft.stays_touched.contains(id);
    let own = draft.encounters().into_iter().filter(|(id, _)| needs_notice(id));
    let mut stays: EncounterEvents =
        own.map(|(id, stay)| (id.clone(), stay.movements.clone())).collect();
    let mut devices = (is_new || draft.changes_devices()).then(|| draft.devices().clone());
    let mut plans = (is_new || draft.changes_plans()).then(|| draft.plans().clone());
    if is_new {
        // Include the data of records that were previously merged into this one.
        for link in draft.links().values() {
            stays.extend(link.stays.iter().map(|(id, movements)| (id.clone(), movements.clone())));
            devices.get_or_insert_default().extend(link.devices.clone());
            plans.get_or_insert_default().extend(link.plans.clone());
        }
    }
    let has_devices = devices.as_ref().is_some_and(|devices| !is_new || !devices.is_empty());
    let devices = devices.filter(|_| has_devices);
    let plans = plans.filter(|plans| !is_new || !plans.is_empty());
    send_parts(draft, &into, Parts { stays, devices, plans });
}

fn send_parts(draft: &mut PendingDecision<'_>, into: &EntityId, parts: Parts) {
    if draft.form < RecordFormat::Second {
        return;
    }
    let Parts { stays, mut devices, mut plans } = parts;
    let mut stays = stays.into_iter().peekable();
    while stays.peek().is_some() || devices.is_some() || plans.is_some() {
        let from = draft.context.entity.clone();
        let stays: EncounterEvents = stays.by_ref().take(PARTS_ENCOUNTERS_MAX).collect();
        let notice =
            PatientNotice::Parts { from, stays, devices: devices.take(), plans: plans.take() };
        draft.send(into, Notice::Patient(notice));
    }
}

pub(super) fn on_parts(draft: &mut PendingDecision<'_>, from: &EntityId, parts: Parts) {
    if !draft.links().contains_key(from) {
        return reject_link(draft, from, draft.context.now);
    }
    if let Some((into, _)) = draft.merged_into().cloned() {
        send_parts(draft, &into, Parts { stays: parts.stays.clone(), ..Parts::default() });
    }
    let Parts { stays, devices, plans } = parts;
    draft.emit(Event::PartsReceived { from: from.clone(), stays, devices, plans });
}

/// Returns the retired record that owns an encounter, and the encounter's id in that record.
pub(super) fn encounter_owner(
    draft: &PendingDecision<'_>,
    named: &EncounterId,
    visit: Option<&VisitName>,
) -> Option<(EntityId, EncounterId)> {
    let has = |link: &Link| {
        let is_it = |id: &&EncounterId| {
            *id == named || visit.is_some_and(|visit| super::visit::has_number(id, visit))
        };
        link.stays.keys().find(is_it).cloned()
    };
    draft.links().iter().find_map(|(other, link)| Some((other.clone(), has(link)?)))
}
