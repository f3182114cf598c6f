//! Detects inactive sources. A source is inactive when nothing has arrived for three times its
//! baseline interval, and for at least five minutes. The baseline interval is the 95th percentile
//! of its recent gaps between messages. Only hours in which the source normally sends count towards
//! this time, so nights and weekends raise no alarm. An hour is skipped if the source sent nothing
//! in the same hour a week earlier. With less than a week of history, it is skipped if the source
//! sent nothing in that hour on at least one earlier day. A source that has sent messages in fewer
//! than three distinct minutes has no baseline interval.

use schema_types::time::{MICROS_PER_MINUTE, Timestamp};

use super::tally::{MICROS_PER_HOUR, Tally, all};

/// Number of baseline intervals that must elapse.
const BASELINE_INTERVALS: i64 = 3;
/// Minimum number of minutes that must elapse, regardless of the baseline.
const MINUTES_MIN: i64 = 5;
/// Minimum number of recorded gaps that are needed for a baseline.
const BASELINE_GAPS_MIN: usize = 2;
const HOURS_PER_DAY: i64 = 24;
const HOURS_PER_WEEK: i64 = 7 * HOURS_PER_DAY;

/// Returns the time from which a source is inactive if nothing more arrives, or `None` for never.
/// `stated` is the configured timeout in minutes, which applies at all hours; 0 means never.
pub(crate) fn silent_from(tally: &Tally, stated: Option<u32>) -> Option<Timestamp> {
    let last = tally.last_at()?;
    match stated {
        Some(0) => None,
        Some(minutes) => Some(last.plus_micros(i64::from(minutes) * MICROS_PER_MINUTE)),
        None => inactive_from_baseline(tally, last),
    }
}

fn inactive_from_baseline(tally: &Tally, last: Timestamp) -> Option<Timestamp> {
    let mut pauses: Vec<u32> = tally.pauses.iter().copied().collect();
    pauses.sort_unstable();
    let longest = *pauses.get(pauses.len() * 19 / 20)?;
    if pauses.len() < BASELINE_GAPS_MIN {
        return None;
    }
    let minutes = (BASELINE_INTERVALS * i64::from(longest)).max(MINUTES_MIN);
    let mut rest = minutes.saturating_mul(MICROS_PER_MINUTE);
    let mut at = last;
    for _ in 0..=HOURS_PER_WEEK {
        let hour = at.unix_micros().div_euclid(MICROS_PER_HOUR);
        let next = Timestamp::from_unix_micros((hour + 1) * MICROS_PER_HOUR);
        if is_active_hour(tally, hour, last) {
            let passes = next.micros_since(at);
            if passes >= rest {
                return Some(at.plus_micros(rest));
            }
            rest -= passes;
        }
        at = next;
    }
    None
}

/// Returns whether the source normally sends messages in an hour.
fn is_active_hour(tally: &Tally, hour: i64, last: Timestamp) -> bool {
    let newest = last.unix_micros().div_euclid(MICROS_PER_HOUR);
    let known = tally.hours.oldest()..=newest;
    let came = |hour: i64| all(tally.hours.at(hour)) > 0;
    let week_before = hour - HOURS_PER_WEEK;
    if known.contains(&week_before) {
        return came(week_before);
    }
    let days = (1..HOURS_PER_WEEK / HOURS_PER_DAY).map(|days| hour - days * HOURS_PER_DAY);
    days.filter(|day| known.contains(day)).all(came)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traffic::tally::Arrival;

    /// A Monday, 00:00.
    const MONDAY: i64 = 1_789_948_800;

    /// Builds the tally of a source that sends every `pause` minutes during the hours for which
    /// `is_open` is true.
    fn source(days: i64, pause: i64, is_open: impl Fn(i64, i64) -> bool) -> Tally {
        let mut tally = Tally::default();
        for minute in (0..days * 1_440).step_by(usize::try_from(pause).unwrap()) {
            if is_open(minute / 1_440, minute / 60 % 24) {
                let at = Timestamp::from_unix_seconds(MONDAY + minute * 60);
                tally.note(at, 0, &Arrival::default());
            }
        }
        tally
    }

    fn minutes_until_silent(tally: &Tally) -> Option<i64> {
        let from = silent_from(tally, None)?;
        Some(from.micros_since(tally.last_at().unwrap()) / MICROS_PER_MINUTE)
    }

    #[test]
    fn inactive_after_three_intervals_and_at_least_five_minutes() {
        assert_eq!(minutes_until_silent(&source(1, 1, |_, hour| hour < 12)), Some(5));
        assert_eq!(minutes_until_silent(&source(1, 20, |_, hour| hour < 12)), Some(60));
        let once = source(1, 1_440, |_, _| true);
        assert_eq!(minutes_until_silent(&once), None, "there is no baseline yet");
        let last = once.last_at().unwrap();
        let stated = silent_from(&once, Some(90)).unwrap();
        assert_eq!(stated.micros_since(last), 90 * MICROS_PER_MINUTE);
        assert_eq!(silent_from(&source(1, 1, |_, _| true), Some(0)), None);
    }

    #[test]
    fn daytime_source_raises_no_alarm_until_it_is_late_in_the_morning() {
        // The source sends from 7:00 to 19:00, and stopped on the evening of the third day.
        let laboratory = source(3, 5, |_, hour| (7..19).contains(&hour));
        let silent = minutes_until_silent(&laboratory).unwrap();
        assert_eq!(silent, 5 + 12 * 60 + 10, "15 minutes of its active hours");
        // The source failed at 10:00 on the third day.
        let broken = source(3, 5, |day, hour| (7..19).contains(&hour) && (day < 2 || hour < 10));
        assert_eq!(minutes_until_silent(&broken), Some(15));
    }

    #[test]
    fn weekends_are_learned_after_a_week() {
        let office = |day: i64, hour: i64| day % 7 < 5 && (8..16).contains(&hour);
        // The last message arrived on Friday of the second week at 15:55.
        let source = source(12, 5, office);
        let silent = minutes_until_silent(&source).unwrap();
        assert_eq!(silent, 5 + 2 * 1_440 + 16 * 60 + 10, "on Monday at 8:10");
    }
}
