//! Tests that features have the same definitions here and in training. Both sides read the same
//! examples, and their lists of measures must match.

use actors_risk::Person;
use actors_risk::trees::features;
use schema_types::measure::Measure;
use schema_types::time::{MICROS_PER_HOUR, MICROS_PER_MINUTE};

use super::{TINY, read};
use crate::chart::{Chart, NOW, decimal};

const MEASURES: &str = include_str!("../../../../../deploy/models/measures.tsv");

fn measure(label: &str) -> Measure {
    Measure::ALL.iter().copied().find(|measure| measure.label() == label).unwrap()
}

/// Converts hours from the examples to microseconds. The values are always whole minutes.
#[expect(clippy::cast_possible_truncation, reason = "at most a few hundred hours")]
fn micros(hours: &str) -> i64 {
    let hours: f64 = hours.parse().unwrap();
    (hours * (MICROS_PER_HOUR / MICROS_PER_MINUTE) as f64).round() as i64 * MICROS_PER_MINUTE
}

/// Returns the tiny model with its feature replaced by the given one.
fn definition(words: &[&str]) -> String {
    let feature = match words {
        [window, name, hours] => {
            let measure = measure(name);
            let code = measure.loinc().unwrap_or(name);
            format!("feature {window} {code} {} {hours}", measure.unit())
        }
        _ => format!("feature {}", words.join(" ")),
    };
    TINY.replace("feature last 8867-4 /min 24", &feature)
}

fn check(examples: &str) -> usize {
    let (mut chart, mut person, mut checked) = (Chart::default(), Person::default(), 0);
    for line in examples.lines().filter(|line| !line.starts_with('#')) {
        match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            [] => {}
            ["patient", years] => {
                (chart, person) = (Chart::default(), Person { age_years: years.parse().ok() });
            }
            ["value", name, hours, value] => {
                // A patient's history never contains implausible values.
                if measure(name).is_plausible(decimal(value)) {
                    chart = chart.and_value(measure(name), decimal(value), micros(hours));
                }
            }
            ["expect", words @ .., hours, expected] => {
                let model = read(&definition(words));
                let as_of = NOW.plus_micros(micros(hours));
                let found = features(&model, &chart.values, as_of, &person);
                let expected: Option<f64> = expected.parse().ok();
                let bits = |value: Option<f64>| value.map(|value| (value + 0.0).to_bits());
                assert_eq!(bits(found[0]), bits(expected), "{line}: found {found:?}");
                checked += 1;
            }
            other => panic!("an example is patient, value or expect: {other:?}"),
        }
    }
    checked
}

#[test]
fn features_match_the_worked_examples() {
    assert!(check(include_str!("examples.txt")) > 30);
}

#[test]
fn det_1_synthetic_features_are_bit_identical_to_the_trainer() {
    assert!(check(include_str!("drawn.txt")) > 100);
}

#[test]
fn the_trainer_and_the_product_list_the_same_measures() {
    let mut expected = "name\tunit\tlow\thigh\tzero\tvalid_hours\tcodes\n".to_owned();
    for measure in Measure::ALL {
        let (low, high) = measure.plausible();
        // The bounds do not show whether zero is plausible: some ranges start at 0 but exclude it.
        let zero = if measure.is_plausible(decimal("0")) { "yes" } else { "no" };
        let hours = measure.validity_micros() / MICROS_PER_HOUR;
        let codes = measure.loinc_codes().join(" ");
        let codes = if codes.is_empty() { "-" } else { &codes };
        let (name, unit) = (measure.label(), measure.unit());
        expected += &format!("{name}\t{unit}\t{low}\t{high}\t{zero}\t{hours}\t{codes}\n");
    }
    assert_eq!(
        MEASURES, expected,
        "deploy/models/measures.tsv must match the expected definitions"
    );
}
