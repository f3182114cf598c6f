//! SOFA: the degree of dysfunction in six organ systems (0 to 24 points).
//!
//! This follows Vincent 1996, table 3. The thresholds agree with the public implementation for
//! MIMIC (MIT-LCP/mimic-code, `sofa.sql`), which also resolves an ambiguity in the printed table: a
//! bilirubin of exactly 12.0 mg/dL gives 4 points.

use rust_decimal::Decimal;
use schema_types::measure::Measure;

use super::finding::{Finding, Part, Reader, Scale, Score, quantity};
use super::inputs::{Inputs, RespiratorySupport, Vasoactives};
use super::limits::{ADULT_YEARS_MIN, DAY_MICROS_MAX};
use super::result::{BedsideBand, BedsideResult, Points, ScoreName};

const SCORE: Score = Score {
    name: ScoreName {
        id: "sofa",
        title: "SOFA (1996)",
        version: 1,
        purpose: "seriously ill adults: degree of dysfunction in six organ systems",
        source: "Vincent JL et al. The SOFA (Sepsis-related Organ Failure Assessment) score to \
            describe organ dysfunction/failure. Intensive Care Med 1996;22:707-710",
    },
    bands: &[
        BedsideBand { from: 0, word: "none or little organ dysfunction", meaning: "", source: "" },
        BedsideBand {
            from: 2,
            word: "organ dysfunction",
            meaning: "with suspected infection, a rise by 2 points or more is sepsis; about 10 % \
                of such people died in hospital",
            source: "Singer M et al. JAMA 2016;315:801-810",
        },
        BedsideBand {
            from: 12,
            word: "severe organ failure",
            meaning: "more than 90 % of those with a first score above 11 died",
            source: "Ferreira FL et al. JAMA 2001;286:1754-1758",
        },
    ],
};

/// The maximum points without ventilatory support, however low the ratio is.
const UNVENTILATED_POINTS_MAX: i32 = 2;

/// The PaO2/FiO2 ratio, in mmHg.
const OXYGENATION: Scale =
    Scale { decimals: 0, rows: &[(99, 4), (199, 3), (299, 2), (399, 1)], above: 0 };
const PLATELETS: Scale =
    Scale { decimals: 0, rows: &[(19, 4), (49, 3), (99, 2), (149, 1)], above: 0 };
/// Bilirubin, in tenths of mg/dL.
const BILIRUBIN: Scale =
    Scale { decimals: 1, rows: &[(11, 0), (19, 1), (59, 2), (119, 3)], above: 4 };
const MEAN_PRESSURE: Scale = Scale { decimals: 0, rows: &[(69, 1)], above: 0 };
const COMA: Scale = Scale { decimals: 0, rows: &[(5, 4), (9, 3), (12, 2), (14, 1)], above: 0 };
/// Creatinine, in tenths of mg/dL.
const CREATININE: Scale =
    Scale { decimals: 1, rows: &[(11, 0), (19, 1), (34, 2), (49, 3)], above: 4 };
/// Urine output, in mL per day.
const URINE: Scale = Scale { decimals: 0, rows: &[(199, 4), (499, 3)], above: 0 };

/// Computes SOFA from the latest values of the last 24 hours.
#[must_use]
pub fn sofa(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return SCORE.inapplicable("made for adults; Phoenix is the score for children");
    }
    let reader = Reader { inputs, age_micros_max: DAY_MICROS_MAX };
    SCORE.sum(vec![
        respiration(&reader),
        Part::one("coagulation", PLATELETS.of(&reader, Measure::Platelets)),
        Part::one("liver", BILIRUBIN.of(&reader, Measure::Bilirubin)),
        Part::worst(
            "cardiovascular",
            [MEAN_PRESSURE.finding(reader.mean_pressure(), "mmHg"), drugs(inputs.vasoactives)],
        ),
        Part::one("nervous-system", COMA.of(&reader, Measure::GlasgowComaScale)),
        Part::worst(
            "kidneys",
            [
                CREATININE.of(&reader, Measure::Creatinine),
                URINE.of_input("urine-24-hours", inputs.urine_24_hours_ml, "mL a day"),
            ],
        ),
    ])
}

fn respiration(reader: &Reader<'_>) -> Part {
    let ratio = OXYGENATION.finding(reader.over_inspired_oxygen(Measure::ArterialOxygen), "mmHg");
    let points_max = match reader.inputs.respiratory_support {
        Some(support) if support >= RespiratorySupport::NonInvasive => Points::exactly(4),
        Some(_) => Points::exactly(UNVENTILATED_POINTS_MAX),
        None => Points { low: UNVENTILATED_POINTS_MAX, high: 4 },
    };
    Part::worst("respiration", ratio.limited_by_support(points_max))
}

fn drugs(given: Option<Vasoactives>) -> Finding {
    let Some(given) = given else {
        return Finding::absent("vasoactives", 4);
    };
    let highest = given.adrenaline.max(given.noradrenaline);
    let points = if given.dopamine > Decimal::from(15) || highest > Decimal::new(1, 1) {
        4
    } else if given.dopamine > Decimal::from(5) || highest > Decimal::ZERO {
        3
    } else if given.dopamine > Decimal::ZERO || given.dobutamine > Decimal::ZERO {
        2
    } else {
        0
    };
    Finding { shown: format_drugs(&given), ..Finding::known(points, String::new()) }
}

/// Formats the doses of the drugs being given, for display.
pub(super) fn format_drugs(given: &Vasoactives) -> Option<String> {
    let doses = [
        ("dopamine", given.dopamine),
        ("dobutamine", given.dobutamine),
        ("adrenaline", given.adrenaline),
        ("noradrenaline", given.noradrenaline),
    ];
    let running = doses.into_iter().filter(|(_, dose)| !dose.is_zero());
    let mut shown: Vec<String> = running
        .map(|(drug, dose)| format!("{drug} {}", quantity(dose, "\u{b5}g/kg/min")))
        .collect();
    if given.others > 0 {
        shown.push(format!("{} other", given.others));
    }
    (!shown.is_empty()).then(|| shown.join(", "))
}
