//! User responses to an open alert: acknowledging it, resolving it, muting it for a period, or
//! escalating it immediately. The first response counts in the ward's daily alert statistics.

use actors_core::{Effect, LoadCount};
use schema_types::Decimal;
use schema_types::error_code::ErrorCode;
use schema_types::ids::AlertId;
use schema_types::patient::{Alert, AlertCondition, AlertHandling, AlertStatus, Call, CallStep};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::alerts::{set_next_timer, set_timer_at};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult};
use crate::command::Command;
use crate::escalation::is_waiting;
use crate::event::Event;
use crate::limits::{MUTE_MICROS_MAX, REASON_CHARACTERS_MAX, TIMELY_RESPONSE_MICROS};
use crate::person::minute_text;
use crate::state::timer_name;
use crate::view::Timeline;

/// Decides a user's response to an alert.
pub(super) fn decide_alert_response(
    draft: &mut PendingDecision<'_>,
    command: Command,
) -> DecideResult {
    match command {
        Command::AcknowledgeAlert { alert } => decide_acknowledge(draft, &alert),
        Command::ResolveAlert { alert } => decide_resolve(draft, &alert),
        Command::MuteAlert { alert, until, reason } => decide_mute(draft, &alert, until, reason),
        Command::UnmuteAlert { alert } => decide_unmute(draft, &alert),
        Command::CallTeam { alert } => decide_call(draft, &alert),
        Command::ApplyAdt(_)
        | Command::Merge { .. }
        | Command::Unmerge { .. }
        | Command::RecordObservations(_)
        | Command::StoreResources { .. }
        | Command::ReportWithResources { .. }
        | Command::ListCalls { .. }
        | Command::NoteCall { .. }
        | Command::Notice(_)
        | Command::Timer(_)
        | Command::Read(_)
        | Command::Correct(_)
        | Command::Erase
        | Command::TellApart { .. } => Err(CommandError::invalid(
            ErrorCode::BadRequest,
            "the command is not a response to an alert",
        )),
    }
}

fn open_alert(draft: &PendingDecision<'_>, id: &AlertId) -> DecideResult<Alert> {
    let found = draft.base.alerts.values().find(|alert| alert.id == *id);
    found
        .cloned()
        .ok_or(CommandError::invalid(ErrorCode::PatientAlert, "there is no such open alert"))
}

/// Counts an alert as answered in its ward's statistics, if this is the first response and it is in
/// time.
fn count_response(draft: &mut PendingDecision<'_>, alert: &Alert) {
    let waited = draft.context.now.micros_since(alert.raised_at);
    if alert.answered_at.is_none() && waited <= TIMELY_RESPONSE_MICROS {
        draft.count(alert, LoadCount::Answered);
    }
}

/// Builds the rejection for a second acknowledgement, naming the user who acknowledged the alert
/// first. The console matches on the wording of this message.
fn already_acknowledged(alert: &Alert) -> CommandError {
    let since = alert.acknowledged_at.unwrap_or(alert.changed_at);
    let by = alert.acknowledged_by.as_ref().map_or("another user", |by| by.as_str());
    let reason = format!("{by} acknowledged it at {}", minute_text(since));
    CommandError::with_detail(ErrorCode::PatientAlert, reason)
}

fn decide_acknowledge(draft: &mut PendingDecision<'_>, id: &AlertId) -> DecideResult {
    let alert = open_alert(draft, id)?;
    if alert.status == AlertStatus::Acknowledged && !alert.is_muted() {
        return Err(already_acknowledged(&alert));
    }
    count_response(draft, &alert);
    draft.push_effect(Effect::CancelTimer { name: timer_name(&alert.condition) });
    let by = draft.context.principal.clone();
    let at = draft.context.now;
    draft.emit(Event::AlertAcknowledged { condition: alert.condition, by, at });
    Ok(())
}

fn decide_resolve(draft: &mut PendingDecision<'_>, id: &AlertId) -> DecideResult {
    let alert = open_alert(draft, id)?;
    count_response(draft, &alert);
    let (condition, at) = (alert.condition, draft.context.now);
    draft.push_effect(Effect::CancelTimer { name: timer_name(&condition) });
    draft.emit(Event::AlertResolved { condition, at });
    Ok(())
}

fn emit_handled(draft: &mut PendingDecision<'_>, alert: &Alert, how: AlertHandling) {
    let (by, at) = (Some(draft.context.principal.clone()), draft.context.now);
    draft.emit(Event::AlertHandled { condition: alert.condition.clone(), by, at, how });
}

/// Returns the current value or score for an alert's condition.
fn latest_trigger_value(draft: &PendingDecision<'_>, alert: &Alert) -> Decimal {
    let newest = match &alert.condition {
        AlertCondition::Score(model) => draft.scores().get(model).map(|result| result.minimum),
        AlertCondition::CriticalValue(measure) | AlertCondition::PersonalLimit(measure) => {
            let view = draft.view(Timeline::Present);
            view.newest_value(*measure, Timestamp::MAX).map(|value| value.value)
        }
        AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_) => None,
    };
    newest.unwrap_or(alert.trigger)
}

/// Mutes an alert, so that no one is paged before `until`. Muting a muted alert changes the end
/// time.
fn decide_mute(
    draft: &mut PendingDecision<'_>,
    id: &AlertId,
    until: Timestamp,
    reason: Phi<String>,
) -> DecideResult {
    let wrong = |reason| Err(CommandError::invalid(ErrorCode::BadRequest, reason));
    let alert = open_alert(draft, id)?;
    let text = reason.expose().trim();
    if text.is_empty() || text.chars().count() > REASON_CHARACTERS_MAX {
        return wrong("the reason for muting must be 1 to 200 characters long");
    }
    let lasts = until.micros_since(draft.context.now);
    if lasts <= 0 {
        return wrong("until must be in the future");
    }
    if lasts > MUTE_MICROS_MAX {
        return wrong("an alert can be muted for at most 4 hours");
    }
    let reason = Phi::new(text.to_owned());
    let trigger = latest_trigger_value(draft, &alert);
    count_response(draft, &alert);
    emit_handled(draft, &alert, AlertHandling::Muted { until, reason, trigger });
    if draft.merged_into().is_none() {
        set_timer_at(draft, &alert.condition, until);
    }
    Ok(())
}

/// Unmutes an alert, so that it awaits acknowledgement again.
fn decide_unmute(draft: &mut PendingDecision<'_>, id: &AlertId) -> DecideResult {
    let alert = open_alert(draft, id)?;
    if !alert.is_muted() {
        return Err(CommandError::invalid(ErrorCode::PatientAlert, "the alert is not muted"));
    }
    emit_handled(draft, &alert, AlertHandling::Unmuted);
    set_next_timer(draft, &alert.condition);
    Ok(())
}

/// Escalates an alert on request. A muted alert is unmuted, and an acknowledged alert remains
/// acknowledged by the same user.
fn decide_call(draft: &mut PendingDecision<'_>, id: &AlertId) -> DecideResult {
    let alert = open_alert(draft, id)?;
    if draft.merged_into().is_some() {
        let reason = "the record was merged into another record, which now has the alert";
        return Err(CommandError::invalid(ErrorCode::PatientAlert, reason));
    }
    emit_handled(draft, &alert, AlertHandling::Called);
    set_next_timer(draft, &alert.condition);
    Ok(())
}

/// Assigns the ward's call list to a newly raised alert, which uses that list until it is resolved.
/// Does nothing if the alert is resolved or already has a list.
pub(super) fn decide_list_calls(
    draft: &mut PendingDecision<'_>,
    id: &AlertId,
    steps: Vec<CallStep>,
) {
    let Ok(alert) = open_alert(draft, id) else { return };
    if !alert.call_list.is_empty() || steps.is_empty() || draft.merged_into().is_some() {
        return;
    }
    let (condition, at) = (alert.condition, draft.context.now);
    let how = AlertHandling::Listed { steps };
    draft.emit(Event::AlertHandled { condition: condition.clone(), by: None, at, how });
    set_next_timer(draft, &condition);
}

/// Records the outcome of a call to the paging system. The outcome may be reported repeatedly; only
/// the first report is recorded.
pub(super) fn decide_call_outcome(
    draft: &mut PendingDecision<'_>,
    id: &AlertId,
    call: u32,
    delivered: bool,
) {
    let Ok(alert) = open_alert(draft, id) else { return };
    let is_pending_call = |one: &Call| one.number == call && is_waiting(one);
    if alert.calls.iter().any(is_pending_call) {
        let (condition, at) = (alert.condition, draft.context.now);
        let how = AlertHandling::Told { call, delivered };
        draft.emit(Event::AlertHandled { condition, by: None, at, how });
    }
}
