//! Tests extraction of remote monitoring settings from care plans, orders, goals and patients.

use schema_fhir::extract;
use schema_types::measure::Measure;
use schema_types::patient::{
    CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, LimitSign, MonitoringPlan, ResultKind,
    Rhythm,
};
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use crate::{context, resource};

const PRESSURE: &str = r#"{"coding":[{"system":"http://loinc.org","code":"85354-9"}]}"#;

fn plan(json: &str) -> MonitoringPlan {
    extract(&resource(json), &context()).monitoring.unwrap()
}

fn order(timing: &str) -> Vec<ExpectedResult> {
    let json = format!(
        r#"{{"resourceType":"ServiceRequest","status":"active","intent":"order",
            "subject":{{"reference":"Patient/p"}},"code":{PRESSURE},"occurrenceTiming":{timing}}}"#
    );
    plan(&json).expected
}

fn repeat(rest: &str) -> ExpectedResult {
    let mut found = order(&format!(r#"{{"repeat":{{{rest}}}}}"#));
    assert_eq!(found.len(), 1, "{rest}");
    found.remove(0)
}

fn calendar(
    every: u16,
    unit: CalendarUnit,
    weekdays: u8,
    count: u16,
    hours: &[(u16, u16)],
) -> Rhythm {
    let part =
        |&(from, until): &(u16, u16)| DayPart { from_minute: from * 60, until_minute: until * 60 };
    let parts = hours.iter().map(part).collect();
    Rhythm::Calendar(CalendarRhythm { every, unit, weekdays, parts, count })
}

#[test]
fn parses_everyday_schedules() {
    use CalendarUnit::{Day, Month, Week};
    let day = r#""frequency":1,"period":1,"periodUnit":"d""#;
    let cases = [
        (format!(r#"{day},"when":["MORN"]"#), calendar(1, Day, 0, 1, &[(4, 12)]), 120),
        (day.to_owned(), calendar(1, Day, 0, 1, &[]), 480),
        (format!(r#"{day},"dayOfWeek":["mon"]"#), calendar(1, Day, 1, 1, &[]), 480),
        (
            r#""frequency":2,"period":1,"periodUnit":"wk","dayOfWeek":["mon","thu"]"#.to_owned(),
            calendar(1, Week, 0b1001, 1, &[]),
            480,
        ),
        (
            r#""frequency":2,"period":1,"periodUnit":"d","timeOfDay":["20:00:00","08:00:00"]"#
                .to_owned(),
            calendar(1, Day, 0, 1, &[(4, 8), (16, 20)]),
            120,
        ),
        (r#""timeOfDay":["02:00:00"]"#.to_owned(), calendar(1, Day, 0, 1, &[(22, 2)]), 120),
        (
            r#""frequency":3,"period":1,"periodUnit":"d""#.to_owned(),
            calendar(1, Day, 0, 3, &[]),
            480,
        ),
        (
            r#""frequency":1,"period":2,"periodMax":3,"periodUnit":"mo""#.to_owned(),
            calendar(3, Month, 0, 1, &[]),
            480,
        ),
        (r#""frequency":1,"period":4,"periodUnit":"h""#.to_owned(), Rhythm::Minutes(240), 120),
        (r#""frequency":2,"period":1.5,"periodUnit":"d""#.to_owned(), Rhythm::Minutes(1_080), 120),
        (r#""frequency":1,"period":1,"periodUnit":"min""#.to_owned(), Rhythm::Minutes(1), 0),
    ];
    for (rest, rhythm, grace) in cases {
        let found = repeat(&rest);
        assert_eq!(found.rhythm, rhythm, "{rest}");
        assert_eq!(found.grace_minutes, grace, "{rest}");
        assert_eq!(found.what, ResultKind::Measure(Measure::SystolicPressure));
    }
    for nothing in
        [r#"{"repeat":{"boundsPeriod":{"start":"2026-01-01"}}}"#, r#"{"code":{"text":"x"}}"#]
    {
        assert_eq!(order(nothing), [], "{nothing}");
    }
    let code = |code| order(&format!(r#"{{"code":{{"coding":[{{"code":"{code}"}}]}}}}"#));
    assert_eq!(code("BID")[0].rhythm, calendar(1, Day, 0, 2, &[]));
    assert_eq!(code("Q6H")[0].rhythm, Rhythm::Minutes(360));
}

#[test]
fn extracts_times_days_bounds_and_grace_periods() {
    let at = |seconds| Timestamp::from_unix_seconds(seconds);
    let found = order(
        r#"{"event":["2026-01-02T08:00:00+01:00","2026-01-01T08:00:00Z","2026-01-05"],
            "extension":[{"url":"urn:medulla:grace","valueDuration":{"value":1,"code":"min"}}]}"#,
    );
    assert_eq!(found.len(), 2);
    assert_eq!(found[1].rhythm, Rhythm::Instants(vec![at(1_767_254_400), at(1_767_337_200)]));
    assert_eq!((found[0].from, found[0].until), (at(1_767_571_200), at(1_767_657_600)));
    assert!(found.iter().all(|expected| expected.grace_minutes == 1));
    let day = r#""frequency":1,"period":1,"periodUnit":"d""#;
    let bounded = repeat(&format!(r#"{day},"boundsPeriod":{{"start":"2026-01-05"}}"#));
    assert_eq!((bounded.from, bounded.until), (at(1_767_571_200), Timestamp::MAX));
    let received = context().received_at;
    for length in [r#""boundsDuration":{"value":2,"code":"wk"}"#, r#""count":14"#] {
        let bounded = repeat(&format!("{day},{length}"));
        assert_eq!(bounded.until, received.plus_micros(14 * MICROS_PER_DAY), "{length}");
    }
}

#[test]
fn only_home_measurements_are_expected() {
    let activity = |rest: &str, code: &str| {
        format!(
            r#"{{"detail":{{"status":"in-progress","code":{code},{rest}
                "scheduledTiming":{{"repeat":{{"frequency":1,"period":1,"periodUnit":"d"}}}}}}}}"#
        )
    };
    let weight = r#"{"coding":[{"system":"http://snomed.info/sct","code":"307818003"}]}"#;
    let walk =
        r#"{"coding":[{"system":"http://snomed.info/sct","code":"229065009"}],"text":"Walk"}"#;
    let phq9 = r#"{"coding":[{"system":"http://loinc.org","code":"44249-1"}]}"#;
    let care_plan = |status: &str| {
        let activities = [
            activity("", PRESSURE),
            activity("", weight),
            activity("", walk),
            activity("", phq9),
            activity(r#""kind":"MedicationRequest","#, PRESSURE),
            activity(r#""doNotPerform":true,"#, weight),
        ];
        plan(&format!(
            r#"{{"resourceType":"CarePlan","status":"{status}","intent":"plan",
                "subject":{{"reference":"Patient/p"}},
                "period":{{"start":"2026-01-05","end":"2026-02-05"}},
                "_period":{{"start":{{"extension":[{{
                    "url":"http://hl7.org/fhir/StructureDefinition/tz-code",
                    "valueCode":"America/Chicago"}}]}}}},
                "activity":[{}]}}"#,
            activities.join(",")
        ))
    };
    let active = care_plan("active");
    let labels: Vec<&str> = active.expected.iter().map(|one| one.what.label()).collect();
    assert_eq!(labels, ["systolic-pressure", "body-weight", "44261-6"]);
    assert_eq!(active.zone, "America/Chicago");
    let days = active.expected[0].until.micros_since(active.expected[0].from) / MICROS_PER_DAY;
    assert_eq!(days, 32, "from the fifth to the end of the fifth");
    let written = |words: &str| {
        let json = format!(
            r#"{{"resourceType":"ServiceRequest","status":"active","intent":"order",
                "code":{{"text":"{words}"}},"occurrenceTiming":{{"code":{{"text":"QD"}}}}}}"#
        );
        plan(&json).expected.first().map(|one| one.what.label().to_owned())
    };
    assert_eq!(written("Blood pressure").as_deref(), Some("systolic-pressure"));
    assert_eq!(written("Oxygen saturation").as_deref(), Some("oxygen-saturation"));
    assert_eq!(written("Take a walk"), None);
    for status in ["draft", "on-hold", "revoked", "completed"] {
        assert!(care_plan(status).is_empty(), "{status}");
    }
    let in_stay = |rest: &str| {
        plan(&format!(
            r#"{{"resourceType":"ServiceRequest","status":"active","intent":"order",
                "encounter":{{"reference":"Encounter/e"}},"code":{PRESSURE},{rest}
                "occurrenceTiming":{{"repeat":{{"period":4,"periodUnit":"h"}}}}}}"#
        ))
    };
    assert!(in_stay("").is_empty(), "performed by nurses");
    assert!(!in_stay(r#""performer":[{"reference":"Patient/p"}],"#).is_empty());
}

#[test]
fn safety_goals_set_limits() {
    let goal = |category: &str, target: &str| {
        plan(&format!(
            r#"{{"resourceType":"Goal","lifecycleStatus":"active",
                "category":[{{"coding":[{{"code":"{category}"}}]}}],
                "target":[{{"measure":{PRESSURE},{target}}}]}}"#
        ))
        .limits
    };
    let range = r#""detailRange":{"low":{"value":90,"unit":"mmHg"},
        "high":{"value":160,"unit":"mmHg"}},
        "extension":[{"url":"urn:medulla:times-in-a-row","valuePositiveInt":2}]"#;
    let limits = goal("safety", range);
    let actual: Vec<_> =
        limits.iter().map(|limit| (limit.sign, limit.value.to_string(), limit.times)).collect();
    assert_eq!(actual, [(LimitSign::Below, "90".into(), 2), (LimitSign::Above, "160".into(), 2)]);
    assert!(goal("dietary", range).is_empty(), "a target range raises no alert");
    let below = goal("safety", r#""detailQuantity":{"value":21.3,"comparator":"<","code":"kPa"}"#);
    assert_eq!((below[0].sign, below[0].times), (LimitSign::AtLeast, 1));
    assert_eq!(below[0].value.round().to_string(), "160");
}

#[test]
fn a_patient_has_a_zone_and_a_plan_has_an_end() {
    let patient = |place: &str| plan(&format!(r#"{{"resourceType":"Patient",{place}}}"#));
    let extension = r#""extension":[{"url":"http://hl7.org/fhir/StructureDefinition/timezone",
        "valueCode":"Asia/Tokyo"}]"#;
    assert_eq!(patient(extension).zone, "Asia/Tokyo");
    assert_eq!(patient(&format!(r#""address":[{{{extension}}}]"#)).zone, "Asia/Tokyo");
    assert!(patient(r#""active":true"#).is_empty());
    let detail = format!(
        r#"{{"detail":{{"status":"scheduled","code":{PRESSURE},
            "scheduledTiming":{{"code":{{"text":"QD"}}}}}}}}"#
    );
    let many = |count: usize| {
        let activities = vec![detail.as_str(); count].join(",");
        let json = format!(
            r#"{{"resourceType":"CarePlan","status":"active","intent":"plan",
                "activity":[{activities}]}}"#
        );
        extract(&resource(&json), &context()).monitoring.map(|plan| plan.expected.len())
    };
    assert_eq!(many(64), Some(64));
    assert_eq!(many(65), None);
}
