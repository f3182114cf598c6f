//! The patient attributes that models use, namely the age at an instant, computed from an ISO 8601
//! date of any precision. Also formats instants for error messages.

use actors_risk::Person;
use chrono::{DateTime, Datelike, NaiveDate, Utc};
use schema_types::patient::Demographics;
use schema_types::time::Timestamp;

/// Returns the patient's attributes at `as_of` (UTC). A birth date without a month or day is taken
/// as the earliest possible date, because an adult mistaken for a child would not be monitored.
#[must_use]
pub fn person_at(demographics: &Demographics, as_of: Timestamp) -> Person {
    let birth_date = demographics.birth_date.value.as_ref();
    let age_years = birth_date.and_then(|date| age_years(date.expose(), as_of));
    Person { age_years }
}

/// Returns the age in completed months. A birth date without a month or day is taken as the
/// earliest possible date.
#[must_use]
pub fn age_months(demographics: &Demographics, as_of: Timestamp) -> Option<u32> {
    let birth_date = demographics.birth_date.value.as_ref()?.expose();
    let years = age_years(birth_date, as_of)?;
    let (_, month, day) = date_parts(birth_date)?;
    let today = to_utc(as_of);
    let months = i64::from(today.month()) - i64::from(month) - i64::from(today.day() < day);
    u32::try_from(months.rem_euclid(12)).ok().map(|months| years * 12 + months)
}

/// Compares the fields instead of building a date, so that a patient whose birth date does not
/// exist, such as 30 February, still has an age.
fn age_years(birth_date: &str, as_of: Timestamp) -> Option<u32> {
    let (year, month, day) = date_parts(birth_date)?;
    let today = to_utc(as_of);
    let had_birthday = (today.month(), today.day()) >= (month, day);
    u32::try_from(today.year().checked_sub(year)?.checked_sub(i32::from(!had_birthday))?).ok()
}

/// Splits a date into year, month and day. A missing month or day is 1.
fn date_parts(date: &str) -> Option<(i32, u32, u32)> {
    let mut parts = date.splitn(3, '-');
    let year = parts.next()?.parse().ok()?;
    let mut next = || parts.next().map_or(Some(1), |part| part.parse().ok());
    Some((year, next()?, next()?))
}

/// Converts an instant, saturating at the ends of chrono's range.
fn to_utc(at: Timestamp) -> DateTime<Utc> {
    let micros = at.unix_micros();
    let limit = if micros < 0 { DateTime::<Utc>::MIN_UTC } else { DateTime::<Utc>::MAX_UTC };
    DateTime::from_timestamp_micros(micros).unwrap_or(limit)
}

/// Formats an instant in UTC, to the minute: `2026-01-31 08:05 UTC`.
pub(crate) fn minute_text(at: Timestamp) -> String {
    to_utc(at).format("%Y-%m-%d %H:%M UTC").to_string()
}

/// Converts a full date to days since 1970-01-01. Returns `None` for a partial or invalid date.
pub(crate) fn days_of(date: &str) -> Option<i64> {
    let (year, month, day) = date_parts(date).filter(|_| date.split('-').count() == 3)?;
    let date = NaiveDate::from_ymd_opt(year, month, day)?;
    Some((date - DateTime::UNIX_EPOCH.date_naive()).num_days())
}

#[cfg(test)]
mod tests {
    use schema_types::patient::Stated;
    use schema_types::phi::Phi;

    use super::*;

    #[test]
    fn age_is_in_completed_years() {
        // 2026-03-02T00:00:00Z
        let as_of = Timestamp::from_unix_seconds(1_772_409_600);
        let cases = [
            ("2010-03-02", Some(16)),
            ("2010-03-03", Some(15)),
            ("2010", Some(16)),
            ("2010-03", Some(16)),
            ("2010-04", Some(15)),
            ("1904-02-29", Some(122)),
            ("2027-01-01", None),
            ("unknown", None),
            ("", None),
        ];
        for (text, expected) in cases {
            let value = Some(Phi::new(text.to_owned()));
            let birth_date = Stated { value, stated_at: Timestamp::MIN };
            let demographics = Demographics { birth_date, ..Demographics::default() };
            assert_eq!(person_at(&demographics, as_of).age_years, expected, "{text}");
        }
    }

    #[test]
    fn age_of_children_is_in_completed_months() {
        let as_of = Timestamp::from_unix_seconds(1_772_409_600); // 2026-03-02
        let cases = [("2026-03-02", 0), ("2026-02-03", 0), ("2026-02-02", 1), ("2025-03-02", 12)];
        for (text, expected) in cases.into_iter().chain([("2025-03-03", 11), ("2024-12-31", 14)]) {
            let value = Some(Phi::new(text.to_owned()));
            let birth_date = Stated { value, stated_at: Timestamp::MIN };
            let demographics = Demographics { birth_date, ..Demographics::default() };
            assert_eq!(age_months(&demographics, as_of), Some(expected), "{text}");
        }
    }

    #[test]
    fn minutes_are_formatted_in_utc() {
        let at = Timestamp::from_unix_seconds(1_772_409_600 + 8 * 3_600 + 5 * 60 + 59);
        assert_eq!(minute_text(at), "2026-03-02 08:05 UTC");
    }

    #[test]
    fn age_handles_leap_days_and_extreme_instants() {
        let march_first = Timestamp::from_unix_seconds(1_772_323_200); // 2026-03-01
        assert_eq!(age_years("2000-02-29", march_first.plus_micros(-1)), Some(25));
        assert_eq!(age_years("2000-02-29", march_first), Some(26));
        assert_eq!(age_years("2000-02-30", march_first), Some(26));
        assert_eq!(age_years("2000", Timestamp::from_unix_micros(i64::MIN)), None);
        assert!(age_years("2000", Timestamp::from_unix_micros(i64::MAX)).is_some());
    }

    #[test]
    fn only_full_valid_dates_convert_to_days() {
        for (date, days) in [("1970-01-01", 0), ("2000-02-29", 11_016), ("1899-12-31", -25_568)] {
            assert_eq!(days_of(date), Some(days), "{date}");
        }
        for date in ["1980", "1980-05", "2001-02-29", "", "x-y-z"] {
            assert_eq!(days_of(date), None, "{date}");
        }
    }
}
