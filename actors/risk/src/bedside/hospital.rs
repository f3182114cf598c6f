//! The HOSPITAL score: the risk of potentially avoidable readmission within 30 days (0 to 13
//! points).
//!
//! Two scales for previous admissions are in use. The 2013 derivation study has the categories 0, 1
//! to 5, and more than 5; the 2016 international validation has 0 to 1, 2 to 5, and more than 5.
//! The scores are otherwise identical, and each is provided under its own name.

use schema_types::measure::Measure;
use schema_types::time::MICROS_PER_DAY;

use super::finding::{Finding, Part, Reader, Scale, Score};
use super::inputs::{Inputs, Setting};
use super::limits::{ADULT_YEARS_MIN, STAY_MICROS_MAX};
use super::result::{BedsideBand, BedsideResult, ScoreName};

const DONZE_2013: &str = "Donz\u{e9} J et al. Potentially avoidable 30-day hospital readmissions \
    in medical patients: derivation and validation of a prediction model. JAMA Intern Med \
    2013;173:632-638";
const DONZE_2016: &str = "Donz\u{e9} JD et al. International validity of the HOSPITAL score to \
    predict 30-day potentially avoidable hospital readmissions. JAMA Intern Med 2016;176:496-502";

const PURPOSE: &str = "adults discharged from a medical ward: avoidable readmission within 30 days";

const BANDS: &[BedsideBand] = &[
    BedsideBand { from: 0, word: "low risk", meaning: "5.8 % were readmitted", source: DONZE_2016 },
    BedsideBand {
        from: 5,
        word: "intermediate risk",
        meaning: "11.9 % were readmitted",
        source: DONZE_2016,
    },
    BedsideBand {
        from: 7,
        word: "high risk",
        meaning: "22.8 % were readmitted",
        source: DONZE_2016,
    },
];

const SCORE_2013: Score = Score {
    name: ScoreName {
        id: "hospital-2013",
        title: "HOSPITAL (2013)",
        version: 1,
        purpose: PURPOSE,
        source: DONZE_2013,
    },
    bands: BANDS,
};
const SCORE_2016: Score = Score {
    name: ScoreName {
        id: "hospital-2016",
        title: "HOSPITAL (2016)",
        version: 1,
        purpose: PURPOSE,
        source: DONZE_2016,
    },
    bands: BANDS,
};

/// Haemoglobin in tenths of g/dL. Below 12 g/dL scores a point.
const HAEMOGLOBIN: Scale = Scale { decimals: 1, rows: &[(119, 1)], above: 0 };
const SODIUM: Scale = Scale { decimals: 0, rows: &[(134, 1)], above: 0 };
const LENGTH_OF_STAY: Scale = Scale { decimals: 0, rows: &[(4, 0)], above: 2 };
const ADMISSIONS_2013: Scale = Scale { decimals: 0, rows: &[(0, 0), (5, 2)], above: 5 };
const ADMISSIONS_2016: Scale = Scale { decimals: 0, rows: &[(1, 0), (5, 2)], above: 5 };

/// Computes the HOSPITAL score with the 2013 scale for previous admissions.
#[must_use]
pub fn hospital_2013(inputs: &Inputs) -> BedsideResult {
    hospital(&SCORE_2013, &ADMISSIONS_2013, inputs)
}

/// Computes the HOSPITAL score with the 2016 scale for previous admissions.
#[must_use]
pub fn hospital_2016(inputs: &Inputs) -> BedsideResult {
    hospital(&SCORE_2016, &ADMISSIONS_2016, inputs)
}

fn hospital(score: &Score, admissions: &Scale, inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return score.inapplicable("made for adults");
    }
    if inputs.setting == Some(Setting::Outpatient) {
        return score.inapplicable("made for the end of a stay in hospital");
    }
    let reader = Reader { inputs, age_micros_max: value_age_limit_micros(inputs) };
    let days = inputs.length_of_stay_days;
    let earlier = inputs.admissions_in_year;
    score.sum(vec![
        Part::one("haemoglobin", HAEMOGLOBIN.of(&reader, Measure::Haemoglobin)),
        Part::one("oncology", Finding::fact("from-oncology", inputs.is_from_oncology, 2)),
        Part::one("sodium", SODIUM.of(&reader, Measure::Sodium)),
        Part::one("procedure", Finding::fact("procedure", inputs.had_procedure, 1)),
        Part::one(
            "index-type",
            Finding::fact("emergency-admission", inputs.is_emergency_admission, 1),
        ),
        Part::one("admissions", admissions.of_count("admissions", earlier, "in the year before")),
        Part::one("length-of-stay", LENGTH_OF_STAY.of_count("length-of-stay", days, "days")),
    ])
}

/// Returns the maximum age of a value: the last value of the encounter counts, however old it is.
/// An encounter of unknown length is assumed to be short.
fn value_age_limit_micros(inputs: &Inputs) -> i64 {
    let days = inputs.length_of_stay_days.map(|days| i64::from(days).saturating_add(1));
    days.map_or(STAY_MICROS_MAX, |days| days.saturating_mul(MICROS_PER_DAY))
}
