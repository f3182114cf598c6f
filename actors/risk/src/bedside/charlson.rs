//! The Charlson comorbidity index, which predicts mortality from comorbidities (0 to 29 points).
//!
//! It applies the weights of Charlson 1987 to the disease categories of Quan 2005. If two stages of
//! one disease are present, only the more severe counts.

use std::collections::BTreeMap;

use super::codes::Comorbidities;
use super::finding::{Finding, Part, Score};
use super::groups::Comorbidity;
use super::inputs::Inputs;
use super::limits::ADULT_YEARS_MIN;
use super::result::{BedsideBand, BedsideResult, ScoreName};

const CHARLSON: &str = "Charlson ME et al. A new method of classifying prognostic comorbidity in \
    longitudinal studies. J Chronic Dis 1987;40:373-383";

const SCORE: Score = Score {
    name: ScoreName {
        id: "charlson",
        title: "Charlson comorbidity index",
        version: 1,
        purpose: "adults: mortality risk from comorbidities",
        source: "Charlson ME et al. J Chronic Dis 1987;40:373-383; codes: Quan H et al. Med Care \
            2005;43:1130-1139",
    },
    bands: &[
        band(0, "none", "12 % died within a year"),
        band(1, "mild", "26 % died within a year"),
        band(3, "moderate", "52 % died within a year"),
        band(5, "severe", "85 % died within a year"),
    ],
};

const fn band(from: i32, word: &'static str, meaning: &'static str) -> BedsideBand {
    BedsideBand { from, word, meaning, source: CHARLSON }
}

/// Maps coded diagnoses, given as pairs of code system and code, to comorbidities. It accepts the
/// notations of ICD-10, ICD-10-GM and ICD-10-CM that hospitals use, and lists every skipped code
/// with the reason. SNOMED CT is not supported, because no redistributable mapping exists.
pub fn comorbidities<'a>(codes: impl Iterator<Item = (&'a str, &'a str)>) -> Comorbidities {
    let mut comorbidities = Comorbidities::default();
    for (system, code) in codes {
        comorbidities.add(system, code);
    }
    comorbidities
}

/// Computes the Charlson index, without the age adjustment.
#[must_use]
pub fn charlson(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return SCORE.inapplicable("made for adults");
    }
    let Some(known) = &inputs.comorbidities else {
        return SCORE.sum(vec![Part::one("diagnoses", Finding::absent("diagnoses", points_max()))]);
    };
    let parts = known.counted().map(|disease| {
        let code = known.found.get(&disease).cloned().unwrap_or_default();
        Part::one(disease.label(), Finding::known(weight(disease), code))
    });
    let parts: Vec<Part> = parts.collect();
    if parts.is_empty() {
        let none = Finding::known(0, "none of the list".to_owned());
        return SCORE.sum(vec![Part::one("diagnoses", none)]);
    }
    SCORE.sum(parts)
}

/// Returns the score of a patient who has every listed disease.
fn points_max() -> i32 {
    let found: BTreeMap<_, _> = Comorbidity::ALL.iter().map(|all| (*all, String::new())).collect();
    Comorbidities { found, not_counted: Vec::new() }.counted().map(weight).sum()
}

const fn weight(disease: Comorbidity) -> i32 {
    match disease {
        Comorbidity::MyocardialInfarction
        | Comorbidity::HeartFailure
        | Comorbidity::PeripheralVascular
        | Comorbidity::Cerebrovascular
        | Comorbidity::Dementia
        | Comorbidity::ChronicPulmonary
        | Comorbidity::Rheumatic
        | Comorbidity::PepticUlcer
        | Comorbidity::MildLiver
        | Comorbidity::Diabetes => 1,
        Comorbidity::DiabetesWithComplications
        | Comorbidity::Paralysis
        | Comorbidity::MildKidney
        | Comorbidity::Kidney
        | Comorbidity::Cancer => 2,
        Comorbidity::SevereLiver => 3,
        Comorbidity::MetastaticCancer | Comorbidity::Hiv => 6,
    }
}
