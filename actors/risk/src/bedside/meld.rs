//! MELD, MELD-Na and MELD 3.0: the urgency of transplantation in end-stage liver disease.
//!
//! These formulas use logarithms, which are computed in integer arithmetic. Rounding is half away
//! from zero and happens only where OPTN policy 9 rounds: MELD to an integer before sodium is
//! added, and the final total. A missing value is replaced by its minimum and maximum, because in
//! these formulas the extremes of the total occur at the extremes of the values.

use rust_decimal::Decimal;
use schema_types::measure::Measure;
use schema_types::patient::AdministrativeSex;

use crate::table::round;

use super::finding::{Part, Reader, Score, display_unit, quantity};
use super::inputs::Inputs;
use super::limits::{ADULT_YEARS_MIN, MELD_MICROS_MAX, MELD_YEARS_MIN};
use super::logarithm::ln;
use super::result::{BedsideBand, BedsideResult, MissingInput, Points, ScoreName, WhyMissing};

const PURPOSE: &str =
    "patients aged 12 or over with chronic liver disease: risk of death within 3 months";
const TOO_YOUNG: &str = "made for people from 12 years; PELD is the score for children";
const WIESNER: &str = "Wiesner R et al. Gastroenterology 2003;124:91-96";

const MELD: Score = Score {
    name: ScoreName {
        id: "meld",
        title: "MELD",
        version: 1,
        purpose: PURPOSE,
        source: "Kamath PS et al. Hepatology 2001;33:464-470, with the limits of OPTN policy 9",
    },
    bands: &[
        band(6, "low", "1.9 % of people in hospital died within 3 months"),
        band(10, "moderate", "6.0 % of people in hospital died within 3 months"),
        band(20, "high", "19.6 % of people in hospital died within 3 months"),
        band(30, "very high", "52.6 % of people in hospital died within 3 months"),
        band(40, "extreme", "71.3 % of people in hospital died within 3 months"),
    ],
};
const MELD_NA: Score = Score {
    name: ScoreName {
        id: "meld-na",
        title: "MELD-Na",
        version: 1,
        purpose: PURPOSE,
        source: "Kim WR et al. N Engl J Med 2008;359:1018-1026, as in OPTN policy 9 of 2016",
    },
    bands: WITHOUT_FIGURES,
};
const MELD_3: Score = Score {
    name: ScoreName {
        id: "meld-3",
        title: "MELD 3.0",
        version: 1,
        purpose: PURPOSE,
        source: "Kim WR et al. MELD 3.0: the Model for End-Stage Liver Disease updated for the \
            modern era. Gastroenterology 2021;161:1887-1895",
    },
    bands: WITHOUT_FIGURES,
};

/// The mortality figures of MELD do not apply to its successors, so these bands reuse only its
/// thresholds and labels.
const WITHOUT_FIGURES: &[BedsideBand] = &[
    BedsideBand { from: 6, word: "low", meaning: "", source: "" },
    BedsideBand { from: 10, word: "moderate", meaning: "", source: "" },
    BedsideBand { from: 20, word: "high", meaning: "", source: "" },
    BedsideBand { from: 30, word: "very high", meaning: "", source: "" },
    BedsideBand { from: 40, word: "extreme", meaning: "", source: "" },
];

const fn band(from: i32, word: &'static str, meaning: &'static str) -> BedsideBand {
    BedsideBand { from, word, meaning, source: WIESNER }
}

/// The maximum of MELD and MELD-Na. The MELD 3.0 publication sets no maximum.
const POINTS_MAX: Decimal = Decimal::from_parts(40, 0, 0, false, 0);
/// MELD-Na applies no sodium adjustment to a MELD score at or below this value.
const WITHOUT_SODIUM_MAX: Decimal = Decimal::from_parts(11, 0, 0, false, 0);
const SODIUM_MAX: Decimal = Decimal::from_parts(137, 0, 0, false, 0);

/// Computes MELD from the latest values.
#[must_use]
pub fn meld(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(MELD_YEARS_MIN) {
        return MELD.inapplicable(TOO_YOUNG);
    }
    let terms = Terms::read(inputs, 4);
    let totals = terms.logarithms().into_iter().map(|logs| logs.meld().min(POINTS_MAX));
    MELD.total(terms.parts(), range(totals))
}

/// Computes MELD-Na, which adds sodium.
#[must_use]
pub fn meld_na(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(MELD_YEARS_MIN) {
        return MELD_NA.inapplicable(TOO_YOUNG);
    }
    let terms = Terms::read(inputs, 4);
    let sodium = Term::sodium(inputs);
    let totals = terms.logarithms().into_iter().flat_map(|logs| {
        let meld = logs.meld();
        sodium.values.iter().map(move |sodium| with_sodium(meld, *sodium).min(POINTS_MAX))
    });
    let total = range(totals);
    MELD_NA.total([terms.parts(), vec![sodium.part()]].concat(), total)
}

/// Computes MELD 3.0, which adds albumin and sex.
#[must_use]
pub fn meld_3(inputs: &Inputs) -> BedsideResult {
    if inputs.is_younger_than(MELD_YEARS_MIN) {
        return MELD_3.inapplicable(TOO_YOUNG);
    }
    let terms = Terms::read(inputs, 3);
    let (sodium, albumin) = (Term::sodium(inputs), Term::albumin(inputs));
    let (sexes, sex) = extra_for_sex(inputs);
    let mut totals = Vec::new();
    for logs in terms.logarithms() {
        for sodium in &sodium.values {
            for albumin in &albumin.values {
                let total = logs.meld_3(*sodium, *albumin);
                totals.extend(sexes.iter().map(|extra| round(total + extra, 0)));
            }
        }
    }
    let parts = [terms.parts(), vec![sodium.part(), albumin.part(), sex]].concat();
    MELD_3.total(parts, range(totals.into_iter()))
}

/// A value in a formula or, if it is missing, its minimum and maximum.
#[derive(Debug)]
struct Term {
    measure: Measure,
    values: Vec<Decimal>,
    shown: Result<String, MissingInput>,
}

impl Term {
    fn read(inputs: &Inputs, measure: Measure, low: Decimal, high: Decimal) -> Self {
        let value = Reader { inputs, age_micros_max: MELD_MICROS_MAX }.value(measure);
        let values = value.map_or(vec![low, high], |value| vec![value.clamp(low, high)]);
        let shown = value.map(|value| quantity(value, display_unit(measure)));
        Self { measure, values, shown }
    }

    /// Reads a value with a lower bound of 1 and no upper bound other than plausibility.
    fn from_one(inputs: &Inputs, measure: Measure) -> Self {
        Self::read(inputs, measure, Decimal::ONE, Decimal::from(measure.plausible().1))
    }

    fn sodium(inputs: &Inputs) -> Self {
        Self::read(inputs, Measure::Sodium, Decimal::from(125), SODIUM_MAX)
    }

    fn albumin(inputs: &Inputs) -> Self {
        Self::read(inputs, Measure::Albumin, Decimal::new(15, 1), Decimal::new(35, 1))
    }

    fn part(&self) -> Part {
        Part::term(self.measure.label(), self.shown.clone())
    }
}

/// The terms common to all three formulas.
#[derive(Debug)]
struct Terms {
    creatinine: Term,
    dialysis: Result<String, MissingInput>,
    bilirubin: Term,
    inr: Term,
}

impl Terms {
    /// Reads the terms. A patient on dialysis is given the formula's maximum creatinine.
    fn read(inputs: &Inputs, creatinine_max: i64) -> Self {
        let highest = Decimal::from(creatinine_max);
        let mut creatinine = Term::read(inputs, Measure::Creatinine, Decimal::ONE, highest);
        let dialysed = inputs.was_dialysed_twice_in_week;
        match dialysed {
            Some(true) => creatinine.values = vec![highest],
            Some(false) => (),
            None => creatinine.values.push(highest),
        }
        let missing = MissingInput { input: "dialysis", why: WhyMissing::Absent };
        let dialysis = dialysed.ok_or(missing).map(|is| if is { "yes" } else { "no" }.to_owned());
        let bilirubin = Term::from_one(inputs, Measure::Bilirubin);
        Self { creatinine, dialysis, bilirubin, inr: Term::from_one(inputs, Measure::Inr) }
    }

    fn parts(&self) -> Vec<Part> {
        let dialysis = Part::term("dialysis", self.dialysis.clone());
        vec![self.creatinine.part(), dialysis, self.bilirubin.part(), self.inr.part()]
    }

    /// Returns the logarithms of every combination of possible values.
    fn logarithms(&self) -> Vec<Logarithms> {
        let mut all = Vec::new();
        for creatinine in &self.creatinine.values {
            for bilirubin in &self.bilirubin.values {
                let (creatinine, bilirubin) = (ln(*creatinine), ln(*bilirubin));
                let inr = self.inr.values.iter().map(|inr| ln(*inr));
                all.extend(inr.map(|inr| Logarithms { creatinine, bilirubin, inr }));
            }
        }
        all
    }
}

#[derive(Debug, Clone, Copy)]
struct Logarithms {
    creatinine: Decimal,
    bilirubin: Decimal,
    inr: Decimal,
}

impl Logarithms {
    /// Computes MELD as in OPTN policy 9: rounded to a tenth, then multiplied by ten.
    fn meld(&self) -> Decimal {
        let sum = Decimal::new(957, 3) * self.creatinine
            + Decimal::new(378, 3) * self.bilirubin
            + Decimal::new(1_120, 3) * self.inr
            + Decimal::new(643, 3);
        round(sum, 1) * Decimal::TEN
    }

    /// Computes MELD 3.0 before the adjustment for sex and the final rounding.
    fn meld_3(&self, sodium: Decimal, albumin: Decimal) -> Decimal {
        let below_sodium = SODIUM_MAX - sodium;
        let below_albumin = Decimal::new(35, 1) - albumin;
        Decimal::new(456, 2) * self.bilirubin + Decimal::new(82, 2) * below_sodium
            - Decimal::new(24, 2) * below_sodium * self.bilirubin
            + Decimal::new(909, 2) * self.inr
            + Decimal::new(1_114, 2) * self.creatinine
            + Decimal::new(185, 2) * below_albumin
            - Decimal::new(183, 2) * below_albumin * self.creatinine
            + Decimal::from(6)
    }
}

fn with_sodium(meld: Decimal, sodium: Decimal) -> Decimal {
    if meld <= WITHOUT_SODIUM_MAX {
        return meld;
    }
    let below = SODIUM_MAX - sodium;
    let added = Decimal::new(132, 2) * below - Decimal::new(33, 3) * meld * below;
    round(meld + added, 0)
}

/// Returns the points that MELD 3.0 adds for women and, under OPTN policy 9, for all patients under
/// 18.
fn extra_for_sex(inputs: &Inputs) -> (Vec<Decimal>, Part) {
    let extra = Decimal::new(133, 2);
    if inputs.is_younger_than(ADULT_YEARS_MIN) {
        return (vec![extra], Part::term("sex", Ok("under 18 years".to_owned())));
    }
    match inputs.sex {
        Some(AdministrativeSex::Female) => {
            (vec![extra], Part::term("sex", Ok("female".to_owned())))
        }
        Some(AdministrativeSex::Male) => {
            (vec![Decimal::ZERO], Part::term("sex", Ok("male".to_owned())))
        }
        Some(AdministrativeSex::Other | AdministrativeSex::Unknown) | None => {
            let missing = MissingInput { input: "sex", why: WhyMissing::Absent };
            (vec![Decimal::ZERO, extra], Part::term("sex", Err(missing)))
        }
    }
}

/// Returns the range from the lowest to the highest total, rounded to integers.
fn range(totals: impl Iterator<Item = Decimal>) -> Points {
    let whole = totals.map(|total| i32::try_from(round(total, 0).mantissa()).unwrap_or(i32::MAX));
    whole.map(Points::exactly).reduce(Points::or).unwrap_or(Points::NONE)
}
