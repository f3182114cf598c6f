//! Tests alert responses other than acknowledging and resolving: muting, which expires or ends
//! early if the value worsens, and manual escalation. Also tests a ward's call list.

use actors_core::{Effect, Entity};
use actors_patient::command::Reply;
use actors_patient::escalation::{NextEscalation, next};
use actors_patient::{Command, Patient};
use schema_types::error_code::ErrorCode;
use schema_types::ids::AlertId;
use schema_types::measure::Measure;
use schema_types::patient::{Alert, AlertStatus, CallOutcome, CallStep, CallWay};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use crate::support::{Outcome, World, minute, patient, value};

const ID: &str = "critical-potassium-1";
const TIMER: &str = "alert/critical-potassium";

fn potassium(world: &mut World, at: i64, text: &str) -> Outcome {
    world.now = minute(at);
    world.observe(&patient("p1"), vec![value(&format!("k{at}"), Measure::Potassium, text, at)])
}

fn raised() -> World {
    let mut world = World::new();
    potassium(&mut world, 0, "6.9");
    world
}

fn alert(world: &World) -> Alert {
    let state = world.state(&patient("p1"));
    state.alerts.values().chain(&state.resolved_alerts).next().unwrap().clone()
}

fn mute(until: Timestamp, reason: &str) -> Command {
    Command::MuteAlert { alert: AlertId::new(ID), until, reason: Phi::new(reason.to_owned()) }
}

fn named(command: fn(AlertId) -> Command) -> Command {
    command(AlertId::new(ID))
}

fn take() -> Command {
    named(|alert| Command::AcknowledgeAlert { alert })
}

fn call() -> Command {
    named(|alert| Command::CallTeam { alert })
}

fn due(outcome: &Outcome) -> Option<Timestamp> {
    outcome.effects.iter().rev().find_map(|effect| match effect {
        Effect::SetTimer { name, due } if name == TIMER => Some(*due),
        _ => None,
    })
}

fn fire(world: &mut World, due: Timestamp) -> Outcome {
    world.now = due;
    world.run(&patient("p1"), Patient::timer_command(TIMER, due).unwrap())
}

#[test]
fn mute_expires_and_escalation_restarts() {
    let mut world = raised();
    fire(&mut world, minute(5));
    let muted = world.run(&patient("p1"), mute(minute(35), "known, treated"));
    assert_eq!(due(&muted), Some(minute(35)));
    let Reply::Alerts(alerts) = &muted.reply else { panic!("alerts") };
    assert_eq!(alerts[0].standing(), "muted");
    assert_eq!(alerts[0].muted.as_ref().unwrap().by.as_str(), "nurse-1");
    assert_eq!(next(&alerts[0]), Some(NextEscalation::Unmuted(minute(35))));

    // The earlier escalation timer may already have been firing.
    assert!(fire(&mut world, minute(10)).events.is_empty());
    let back = fire(&mut world, minute(35));
    assert_eq!(due(&back), Some(minute(40)), "escalation begins anew");
    let alert = alert(&world);
    assert_eq!((alert.status, alert.escalations), (AlertStatus::Active, 0));
    assert_eq!(alert.muted, None);
}

#[test]
fn muted_alert_unmutes_when_much_worse_and_resolves_when_normal() {
    let mut world = raised();
    world.run(&patient("p1"), mute(minute(60), "known"));
    potassium(&mut world, 1, "7.0");
    assert_eq!(alert(&world).standing(), "muted", "a little more is no news");
    let worse = potassium(&mut world, 2, "7.8");
    assert_eq!((alert(&world).standing(), due(&worse)), ("active", Some(minute(7))));

    world.run(&patient("p1"), mute(minute(60), "known"));
    let calm = potassium(&mut world, 3, "4.4");
    assert!(calm.effects.contains(&Effect::CancelTimer { name: TIMER.to_owned() }));
    assert_eq!(alert(&world).standing(), "resolved");
}

#[test]
fn muting_needs_a_reason_and_an_end_within_four_hours() {
    let mut world = raised();
    let long = "x".repeat(201);
    let wrong = [
        (minute(241), "known", "4 hours"),
        (minute(0), "known", "in the future"),
        (minute(30), "  ", "reason"),
        (minute(30), long.as_str(), "reason"),
    ];
    for (until, reason, word) in wrong {
        let refused = world.refused(&patient("p1"), mute(until, reason));
        assert_eq!(refused.code, ErrorCode::BadRequest);
        assert!(refused.reason.contains(word), "{}", refused.reason);
    }
    world.run(&patient("p1"), mute(minute(240), "known"));
    world.run(&patient("p1"), mute(minute(20), "rather less"));
    let unmute = named(|alert| Command::UnmuteAlert { alert });
    let back = world.run(&patient("p1"), unmute.clone());
    assert_eq!(due(&back), Some(minute(5)));
    assert_eq!(world.refused(&patient("p1"), unmute).code, ErrorCode::PatientAlert);
}

#[test]
fn second_acknowledgement_reports_who_acknowledged_first() {
    let mut world = raised();
    world.run(&patient("p1"), take());
    let refused = world.refused(&patient("p1"), take());
    assert!(refused.reason.starts_with("nurse-1 acknowledged it at 20"), "{}", refused.reason);
    assert!(refused.reason.ends_with(" UTC"), "{}", refused.reason);
    world.run(&patient("p1"), mute(minute(30), "known"));
    world.run(&patient("p1"), take());
    assert_eq!(alert(&world).standing(), "acknowledged", "a muted one can be taken");
}

#[test]
fn manual_escalation_is_never_rejected() {
    let mut world = raised();
    let called = world.run(&patient("p1"), call());
    assert_eq!(due(&called), Some(minute(5)));
    let first = alert(&world);
    assert_eq!((first.status, first.escalations), (AlertStatus::Escalated, 1));
    assert_eq!(first.calls[0].by.as_ref().unwrap().as_str(), "nurse-1");

    world.run(&patient("p1"), mute(minute(30), "known"));
    world.run(&patient("p1"), call());
    assert_eq!(alert(&world).standing(), "escalated", "calling the team unmutes the alert");

    world.run(&patient("p1"), take());
    let called = world.run(&patient("p1"), call());
    assert_eq!(due(&called), None, "an acknowledged alert keeps its owner");
    let alert = alert(&world);
    assert_eq!((alert.standing(), alert.calls.len()), ("acknowledged", 3));
}

fn listed(world: &mut World) -> Outcome {
    let step = |after_minutes, whom: &str, way| {
        let whom = whom.to_owned();
        CallStep { after_minutes, whom, way }
    };
    let steps = vec![
        step(0, "Sister", CallWay::Screen),
        step(2, "Doctor on call", CallWay::Pager),
        step(12, "Emergency team", CallWay::Pager),
    ];
    world.run(&patient("p1"), Command::ListCalls { alert: AlertId::new(ID), steps })
}

#[test]
fn call_list_determines_who_is_called_and_when() {
    let mut world = raised();
    assert_eq!(due(&listed(&mut world)), Some(minute(2)));
    assert_eq!(alert(&world).calls[0].whom, "Sister");
    assert!(listed(&mut world).events.is_empty(), "it has one");
    assert_eq!(due(&fire(&mut world, minute(2))), Some(minute(12)));
    assert_eq!(due(&fire(&mut world, minute(12))), None);
    assert!(fire(&mut world, minute(40)).events.is_empty(), "the call list is exhausted");
    let paged = alert(&world);
    let whom: Vec<&str> = paged.calls.iter().map(|call| call.whom.as_str()).collect();
    assert_eq!(whom, ["Sister", "Doctor on call", "Emergency team"]);
    assert_eq!(next(&paged), None);

    let note = |delivered| {
        let alert = AlertId::new(ID);
        Command::NoteCall { alert, call: 2, delivered }
    };
    assert_eq!(world.run(&patient("p1"), note(true)).events.len(), 1);
    assert!(
        world.run(&patient("p1"), note(false)).events.is_empty(),
        "only the first outcome is recorded"
    );
    let outcomes: Vec<CallOutcome> = alert(&world).calls.iter().map(|call| call.outcome).collect();
    assert_eq!(
        outcomes,
        [CallOutcome::Delivered, CallOutcome::Delivered, CallOutcome::Waiting],
        "the last one is still on its way"
    );
}
