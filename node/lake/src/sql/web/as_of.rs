//! Resolves an `as_of` time to a version of the lake.

use chrono::{DateTime, NaiveDate, NaiveTime};
use node_gateway::error::ApiError;
use schema_api::Time;
use schema_types::time::Timestamp;

use super::authorisation::LakeApiState;
use super::invalid_query;
use crate::date::Day;
use crate::error::LakeError;
use crate::files::Files;
use crate::read::{instant, integer_cell, read_since};
use crate::tables::lake_snapshot;

/// Returns the latest version that the lake had at time `at`.
///
/// # Errors
/// Fails if `at` is not a valid time, or is earlier than the lake's history.
pub(super) async fn version_at(state: &LakeApiState, at: &Time) -> Result<i64, ApiError> {
    let reason = "as_of is not a time, for example 2026-01-31T08:00:00Z";
    let at = read(at.as_str()).ok_or_else(|| ApiError::bad_request(reason))?;
    // A time in the future resolves to the latest version.
    let at = at.min(state.gateway.runtime.now());
    let lake = state.places.lake.clone();
    let found = state.gateway.offload.run(move || latest_version_at(&lake, at)).await;
    let found = found.map_err(|_| ApiError::overloaded("versions", 1_000))?;
    let found = found.map_err(|error| ApiError::new(error.code(), error.to_string()))?;
    found.ok_or_else(|| invalid_query("the lake does not go back to that time"))
}

/// Parses an RFC 3339 timestamp or a date.
fn read(text: &str) -> Option<Timestamp> {
    let instant = DateTime::parse_from_rfc3339(text).map(|at| at.timestamp_micros());
    let day = || {
        let date = NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?;
        Some(date.and_time(NaiveTime::MIN).and_utc().timestamp_micros())
    };
    instant.ok().or_else(day).map(Timestamp::from_unix_micros)
}

fn latest_version_at(lake: &Files, at: Timestamp) -> Result<Option<i64>, LakeError> {
    // If there were no writes that day, the latest version is from an earlier day.
    for from in [Day::of(at), Day(0)] {
        let rows = read_since(lake, &lake_snapshot(), from, &["version", "committed_at"])?;
        let versions = rows.iter().flat_map(|rows| {
            (0..rows.num_rows()).filter_map(move |row| {
                let committed_at = instant(rows, "committed_at", row)?;
                integer_cell(rows, "version", row).filter(|_| committed_at <= at)
            })
        });
        if let Some(version) = versions.max() {
            return Ok(Some(version));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_parsed_as_midnight_utc() {
        let at = |text| read(text).map(Timestamp::unix_micros);
        assert_eq!(at("2026-01-31"), at("2026-01-31T00:00:00Z"));
        assert_eq!(at("2026-01-31T01:00:00+01:00"), at("2026-01-31"));
        assert_eq!(at("yesterday"), None);
    }
}
