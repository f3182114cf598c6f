//! Converts a `Timing` to the schedule on which a result is expected from a patient at home. Named
//! parts of the day become generous time windows.

use schema_types::Decimal;
use schema_types::patient::{CalendarRhythm, CalendarUnit, DayPart, Rhythm};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, Timestamp};
use serde_json::Value;

use super::observation::decimal;
use super::paths::{text, to_interval};
use crate::time::{interval, parse_date_time, parse_time};

/// The maximum number of events in one `Timing` (LIM-1).
pub(super) const INSTANTS_MAX: usize = 256;
/// The maximum number of times per day (LIM-1).
pub(super) const PARTS_MAX: usize = 24;
const MINUTES_PER_HOUR: i64 = 60;
const MINUTES_PER_DAY: u16 = 24 * 60;
/// The maximum time by which a result can precede its scheduled time of day and still count for it.
const EARLY_MINUTES_MAX: u16 = 4 * 60;
/// The default grace periods: one for a time or part of the day, and a longer one for whole days,
/// so that yesterday's missing weight does not trigger a call at night.
const GRACE_MINUTES: u32 = 2 * 60;
const GRACE_MINUTES_OF_DAYS: u32 = 8 * 60;

/// The schedule of an expected result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Times {
    pub(super) rhythm: Rhythm,
    pub(super) from: Timestamp,
    pub(super) until: Timestamp,
    /// The default grace period.
    pub(super) grace_minutes: u32,
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Converts a `Timing` to schedules. The result is empty if it specifies nothing that can be
/// monitored, and `None` if it exceeds a limit.
pub(super) fn times(timing: &Value, received_at: Timestamp) -> Option<Vec<Times>> {
    let events = list(timing, "event");
    if events.len() > INSTANTS_MAX {
        return None;
    }
    if !events.is_empty() {
        return Some(schedules_from_events(events));
    }
    let by_code = || of_code(timing.get("code")?);
    let (mut times, repeat) = match timing.get("repeat") {
        Some(repeat) if list(repeat, "timeOfDay").len() > PARTS_MAX => return None,
        Some(repeat) => (of_repeat(repeat).or_else(by_code), repeat),
        None => (by_code(), &Value::Null),
    };
    if let Some(times) = &mut times {
        apply_bounds(times, repeat, received_at);
    }
    Some(times.into_iter().collect())
}

/// Converts `Timing.event`: builds one schedule for all events that have a time of day, and a
/// one-day schedule for each event that is only a date.
fn schedules_from_events(events: &[Value]) -> Vec<Times> {
    let stated = events.iter().filter_map(|event| parse_date_time(event.as_str()?));
    let (days, instants): (Vec<_>, Vec<_>) =
        stated.partition(|stated| stated.offset_minutes.is_none());
    let mut instants: Vec<Timestamp> = instants.iter().map(|stated| stated.at).collect();
    instants.sort_unstable();
    let mut found: Vec<Times> = days
        .into_iter()
        .map(|day| {
            let covered = interval(day);
            Times { from: covered.begin, until: covered.end, ..days_of(1, CalendarUnit::Day, 1) }
        })
        .collect();
    if !instants.is_empty() {
        found.push(always(Rhythm::Instants(instants), GRACE_MINUTES));
    }
    found
}

const fn always(rhythm: Rhythm, grace_minutes: u32) -> Times {
    Times { rhythm, from: Timestamp::MIN, until: Timestamp::MAX, grace_minutes }
}

fn days_of(every: u16, unit: CalendarUnit, count: u16) -> Times {
    let calendar = CalendarRhythm { every, unit, weekdays: 0, parts: Vec::new(), count };
    always(Rhythm::Calendar(calendar), GRACE_MINUTES_OF_DAYS)
}

fn minutes(minutes: u32) -> Times {
    always(Rhythm::Minutes(minutes), GRACE_MINUTES.min(minutes / 2))
}

/// Parses the HL7 timing abbreviations, for a `Timing` that has only a code.
fn of_code(concept: &Value) -> Option<Times> {
    use CalendarUnit::{Day, Month, Week};
    let codes = list(concept, "coding").iter().map(|coding| text(coding, "code"));
    let all = codes.chain([text(concept, "text")]);
    all.into_iter().find_map(|code| {
        Some(match code {
            "QD" => days_of(1, Day, 1),
            "BID" => days_of(1, Day, 2),
            "TID" => days_of(1, Day, 3),
            "QID" => days_of(1, Day, 4),
            "QOD" => days_of(2, Day, 1),
            "WK" => days_of(1, Week, 1),
            "MO" => days_of(1, Month, 1),
            "AM" => with_parts(days_of(1, Day, 1), 0, vec![part_of("MORN")?]),
            "PM" => with_parts(days_of(1, Day, 1), 0, vec![part_of("AFT")?]),
            "BED" => with_parts(days_of(1, Day, 1), 0, vec![part_of("HS")?]),
            _ => {
                let hours = code.strip_prefix('Q')?.strip_suffix('H')?.parse::<u32>().ok()?;
                minutes(hours.checked_mul(60).filter(|minutes| *minutes > 0)?)
            }
        })
    })
}

fn with_parts(times: Times, weekdays: u8, parts: Vec<DayPart>) -> Times {
    let Rhythm::Calendar(calendar) = times.rhythm else { return times };
    let grace_minutes = if parts.is_empty() { GRACE_MINUTES_OF_DAYS } else { GRACE_MINUTES };
    let rhythm = Rhythm::Calendar(CalendarRhythm { weekdays, parts, ..calendar });
    Times { rhythm, grace_minutes, ..times }
}

fn of_repeat(repeat: &Value) -> Option<Times> {
    let number = |name: &str| repeat.get(name).and_then(decimal);
    let frequency = number("frequency").unwrap_or(Decimal::ONE).max(Decimal::ONE);
    // For a range of periods, use the longest, because a result is not late before it has elapsed.
    let period = number("periodMax").or_else(|| number("period")).unwrap_or(Decimal::ONE);
    let weekdays = weekdays(list(repeat, "dayOfWeek"));
    let parts = parts(repeat);
    let unit = match text(repeat, "periodUnit") {
        "" if weekdays == 0 && parts.is_empty() => return None,
        "" => "d",
        unit => unit,
    };
    let has_places = weekdays != 0 || !parts.is_empty();
    let unit_minutes = match unit {
        "min" => 1,
        "h" => MINUTES_PER_HOUR,
        "d" => i64::from(MINUTES_PER_DAY),
        "wk" => 7 * i64::from(MINUTES_PER_DAY),
        "mo" | "a" => 0,
        _ => return None,
    };
    let is_whole = period.fract().is_zero() && period >= Decimal::ONE;
    let is_clock = matches!(unit, "min" | "h") || (!is_whole && unit_minutes != 0);
    if is_clock && !has_places {
        let apart = (period * Decimal::from(unit_minutes) / frequency).trunc();
        return Some(minutes(u32::try_from(apart).ok().filter(|apart| *apart > 0)?));
    }
    let count = u16::try_from(frequency.trunc()).unwrap_or(u16::MAX);
    let every = if is_whole { u16::try_from(period).ok()? } else { 1 };
    let (unit, every) = match unit {
        "wk" => (CalendarUnit::Week, every),
        "mo" => (CalendarUnit::Month, every),
        "a" => (CalendarUnit::Month, every.checked_mul(12)?),
        _ if is_clock => (CalendarUnit::Day, 1),
        _ => (CalendarUnit::Day, every),
    };
    let days = u16::try_from(weekdays.count_ones()).unwrap_or(1).max(1);
    let of_day = if unit == CalendarUnit::Day { count } else { count / days };
    let count = match (parts.len(), weekdays) {
        (0, 0) => count,
        (0, _) => of_day.max(1),
        (parts, _) => (of_day / u16::try_from(parts).unwrap_or(u16::MAX)).max(1),
    };
    Some(with_parts(days_of(every, unit, count), weekdays, parts))
}

fn weekdays(names: &[Value]) -> u8 {
    const NAMES: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
    let named = |day: &&str| names.iter().any(|name| name.as_str() == Some(day));
    NAMES.iter().enumerate().filter(|(_, day)| named(day)).fold(0, |days, (bit, _)| days | 1 << bit)
}

/// Returns the time windows for the times of day and named parts of the day, in order.
fn parts(repeat: &Value) -> Vec<DayPart> {
    let minute = |time: &Value| {
        let minutes = parse_time(time.as_str()?)? / MICROS_PER_MINUTE;
        u16::try_from(minutes).ok().filter(|minute| *minute < MINUTES_PER_DAY)
    };
    let mut times: Vec<u16> = list(repeat, "timeOfDay").iter().filter_map(minute).collect();
    times.sort_unstable();
    times.dedup();
    let last = times.last().copied().unwrap_or_default();
    let mut before = i32::from(last) - i32::from(MINUTES_PER_DAY);
    let mut found = Vec::new();
    for time in times {
        let gap = u16::try_from(i32::from(time) - before).unwrap_or(MINUTES_PER_DAY);
        let early = (gap / 2).min(EARLY_MINUTES_MAX);
        // The window for a time shortly after midnight starts on the previous day.
        let from_minute = time.checked_sub(early).unwrap_or(time + MINUTES_PER_DAY - early);
        found.push(DayPart { from_minute, until_minute: time });
        before = i32::from(time);
    }
    let when = list(repeat, "when").iter().filter_map(Value::as_str);
    for part in when.flat_map(parts_of) {
        if !found.contains(&part) {
            found.push(part);
        }
    }
    found.sort_by_key(|part| (part.until_minute, part.from_minute));
    found
}

fn part_of(code: &str) -> Option<DayPart> {
    parts_of(code).into_iter().next()
}

/// Returns the time windows of a part of the day or a meal.
fn parts_of(code: &str) -> Vec<DayPart> {
    const BREAKFAST: (u16, u16) = (4, 12);
    const LUNCH: (u16, u16) = (10, 16);
    const DINNER: (u16, u16) = (16, 23);
    let hours: &[(u16, u16)] = match code {
        "MORN" | "MORN.early" | "MORN.late" | "WAKE" | "CM" | "ACM" | "PCM" => &[BREAKFAST],
        "NOON" | "CD" | "ACD" | "PCD" => &[LUNCH],
        "AFT" | "AFT.early" | "AFT.late" => &[(12, 18)],
        "EVE" | "EVE.early" | "EVE.late" | "CV" | "ACV" | "PCV" => &[DINNER],
        "NIGHT" | "HS" | "PHS" => &[(18, 24)],
        "C" | "AC" | "PC" => &[BREAKFAST, LUNCH, DINNER],
        _ => &[],
    };
    let part =
        |&(from, until): &(u16, u16)| DayPart { from_minute: from * 60, until_minute: until * 60 };
    hours.iter().map(part).collect()
}

/// Sets the start and end of a schedule from a period, a duration or a repetition count.
fn apply_bounds(times: &mut Times, repeat: &Value, received_at: Timestamp) {
    if let Some(period) = repeat.get("boundsPeriod").and_then(to_interval) {
        (times.from, times.until) = (period.begin, period.end);
        return;
    }
    let length = repeat.get("boundsDuration").or_else(|| repeat.pointer("/boundsRange/high"));
    let micros = match length.and_then(duration_minutes) {
        Some(minutes) => Some(minutes.saturating_mul(MICROS_PER_MINUTE)),
        None => repetitions_duration(times, repeat),
    };
    if let Some(micros) = micros {
        (times.from, times.until) = (received_at, received_at.plus_micros(micros));
    }
}

/// Returns the time needed to complete the specified number of repetitions.
fn repetitions_duration(times: &Times, repeat: &Value) -> Option<i64> {
    let requested = repeat.get("countMax").or_else(|| repeat.get("count"))?.as_i64()?;
    let (period, at_once) = match &times.rhythm {
        Rhythm::Instants(_) => return None,
        Rhythm::Minutes(minutes) => (i64::from(*minutes) * MICROS_PER_MINUTE, 1),
        Rhythm::Calendar(calendar) => {
            let days = match calendar.unit {
                CalendarUnit::Day => 1,
                CalendarUnit::Week => 7,
                CalendarUnit::Month => 31,
            };
            let places = i64::from(calendar.weekdays.count_ones()).max(1)
                * i64::try_from(calendar.parts.len()).unwrap_or(1).max(1);
            let at_once = places * i64::from(calendar.count);
            (days * i64::from(calendar.every) * MICROS_PER_DAY, at_once)
        }
    };
    let periods = requested.max(1).saturating_add(at_once - 1) / at_once.max(1);
    Some(periods.saturating_mul(period))
}

/// Converts a `Duration` to minutes.
pub(super) fn duration_minutes(duration: &Value) -> Option<i64> {
    let value = duration.get("value").and_then(decimal)?;
    let unit = [text(duration, "code"), text(duration, "unit")];
    let minutes = match unit.into_iter().find(|unit| !unit.is_empty())? {
        "min" | "minute" | "minutes" => 1,
        "h" | "hour" | "hours" => MINUTES_PER_HOUR,
        "d" | "day" | "days" => i64::from(MINUTES_PER_DAY),
        "wk" | "week" | "weeks" => 7 * i64::from(MINUTES_PER_DAY),
        "mo" | "month" | "months" => 30 * i64::from(MINUTES_PER_DAY),
        "a" | "year" | "years" => 365 * i64::from(MINUTES_PER_DAY),
        _ => return None,
    };
    i64::try_from(value.checked_mul(Decimal::from(minutes))?.trunc()).ok()
}
