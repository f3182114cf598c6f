//! What people do with an open alert: take it, end it, mute it for a while, call the next step of
//! its escalation at once. Whatever they do is an answer, of which the first one counts for the
//! load of the ward.

use actors_core::{Effect, LoadCount};
use schema_types::Decimal;
use schema_types::error_code::ErrorCode;
use schema_types::ids::AlertId;
use schema_types::patient::{Alert, AlertCondition, AlertHandling, AlertStatus, Call, CallStep};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::alerts::{set_next_timer, set_timer_at};
use super::draft::Draft;
use super::{Decided, Refusal};
use crate::calling::is_waiting;
use crate::command::Command;
use crate::event::Event;
use crate::limits::{ANSWER_MICROS, MUTE_MICROS_MAX, REASON_CHARACTERS_MAX};
use crate::person::minute_text;
use crate::state::timer_name;
use crate::view::Timeline;

/// Decides what somebody wants done with an alert.
pub(super) fn decide_answer(draft: &mut Draft<'_>, command: Command) -> Decided {
    match command {
        Command::AcknowledgeAlert { alert } => decide_acknowledge(draft, &alert),
        Command::ResolveAlert { alert } => decide_resolve(draft, &alert),
        Command::MuteAlert { alert, until, reason } => decide_mute(draft, &alert, (until, reason)),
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
        | Command::TellApart { .. } => {
            Err(Refusal::wrong(ErrorCode::BadRequest, "that is no answer to an alert"))
        }
    }
}

fn open_alert(draft: &Draft<'_>, id: &AlertId) -> Decided<Alert> {
    let found = draft.base.alerts.values().find(|alert| alert.id == *id);
    found.cloned().ok_or(Refusal::wrong(ErrorCode::PatientAlert, "there is no such open alert"))
}

/// The first answer to an alert counts for the load of its ward, if it comes in time.
fn note_answer(draft: &mut Draft<'_>, alert: &Alert) {
    let waited = draft.context.now.micros_since(alert.raised_at);
    if alert.answered_at.is_none() && waited <= ANSWER_MICROS {
        draft.count(alert, LoadCount::Answered);
    }
}

/// Who has the alert, for those who come second.
fn taken(alert: &Alert) -> Refusal {
    let since = alert.acknowledged_at.unwrap_or(alert.changed_at);
    let by = alert.acknowledged_by.as_ref().map_or("somebody", |by| by.as_str());
    let reason = format!("{by} has it since {}", minute_text(since));
    Refusal::told(ErrorCode::PatientAlert, reason)
}

fn decide_acknowledge(draft: &mut Draft<'_>, id: &AlertId) -> Decided {
    let alert = open_alert(draft, id)?;
    if alert.status == AlertStatus::Acknowledged && !alert.is_muted() {
        return Err(taken(&alert));
    }
    note_answer(draft, &alert);
    draft.push_effect(Effect::CancelTimer { name: timer_name(&alert.condition) });
    let by = draft.context.principal.clone();
    let at = draft.context.now;
    draft.emit(Event::AlertAcknowledged { condition: alert.condition, by, at });
    Ok(())
}

fn decide_resolve(draft: &mut Draft<'_>, id: &AlertId) -> Decided {
    let alert = open_alert(draft, id)?;
    note_answer(draft, &alert);
    let (condition, at) = (alert.condition, draft.context.now);
    draft.push_effect(Effect::CancelTimer { name: timer_name(&condition) });
    draft.emit(Event::AlertResolved { condition, at });
    Ok(())
}

fn emit_handled(draft: &mut Draft<'_>, alert: &Alert, how: AlertHandling) {
    let (by, at) = (Some(draft.context.principal.clone()), draft.context.now);
    draft.emit(Event::AlertHandled { condition: alert.condition.clone(), by, at, how });
}

/// The number that the condition of an alert has by now.
fn newest_number(draft: &Draft<'_>, alert: &Alert) -> Decimal {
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

/// Nobody is called until then. Muting a muted alert moves its end.
fn decide_mute(
    draft: &mut Draft<'_>,
    id: &AlertId,
    (until, reason): (Timestamp, Phi<String>),
) -> Decided {
    let wrong = |reason| Err(Refusal::wrong(ErrorCode::BadRequest, reason));
    let alert = open_alert(draft, id)?;
    let text = reason.expose().trim();
    if text.is_empty() || text.chars().count() > REASON_CHARACTERS_MAX {
        return wrong("an alert is muted for a reason of 1 to 200 characters");
    }
    let lasts = until.micros_since(draft.context.now);
    if lasts <= 0 {
        return wrong("until must lie ahead");
    }
    if lasts > MUTE_MICROS_MAX {
        return wrong("an alert is muted for 4 hours at most");
    }
    let reason = Phi::new(text.to_owned());
    let trigger = newest_number(draft, &alert);
    note_answer(draft, &alert);
    emit_handled(draft, &alert, AlertHandling::Muted { until, reason, trigger });
    if draft.merged_into().is_none() {
        set_timer_at(draft, &alert.condition, until);
    }
    Ok(())
}

/// It waits for an answer again.
fn decide_unmute(draft: &mut Draft<'_>, id: &AlertId) -> Decided {
    let alert = open_alert(draft, id)?;
    if !alert.is_muted() {
        return Err(Refusal::wrong(ErrorCode::PatientAlert, "the alert is not muted"));
    }
    emit_handled(draft, &alert, AlertHandling::Unmuted);
    set_next_timer(draft, &alert.condition);
    Ok(())
}

/// Whoever wants help gets it: a muted alert is muted no longer, and one that somebody has stays
/// theirs.
fn decide_call(draft: &mut Draft<'_>, id: &AlertId) -> Decided {
    let alert = open_alert(draft, id)?;
    if draft.merged_into().is_some() {
        let reason = "the record was retired into another, which has the alert";
        return Err(Refusal::wrong(ErrorCode::PatientAlert, reason));
    }
    emit_handled(draft, &alert, AlertHandling::Called);
    set_next_timer(draft, &alert.condition);
    Ok(())
}

/// The call list that a ward has when an alert is raised holds for it to its end. One that is over,
/// or has a list, needs none.
pub(super) fn decide_list_calls(draft: &mut Draft<'_>, id: &AlertId, steps: Vec<CallStep>) {
    let Ok(alert) = open_alert(draft, id) else { return };
    if !alert.call_list.is_empty() || steps.is_empty() || draft.merged_into().is_some() {
        return;
    }
    let (condition, at) = (alert.condition, draft.context.now);
    let how = AlertHandling::Listed { steps };
    draft.emit(Event::AlertHandled { condition: condition.clone(), by: None, at, how });
    set_next_timer(draft, &condition);
}

/// Whoever told the paging system may do so again and again; only the first word counts.
pub(super) fn decide_note_call(
    draft: &mut Draft<'_>,
    id: &AlertId,
    (call, delivered): (u32, bool),
) {
    let Ok(alert) = open_alert(draft, id) else { return };
    let is_told = |one: &Call| one.number == call && is_waiting(one);
    if alert.calls.iter().any(is_told) {
        let (condition, at) = (alert.condition, draft.context.now);
        let how = AlertHandling::Told { call, delivered };
        draft.emit(Event::AlertHandled { condition, by: None, at, how });
    }
}
