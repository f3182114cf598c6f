//! Reference implementations of NEWS2, MEWS, qSOFA, SIRS, shock index and KDIGO, written from the
//! published charts and not from the product's tables. Lookups use integers: each value is first
//! rounded half away from zero to the precision of the chart.
//!
//! Sources: Royal College of Physicians, NEWS2, 2017, chart 1; Subbe, QJM 2001;94:521 (MEWS,
//! treating the undefined pulse of 40 as slow); Singer, JAMA 2016;315:801 (qSOFA); Bone, Chest
//! 1992;101:1644 (SIRS); shock index: Rady, Ann Emerg Med 1994;24:685; KDIGO, Kidney Int Suppl
//! 2012;2:1, table 2.

pub(crate) mod kdigo_stage;

use kdigo_stage::kdigo;
use schema_types::Decimal;
use schema_types::measure::Measure;
use schema_types::score::{Band, ScoreModel};
use schema_types::time::Timestamp;

use super::values::PatientValues;

/// The expected result of a scoring model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedScore {
    /// The time of the latest value that the model reads.
    pub as_of: Timestamp,
    /// The lowest possible score, given the missing inputs.
    pub minimum: Decimal,
    /// The highest possible score.
    pub maximum: Decimal,
    /// The band of the lowest possible score.
    pub band: Band,
    /// Whether all inputs are present.
    pub complete: bool,
}

/// The models that this module implements.
pub const MODELS: [ScoreModel; 6] = [
    ScoreModel::News2,
    ScoreModel::Mews,
    ScoreModel::Qsofa,
    ScoreModel::Sirs,
    ScoreModel::ShockIndex,
    ScoreModel::KdigoAki,
];

const NEWS2_READS: &[Measure] = &[
    Measure::RespiratoryRate,
    Measure::OxygenSaturation,
    Measure::OxygenFlow,
    Measure::InspiredOxygen,
    Measure::OxygenScale,
    Measure::SystolicPressure,
    Measure::HeartRate,
    Measure::Consciousness,
    Measure::BodyTemperature,
];
const MEWS_READS: &[Measure] = &[
    Measure::RespiratoryRate,
    Measure::SystolicPressure,
    Measure::HeartRate,
    Measure::Consciousness,
    Measure::BodyTemperature,
];
const QSOFA_READS: &[Measure] = &[
    Measure::RespiratoryRate,
    Measure::SystolicPressure,
    Measure::Consciousness,
    Measure::GlasgowComaScale,
];
const SIRS_READS: &[Measure] = &[
    Measure::BodyTemperature,
    Measure::HeartRate,
    Measure::RespiratoryRate,
    Measure::ArterialCarbonDioxide,
    Measure::WhiteCells,
    Measure::Bands,
];
const SHOCK_INDEX_READS: &[Measure] = &[Measure::HeartRate, Measure::SystolicPressure];
const KDIGO_READS: &[Measure] = &[Measure::Creatinine, Measure::UrineOutput, Measure::BodyWeight];

/// Returns whether `values` contains all inputs from which the model's results were computed. Only
/// KDIGO reads more than the latest values, and a patient record at its history limit evicts older
/// values as new ones arrive.
#[must_use]
pub fn has_all_inputs(model: ScoreModel, values: &PatientValues) -> bool {
    model != ScoreModel::KdigoAki || !values.exceeded_history_limit()
}

/// Returns a model's result for the latest values, or `None` if it has no result or is not
/// implemented here.
#[must_use]
pub fn expected(model: ScoreModel, values: &PatientValues) -> Option<ExpectedScore> {
    let reads = match model {
        ScoreModel::News2 => NEWS2_READS,
        ScoreModel::Qsofa => QSOFA_READS,
        ScoreModel::Sirs => SIRS_READS,
        ScoreModel::ShockIndex => SHOCK_INDEX_READS,
        ScoreModel::KdigoAki => KDIGO_READS,
        ScoreModel::Mews => MEWS_READS,
    };
    let times = reads.iter().filter_map(|measure| values.newest(*measure, Timestamp::MAX));
    let as_of = times.map(|(at, _)| at).max()?;
    expected_at(model, values, as_of)
}

/// Returns a model's result at the given time.
#[must_use]
pub fn expected_at(
    model: ScoreModel,
    values: &PatientValues,
    as_of: Timestamp,
) -> Option<ExpectedScore> {
    if model != ScoreModel::KdigoAki && values.is_child(as_of) {
        return None;
    }
    let at = ValuesAt { values, as_of };
    match model {
        ScoreModel::News2 => news2(&at),
        ScoreModel::Qsofa => at.sum(QSOFA_READS, &qsofa_parts(&at)),
        ScoreModel::Sirs => at.sum(SIRS_READS, &sirs_parts(&at)),
        ScoreModel::ShockIndex => shock_index(&at),
        ScoreModel::KdigoAki => kdigo(&at),
        ScoreModel::Mews => mews(&at),
    }
}

/// The minimum and maximum points of a score component. They are equal if its value is known.
type Points = (i64, i64);

pub(crate) struct ValuesAt<'a> {
    values: &'a PatientValues,
    as_of: Timestamp,
}

impl ValuesAt<'_> {
    fn exact(&self, measure: Measure) -> Option<Decimal> {
        self.values.fresh(measure, self.as_of)
    }

    /// Returns the value rounded to whole units.
    fn whole(&self, measure: Measure) -> Option<i64> {
        self.exact(measure).map(|value| rounded(value, 0))
    }

    /// Returns the value in tenths of its unit.
    fn tenths(&self, measure: Measure) -> Option<i64> {
        self.exact(measure).map(|value| rounded(value, 1))
    }

    fn has_any(&self, reads: &[Measure]) -> bool {
        reads.iter().any(|measure| {
            let newest = self.values.newest(*measure, self.as_of);
            newest.is_some_and(|(_, value)| measure.is_plausible(value))
        })
    }

    fn total(&self, parts: &[Points], band: Band) -> ExpectedScore {
        ExpectedScore {
            as_of: self.as_of,
            minimum: Decimal::from(parts.iter().map(|(least, _)| least).sum::<i64>()),
            maximum: Decimal::from(parts.iter().map(|(_, most)| most).sum::<i64>()),
            band,
            complete: parts.iter().all(|(least, most)| least == most),
        }
    }

    /// Sums yes-or-no criteria. Two or more met criteria give the high band.
    fn sum(&self, reads: &[Measure], parts: &[Option<bool>]) -> Option<ExpectedScore> {
        if !self.has_any(reads) {
            return None;
        }
        let points = |part: &Option<bool>| match part {
            Some(is_met) => (i64::from(*is_met), i64::from(*is_met)),
            None => (0, 1),
        };
        let parts: Vec<Points> = parts.iter().map(points).collect();
        let certain = parts.iter().filter(|(least, _)| *least > 0).count();
        Some(self.total(&parts, if certain >= 2 { Band::High } else { Band::Normal }))
    }
}

pub(crate) fn rounded(value: Decimal, decimals: u32) -> i64 {
    let scaled = value * Decimal::from(10_i64.pow(decimals));
    let half = if scaled.is_sign_negative() { Decimal::new(-5, 1) } else { Decimal::new(5, 1) };
    i64::try_from((scaled + half).trunc()).unwrap_or(i64::MAX)
}

pub(crate) fn points_range(points: Option<i64>, most: i64) -> Points {
    points.map_or((0, most), |points| (points, points))
}

const fn respiration_points(rate: i64) -> i64 {
    if rate <= 8 || rate >= 25 {
        3
    } else if rate >= 21 {
        2
    } else if rate <= 11 {
        1
    } else {
        0
    }
}

const fn saturation_points_scale_1(percent: i64) -> i64 {
    if percent >= 96 {
        0
    } else if percent >= 94 {
        1
    } else if percent >= 92 {
        2
    } else {
        3
    }
}

const fn saturation_points_scale_2(percent: i64, on_oxygen: bool) -> i64 {
    if percent <= 83 {
        3
    } else if percent <= 85 {
        2
    } else if percent <= 87 {
        1
    } else if percent <= 92 || !on_oxygen {
        0
    } else if percent <= 94 {
        1
    } else if percent <= 96 {
        2
    } else {
        3
    }
}

const fn systolic_points(pressure: i64) -> i64 {
    if pressure <= 90 || pressure >= 220 {
        3
    } else if pressure <= 100 {
        2
    } else if pressure <= 110 {
        1
    } else {
        0
    }
}

const fn pulse_points(rate: i64) -> i64 {
    if rate <= 40 || rate >= 131 {
        3
    } else if rate >= 111 {
        2
    } else if rate <= 50 || rate >= 91 {
        1
    } else {
        0
    }
}

const fn temperature_points(tenths: i64) -> i64 {
    if tenths <= 350 {
        3
    } else if tenths >= 391 {
        2
    } else if tenths <= 360 || tenths >= 381 {
        1
    } else {
        0
    }
}

fn news2(at: &ValuesAt<'_>) -> Option<ExpectedScore> {
    let scored: Vec<Measure> =
        NEWS2_READS.iter().copied().filter(|read| *read != Measure::OxygenScale).collect();
    if !at.has_any(&scored) {
        return None;
    }
    let oxygen = oxygen(at);
    let parts = [
        points_range(at.whole(Measure::RespiratoryRate).map(respiration_points), 3),
        saturation(at, oxygen),
        points_range(oxygen.map(|on_oxygen| if on_oxygen { 2 } else { 0 }), 2),
        points_range(at.whole(Measure::SystolicPressure).map(systolic_points), 3),
        points_range(at.whole(Measure::HeartRate).map(pulse_points), 3),
        points_range(
            at.whole(Measure::Consciousness).map(|level| if level == 0 { 0 } else { 3 }),
            3,
        ),
        points_range(at.tenths(Measure::BodyTemperature).map(temperature_points), 3),
    ];
    let least: i64 = parts.iter().map(|(least, _)| least).sum();
    let band = if least >= 7 {
        Band::High
    } else if least >= 5 {
        Band::Medium
    } else if parts.contains(&(3, 3)) {
        Band::LowMedium
    } else if least >= 1 {
        Band::Low
    } else {
        Band::Normal
    };
    Some(at.total(&parts, band))
}

fn mews(at: &ValuesAt<'_>) -> Option<ExpectedScore> {
    if !at.has_any(MEWS_READS) {
        return None;
    }
    // A value gets the points of the first bound that it does not exceed, or `beyond` if it exceeds
    // all of them.
    let points = |value: Option<i64>, bounds: &[(i64, i64)], beyond: i64, most: i64| {
        let of = |value: i64| {
            let within = bounds.iter().find(|(bound, _)| value <= *bound);
            within.map_or(beyond, |(_, points)| *points)
        };
        points_range(value.map(of), most)
    };
    let breath = at.whole(Measure::RespiratoryRate);
    let pressure = at.whole(Measure::SystolicPressure);
    let pulse = at.whole(Measure::HeartRate);
    let level = at.whole(Measure::Consciousness);
    let warmth = at.tenths(Measure::BodyTemperature);
    let parts = [
        points(breath, &[(8, 2), (14, 0), (20, 1), (29, 2)], 3, 3),
        points(pressure, &[(70, 3), (80, 2), (100, 1), (199, 0)], 2, 3),
        points(pulse, &[(40, 2), (50, 1), (100, 0), (110, 1), (129, 2)], 3, 3),
        // Levels: alert; confused or responds to voice; responds to pain; unresponsive.
        points(level, &[(0, 0), (2, 1), (3, 2)], 3, 3),
        points(warmth, &[(349, 2), (384, 0)], 2, 2),
    ];
    let band = match parts.iter().map(|(least, _)| least).sum::<i64>() {
        5.. => Band::High,
        4 => Band::Medium,
        _ => Band::Normal,
    };
    Some(at.total(&parts, band))
}

/// Returns whether the patient is on supplemental oxygen, from the flow or the inspired fraction,
/// whichever was observed later. If both have the same time, either is sufficient.
fn oxygen(at: &ValuesAt<'_>) -> Option<bool> {
    let observed_at = |measure| {
        let (at, value) = at.values.newest(measure, at.as_of)?;
        Measure::is_plausible(measure, value).then_some(at)
    };
    let (flow_at, fraction_at) =
        (observed_at(Measure::OxygenFlow), observed_at(Measure::InspiredOxygen));
    let newest = flow_at.max(fraction_at);
    let flow = at.exact(Measure::OxygenFlow).filter(|_| flow_at == newest);
    let fraction = at.whole(Measure::InspiredOxygen).filter(|_| fraction_at == newest);
    let by_flow = flow.map(|litres| litres > Decimal::ZERO);
    let by_fraction = fraction.map(|percent| percent > 21);
    match (by_flow, by_fraction) {
        (Some(one), Some(other)) => Some(one || other),
        (one, other) => one.or(other),
    }
}

fn saturation(at: &ValuesAt<'_>, oxygen: Option<bool>) -> Points {
    let percent = at.whole(Measure::OxygenSaturation);
    if at.whole(Measure::OxygenScale) != Some(2) {
        return points_range(percent.map(saturation_points_scale_1), 3);
    }
    let Some(percent) = percent else { return (0, 3) };
    let (air, given) =
        (saturation_points_scale_2(percent, false), saturation_points_scale_2(percent, true));
    match oxygen {
        Some(true) => (given, given),
        Some(false) => (air, air),
        None => (air.min(given), air.max(given)),
    }
}

/// Returns whether any known criterion is met, or `None` if all are unknown.
fn any(criteria: &[Option<bool>]) -> Option<bool> {
    criteria.iter().flatten().copied().reduce(|one, other| one || other)
}

fn qsofa_parts(at: &ValuesAt<'_>) -> [Option<bool>; 3] {
    [
        at.whole(Measure::RespiratoryRate).map(|rate| rate >= 22),
        at.whole(Measure::SystolicPressure).map(|pressure| pressure <= 100),
        any(&[
            at.whole(Measure::GlasgowComaScale).map(|total| total < 15),
            at.whole(Measure::Consciousness).map(|level| level > 0),
        ]),
    ]
}

fn sirs_parts(at: &ValuesAt<'_>) -> [Option<bool>; 4] {
    let exact = |measure| at.exact(measure);
    [
        at.tenths(Measure::BodyTemperature).map(|tenths| !(360..=380).contains(&tenths)),
        at.whole(Measure::HeartRate).map(|rate| rate > 90),
        any(&[
            at.whole(Measure::RespiratoryRate).map(|rate| rate > 20),
            exact(Measure::ArterialCarbonDioxide).map(|mmhg| mmhg < Decimal::from(32)),
        ]),
        any(&[
            exact(Measure::WhiteCells)
                .map(|count| count < Decimal::from(4) || count > Decimal::from(12)),
            exact(Measure::Bands).map(|percent| percent > Decimal::TEN),
        ]),
    ]
}

fn shock_index(at: &ValuesAt<'_>) -> Option<ExpectedScore> {
    if !at.has_any(SHOCK_INDEX_READS) {
        return None;
    }
    let bounds = |measure: Measure| {
        let (low, high) = measure.plausible();
        let known = at.exact(measure).map(|value| (value, value));
        (known.is_some(), known.unwrap_or((Decimal::from(low), Decimal::from(high))))
    };
    let (has_rate, (slowest, fastest)) = bounds(Measure::HeartRate);
    let (has_pressure, (weakest, strongest)) = bounds(Measure::SystolicPressure);
    let band = if slowest >= strongest {
        Band::High
    } else if slowest * Decimal::TEN >= strongest * Decimal::from(9) {
        Band::Medium
    } else {
        Band::Normal
    };
    let hundredths =
        |rate: Decimal, pressure: Decimal| Decimal::new(rounded(rate / pressure, 2), 2);
    Some(ExpectedScore {
        as_of: at.as_of,
        minimum: hundredths(slowest, strongest),
        maximum: hundredths(fastest, weakest),
        band,
        complete: has_rate && has_pressure,
    })
}

#[cfg(test)]
#[path = "scores_test.rs"]
mod tests;
