//! The Brighton Paediatric Early Warning Score, which detects deterioration in children (0 to 13
//! points).
//!
//! This follows Monaghan 2005, as reproduced in two public descriptions. It scores heart and
//! respiratory rates above and below normal without defining the normal range for each age, so
//! those ranges are taken from table 1 of Parshuram 2009 (Crit Care 13:R135, CC BY 2.0). National
//! systems with their own charts are not implemented, because their terms do not allow parts of a
//! chart to be used separately.

use schema_types::measure::Measure;

use super::finding::{Finding, Part, Reader, Scale, Score};
use super::inputs::{Behaviour, BreathingEffort, Inputs, SkinColour};
use super::limits::{PEWS_MICROS_MAX, PEWS_YEARS_END};
use super::result::{BedsideBand, BedsideResult, MissingInput, ScoreName, WhyMissing};

const SOLEVAG: &str = "Solev\u{e5}g AL et al. PLoS ONE 2013;8:e72534";

const SCORE: Score = Score {
    name: ScoreName {
        id: "pews-brighton",
        title: "Brighton PEWS",
        version: 1,
        purpose: "children in hospital: early detection of deterioration",
        source: "Monaghan A. Detecting and managing deterioration in children. Paediatr Nurs \
            2005;17:32-35",
    },
    bands: &[
        BedsideBand { from: 0, word: "low", meaning: "", source: "" },
        BedsideBand {
            from: 3,
            word: "raised",
            meaning: "children with 3 points or more were seriously ill more often: watch closely",
            source: SOLEVAG,
        },
    ],
};

/// The normal ranges for one age group.
struct NormalRanges {
    /// The age in months at which the next row starts.
    until_months: u32,
    /// The highest heart rate that counts as bradycardia.
    heart_rate_low_max: i64,
    heart_rate_max: i64,
    respiratory_rate_min: i64,
    respiratory_rate_max: i64,
}

const fn normal(until_months: u32, heart: (i64, i64), breaths: (i64, i64)) -> NormalRanges {
    NormalRanges {
        until_months,
        heart_rate_low_max: heart.0,
        heart_rate_max: heart.1,
        respiratory_rate_min: breaths.0,
        respiratory_rate_max: breaths.1,
    }
}

/// The normal ranges by age. Bradycardia starts at the heart rate to which Parshuram gives 2
/// points, rather than just below the normal range, because a sleeping child's heart rate is often
/// slightly below that range.
const NORMAL: &[NormalRanges] = &[
    normal(3, (90, 149), (30, 60)),
    normal(12, (80, 149), (25, 50)),
    normal(48, (70, 119), (20, 40)),
    normal(144, (60, 109), (20, 30)),
    normal(u32::MAX, (49, 99), (12, 16)),
];

/// Capillary refill time, in seconds.
const CAPILLARY_REFILL: Scale = Scale { decimals: 0, rows: &[(2, 0), (3, 1), (4, 2)], above: 3 };
/// Inspired oxygen, in percent.
const INSPIRED_OXYGEN: Scale = Scale { decimals: 0, rows: &[(29, 0), (39, 1), (49, 2)], above: 3 };
/// Oxygen flow, in tenths of a litre per minute.
const OXYGEN_FLOW: Scale = Scale { decimals: 1, rows: &[(29, 0), (59, 1), (79, 2)], above: 3 };
/// The maximum points that a missing input could add.
const POINTS_MAX: i32 = 3;

/// Computes the Brighton PEWS from the latest observations.
#[must_use]
pub fn pews_brighton(inputs: &Inputs) -> BedsideResult {
    let Some(age_months) = inputs.age_months.filter(|_| inputs.is_younger_than(PEWS_YEARS_END))
    else {
        return SCORE.inapplicable("made for people known to be under 16; others have NEWS2");
    };
    let reader = Reader { inputs, age_micros_max: PEWS_MICROS_MAX };
    let normal = NORMAL.iter().find(|row| age_months < row.until_months);
    SCORE.sum(vec![
        Part::one("behaviour", behaviour(inputs.behaviour)),
        Part::worst(
            "cardiovascular",
            [
                skin_colour(inputs.skin_colour),
                CAPILLARY_REFILL.of_input("capillary-refill", inputs.capillary_refill_seconds, "s"),
                rate(&reader, Measure::HeartRate, normal, heart_rate_points),
            ],
        ),
        Part::worst(
            "respiratory",
            [
                rate(&reader, Measure::RespiratoryRate, normal, respiratory_rate_points),
                breathing_effort(inputs.breathing_effort),
                oxygen(&reader),
            ],
        ),
        Part::one("nebulisers", Finding::fact("nebulisers", inputs.has_frequent_nebulisers, 2)),
        Part::one("vomiting", Finding::fact("vomiting", inputs.has_persistent_vomiting, 2)),
    ])
}

fn behaviour(behaviour: Option<Behaviour>) -> Finding {
    let (points, shown) = match behaviour {
        None => return Finding::absent("behaviour", POINTS_MAX),
        Some(Behaviour::Playing) => (0, "plays"),
        Some(Behaviour::Sleeping) => (1, "sleeps"),
        Some(Behaviour::Irritable) => (2, "irritable"),
        Some(Behaviour::Lethargic) => (3, "lethargic or confused"),
    };
    Finding::known(points, shown.to_owned())
}

fn skin_colour(colour: Option<SkinColour>) -> Finding {
    let (points, shown) = match colour {
        None => return Finding::absent("skin-colour", POINTS_MAX),
        Some(SkinColour::Pink) => (0, "pink"),
        Some(SkinColour::Pale) => (1, "pale"),
        Some(SkinColour::Grey) => (2, "grey"),
        Some(SkinColour::Mottled) => (3, "grey and mottled"),
    };
    Finding::known(points, shown.to_owned())
}

fn breathing_effort(effort: Option<BreathingEffort>) -> Finding {
    let (points, shown) = match effort {
        None => return Finding::absent("breathing-effort", POINTS_MAX),
        Some(BreathingEffort::Normal) => (0, "breathes easily"),
        Some(BreathingEffort::AccessoryMuscles) => (1, "uses accessory muscles"),
        Some(BreathingEffort::Retractions) => (2, "retractions"),
        Some(BreathingEffort::Grunting) => (3, "grunts"),
    };
    Finding::known(points, shown.to_owned())
}

fn rate(
    reader: &Reader<'_>,
    measure: Measure,
    normal: Option<&NormalRanges>,
    points: fn(i64, &NormalRanges) -> i32,
) -> Finding {
    let absent = MissingInput { input: measure.label(), why: WhyMissing::Absent };
    let rate = reader.value(measure).and_then(|rate| normal.map(|row| (rate, row)).ok_or(absent));
    match rate {
        Ok((rate, row)) => {
            let whole = crate::table::Precision::Whole.units(rate);
            Finding::known(points(whole, row), format!("{whole}/min"))
        }
        Err(missing) => Finding::missing(missing, super::result::Points::up_to(POINTS_MAX)),
    }
}

const fn heart_rate_points(rate: i64, normal: &NormalRanges) -> i32 {
    if rate <= normal.heart_rate_low_max || rate >= normal.heart_rate_max + 30 {
        3
    } else if rate >= normal.heart_rate_max + 20 {
        2
    } else {
        0
    }
}

const fn respiratory_rate_points(rate: i64, normal: &NormalRanges) -> i32 {
    if rate <= normal.respiratory_rate_min - 5 {
        3
    } else if rate > normal.respiratory_rate_max + 20 {
        2
    } else if rate > normal.respiratory_rate_max + 10 {
        1
    } else {
        0
    }
}

/// Scores oxygen therapy by inspired fraction or by flow, using the more severe if both are
/// available.
fn oxygen(reader: &Reader<'_>) -> Finding {
    let by_fraction = INSPIRED_OXYGEN.of(reader, Measure::InspiredOxygen);
    let by_flow = OXYGEN_FLOW.of(reader, Measure::OxygenFlow);
    match (&by_fraction.missing, &by_flow.missing) {
        (Some(_), _) => by_flow,
        (None, Some(_)) => by_fraction,
        (None, None) if by_flow.points.low > by_fraction.points.low => by_flow,
        (None, None) => by_fraction,
    }
}
