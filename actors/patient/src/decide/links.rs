//! Patient merges. A merge retires one record into another, the survivor. The retired record sends
//! ("contributes") copies of its measured values, and the survivor scores them like its own. The
//! copies are stored in the survivor's `Link` entry for that record, so an unmerge removes all of
//! them (PAT-8). Merges never form a cycle (PAT-10): nothing can be merged into a retired record,
//! and if two records are merged into each other, both keep the same one of the two merges.

use actors_core::Notice;
use schema_types::Decimal;
use schema_types::clinical::Provenance;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, ObservationId};
use schema_types::measure::Measure;
use schema_types::patient::{Link, MeasuredValue, PatientNotice};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::pending_decision::PendingDecision;
use super::scores::{self, ChangedInputs};
use super::{CommandError, DecideResult, critical};
use crate::event::{Event, LinkRole};
use crate::evolve::measures::has_same_content;
use crate::limits::{CONTRIBUTION_VALUES_MAX, LINK_DEPTH_MAX, LINKS_MAX};
use crate::view::{Timeline, WITHDRAWN_AT, replay};

type Values = Vec<(Measure, MeasuredValue)>;

pub(super) fn decide_merge(
    draft: &mut PendingDecision<'_>,
    retired: &EntityId,
    at: Timestamp,
    provenance: Provenance,
) -> DecideResult {
    let this = draft.context.entity;
    if draft.links().contains_key(retired) {
        return Ok(());
    }
    let is_possible = retired != this
        && retired.kind() == EntityKind::Patient
        && retired.tenant() == this.tenant();
    if !is_possible {
        return Err(CommandError::invalid(
            ErrorCode::PatientMerge,
            "a patient can only be merged with a different patient of the same tenant",
        ));
    }
    if draft.merged_into().is_some() {
        let reason = "this record was itself merged into another";
        return Err(CommandError::invalid(ErrorCode::PatientMerge, reason));
    }
    if draft.links().len() >= LINKS_MAX {
        return Err(CommandError::limit("too many records merged into one"));
    }
    let role = LinkRole::Survivor;
    let other = retired.clone();
    draft.emit(Event::LinkAdded { other, role, at, provenance: provenance.clone() });
    let notice = PatientNotice::Retired { into: this.clone(), at, provenance };
    draft.send(retired, Notice::Patient(notice));
    Ok(())
}

pub(super) fn decide_unmerge(
    draft: &mut PendingDecision<'_>,
    retired: &EntityId,
    at: Timestamp,
) -> DecideResult {
    if !draft.links().contains_key(retired) {
        return Err(CommandError::invalid(ErrorCode::PatientLink, "there is no such link to undo"));
    }
    drop_link(draft, retired, at);
    separate(draft, retired, at);
    Ok(())
}

fn separate(draft: &mut PendingDecision<'_>, other: &EntityId, at: Timestamp) {
    let from = draft.context.entity.clone();
    draft.send(other, Notice::Patient(PatientNotice::Separated { from, at }));
}

/// Notifies another record that it is not merged with this one. The emitted event is a no-op. It is
/// needed because a `Notice` gets its deduplication id from an event's sequence number, and could
/// otherwise be mistaken for an earlier notice (ONCE-1).
pub(super) fn reject_link(draft: &mut PendingDecision<'_>, other: &EntityId, at: Timestamp) {
    draft.emit(Event::LinkRemoved { other: other.clone(), at });
    separate(draft, other, at);
}

/// Unmerges `other` from this record and removes the values that it contributed. If this record is
/// itself merged into a third record, the values are withdrawn there too.
fn drop_link(draft: &mut PendingDecision<'_>, other: &EntityId, at: Timestamp) {
    let contributed: Values = draft.links().get(other).map(link_values).unwrap_or_default();
    draft.emit(Event::LinkRemoved { other: other.clone(), at });
    scores::reinterpret(draft);
    let mut measures: Vec<Measure> = contributed.iter().map(|(measure, _)| *measure).collect();
    measures.dedup();
    for measure in &measures {
        critical::evaluate_after_removal(draft, *measure);
    }
    if let Some((into, _)) = draft.merged_into().cloned() {
        let withdrawn = |(measure, mut value): (Measure, MeasuredValue)| {
            value.effective_at = WITHDRAWN_AT;
            value.value = Decimal::ZERO;
            (measure, with_source_prefix(other, value))
        };
        let withdrawn: Values = contributed.into_iter().map(withdrawn).collect();
        // Resend this record's own latest values: the withdrawn values may have displaced them from
        // the survivor's bounded history.
        let left = newest_own(draft, &measures);
        contribute(draft, &into, withdrawn.into_iter().chain(left).collect());
    }
}

/// Handles the notice that this record was merged into another. Of two merges into different
/// records, the earlier one wins.
pub(super) fn on_retired(
    draft: &mut PendingDecision<'_>,
    into: &EntityId,
    at: Timestamp,
    provenance: Provenance,
) {
    let this = draft.context.entity;
    if into == this {
        return;
    }
    if let Some((current, since)) = draft.merged_into().cloned() {
        if current == *into {
            return;
        }
        if (since, &current) < (at, into) {
            reject_link(draft, into, at);
            return;
        }
        draft.emit(Event::LinkRemoved { other: current.clone(), at });
        separate(draft, &current, at);
    }
    if let Some(link) = draft.links().get(into) {
        // Each record was merged into the other, so only one of the two merges can stand. The other
        // record makes the same comparison and so chooses the same merge.
        if (link.since, this) < (at, into) {
            return;
        }
        drop_link(draft, into, at);
    }
    let other = into.clone();
    draft.emit(Event::LinkAdded { other, role: LinkRole::Retired, at, provenance });
    let values = own_and_merged_values(draft);
    if values.is_empty() {
        // Send a `Contribution` even if it is empty. If the survivor has undone the merge in the
        // meantime, it then replies that the records are separate.
        let from = this.clone();
        let notice = PatientNotice::Contribution { from, values: Vec::new() };
        draft.send(into, Notice::Patient(notice));
    }
    contribute(draft, into, values);
}

/// Handles the notice of an unmerge, whether this record was the survivor or the retired record.
pub(super) fn on_separated(draft: &mut PendingDecision<'_>, from: &EntityId, at: Timestamp) {
    let retired_at = match draft.merged_into() {
        Some((into, since)) if into == from => Some(*since),
        Some(_) | None => None,
    };
    if draft.links().contains_key(from) {
        drop_link(draft, from, at);
    } else if let Some(retired_at) = retired_at {
        draft.emit(Event::LinkRemoved { other: from.clone(), at });
        reevaluate_after_unmerge(draft, retired_at);
    }
}

/// Re-evaluates alerts after an unmerge. This record raised none while it was retired, so values
/// recorded since the merge count as new. An older severe value can also raise an alert, because it
/// becomes the latest when newer ones are removed. A duplicate alert is preferable to a missed one.
fn reevaluate_after_unmerge(draft: &mut PendingDecision<'_>, retired_at: Timestamp) {
    let standing = |is_learned: bool| match is_learned {
        true => ResultRecency::Newest,
        false => ResultRecency::Reinterpreted,
    };
    for result in draft.scores().clone().values().filter(|result| !result.future_dated) {
        let view = draft.view(Timeline::Present);
        let found = replay(&view, draft.demographics(), result).map(|score| {
            let is_learned = score.inputs().any(|input| input.value.recorded_at >= retired_at);
            (scores::to_alert_input(&score, result), standing(is_learned))
        });
        if let Some((finding, standing)) = found {
            evaluate_if_new(draft, finding, standing);
        }
    }
    // The values behind an alert may have been removed in the meantime, by an unmerge or a
    // correction.
    scores::end_without_result(draft);
    for measure in Measure::ALL {
        critical::resolve_if_unfounded(draft, *measure);
        let newest = draft.view(Timeline::Present).newest_value(*measure, Timestamp::MAX).cloned();
        if let Some(newest) = newest {
            let standing = standing(newest.recorded_at >= retired_at);
            evaluate_if_new(draft, critical::to_alert_input(draft, *measure, &newest), standing);
        }
    }
}

/// Evaluates a result, except that a value recorded before the merge never resolves an alert,
/// because it is not a new normal observation.
fn evaluate_if_new(draft: &mut PendingDecision<'_>, finding: AlertInput, standing: ResultRecency) {
    if standing == ResultRecency::Newest || finding.severity.is_some() {
        alerts::evaluate_alert(draft, finding, standing);
    }
}

/// Handles values from a record that was merged into this one. Of two copies of a value, the later
/// arrival wins. Arrival order is reliable, because a record's `Notice` messages arrive exactly
/// once and in order (ORD-1), whereas their timestamps come from clocks that differ between nodes
/// (TIME-1).
pub(super) fn on_contribution(draft: &mut PendingDecision<'_>, from: &EntityId, values: Values) {
    if !draft.links().contains_key(from) {
        reject_link(draft, from, draft.context.now);
        return;
    }
    let mut touched = ChangedInputs::default();
    let mut lost = Vec::new();
    let mut onward = Values::new();
    for (measure, value) in values {
        let held = stored_copy(draft, from, measure, &value.observation);
        if !is_contribution_allowed(draft.context.entity, &value.observation) {
            continue;
        }
        if !held.is_some_and(|held| has_same_content(held, &value)) {
            if held.is_some() {
                touched.record_removed(measure);
                lost.push(measure);
            }
            if value.effective_at != WITHDRAWN_AT {
                touched.record_added(measure, value.effective_at, value.future_dated);
            }
            onward.push((measure, with_source_prefix(from, value.clone())));
        }
        draft.emit(Event::ContributionReceived { from: from.clone(), measure, value });
    }
    scores::rescore(draft, &touched, 1);
    for measure in Measure::ALL {
        if lost.contains(measure) {
            critical::resolve_if_unfounded(draft, *measure);
        }
        if critical::has_newer(draft, *measure) {
            critical::evaluate_latest(draft, *measure);
        } else if lost.contains(measure) {
            critical::evaluate_after_removal(draft, *measure);
        }
    }
    if let Some((into, _)) = draft.merged_into().cloned() {
        contribute(draft, &into, onward);
    }
}

fn stored_copy<'a>(
    draft: &'a PendingDecision<'_>,
    from: &EntityId,
    measure: Measure,
    observation: &ObservationId,
) -> Option<&'a MeasuredValue> {
    let values = draft.links().get(from)?.contributions.get(&measure)?;
    values.iter().rfind(|value| value.observation == *observation)
}

/// Sends values to the surviving record, with the current time as their recording time.
pub(super) fn contribute(draft: &mut PendingDecision<'_>, into: &EntityId, values: Values) {
    let now = draft.context.now;
    let stamped = |(measure, mut value): (Measure, MeasuredValue)| {
        value.recorded_at = now;
        (measure, value)
    };
    let mut values = values.into_iter().map(stamped).peekable();
    while values.peek().is_some() {
        let values: Values = values.by_ref().take(CONTRIBUTION_VALUES_MAX).collect();
        let from = draft.context.entity.clone();
        draft.send(into, Notice::Patient(PatientNotice::Contribution { from, values }));
    }
}

fn newest_own(draft: &PendingDecision<'_>, measures: &[Measure]) -> Values {
    let view = draft.view(Timeline::Present);
    let newest = |measure: &Measure| Some((*measure, view.own(*measure).iter().last()?.clone()));
    measures.iter().filter_map(newest).collect()
}

/// Returns this record's own values and those of the records merged into it.
fn own_and_merged_values(draft: &PendingDecision<'_>) -> Values {
    let view = draft.view(Timeline::Present);
    let own = Measure::ALL
        .iter()
        .flat_map(|measure| view.own(*measure).iter().map(|value| (*measure, value.clone())));
    let joined = draft.links().iter().flat_map(|(from, link)| {
        let values = link_values(link).into_iter();
        values.map(move |(measure, value)| (measure, with_source_prefix(from, value)))
    });
    own.chain(joined).collect()
}

/// Returns the values copied from one merged record, excluding withdrawn values.
fn link_values(link: &Link) -> Values {
    let all = link
        .contributions
        .iter()
        .flat_map(|(measure, values)| values.iter().map(|value| (*measure, value.clone())));
    all.filter(|(_, value)| value.effective_at != WITHDRAWN_AT).collect()
}

/// Prefixes a value's id with the hash of its source record, because ids are unique only within one
/// patient.
fn with_source_prefix(from: &EntityId, mut value: MeasuredValue) -> MeasuredValue {
    value.observation = ObservationId::new(format!("{:016x}/{}", from.hash(), value.observation));
    value
}

/// Returns whether to accept a value from a merged record. The value's id lists the records that it
/// has passed through. The list must not include this record, which would be a cycle, or exceed
/// `LINK_DEPTH_MAX`.
fn is_contribution_allowed(this: &EntityId, observation: &ObservationId) -> bool {
    let here = format!("{:016x}", this.hash());
    let mut steps = observation.as_str().split('/');
    observation.as_str().matches('/').count() <= LINK_DEPTH_MAX && steps.all(|step| step != here)
}
