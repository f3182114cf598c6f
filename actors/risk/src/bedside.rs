//! On-demand clinical scores, computed for an encounter, a discharge or a diagnosis instead of for
//! every new value.
//!
//! Each score is a function of [`Inputs`] that returns a [`BedsideResult`]: the points as a range
//! (a single number if all inputs are present), the points and source value of each component (a
//! "part"), the missing inputs, and the interpretation of the total with its citation. A missing
//! input is not zero: it widens the range by the most it could add. The code reads no clock or
//! record and uses no floating point, so the same inputs give the same result on every machine
//! (DET-1).
//!
//! The scoring tables are data, and each cites the publication it was taken from. If two published
//! versions are in use, both are provided under separate names.

mod charlson;
mod codes;
mod curb65;
mod finding;
mod groups;
mod hospital;
mod inputs;
mod lace;
mod limits;
mod logarithm;
mod meld;
mod pews;
mod phoenix;
mod result;
mod sofa;
mod sofa2;

pub use charlson::{charlson, comorbidities};
pub use codes::{Comorbidities, NotCounted, WhyNotCounted};
pub use curb65::curb65;
pub use groups::Comorbidity;
pub use hospital::{hospital_2013, hospital_2016};
pub use inputs::{
    Behaviour, BreathingEffort, ExtracorporealOxygenation, Inputs, Measured, RespiratorySupport,
    Setting, SkinColour, Vasoactives,
};
pub use lace::lace;
pub use meld::{meld, meld_3, meld_na};
pub use pews::pews_brighton;
pub use phoenix::phoenix;
pub use result::{
    BedsideBand, BedsidePart, BedsideResult, MissingInput, Points, ScoreName, WhyMissing,
};
pub use sofa::sofa;
pub use sofa2::sofa2;

/// A function that computes a score from the available inputs.
pub type BedsideScore = fn(&Inputs) -> BedsideResult;

/// Every score, in the order in which [`all`] returns them.
pub const SCORES: &[BedsideScore] = &[
    sofa,
    sofa2,
    phoenix,
    pews_brighton,
    curb65,
    meld,
    meld_na,
    meld_3,
    charlson,
    lace,
    hospital_2013,
    hospital_2016,
];

/// Computes every score for a patient. A score that was not designed for the patient's age or
/// setting has no points, and gives the reason in [`BedsideResult::not_applicable`].
#[must_use]
pub fn all(inputs: &Inputs) -> Vec<BedsideResult> {
    SCORES.iter().map(|score| score(inputs)).collect()
}
