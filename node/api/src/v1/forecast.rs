//! `GET /api/v1/facilities/{id}/forecast`: occupied beds in the last day and the forecast for the
//! next hours, from the facility's own census. The calculation is in `actors/facility`.

use std::sync::Arc;

use actors_facility::command::{Occupancy, Read, Reply};
use actors_facility::forecast::{self, HOURS_NEEDED, WEEKS_MIN, forecast};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::json::instant;
use node_gateway::occupants::board_for_counts;
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::facility::{Expected, Forecast, Taken};
use schema_types::facility::BedStatus;
use schema_types::time::MICROS_PER_HOUR;

use super::facilities::ask;

/// Number of hours of past occupancy to return.
const HISTORY_HOURS: usize = 24;

/// Handles the request for a forecast.
pub(crate) async fn get_forecast(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(build_forecast(&app, &head, &id).await)
}

async fn build_forecast(app: &App, head: &RequestHead, id: &str) -> ApiResult<Forecast> {
    head.only(&["ward"])?;
    let ward = head.parameter("ward").filter(|ward| !ward.is_empty());
    let now = app.gateway.runtime.now();
    let hours = i64::try_from(HOURS_NEEDED - 1).unwrap_or(i64::MAX);
    let from = now.plus_micros(-hours * MICROS_PER_HOUR);
    let read = Read::CensusSeries { from, to: now, step_micros: MICROS_PER_HOUR };
    let Reply::CensusSeries(census) = ask(app, head, id, read).await? else {
        return unexpected();
    };
    let facility = app.gateway.facility(id);
    let board = board_for_counts(&app.gateway, &head.caller, &facility).await?;
    let beds = board.beds.iter().filter(|(key, entry)| {
        let is_closed = entry.occupancy == Occupancy::Free(BedStatus::Closed);
        !is_closed && ward.is_none_or(|ward| key.ward == ward)
    });
    let shown = census.len().saturating_sub(HISTORY_HOURS + 1);
    let taken = census[shown..].iter().map(|hour| Taken {
        at: instant(hour.at.unwrap_or(now)),
        patients: forecast::occupied_count(hour, ward),
    });
    let found = forecast(&census, ward);
    let ahead = (1..).zip(&found.expected).map(|(hour, one)| Expected {
        at: instant(now.plus_micros(hour * MICROS_PER_HOUR)),
        least: one.least,
        likely: one.likely,
        most: one.most,
    });
    Ok(Forecast {
        facility: id.to_owned(),
        ward: ward.map(str::to_owned),
        beds: beds.count(),
        taken: taken.collect(),
        expected: ahead.collect(),
        weeks: found.weeks,
        weeks_needed: WEEKS_MIN,
    })
}
