//! Tests that predictions are bit-identical to those of the training library.

use actors_risk::Person;
use actors_risk::trees::{Feature, Status, Window};
use schema_types::measure::Measure;

use super::{SMALL, TINY, read};

/// Each line has the trainer's margin and probability, followed by the feature values. `-` marks a
/// missing value.
const ROWS: &str = include_str!("small.rows");

fn number(text: &str) -> Option<f64> {
    (text != "-").then(|| text.parse().unwrap())
}

#[test]
fn det_1_every_row_is_bit_identical_to_the_trainer() {
    let model = read(SMALL);
    let mut rows = 0;
    for line in ROWS.lines() {
        let numbers: Vec<_> = line.split(' ').map(number).collect();
        let [Some(margin), Some(probability), values @ ..] = numbers.as_slice() else {
            panic!("a row begins with two numbers: {line}")
        };
        assert_eq!(values.len(), model.features().len());
        let found = model.predict(values);
        assert_eq!(found.margin.to_bits(), margin.to_bits(), "{line}");
        assert_eq!(found.probability.to_bits(), probability.to_bits(), "{line}");
        rows += 1;
    }
    assert!(rows >= 50);
    println!("{rows} rows agree");
}

#[test]
fn splits_route_values_and_missing_values_as_specified() {
    let model = read(TINY);
    let cases = [
        (Some(90.0), -2.0),
        (Some(90.000_000_000_000_01), -0.5),
        (Some(120.0), -0.5),
        (Some(121.0), 1.5),
        (None, -2.0),
        (Some(f64::NAN), -2.0),
        (Some(f64::INFINITY), -2.0),
    ];
    for (value, margin) in cases {
        assert!((model.predict(&[value]).margin - margin).abs() < f64::EPSILON, "{value:?}");
    }
    assert_eq!(model.predict(&[]), model.predict(&[None]));
    let turned = read(&TINY.replace("split 0 90 left", "split 0 90 right"));
    assert!((turned.predict(&[None]).margin - 1.5).abs() < f64::EPSILON);
}

#[test]
fn contributions_sum_to_the_margin_minus_the_mean() {
    let model = read(TINY);
    let mean = (-2.0 * 600.0 - 0.5 * 300.0 + 1.5 * 100.0) / 1_000.0;
    for (value, margin) in [(80.0, -2.0), (100.0, -0.5), (130.0, 1.5)] {
        let found = model.predict(&[Some(value)]);
        assert!((found.contributions[0] - (margin - mean)).abs() < 1e-12, "{value}");
    }
}

#[test]
fn a_model_exposes_its_metadata() {
    let model = read(TINY);
    assert_eq!((model.name(), model.outcome()), ("tiny", "NEWS2 reaches 7"));
    assert_eq!((model.status(), model.within_hours()), (Status::Trial, 12));
    assert_eq!((model.rows(), model.events()), (1_000, 100));
    let heart_rate = Feature::Of { window: Window::Last, measure: Measure::HeartRate, hours: 24 };
    assert_eq!(model.features(), [heart_rate]);
    assert_eq!(model.features()[0].to_string(), "last heart-rate 24 h");
    assert_eq!(model.depends_on(), [Measure::HeartRate]);
    assert!(read(SMALL).depends_on().contains(&Measure::Consciousness), "NEWS2 reads it");
    let aged = |age_years| Person { age_years };
    assert!(model.is_for(&aged(Some(16))) && model.is_for(&aged(None)));
    assert!(!model.is_for(&aged(Some(15))));
    let other = read(&TINY.replace("platt 1 0", "platt 1 0.1"));
    assert_ne!(model.fingerprint(), other.fingerprint());
}
