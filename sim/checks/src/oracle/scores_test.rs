//! Test vectors from the publications, and the handling of missing, expired and corrected values.

use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue, Provenance};
use schema_types::ids::ObservationId;
use schema_types::patient::PatientEvent;

use super::*;

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(seconds)
}

fn recorded(id: &str, measure: Measure, value: &str, seconds: i64) -> PatientEvent {
    let observation = Observation {
        id: ObservationId::new(id),
        code: Code::default(),
        category: String::new(),
        value: ObservationValue::Absent(String::new()),
        measured: Some((measure, value.parse().unwrap())),
        effective_at: at(seconds),
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: Provenance::default(),
        issues: Vec::new(),
        details: Default::default(),
    };
    PatientEvent::ObservationRecorded {
        observation: Box::new(observation),
        recorded_at: at(seconds),
        future_dated: false,
        as_resource: false,
    }
}

/// Builds values from pairs such as `rr 16, o2sat 97`.
fn values(text: &str) -> PatientValues {
    let mut values = PatientValues::default();
    for (number, pair) in text.split(',').map(str::trim).filter(|pair| !pair.is_empty()).enumerate()
    {
        let (name, value) = pair.split_once(' ').unwrap();
        let measure = match name {
            "rr" => Measure::RespiratoryRate,
            "sat" => Measure::OxygenSaturation,
            "flow" => Measure::OxygenFlow,
            "scale" => Measure::OxygenScale,
            "sbp" => Measure::SystolicPressure,
            "hr" => Measure::HeartRate,
            "acvpu" => Measure::Consciousness,
            "gcs" => Measure::GlasgowComaScale,
            "temp" => Measure::BodyTemperature,
            "co2" => Measure::ArterialCarbonDioxide,
            "wbc" => Measure::WhiteCells,
            "bands" => Measure::Bands,
            other => panic!("no measure {other}"),
        };
        values.apply_event(&recorded(&format!("o{number}"), measure, value, 1_000));
    }
    values
}

fn total(model: ScoreModel, text: &str) -> (i64, bool) {
    let expected = expected(model, &values(text)).unwrap();
    (rounded(expected.minimum, 0), expected.complete)
}

const NORMAL: &str = "rr 16, sat 97, flow 0, sbp 120, hr 70, acvpu 0, temp 37.0";

/// Reference vectors, each changing one parameter of a normal patient.
#[test]
fn news2_edges() {
    let cases: [(&str, &[(&str, i64)]); 6] = [
        (
            "rr",
            &[
                ("8", 3),
                ("9", 1),
                ("11", 1),
                ("12", 0),
                ("20", 0),
                ("20.5", 2),
                ("24", 2),
                ("25", 3),
            ],
        ),
        ("sat", &[("91", 3), ("92", 2), ("93", 2), ("94", 1), ("95", 1), ("96", 0)]),
        (
            "sbp",
            &[
                ("90", 3),
                ("91", 2),
                ("100", 2),
                ("101", 1),
                ("110", 1),
                ("111", 0),
                ("219", 0),
                ("220", 3),
            ],
        ),
        (
            "hr",
            &[
                ("40", 3),
                ("41", 1),
                ("50", 1),
                ("51", 0),
                ("90", 0),
                ("91", 1),
                ("110", 1),
                ("111", 2),
                ("130", 2),
                ("131", 3),
            ],
        ),
        (
            "temp",
            &[
                ("35.0", 3),
                ("35.1", 1),
                ("36.0", 1),
                ("36.1", 0),
                ("38.04", 0),
                ("38.05", 1),
                ("39.0", 1),
                ("39.1", 2),
            ],
        ),
        ("acvpu", &[("0", 0), ("1", 3), ("4", 3)]),
    ];
    for (name, vectors) in cases {
        for (value, points) in vectors {
            let rest = NORMAL.split(", ").filter(|pair| !pair.starts_with(name));
            let text = format!("{}, {name} {value}", rest.collect::<Vec<_>>().join(", "));
            assert_eq!(total(ScoreModel::News2, &text), (*points, true), "{name} {value}");
        }
    }
}

#[test]
fn news2_scale_2_and_composites() {
    let cases = [
        ("flow 0, sat 83", 3),
        ("flow 0, sat 88", 0),
        ("flow 0, sat 100", 0),
        ("flow 1, sat 83", 5),
        ("flow 1, sat 92", 2),
        ("flow 1, sat 93", 3),
        ("flow 1, sat 95", 4),
        ("flow 1, sat 97", 5),
    ];
    for (text, points) in cases {
        let text = format!("rr 16, sbp 120, hr 70, acvpu 0, temp 37, scale 2, {text}");
        assert_eq!(total(ScoreModel::News2, &text).0, points, "{text}");
    }
    let composite = "rr 24, sat 95, flow 2, sbp 105, hr 112, acvpu 0, temp 38.5";
    assert_eq!(total(ScoreModel::News2, composite), (9, true));
    assert_eq!(total(ScoreModel::News2, &format!("{composite}, scale 2")), (10, true));
    let worst = "rr 25, sat 80, flow 2, sbp 80, hr 140, acvpu 4, temp 34";
    assert_eq!(total(ScoreModel::News2, worst), (20, true));
}

#[test]
fn bands_and_missing_inputs() {
    let red = expected(ScoreModel::News2, &values("rr 25")).unwrap();
    assert_eq!((red.band, red.complete), (Band::LowMedium, false));
    assert_eq!((red.minimum, red.maximum), (Decimal::from(3), Decimal::from(20)));
    assert_eq!(expected(ScoreModel::News2, &values("scale 2")), None);
    assert_eq!(expected(ScoreModel::Qsofa, &values("temp 40")), None);
    let mut stale = values("rr 25");
    stale.apply_event(&recorded("late", Measure::HeartRate, "70", 1_001 + 12 * 3_600));
    let stale = expected(ScoreModel::News2, &stale).unwrap();
    assert_eq!((stale.minimum, stale.complete), (Decimal::ZERO, false));
}

#[test]
fn qsofa_sirs_and_shock_index_edges() {
    let cases = [
        (ScoreModel::Qsofa, "rr 21, sbp 101, gcs 15", 0),
        (ScoreModel::Qsofa, "rr 22, sbp 100, gcs 14", 3),
        (ScoreModel::Qsofa, "rr 22, sbp 101, gcs 15, acvpu 1", 2),
        (ScoreModel::Sirs, "temp 38.0, hr 90, rr 20, wbc 12.0", 0),
        (ScoreModel::Sirs, "temp 38.1, hr 91, rr 21, wbc 12.1", 4),
        (ScoreModel::Sirs, "temp 35.9, hr 60, co2 31.9, wbc 3.9", 3),
        (ScoreModel::Sirs, "temp 36.0, hr 60, co2 32, bands 10", 0),
        (ScoreModel::Sirs, "temp 36.0, hr 60, rr 12, wbc 5, bands 11", 1),
    ];
    for (model, text, points) in cases {
        assert_eq!(total(model, text), (points, true), "{text}");
    }
    let cases = [("hr 89, sbp 100", Band::Normal), ("hr 90, sbp 100", Band::Medium)];
    for (text, band) in cases.into_iter().chain([("hr 100, sbp 100", Band::High)]) {
        assert_eq!(expected(ScoreModel::ShockIndex, &values(text)).unwrap().band, band, "{text}");
    }
    let third = expected(ScoreModel::ShockIndex, &values("hr 100, sbp 150")).unwrap();
    assert_eq!(third.minimum, Decimal::new(67, 2));
}

#[test]
fn corrections_and_withdrawals_are_applied() {
    let mut values = values("rr 25");
    values.apply_event(&recorded("o0", Measure::RespiratoryRate, "16", 1_000));
    assert_eq!(expected(ScoreModel::News2, &values).unwrap().minimum, Decimal::ZERO);
    let mut gone = recorded("o0", Measure::RespiratoryRate, "16", 1_000);
    if let PatientEvent::ObservationRecorded { observation, .. } = &mut gone {
        observation.status = ObservationStatus::Withdrawn;
    }
    values.apply_event(&gone);
    assert_eq!(expected(ScoreModel::News2, &values), None);
}

/// Returns the minimum and maximum KDIGO stage for hourly urine volumes and a body weight.
fn urine(volumes: &[i64], weight: &str) -> (i64, i64) {
    let mut values = PatientValues::default();
    let hours = i64::try_from(volumes.len()).unwrap();
    for (hour, volume) in (1..).zip(volumes) {
        let id = format!("u{hour}");
        let volume = volume.to_string();
        values.apply_event(&recorded(&id, Measure::UrineOutput, &volume, hour * 3_600));
    }
    if !weight.is_empty() {
        values.apply_event(&recorded("w", Measure::BodyWeight, weight, hours * 3_600));
    }
    let found = expected(ScoreModel::KdigoAki, &values).unwrap();
    let whole = |value: Decimal| i64::try_from(value).unwrap();
    (whole(found.minimum), whole(found.maximum))
}

#[test]
fn urine_stage_depends_on_duration_and_weight() {
    // Creatinine is unknown, so the maximum stage is always 3.
    let cases = [
        (5, 0, 0),
        (6, 40, 0),
        (6, 39, 1),
        (11, 39, 1),
        (12, 39, 2),
        (23, 23, 2),
        (24, 24, 2),
        (24, 23, 3),
        (12, 0, 3),
    ];
    for (hours, volume, stage) in cases {
        assert_eq!(urine(&vec![volume; hours], "80"), (stage, 3), "{hours} h of {volume} mL");
    }
    assert_eq!(urine(&[0; 12], ""), (3, 3), "nothing is nothing at any weight");
    assert_eq!(urine(&[10; 12], ""), (0, 3));
}
