//! The measurement period: whole days in UTC, so that a query gives the same result in every time
//! zone.

use chrono::{Datelike, Days, Months, NaiveDate};

const MONTH: Months = Months::new(1);

/// An inclusive range of days.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Period {
    first: NaiveDate,
    last: NaiveDate,
}

/// The text is not a valid period.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "a period is a year (2026), a quarter (2026-Q1), a month (2026-03) or a range of dates \
     (2026-01-01..2026-06-30)"
)]
pub struct PeriodError;

impl Period {
    /// Parses a year, a quarter, a month or a range of dates.
    ///
    /// # Errors
    /// Returns [`PeriodError`] for any other text.
    pub fn read(text: &str) -> Result<Self, PeriodError> {
        let text = text.trim();
        if let Some((first, last)) = text.split_once("..") {
            let (first, last) = (day(first)?, day(last)?);
            return if first <= last { Ok(Self { first, last }) } else { Err(PeriodError) };
        }
        let (year, rest) = text.split_once('-').unwrap_or((text, ""));
        let (month, months) = match rest.strip_prefix(['Q', 'q']) {
            _ if rest.is_empty() => (1, 12),
            Some(quarter) => (digits(quarter, 1)?.checked_sub(1).ok_or(PeriodError)? * 3 + 1, 3),
            None => (digits(rest, 2)?, 1),
        };
        let year = i32::try_from(digits(year, 4)?).map_err(|_| PeriodError)?;
        let first = NaiveDate::from_ymd_opt(year, month, 1).ok_or(PeriodError)?;
        let next = first.checked_add_months(Months::new(months)).ok_or(PeriodError)?;
        Ok(Self { first, last: next.pred_opt().ok_or(PeriodError)? })
    }

    /// Returns the calendar year that contains `today`.
    #[must_use]
    pub fn year_of(today: NaiveDate) -> Self {
        let year = today.year();
        let day = |month, day| NaiveDate::from_ymd_opt(year, month, day).unwrap_or_default();
        Self { first: day(1, 1), last: day(12, 31) }
    }

    /// For each month of the period, returns its name (such as 2026-03) and the twelve months that
    /// end with it. Months that start after `today` are omitted.
    #[must_use]
    pub fn years_by_month(self, today: NaiveDate) -> Vec<(String, Self)> {
        let mut found = Vec::new();
        let mut first = self.first.with_day(1).unwrap_or(self.first);
        while first <= self.last.min(today) {
            let (Some(next), Some(start)) =
                (first.checked_add_months(MONTH), first.checked_sub_months(Months::new(11)))
            else {
                break;
            };
            let year = Self { first: start, last: next.pred_opt().unwrap_or(first) };
            found.push((first.format("%Y-%m").to_string(), year));
            first = next;
        }
        found
    }

    /// Returns the first day.
    #[must_use]
    pub const fn first(self) -> NaiveDate {
        self.first
    }

    /// Returns the last day.
    #[must_use]
    pub const fn last(self) -> NaiveDate {
        self.last
    }

    /// Returns the day after the last day.
    pub(super) fn end(self) -> NaiveDate {
        self.last.succ_opt().unwrap_or(self.last)
    }
}

impl std::fmt::Display for Period {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}..{}", self.first, self.last)
    }
}

fn day(text: &str) -> Result<NaiveDate, PeriodError> {
    NaiveDate::parse_from_str(text.trim(), "%Y-%m-%d").map_err(|_| PeriodError)
}

fn digits(text: &str, count: usize) -> Result<u32, PeriodError> {
    let is_number = text.len() == count && text.bytes().all(|sign| sign.is_ascii_digit());
    if is_number { text.parse().map_err(|_| PeriodError) } else { Err(PeriodError) }
}

/// Shifts a date by an offset in `days`, `months` or `years`, such as `- 10 years`.
pub(super) fn shift_date(from: NaiveDate, by: &str) -> Option<NaiveDate> {
    let by = by.trim();
    if by.is_empty() {
        return Some(from);
    }
    let (is_later, by) =
        by.strip_prefix('+').map_or((false, by.strip_prefix('-')), |rest| (true, Some(rest)));
    let (number, unit) = by?.trim().split_once(' ')?;
    let number: u32 = number.parse().ok()?;
    let months = match unit.trim() {
        "day" | "days" => {
            let days = Days::new(number.into());
            return if is_later {
                from.checked_add_days(days)
            } else {
                from.checked_sub_days(days)
            };
        }
        "month" | "months" => Months::new(number),
        "year" | "years" => Months::new(number.checked_mul(12)?),
        _ => return None,
    };
    if is_later { from.checked_add_months(months) } else { from.checked_sub_months(months) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn period_formats_are_parsed() {
        for (text, expected) in [
            ("2026", "2026-01-01..2026-12-31"),
            ("2026-Q1", "2026-01-01..2026-03-31"),
            ("2026-q4", "2026-10-01..2026-12-31"),
            ("2024-02", "2024-02-01..2024-02-29"),
            ("2026-01-01..2026-06-30", "2026-01-01..2026-06-30"),
        ] {
            assert_eq!(Period::read(text).unwrap().to_string(), expected);
        }
        for text in
            ["", "26", "2026-Q5", "2026-Q0", "2026-13", "2026-1", "2026-02-30..2026-03-01", "x"]
        {
            assert_eq!(Period::read(text), Err(PeriodError), "{text}");
        }
        assert_eq!(Period::read("2026-06-30..2026-01-01"), Err(PeriodError));
        assert_eq!(Period::year_of(NaiveDate::default()), Period::read("1970").unwrap());
    }

    #[test]
    fn each_month_ends_a_rolling_year() {
        let years = |text: &str, today: &str| {
            let years = Period::read(text).unwrap().years_by_month(day(today).unwrap());
            years.into_iter().map(|(month, year)| format!("{month} {year}")).collect::<Vec<_>>()
        };
        let expected = ["2026-01 2025-02-01..2026-01-31", "2026-02 2025-03-01..2026-02-28"];
        assert_eq!(years("2026", "2026-02-01"), expected);
        assert_eq!(years("2026-01", "2030-01-01"), expected[..1]);
        assert_eq!(years("2026-01-31..2026-02-01", "2030-01-01"), expected);
        assert!(years("2026", "2025-12-31").is_empty());
    }

    #[test]
    fn dates_are_shifted_by_calendar_units() {
        let day = |text: &str| day(text).unwrap();
        let from = day("2024-02-29");
        assert_eq!(shift_date(from, ""), Some(from));
        assert_eq!(shift_date(from, " - 1 year"), Some(day("2023-02-28")));
        assert_eq!(shift_date(from, "+ 2 days"), Some(day("2024-03-02")));
        assert_eq!(shift_date(from, "- 3 months"), Some(day("2023-11-29")));
        assert_eq!(shift_date(from, "3 months"), None);
        assert_eq!(shift_date(from, "- 3 weeks"), None);
    }
}
