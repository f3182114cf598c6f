//! Sample events for alert notifications and other alert actions.

use schema_types::ids::PrincipalId;
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, AlertHandling, Call, CallOutcome, CallStep, CallWay, Mute, PatientEvent,
};
use schema_types::phi::Phi;

use super::clinical::location;
use super::common::{Named, at, decimal};
use super::patient::alert;

fn phi(text: &str) -> Phi<String> {
    Phi::new(text.to_owned())
}

/// An alert with all response and notification fields set.
fn called_alert() -> Alert {
    let call = |number, by: Option<&str>, outcome| Call {
        number,
        at: at(60),
        whom: "Doctor on call".to_owned(),
        way: CallWay::Pager,
        by: by.map(PrincipalId::new),
        outcome,
    };
    let by = PrincipalId::new("nurse-7");
    let mute = Mute {
        by,
        reason: phi("known, treated"),
        since: at(95),
        until: at(900),
        trigger: decimal("9"),
    };
    Alert {
        acknowledged_at: Some(at(90)),
        answered_at: Some(at(80)),
        raised_in: Some(location("A")),
        muted: Some(mute),
        call_list: steps(),
        calls: vec![
            call(1, None, CallOutcome::Failed),
            call(2, Some("nurse-7"), CallOutcome::Delivered),
            Call { way: CallWay::Screen, ..call(3, None, CallOutcome::Waiting) },
        ],
        ..alert()
    }
}

fn steps() -> Vec<CallStep> {
    let step =
        |after_minutes, whom: &str, way| CallStep { after_minutes, whom: whom.to_owned(), way };
    vec![step(0, "Sister", CallWay::Screen), step(5, "Doctor on call", CallWay::Pager)]
}

/// Events for actions on an open alert other than acknowledging or resolving it.
pub(super) fn handled_events() -> Vec<Named<PatientEvent>> {
    let handled = |by: Option<&str>, how| PatientEvent::AlertHandled {
        condition: AlertCondition::CriticalValue(Measure::Potassium),
        by: by.map(PrincipalId::new),
        at: at(9),
        how,
    };
    let nurse = Some("nurse-7");
    let muted = AlertHandling::Muted {
        until: at(900),
        reason: phi("known, treated"),
        trigger: decimal("6.80"),
    };
    vec![
        ("patient-event-alert-raised-called", PatientEvent::AlertRaised { alert: called_alert() }),
        ("patient-event-alert-muted", handled(nurse, muted)),
        ("patient-event-alert-unmuted", handled(None, AlertHandling::Unmuted)),
        ("patient-event-alert-called", handled(nurse, AlertHandling::Called)),
        ("patient-event-alert-listed", handled(None, AlertHandling::Listed { steps: steps() })),
        (
            "patient-event-alert-told",
            handled(None, AlertHandling::Told { call: 2, delivered: true }),
        ),
    ]
}
