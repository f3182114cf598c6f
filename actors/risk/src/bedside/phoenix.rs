//! The Phoenix Sepsis Score: life-threatening organ dysfunction in children with an infection (0 to
//! 13 points).
//!
//! This follows the rubric that the authors publish with their software (CU-DBMI-Peds/phoenix).
//! Vasoactive drugs are scored by number, not by dose.

use schema_types::measure::Measure;

use super::finding::{Finding, Part, Reader, Scale, Score};
use super::inputs::{Inputs, RespiratorySupport, Vasoactives};
use super::limits::{ADULT_YEARS_MIN, DAY_MICROS_MAX};
use super::result::{BedsideBand, BedsideResult, Points, ScoreName};
use super::sofa::format_drugs;

const SCHLAPBACH: &str = "Schlapbach LJ et al. International consensus criteria for pediatric \
    sepsis and septic shock. JAMA 2024;331:665-674";

const SCORE: Score = Score {
    name: ScoreName {
        id: "phoenix",
        title: "Phoenix Sepsis Score",
        version: 1,
        purpose: "children under 18 with a suspected infection, but not newborns before they first \
            leave hospital or preterm babies: sepsis",
        source: "Sanchez-Pinto LN et al. Development and validation of the Phoenix criteria for \
            pediatric sepsis and septic shock. JAMA 2024;331:675-686",
    },
    bands: &[
        BedsideBand { from: 0, word: "no sepsis", meaning: "", source: "" },
        BedsideBand {
            from: 2,
            word: "sepsis, if an infection is suspected",
            meaning: "7.1 % died in hospital where resources are good, 28.5 % where they are not; \
                with a cardiovascular point it is septic shock",
            source: SCHLAPBACH,
        },
    ],
};

/// The PaO2/FiO2 ratio, in mmHg.
const OXYGENATION: Scale = Scale { decimals: 0, rows: &[(99, 3), (199, 2), (399, 1)], above: 0 };
/// The SpO2/FiO2 ratio, used if there is no blood gas.
const SATURATION: Scale = Scale { decimals: 0, rows: &[(147, 3), (219, 2), (291, 1)], above: 0 };
/// The SpO2/FiO2 ratio is valid only up to this saturation, in percent.
const SATURATION_MAX: i64 = 97;
/// Lactate, in tenths of mmol/L.
const LACTATE: Scale = Scale { decimals: 1, rows: &[(49, 0), (109, 1)], above: 2 };
const DRUGS: Scale = Scale { decimals: 0, rows: &[(0, 0), (1, 1)], above: 2 };
const PLATELETS: Scale = Scale { decimals: 0, rows: &[(99, 1)], above: 0 };
/// INR, in tenths.
const INR: Scale = Scale { decimals: 1, rows: &[(13, 0)], above: 1 };
/// D-dimer, in hundredths of mg/L.
const D_DIMER: Scale = Scale { decimals: 2, rows: &[(200, 0)], above: 1 };
const FIBRINOGEN: Scale = Scale { decimals: 0, rows: &[(99, 1)], above: 0 };
const COMA: Scale = Scale { decimals: 0, rows: &[(10, 1)], above: 0 };

/// The mean arterial pressure scales, each with the age in months below which it applies.
const MEAN_PRESSURE: &[(u32, Scale)] = &[
    (1, Scale { decimals: 0, rows: &[(16, 2), (30, 1)], above: 0 }),
    (12, Scale { decimals: 0, rows: &[(24, 2), (38, 1)], above: 0 }),
    (24, Scale { decimals: 0, rows: &[(30, 2), (43, 1)], above: 0 }),
    (60, Scale { decimals: 0, rows: &[(31, 2), (44, 1)], above: 0 }),
    (144, Scale { decimals: 0, rows: &[(35, 2), (48, 1)], above: 0 }),
    (216, Scale { decimals: 0, rows: &[(37, 2), (51, 1)], above: 0 }),
];

/// Computes the Phoenix Sepsis Score from the latest values of the last 24 hours.
#[must_use]
pub fn phoenix(inputs: &Inputs) -> BedsideResult {
    let by_age = inputs.age_months.filter(|_| inputs.is_younger_than(ADULT_YEARS_MIN));
    let row = by_age.and_then(|age| MEAN_PRESSURE.iter().find(|(until, _)| age < *until));
    let Some((_, mean_pressure)) = row else {
        return SCORE.inapplicable("made for people known to be under 18; others have SOFA");
    };
    let reader = Reader { inputs, age_micros_max: DAY_MICROS_MAX };
    let pressure = mean_pressure.finding(reader.mean_pressure(), "mmHg");
    let cardiovascular =
        vec![drugs(inputs.vasoactives), LACTATE.of(&reader, Measure::Lactate), pressure];
    let coagulation = vec![
        PLATELETS.of(&reader, Measure::Platelets),
        INR.of(&reader, Measure::Inr),
        D_DIMER.of_input("d-dimer", inputs.d_dimer_mg_per_litre, "mg/L"),
        FIBRINOGEN.of_input("fibrinogen", inputs.fibrinogen_mg_per_dl, "mg/dL"),
    ];
    SCORE.sum(vec![
        respiratory(&reader),
        Part::sum("cardiovascular", cardiovascular, 6),
        Part::sum("coagulation", coagulation, 2),
        Part::worst(
            "neurologic",
            [
                COMA.of(&reader, Measure::GlasgowComaScale),
                Finding::support("fixed-pupils", inputs.has_fixed_pupils, 2),
            ],
        ),
    ])
}

fn respiratory(reader: &Reader<'_>) -> Part {
    let points_max = match reader.inputs.respiratory_support {
        None => Points::up_to(3),
        Some(RespiratorySupport::None) => Points::NONE,
        Some(
            RespiratorySupport::Oxygen
            | RespiratorySupport::HighFlow
            | RespiratorySupport::NonInvasive,
        ) => Points::exactly(1),
        Some(RespiratorySupport::Invasive) => Points::exactly(3),
    };
    let ratio = reader.oxygenation(&OXYGENATION, &SATURATION, SATURATION_MAX);
    Part::worst("respiratory", ratio.limited_by_support(points_max))
}

fn drugs(given: Option<Vasoactives>) -> Finding {
    let Some(given) = given else {
        return Finding::absent("vasoactives", 2);
    };
    let count = DRUGS.of_count("vasoactives", Some(given.count()), "");
    Finding { shown: format_drugs(&given), ..count }
}
