//! Dates and times from resources, in the OMOP format.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime};

/// A day, and the time of day where the resource has one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct When {
    pub(super) date: NaiveDate,
    time: Option<NaiveDateTime>,
}

/// Converts a time to the site's local time.
pub(super) type Local<'a> = Option<&'a dyn Fn(DateTime<FixedOffset>) -> NaiveDateTime>;

impl When {
    /// Parses a FHIR `date`, `dateTime` or `instant`. Returns `None` for a bare month or year,
    /// rather than inventing a day.
    pub(super) fn read(text: &str, local: Local<'_>) -> Option<Self> {
        let text = text.trim();
        if let Ok(date) = NaiveDate::parse_from_str(text, "%Y-%m-%d") {
            return Some(Self { date, time: None });
        }
        let time = match DateTime::parse_from_rfc3339(text) {
            Ok(time) => local.map_or_else(|| time.naive_local(), |local| local(time)),
            Err(_) => ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%dT%H:%M"]
                .iter()
                .find_map(|format| NaiveDateTime::parse_from_str(text, format).ok())?,
        };
        Some(Self { date: time.date(), time: Some(time) })
    }

    pub(super) fn day(date: NaiveDate) -> Self {
        Self { date, time: None }
    }

    pub(super) fn date_text(&self) -> String {
        self.date.format("%Y-%m-%d").to_string()
    }

    /// Returns `None` for a date without a time, because midnight would imply false precision.
    pub(super) fn time_text(&self) -> Option<String> {
        self.time.map(|time| time.format("%Y-%m-%d %H:%M:%S").to_string())
    }
}
