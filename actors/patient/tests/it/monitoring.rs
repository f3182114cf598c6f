//! PAT-12: an overdue home monitoring result raises one alert until it arrives, personal limits
//! raise alerts too, and no results are expected while the patient is in hospital.

use actors_core::{Effect, Entity};
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::limits::PLANS_MAX;
use actors_patient::resource_write::ResourceWrite;
use actors_patient::{Command, Patient};
use schema_types::clinical::{Observation, ObservationValue, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{AlertId, EntityId, MessageDigest};
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, LimitSign,
    MonitoringPlan, PersonalLimit, ResultKind, Rhythm, Severity,
};
use schema_types::time::Timestamp;

use crate::support::{Outcome, World, adt, key, minute, patient, provenance, report, value};

const HOUR: i64 = 60;
const DAY: i64 = 24 * HOUR;
const SYSTOLIC: Measure = Measure::SystolicPressure;

/// Converts a day and hour of March 2026 to test minutes. The month starts on a Sunday, and the
/// plans start on Monday the 2nd.
fn on(day: i64, hour: i64) -> i64 {
    (day - 2) * DAY + hour * HOUR
}

fn expected(what: ResultKind, weekdays: u8, parts: &[(u16, u16)]) -> ExpectedResult {
    let part = |&(from_minute, until_minute): &(u16, u16)| DayPart { from_minute, until_minute };
    let calendar = CalendarRhythm {
        every: 1,
        unit: CalendarUnit::Day,
        weekdays,
        parts: parts.iter().map(part).collect(),
        count: 1,
    };
    ExpectedResult {
        what,
        rhythm: Rhythm::Calendar(calendar),
        grace_minutes: 120,
        from: Timestamp::MIN,
        until: Timestamp::MAX,
    }
}

/// Returns a plan that expects a blood pressure every morning by 12:00.
fn mornings() -> MonitoringPlan {
    MonitoringPlan {
        zone: "UTC".to_owned(),
        is_zone_assumed: true,
        expected: vec![expected(ResultKind::Measure(SYSTOLIC), 0, &[(4 * 60, 12 * 60)])],
        limits: Vec::new(),
    }
}

fn limit(sign: LimitSign, value: i64, times: u8) -> PersonalLimit {
    PersonalLimit { measure: SYSTOLIC, sign, value: value.into(), times }
}

fn overdue(measure: Measure) -> AlertCondition {
    AlertCondition::OverdueResult(measure.label().to_owned())
}

/// A test patient whose monitoring timer fires when it is due.
struct Home {
    world: World,
    id: EntityId,
    due: Option<Timestamp>,
}

impl Home {
    fn new() -> Self {
        let mut world = World::new();
        world.now = minute(0);
        Self { world, id: patient("p1"), due: None }
    }

    fn with(plan: MonitoringPlan) -> Self {
        let mut home = Self::new();
        home.state(&key("CarePlan", "c1"), plan);
        home
    }

    fn run(&mut self, command: Command) -> Outcome {
        let outcome = self.world.run(&self.id, command);
        for effect in &outcome.effects {
            match effect {
                Effect::SetTimer { name, due } if name == "monitoring" => self.due = Some(*due),
                Effect::CancelTimer { name } if name == "monitoring" => self.due = None,
                _ => {}
            }
        }
        outcome
    }

    fn state(&mut self, resource: &ResourceKey, plan: MonitoringPlan) {
        let body = format!("{plan:?}").into_bytes();
        let digest = MessageDigest::of(&body);
        let facts = ResourceFacts { digest, ..ResourceFacts::default() };
        let mut write = ResourceWrite::new(resource.clone(), WriteMode::Update, body, facts);
        write.plan = plan;
        self.run(Command::StoreResources { operation: "fhir-update".into(), writes: vec![write] });
    }

    /// Advances time to the given minute, firing the timer whenever it is due.
    fn until(&mut self, minutes: i64) {
        while let Some(due) = self.due.filter(|due| *due <= minute(minutes)) {
            self.world.now = due;
            self.run(Patient::timer_command("monitoring", due).unwrap());
            assert!(self.due.is_none_or(|next| next > due), "the timer moves on");
        }
        self.world.now = minute(minutes);
    }

    /// Measures and reports a blood pressure at the given minute.
    fn measure(&mut self, text: &str, minutes: i64) {
        self.until(minutes);
        let id = format!("bp-{minutes}");
        self.run(report(vec![value(&id, SYSTOLIC, text, minutes)]));
    }

    fn alert(&self, condition: &AlertCondition) -> Option<Alert> {
        self.world.state(&self.id).alerts.get(condition).cloned()
    }

    fn is_missing(&self) -> bool {
        self.alert(&overdue(SYSTOLIC)).is_some()
    }
}

#[test]
fn a_missing_result_raises_one_alert_until_it_comes() {
    let mut home = Home::with(mornings());
    home.measure("130", on(2, 8));
    home.until(on(3, 13));
    assert!(!home.is_missing(), "there is time until 14 o'clock");
    home.until(on(3, 14));
    let alert = home.alert(&overdue(SYSTOLIC)).unwrap();
    assert_eq!(alert.id.as_str(), "overdue-systolic-pressure-1");
    assert_eq!((alert.severity, alert.observed_at), (Severity::Warning, minute(on(3, 4))));
    home.until(on(5, 15));
    let still = home.alert(&overdue(SYSTOLIC)).unwrap();
    assert_eq!((still.id, still.suppressed), (alert.id, 2), "counted, not paged again");
    home.measure("128", on(5, 18));
    assert!(!home.is_missing());
    home.measure("131", on(6, 7));
    home.until(on(6, 23));
    assert!(!home.is_missing());
}

#[test]
fn timely_measurement_that_arrives_late_resolves_the_alert() {
    let mut home = Home::with(mornings());
    home.until(on(2, 14));
    assert!(home.is_missing());
    home.run(report(vec![value("of-yesterday", SYSTOLIC, "120", on(1, 8))]));
    assert!(home.is_missing(), "yesterday's value is not the overdue one");
    home.run(report(vec![value("of-this-morning", SYSTOLIC, "120", on(2, 9))]));
    assert!(!home.is_missing());
}

#[test]
fn nothing_is_expected_in_a_hospital() {
    let mut home = Home::with(mornings());
    home.until(on(2, 14));
    assert!(home.is_missing());
    home.until(on(2, 16));
    home.run(adt(&format!("admit@{}>W1", on(2, 16)), "m1"));
    assert!(!home.is_missing(), "the nurses measure");
    home.until(on(5, 10));
    assert!(!home.is_missing());
    home.run(adt(&format!("discharge@{}", on(5, 10)), "m2"));
    home.until(on(5, 20));
    assert!(!home.is_missing(), "this morning was in the hospital");
    home.until(on(6, 14));
    assert!(home.is_missing());
}

#[test]
fn an_ended_plan_expects_nothing() {
    let mut home = Home::with(mornings());
    home.until(on(2, 14));
    assert!(home.is_missing());
    home.state(&key("CarePlan", "c1"), MonitoringPlan::default());
    assert!(!home.is_missing());
    assert_eq!(home.due, None);
    assert!(home.world.state(&home.id).plans.is_empty());
    let late = Patient::timer_command("monitoring", minute(on(3, 14))).unwrap();
    home.until(on(3, 14));
    assert!(home.run(late).events.is_empty(), "a timer that was removed while it fired");
}

#[test]
fn unrelated_plan_edit_does_not_restart_the_schedule() {
    let mut home = Home::with(mornings());
    home.until(on(2, 13));
    let mut plan = mornings();
    plan.limits.push(limit(LimitSign::Above, 160, 1));
    home.state(&key("CarePlan", "c1"), plan);
    home.until(on(2, 14));
    assert!(home.is_missing());
}

#[test]
fn patients_own_zone_overrides_an_assumed_zone() {
    let mut home = Home::with(mornings());
    let zone = "America/New_York".to_owned();
    home.state(&key("Patient", "p1"), MonitoringPlan { zone, ..MonitoringPlan::default() });
    assert_eq!(home.due, Some(minute(on(2, 19))), "noon and two hours");
    home.until(on(2, 18));
    assert!(!home.is_missing());
    home.until(on(2, 19));
    assert!(home.is_missing());
}

#[test]
fn weights_on_mondays_and_scores_by_their_code() {
    let mut plan = mornings();
    let phq9 = ResultKind::Code("44261-6".to_owned());
    plan.expected = vec![
        expected(ResultKind::Measure(Measure::BodyWeight), 1, &[]),
        expected(phq9.clone(), 0b1_0000, &[]),
    ];
    let mut home = Home::with(plan);
    home.run(report(vec![value("w1", Measure::BodyWeight, "80", on(2, 0))]));
    let code = AlertCondition::OverdueResult("44261-6".to_owned());
    let score = |minutes| {
        let mut score: Observation =
            value(&format!("q{minutes}"), Measure::BodyWeight, "1", minutes);
        (score.measured, score.code.code) = (None, "44261-6".to_owned());
        score.value = ObservationValue::Absent(String::new());
        score
    };
    home.until(on(6, 9));
    home.run(report(vec![score(on(6, 9))]));
    home.until(on(10, 1));
    assert!(home.alert(&overdue(Measure::BodyWeight)).is_none());
    home.until(on(10, 2));
    assert!(home.alert(&overdue(Measure::BodyWeight)).is_some(), "the second Monday is over");
    assert!(home.alert(&code).is_none());
    home.until(on(14, 3));
    assert!(home.alert(&code).is_some());
    home.run(report(vec![score(on(14, 3))]));
    assert!(home.alert(&code).is_none());
}

#[test]
fn one_of_three_expected_results_is_not_enough() {
    let mut plan = mornings();
    plan.expected = vec![expected(ResultKind::Measure(SYSTOLIC), 0, &[])];
    let Rhythm::Calendar(calendar) = &mut plan.expected[0].rhythm else { panic!("a calendar") };
    calendar.count = 3;
    let mut home = Home::with(plan);
    for hour in [7, 12, 19] {
        home.measure("130", on(2, hour));
    }
    home.measure("130", on(3, 8));
    assert!(!home.is_missing());
    home.until(on(4, 2));
    assert!(home.is_missing());
    home.measure("130", on(4, 7));
    assert!(home.is_missing());
    home.measure("130", on(4, 12));
    assert!(!home.is_missing());
}

#[test]
fn personal_limit_alerts_after_the_specified_number_of_crossings() {
    let mut plan = mornings();
    plan.expected.clear();
    plan.limits = vec![limit(LimitSign::Above, 160, 2), limit(LimitSign::Below, 100, 1)];
    let mut home = Home::with(plan);
    let condition = AlertCondition::PersonalLimit(SYSTOLIC);
    let raised = |home: &Home| home.alert(&condition).map(|alert| alert.trigger.to_string());
    home.measure("170", on(2, 8));
    home.measure("150", on(2, 9));
    home.measure("161", on(3, 8));
    assert_eq!(raised(&home), None, "not twice in a row");
    home.measure("165", on(4, 8));
    assert_eq!(raised(&home).as_deref(), Some("165"));
    let id = home.alert(&condition).unwrap().id;
    assert_eq!(id.as_str(), "limit-systolic-pressure-1");
    home.run(Command::AcknowledgeAlert { alert: AlertId::new(id.as_str()) });
    home.measure("160", on(5, 8));
    assert_eq!(raised(&home), None, "the limit itself is within");
    home.measure("99", on(6, 8));
    assert_eq!(raised(&home).as_deref(), Some("99"));
    home.until(on(6, 9));
    home.run(adt(&format!("admit@{}>W1", on(6, 9)), "m1"));
    assert_eq!(raised(&home), None);
}

#[test]
fn survivor_continues_the_plan_of_a_retired_record() {
    let (mut world, a, b) = (World::new(), patient("a"), patient("b"));
    let mut write = ResourceWrite::new(
        key("CarePlan", "c1"),
        WriteMode::Create,
        b"{}".to_vec(),
        Default::default(),
    );
    write.plan = mornings();
    world.run(&b, Command::StoreResources { operation: "fhir-create".into(), writes: vec![write] });
    let merge =
        Command::Merge { retired: b.clone(), at: minute(5), provenance: provenance("adt-a40") };
    world.run(&a, merge);
    assert_eq!(world.state(&a).links[&b].plans.len(), 1);
    world.now = minute(on(2, 14));
    let timer = Patient::timer_command("monitoring", world.now).unwrap();
    assert!(world.run(&b, timer.clone()).events.is_empty(), "PAT-7");
    world.run(&a, timer);
    assert!(world.state(&a).alerts.contains_key(&overdue(SYSTOLIC)));
    world.run(&a, Command::Unmerge { retired: b.clone(), at: world.now });
    assert!(world.state(&a).alerts.is_empty());
    assert!(world.state(&a).links.is_empty());
}

#[test]
fn plans_are_bounded() {
    let mut home = Home::new();
    for number in 0..PLANS_MAX {
        home.state(&key("CarePlan", &format!("c{number}")), mornings());
    }
    let facts = ResourceFacts::default();
    let mut write =
        ResourceWrite::new(key("CarePlan", "x"), WriteMode::Create, b"{}".to_vec(), facts);
    write.plan = mornings();
    let command = Command::StoreResources { operation: "fhir-create".into(), writes: vec![write] };
    assert_eq!(home.world.refused(&home.id, command).code, ErrorCode::EntityLimit);
}
