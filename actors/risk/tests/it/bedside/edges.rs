//! Tests of both sides of every threshold. Each vector is `value points` and changes one input of a
//! baseline patient who scores zero.

use actors_risk::bedside::{self, BedsideScore, Comorbidities, Inputs, RespiratorySupport};
use rust_decimal::Decimal;
use schema_types::measure::Measure;

use super::people::{adult, child, exact};
use crate::chart::decimal;

/// The input that a vector changes.
enum Change {
    To(Measure),
    By(fn(Inputs, Decimal) -> Inputs),
}

use Change::{By, To};

fn check(score: BedsideScore, baseline: &Inputs, vectors: &[(Change, &str)]) {
    assert_eq!(exact(&score(baseline)), 0, "{:?}", score(baseline));
    for (place, (change, edges)) in vectors.iter().enumerate() {
        for edge in edges.split(", ") {
            let (value, points) = edge.split_once(' ').unwrap();
            let value = decimal(value);
            let inputs = match change {
                To(measure) => baseline.clone().with(*measure, value),
                By(change) => change(baseline.clone(), value),
            };
            let result = score(&inputs);
            let name = result.score.id;
            assert_eq!(exact(&result).to_string(), points, "{name} vector {place}: {value}");
        }
    }
}

/// Produces the given ratio with 50 % inspired oxygen and an arterial oxygen pressure of half the
/// ratio.
fn oxygenation(inputs: Inputs, ratio: Decimal) -> Inputs {
    let inputs = inputs.with(Measure::InspiredOxygen, Decimal::from(50));
    inputs.with(Measure::ArterialOxygen, ratio / Decimal::TWO)
}

fn saturation(mut inputs: Inputs, ratio: Decimal) -> Inputs {
    inputs.values.remove(&Measure::ArterialOxygen);
    // The saturation stays below 98 at every ratio of the tables.
    let inputs = inputs.with(Measure::InspiredOxygen, Decimal::from(25));
    inputs.with(Measure::OxygenSaturation, ratio / Decimal::from(4))
}

fn supported(support: RespiratorySupport) -> Inputs {
    Inputs { respiratory_support: Some(support), ..adult() }
}

fn count(value: Decimal) -> Option<u32> {
    value.to_string().parse().ok()
}

#[test]
fn sofa() {
    check(
        bedside::sofa,
        &adult(),
        &[
            (By(oxygenation), "400 0, 399.6 0, 399 1, 300 1, 299 2, 200 2, 199 2, 99 2"),
            (To(Measure::Platelets), "150 0, 149 1, 100 1, 99 2, 50 2, 49 3, 20 3, 19 4"),
            (
                To(Measure::Bilirubin),
                "1.1 0, 1.2 1, 1.9 1, 2.0 2, 5.9 2, 6.0 3, 11.9 3, 12.0 4, 12.1 4",
            ),
            (To(Measure::MeanPressure), "70 0, 69.5 0, 69 1"),
            (To(Measure::GlasgowComaScale), "15 0, 14 1, 13 1, 12 2, 10 2, 9 3, 6 3, 5 4, 3 4"),
            (To(Measure::Creatinine), "1.1 0, 1.2 1, 1.9 1, 2.0 2, 3.4 2, 3.5 3, 4.9 3, 5.0 4"),
            (
                By(|inputs, value| Inputs { urine_24_hours_ml: Some(value), ..inputs }),
                "500 0, 499 3, 200 3, 199 4, 0 4",
            ),
            (By(dopamine), "0 0, 1 2, 5 2, 5.1 3, 15 3, 15.1 4"),
            (By(dobutamine), "0 0, 1 2, 30 2"),
            (By(adrenaline), "0.01 3, 0.1 3, 0.11 4"),
            (By(noradrenaline), "0.01 3, 0.1 3, 0.11 4"),
        ],
    );
    let ventilated = [(By(oxygenation), "200 2, 199 3, 100 3, 99 4")];
    check(bedside::sofa, &supported(RespiratorySupport::NonInvasive), &ventilated);
    let by_mask = [(By(oxygenation), "199 2, 99 2")];
    check(bedside::sofa, &supported(RespiratorySupport::HighFlow), &by_mask);
}

fn dopamine(mut inputs: Inputs, dose: Decimal) -> Inputs {
    inputs.vasoactives.get_or_insert_default().dopamine = dose;
    inputs
}

fn dobutamine(mut inputs: Inputs, dose: Decimal) -> Inputs {
    inputs.vasoactives.get_or_insert_default().dobutamine = dose;
    inputs
}

fn adrenaline(mut inputs: Inputs, dose: Decimal) -> Inputs {
    inputs.vasoactives.get_or_insert_default().adrenaline = dose;
    inputs
}

fn noradrenaline(mut inputs: Inputs, dose: Decimal) -> Inputs {
    inputs.vasoactives.get_or_insert_default().noradrenaline = dose;
    inputs
}

#[test]
fn sofa_2() {
    let unavailable = |inputs, value| {
        let inputs = Inputs { are_vasoactives_unavailable: true, ..inputs };
        inputs.with(Measure::MeanPressure, value)
    };
    check(
        bedside::sofa2,
        &adult(),
        &[
            (By(oxygenation), "301 0, 300 1, 226 1, 225 2, 150 2, 75 2"),
            (By(saturation), "301 0, 300 1, 251 1, 250 2, 120 2"),
            (To(Measure::Platelets), "151 0, 150 1, 101 1, 100 2, 81 2, 80 3, 51 3, 50 4"),
            (
                To(Measure::Bilirubin),
                "1.2 0, 1.21 1, 3.0 1, 3.01 2, 6.0 2, 6.01 3, 12.0 3, 12.01 4",
            ),
            (To(Measure::MeanPressure), "70 0, 69 1, 30 1"),
            (By(unavailable), "70 0, 69 1, 60 1, 59 2, 50 2, 49 3, 40 3, 39 4"),
            (To(Measure::GlasgowComaScale), "15 0, 14 1, 13 1, 12 2, 9 2, 8 3, 6 3, 5 4, 3 4"),
            (By(motor), "6 0, 5 1, 4 2, 3 3, 2 4, 1 4"),
            (To(Measure::Creatinine), "1.2 0, 1.21 1, 2.0 1, 2.01 2, 3.5 2, 3.51 3, 9 3"),
            (
                By(|inputs, value| Inputs { urine_rate_6_hours: Some(value), ..inputs }),
                "0.5 0, 0.49 1, 0 1",
            ),
            (
                By(|inputs, value| Inputs { urine_rate_12_hours: Some(value), ..inputs }),
                "0.5 0, 0.49 2, 0.01 2, 0 3",
            ),
            (
                By(|inputs, value| Inputs { urine_rate_24_hours: Some(value), ..inputs }),
                "0.3 0, 0.29 3",
            ),
            (By(dopamine), "0.1 2, 20 2, 20.1 3, 40 3, 40.1 4"),
            (By(dobutamine), "0.1 2, 50 2"),
            (By(noradrenaline), "0.01 2, 0.2 2, 0.201 3, 0.4 3, 0.401 4"),
            (By(|inputs, dose| adrenaline(noradrenaline(inputs, dose), dose)), "0.1 2, 0.11 3"),
            (
                By(|inputs, dose| dobutamine(noradrenaline(inputs, dose), Decimal::ONE)),
                "0.2 3, 0.21 4, 0.5 4",
            ),
        ],
    );
    let ventilated = [(By(oxygenation), "151 2, 150 3, 76 3, 75 4")];
    check(bedside::sofa2, &supported(RespiratorySupport::HighFlow), &ventilated);
    let by_saturation = [(By(saturation), "201 2, 200 3, 121 3, 120 4")];
    check(bedside::sofa2, &supported(RespiratorySupport::Invasive), &by_saturation);
}

fn motor(mut inputs: Inputs, response: Decimal) -> Inputs {
    inputs.values.remove(&Measure::GlasgowComaScale);
    Inputs { motor_response: count(response), ..inputs }
}

#[test]
fn curb_65() {
    check(
        bedside::curb65,
        &adult(),
        &[
            (To(Measure::Consciousness), "0 0, 1 1, 4 1"),
            // Urea of 7.0 and 7.1 mmol/L, then the published threshold in mg/dL of urea nitrogen.
            (To(Measure::UreaNitrogen), "19.61 0, 19.89 1, 19 0, 20 1"),
            (To(Measure::RespiratoryRate), "29 0, 30 1"),
            (To(Measure::SystolicPressure), "90 0, 89 1"),
            (To(Measure::DiastolicPressure), "61 0, 60 1"),
            (
                By(|inputs, years| Inputs {
                    age_months: count(years).map(|years| years * 12 + 11),
                    ..inputs
                }),
                "64 0, 65 1",
            ),
        ],
    );
}

#[test]
fn lace() {
    check(
        bedside::lace,
        &adult(),
        &[
            (
                By(|inputs, days| Inputs { length_of_stay_days: count(days), ..inputs }),
                "0 0, 1 1, 2 2, 3 3, 4 4, 6 4, 7 5, 13 5, 14 7, 100 7",
            ),
            (
                By(|inputs, visits| Inputs {
                    emergency_visits_in_6_months: count(visits),
                    ..inputs
                }),
                "0 0, 1 1, 2 2, 3 3, 4 4, 9 4",
            ),
        ],
    );
    let admission = |comorbidities, days, visits| Inputs {
        length_of_stay_days: Some(days),
        is_emergency_admission: Some(visits > 0),
        emergency_visits_in_6_months: Some(visits),
        comorbidities: Some(comorbidities),
        ..adult()
    };
    let diseases = |codes: &str| {
        bedside::comorbidities(
            codes.split(' ').map(|code| ("http://hl7.org/fhir/sid/icd-10", code)),
        )
    };
    let cases = [
        (admission(diseases("I50.0"), 5, 1), 10),
        (admission(Comorbidities::default(), 14, 0), 7),
        // LACE has its own weights, not Charlson's: infarction plus stroke scores 2, and dementia
        // scores 3.
        (admission(diseases("I21 I64"), 0, 0), 2),
        (admission(diseases("F00"), 0, 0), 3),
        (admission(diseases("F00 I21"), 0, 0), 5),
        (admission(diseases("N18.2"), 0, 0), 2),
        (admission(diseases("N18.4"), 0, 0), 5),
        (admission(diseases("K25 G81"), 0, 0), 0),
        (admission(diseases("C78"), 30, 7), 19),
    ];
    for (inputs, points) in cases {
        assert_eq!(exact(&bedside::lace(&inputs)), points, "{inputs:?}");
    }
}

#[test]
fn hospital_with_both_scales() {
    let common = [
        (To(Measure::Haemoglobin), "12.0 0, 11.9 1"),
        (To(Measure::Sodium), "135 0, 134 1"),
        (
            By(|inputs, days| Inputs { length_of_stay_days: count(days), ..inputs }),
            "4 0, 5 2, 50 2",
        ),
        (By(|inputs, _| Inputs { is_from_oncology: Some(true), ..inputs }), "1 2"),
        (By(|inputs, _| Inputs { had_procedure: Some(true), ..inputs }), "1 1"),
        (By(|inputs, _| Inputs { is_emergency_admission: Some(true), ..inputs }), "1 1"),
    ];
    let admissions = || By(|inputs, count_| Inputs { admissions_in_year: count(count_), ..inputs });
    check(bedside::hospital_2013, &adult(), &common);
    check(bedside::hospital_2016, &adult(), &common);
    check(bedside::hospital_2013, &adult(), &[(admissions(), "0 0, 1 2, 5 2, 6 5")]);
    check(bedside::hospital_2016, &adult(), &[(admissions(), "0 0, 1 0, 2 2, 5 2, 6 5")]);
}

#[test]
fn brighton_pews() {
    check(
        bedside::pews_brighton,
        &child(),
        &[
            (To(Measure::HeartRate), "71 0, 70 3, 119 0, 138 0, 139 2, 148 2, 149 3"),
            (To(Measure::RespiratoryRate), "16 0, 15 3, 50 0, 51 1, 60 1, 61 2"),
            (
                By(|inputs, value| Inputs { capillary_refill_seconds: Some(value), ..inputs }),
                "2 0, 3 1, 4 2, 5 3",
            ),
            (To(Measure::InspiredOxygen), "29 0, 30 1, 39 1, 40 2, 49 2, 50 3"),
            (To(Measure::OxygenFlow), "2.9 0, 3 1, 5.9 1, 6 2, 7.9 2, 8 3"),
            (By(|inputs, _| Inputs { has_frequent_nebulisers: Some(true), ..inputs }), "1 2"),
            (By(|inputs, _| Inputs { has_persistent_vomiting: Some(true), ..inputs }), "1 2"),
        ],
    );
    // The same heart and respiratory rate at other ages.
    let ages = [(2, "110 0, 90 3"), (11, "110 0, 80 3"), (48, "60 3, 61 0"), (144, "49 3, 50 0")];
    for (months, edges) in ages {
        let rate = if months < 48 { "30" } else { "20" };
        let child = Inputs { age_months: Some(months), ..child() };
        let child = child.with(Measure::RespiratoryRate, decimal(rate));
        check(bedside::pews_brighton, &child, &[(To(Measure::HeartRate), edges)]);
    }
}

#[test]
fn phoenix() {
    let baseline = child();
    check(
        bedside::phoenix,
        &baseline,
        &[
            (By(oxygenation), "400 0, 99 0"),
            (To(Measure::Lactate), "4.9 0, 5.0 1, 10.9 1, 11.0 2"),
            (To(Measure::MeanPressure), "45 0, 44 1, 32 1, 31 2"),
            (To(Measure::Platelets), "100 0, 99 1"),
            (To(Measure::Inr), "1.3 0, 1.4 1"),
            (
                By(|inputs, value| Inputs { d_dimer_mg_per_litre: Some(value), ..inputs }),
                "2 0, 2.01 1",
            ),
            (
                By(|inputs, value| Inputs { fibrinogen_mg_per_dl: Some(value), ..inputs }),
                "100 0, 99 1",
            ),
            (To(Measure::GlasgowComaScale), "11 0, 10 1, 3 1"),
            (By(|inputs, _| Inputs { has_fixed_pupils: Some(true), ..inputs }), "1 2"),
            (By(dopamine), "1 1, 40 1"),
            (By(|inputs, dose| adrenaline(dopamine(inputs, dose), dose)), "1 2"),
        ],
    );
    let helped = |support| Inputs { respiratory_support: Some(support), ..child() };
    let by_mask =
        [(By(oxygenation), "400 0, 399 1, 99 1"), (By(saturation), "292 0, 291 1, 147 1")];
    check(bedside::phoenix, &helped(RespiratorySupport::Oxygen), &by_mask);
    let ventilated = [
        (By(oxygenation), "399 1, 200 1, 199 2, 100 2, 99 3"),
        (By(saturation), "292 0, 291 1, 220 1, 219 2, 148 2, 147 3"),
    ];
    check(bedside::phoenix, &helped(RespiratorySupport::Invasive), &ventilated);
    let by_age = [
        (0, "31 0, 30 1, 17 1, 16 2"),
        (1, "39 0, 38 1, 25 1, 24 2"),
        (12, "44 0, 43 1, 31 1, 30 2"),
        (24, "45 0, 44 1, 32 1, 31 2"),
        (60, "49 0, 48 1, 36 1, 35 2"),
        (144, "52 0, 51 1, 38 1, 37 2"),
    ];
    for (months, edges) in by_age {
        let child = Inputs { age_months: Some(months), ..child() };
        check(bedside::phoenix, &child, &[(To(Measure::MeanPressure), edges)]);
    }
}
