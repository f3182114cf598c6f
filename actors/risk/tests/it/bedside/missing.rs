//! Tests that unknown, stale or implausible inputs widen the range and are reported, and that a
//! score reports when it does not apply to a patient.

use std::collections::{BTreeMap, BTreeSet};

use actors_risk::bedside::{self, Inputs, Measured, MissingInput, Points, Setting, WhyMissing};
use rust_decimal::Decimal;
use schema_types::measure::Measure;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE};

use super::people::{adult, child, total};
use crate::chart::{Chart, NOW, decimal};

#[test]
fn no_inputs_give_the_full_range() {
    let expected = [
        ("sofa", 0, 24),
        ("sofa-2", 0, 24),
        ("curb-65", 0, 5),
        ("meld", 6, 40),
        ("meld-na", 6, 40),
        ("meld-3", 6, 76),
        ("charlson", 0, 29),
        ("lace", 0, 19),
        ("hospital-2013", 0, 13),
        ("hospital-2016", 0, 13),
    ];
    let results = bedside::all(&Inputs::default());
    let ranges: Vec<_> = results
        .iter()
        .filter_map(|result| result.points.map(|points| (result.score.id, points.low, points.high)))
        .collect();
    assert_eq!(ranges, expected);
    assert!(results.iter().all(|result| !result.has_input() && !result.is_complete()));
    let child = Inputs { age_months: Some(30), ..Inputs::default() };
    assert_eq!(total(bedside::phoenix, &child), Points { low: 0, high: 13 });
    assert_eq!(total(bedside::pews_brighton, &child), Points { low: 0, high: 13 });
}

#[test]
fn all_reports_scores_that_do_not_apply() {
    let left_out = |inputs: &Inputs| -> Vec<&str> {
        let results = bedside::all(inputs).into_iter();
        let reasons = results.filter(|result| result.not_applicable.is_some());
        reasons.inspect(|result| assert_eq!(result.points, None)).map(|r| r.score.id).collect()
    };
    let for_children = ["phoenix", "pews-brighton"];
    assert_eq!(left_out(&adult()), for_children);
    let for_adults = [
        "sofa",
        "sofa-2",
        "curb-65",
        "meld",
        "meld-na",
        "meld-3",
        "charlson",
        "lace",
        "hospital-2013",
        "hospital-2016",
    ];
    assert_eq!(left_out(&child()), for_adults);
    let at_home = Inputs { setting: Some(Setting::Outpatient), ..adult() };
    let for_stays = ["lace", "hospital-2013", "hospital-2016"];
    assert_eq!(left_out(&at_home), [for_children.as_slice(), &for_stays].concat());
    assert_eq!(left_out(&Inputs { age_months: Some(17 * 12), ..adult() }).len(), 8);
}

#[test]
fn a_missing_input_is_reported_with_its_reason() {
    let mut inputs = Inputs { as_of: Some(NOW), ..adult() };
    let dated = |value: &str, micros: i64| Measured {
        value: decimal(value),
        measured_at: Some(NOW.plus_micros(micros)),
    };
    inputs.values.insert(Measure::Platelets, dated("10", -MICROS_PER_DAY - 1));
    inputs.values.insert(Measure::Bilirubin, dated("13", -MICROS_PER_DAY));
    inputs.values.insert(Measure::GlasgowComaScale, dated("3", 1));
    inputs.values.insert(Measure::Creatinine, dated("-1", 0));
    let result = bedside::sofa(&inputs);
    let missing = |input, why| MissingInput { input, why };
    let expected = [
        missing("platelets", WhyMissing::Stale),
        missing("glasgow-coma-scale", WhyMissing::Absent),
        missing("creatinine", WhyMissing::Implausible),
    ];
    assert_eq!(result.missing, expected);
    assert_eq!(result.points, Some(Points { low: 4, high: 16 }));
    let (least, most) = (result.band.unwrap(), result.band_at_most.unwrap());
    assert_eq!((least.from, most.from), (2, 12));
}

#[test]
fn inputs_that_cannot_affect_the_result_are_not_missing() {
    let mut shocked = adult().with(Measure::SystolicPressure, Decimal::from(80));
    shocked.values.remove(&Measure::DiastolicPressure);
    let result = bedside::curb65(&shocked);
    assert_eq!((result.points, result.missing), (Some(Points { low: 1, high: 1 }), Vec::new()));
}

#[test]
fn a_history_supplies_the_latest_values() {
    let chart = Chart::new(&[(Measure::Creatinine, "5.0"), (Measure::Platelets, "60")]).and(
        Measure::Creatinine,
        "1.0",
        90,
    );
    let inputs = Inputs { values: BTreeMap::new(), ..adult() };
    let inputs = inputs.with_history(&chart.values, NOW);
    let creatinine = inputs.values[&Measure::Creatinine];
    assert_eq!((creatinine.value, creatinine.measured_at), (decimal("5.0"), Some(NOW)));
    let earlier =
        Inputs::default().with_history(&chart.values, NOW.plus_micros(-MICROS_PER_MINUTE));
    assert_eq!(earlier.values[&Measure::Creatinine].value, decimal("1.0"));
    assert_eq!(total(bedside::sofa, &inputs), Points { low: 6, high: 17 });
}

#[test]
fn names_are_unique_and_sources_given() {
    let results = bedside::all(&adult());
    let names: BTreeSet<_> = results.iter().map(|result| result.score.id).collect();
    assert_eq!(names.len(), bedside::SCORES.len());
    assert!(results.iter().all(|result| !result.score.source.is_empty()));
    let mut bands = results.iter().filter_map(|result| result.band);
    assert!(bands.all(|band| band.meaning.is_empty() == band.source.is_empty()));
}
