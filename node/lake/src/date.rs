//! A calendar day in UTC, by which tables are partitioned.

use schema_types::time::Timestamp;

/// A date, as the number of days since 1970-01-01.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Day(pub i32);

impl Day {
    /// Returns the UTC date of a timestamp.
    #[must_use]
    pub fn of(at: Timestamp) -> Self {
        Self(i32::try_from(at.unix_micros().div_euclid(MICROS_PER_DAY)).unwrap_or(i32::MAX))
    }

    /// Formats the date as in partition folder names: `YYYY-MM-DD`.
    #[must_use]
    pub fn text(self) -> String {
        let date = chrono::DateTime::from_timestamp_micros(i64::from(self.0) * MICROS_PER_DAY);
        date.map_or_else(String::new, |date| date.format("%Y-%m-%d").to_string())
    }
}

pub(crate) const MICROS_PER_DAY: i64 = 24 * 60 * 60 * 1_000_000;
