//! SOFA-2 (2025): scores six organ systems, taking current forms of treatment into account, from 0
//! to 24 points.
//!
//! Implements the table in Ranzani 2025. The thresholds were checked against four independent
//! public descriptions (the EBMcalc calculator, two implementations for MIMIC and one for other
//! intensive care databases), which agree. Unlike in SOFA, a value equal to a threshold belongs to
//! the more severe row. Sources that list the 1996 thresholds under the name SOFA-2 are wrong.

use schema_types::measure::Measure;

use super::finding::{Finding, Part, Reader, Scale, Score};
use super::inputs::{ExtracorporealOxygenation, Inputs, RespiratorySupport, Vasoactives};
use super::limits::{ADULT_YEARS_MIN, DAY_MICROS_MAX};
use super::result::{BedsideBand, BedsideResult, Points, ScoreName};
use super::sofa::format_drugs;

const SCORE: Score = Score {
    name: ScoreName {
        id: "sofa-2",
        title: "SOFA-2 (2025)",
        version: 1,
        purpose: "adults in intensive care: severity of dysfunction in six organ systems",
        source: "Ranzani OT et al. Development and validation of the Sequential Organ Failure \
            Assessment (SOFA)-2 score. JAMA 2025, doi:10.1001/jama.2025.20516",
    },
    // Published figures for SOFA do not apply, because the same patient scores differently in
    // SOFA-2.
    bands: &[
        BedsideBand { from: 0, word: "no organ dysfunction", meaning: "", source: "" },
        BedsideBand { from: 1, word: "organ dysfunction", meaning: "", source: "" },
    ],
};

/// The maximum respiration points without advanced support, however low the ratio is.
const UNSUPPORTED_POINTS_MAX: i32 = 2;

const COMA: Scale = Scale { decimals: 0, rows: &[(5, 4), (8, 3), (12, 2), (14, 1)], above: 0 };
/// Motor response points: obeys 0, localises 1, withdraws 2, abnormal flexion 3, extension or no
/// response 4.
const MOTOR: Scale = Scale { decimals: 0, rows: &[(2, 4), (3, 3), (4, 2), (5, 1)], above: 0 };
/// The ratio of arterial oxygen pressure to inspired oxygen fraction (PaO2/FiO2), in mmHg.
const OXYGENATION: Scale =
    Scale { decimals: 0, rows: &[(75, 4), (150, 3), (225, 2), (300, 1)], above: 0 };
/// The ratio of oxygen saturation to inspired oxygen fraction (SpO2/FiO2).
const SATURATION: Scale =
    Scale { decimals: 0, rows: &[(120, 4), (200, 3), (250, 2), (300, 1)], above: 0 };
/// The highest saturation, in percent, at which the SpO2/FiO2 ratio is informative.
const SATURATION_MAX: i64 = 97;
const MEAN_PRESSURE: Scale = Scale { decimals: 0, rows: &[(69, 1)], above: 0 };
/// The mean pressure scale for settings where vasoactive drugs are unavailable.
const PRESSURE_ALONE: Scale =
    Scale { decimals: 0, rows: &[(39, 4), (49, 3), (59, 2), (69, 1)], above: 0 };
/// The combined adrenaline and noradrenaline dose, in thousandths of a microgram per kilogram per
/// minute.
const CATECHOLAMINES: Scale = Scale { decimals: 3, rows: &[(200, 2), (400, 3)], above: 4 };
/// The dopamine dose when neither adrenaline nor noradrenaline is given, in thousandths of a
/// microgram per kilogram per minute.
const DOPAMINE: Scale = Scale { decimals: 3, rows: &[(0, 0), (20_000, 2), (40_000, 3)], above: 4 };
/// Bilirubin, in hundredths of mg/dL.
const BILIRUBIN: Scale =
    Scale { decimals: 2, rows: &[(120, 0), (300, 1), (600, 2), (1200, 3)], above: 4 };
/// Creatinine, in hundredths of mg/dL.
const CREATININE: Scale = Scale { decimals: 2, rows: &[(120, 0), (200, 1), (350, 2)], above: 3 };
/// Urine output, in hundredths of mL/kg/h. The thresholds are "below 0.5" and "below 0.3".
const URINE_6_HOURS: Scale = Scale { decimals: 2, rows: &[(49, 1)], above: 0 };
const URINE_12_HOURS: Scale = Scale { decimals: 2, rows: &[(0, 3), (49, 2)], above: 0 };
const URINE_24_HOURS: Scale = Scale { decimals: 2, rows: &[(29, 3)], above: 0 };
const PLATELETS: Scale =
    Scale { decimals: 0, rows: &[(50, 4), (80, 3), (100, 2), (150, 1)], above: 0 };

/// Computes SOFA-2 from the latest values of the past day.
#[must_use]
pub fn sofa2(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return SCORE.inapplicable("intended for adults; use the Phoenix score for children");
    }
    let reader = Reader { inputs, age_micros_max: DAY_MICROS_MAX };
    SCORE.sum(vec![
        brain(&reader),
        respiration(&reader),
        cardiovascular(&reader),
        Part::one("liver", BILIRUBIN.of(&reader, Measure::Bilirubin)),
        kidneys(&reader),
        Part::one("haemostasis", PLATELETS.of(&reader, Measure::Platelets)),
    ])
}

fn brain(reader: &Reader<'_>) -> Part {
    let mut coma = COMA.of(reader, Measure::GlasgowComaScale);
    if coma.missing.is_some() && reader.inputs.motor_response.is_some() {
        coma = MOTOR.of_count("motor-response", reader.inputs.motor_response, "of 6 (motor)");
    }
    let drug = Finding::support("delirium-drug", reader.inputs.gets_delirium_drug, 1);
    Part::worst("brain", [coma, drug])
}

fn respiration(reader: &Reader<'_>) -> Part {
    let points_max = match reader.inputs.respiratory_support {
        Some(support) if support >= RespiratorySupport::HighFlow => Points::exactly(4),
        Some(_) => Points::exactly(UNSUPPORTED_POINTS_MAX),
        None => Points { low: UNSUPPORTED_POINTS_MAX, high: 4 },
    };
    let [ratio, support] = reader
        .oxygenation(&OXYGENATION, &SATURATION, SATURATION_MAX)
        .limited_by_support(points_max);
    Part::worst("respiration", [ratio, support, lung_support(reader.inputs)])
}

/// Scores ECMO in the respiration component, regardless of its indication.
fn lung_support(inputs: &Inputs) -> Finding {
    let ecmo = inputs.extracorporeal_oxygenation;
    let is_running = ecmo.map(|ecmo| ecmo != ExtracorporealOxygenation::None);
    Finding::support("extracorporeal-oxygenation", is_running, 4)
}

fn cardiovascular(reader: &Reader<'_>) -> Part {
    let inputs = reader.inputs;
    let pressure = reader.mean_pressure();
    let for_circulation = inputs
        .extracorporeal_oxygenation
        .map(|ecmo| ecmo == ExtracorporealOxygenation::ForCirculation);
    let mut findings = vec![
        Finding::support("extracorporeal-oxygenation", for_circulation, 4),
        Finding::support("circulatory-device", inputs.has_circulatory_device, 4),
    ];
    if inputs.are_vasoactives_unavailable {
        findings.push(PRESSURE_ALONE.finding(pressure, "mmHg"));
    } else {
        findings.push(MEAN_PRESSURE.finding(pressure, "mmHg"));
        findings.push(drugs(inputs.vasoactives));
    }
    Part::worst("cardiovascular", findings)
}

fn drugs(given: Option<Vasoactives>) -> Finding {
    let Some(given) = given else {
        return Finding::absent("vasoactives", 4);
    };
    let sum = given.adrenaline + given.noradrenaline;
    let has_other = !given.dobutamine.is_zero() || given.others > 0;
    let points = if sum.is_zero() {
        let by_other = if has_other { 2 } else { 0 };
        DOPAMINE.points(given.dopamine).max(by_other)
    } else {
        let is_joined = has_other || !given.dopamine.is_zero();
        (CATECHOLAMINES.points(sum) + i32::from(is_joined)).min(4)
    };
    Finding { shown: format_drugs(&given), ..Finding::known(points, String::new()) }
}

fn kidneys(reader: &Reader<'_>) -> Part {
    let inputs = reader.inputs;
    let unit = "mL/kg/h";
    Part::worst(
        "kidneys",
        [
            CREATININE.of(reader, Measure::Creatinine),
            URINE_6_HOURS.of_input("urine-rate-6-hours", inputs.urine_rate_6_hours, unit),
            URINE_12_HOURS.of_input("urine-rate-12-hours", inputs.urine_rate_12_hours, unit),
            URINE_24_HOURS.of_input("urine-rate-24-hours", inputs.urine_rate_24_hours, unit),
            Finding::support("renal-replacement", inputs.has_renal_replacement, 4),
        ],
    )
}
