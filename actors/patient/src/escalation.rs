//! Alert escalation: who is called about an open alert, and when. It follows the ward's call list
//! if there is one, and otherwise the timeout for the alert's severity. The results depend only on
//! the alert's current state.

use actors_risk::{CRITICAL_LIMITS, CriticalBound, CriticalLimit};
use schema_types::Decimal;
use schema_types::ids::PrincipalId;
use schema_types::patient::{
    Alert, AlertCondition, AlertStatus, Call, CallOutcome, CallStep, CallWay, Severity,
};
use schema_types::score::ScoreModel;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};

use crate::limits::{
    CALLS_MAX, ESCALATIONS_MAX, WARNING_DELAY_FACTOR, WORSE_POINTS, escalation_micros,
};

/// The next action for an unacknowledged alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextEscalation<'a> {
    /// The mute expires and the alert awaits acknowledgement again.
    Unmuted(Timestamp),
    /// A page is sent to the recipient of the given call list step or, if there is no step, to the
    /// users who monitor alerts.
    Call(Timestamp, Option<&'a CallStep>),
}

/// Returns the next action, assuming that no user responds to the alert.
#[must_use]
pub fn next(alert: &Alert) -> Option<NextEscalation<'_>> {
    if let Some(mute) = alert.muted.as_ref().filter(|_| alert.is_muted()) {
        return Some(NextEscalation::Unmuted(mute.until));
    }
    let waits = match alert.status {
        AlertStatus::Active | AlertStatus::Escalated => true,
        AlertStatus::Acknowledged | AlertStatus::Resolved => false,
    };
    if !waits || is_escalation_exhausted(alert, alert.escalations) {
        return None;
    }
    let patience = escalation_timeout(alert, alert.severity, alert.escalations)?;
    let step = alert.call_list.get(step_index(alert.escalations.saturating_add(1)));
    Some(NextEscalation::Call(alert.changed_at.plus_micros(patience), step))
}

/// Returns whether there is no one left to call after the given number of escalations.
pub(crate) fn is_escalation_exhausted(alert: &Alert, escalations: u32) -> bool {
    if alert.call_list.is_empty() {
        return escalations >= ESCALATIONS_MAX;
    }
    step_index(escalations).saturating_add(1) >= alert.call_list.len()
}

/// Returns how long an alert waits for a response after the given number of escalations, in
/// microseconds, or `None` if there is no one left to call.
pub(crate) fn escalation_timeout(
    alert: &Alert,
    severity: Severity,
    escalations: u32,
) -> Option<i64> {
    if alert.call_list.is_empty() {
        return Some(escalation_micros(severity));
    }
    let this = alert.call_list.get(step_index(escalations))?;
    let next = alert.call_list.get(step_index(escalations).saturating_add(1))?;
    let minutes = i64::from(next.after_minutes.saturating_sub(this.after_minutes));
    let pace = match severity {
        Severity::Warning => WARNING_DELAY_FACTOR,
        Severity::Critical => 1,
    };
    Some(minutes * MICROS_PER_MINUTE * pace)
}

fn step_index(escalations: u32) -> usize {
    usize::try_from(escalations).unwrap_or(usize::MAX)
}

/// Records a call to the recipient of the current escalation step.
pub(crate) fn call(alert: &mut Alert, at: Timestamp, by: Option<&PrincipalId>) {
    let last = alert.call_list.len().saturating_sub(1);
    let step = alert.call_list.get(step_index(alert.escalations).min(last));
    let (whom, way) =
        step.map_or((String::new(), CallWay::Screen), |step| (step.whom.clone(), step.way));
    let outcome = match way {
        CallWay::Screen => CallOutcome::Delivered,
        CallWay::Pager => CallOutcome::Waiting,
    };
    let number = alert.calls.last().map_or(0, |call| call.number).saturating_add(1);
    alert.calls.push(Call { number, at, whom, way, by: by.cloned(), outcome });
    let surplus = alert.calls.len().saturating_sub(CALLS_MAX);
    alert.calls.drain(..surplus);
}

/// Returns whether a call has yet to be delivered to the paging system.
#[must_use]
pub fn is_waiting(call: &Call) -> bool {
    call.outcome == CallOutcome::Waiting
}

/// Returns whether a value is so much worse than when the alert was muted that staff must be
/// notified. A margin is needed because vital signs fluctuate constantly.
pub(crate) fn is_much_worse(condition: &AlertCondition, now: Decimal, then: Decimal) -> bool {
    let by = |percent: i64| then * Decimal::new(percent, 2);
    match condition {
        AlertCondition::Score(ScoreModel::ShockIndex) => now >= by(110),
        AlertCondition::Score(_) => now >= then + Decimal::from(WORSE_POINTS),
        AlertCondition::CriticalValue(measure) => {
            let is_low = |limit: &CriticalLimit| match limit.bound {
                CriticalBound::BelowTenths(bound) => now < Decimal::new(bound, 1),
                CriticalBound::AboveTenths(_) => false,
            };
            let mut limits = CRITICAL_LIMITS.iter().filter(|limit| limit.measure == *measure);
            if limits.any(is_low) { now <= by(90) } else { now >= by(110) }
        }
        // Check both directions, because the value may have crossed either a lower or an upper
        // personal limit. A value between the limits would not have triggered the alert.
        AlertCondition::PersonalLimit(_) => now >= by(110) || now <= by(90),
        AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_) => false,
    }
}
