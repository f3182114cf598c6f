//! Stays, devices and plans of joined records: the survivor sees those of a retired record under
//! the link alone, so that separating leaves no trace (PAT-8). Each stays with the record that it
//! was told to, and what is told to the survivor about it is passed on. Values are in
//! [`super::links`].

use std::collections::BTreeMap;

use actors_core::{Notice, RecordForm};
use schema_types::clinical::{Movement, ResourceKey, VisitName};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::{KeptPlan, Link, PatientNotice};
use schema_types::time::Timestamp;

use super::draft::Draft;
use super::links::refuse_link;
use crate::event::Event;
use crate::limits::PARTS_STAYS_MAX;

type Stays = Vec<(EncounterId, Vec<Movement>)>;

/// What a retired record contributes beside its values. Devices and plans only when they changed.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) stays: Stays,
    pub(super) devices: Option<BTreeMap<EntityId, Timestamp>>,
    pub(super) plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
}

/// Tells the record that this one was retired into what changed: all of it when that is new.
pub(super) fn tell_survivor(draft: &mut Draft<'_>) {
    let Some((into, _)) = draft.merged_into().cloned() else { return };
    let is_new = draft.base.merged_into.as_ref().map(|(before, _)| before) != Some(&into);
    let is_told = |id: &EncounterId| is_new || draft.stays_touched.contains(id);
    let own = draft.encounters().into_iter().filter(|(id, _)| is_told(id));
    let mut stays: Stays = own.map(|(id, stay)| (id.clone(), stay.movements.clone())).collect();
    let mut devices = (is_new || draft.changes_devices()).then(|| draft.devices().clone());
    let mut plans = (is_new || draft.changes_plans()).then(|| draft.plans().clone());
    if is_new {
        // Those of records retired into this one before.
        for link in draft.links().values() {
            stays.extend(link.stays.iter().map(|(id, movements)| (id.clone(), movements.clone())));
            devices.get_or_insert_default().extend(link.devices.clone());
            plans.get_or_insert_default().extend(link.plans.clone());
        }
    }
    let has_devices = devices.as_ref().is_some_and(|devices| !is_new || !devices.is_empty());
    let devices = devices.filter(|_| has_devices);
    let plans = plans.filter(|plans| !is_new || !plans.is_empty());
    pass_on(draft, &into, Parts { stays, devices, plans });
}

fn pass_on(draft: &mut Draft<'_>, into: &EntityId, parts: Parts) {
    if draft.form < RecordForm::Second {
        return;
    }
    let Parts { stays, mut devices, mut plans } = parts;
    let mut stays = stays.into_iter().peekable();
    while stays.peek().is_some() || devices.is_some() || plans.is_some() {
        let from = draft.context.entity.clone();
        let stays: Stays = stays.by_ref().take(PARTS_STAYS_MAX).collect();
        let notice =
            PatientNotice::Parts { from, stays, devices: devices.take(), plans: plans.take() };
        draft.send(into, Notice::Patient(notice));
    }
}

pub(super) fn on_parts(draft: &mut Draft<'_>, from: &EntityId, parts: Parts) {
    if !draft.links().contains_key(from) {
        return refuse_link(draft, from, draft.context.now);
    }
    if let Some((into, _)) = draft.merged_into().cloned() {
        pass_on(draft, &into, Parts { stays: parts.stays.clone(), ..Parts::default() });
    }
    let Parts { stays, devices, plans } = parts;
    draft.emit(Event::PartsReceived { from: from.clone(), stays, devices, plans });
}

/// The retired record that keeps a stay, under the name that it has there.
pub(super) fn keeper(
    draft: &Draft<'_>,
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
