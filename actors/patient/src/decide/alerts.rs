//! The alert lifecycle. At most one alert is open per condition (PAT-2), and further triggers are
//! always counted on it. Consecutive normal results resolve an alert, and it escalates if no one
//! responds. A retired record (one merged into another) raises no alerts (PAT-7). User actions on
//! alerts are handled in a separate module.

use actors_core::{Effect, LoadCount};
use schema_types::Decimal;
use schema_types::ids::{AlertId, ObservationId};
use schema_types::patient::{Alert, AlertCondition, AlertHandling, AlertStatus, Mute, Severity};
use schema_types::time::Timestamp;

use super::pending_decision::PendingDecision;
use crate::escalation::{
    self, NextEscalation, escalation_timeout, is_escalation_exhausted, is_much_worse,
};
use crate::event::Event;
use crate::limits::{escalation_micros, normal_results_needed};
use crate::state::{condition_label, timer_name};

/// A result that may require an alert.
#[derive(Debug, Clone)]
pub(super) struct AlertInput {
    pub(super) condition: AlertCondition,
    /// The alert severity, or `None` if the result requires no alert.
    pub(super) severity: Option<Severity>,
    /// The effective time of the result.
    pub(super) observed_at: Timestamp,
    /// The value or score that triggers the alert.
    pub(super) trigger: Decimal,
    pub(super) observation: Option<ObservationId>,
}

/// The recency of a result relative to earlier results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResultRecency {
    /// The latest result. It can raise an alert or count towards resolving one.
    Newest,
    /// Older than the latest result. It can raise an alert but cannot resolve one.
    Late,
    /// Dated in the future. It raises an alert marked as future-dated, and counts towards resolving
    /// only such an alert.
    Future,
    /// There is no new observation, but the set of applicable values changed, for example through a
    /// merge. It can raise or resolve an alert, but is not counted as a trigger.
    Reinterpreted,
}

/// Applies a result to the alert for its condition: raises it, changes its severity, counts a
/// suppressed trigger or a normal result, or resolves it.
pub(super) fn evaluate_alert(
    draft: &mut PendingDecision<'_>,
    finding: AlertInput,
    standing: ResultRecency,
) {
    if draft.merged_into().is_some() {
        return;
    }
    let open = draft.alerts().get(&finding.condition).cloned();
    match (open, finding.severity) {
        (None, None) => {}
        (None, Some(severity)) => match more_severe_latest_result(draft, &finding, severity) {
            Some((now, severity)) if standing == ResultRecency::Late => {
                raise(draft, now, severity, ResultRecency::Newest);
            }
            Some(_) | None => raise(draft, finding, severity, standing),
        },
        (Some(alert), Some(severity)) => {
            if alert.future_dated && standing != ResultRecency::Future {
                // The open alert was raised by a future-dated value. Replace it, so that it does
                // not mask this result, which is not future-dated.
                end(draft, &finding.condition);
                raise(draft, finding, severity, standing);
            } else {
                apply_further_trigger(draft, &alert, severity, finding.trigger, standing);
            }
        }
        (Some(alert), None) => match standing {
            ResultRecency::Newest => count_normal_result(draft, &alert),
            ResultRecency::Future if alert.future_dated => count_normal_result(draft, &alert),
            ResultRecency::Reinterpreted if !alert.future_dated => end(draft, &finding.condition),
            ResultRecency::Late | ResultRecency::Future | ResultRecency::Reinterpreted => {}
        },
    }
}

/// Returns the latest score result if it is more severe than `than`. A user may have resolved the
/// alert for the latest result, and an alert raised by a milder, older result must not mask the
/// latest result.
fn more_severe_latest_result(
    draft: &PendingDecision<'_>,
    finding: &AlertInput,
    than: Severity,
) -> Option<(AlertInput, Severity)> {
    let AlertCondition::Score(model) = &finding.condition else { return None };
    let newest = draft.scores().get(model).filter(|result| !result.future_dated)?;
    let severity = actors_risk::alert_severity(newest).filter(|severity| *severity > than)?;
    let (observed_at, trigger) = (newest.as_of, newest.minimum);
    let now = AlertInput { severity: Some(severity), observed_at, trigger, ..finding.clone() };
    Some((now, severity))
}

fn raise(
    draft: &mut PendingDecision<'_>,
    finding: AlertInput,
    severity: Severity,
    standing: ResultRecency,
) {
    let now = draft.context.now;
    let number = draft.alerts_total().saturating_add(1);
    let id = AlertId::new(format!("{}-{number}", condition_label(&finding.condition)));
    set_timer(draft, &finding.condition, severity, 0);
    let alert = Alert {
        id,
        condition: finding.condition,
        severity,
        status: AlertStatus::Active,
        observed_at: finding.observed_at,
        raised_at: now,
        changed_at: now,
        escalations: 0,
        suppressed: 0,
        calm_results: 0,
        acknowledged_by: None,
        future_dated: standing == ResultRecency::Future,
        trigger: finding.trigger,
        observation: finding.observation,
        acknowledged_at: None,
        answered_at: None,
        raised_in: draft.current_location(),
        muted: None,
        call_list: Vec::new(),
        calls: Vec::new(),
    };
    draft.count(&alert, LoadCount::Raised);
    draft.emit(Event::AlertRaised { alert });
}

/// Applies another abnormal result to an open alert. A milder result lowers the alert's severity
/// only if a normal result preceded it.
fn apply_further_trigger(
    draft: &mut PendingDecision<'_>,
    alert: &Alert,
    severity: Severity,
    trigger: Decimal,
    standing: ResultRecency,
) {
    let condition = alert.condition.clone();
    let at = draft.context.now;
    let is_less_after_calm =
        severity < alert.severity && alert.calm_results > 0 && standing == ResultRecency::Newest;
    let is_more = severity > alert.severity;
    if is_more || is_less_after_calm {
        // A muted alert's timer marks the end of the mute, so for a muted alert the timer is reset
        // only if the severity increases.
        let waits = severity > alert.severity
            || (alert.muted.is_none() && alert.status != AlertStatus::Acknowledged);
        if waits {
            let escalations = if severity > alert.severity { 0 } else { alert.escalations };
            set_timer(draft, &condition, severity, escalations);
        }
        draft.emit(Event::AlertSeverityChanged { condition, severity, at, trigger });
    } else if standing != ResultRecency::Reinterpreted {
        draft.emit(Event::AlertSuppressed { condition: condition.clone(), at, trigger });
        let is_worse = |mute: &Mute| is_much_worse(&condition, trigger, mute.trigger);
        if standing == ResultRecency::Newest && alert.muted.as_ref().is_some_and(is_worse) {
            unmute(draft, &condition);
        }
    }
}

/// Unmutes an alert automatically, without a user action.
fn unmute(draft: &mut PendingDecision<'_>, condition: &AlertCondition) {
    let (how, at) = (AlertHandling::Unmuted, draft.context.now);
    draft.emit(Event::AlertHandled { condition: condition.clone(), by: None, at, how });
    set_next_timer(draft, condition);
}

fn count_normal_result(draft: &mut PendingDecision<'_>, alert: &Alert) {
    let condition = alert.condition.clone();
    let at = draft.context.now;
    draft.emit(Event::AlertCalmed { condition: condition.clone(), at });
    let is_calm = alert.calm_results.saturating_add(1) >= normal_results_needed(&condition);
    if is_calm {
        end(draft, &condition);
    }
}

/// Resolves the alert of a condition, if one is open.
pub(super) fn end(draft: &mut PendingDecision<'_>, condition: &AlertCondition) {
    if draft.merged_into().is_none() && draft.alerts().contains_key(condition) {
        draft.push_effect(Effect::CancelTimer { name: timer_name(condition) });
        let at = draft.context.now;
        draft.emit(Event::AlertResolved { condition: condition.clone(), at });
    }
}

/// Restarts the escalation timer of an alert, for the given severity and number of escalations.
fn set_timer(
    draft: &mut PendingDecision<'_>,
    condition: &AlertCondition,
    severity: Severity,
    escalations: u32,
) {
    let waits = match draft.alerts().get(condition) {
        Some(alert) => escalation_timeout(alert, severity, escalations),
        None => Some(escalation_micros(severity)),
    };
    match waits {
        Some(micros) => set_timer_at(draft, condition, draft.context.now.plus_micros(micros)),
        None => draft.push_effect(Effect::CancelTimer { name: timer_name(condition) }),
    }
}

pub(super) fn set_timer_at(
    draft: &mut PendingDecision<'_>,
    condition: &AlertCondition,
    due: Timestamp,
) {
    draft.push_effect(Effect::SetTimer { name: timer_name(condition), due });
}

/// Sets or cancels the timer of an alert to match its current state.
pub(super) fn set_next_timer(draft: &mut PendingDecision<'_>, condition: &AlertCondition) {
    if draft.merged_into().is_some() {
        return;
    }
    match draft.alerts().get(condition).and_then(escalation::next) {
        Some(NextEscalation::Unmuted(due) | NextEscalation::Call(due, _)) => {
            set_timer_at(draft, condition, due)
        }
        None => draft.push_effect(Effect::CancelTimer { name: timer_name(condition) }),
    }
}

/// Handles an alert timer: escalates an unacknowledged alert, or ends an expired mute. The timeout
/// is measured from the alert's last change, so a timer that was rescheduled or cancelled while
/// firing has no effect.
pub(super) fn decide_escalation(draft: &mut PendingDecision<'_>, label: &str, due: Timestamp) {
    let is_named = |alert: &&Alert| condition_label(&alert.condition) == label;
    let Some(alert) = draft.base.alerts.values().find(is_named) else { return };
    if let Some(mute) = &alert.muted {
        if due >= mute.until && draft.base.merged_into.is_none() {
            unmute(draft, &alert.condition);
        }
        return;
    }
    let waits = match alert.status {
        AlertStatus::Active | AlertStatus::Escalated => draft.base.merged_into.is_none(),
        AlertStatus::Acknowledged | AlertStatus::Resolved => false,
    };
    let Some(patience) = escalation_timeout(alert, alert.severity, alert.escalations) else {
        return;
    };
    let patience_ends = alert.changed_at.plus_micros(patience);
    let is_due = due >= patience_ends;
    if !waits || !is_due || is_escalation_exhausted(alert, alert.escalations) {
        return;
    }
    let escalations = alert.escalations.saturating_add(1);
    if !is_escalation_exhausted(alert, escalations) {
        set_timer(draft, &alert.condition, alert.severity, escalations);
    }
    let at = draft.context.now;
    draft.emit(Event::AlertEscalated { condition: alert.condition.clone(), at });
}
