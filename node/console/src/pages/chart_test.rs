//! Checks that the chart's scoring bands match the NEWS2 model for every value.

use std::collections::{BTreeMap, VecDeque};

use actors_risk::{Person, evaluate};
use schema_types::Decimal;
use schema_types::clinical::FactOrigin;
use schema_types::ids::ObservationId;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;
use serde_json::json;

use super::*;

fn measured(value: Decimal) -> VecDeque<MeasuredValue> {
    let value = MeasuredValue {
        value,
        effective_at: Timestamp::default(),
        recorded_at: Timestamp::default(),
        observation: ObservationId::new("o"),
        future_dated: false,
        provenance: FactOrigin::default(),
        statement: Default::default(),
        usual: None,
    };
    [value].into()
}

/// Returns the points that the model gives a value, given the other measures in `beside`.
fn model(parameter: &str, measure: Measure, value: Decimal, beside: &[(Measure, i64)]) -> i32 {
    let beside = beside.iter().map(|(measure, level)| (*measure, measured((*level).into())));
    let all: BTreeMap<_, _> = beside.chain([(measure, measured(value))]).collect();
    let found = evaluate(ScoreModel::News2, &all, Timestamp::default(), &Person::default());
    let score = found.unwrap().to_score();
    score.parts.iter().find(|part| part.parameter == parameter).unwrap().points.unwrap()
}

fn drawn(rows: &[(f64, u8)], above: u8, value: f64) -> i32 {
    rows.iter().find(|(to, _)| value <= *to).map_or(above, |(_, points)| *points).into()
}

#[test]
fn chart_bands_give_the_same_points_as_the_model() {
    for sign in &SIGNS {
        let measure = Measure::ALL.iter().find(|one| one.label() == sign.measure).unwrap();
        let (low, high) = measure.plausible();
        for tenths in low.max(1) * 10..=high.min(250) * 10 {
            let is_charted = sign.parameter == "temperature" || tenths % 10 == 0;
            if is_charted {
                let value = Decimal::new(tenths, 1);
                let number: f64 = value.to_string().parse().unwrap();
                let points = model(sign.parameter, *measure, value, &[]);
                assert_eq!(
                    drawn(sign.rows, sign.above, number),
                    points,
                    "{} {value}",
                    sign.measure
                );
            }
        }
    }
    for (flow, rows, above) in [(0, SCALE_2_ON_AIR, 0), (2, SCALE_2, 3)] {
        for percent in 60..=100_u8 {
            let beside = [(Measure::OxygenScale, 2), (Measure::OxygenFlow, flow)];
            let points =
                model("oxygen-saturation", Measure::OxygenSaturation, percent.into(), &beside);
            assert_eq!(drawn(rows, above, percent.into()), points, "{percent} % on {flow} L/min");
        }
    }
}

#[test]
fn shaded_bands_match_the_news2_chart() {
    let pulse = SIGNS.iter().find(|sign| sign.parameter == "heart-rate").unwrap();
    let actual: Vec<(f64, f64, &str)> = shaded_bands(pulse, pulse.rows, pulse.above)
        .iter()
        .map(|field| (field.low, field.high, field.class))
        .collect();
    let wanted = [
        (30.0, 40.0, "f3"),
        (40.0, 50.0, "f1"),
        (90.0, 110.0, "f1"),
        (110.0, 130.0, "f2"),
        (130.0, 150.0, "f3"),
    ];
    assert_eq!(actual, wanted);
}

#[test]
fn high_saturation_scores_only_on_oxygen() {
    let part = |parameter: &str, points: i32, measure: &str, value: u8| {
        let input = json!({
            "measure": measure, "value": value, "unit": "", "observation": "o",
            "observed_at": "2026-12-22T10:00:00Z",
        });
        json!({ "parameter": parameter, "points": points, "inputs": [input] })
    };
    let score_with = |oxygen_points: i32, scale: u8| {
        let score = json!({
            "model": "news2", "model_version": 1, "as_of": "2026-12-22T10:00:00Z",
            "minimum": 0, "maximum": 0, "complete": true, "band": "normal",
            "parts": [
                part("oxygen-saturation", 0, "oxygen-scale", scale),
                part("supplemental-oxygen", oxygen_points, "oxygen-flow", 0),
            ],
        });
        saturation(&serde_json::from_value(score).unwrap()).map(|(_, above)| above)
    };
    assert_eq!((score_with(0, 2), score_with(2, 2), score_with(0, 1)), (Some(0), Some(3), None));
}
