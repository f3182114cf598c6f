//! `GET /api/v1/day`: the daily hospital overview, for callers who may query across all patients.
//! It is computed at most once a minute, regardless of the number of requests.

use std::sync::Arc;

use actors_trends::alarms::Alarm;
use axum::extract::State;
use axum::response::Response;
use chrono::{DateTime, NaiveDateTime, SecondsFormat};
use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_api::{Time, day as api};
use schema_types::error_code::ErrorCode;
use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};
use tokio::sync::Mutex;

use crate::day::{HospitalDay, TrendSeries, WardDay};
use crate::sql::web::authorisation::{self, LakeApiState, finish};

/// How long a computed overview is cached.
const DAY_CACHE_MICROS: i64 = MICROS_PER_MINUTE;

/// The cached overview and the time it was computed. Concurrent requests wait for a computation in
/// progress.
#[derive(Default)]
pub(crate) struct DayCache(Mutex<Option<(Timestamp, Arc<api::HospitalDay>)>>);

/// Handles `GET /api/v1/day`.
pub(crate) async fn get_day(State(state): State<LakeApiState>, head: RequestHead) -> Response {
    let day = Box::pin(day(&state, &head)).await;
    finish(day.as_deref().map_err(Clone::clone))
}

async fn day(state: &LakeApiState, head: &RequestHead) -> Result<Arc<api::HospitalDay>, ApiError> {
    head.only(&[])?;
    let result = match check(state, head) {
        Ok(()) => load_cached_day(state).await,
        Err(refused) => Err(refused),
    };
    let outcome = authorisation::outcome(&result);
    let record = state.record(&head.caller, "hospital-day".to_owned(), outcome);
    state.gateway.audit_access_once(&head.caller, record).await?;
    result
}

/// Checks access. A purpose of use that hides identities is denied, because the counts of a ward
/// with a single patient would identify that patient.
fn check(state: &LakeApiState, head: &RequestHead) -> Result<(), ApiError> {
    state.check(&head.caller)?;
    if authorisation::needs_no_identity(&head.caller) {
        let reason = "the daily overview includes wards with few patients, which this purpose of \
            use may not see";
        return Err(ApiError::new(ErrorCode::PurposeRefused, reason));
    }
    Ok(())
}

async fn load_cached_day(state: &LakeApiState) -> Result<Arc<api::HospitalDay>, ApiError> {
    let mut counted = state.counted.0.lock().await;
    let now = state.gateway.runtime.now();
    let is_new = |at: &Timestamp| (0..DAY_CACHE_MICROS).contains(&now.micros_since(*at));
    if let Some((_, day)) = counted.as_ref().filter(|(at, _)| is_new(at)) {
        return Ok(Arc::clone(day));
    }
    let lake = state.places.lake.clone();
    let day = state.gateway.offload.run(move || HospitalDay::count(&lake, now)).await;
    let day = day.map_err(|_| ApiError::overloaded("the hospital's day", 1_000))?;
    let day = day.map_err(|error| ApiError::new(error.code(), error.to_string()))?;
    let day = Arc::new(day.to_api());
    *counted = Some((now, Arc::clone(&day)));
    Ok(day)
}

fn time(at: Timestamp) -> Time {
    let at = DateTime::from_timestamp_micros(at.unix_micros()).unwrap_or_default();
    Time(at.to_rfc3339_opts(SecondsFormat::Secs, true))
}

fn day_begin(at: NaiveDateTime) -> Time {
    Time(at.and_utc().to_rfc3339_opts(SecondsFormat::Secs, true))
}

/// Converts a count that was stored as a float back to an integer.
fn round_to_count(count: f64) -> u64 {
    format!("{count:.0}").parse().unwrap_or(0)
}

fn count(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

/// Rounds to one decimal place. More digits would suggest false precision.
fn tenths(number: f64) -> f64 {
    (number * 10.0).round() / 10.0
}

impl HospitalDay {
    /// Converts the overview to its API representation.
    #[must_use]
    pub fn to_api(&self) -> api::HospitalDay {
        let has_begun = self.as_of != Timestamp::default();
        let wards = self.wards.iter().filter(|((_, ward), of)| !ward.is_empty() && of.is_in_use());
        api::HospitalDay {
            as_of: has_begun.then(|| time(self.as_of)),
            patients: self.wards.values().map(|ward| count(ward.patients)).sum(),
            beds: self.beds.to_api(),
            arrivals: self.arrivals.to_api(),
            wards: wards.map(|(place, ward)| ward.to_api(place)).collect(),
            rising: self.alarms.iter().map(rising).collect(),
            diagnoses: self.diagnoses,
        }
    }
}

impl TrendSeries {
    fn to_api(&self) -> api::DayCurve {
        let ahead = self.ahead.as_ref();
        let points = ahead.map_or(&[][..], |ahead| &ahead.points).iter();
        let better = ahead.filter(|ahead| ahead.is_better_than_naive);
        api::DayCurve {
            step_seconds: count(self.step_micros / MICROS_PER_SECOND),
            until: time(self.until),
            past: self.past.iter().copied().map(round_to_count).collect(),
            ahead: points
                .map(|point| api::ExpectedCount {
                    low: tenths(point.low80),
                    expected: tenths(point.expected),
                    high: tenths(point.high80),
                })
                .collect(),
            better_percent: better.map(|one| ((1.0 - one.error_ratio_to_naive) * 100.0).round()),
        }
    }
}

impl WardDay {
    fn to_api(&self, (facility, ward): &(String, String)) -> api::WardDay {
        api::WardDay {
            facility: facility.clone(),
            ward: ward.clone(),
            patients: count(self.patients),
            beds: self.beds.map(count),
            came: u64::from(self.came),
            left: u64::from(self.left),
            alerts: u64::from(self.alerts),
            unanswered: u64::from(self.unanswered),
            answer_minutes: self.answer_minutes.map(count),
        }
    }
}

fn rising(alarm: &Alarm) -> api::RisingIllness {
    api::RisingIllness {
        illness: alarm.what.clone(),
        day: day_begin(alarm.when),
        observed: round_to_count(alarm.observed),
        expected: tenths(alarm.expected),
        threshold: tenths(alarm.threshold),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn api_overview_reports_counts_as_integers() {
        let hour = Timestamp::from_unix_seconds(1_795_435_200);
        let past: Vec<f64> = (0..400_i32).map(|at| f64::from(20 + at % 24)).collect();
        let step_micros = 3_600 * MICROS_PER_SECOND;
        let known = crate::day::series("patients", actors_trends::Step::Hour, hour, &past);
        let ahead = actors_trends::forecast::forecast(&known.unwrap(), 24).ok();
        let curve = TrendSeries { past, until: hour, step_micros, ahead };
        let none = TrendSeries { past: vec![], until: hour, step_micros, ahead: None };
        let ward = WardDay { patients: 3, beds: Some(4), came: 1, ..WardDay::default() };
        let place = |ward: &str| ("NORTH".to_owned(), ward.to_owned());
        let empty = (place("OLD"), WardDay::default());
        let wards = BTreeMap::from([(place("ICU1"), ward), empty]);
        let (as_of, alarms, diagnoses) = (hour, vec![], 0);
        let day = HospitalDay { as_of, beds: curve, arrivals: none, wards, alarms, diagnoses };
        let overview = day.to_api();
        assert_eq!(overview.as_of, Some(Time("2026-11-23T12:00:00Z".to_owned())));
        assert_eq!((overview.patients, overview.wards.len()), (3, 1), "unused wards are omitted");
        assert_eq!((overview.beds.past.len(), overview.beds.past.last()), (400, Some(&35)));
        assert_eq!((overview.beds.ahead.len(), overview.arrivals.ahead.len()), (24, 0));
        let first = overview.beds.ahead.first().unwrap();
        assert!(first.low <= first.expected && first.expected <= first.high);
    }
}
