//! Facility API: the current and historical census, bed occupancy and bed status.

use std::sync::Arc;

use actors_facility::Facility;
use actors_facility::command::{BedBoard, Census, Command, Occupancy, Occupant, Read, Reply};
use actors_runtime::query;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::occupants::{OccupantVisibility, bed_board};
use node_gateway::past_census;
use node_rest::access::{admit, check_purpose, command, page_of, read_write_body, unexpected};
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::facility as api;
use schema_api::facility::{Bed, BedConflict, BedSet, CensusAt, CensusSeries, FacilityList};
use schema_types::facility::{BedKey, BedStatus};
use schema_types::ids::EntityKind;
use schema_types::time::MICROS_PER_MINUTE;

/// `GET /api/v1/facilities`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<FacilityList> {
    head.only(&["after", "limit"])?;
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("facilities"), "list-facilities").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut keys = Vec::new();
    let mut after = None;
    loop {
        let kind = EntityKind::Facility;
        let tenant = &gateway.tenant;
        let page = query::entities_of_kind(&*snapshot, tenant, kind, after, PAGE_ITEMS_MAX).await?;
        let hospitals = page.entities.iter().filter(|facility| node_query::is_hospital(facility));
        keys.extend(hospitals.map(|hospital| hospital.key().to_owned()));
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    keys.sort();
    let (facilities, next) = page_of(app, head, keys, String::clone).await?;
    Ok(FacilityList { facilities, next })
}

/// Sends a read command to a facility. A census that is too old for the facility's live state is
/// computed from its journal.
pub(super) async fn ask(
    app: &App,
    head: &RequestHead,
    id: &str,
    read: Read,
) -> Result<Reply, ApiError> {
    let facility = app.gateway.facility(id);
    check_purpose(app, head, facility.clone(), "facility").await?;
    let question = Command::Read(read.clone());
    let reply = app.gateway.ask::<Facility>(&head.caller, facility.clone(), question).await?;
    Ok(past_census::complete(&app.gateway, &facility, &read, reply).await?)
}

/// `GET /api/v1/facilities/{id}/census`.
pub(crate) async fn get_census(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(census(&app, &head, &id).await)
}

async fn census(app: &App, head: &RequestHead, id: &str) -> ApiResult<api::Census> {
    head.only(&["at"])?;
    let at = time_parameter(head, "at")?;
    let reply = ask(app, head, id, Read::Census { at }).await?;
    let Reply::Census(Census { at, occupied }) = reply else { return unexpected() };
    Ok(api::Census { facility: id.to_owned(), at: at.map(instant), wards: occupied })
}

/// `GET /api/v1/facilities/{id}/census-series`.
pub(crate) async fn get_census_series(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(census_series(&app, &head, &id).await)
}

async fn census_series(app: &App, head: &RequestHead, id: &str) -> ApiResult<CensusSeries> {
    head.only(&["from", "to", "step-minutes"])?;
    let (from, to) = (time_parameter(head, "from")?, time_parameter(head, "to")?);
    let (Some(from), Some(to)) = (from, to) else {
        return Err(ApiError::bad_request("from and to are required"));
    };
    let step_minutes = head.number("step-minutes")?.unwrap_or(60);
    let step_micros = i64::try_from(step_minutes).unwrap_or(i64::MAX);
    let step_micros = step_micros.saturating_mul(MICROS_PER_MINUTE);
    let reply = ask(app, head, id, Read::CensusSeries { from, to, step_micros }).await?;
    let Reply::CensusSeries(series) = reply else { return unexpected() };
    let hours = series
        .into_iter()
        .map(|Census { at, occupied }| CensusAt { at: at.map(instant), wards: occupied });
    Ok(CensusSeries { facility: id.to_owned(), hours: hours.collect() })
}

/// `GET /api/v1/facilities/{id}/beds`.
pub(crate) async fn get_beds(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(beds(&app, &head, &id).await)
}

async fn beds(app: &App, head: &RequestHead, id: &str) -> ApiResult<api::BedBoard> {
    head.only(&[])?;
    let facility = app.gateway.facility(id);
    check_purpose(app, head, facility.clone(), "facility").await?;
    let board = bed_board(&app.gateway, &head.caller, "api", &facility).await?;
    let (board, unnamed) = board.into_inner();
    Ok(bed_board_to_api(id, &board, &unnamed))
}

fn bed_board_to_api(
    facility: &str,
    board: &BedBoard,
    unnamed: &OccupantVisibility,
) -> api::BedBoard {
    let people = |occupants: &[Occupant]| -> Vec<api::Occupant> {
        occupants.iter().map(|one| occupant_to_api(one, unnamed)).collect()
    };
    let mut conflicts = Vec::new();
    let mut beds = Vec::new();
    for (key, entry) in &board.beds {
        let BedKey { ward, room, bed } = key.clone();
        let (state, occupant) = match &entry.occupancy {
            Occupancy::Free(status) => (bed_status(*status), api::Occupant::default()),
            Occupancy::Occupied(occupant) => ("occupied", occupant_to_api(occupant, unnamed)),
            Occupancy::Conflict(occupants) => {
                let (ward, room, bed) = (ward.clone(), room.clone(), bed.clone());
                conflicts.push(BedConflict { ward, room, bed, patients: people(occupants) });
                ("conflict", api::Occupant::default())
            }
        };
        let api::Occupant { patient, merged_into, encounter, since } = occupant;
        let is_reserved = !entry.reserved_for.is_empty();
        let reserved_for = is_reserved.then(|| people(&entry.reserved_for));
        let state = state.to_owned();
        beds.push(Bed {
            ward,
            room,
            bed,
            state,
            patient,
            merged_into,
            encounter,
            since,
            reserved_for,
        });
    }
    let without_bed = board.without_bed.iter();
    api::BedBoard {
        facility: facility.to_owned(),
        beds,
        conflicts,
        without_bed: without_bed.map(|(ward, some)| (ward.clone(), people(some))).collect(),
    }
}

/// Converts an occupant to the API representation, which is empty if the occupant must not be
/// identified.
fn occupant_to_api(occupant: &Occupant, unnamed: &OccupantVisibility) -> api::Occupant {
    if !unnamed.names(occupant) {
        return api::Occupant::default();
    }
    api::Occupant {
        patient: Some(occupant.patient.key().to_owned()),
        merged_into: unnamed.merged_into(occupant).map(|into| into.key().to_owned()),
        encounter: Some(occupant.encounter.as_str().to_owned()),
        since: Some(occupant.since.map(instant)),
    }
}

const BED_STATUSES: &[BedStatus] = &[
    BedStatus::Ready,
    BedStatus::Reserved,
    BedStatus::Dirty,
    BedStatus::Cleaning,
    BedStatus::Blocked,
    BedStatus::Closed,
];

const fn bed_status(status: BedStatus) -> &'static str {
    match status {
        BedStatus::Ready => "ready",
        BedStatus::Reserved => "reserved",
        BedStatus::Dirty => "dirty",
        BedStatus::Cleaning => "cleaning",
        BedStatus::Blocked => "blocked",
        BedStatus::Closed => "closed",
    }
}

/// `POST /api/v1/facilities/{id}/beds`.
pub(crate) async fn post_beds(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(set_bed(&app, &head, &id, body).await)
}

async fn set_bed(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(BedSet, bool)> {
    let posted = read_write_body(app, head, body).await?;
    let facility = app.gateway.facility(id);
    check_purpose(app, head, facility.clone(), "facility-bed-status").await?;
    let wanted = posted.text("status")?;
    let status = BED_STATUSES.iter().copied().find(|status| bed_status(*status) == wanted);
    let status = status.ok_or_else(|| {
        ApiError::bad_request("status must be ready, reserved, dirty, cleaning, blocked or closed")
    })?;
    let bed = BedKey {
        ward: posted.text("ward")?.to_owned(),
        room: posted.optional_text("room").to_owned(),
        bed: posted.text("bed")?.to_owned(),
    };
    let at = app.gateway.runtime.now();
    let BedKey { ward, room, bed: name } = bed.clone();
    let answer = BedSet {
        facility: id.to_owned(),
        ward,
        room,
        bed: name,
        status: wanted.to_owned(),
        at: instant(at),
    };
    let wanted = Command::SetBedStatus { bed, status, at };
    let result = command::<Facility>(&app.gateway, head, &posted, facility, wanted).await?;
    Ok((answer, result.is_repeat))
}
