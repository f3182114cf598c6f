//! Parses dates and times in tables that may have been reformatted by a spreadsheet.

use std::collections::BTreeSet;

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Timelike as _};

/// The date and time format of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Clock {
    /// Whether the day comes before the month.
    is_day_first: bool,
    /// Whether hours occur twice a day because the AM/PM distinction was lost.
    pub(super) has_lost_halves: bool,
}

/// The components of a timestamp's text.
struct TimestampParts<'a> {
    date: [u32; 3],
    separator: char,
    time: &'a str,
}

impl Clock {
    /// Detects the format from all timestamps. A number above 12 must be a day. If every date is
    /// ambiguous, the month comes first, as Fitbit writes it.
    pub(super) fn of(times: impl Iterator<Item = (usize, String)>) -> Self {
        let (mut is_day_first, mut comes_again, mut has_afternoon) = (false, false, false);
        let (mut day, mut seen) = ((0, String::new()), BTreeSet::new());
        for (user, time) in times {
            let Some(written) = split(&time) else { continue };
            let [first, second, _] = written.date;
            is_day_first |= first > 12 && first < 32 && second <= 12 || written.separator == '.';
            let clock = written.time.trim().to_ascii_uppercase();
            let date = (user, time.split([' ', 'T']).next().unwrap_or_default().to_owned());
            if date != day {
                day = date;
                seen.clear();
            }
            has_afternoon |= clock.ends_with("PM") && !clock.starts_with("12");
            // Daily tables have midnight in every row, which does not count as a repeated hour.
            let is_within = clock.ends_with('M') && !clock.starts_with("12:00");
            comes_again |= is_within && !seen.insert(clock);
        }
        Self { is_day_first, has_lost_halves: comes_again && !has_afternoon }
    }

    /// Parses a timestamp. A date without a time means midnight.
    pub(super) fn read(self, text: String) -> Option<NaiveDateTime> {
        let written = split(&text)?;
        let [first, second, third] = written.date;
        let (year, month, day) = match written.separator {
            '-' if first > 31 => (first, second, third),
            '/' if first > 31 => (first, second, third),
            _ if self.is_day_first => (third, second, first),
            _ => (third, first, second),
        };
        let year = i32::try_from(if year < 100 { 2000 + year } else { year }).ok()?;
        let date = NaiveDate::from_ymd_opt(year, month, day)?;
        let time = written.time.trim().trim_end_matches('Z').to_ascii_uppercase();
        if time.is_empty() {
            return date.and_hms_opt(0, 0, 0);
        }
        let formats = ["%I:%M:%S %p", "%I:%M %p", "%H:%M:%S", "%H:%M", "%H:%M:%S%.f"];
        let time = formats.iter().find_map(|format| NaiveTime::parse_from_str(&time, format).ok());
        Some(date.and_time(time?))
    }
}

fn split(text: &str) -> Option<TimestampParts<'_>> {
    let text = text.trim();
    let (date, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let separator = date.chars().find(|letter| !letter.is_ascii_digit())?;
    let mut numbers = date.split(separator).map(|number| number.parse::<u32>().ok());
    let date = [numbers.next()??, numbers.next()??, numbers.next()??];
    let is_date = numbers.next().is_none() && matches!(separator, '/' | '-' | '.');
    is_date.then_some(TimestampParts { date, separator, time })
}

/// Restores AM and PM from the order of the rows.
#[derive(Debug, Default)]
pub(super) struct MeridiemTracker {
    last: Option<NaiveDateTime>,
    is_afternoon: bool,
}

impl MeridiemTracker {
    pub(super) fn next(&mut self, at: NaiveDateTime) -> NaiveDateTime {
        let (_, hour) = at.hour12();
        let morning = at.date().and_time(at.time().with_hour(hour % 12).unwrap_or(at.time()));
        match self.last {
            Some(last) if last.date() == at.date() => self.is_afternoon |= morning <= last,
            _ => self.is_afternoon = false,
        }
        self.last = Some(morning);
        morning + TimeDelta::hours(if self.is_afternoon { 12 } else { 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(times: &[&str]) -> Vec<String> {
        let clock = Clock::of(times.iter().map(|time| (0, (*time).to_owned())));
        let read = |time: &&str| {
            clock.read((*time).to_owned()).map(|time| time.to_string()).unwrap_or_default()
        };
        times.iter().map(read).collect()
    }

    #[test]
    fn parses_common_date_formats() {
        assert_eq!(read(&["4/12/16"]), ["2016-04-12 00:00:00"], "the month comes first");
        assert_eq!(
            read(&["04/05/2016", "13/05/2016 7:05"]),
            ["2016-05-04 00:00:00", "2016-05-13 07:05:00"],
            "one day above 12 determines the date order"
        );
        let times = ["4/12/2016 12:00:00 AM", "4/12/2016 2:47:30 pm", "2016-04-12T09:00:00"];
        let expected = ["2016-04-12 00:00:00", "2016-04-12 14:47:30", "2016-04-12 09:00:00"];
        assert_eq!(read(&times), expected);
        assert_eq!(read(&["12.04.2016 00:30", "soon", "13/13/2016"])[0], "2016-04-12 00:30:00");
        assert_eq!(read(&["soon", "13/13/2016", ""]), ["", "", ""]);
    }

    #[test]
    fn lost_am_pm_is_inferred_from_row_order() {
        let hours = ["12:00 PM", "1:00 AM", "11:00 AM", "12:00 PM", "1:00 AM"];
        let times: Vec<String> = hours.iter().map(|hour| format!("04/12/16 {hour}")).collect();
        let clock = Clock::of(times.iter().map(|time| (0, time.clone())));
        assert!(clock.has_lost_halves);
        let mut halves = MeridiemTracker::default();
        let read = times.into_iter().map(|time| halves.next(clock.read(time).unwrap()).hour());
        assert_eq!(read.collect::<Vec<_>>(), [0, 1, 11, 12, 13]);
        let whole = ["4/12/16 1:00 AM", "4/12/16 1:00 AM", "4/12/16 1:00 PM"];
        assert!(!Clock::of(whole.iter().map(|time| (0, (*time).to_owned()))).has_lost_halves);
    }
}
