//! Determines whether a patient is a child, using a calendar implementation independent of the
//! product's.

use chrono::{DateTime, Datelike, Utc};
use schema_types::time::Timestamp;

/// The age from which the adult charts apply (Royal College of Physicians, NEWS2, 2017).
const ADULT_YEARS: i32 = 16;

/// A date of birth. A partial date is interpreted as the earliest day that it can denote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OracleBirthDate {
    year: i32,
    month: u32,
    day: u32,
}

impl OracleBirthDate {
    /// Parses `YYYY`, `YYYY-MM` or `YYYY-MM-DD`.
    #[must_use]
    pub fn parse(stated: &str) -> Option<Self> {
        let mut parts = stated.split('-');
        let year = parts.next()?.parse().ok()?;
        let month = parts.next().map_or(Some(1), |month| month.parse().ok())?;
        let day = parts.next().map_or(Some(1), |day| day.parse().ok())?;
        Some(Self { year, month, day })
    }

    /// Returns whether the person is too young for the adult charts at the given time.
    #[must_use]
    pub fn is_child_at(self, at: Timestamp) -> bool {
        let Some(today) = DateTime::<Utc>::from_timestamp_micros(at.unix_micros()) else {
            return false;
        };
        let sixteenth_birthday = (self.year + ADULT_YEARS, self.month, self.day);
        (today.year(), today.month(), today.day()) < sixteenth_birthday
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adult_charts_apply_from_the_sixteenth_birthday() {
        // 2026-02-02 02:40 UTC.
        let at = Timestamp::from_unix_seconds(1_770_000_000);
        let cases = [
            ("1970-01-01", false),
            ("2010-02-02", false),
            ("2010-02-03", true),
            ("2010-02", false),
            ("2010-03", true),
            ("2010", false),
            ("2011", true),
        ];
        for (born, expected) in cases {
            assert_eq!(OracleBirthDate::parse(born).unwrap().is_child_at(at), expected, "{born}");
        }
        assert_eq!(OracleBirthDate::parse("long ago"), None);
    }
}
