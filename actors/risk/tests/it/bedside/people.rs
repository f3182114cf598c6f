//! Baseline patients who have every input and score zero.

use actors_risk::bedside::{
    BedsideResult, BedsideScore, Behaviour, BreathingEffort, Comorbidities, Inputs, Points,
    RespiratorySupport, Setting, SkinColour,
};
use rust_decimal::Decimal;
use schema_types::measure::Measure;
use schema_types::patient::AdministrativeSex;

use crate::chart::decimal;

/// Values for a healthy adult, which score zero in every score.
const VALUES: &[(Measure, &str)] = &[
    (Measure::ArterialOxygen, "95"),
    (Measure::InspiredOxygen, "21"),
    (Measure::OxygenSaturation, "98"),
    (Measure::OxygenFlow, "0"),
    (Measure::Platelets, "250"),
    (Measure::Bilirubin, "0.6"),
    (Measure::MeanPressure, "90"),
    (Measure::SystolicPressure, "120"),
    (Measure::DiastolicPressure, "75"),
    (Measure::GlasgowComaScale, "15"),
    (Measure::Consciousness, "0"),
    (Measure::Creatinine, "0.8"),
    (Measure::RespiratoryRate, "14"),
    (Measure::HeartRate, "80"),
    (Measure::UreaNitrogen, "14"),
    (Measure::Inr, "1.0"),
    (Measure::Sodium, "140"),
    (Measure::Albumin, "4.2"),
    (Measure::Haemoglobin, "14"),
    (Measure::Lactate, "1.0"),
];

pub(super) fn adult() -> Inputs {
    let inputs = Inputs {
        age_months: Some(40 * 12),
        sex: Some(AdministrativeSex::Male),
        setting: Some(Setting::Inpatient),
        respiratory_support: Some(RespiratorySupport::None),
        gets_delirium_drug: Some(false),
        has_fixed_pupils: Some(false),
        d_dimer_mg_per_litre: Some(decimal("0.3")),
        fibrinogen_mg_per_dl: Some(decimal("300")),
        urine_24_hours_ml: Some(decimal("1500")),
        urine_rate_6_hours: Some(Decimal::ONE),
        urine_rate_12_hours: Some(Decimal::ONE),
        urine_rate_24_hours: Some(Decimal::ONE),
        comorbidities: Some(Comorbidities::default()),
        length_of_stay_days: Some(0),
        is_emergency_admission: Some(false),
        emergency_visits_in_6_months: Some(0),
        admissions_in_year: Some(0),
        is_from_oncology: Some(false),
        had_procedure: Some(false),
        behaviour: Some(Behaviour::Playing),
        skin_colour: Some(SkinColour::Pink),
        capillary_refill_seconds: Some(Decimal::ONE),
        breathing_effort: Some(BreathingEffort::Normal),
        has_frequent_nebulisers: Some(false),
        has_persistent_vomiting: Some(false),
        ..Inputs::default()
    };
    let inputs = inputs.without_organ_support();
    VALUES.iter().fold(inputs, |inputs, (measure, value)| inputs.with(*measure, decimal(value)))
}

/// A child of two years.
pub(super) fn child() -> Inputs {
    let mut child = adult().with(Measure::HeartRate, decimal("100"));
    child.age_months = Some(24);
    child.with(Measure::RespiratoryRate, decimal("30"))
}

pub(super) fn total(score: BedsideScore, inputs: &Inputs) -> Points {
    score(inputs).points.unwrap()
}

/// Returns the total, asserting that it is exact rather than a range.
pub(super) fn exact(result: &BedsideResult) -> i32 {
    let points = result.points.unwrap();
    assert!(points.is_exact(), "{result:?}");
    points.low
}
