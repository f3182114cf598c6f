//! Sample remote monitoring plans, including those of merged records.

use std::collections::BTreeMap;

use schema_types::clinical::ResourceKey;
use schema_types::ids::{AlertId, EncounterId};
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, KeptPlan,
    LimitSign, Link, MonitoringPlan, PatientEvent, PatientState, PersonalLimit, ResultKind, Rhythm,
};
use schema_types::time::Timestamp;

use super::clinical::later_movements;
use super::common::{Named, at, decimal, device, patient, provenance};
use super::patient::alert;

fn resource() -> ResourceKey {
    ResourceKey { resource_type: "CarePlan".to_owned(), id: "home-1".to_owned() }
}

fn expected(what: ResultKind, rhythm: Rhythm) -> ExpectedResult {
    let (from, until) = (at(0), Timestamp::MAX);
    ExpectedResult { what, rhythm, grace_minutes: 120, from, until }
}

fn calendar(unit: CalendarUnit, weekdays: u8, parts: Vec<DayPart>) -> Rhythm {
    Rhythm::Calendar(CalendarRhythm { every: 2, unit, weekdays, parts, count: 1 })
}

fn plan() -> MonitoringPlan {
    let (pressure, weight) = (Measure::SystolicPressure, Measure::BodyWeight);
    let morning = DayPart { from_minute: 240, until_minute: 720 };
    let limit = |sign, value, times| PersonalLimit {
        measure: pressure,
        sign,
        value: decimal(value),
        times,
    };
    MonitoringPlan {
        zone: "Europe/Berlin".to_owned(),
        is_zone_assumed: true,
        expected: vec![
            expected(ResultKind::Measure(pressure), calendar(CalendarUnit::Day, 0, vec![morning])),
            expected(ResultKind::Measure(weight), calendar(CalendarUnit::Week, 1, Vec::new())),
            expected(ResultKind::Measure(weight), calendar(CalendarUnit::Month, 0, Vec::new())),
            expected(
                ResultKind::Code("44261-6".to_owned()),
                Rhythm::Instants(vec![at(60), at(120)]),
            ),
            expected(ResultKind::Measure(Measure::HeartRate), Rhythm::Minutes(240)),
        ],
        limits: vec![
            limit(LimitSign::Above, "160", 2),
            limit(LimitSign::AtLeast, "180", 1),
            limit(LimitSign::Below, "90", 1),
            limit(LimitSign::AtMost, "80.5", 1),
        ],
    }
}

fn kept() -> KeptPlan {
    KeptPlan { plan: plan(), since: at(3), seen: [("44261-6".to_owned(), at(2))].into() }
}

fn alert_about(condition: AlertCondition) -> Alert {
    Alert { id: AlertId::new("a-9"), condition, ..alert() }
}

/// Events for monitoring plans and for the alerts that they raise.
pub(super) fn monitoring_events() -> Vec<Named<PatientEvent>> {
    let stated = |plan| PatientEvent::MonitoringStated { resource: resource(), plan, at: at(5) };
    let received = |plans| PatientEvent::PartsReceived {
        from: patient("NGH.700002"),
        stays: vec![(EncounterId::new("NGH.V1"), later_movements())],
        devices: Some([(device("monitor-12"), at(1))].into()),
        plans,
    };
    let raised = |condition| PatientEvent::AlertRaised { alert: alert_about(condition) };
    vec![
        ("patient-event-parts-received", received(None)),
        ("patient-event-parts-with-plans", received(Some([(resource(), kept())].into()))),
        ("patient-event-monitoring-stated", stated(plan())),
        ("patient-event-monitoring-ended", stated(MonitoringPlan::default())),
        (
            "patient-event-alert-raised-overdue",
            raised(AlertCondition::OverdueResult("systolic-pressure".to_owned())),
        ),
        (
            "patient-event-alert-raised-limit",
            raised(AlertCondition::PersonalLimit(Measure::SystolicPressure)),
        ),
    ]
}

/// A state with the fields that were added for monitoring plans.
pub(super) fn state_of_plans() -> PatientState {
    let link = Link {
        since: at(7),
        provenance: provenance("MRG-1"),
        contributions: BTreeMap::new(),
        stays: BTreeMap::new(),
        devices: BTreeMap::new(),
        plans: [(resource(), kept())].into(),
    };
    PatientState {
        links: [(patient("NGH.700002"), link)].into(),
        plans: [(resource(), kept())].into(),
        ..PatientState::default()
    }
}
