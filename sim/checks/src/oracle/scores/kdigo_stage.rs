//! An independent implementation of KDIGO staging.

use schema_types::Decimal;
use schema_types::measure::Measure;
use schema_types::score::Band;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE};

use crate::oracle::scores::{ExpectedScore, ValuesAt, points_range, rounded};

/// Returns the worse of the creatinine and urine output stages. A missing input could be any stage.
pub(crate) fn kdigo(at: &ValuesAt<'_>) -> Option<ExpectedScore> {
    if !at.has_any(&[Measure::Creatinine, Measure::UrineOutput]) {
        return None;
    }
    let parts = [creatinine_stage(at), urine_stage(at)].map(|stage| points_range(stage, 3));
    let worse = parts.into_iter().reduce(|one, other| (one.0.max(other.0), one.1.max(other.1)))?;
    let band = [Band::Normal, Band::Medium, Band::High, Band::High];
    let band = usize::try_from(worse.0).ok().and_then(|stage| band.get(stage).copied())?;
    let complete = parts.iter().all(|(least, most)| least == most);
    Some(ExpectedScore { complete, ..at.total(&[worse], band) })
}

fn creatinine_stage(at: &ValuesAt<'_>) -> Option<i64> {
    let newest = at.exact(Measure::Creatinine)?;
    let (newest_at, _) = at.values.newest(Measure::Creatinine, at.as_of)?;
    let lowest = |days: i64| {
        let from = newest_at.plus_micros(-days * MICROS_PER_DAY);
        at.values.between(Measure::Creatinine, from, newest_at).map(|(_, value)| value).min()
    };
    // Compare in whole thousandths, so that the test for 1.5 times the baseline loses nothing to
    // rounding.
    let (newest, baseline) = (rounded(newest, 3), rounded(lowest(7)?, 3));
    let rise = lowest(2).map_or(0, |recent| newest - rounded(recent, 3));
    let has_risen = rise >= 300 || 2 * newest >= 3 * baseline;
    Some(if newest >= 3 * baseline || (has_risen && newest >= 4_000) {
        3
    } else if newest >= 2 * baseline {
        2
    } else {
        i64::from(has_risen)
    })
}

/// The longest gap, in minutes, allowed within a series of hourly urine volumes.
const URINE_GAP_MINUTES_MAX: i64 = 75;

/// Returns the KDIGO stage by urine output: stage 1 for less than 0.5 mL/kg/h over 6 hours, stage 2
/// for that over 12 hours, and stage 3 for less than 0.3 mL/kg/h over 24 hours or anuria for 12
/// hours. Each volume covers the preceding hour.
fn urine_stage(at: &ValuesAt<'_>) -> Option<i64> {
    at.exact(Measure::UrineOutput)?;
    let (newest_at, _) = at.values.newest(Measure::UrineOutput, at.as_of)?;
    let volumes = |hours: i64| {
        let begin = newest_at.plus_micros(-hours * MICROS_PER_HOUR);
        let (from, before) = (begin.plus_micros(1), newest_at.plus_micros(1));
        let volumes: Vec<_> = at.values.between(Measure::UrineOutput, from, before).collect();
        let times = volumes.iter().map(|(at, _)| *at);
        let pauses = [begin].into_iter().chain(times.clone()).zip(times);
        let mut pauses = pauses.map(|(from, to)| to.micros_since(from));
        let is_whole = pauses.all(|micros| micros <= URINE_GAP_MINUTES_MAX * MICROS_PER_MINUTE);
        is_whole.then(|| volumes.into_iter().map(|(_, volume)| volume).collect::<Vec<_>>())
    };
    let (six, twelve, day) = (volumes(6)?, volumes(12), volumes(24));
    if twelve.as_ref().is_some_and(|volumes| volumes.iter().all(Decimal::is_zero)) {
        return Some(3);
    }
    let weight = at.exact(Measure::BodyWeight)?;
    let is_below = |volumes: &[Decimal], tenths: i64| {
        let hours = Decimal::from(volumes.len());
        volumes.iter().sum::<Decimal>() * Decimal::TEN < Decimal::from(tenths) * weight * hours
    };
    Some(if day.is_some_and(|volumes| is_below(&volumes, 3)) {
        3
    } else if twelve.is_some_and(|volumes| is_below(&volumes, 5)) {
        2
    } else {
        i64::from(is_below(&six, 5))
    })
}
