//! Parses `effective_time_frame`, the time of a measurement.

use chrono::{DateTime, FixedOffset, Months, NaiveDate, NaiveDateTime, TimeDelta};
use schema_conversion::{ConversionContext, Moment};
use schema_types::Decimal;
use serde_json::Value;

use super::Members;
use super::schema::TimeRule;
use crate::observation::When;
use crate::skipped::Problem;

const FRAME: &str = "effective_time_frame";

/// Returns the effective time of a body, and the part of the day if there is no exact time.
pub(super) fn when(
    body: &Members,
    rule: TimeRule,
    reading: &ConversionContext<'_>,
) -> Result<(When, Option<String>), Problem> {
    let Some(frame) = body.get(FRAME) else {
        return match rule.is_required {
            true => Err(Problem::missing(FRAME, "the time of measurement is missing")),
            false => Ok((When::Unknown, None)),
        };
    };
    let wrong = |reason: &str| Problem::value(FRAME, reason);
    let (at, interval) = (frame.get("date_time"), frame.get("time_interval"));
    match (at, interval) {
        (Some(at), None) if !rule.is_interval => {
            let at = moment(at, reading).ok_or_else(|| wrong("date_time is not a valid time"))?;
            Ok((When::During(at, at), None))
        }
        (Some(_), None) => Err(wrong("expected an interval, found an instant")),
        (None, Some(interval)) => self::interval(interval, rule, reading),
        _ => Err(wrong("must have exactly one of date_time and time_interval")),
    }
}

fn interval(
    interval: &Value,
    rule: TimeRule,
    reading: &ConversionContext<'_>,
) -> Result<(When, Option<String>), Problem> {
    let wrong = |reason: &str| Problem::value(format!("{FRAME}.time_interval"), reason);
    if let Some(date) = interval.get("date").and_then(Value::as_str) {
        let part = interval.get("part_of_day").and_then(Value::as_str);
        let part = part.filter(|_| !rule.is_exact);
        let parts = ["morning", "afternoon", "evening", "night"];
        let part = part.filter(|part| parts.contains(part));
        let is_date = NaiveDate::parse_from_str(date, "%Y-%m-%d").is_ok();
        let part = part.filter(|_| is_date).ok_or_else(|| wrong("has no start and end"))?;
        return Ok((When::At(date.to_owned()), Some(part.to_owned())));
    }
    let read = |name| interval.get(name).map(|value| moment(value, reading));
    let length = interval.get("duration");
    let (start, end) = match (read("start_date_time"), read("end_date_time"), length) {
        (Some(start), Some(end), _) => (start, end),
        (Some(start), None, Some(length)) => (start, start.and_then(|at| after(at, length, false))),
        (None, Some(end), Some(length)) => (end.and_then(|at| after(at, length, true)), end),
        _ => return Err(wrong("needs two of start, end and duration")),
    };
    let (start, end) = start.zip(end).ok_or_else(|| wrong("has a time that cannot be read"))?;
    if end < start {
        return Err(wrong("ends before it begins"));
    }
    Ok((When::During(start, end), None))
}

/// Parses a time. A time without an offset is in the source's time zone.
fn moment(value: &Value, reading: &ConversionContext<'_>) -> Option<DateTime<FixedOffset>> {
    let text = value.as_str()?.trim();
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Some(at);
    }
    let local = NaiveDateTime::parse_from_str(text, "%Y-%m-%dT%H:%M:%S%.f").ok()?;
    match reading.local(local) {
        Moment::Instant(at) => Some(at),
        Moment::Year(_) | Moment::Month(..) | Moment::Day(_) => None,
    }
}

/// Adds a duration to a time, or subtracts it if `is_earlier` is set.
fn after(
    at: DateTime<FixedOffset>,
    length: &Value,
    is_earlier: bool,
) -> Option<DateTime<FixedOffset>> {
    let value: Decimal = length.get("value")?.as_number()?.to_string().parse().ok()?;
    let millis = match length.get("unit")?.as_str()? {
        "ms" => 1,
        "sec" | "s" => 1_000,
        "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        "wk" => 604_800_000,
        unit @ ("Mo" | "yr") => {
            let months = value * Decimal::from(if unit == "yr" { 12 } else { 1 });
            let months = Months::new(u32::try_from(months.normalize()).ok()?);
            let moved = if is_earlier {
                at.checked_sub_months(months)
            } else {
                at.checked_add_months(months)
            };
            return moved;
        }
        _ => return None,
    };
    let millis = i64::try_from(value.checked_mul(Decimal::from(millis))?.round()).ok()?;
    let length = TimeDelta::try_milliseconds(if is_earlier { -millis } else { millis })?;
    at.checked_add_signed(length)
}
