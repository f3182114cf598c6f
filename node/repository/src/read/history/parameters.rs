//! The parameters of a history request: `_since`, `_at`, `_sort` and `_count`.

use node_gateway::error::ApiError;
use node_gateway::page_token::invalid_page_token;
use schema_fhir::FhirError;
use schema_fhir::time::{Interval, interval, parse_date_time};
use schema_types::error_code::ErrorCode;

use crate::limits::{HISTORY_ENTRIES, HISTORY_ENTRIES_MAX};

/// The parameter that contains the page token.
pub(super) const AFTER: &str = "_after";

/// The position at which a page ends: either a timestamp with a tie-breaker, or a version number.
pub(super) type HistoryCursor = (i64, u64);

#[derive(Debug, Default)]
pub(super) struct HistoryParameters {
    /// The lower bound for the time of a version (`_since`), in microseconds since the Unix epoch.
    pub(super) since: Option<i64>,
    /// Selects versions that were current at some point in this interval (`_at`).
    pub(super) at: Option<Interval>,
    pub(super) count: usize,
    pub(super) is_oldest_first: bool,
    /// The page token returned with the previous page.
    pub(super) after: Option<String>,
    /// The parameters that must be identical for all pages.
    pub(super) stated: Vec<(String, String)>,
}

impl HistoryParameters {
    pub(super) fn read(pairs: &[(String, String)], is_lenient: bool) -> Result<Self, ApiError> {
        let mut question = Self { count: HISTORY_ENTRIES, ..Self::default() };
        for (name, value) in pairs {
            let refused = |reason: &str| {
                Err(FhirError::new(ErrorCode::FhirSearchParameter, name, reason).into())
            };
            let time = || parse_date_time(&value.replace(' ', "+")).map(interval);
            match name.as_str() {
                "_since" => match time() {
                    Some(time) => question.since = Some(time.begin.unix_micros()),
                    None => {
                        return refused("expected an instant, for example 2026-01-31T08:00:00Z");
                    }
                },
                "_at" => match time() {
                    Some(time) => question.at = Some(time),
                    None => return refused("expected a date or dateTime"),
                },
                "_count" => match value.parse::<usize>() {
                    Ok(count) => question.count = count.clamp(1, HISTORY_ENTRIES_MAX),
                    Err(_) => return refused("expected a number"),
                },
                "_sort" => match value.as_str() {
                    "_lastUpdated" => question.is_oldest_first = true,
                    "-_lastUpdated" | "none" => question.is_oldest_first = false,
                    _ => {
                        return refused(
                            "a history can only be sorted by _lastUpdated or -_lastUpdated",
                        );
                    }
                },
                AFTER => question.after = Some(value.clone()),
                _ if is_lenient => {}
                _ => {
                    let reason = "a history accepts only _since, _at, _count and _sort";
                    let problem = FhirError::new(ErrorCode::FhirSearchParameter, "", reason);
                    return Err(problem.into());
                }
            }
            if !matches!(name.as_str(), "_count" | AFTER) {
                question.stated.push((name.clone(), value.clone()));
            }
        }
        Ok(question)
    }

    /// Returns whether a version matches the parameters. The version was current from `begin` until
    /// `end`, which is `None` if it is still current.
    pub(super) fn includes_version(&self, begin: i64, end: Option<i64>) -> bool {
        let is_since = self.since.is_none_or(|since| begin >= since);
        let was_current = self.at.is_none_or(|at| {
            begin < at.end.unix_micros() && end.is_none_or(|end| end > at.begin.unix_micros())
        });
        is_since && was_current
    }
}

pub(super) fn encode_cursor((order, tie): HistoryCursor) -> Vec<u8> {
    [order.to_be_bytes(), tie.to_be_bytes()].concat()
}

/// # Errors
/// Fails if the bytes are not a valid cursor.
pub(super) fn decode_cursor(bytes: &[u8]) -> Result<HistoryCursor, ApiError> {
    let parts = bytes.split_first_chunk::<8>().zip(bytes.last_chunk::<8>());
    let ((order, _), tie) = parts.filter(|_| bytes.len() == 16).ok_or_else(invalid_page_token)?;
    Ok((i64::from_be_bytes(*order), u64::from_be_bytes(*tie)))
}
