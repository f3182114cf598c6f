//! Alerts for critical values: one alert per measure (PAT-2), resolved by a later value that is not
//! critical.

use actors_risk::History;
use schema_types::measure::Measure;
use schema_types::patient::{AlertCondition, MeasuredValue};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::observations::Batch;
use super::pending_decision::PendingDecision;
use crate::limits::LATE_ALERT_MICROS_MAX;
use crate::person::person_at;
use crate::view::{Timeline, View};

/// Evaluates the values of one command: first the measures that lost a value through correction or
/// withdrawal, then the new values in time order.
pub(super) fn evaluate_values(draft: &mut PendingDecision<'_>, batch: &mut Batch) {
    batch.gained.sort_by_key(|(_, value)| value.effective_at);
    for measure in &batch.lost {
        // If the corrected value is also critical, the same alert continues.
        let is_critical = batch.gained.iter().any(|(gained, value)| {
            gained == measure && to_alert_input(draft, *gained, value).severity.is_some()
        });
        if !is_critical {
            resolve_if_unfounded(draft, *measure);
        }
    }
    for (measure, value) in &batch.gained {
        evaluate_value(draft, *measure, value);
    }
    for measure in &batch.lost {
        raise_again(draft, *measure);
    }
}

fn evaluate_value(draft: &mut PendingDecision<'_>, measure: Measure, value: &MeasuredValue) {
    let newest_at = |value: Option<&MeasuredValue>| value.map(|newest| newest.effective_at);
    let before =
        newest_at(draft.view_before(Timeline::Present).newest_value(measure, Timestamp::MAX));
    let standing = if value.future_dated {
        ResultRecency::Future
    } else if before.is_none_or(|before| value.effective_at >= before) {
        ResultRecency::Newest
    } else {
        ResultRecency::Late
    };
    let newest = newest_at(draft.view(Timeline::Present).newest_value(measure, Timestamp::MAX));
    let age_micros = newest.map_or(0, |newest| newest.micros_since(value.effective_at));
    if standing == ResultRecency::Late && age_micros > LATE_ALERT_MICROS_MAX {
        return;
    }
    let finding = to_alert_input(draft, measure, value);
    let is_of_same_draw = |trigger_at: Timestamp| trigger_at >= value.effective_at;
    let open = draft.alerts().get(&finding.condition);
    if finding.severity.is_none() && open.is_some_and(|alert| is_of_same_draw(alert.observed_at)) {
        // Two results from the same sample: the normal result is not later than the critical one,
        // so it cannot resolve the alert.
        return;
    }
    alerts::evaluate_alert(draft, finding, standing);
}

/// Returns whether this decision replaced the latest value of a measure with a different value that
/// is not older.
pub(super) fn has_newer(draft: &PendingDecision<'_>, measure: Measure) -> bool {
    let newest = |view: View<'_>| {
        let value = view.newest_value(measure, Timestamp::MAX)?;
        Some((value.effective_at, value.observation.clone(), value.value))
    };
    let before = newest(draft.view_before(Timeline::Present));
    newest(draft.view(Timeline::Present)) > before
}

/// Evaluates the latest value of a measure.
pub(super) fn evaluate_latest(draft: &mut PendingDecision<'_>, measure: Measure) {
    let newest = draft.view(Timeline::Present).newest_value(measure, Timestamp::MAX).cloned();
    if let Some(newest) = newest {
        let finding = to_alert_input(draft, measure, &newest);
        alerts::evaluate_alert(draft, finding, ResultRecency::Newest);
    }
}

/// Re-evaluates a measure after values were removed, by a correction or because they belong to
/// another patient. Its alert may now be unfounded, or may have been resolved by a removed value.
pub(super) fn evaluate_after_removal(draft: &mut PendingDecision<'_>, measure: Measure) {
    resolve_if_unfounded(draft, measure);
    raise_again(draft, measure);
}

/// Raises an alert if the latest value is critical and became the latest in this decision.
fn raise_again(draft: &mut PendingDecision<'_>, measure: Measure) {
    let newest = |view: View<'_>| view.newest_value(measure, Timestamp::MAX).cloned();
    let now = newest(draft.view(Timeline::Present));
    let is_open = draft.alerts().contains_key(&AlertCondition::CriticalValue(measure));
    if is_open || now == newest(draft.view_before(Timeline::Present)) {
        return;
    }
    if let Some(value) = now {
        let finding = to_alert_input(draft, measure, &value);
        alerts::evaluate_alert(draft, finding, ResultRecency::Reinterpreted);
    }
}

/// Resolves a measure's alert unless a critical value remains from the time of the alert or later.
/// The observation that triggered the alert is also matched by id, because its time may have been
/// shifted to keep it distinct from another value's.
pub(super) fn resolve_if_unfounded(draft: &mut PendingDecision<'_>, measure: Measure) {
    let condition = AlertCondition::CriticalValue(measure);
    let Some(alert) = draft.alerts().get(&condition) else { return };
    let timeline = if alert.future_dated { Timeline::Future } else { Timeline::Present };
    let view = draft.view(timeline);
    let is_meant = |value: &&MeasuredValue| {
        value.effective_at >= alert.observed_at
            || alert.observation == Some(value.observation.clone())
    };
    let mut held = view.between(measure, Timestamp::MIN, Timestamp::MAX).filter(is_meant);
    let has_reason = held.any(|value| to_alert_input(draft, measure, value).severity.is_some());
    if !has_reason {
        drop(held);
        alerts::end(draft, &condition);
    }
}

/// Converts a value into the input for its measure's critical value alert.
pub(super) fn to_alert_input(
    draft: &PendingDecision<'_>,
    measure: Measure,
    value: &MeasuredValue,
) -> AlertInput {
    let person = person_at(draft.demographics(), value.effective_at);
    AlertInput {
        condition: AlertCondition::CriticalValue(measure),
        severity: actors_risk::critical_statement(&person, measure, value),
        observed_at: value.effective_at,
        trigger: value.value,
        observation: Some(value.observation.clone()),
    }
}
