//! Folds alert events. At most one alert is open per condition (PAT-2), and recently resolved
//! alerts remain visible. `changed_at` is updated only when the status or severity changes, because
//! the escalation timer is measured from it.

use schema_types::ids::PrincipalId;
use schema_types::patient::{
    Alert, AlertCondition, AlertHandling, AlertStatus, CallOutcome, Mute, Severity,
};
use schema_types::time::Timestamp;

use crate::escalation::call;
use crate::event::Event;
use crate::limits::RESOLVED_ALERTS_MAX;
use crate::state::State;

pub(super) fn evolve_alert(state: &mut State, event: &Event) {
    match event {
        Event::AlertRaised { alert } => {
            state.alerts.insert(alert.condition.clone(), alert.clone());
            state.alerts_total = state.alerts_total.saturating_add(1);
        }
        Event::AlertSuppressed { condition, .. } => with_open(state, condition, |alert| {
            alert.suppressed = alert.suppressed.saturating_add(1);
            alert.calm_results = 0;
        }),
        Event::AlertSeverityChanged { condition, severity, at, trigger } => {
            with_open(state, condition, |alert| {
                change_severity(alert, *severity, *at);
                alert.trigger = *trigger;
            });
        }
        Event::AlertCalmed { condition, .. } => with_open(state, condition, |alert| {
            alert.calm_results = alert.calm_results.saturating_add(1);
        }),
        Event::AlertAcknowledged { condition, by, at } => with_open(state, condition, |alert| {
            alert.status = AlertStatus::Acknowledged;
            alert.acknowledged_by = Some(by.clone());
            alert.acknowledged_at = Some(*at);
            alert.answered_at.get_or_insert(*at);
            alert.muted = None;
            alert.changed_at = *at;
        }),
        Event::AlertEscalated { condition, at } => with_open(state, condition, |alert| {
            alert.status = AlertStatus::Escalated;
            alert.escalations = alert.escalations.saturating_add(1);
            alert.changed_at = *at;
            call(alert, *at, None);
        }),
        Event::AlertHandled { condition, by, at, how } => with_open(state, condition, |alert| {
            evolve_alert_handled(alert, by.as_ref(), *at, how);
        }),
        Event::AlertResolved { condition, at } => evolve_alert_resolved(state, condition, *at),
        Event::DemographicsStated { .. }
        | Event::MovementRecorded { .. }
        | Event::ObservationRecorded { .. }
        | Event::ScoreRecorded { .. }
        | Event::ScoresRecorded { .. }
        | Event::ResourceStored { .. }
        | Event::DeviceAssociated { .. }
        | Event::DeviceDissociated { .. }
        | Event::LinkAdded { .. }
        | Event::LinkRemoved { .. }
        | Event::ContributionReceived { .. }
        | Event::PartsReceived { .. }
        | Event::MonitoringStated { .. }
        | Event::CorrectionRecorded { .. }
        | Event::ResourceMarked { .. } => {}
    }
}

fn with_open(state: &mut State, condition: &AlertCondition, change: impl FnOnce(&mut Alert)) {
    if let Some(alert) = state.alerts.get_mut(condition) {
        change(alert);
    }
}

fn change_severity(alert: &mut Alert, severity: Severity, at: Timestamp) {
    if severity > alert.severity {
        // The user who acknowledged the alert has not seen it at the higher severity, so the alert
        // must be acknowledged again.
        alert.status = AlertStatus::Active;
        alert.acknowledged_by = None;
        alert.acknowledged_at = None;
        alert.muted = None;
        alert.escalations = 0;
    }
    let is_rise = severity > alert.severity;
    alert.severity = severity;
    alert.changed_at = at;
    alert.calm_results = 0;
    if is_rise {
        call(alert, at, None);
    }
}

fn evolve_alert_handled(
    alert: &mut Alert,
    by: Option<&PrincipalId>,
    at: Timestamp,
    how: &AlertHandling,
) {
    match how {
        AlertHandling::Muted { until, reason, trigger } => {
            let (by, reason) = (by.cloned().unwrap_or_default(), reason.clone());
            let (until, trigger) = (*until, *trigger);
            alert.muted = Some(Mute { by, reason, since: at, until, trigger });
            alert.answered_at.get_or_insert(at);
            alert.changed_at = at;
        }
        AlertHandling::Unmuted => {
            alert.muted = None;
            alert.status = AlertStatus::Active;
            (alert.acknowledged_by, alert.acknowledged_at) = (None, None);
            alert.escalations = 0;
            alert.changed_at = at;
            call(alert, at, None);
        }
        AlertHandling::Called => {
            alert.muted = None;
            alert.escalations = alert.escalations.saturating_add(1);
            if alert.status != AlertStatus::Acknowledged {
                alert.status = AlertStatus::Escalated;
                alert.changed_at = at;
            }
            call(alert, at, by);
        }
        AlertHandling::Listed { steps } => {
            alert.call_list.clone_from(steps);
            if alert.status != AlertStatus::Acknowledged && alert.muted.is_none() {
                call(alert, at, None);
            }
        }
        AlertHandling::Told { call, delivered } => {
            let matching_call = alert.calls.iter_mut().find(|one| one.number == *call);
            if let Some(matching_call) = matching_call {
                matching_call.outcome =
                    if *delivered { CallOutcome::Delivered } else { CallOutcome::Failed };
            }
        }
    }
}

fn evolve_alert_resolved(state: &mut State, condition: &AlertCondition, at: Timestamp) {
    if let Some(mut alert) = state.alerts.remove(condition) {
        alert.status = AlertStatus::Resolved;
        alert.changed_at = at;
        state.resolved_alerts.push(alert);
        let surplus = state.resolved_alerts.len().saturating_sub(RESOLVED_ALERTS_MAX);
        state.resolved_alerts.drain(..surplus);
    }
}
