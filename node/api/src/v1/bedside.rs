//! `GET /api/v1/patients/{id}/scores`: clinical scores such as SOFA and CURB-65, calculated on
//! request from the patient record.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::bedside::inputs;
use actors_patient::command::{Command, Read, Reply};
use actors_risk::bedside::{BedsideResult, MissingInput, WhyMissing, all};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::bedside::{BedsideMissing, BedsidePart, BedsideScore, BedsideScores};

use super::past::{self, Instants};

/// Handles the request for scores.
pub(crate) async fn get_scores(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(scores(&app, &head, &id)).await)
}

async fn scores(app: &App, head: &RequestHead, id: &str) -> ApiResult<BedsideScores> {
    head.only(&["as-of", "organ-support"])?;
    let Instants { as_of, .. } = Instants::of(head)?;
    let has_no_support = match head.parameter("organ-support") {
        None => false,
        Some("none") => true,
        Some(_) => return Err(ApiError::bad_request("organ-support must be `none` or omitted")),
    };
    let patient = patient_lookup::patient(app, head, id, "scores").await?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    // The patient entity authorises and audits the read.
    let read = Command::Read(Read::State);
    let Reply::State(_) = gateway.ask::<Patient>(caller, patient.clone(), read).await? else {
        return unexpected();
    };
    let state = past::state(gateway, caller, &patient, None).await?;
    let withheld = gateway.withheld(caller, &patient).await?;
    let at = as_of.unwrap_or_else(|| gateway.runtime.now());
    let mut known = inputs(&state, &withheld, at);
    if has_no_support {
        known = known.without_organ_support();
    }
    let scores = all(&known).iter().map(score_to_api).collect();
    Ok(BedsideScores { patient: patient.key().to_owned(), as_of: instant(at), scores })
}

fn score_to_api(result: &BedsideResult) -> BedsideScore {
    let parts = result.parts.iter().map(|part| BedsidePart {
        name: part.name.to_owned(),
        minimum: part.points.map(|points| points.low),
        maximum: part.points.map(|points| points.high),
        shown: part.shown.clone(),
    });
    let meaning = result.band.map(|band| band.meaning).filter(|meaning| !meaning.is_empty());
    BedsideScore {
        id: result.score.id.to_owned(),
        title: result.score.title.to_owned(),
        version: result.score.version,
        source: result.score.source.to_owned(),
        minimum: result.points.map(|points| points.low),
        maximum: result.points.map(|points| points.high),
        band: result.band.map(|band| band.word.to_owned()),
        meaning: meaning.map(str::to_owned),
        parts: parts.collect(),
        missing: result.missing.iter().map(missing_input_to_api).collect(),
        not_applicable: result.not_applicable.map(str::to_owned),
    }
}

fn missing_input_to_api(one: &MissingInput) -> BedsideMissing {
    let why = match one.why {
        WhyMissing::Absent => "absent",
        WhyMissing::Stale => "stale",
        WhyMissing::Implausible => "implausible",
    };
    BedsideMissing { input: one.input.to_owned(), why: why.to_owned() }
}
