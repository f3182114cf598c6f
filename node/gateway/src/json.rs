//! JSON representations of values: times in RFC 3339 UTC, decimals with all their digits, and codes
//! as labels.

use schema_api::Time;
use schema_fhir::time::{parse_date_time, render_instant};
use schema_types::clinical::ObservationStatus;
use schema_types::patient::{AlertStatus, EncounterStatus, Registration};
use schema_types::score::Missing;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::error::ApiError;

/// Converts a timestamp to an API time.
pub fn instant(at: Timestamp) -> Time {
    Time(render_instant(at))
}

/// Converts a timestamp to a JSON value.
pub fn time(at: Timestamp) -> Value {
    Value::from(render_instant(at))
}

/// Parses an RFC 3339 timestamp or a date. The `+` of an offset may have been decoded as a space.
///
/// # Errors
///
/// Returns a bad request error that names the parameter if `text` is not a timestamp or a date.
pub fn parse_time(name: &str, text: &str) -> Result<Timestamp, ApiError> {
    let stated = parse_date_time(&text.replace(' ', "+"));
    stated.map(|stated| stated.at).ok_or_else(|| {
        ApiError::bad_request(format!("{name} must be a time such as 2026-01-31T08:00:00Z"))
    })
}

/// Returns the API label of an alert status.
pub const fn alert_status(status: AlertStatus) -> &'static str {
    match status {
        AlertStatus::Active => "active",
        AlertStatus::Escalated => "escalated",
        AlertStatus::Acknowledged => "acknowledged",
        AlertStatus::Resolved => "resolved",
    }
}

/// Returns the API label of an observation status, as in FHIR.
pub const fn observation_status(status: ObservationStatus) -> &'static str {
    match status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "withdrawn",
    }
}

/// Returns the API label of a registration status.
pub const fn registration(registration: Registration) -> &'static str {
    match registration {
        Registration::Unknown => "unknown",
        Registration::Provisional => "provisional",
        Registration::Registered => "registered",
    }
}

/// Returns the API label of an encounter status.
pub const fn encounter_status(status: EncounterStatus) -> &'static str {
    match status {
        EncounterStatus::Planned => "planned",
        EncounterStatus::Open => "open",
        EncounterStatus::Discharged => "discharged",
        EncounterStatus::Cancelled => "cancelled",
    }
}

/// Returns the API label of the reason a score component has no points.
pub const fn missing(missing: Missing) -> &'static str {
    match missing {
        Missing::Absent => "absent",
        Missing::Stale => "stale",
    }
}
