//! Applies ADT messages: demographics, and ADT events that may be out of order, late or duplicated
//! (PAT-1).

use actors_core::Notice;
use schema_types::clinical::{Movement, Observation, ResourceKey};
use schema_types::ids::EncounterId;
use schema_types::patient::{DemographicsPatch, PatientNotice, Registration};
use schema_types::privacy::AccessMarks;

use super::observations::{self, Batch, Origin};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, identity, merged_parts, person, resources, scores, visit};
use crate::command::AdtReport;
use crate::event::Event;
use crate::evolve::is_rewritable;
use crate::limits::{ENCOUNTERS_MAX, MOVEMENTS_MAX};

pub(super) fn decide_apply_adt(draft: &mut PendingDecision<'_>, report: AdtReport) -> DecideResult {
    match record_report(draft, report)? {
        (Some(batch), age_changed) => observations::finish(draft, batch, age_changed),
        (None, true) => scores::reinterpret(draft),
        (None, false) => {}
    }
    Ok(())
}

/// Validates and records a report without scoring it. Returns the batch of its observations, if it
/// has any, and whether the patient's age changed.
pub(super) fn record_report(
    draft: &mut PendingDecision<'_>,
    report: AdtReport,
) -> DecideResult<(Option<Batch>, bool)> {
    let registration =
        if report.registers { Registration::Registered } else { Registration::Provisional };
    let intent = AdtReport::intent_of(&report.operation);
    identity::check(draft, &report.patch, intent, report.stated_at)?;
    let age_changed =
        person::record_demographics(draft, registration, report.patch, report.stated_at)?;
    let mut about = ("Patient", draft.context.entity.key().to_owned());
    let mut stay = None;
    if let Some((encounter, movement)) = report.movement {
        if let Some((former, visit)) = report.former_visit {
            let former = visit::resolve_encounter(draft, former, Some(&visit), None);
            visit::rename(draft, &former, &encounter)?;
        }
        let visit = report.visit.as_ref();
        let encounter = visit::resolve_encounter(draft, encounter, visit, Some(movement.kind));
        let is_own = draft.encounter(&encounter).is_some();
        match merged_parts::encounter_owner(draft, &encounter, visit).filter(|_| !is_own) {
            None => record_movement(draft, &encounter, movement)?,
            Some((owner, encounter)) => {
                if draft.events().is_empty() {
                    // An outgoing `Notice` gets its deduplication id from an event's sequence
                    // number (ONCE-1), so emit a no-op event for the notice sent below.
                    let (patch, stated_at) = (DemographicsPatch::default(), report.stated_at);
                    draft.emit(Event::DemographicsStated { registration, patch, stated_at });
                }
                let movement = Box::new(movement);
                let notice = PatientNotice::Movement { encounter, movement };
                draft.send(&owner, Notice::Patient(notice));
                draft.changes().movements_recorded += 1;
            }
        }
        stay = Some(encounter.clone());
        about = ("Encounter", encounter.as_str().to_owned());
    }
    if !report.labels.is_empty() {
        let (resource_type, id) = about;
        let key = ResourceKey { resource_type: resource_type.to_owned(), id };
        resources::record_access_marks(
            draft,
            &key,
            &AccessMarks { labels: report.labels, consent: None },
        );
    }
    if report.observations.is_empty() {
        return Ok((None, age_changed));
    }
    let in_stay = |mut observation: Observation| {
        observation.encounter = stay.clone().or(observation.encounter);
        observation
    };
    let observations = report.observations.into_iter().map(in_stay).collect();
    let batch = observations::record_all(draft, observations, Origin::Message)?;
    Ok((Some(batch), age_changed))
}

/// Records an ADT event unless it is a duplicate.
pub(super) fn record_movement(
    draft: &mut PendingDecision<'_>,
    encounter: &EncounterId,
    mut movement: Movement,
) -> DecideResult {
    if draft.encounters_with(encounter) > ENCOUNTERS_MAX {
        return Err(CommandError::limit("too many encounters"));
    }
    let movements = draft.encounter(encounter).map_or(&[][..], |stay| &stay.movements);
    if is_duplicate_adt_event(movements, &movement) {
        return Ok(());
    }
    if movements.len() >= MOVEMENTS_MAX {
        return Err(CommandError::limit("too many ADT events in one encounter"));
    }
    movement.arrival = draft.next_sequence();
    draft.emit(Event::MovementRecorded { encounter: encounter.clone(), movement });
    draft.changes().movements_recorded += 1;
    Ok(())
}

/// Returns whether an ADT event is a duplicate: it was already recorded from the same message, or
/// it equals the last event at that instant and has the same message id. An equal event that
/// follows a different one is new, because a patient can move back and forth within a minute.
fn is_duplicate_adt_event(movements: &[Movement], movement: &Movement) -> bool {
    let content = |one: &Movement| {
        let places = (one.location.clone(), one.prior_location.clone());
        (one.kind, one.at, one.class, one.message_id.clone(), places)
    };
    let same = |one: &&Movement| {
        one.provenance.source == movement.provenance.source && content(one) == content(movement)
    };
    if is_rewritable(movement) {
        return movements.iter().any(|one| content(one) == content(movement));
    }
    let of_instant = || movements.iter().filter(|one| one.at == movement.at);
    let is_same_message =
        of_instant().filter(same).any(|one| one.provenance.message == movement.provenance.message);
    is_same_message || of_instant().next_back().as_ref().is_some_and(same)
}
