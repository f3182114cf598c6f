//! Tests against independent SOFA vectors with per-organ points. The vectors are stored outside the
//! repository.

use std::path::PathBuf;

use actors_risk::bedside::{self, Inputs, RespiratorySupport, Vasoactives};
use rust_decimal::Decimal;
use schema_types::measure::Measure;

use super::people::{adult, exact};
use crate::chart::decimal;

/// Reads the SOFA vectors. Each row has the inputs as a flat JSON object, the total and the points
/// per organ.
#[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
fn vectors() -> String {
    let corpus = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    let path = PathBuf::from(corpus).join("risk-vectors/qsofa-sirs-sofa-vectors.tsv");
    std::fs::read_to_string(path).unwrap()
}

fn with(mut inputs: Inputs, name: &str, value: &str) -> Inputs {
    let measure = match name {
        "pf" => {
            let inputs = inputs.with(Measure::InspiredOxygen, Decimal::from(50));
            return inputs.with(Measure::ArterialOxygen, decimal(value) / Decimal::TWO);
        }
        "vent" => {
            let is_ventilated = value == "true";
            let support = [RespiratorySupport::None, RespiratorySupport::Invasive];
            inputs.respiratory_support = support.get(usize::from(is_ventilated)).copied();
            return inputs;
        }
        "uo" => return Inputs { urine_24_hours_ml: Some(decimal(value)), ..inputs },
        "dop" | "dob" | "epi" | "nor" => {
            let given = inputs.vasoactives.get_or_insert_default();
            add_drug(given, name, value);
            return inputs;
        }
        "plt" => Measure::Platelets,
        "bili" => Measure::Bilirubin,
        "map_" => Measure::MeanPressure,
        "gcs" => Measure::GlasgowComaScale,
        "crea" => Measure::Creatinine,
        other => panic!("unknown input {other}"),
    };
    inputs.with(measure, decimal(value))
}

fn add_drug(given: &mut Vasoactives, name: &str, value: &str) {
    match name {
        "dop" => given.dopamine = decimal(value),
        "epi" => given.adrenaline = decimal(value),
        "nor" => given.noradrenaline = decimal(value),
        _ => given.dobutamine = if value == "true" { Decimal::ONE } else { Decimal::ZERO },
    }
}

#[schema_testing::requires(corpus)]
#[test]
fn sofa_vectors_with_every_organ() {
    let text = vectors();
    let rows: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("sofa\t")).collect();
    for row in &rows {
        let [json, total, organs] = row.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let fields = json.trim_matches(['{', '}']).split(", ");
        let fields = fields.map(|field| field.split_once(": ").unwrap());
        let inputs =
            fields.fold(adult(), |all, (name, value)| with(all, name.trim_matches('"'), value));
        let result = bedside::sofa(&inputs);
        let points = result.parts.iter().map(|part| part.points.unwrap().low.to_string());
        assert_eq!(points.collect::<Vec<_>>().join(","), organs, "{json}");
        assert_eq!(exact(&result).to_string(), total, "{json}");
    }
    assert!(!rows.is_empty());
    println!("sofa: {} rows agree", rows.len());
}
