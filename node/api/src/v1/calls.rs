//! The wards' call lists (whom to notify about an unacknowledged alert, and when) and alert load
//! (how many alerts each ward receives).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_facility::Facility;
use actors_facility::command::{Command, Read, Reply};
use actors_runtime::{SubmitError, ward_load};
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::call_lists::{self, CALL_LISTS_MAX, CallList, CallLists};
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::past_census;
use node_rest::access::{admit, audit_denial, check_purpose, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::calling::{AlertLoad, CallListRequest};
use schema_api::{Number, calling as api};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::patient::{CallStep, CallWay};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, Timestamp};

use super::conversions::call_way;

/// Number of days for which the alert load is reported, including today.
const LOAD_DAYS: i64 = 7;
const OPERATION: &str = "alert-call-list";

/// `GET /api/v1/facilities/{facility}/call-lists`.
pub(crate) async fn get_lists(
    State(app): AppState,
    Path(facility): Path<String>,
    head: RequestHead,
) -> Response {
    finish(lists(&app, &head, &facility).await)
}

async fn lists(app: &App, head: &RequestHead, facility: &str) -> ApiResult<api::CallLists> {
    head.only(&[])?;
    admit(app, head, app.gateway.facility(facility), OPERATION).await?;
    load_call_lists(app, facility).await
}

async fn load_call_lists(app: &App, facility: &str) -> ApiResult<api::CallLists> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let CallLists(all) = CallLists::read(&*snapshot, &app.gateway.tenant).await?;
    let lists = all.into_iter().filter(|((of, _), _)| of == facility);
    let lists = lists.map(|((_, ward), list)| api::CallList {
        ward: (!ward.is_empty()).then_some(ward),
        steps: list.steps.iter().map(call_step_to_api).collect(),
        changed_by: list.changed_by,
        changed_at: instant(list.changed_at),
    });
    let (lists, has_pager) = (lists.collect(), app.status.has_pager);
    Ok(api::CallLists { facility: facility.to_owned(), lists, has_pager })
}

fn call_step_to_api(step: &CallStep) -> api::CallStep {
    let CallStep { after_minutes, whom, way } = step.clone();
    api::CallStep { after_minutes, whom, way: call_way(way).to_owned() }
}

/// `POST /api/v1/facilities/{facility}/call-lists`.
pub(crate) async fn post_list(
    State(app): AppState,
    Path(facility): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(set(&app, &head, &facility, body)).await)
}

async fn set(
    app: &Arc<App>,
    head: &RequestHead,
    facility: &str,
    body: Body,
) -> ApiResult<api::CallLists> {
    let posted = read_write_body(app, head, body).await?;
    let gateway = &app.gateway;
    let entity = gateway.facility(facility);
    check_purpose(app, head, entity.clone(), OPERATION).await?;
    if !gateway.is_allowed(&head.caller, AuditAction::Execute, &entity, OPERATION) {
        let denied = ApiError::new(ErrorCode::AccessDenied, "no policy allows this operation");
        return Err(audit_denial(app, head, entity, OPERATION, denied).await);
    }
    let wanted: CallListRequest = serde_json::from_value(posted.body).map_err(|error| {
        ApiError::bad_request(format!("the body is not a valid call list: {error}"))
    })?;
    let steps = wanted.steps.into_iter().map(read_step).collect::<Result<Vec<_>, _>>()?;
    if let Some(problem) = call_lists::problem(&steps, app.status.has_pager) {
        return Err(ApiError::bad_request(problem));
    }
    let ward = wanted.ward.unwrap_or_default();
    let changed_by = head.caller.principal.as_str().to_owned();
    let list = CallList { steps, changed_by, changed_at: gateway.runtime.now() };
    let CallLists(all) =
        CallLists::read(&*gateway.runtime.snapshot().await?, &gateway.tenant).await?;
    let is_new = !list.steps.is_empty() && !all.contains_key(&(facility.to_owned(), ward.clone()));
    if is_new && all.len() >= CALL_LISTS_MAX {
        let reason = format!("a tenant can have at most {CALL_LISTS_MAX} call lists");
        return Err(ApiError::new(ErrorCode::EntityLimit, reason));
    }
    let row = call_lists::row(&gateway.tenant, facility, &ward, &list);
    let draft = gateway.draft(
        &head.caller,
        &posted.origin,
        entity,
        AuditAction::Execute,
        OPERATION,
        AuditOutcome::Done,
    );
    gateway.runtime.record(draft, vec![row]).await?;
    load_call_lists(app, facility).await
}

fn read_step(step: api::CallStep) -> Result<CallStep, ApiError> {
    let way = match step.way.as_str() {
        "screen" => CallWay::Screen,
        "pager" => CallWay::Pager,
        _ => return Err(ApiError::bad_request("way must be screen or pager")),
    };
    let whom = step.whom.trim().to_owned();
    Ok(CallStep { after_minutes: step.after_minutes, whom, way })
}

/// `GET /api/v1/alerts/load`.
pub(crate) async fn get_load(State(app): AppState, head: RequestHead) -> Response {
    finish(Box::pin(load(&app, &head)).await)
}

async fn load(app: &App, head: &RequestHead) -> ApiResult<AlertLoad> {
    head.only(&["facility"])?;
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("alerts"), "alert-load").await?;
    let now = gateway.runtime.now();
    let today = now.unix_micros().div_euclid(MICROS_PER_DAY);
    let first_day = today - (LOAD_DAYS - 1);
    let from = Timestamp::from_unix_micros(first_day * MICROS_PER_DAY);
    let snapshot = gateway.runtime.snapshot().await?;
    let first_day = u64::try_from(first_day).unwrap_or(0);
    let mut wards = ward_load::since(&*snapshot, &gateway.tenant, first_day).await?;
    drop(snapshot);
    if let Some(facility) = head.parameter("facility") {
        wards.retain(|(of, _), _| of == facility);
    }
    let mut hours = BTreeMap::new();
    let facilities: BTreeSet<&String> = wards.keys().map(|(facility, _)| facility).collect();
    for facility in facilities {
        let taken = occupied_bed_hours(app, head, facility, from, now).await?;
        hours.insert(facility.clone(), taken);
    }
    let rendered = wards.into_iter().map(|((facility, ward), load)| {
        let taken = hours.get(&facility).and_then(|wards| wards.get(&ward)).copied();
        ward_load_to_api((facility, ward), load, taken.unwrap_or(0))
    });
    Ok(AlertLoad { from: instant(from), to: instant(now), wards: rendered.collect() })
}

/// Returns the occupied bed-hours of each ward, summed from the census at each full hour.
async fn occupied_bed_hours(
    app: &App,
    head: &RequestHead,
    facility: &str,
    from: Timestamp,
    to: Timestamp,
) -> Result<BTreeMap<String, u64>, ApiError> {
    let (gateway, entity) = (&app.gateway, app.gateway.facility(facility));
    let read = Read::CensusSeries { from, to, step_micros: MICROS_PER_HOUR };
    let question = Command::Read(read.clone());
    let head = gateway.ask::<Facility>(&head.caller, entity.clone(), question).await;
    let reply = match head {
        Ok(reply) => past_census::complete(gateway, &entity, &read, reply).await?,
        // The facility has never had a patient, or the caller is denied access.
        Err(SubmitError::Rejected(_)) => return Ok(BTreeMap::new()),
        Err(error) => return Err(error.into()),
    };
    let Reply::CensusSeries(series) = reply else { return Ok(BTreeMap::new()) };
    let mut hours: BTreeMap<String, u64> = BTreeMap::new();
    for (ward, patients) in series.into_iter().flat_map(|census| census.occupied) {
        *hours.entry(ward).or_default() += u64::from(patients);
    }
    Ok(hours)
}

fn ward_load_to_api(
    (facility, ward): (String, String),
    load: ward_load::WardLoad,
    hours: u64,
) -> api::WardLoad {
    let ward_load::WardLoad { raised, answered } = load;
    let answered = answered.min(raised);
    api::WardLoad {
        facility,
        ward,
        alerts: raised,
        answered,
        answered_percent: (answered * 100).checked_div(raised),
        bed_days: tenths((hours * 10).checked_div(24).unwrap_or(0)),
        per_bed_day: (raised * 24 * 10).checked_div(hours).map(tenths),
    }
}

/// Converts a count of tenths to a number with one decimal place.
fn tenths(number: u64) -> Number {
    let text = format!("{}.{}", number / 10, number % 10);
    text.parse().unwrap_or_else(|_| Number::from(number / 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_is_per_occupied_bed_day() {
        let of = || ("NORTH".to_owned(), "ICU1".to_owned());
        let load = ward_load::WardLoad { raised: 30, answered: 20 };
        let rendered = ward_load_to_api(of(), load, 240);
        assert_eq!(
            (rendered.bed_days.to_string(), rendered.answered_percent),
            ("10.0".into(), Some(66))
        );
        assert_eq!(rendered.per_bed_day.unwrap().to_string(), "3.0");
        let empty = ward_load_to_api(of(), ward_load::WardLoad::default(), 0);
        assert_eq!((empty.per_bed_day, empty.answered_percent), (None, None));
    }
}
