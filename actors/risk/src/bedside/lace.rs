//! The LACE index: the risk of death or readmission within 30 days of discharge (0 to 19 points).
//!
//! This follows van Walraven 2010, table 3. Comorbidity has its own weights, which differ from
//! those of the Charlson index: heart failure scores 2 points in LACE and 1 in Charlson. The
//! "modified LACE", which gives 6 points for a stay of two weeks, is a different score.

use super::codes::Comorbidities;
use super::finding::{Finding, Part, Scale, Score};
use super::groups::Comorbidity;
use super::inputs::{Inputs, Setting};
use super::limits::ADULT_YEARS_MIN;
use super::result::{BedsideBand, BedsideResult, ScoreName};

const LACE: &str = "van Walraven C et al. Derivation and validation of an index to predict early \
    death or unplanned readmission after discharge from hospital to the community. CMAJ \
    2010;182:551-557";

const SCORE: Score = Score {
    name: ScoreName {
        id: "lace",
        title: "LACE",
        version: 1,
        purpose: "adults discharged from hospital: death or unplanned readmission within 30 days",
        source: LACE,
    },
    bands: &[
        BedsideBand { from: 0, word: "low risk", meaning: "2.0 % at 0 points", source: LACE },
        BedsideBand { from: 5, word: "moderate risk", meaning: "", source: "" },
        BedsideBand { from: 10, word: "high risk", meaning: "43.7 % at 19 points", source: LACE },
    ],
};

const LENGTH_OF_STAY: Scale =
    Scale { decimals: 0, rows: &[(0, 0), (1, 1), (2, 2), (3, 3), (6, 4), (13, 5)], above: 7 };
const COMORBIDITY: Scale = Scale { decimals: 0, rows: &[(0, 0), (1, 1), (2, 2), (3, 3)], above: 5 };
const EMERGENCY_VISITS: Scale =
    Scale { decimals: 0, rows: &[(0, 0), (1, 1), (2, 2), (3, 3)], above: 4 };

/// Computes the LACE index at discharge.
#[must_use]
pub fn lace(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return SCORE.inapplicable("made for adults");
    }
    if inputs.setting == Some(Setting::Outpatient) {
        return SCORE.inapplicable("made for the end of a stay in hospital");
    }
    let visits = inputs.emergency_visits_in_6_months;
    SCORE.sum(vec![
        Part::one(
            "length-of-stay",
            LENGTH_OF_STAY.of_count("length-of-stay", inputs.length_of_stay_days, "days"),
        ),
        Part::one("acuity", Finding::fact("emergency-admission", inputs.is_emergency_admission, 3)),
        Part::one("comorbidity", comorbidity(inputs.comorbidities.as_ref())),
        Part::one(
            "emergency-visits",
            EMERGENCY_VISITS.of_count("emergency-visits", visits, "in 6 months"),
        ),
    ])
}

fn comorbidity(known: Option<&Comorbidities>) -> Finding {
    let weight = known.map(|known| known.counted().map(weight).sum::<u32>());
    COMORBIDITY.of_count("diagnoses", weight, "by the weights of LACE")
}

/// Returns a disease's weight in the LACE tool, on which two public descriptions agree. Paralysis
/// and ulcers have no weight.
const fn weight(disease: Comorbidity) -> u32 {
    match disease {
        Comorbidity::PepticUlcer | Comorbidity::Paralysis => 0,
        Comorbidity::MyocardialInfarction
        | Comorbidity::PeripheralVascular
        | Comorbidity::Cerebrovascular
        | Comorbidity::Diabetes => 1,
        Comorbidity::HeartFailure
        | Comorbidity::ChronicPulmonary
        | Comorbidity::DiabetesWithComplications
        | Comorbidity::MildLiver
        | Comorbidity::MildKidney
        | Comorbidity::Cancer => 2,
        Comorbidity::Dementia | Comorbidity::Rheumatic => 3,
        Comorbidity::SevereLiver | Comorbidity::Kidney | Comorbidity::Hiv => 4,
        Comorbidity::MetastaticCancer => 6,
    }
}
