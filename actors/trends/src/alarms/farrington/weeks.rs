//! Selects the baseline weeks for a given week and assigns each to a seasonal period.

use chrono::{Datelike, NaiveDate};

use crate::series::Series;

/// The maximum number of years in the baseline.
pub(super) const YEARS_MAX: usize = 5;
/// The number of weeks included on each side of the corresponding week of a past year.
const WINDOW_HALF_WIDTH: usize = 3;
/// The number of seasonal periods: the current season, plus nine that cover the rest of the year.
const SEASONAL_PERIODS: usize = 10;
/// The number of recent weeks excluded from the baseline, so that a current outbreak does not
/// inflate it.
const RECENT_WEEKS_EXCLUDED: usize = 26;

/// A baseline week and its seasonal period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BaselineWeek {
    pub(super) week: usize,
    /// 0 for the current season, and 1 to 9 for the periods between that season and its next
    /// occurrence.
    pub(super) part: usize,
}

/// Returns the week `at`, followed by the corresponding week of each previous year, most recent
/// first. Uses calendar dates because a year is one or two days longer than 52 weeks.
pub(super) fn anniversary_weeks(series: &Series, at: usize) -> Vec<usize> {
    let today = series.time_of(at).date();
    let weeks = (1..=YEARS_MAX).map_while(|years| {
        let year = today.year() - i32::try_from(years).ok()?;
        // If 29 February does not exist in that year, use 1 March, as R does.
        let then = today.with_year(year).or_else(|| NaiveDate::from_ymd_opt(year, 3, 1))?;
        let days = usize::try_from((today - then).num_days()).ok()?;
        at.checked_sub((days + 3) / 7)
    });
    std::iter::once(at).chain(weeks).collect()
}

/// Returns the weeks around the corresponding week of each previous year (1996 method).
pub(super) fn same_season(at: usize, back: &[usize]) -> Vec<BaselineWeek> {
    let weeks = back.iter().skip(1).rev().flat_map(|week| window_around(*week));
    weeks.filter(|week| *week < at).map(|week| BaselineWeek { week, part: 0 }).collect()
}

fn window_around(week: usize) -> impl Iterator<Item = usize> {
    week.saturating_sub(WINDOW_HALF_WIDTH)..=week + WINDOW_HALF_WIDTH
}

/// Returns all weeks of the previous years except the most recent weeks, each with its seasonal
/// period.
pub(super) fn all_baseline_weeks(at: usize, back: &[usize]) -> Vec<BaselineWeek> {
    let mut parts = Vec::new();
    for years in back.windows(2).rev() {
        let [later, earlier] = years else { continue };
        parts.extend(window_around(*earlier).map(|week| BaselineWeek { week, part: 0 }));
        let from = earlier + WINDOW_HALF_WIDTH + 1;
        let between = later.saturating_sub(WINDOW_HALF_WIDTH).saturating_sub(from);
        // The remainder of the division goes to the first periods.
        let (length, longer) = (between / (SEASONAL_PERIODS - 1), between % (SEASONAL_PERIODS - 1));
        let mut week = from;
        for part in 1..SEASONAL_PERIODS {
            let until = week + length + usize::from(part <= longer);
            parts.extend((week..until).map(|week| BaselineWeek { week, part }));
            week = until;
        }
    }
    parts.retain(|part| part.week + RECENT_WEEKS_EXCLUDED < at);
    parts
}
