//! Forecasts bed occupancy for the next hours: the current census plus the net change during the
//! same hours of the same weekday in previous weeks. It uses only the facility's own census, and
//! makes no forecast if there are too few weeks of history.

use crate::command::Census;

/// Maximum number of past weeks used.
pub const WEEKS_MAX: usize = 8;
/// Minimum number of past weeks for a forecast. With three, the median is neither the minimum nor
/// the maximum.
pub const WEEKS_MIN: usize = 3;
/// The forecast horizon, in hours.
pub const HOURS_AHEAD: usize = 12;
const HOURS_PER_WEEK: usize = 7 * 24;
/// The number of hourly census points that cover all past weeks plus the current hour.
pub const HOURS_NEEDED: usize = WEEKS_MAX * HOURS_PER_WEEK + 1;

/// The forecast number of patients for one hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForecastRange {
    /// The low estimate, from the week with the lowest net change.
    pub least: u32,
    /// The estimate from the median net change.
    pub likely: u32,
    /// The high estimate, from the week with the highest net change.
    pub most: u32,
}

/// A forecast and the amount of history it is based on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forecast {
    /// The number of weeks of history used.
    pub weeks: usize,
    /// One entry for each hour ahead. Empty if there are too few weeks of history.
    pub expected: Vec<ForecastRange>,
}

/// Returns the number of patients in `ward`, or in all wards if it is `None`.
#[must_use]
pub fn occupied_count(census: &Census, ward: Option<&str>) -> u32 {
    match ward {
        Some(ward) => census.occupied.get(ward).copied().unwrap_or_default(),
        None => census.occupied.values().sum(),
    }
}

/// Computes a forecast from an hourly census whose last entry is the current hour.
#[must_use]
pub fn forecast(hours: &[Census], ward: Option<&str>) -> Forecast {
    let known = &hours[history_start(hours)..];
    let counts: Vec<u32> = known.iter().map(|hour| occupied_count(hour, ward)).collect();
    let Some(now) = counts.len().checked_sub(1) else {
        return Forecast { weeks: 0, expected: Vec::new() };
    };
    let weeks = (now / HOURS_PER_WEEK).min(WEEKS_MAX);
    let expected = if weeks < WEEKS_MIN {
        Vec::new()
    } else {
        (1..=HOURS_AHEAD).map(|ahead| forecast_hour(&counts, weeks, ahead)).collect()
    };
    Forecast { weeks, expected }
}

/// Returns the index at which the usable history starts: the first drop in the census. Before that,
/// no discharges were recorded, so the data covers only patients who were still admitted when the
/// feed started.
fn history_start(hours: &[Census]) -> usize {
    let totals: Vec<u32> = hours.iter().map(|hour| occupied_count(hour, None)).collect();
    totals.windows(2).position(|pair| pair[1] < pair[0]).unwrap_or(hours.len().saturating_sub(1))
}

fn forecast_hour(counts: &[u32], weeks: usize, ahead: usize) -> ForecastRange {
    let now = counts.len() - 1;
    let change = |week: usize| {
        let then = now - week * HOURS_PER_WEEK;
        i64::from(counts[then + ahead]) - i64::from(counts[then])
    };
    let mut changes: Vec<i64> = (1..=weeks).map(change).collect();
    changes.sort_unstable();
    let with =
        |change: i64| u32::try_from((i64::from(counts[now]) + change).max(0)).unwrap_or(u32::MAX);
    // With an even number of weeks, average the two middle values and round up: it is safer to
    // underestimate free beds.
    let (low, high) = (changes[(weeks - 1) / 2], changes[weeks / 2]);
    let middle = (low + high).div_euclid(2) + (low + high).rem_euclid(2);
    ForecastRange { least: with(changes[0]), likely: with(middle), most: with(changes[weeks - 1]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds an hourly census that starts at midnight. Each day, ten patients (twelve in every
    /// second week) arrive at 08:00 and leave at 18:00.
    fn hospital(hours: usize) -> Vec<Census> {
        let count = |hour: usize| {
            let extra = if (hour / HOURS_PER_WEEK).is_multiple_of(2) { 0 } else { 2 };
            if (8..18).contains(&(hour % 24)) { 40 + extra } else { 30 }
        };
        let one =
            |hour: usize| Census { at: None, occupied: [("A".to_owned(), count(hour))].into() };
        (0..hours).map(one).collect()
    }

    #[test]
    fn forecast_follows_the_same_hours_of_previous_weeks() {
        // Four full weeks of history, ending at 06:00.
        let hours = hospital(4 * HOURS_PER_WEEK + 24 + 7);
        let found = forecast(&hours, Some("A"));
        assert_eq!((found.weeks, found.expected.len()), (4, HOURS_AHEAD));
        assert_eq!(found.expected[0], ForecastRange { least: 30, likely: 30, most: 30 });
        assert_eq!(found.expected[1], ForecastRange { least: 40, likely: 41, most: 42 });
        assert_eq!(found.expected[11], ForecastRange { least: 30, likely: 30, most: 30 });
        assert_eq!(forecast(&hours, None), found);
        assert_eq!(forecast(&hours, Some("none")).expected[1].most, 0);
    }

    #[test]
    fn no_forecast_from_too_little_history() {
        let young = forecast(&hospital(2 * HOURS_PER_WEEK + 100), None);
        assert_eq!(young, Forecast { weeks: 2, expected: Vec::new() });
        assert_eq!(forecast(&[], None).weeks, 0);
        // The census only rises: it contains only the admissions of current patients, and no
        // discharges.
        let arrivals = |hour: u32| Census { at: None, occupied: [("A".to_owned(), hour)].into() };
        let hours: Vec<Census> = (0..1_000).map(arrivals).collect();
        assert_eq!(forecast(&hours, None).weeks, 0);
    }
}
