//! The 24-hour NEWS2 trend: the last result of each hour, as originally computed. Hours whose input
//! values were later withdrawn are empty. The caller decides which results to add.

use std::fmt::Write;

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::time::{MICROS_PER_HOUR, MICROS_PER_MINUTE, Timestamp};

/// The number of hours retained.
pub const TREND_HOURS: usize = 24;
/// The bit offset of the result's minute within its hour. The lower bits contain the points.
const MINUTE_SHIFT: u32 = 8;
const POINTS_MASK: u16 = (1 << MINUTE_SHIFT) - 1;

/// The last result of each recent UTC hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Trend {
    /// The hour of the last element of `hours`, in hours since 1970.
    newest_hour: u32,
    /// One entry per hour, oldest first. 0 means no result; otherwise the entry packs the minute
    /// and the points plus one.
    hours: [u16; TREND_HOURS],
}

/// Returns the hour since 1970 and the minute within it, or `None` before 1970.
fn hour_and_minute(at: Timestamp) -> Option<(u32, u16)> {
    let hour = u32::try_from(at.unix_micros().div_euclid(MICROS_PER_HOUR)).ok()?;
    let minute = at.unix_micros().rem_euclid(MICROS_PER_HOUR) / MICROS_PER_MINUTE;
    Some((hour, u16::try_from(minute).ok()?))
}

impl Trend {
    /// Restores a trend from its stored form, in which `kept` contains the most recent hours.
    #[must_use]
    pub fn from_parts(newest_hour: u32, kept: &[u16]) -> Self {
        let mut hours = [0; TREND_HOURS];
        for (hour, one) in hours.iter_mut().rev().zip(kept.iter().rev()) {
            *hour = *one;
        }
        Self { newest_hour, hours }.normalise_empty()
    }

    /// Normalises an empty trend to the default value, so that it refers to no particular hour.
    fn normalise_empty(self) -> Self {
        if self.is_empty() { Self::default() } else { self }
    }

    /// Returns the stored form, which omits the hours before the first result.
    #[must_use]
    pub fn parts(&self) -> (u32, &[u16]) {
        let first = self.hours.iter().position(|one| *one != 0).unwrap_or(TREND_HOURS);
        (self.newest_hour, &self.hours[first..])
    }

    /// Returns whether the trend has no results.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.hours.iter().all(|one| *one == 0)
    }

    /// Records a result for the time `at`. Within an hour the latest result wins; within a minute,
    /// the one recorded last.
    pub fn note(&mut self, at: Timestamp, points: Decimal) {
        let (Some((hour, minute)), Ok(points)) = (hour_and_minute(at), u8::try_from(points)) else {
            return;
        };
        if let Some(ahead) = hour.checked_sub(self.newest_hour).filter(|ahead| *ahead > 0) {
            let ahead = usize::try_from(ahead).unwrap_or(TREND_HOURS).min(TREND_HOURS);
            self.hours.copy_within(ahead.., 0);
            self.hours[TREND_HOURS - ahead..].fill(0);
            self.newest_hour = hour;
        }
        let Some(kept) = self.hour_entry_mut(hour) else { return };
        if *kept == 0 || *kept >> MINUTE_SHIFT <= minute {
            *kept = (minute << MINUTE_SHIFT) | (u16::from(points) + 1).min(POINTS_MASK);
        }
    }

    fn hour_entry_mut(&mut self, hour: u32) -> Option<&mut u16> {
        let back = usize::try_from(self.newest_hour.checked_sub(hour)?).ok()?;
        self.hours.get_mut((TREND_HOURS - 1).checked_sub(back)?)
    }

    /// Removes the results from `from` (inclusive) to `until` (exclusive), because they may be
    /// based on data that did not belong to this patient.
    pub fn forget(&mut self, from: Timestamp, until: Timestamp) {
        let newest = i64::from(self.newest_hour);
        for (back, kept) in (0..).zip(self.hours.iter_mut().rev()) {
            let minutes = (newest - back) * 60 + i64::from(*kept >> MINUTE_SHIFT);
            let at = Timestamp::from_unix_seconds(minutes * 60);
            let is_after = at.plus_micros(MICROS_PER_MINUTE) > from;
            if *kept != 0 && is_after && at < until {
                *kept = 0;
            }
        }
        *self = self.normalise_empty();
    }

    /// Formats the hours up to that of `last` as a comma-separated list, oldest first, with empty
    /// fields for hours without a result: `2,,,3,6`. Returns an empty string unless the latest
    /// result is in the hour of `last`.
    #[must_use]
    pub fn text(&self, last: Timestamp) -> String {
        let (newest, hours) = self.parts();
        let mut text = String::new();
        if hour_and_minute(last).is_none_or(|(hour, _)| hour != newest) {
            return text;
        }
        for (index, kept) in hours.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            let written = match (kept & POINTS_MASK).checked_sub(1) {
                Some(points) => write!(text, "{comma}{points}"),
                None => write!(text, "{comma}"),
            };
            debug_assert!(written.is_ok(), "writing to a String cannot fail");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minutes: i64) -> Timestamp {
        Timestamp::from_unix_seconds(1_795_435_200).plus_micros(minutes * MICROS_PER_MINUTE)
    }

    fn of(results: &[(i64, i64)]) -> Trend {
        let mut trend = Trend::default();
        for (minutes, points) in results {
            trend.note(at(*minutes), Decimal::from(*points));
        }
        trend
    }

    #[test]
    fn the_last_result_of_each_hour_is_kept_in_any_order() {
        let in_order = of(&[(5, 2), (50, 3), (70, 4), (250, 9)]);
        assert_eq!(in_order.text(at(250)), "3,4,,,9");
        assert_eq!(of(&[(250, 9), (50, 3), (70, 4), (5, 2)]), in_order);
        assert_eq!(in_order.text(at(310)), "", "the current result is of another hour");
    }

    #[test]
    fn retains_24_hours() {
        let trend = of(&[(0, 1), (60, 2), (24 * 60, 3)]);
        assert_eq!(trend.text(at(24 * 60)), format!("2{}3", ",".repeat(23)));
        let mut later = trend;
        later.note(at(72 * 60), Decimal::from(20));
        assert_eq!(later.text(at(72 * 60)), "20");
        later.note(at(10), Decimal::ONE);
        assert_eq!(later.text(at(72 * 60)), "20", "older than a day");
        assert_eq!(Trend::default().text(at(0)), "");
    }

    #[test]
    fn forget_removes_results_in_the_interval() {
        let mut trend = of(&[(5, 2), (70, 9), (130, 8), (190, 1)]);
        trend.forget(at(70), at(190));
        assert_eq!(trend.text(at(190)), "2,,,1");
    }

    #[test]
    fn stored_form_round_trips() {
        let trend = of(&[(5, 0), (250, 9)]);
        let (newest, hours) = trend.parts();
        assert_eq!(hours.len(), 5);
        assert_eq!(Trend::from_parts(newest, hours), trend);
        assert_eq!(Trend::from_parts(7, &[0]), Trend::default());
    }
}
