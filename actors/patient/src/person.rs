//! The patient attributes that models use, namely the age at an instant, computed from an ISO 8601
//! date of any precision. Also formats instants for error messages.

use actors_risk::Person;
use schema_types::patient::Demographics;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, Timestamp};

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
    let mut parts = birth_date.splitn(3, '-').skip(1);
    let month: i64 = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    let day: i64 = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    let today = civil_from_days(as_of.unix_micros().div_euclid(MICROS_PER_DAY));
    let since_birthday = (today.1 - month - i64::from(today.2 < day)).rem_euclid(12);
    u32::try_from(since_birthday).ok().map(|months| years * 12 + months)
}

fn age_years(birth_date: &str, as_of: Timestamp) -> Option<u32> {
    let mut parts = birth_date.splitn(3, '-');
    let year: i64 = parts.next()?.parse().ok()?;
    let month: i64 = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    let day: i64 = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    let today = civil_from_days(as_of.unix_micros().div_euclid(MICROS_PER_DAY));
    let had_birthday = (today.1, today.2) >= (month, day);
    let years = today.0.checked_sub(year)?.checked_sub(i64::from(!had_birthday))?;
    u32::try_from(years).ok()
}

/// Formats an instant in UTC, to the minute: `2026-01-31 08:05 UTC`.
pub(crate) fn minute_text(at: Timestamp) -> String {
    let (year, month, day) = civil_from_days(at.unix_micros().div_euclid(MICROS_PER_DAY));
    let minutes = at.unix_micros().rem_euclid(MICROS_PER_DAY) / MICROS_PER_MINUTE;
    format!("{year}-{month:02}-{day:02} {:02}:{:02} UTC", minutes / 60, minutes % 60)
}

/// Converts days since 1970-01-01 to a year, month and day in the proleptic Gregorian calendar,
/// using 400-year eras that start on 1 March.
const fn civil_from_days(days: i64) -> (i64, i64, i64) {
    const DAYS_PER_ERA: i64 = 146_097;
    const EPOCH_TO_ERA_DAYS: i64 = 719_468;
    let shifted = days + EPOCH_TO_ERA_DAYS;
    let era = shifted.div_euclid(DAYS_PER_ERA);
    let day_of_era = shifted.rem_euclid(DAYS_PER_ERA);
    let year_of_era =
        (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month_from_march + 2) / 5 + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    let year = era * 400 + year_of_era + if month <= 2 { 1 } else { 0 };
    (year, month, day)
}

/// Converts a full date to days since 1970-01-01, the inverse of [`civil_from_days`]. Returns
/// `None` for a partial or invalid date.
pub(crate) fn days_of(date: &str) -> Option<i64> {
    let parts: Vec<i64> = date.splitn(3, '-').map(str::parse).collect::<Result<_, _>>().ok()?;
    let [year, month @ 1..=12, day @ 1..=31] = parts[..] else { return None };
    let (year, from_march) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let day_of_year = (153 * from_march + 2) / 5 + day - 1;
    let (era, of_era) = (year.div_euclid(400), year.rem_euclid(400));
    let days = era * 146_097 + of_era * 365 + of_era / 4 - of_era / 100 + day_of_year - 719_468;
    (civil_from_days(days) == (parts[0], month, day)).then_some(days)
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
    fn calendar_has_its_leap_days() {
        let cases = [
            (0, (1970, 1, 1)),
            (-1, (1969, 12, 31)),
            (59, (1970, 3, 1)),
            (11_016, (2000, 2, 29)),
            (11_017, (2000, 3, 1)),
            (20_514, (2026, 3, 2)),
        ];
        for (days, expected) in cases {
            assert_eq!(civil_from_days(days), expected, "{days}");
        }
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
