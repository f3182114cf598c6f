//! Resolves which encounter a message refers to. Systems identify the same encounter with an
//! assigning authority, without one, or not at all. If an existing encounter matches, no second
//! encounter is created.

use schema_types::clinical::{EncounterClass, Movement, MovementKind, VisitName};
use schema_types::ids::EncounterId;
use schema_types::patient::{Encounter, EncounterStatus};

use super::pending_decision::PendingDecision;
use super::{DecideResult, adt};

/// Returns the encounter that a message refers to: the one with the id built by the gateway, an
/// existing one with the same visit number or, if there is no number, the one that the ADT event
/// can apply to.
pub(super) fn resolve_encounter(
    draft: &PendingDecision<'_>,
    named: EncounterId,
    visit: Option<&VisitName>,
    kind: Option<MovementKind>,
) -> EncounterId {
    let Some(visit) = visit else { return named };
    if !visit.number.is_empty() {
        if draft.encounter(&named).is_some() {
            return named;
        }
        return best(draft, |id, _| has_number(id, visit)).unwrap_or(named);
    }
    let is_open = |stay: &Encounter| stay.status == EncounterStatus::Open;
    let is_planned = |stay: &Encounter| stay.status == EncounterStatus::Planned;
    let fits = |stay: &Encounter| match kind {
        Some(MovementKind::CancelDischarge) => stay.status == EncounterStatus::Discharged,
        Some(MovementKind::PreAdmit | MovementKind::CancelPreAdmit) => is_planned(stay),
        Some(MovementKind::Admit | MovementKind::Register) => is_open(stay) || is_planned(stay),
        Some(
            MovementKind::ToInpatient
            | MovementKind::ToOutpatient
            | MovementKind::Transfer
            | MovementKind::Update
            | MovementKind::CancelAdmit
            | MovementKind::CancelTransfer
            | MovementKind::Discharge
            | MovementKind::Leave
            | MovementKind::Return
            | MovementKind::CancelLeave
            | MovementKind::CancelReturn,
        )
        | None => is_open(stay),
    };
    best(draft, |_, stay| fits(stay)).unwrap_or(named)
}

/// Changes an encounter's id: copies all its ADT events to the new id and cancels the old
/// encounter.
pub(super) fn rename(
    draft: &mut PendingDecision<'_>,
    from: &EncounterId,
    to: &EncounterId,
) -> DecideResult {
    let Some(stay) = draft.encounter(from).filter(|_| from != to) else { return Ok(()) };
    let movements = stay.movements.clone();
    let Some(last) = movements.last().cloned() else { return Ok(()) };
    for movement in movements {
        adt::record_movement(draft, to, movement)?;
    }
    adt::record_movement(draft, from, Movement { kind: MovementKind::CancelAdmit, ..last })
}

/// Returns whether an encounter has the visit's number and a compatible assigning authority: the
/// same authority, or one of the two is unspecified.
pub(super) fn has_number(id: &EncounterId, visit: &VisitName) -> bool {
    if visit.number.is_empty() {
        return false;
    }
    let Some(assigner) = id.as_str().strip_suffix(visit.number.as_str()) else { return false };
    let assigner = assigner.strip_suffix('.').unwrap_or(assigner);
    let is_whole = assigner.is_empty() || id.as_str().len() > assigner.len() + visit.number.len();
    let is_assigned = !assigner.is_empty() && assigner != visit.stand_in;
    is_whole && (assigner == visit.assigner || visit.assigner.is_empty() || !is_assigned)
}

/// Returns the best matching encounter, preferring open encounters, then inpatient encounters, then
/// the latest start.
fn best(
    draft: &PendingDecision<'_>,
    fits: impl Fn(&EncounterId, &Encounter) -> bool,
) -> Option<EncounterId> {
    let found = draft.encounters().into_iter().filter(|(id, stay)| fits(id, stay));
    let rank = |stay: &Encounter| {
        let is_open = stay.status == EncounterStatus::Open;
        (is_open, stay.class == EncounterClass::Inpatient, stay.started_at)
    };
    found.max_by_key(|(_, stay)| rank(stay)).map(|(id, _)| id.clone())
}
