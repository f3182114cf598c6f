//! Tests the due times of expected results across clock changes and at the start and end of a plan.

use schema_types::measure::Measure;
use schema_types::patient::ResultKind;

use super::*;

fn utc(text: &str) -> Timestamp {
    let time = DateTime::parse_from_rfc3339(text).unwrap();
    Timestamp::from_unix_micros(time.timestamp_micros())
}

fn text(at: Timestamp) -> String {
    let time = DateTime::from_timestamp_micros(at.unix_micros()).unwrap();
    time.format("%m-%dT%H:%M").to_string()
}

fn expected(rhythm: Rhythm) -> ExpectedResult {
    ExpectedResult {
        what: ResultKind::Measure(Measure::BodyWeight),
        rhythm,
        grace_minutes: 120,
        from: Timestamp::MIN,
        until: Timestamp::MAX,
    }
}

fn calendar(every: u16, unit: CalendarUnit, weekdays: u8, parts: &[(u16, u16)]) -> Rhythm {
    let part = |&(from_minute, until_minute): &(u16, u16)| DayPart { from_minute, until_minute };
    let parts = parts.iter().map(part).collect();
    Rhythm::Calendar(CalendarRhythm { every, unit, weekdays, parts, count: 1 })
}

/// Formats the next windows after `at` as their start, due and reporting times.
fn next(expected: &ExpectedResult, zone: &str, since: &str, at: &str, count: usize) -> Vec<String> {
    let zone = HomeZone::from_name(zone).unwrap();
    let schedule = Schedule { expected, zone, since: utc(since) };
    let mut at = utc(at);
    let mut found = Vec::new();
    while let (_, Some(window)) = schedule.windows_around(at) {
        let times = [window.from, window.until, window.told_at].map(text);
        found.push(times.join(" "));
        at = window.told_at;
        assert_eq!(schedule.windows_around(at).0, Some(window), "the last one from then on");
        if found.len() == count {
            break;
        }
    }
    found
}

#[test]
fn mornings_follow_the_patients_time_zone() {
    let mornings = expected(calendar(1, CalendarUnit::Day, 0, &[(240, 720)]));
    // In Berlin the clock is put forward on 2026-03-29.
    let found = next(&mornings, "Europe/Berlin", "2026-03-28T08:00:00Z", "2026-03-28T08:00:00Z", 2);
    assert_eq!(
        found,
        ["03-28T03:00 03-28T11:00 03-28T13:00", "03-29T02:00 03-29T10:00 03-29T12:00"]
    );
    // The clock is set back on 2026-10-25.
    let found = next(&mornings, "Europe/Berlin", "2026-03-28T08:00:00Z", "2026-10-24T20:00:00Z", 1);
    assert_eq!(found, ["10-25T03:00 10-25T11:00 10-25T13:00"]);
    let found = next(&mornings, "+05:30", "2026-03-28T08:00:00Z", "2026-03-28T09:00:00Z", 1);
    assert_eq!(found, ["03-28T22:30 03-29T06:30 03-29T08:30"]);
}

#[test]
fn skipped_local_time_moves_to_the_next_valid_time() {
    let night = expected(calendar(1, CalendarUnit::Day, 0, &[(150, 180)]));
    let found = next(&night, "Europe/Berlin", "2026-03-01T00:00:00Z", "2026-03-28T08:00:00Z", 1);
    assert_eq!(found, ["03-29T01:00 03-29T01:00 03-29T03:00"]);
}

#[test]
fn mondays_come_once_a_week() {
    let mondays = expected(calendar(1, CalendarUnit::Week, 1, &[]));
    // A Thursday.
    let found = next(&mondays, "Europe/Berlin", "2026-12-24T10:00:00Z", "2026-12-24T10:00:00Z", 2);
    assert_eq!(
        found,
        ["12-27T23:00 12-28T23:00 12-29T01:00", "01-03T23:00 01-04T23:00 01-05T01:00"]
    );
    let by_days = expected(calendar(1, CalendarUnit::Day, 1, &[]));
    assert_eq!(
        next(&by_days, "Europe/Berlin", "2026-12-24T10:00:00Z", "2026-12-24T10:00:00Z", 2),
        found
    );
}

#[test]
fn plan_starting_in_the_evening_expects_nothing_that_day() {
    let daily = expected(calendar(1, CalendarUnit::Day, 0, &[]));
    let first = |since: &str| next(&daily, "UTC", since, since, 1).remove(0);
    assert_eq!(first("2026-12-24T10:00:00Z"), "12-24T00:00 12-25T00:00 12-25T02:00");
    assert_eq!(first("2026-12-24T20:00:00Z"), "12-25T00:00 12-26T00:00 12-26T02:00");
    let fortnightly = expected(calendar(2, CalendarUnit::Week, 0, &[]));
    assert_eq!(
        next(&fortnightly, "UTC", "2026-12-24T10:00:00Z", "2026-12-24T10:00:00Z", 1),
        ["12-25T00:00 01-08T00:00 01-08T02:00"]
    );
    let monthly = expected(calendar(1, CalendarUnit::Month, 0, &[]));
    assert_eq!(
        next(&monthly, "UTC", "2026-12-24T10:00:00Z", "2026-12-24T10:00:00Z", 1),
        ["01-01T00:00 02-01T00:00 02-01T02:00"]
    );
}

#[test]
fn dates_are_interpreted_in_the_patients_time_zone() {
    let mut evenings = expected(calendar(1, CalendarUnit::Day, 0, &[(1080, 1320)]));
    evenings.from = utc("2026-03-01T00:00:00Z");
    evenings.until = utc("2026-03-03T00:00:00Z");
    // 18:00 to 22:00 on 1 and 2 March, New York time.
    let found =
        next(&evenings, "America/New_York", "2026-02-20T00:00:00Z", "2026-02-20T00:00:00Z", 9);
    assert_eq!(
        found,
        ["03-01T23:00 03-02T03:00 03-02T05:00", "03-02T23:00 03-03T03:00 03-03T05:00"]
    );
}

#[test]
fn instants_and_intervals_need_no_calendar() {
    let instants = vec![utc("2026-12-24T15:05:00Z"), utc("2026-12-26T08:00:00Z")];
    let single = expected(Rhythm::Instants(instants));
    let found = next(&single, "UTC", "2026-12-24T15:00:00Z", "2026-12-24T15:00:00Z", 9);
    assert_eq!(
        found,
        ["12-24T11:05 12-24T15:05 12-24T17:05", "12-26T04:00 12-26T08:00 12-26T10:00"]
    );
    let hourly = expected(Rhythm::Minutes(60));
    assert_eq!(
        next(&hourly, "UTC", "2026-12-24T15:30:00Z", "2026-12-25T09:45:00Z", 1),
        ["12-25T07:30 12-25T08:30 12-25T10:30"]
    );
}
