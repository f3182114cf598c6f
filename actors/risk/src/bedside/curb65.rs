//! CURB-65: the severity of community-acquired pneumonia (0 to 5 points).

use rust_decimal::Decimal;
use schema_types::measure::Measure;

use super::finding::{Finding, Part, Reader, Scale, Score};
use super::inputs::Inputs;
use super::limits::{ADULT_YEARS_MIN, DAY_MICROS_MAX};
use super::result::{BedsideBand, BedsideResult, ScoreName};

/// Lim 2003, table of the derivation cohort.
const LIM: &str = "Lim WS et al. Defining community acquired pneumonia severity on presentation to \
    hospital: an international derivation and validation study. Thorax 2003;58:377-382";

const SCORE: Score = Score {
    name: ScoreName {
        id: "curb-65",
        title: "CURB-65",
        version: 1,
        purpose: "adults presenting with community-acquired pneumonia: risk of death",
        source: LIM,
    },
    bands: &[
        band(0, "low severity", "0.7 % died within 30 days"),
        band(1, "low severity", "3.2 % died within 30 days"),
        band(2, "moderate severity", "13 % died within 30 days"),
        band(3, "high severity", "17 % died within 30 days"),
        band(4, "high severity", "41.5 % died within 30 days"),
        band(5, "high severity", "57 % died within 30 days"),
    ],
};

const fn band(from: i32, word: &'static str, meaning: &'static str) -> BedsideBand {
    BedsideBand { from, word, meaning, source: LIM }
}

/// New confusion or a lower level of consciousness; 0 means alert.
const CONFUSION: Scale = Scale { decimals: 0, rows: &[(0, 0)], above: 1 };
/// Urea in tenths of mmol/L. More than 7 mmol/L scores a point.
const UREA: Scale = Scale { decimals: 1, rows: &[(70, 0)], above: 1 };
const RESPIRATORY_RATE: Scale = Scale { decimals: 0, rows: &[(29, 0)], above: 1 };
const SYSTOLIC: Scale = Scale { decimals: 0, rows: &[(89, 1)], above: 0 };
const DIASTOLIC: Scale = Scale { decimals: 0, rows: &[(60, 1)], above: 0 };
const AGE: Scale = Scale { decimals: 0, rows: &[(64, 0)], above: 1 };

/// The urea nitrogen in 1 mmol/L of urea, in thousandths of mg/dL. Urea has two nitrogen atoms.
const UREA_NITROGEN_PER_MMOL: i64 = 2_801;

/// Computes CURB-65 from the values of the last 24 hours.
#[must_use]
pub fn curb65(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return SCORE.inapplicable("made for adults");
    }
    let reader = Reader { inputs, age_micros_max: DAY_MICROS_MAX };
    let urea = reader.value(Measure::UreaNitrogen);
    let urea = urea.map(|nitrogen| nitrogen / Decimal::new(UREA_NITROGEN_PER_MMOL, 3));
    SCORE.sum(vec![
        Part::one("confusion", confusion(&reader)),
        Part::one("urea", UREA.finding(urea, "mmol/L")),
        Part::one("respiratory-rate", RESPIRATORY_RATE.of(&reader, Measure::RespiratoryRate)),
        Part::worst(
            "blood-pressure",
            [
                SYSTOLIC.of(&reader, Measure::SystolicPressure),
                DIASTOLIC.of(&reader, Measure::DiastolicPressure),
            ],
        ),
        Part::one("age", AGE.of_count("age", inputs.age_years(), "years")),
    ])
}

fn confusion(reader: &Reader<'_>) -> Finding {
    let found = CONFUSION.of(reader, Measure::Consciousness);
    let shown = if found.points.low > 0 { "confused or less awake" } else { "alert" };
    Finding { shown: found.shown.map(|_| shown.to_owned()), ..found }
}
