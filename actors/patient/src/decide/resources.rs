//! Stores FHIR resources. A command's writes are atomic and each increments the version by one
//! (PAT-9). The demographics, encounters, devices and observations in the resources are applied to
//! the record.

use std::borrow::Cow;
use std::collections::BTreeMap;

use actors_core::resource::{self, WriteError, WriteLimits, plan_writes};
use actors_core::{Effect, IndexEntry};
use schema_types::clinical::{
    EncounterClass, Movement, MovementKind, Observation, ResourceKey, ResourceMeta,
};
use schema_types::ids::MessageDigest;
use schema_types::patient::{DemographicsPatch, EncounterStatus, MonitoringPlan, Registration};
use schema_types::privacy::{AccessMarks, is_handling_code};
use schema_types::time::Timestamp;

use super::observations::{self, Batch, Origin};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, adt, devices, identity, monitoring, person};
use crate::command::{StoredVersion, WriteOutcome};
use crate::event::Event;
use crate::limits::{OBSERVATIONS_MAX, RESOURCES_MAX, WRITES_MAX};
use crate::matching::Intent;
use crate::resource_write::{DeviceLink, EncounterFact, ResourceWrite};

pub(super) fn decide_store_resources(
    draft: &mut PendingDecision<'_>,
    mut writes: Vec<ResourceWrite>,
) -> DecideResult<Vec<StoredVersion>> {
    let observations: usize = writes.iter().map(|write| write.observations.len()).sum();
    if observations > OBSERVATIONS_MAX {
        return Err(CommandError::limit("too many observations in one command"));
    }
    let current = current(draft, &writes)?;
    let mut age_changed = false;
    if let Some(subject) = writes.iter_mut().find_map(|write| write.subject.take()) {
        age_changed = person::apply_document_subject(draft, *subject)?;
    }
    let (writes, meanings): (Vec<_>, Vec<_>) = writes.into_iter().map(split).unzip();
    let limits = WriteLimits { resources_max: RESOURCES_MAX, writes_max: WRITES_MAX };
    let plan = plan_writes(&current, writes, draft.context.now, limits)
        .map_err(write_error_to_rejection)?;
    for effect in plan.effects {
        draft.push_effect(effect);
    }
    let mut batch = Batch::default();
    let mut stored = plan.stored.into_iter();
    for (version, mut meaning) in plan.versions.iter().zip(meanings) {
        if version.outcome == WriteOutcome::Unchanged {
            refresh_access_marks(draft, &version.key, meaning.marks);
            continue;
        }
        if let Some(meta) = stored.next() {
            draft.emit(Event::ResourceStored { meta });
        }
        if version.outcome == WriteOutcome::Deleted {
            // Earlier versions remain readable, so their labels are retained.
            let labels = draft.marks(&version.key).map(|known| known.labels.clone());
            meaning.marks.labels = labels.unwrap_or_default();
        }
        record_access_marks(draft, &version.key, &meaning.marks);
        monitoring::record_plan(draft, &version.key, &meaning.plan)?;
        age_changed |= apply(draft, &mut batch, &version.key, meaning)?;
    }
    observations::finish(draft, batch, age_changed);
    Ok(plan.versions)
}

/// Returns the resource metadata that the writes are checked against: that in the state, plus an
/// entry for each replaced version that was derived from non-FHIR input and so is not in the state.
fn current<'a>(
    draft: &mut PendingDecision<'a>,
    writes: &[ResourceWrite],
) -> DecideResult<Cow<'a, BTreeMap<ResourceKey, ResourceMeta>>> {
    let mut current = Cow::Borrowed(&draft.base.resources);
    for write in writes {
        let Some(foreign) = write.follows else { continue };
        if foreign.sequence != draft.context.sequence {
            return Err(write_error_to_rejection(WriteError::VersionConflict));
        }
        let key = write.key.clone();
        let known = current.get(&key).map_or(0, |meta| meta.version);
        if known >= foreign.version {
            continue;
        }
        // An observation already has an index row, created with its events.
        if known == 0 && key.resource_type != "Observation" {
            let (resource_type, id) = (key.resource_type.clone(), key.id.clone());
            let row = IndexEntry::Resource { resource_type, id };
            draft.push_effect(Effect::PutIndex(row));
        }
        let meta = ResourceMeta {
            key: key.clone(),
            version: foreign.version,
            updated_at: draft.context.now,
            deleted: false,
            digest: MessageDigest::default(),
            date: None,
            codes: Vec::new(),
            categories: Vec::new(),
            status: String::new(),
        };
        current.to_mut().insert(key, meta);
    }
    Ok(current)
}

fn write_error_to_rejection(error: WriteError) -> CommandError {
    let reason = match error {
        WriteError::VersionConflict => "the current version is not the expected one",
        WriteError::TooMany => "too many resources",
        WriteError::EmptyBody => "the body is empty",
    };
    CommandError::invalid(error.code(), reason)
}

/// Records a resource's `AccessMarks` (security labels and consent) if they have changed.
pub(super) fn record_access_marks(
    draft: &mut PendingDecision<'_>,
    key: &ResourceKey,
    marks: &AccessMarks,
) {
    let known = draft.marks(key);
    if known.map_or(!marks.is_empty(), |known| known != marks) {
        draft.emit(Event::ResourceMarked { resource: key.clone(), marks: marks.clone() });
    }
}

/// Updates the `AccessMarks` of an unchanged resource, because an earlier release may have derived
/// different ones from the same content. A restricting label is never removed.
fn refresh_access_marks(
    draft: &mut PendingDecision<'_>,
    key: &ResourceKey,
    mut marks: AccessMarks,
) {
    if draft.resource(key).is_none_or(|meta| meta.deleted) {
        return;
    }
    let known = draft.marks(key).into_iter().flat_map(|known| &known.labels);
    marks.labels.extend(known.filter(|label| !is_handling_code(label)).cloned());
    marks.labels.sort_unstable();
    marks.labels.dedup();
    record_access_marks(draft, key, &marks);
}

/// The data extracted from a resource, in addition to the metadata stored for every resource.
struct ExtractedContent {
    observations: Vec<Observation>,
    demographics: Option<(DemographicsPatch, Timestamp)>,
    encounter: Option<EncounterFact>,
    device_links: Vec<DeviceLink>,
    marks: AccessMarks,
    plan: MonitoringPlan,
    is_deliberate: bool,
}

fn split(write: ResourceWrite) -> (resource::ResourceWrite, ExtractedContent) {
    let ResourceWrite { key, mode, body, if_match, facts, .. } = write;
    let (observations, demographics) = (write.observations, write.demographics);
    let (encounter, device_links) = (write.encounter, write.device_links);
    let (marks, plan) = (write.marks, write.plan);
    let is_deliberate = write.is_deliberate || if_match.is_some();
    let meaning = ExtractedContent {
        observations,
        demographics,
        encounter,
        device_links,
        marks,
        plan,
        is_deliberate,
    };
    (resource::ResourceWrite { key, mode, body, if_match, facts }, meaning)
}

/// Applies the data extracted from a resource. Returns whether the birth date changed.
fn apply(
    draft: &mut PendingDecision<'_>,
    batch: &mut Batch,
    key: &ResourceKey,
    meaning: ExtractedContent,
) -> DecideResult<bool> {
    let mut age_changed = false;
    if let Some((patch, stated_at)) = meaning.demographics {
        if !meaning.is_deliberate {
            identity::check(draft, &patch, Intent::Update, stated_at)?;
        }
        age_changed =
            person::record_demographics(draft, Registration::Registered, patch, stated_at)?;
    }
    person::make_provisional(draft);
    if let Some(fact) = meaning.encounter {
        for movement in movements_of(&key.id, &fact, draft.context.now) {
            adt::record_movement(draft, &fact.encounter, movement)?;
        }
    }
    for link in &meaning.device_links {
        devices::link_device(draft, link)?;
    }
    if key.resource_type == "Observation" {
        for id in observations::stored_ids_for(draft, key) {
            if !meaning.observations.iter().any(|observation| observation.id == id) {
                observations::withdraw(draft, batch, &id);
            }
        }
    }
    for observation in meaning.observations {
        observations::record(draft, batch, observation, Origin::Fhir);
    }
    Ok(age_changed)
}

/// Converts an `Encounter` into ADT events for its start and end. When the resource is written
/// again, the new events replace its earlier ones.
fn movements_of(resource_id: &str, fact: &EncounterFact, now: Timestamp) -> Vec<Movement> {
    let prefix = crate::evolve::FHIR_ENCOUNTER_PREFIX;
    let movement = |kind: MovementKind, at: Timestamp, part: &str| Movement {
        kind,
        at,
        message_id: format!("{prefix}{resource_id}/{part}"),
        class: fact.class,
        location: fact.location.clone(),
        prior_location: None,
        provenance: fact.provenance.clone(),
        stated_at: Default::default(),
        arrival: 0,
    };
    let started_at = fact.started_at.or(fact.ended_at).unwrap_or(now);
    let began = match (fact.status, fact.class) {
        (EncounterStatus::Planned, _) => MovementKind::PreAdmit,
        (_, EncounterClass::Inpatient) => MovementKind::Admit,
        (
            EncounterStatus::Open | EncounterStatus::Discharged | EncounterStatus::Cancelled,
            EncounterClass::Unknown
            | EncounterClass::Outpatient
            | EncounterClass::Emergency
            | EncounterClass::PreAdmission
            | EncounterClass::Virtual,
        ) => MovementKind::Register,
    };
    let begin = movement(began, started_at, "begin");
    let ended_at = fact.ended_at.unwrap_or(started_at).max(started_at);
    let end = match fact.status {
        EncounterStatus::Planned => None,
        EncounterStatus::Open => Some(MovementKind::CancelDischarge),
        EncounterStatus::Discharged => Some(MovementKind::Discharge),
        EncounterStatus::Cancelled => Some(MovementKind::CancelAdmit),
    };
    let end = end.map(|kind| {
        let mut end = movement(kind, ended_at, "end");
        end.location = None;
        end
    });
    std::iter::once(begin).chain(end).collect()
}
