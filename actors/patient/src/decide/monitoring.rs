//! Remote patient monitoring (PAT-12). An overdue result raises one alert, which is resolved when
//! the result arrives. Values beyond a patient-specific limit also raise an alert. No results are
//! expected while the patient is in hospital.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::Effect;
use actors_risk::History;
use schema_types::Decimal;
use schema_types::clinical::{EncounterClass, ResourceKey};
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, Encounter, EncounterStatus, KeptPlan, Link, MeasuredValue,
    MonitoringPlan, PersonalLimit, ResultKind, Severity,
};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, critical};
use crate::calendar::{self, HomeZone, Schedule};
use crate::event::Event;
use crate::evolve::build_encounter;
use crate::limits::{LATE_ALERT_MICROS_MAX, OPEN_ALERTS_MAX, PLANS_MAX};
use crate::state::MONITORING_TIMER;
use crate::view::Timeline;

/// Records a resource's monitoring plan if it has changed.
pub(super) fn record_plan(
    draft: &mut PendingDecision<'_>,
    resource: &ResourceKey,
    plan: &MonitoringPlan,
) -> DecideResult {
    let known = draft.plans().get(resource).map(|kept| &kept.plan);
    if known.map_or(plan.is_empty(), |known| known == plan) {
        return Ok(());
    }
    if known.is_none() && draft.plans().len() >= PLANS_MAX {
        return Err(CommandError::limit("too many home monitoring plans"));
    }
    let (resource, plan, at) = (resource.clone(), plan.clone(), draft.context.now);
    draft.emit(Event::MonitoringStated { resource, plan, at });
    Ok(())
}

/// Returns the active plans of this record and its merged records, each with its time zone.
fn active_plans<'a>(draft: &'a PendingDecision<'_>) -> Vec<(HomeZone, &'a KeptPlan)> {
    let joined = draft.links().values().flat_map(|link| &link.plans);
    let all: Vec<(&ResourceKey, &KeptPlan)> = draft.plans().iter().chain(joined).collect();
    let of_person = all.iter().find(|(key, _)| key.resource_type == "Patient");
    let of_person = of_person.map(|(_, kept)| kept.plan.zone.as_str());
    let zone = |plan: &MonitoringPlan| {
        let stated = of_person.filter(|_| plan.is_zone_assumed).unwrap_or(&plan.zone);
        HomeZone::from_name(stated).unwrap_or(HomeZone::Place(chrono_tz::UTC))
    };
    all.into_iter().map(|(_, kept)| (zone(&kept.plan), kept)).collect()
}

/// Raises alerts for results that were due by the timer's time and are missing.
pub(super) fn check_overdue_results(draft: &mut PendingDecision<'_>, due: Timestamp) {
    if !is_monitoring_suspended(draft) {
        for missing in missing_since(draft, due) {
            let is_open = draft.alerts().contains_key(&missing.condition);
            if is_open || draft.alerts().len() < OPEN_ALERTS_MAX {
                alerts::evaluate_alert(draft, missing, ResultRecency::Newest);
            }
        }
    }
    set_timer(draft);
}

/// Returns whether no results are expected because the record is retired or the patient has died.
fn is_monitoring_suspended(draft: &PendingDecision<'_>) -> bool {
    draft.merged_into().is_some() || draft.demographics().deceased_at.value.is_some()
}

fn missing_since(draft: &PendingDecision<'_>, due: Timestamp) -> Vec<AlertInput> {
    let mut missing = Vec::new();
    for (zone, kept) in active_plans(draft) {
        for expected in &kept.plan.expected {
            let schedule = Schedule { expected, zone, since: kept.since };
            let Some(window) = schedule.windows_around(draft.context.now).0 else { continue };
            let is_judged = window.told_at < due;
            let has_come =
                || count_results_since(draft, &expected.what, window.from) >= window.count;
            if is_judged || is_in_hospital(draft, window.from, window.until) || has_come() {
                continue;
            }
            missing.push(AlertInput {
                condition: AlertCondition::OverdueResult(expected.what.label().to_owned()),
                severity: Some(Severity::Warning),
                observed_at: window.from,
                trigger: Decimal::ZERO,
                observation: None,
            });
        }
    }
    missing
}

/// Counts the results of a kind with an effective time at or after `since`. If the plan names the
/// result by a code instead of a built-in measure, only the latest time is stored, so one such
/// result satisfies any required count.
fn count_results_since(draft: &PendingDecision<'_>, what: &ResultKind, since: Timestamp) -> usize {
    match what {
        ResultKind::Measure(measure) => {
            let view = draft.view(Timeline::Present);
            let values = view.between(*measure, since.plus_micros(-1), Timestamp::MAX);
            values.map(|value| value.effective_at).collect::<BTreeSet<_>>().len()
        }
        ResultKind::Code(code) => {
            let seen = |kept: &KeptPlan| kept.seen.get(code).is_some_and(|at| *at >= since);
            let has_come = active_plans(draft).iter().any(|(_, kept)| seen(kept));
            if has_come { usize::MAX } else { 0 }
        }
    }
}

/// Returns whether the patient was in hospital at any time between two instants.
fn is_in_hospital(draft: &PendingDecision<'_>, from: Timestamp, until: Timestamp) -> bool {
    let is_there = |stay: &Encounter| {
        let is_in_bed = match stay.class {
            EncounterClass::Inpatient | EncounterClass::Emergency => true,
            EncounterClass::Unknown
            | EncounterClass::Outpatient
            | EncounterClass::PreAdmission
            | EncounterClass::Virtual => false,
        };
        let happened = match stay.status {
            EncounterStatus::Open | EncounterStatus::Discharged => true,
            EncounterStatus::Planned | EncounterStatus::Cancelled => false,
        };
        let (begin, end) = (stay.started_at, stay.ended_at);
        is_in_bed
            && happened
            && begin.is_none_or(|begin| begin <= until)
            && end.is_none_or(|end| end >= from)
    };
    let joined = draft.links().values().flat_map(|link| link.stays.values());
    draft.encounters().into_iter().any(|(_, stay)| is_there(stay))
        || joined.map(|movements| build_encounter(movements.clone())).any(|stay| is_there(&stay))
}

/// Updates the monitoring alerts and timer after a command's other changes.
pub(super) fn reconcile_monitoring(draft: &mut PendingDecision<'_>) {
    let is_ours = |condition: &AlertCondition| {
        matches!(condition, AlertCondition::OverdueResult(_) | AlertCondition::PersonalLimit(_))
    };
    let has_plans = |draft: &PendingDecision<'_>| {
        !draft.plans().is_empty() || draft.links().values().any(|link| !link.plans.is_empty())
    };
    let open: Vec<Alert> =
        draft.alerts().values().filter(|alert| is_ours(&alert.condition)).cloned().collect();
    if draft.merged_into().is_none() && (has_plans(draft) || !open.is_empty()) {
        let now = draft.context.now;
        let is_away = is_monitoring_suspended(draft) || is_in_hospital(draft, now, now);
        for alert in open {
            if is_away || is_alert_obsolete(draft, &alert) {
                alerts::end(draft, &alert.condition);
            }
        }
        if !is_away {
            evaluate_personal_limits(draft);
        }
    }
    if changes_schedule(draft) {
        set_timer(draft);
    }
}

/// Returns whether the due times may have changed, because a plan changed or the record was merged
/// or unmerged.
fn changes_schedule(draft: &PendingDecision<'_>) -> bool {
    let joined = |links: &BTreeMap<EntityId, Link>| -> Vec<KeptPlan> {
        links.values().flat_map(|link| link.plans.values().cloned()).collect()
    };
    let (before, now) = (joined(&draft.base.links), joined(draft.links()));
    let has_plans = !draft.plans().is_empty() || !now.is_empty();
    let is_in_use = |into: Option<&(EntityId, Timestamp)>| into.is_none();
    draft.changes_plans()
        || before != now
        || has_plans && is_in_use(draft.base.merged_into.as_ref()) != is_in_use(draft.merged_into())
}

/// Returns whether an alert is obsolete: the missing result has arrived, or no plan requires it any
/// more.
fn is_alert_obsolete(draft: &PendingDecision<'_>, alert: &Alert) -> bool {
    let plans = active_plans(draft);
    match &alert.condition {
        AlertCondition::OverdueResult(label) => {
            let all = plans.iter().flat_map(|(_, kept)| &kept.plan.expected);
            let mut wanted = all.filter(|expected| expected.what.label() == label).peekable();
            wanted.peek().is_none()
                || wanted.any(|expected| {
                    let count = calendar::count(expected);
                    count_results_since(draft, &expected.what, alert.observed_at) >= count
                })
        }
        AlertCondition::PersonalLimit(measure) => {
            let mut limits = plans.iter().flat_map(|(_, kept)| &kept.plan.limits);
            !limits.any(|limit| limit.measure == *measure)
        }
        AlertCondition::Score(_)
        | AlertCondition::CriticalValue(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_) => false,
    }
}

/// Checks the latest value of each measure against its personal limits, if that value has changed.
fn evaluate_personal_limits(draft: &mut PendingDecision<'_>) {
    let plans = active_plans(draft);
    let limits: Vec<PersonalLimit> =
        plans.iter().flat_map(|(_, kept)| &kept.plan.limits).cloned().collect();
    let measures: BTreeSet<Measure> = limits.iter().map(|limit| limit.measure).collect();
    for measure in measures {
        if !critical::has_newer(draft, measure) {
            continue;
        }
        let view = draft.view(Timeline::Present);
        let values: Vec<&MeasuredValue> =
            view.between(measure, Timestamp::MIN, Timestamp::MAX).collect();
        let Some(newest) = values.last() else { continue };
        if draft.context.now.micros_since(newest.effective_at) > LATE_ALERT_MICROS_MAX {
            continue;
        }
        let is_crossed = |limit: &PersonalLimit| {
            let times = usize::from(limit.times);
            let last = values.iter().rev().take(times);
            values.len() >= times && last.into_iter().all(|one| limit.is_crossed_by(one.value))
        };
        let mut own = limits.iter().filter(|limit| limit.measure == measure);
        let finding = AlertInput {
            condition: AlertCondition::PersonalLimit(measure),
            severity: own.any(is_crossed).then_some(Severity::Warning),
            observed_at: newest.effective_at,
            trigger: newest.value,
            observation: Some(newest.observation.clone()),
        };
        alerts::evaluate_alert(draft, finding, ResultRecency::Newest);
    }
}

/// Sets the timer for the next time at which a result may become overdue.
fn set_timer(draft: &mut PendingDecision<'_>) {
    let now = draft.context.now;
    let mut next: Option<Timestamp> = None;
    for (zone, kept) in active_plans(draft) {
        for expected in &kept.plan.expected {
            let schedule = Schedule { expected, zone, since: kept.since };
            let told_at = schedule.windows_around(now).1.map(|window| window.told_at);
            next = next.into_iter().chain(told_at).min();
        }
    }
    let name = MONITORING_TIMER.to_owned();
    draft.push_effect(match next.filter(|_| !is_monitoring_suspended(draft)) {
        Some(due) => Effect::SetTimer { name, due },
        None => Effect::CancelTimer { name },
    });
}
