//! `GET /api/v1/patients/{id}/explain`: returns every score with its exact inputs, and the age and
//! origin of each input.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{self, Command, ExplainedInput, Read, Reply};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::{instant, missing};
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::explanation::{Explanation, Explanations, Input, Part};
use schema_types::ids::EntityId;
use schema_types::score::{ScoreInput, ScoreModel, ScorePart};
use schema_types::time::MICROS_PER_SECOND;

use super::conversions::{alert, number};
use super::past::{self, Instants};

/// Handles the request for score explanations.
pub(crate) async fn get_explain(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(explain(&app, &head, &id)).await)
}

async fn explain(app: &App, head: &RequestHead, id: &str) -> ApiResult<Explanations> {
    head.only(&["model", "as-of", "known-at"])?;
    let Instants { as_of, known_at } = Instants::of(head)?;
    let model = head.parameter("model").map(model).transpose()?;
    let patient = patient_lookup::patient(app, head, id, "explain").await?;
    let question = || Read::Explain { model, as_of };
    let gateway = &app.gateway;
    let command = Command::Read(question());
    let mut reply = gateway.ask::<Patient>(&head.caller, patient.clone(), command).await?;
    if known_at.is_some() {
        let state = past::state(gateway, &head.caller, &patient, known_at).await?;
        reply = past::ask(app, head, &patient, &state, question())?;
    }
    let Reply::Explained(explanations) = reply else { return unexpected() };
    let explanations = explanations.iter().map(|one| explanation_to_api(&patient, one)).collect();
    Ok(Explanations { patient: patient.key().to_owned(), explanations })
}

fn model(label: &str) -> Result<ScoreModel, ApiError> {
    ScoreModel::ALL
        .iter()
        .copied()
        .find(|model| model.label() == label)
        .ok_or_else(|| ApiError::bad_request("model must be a score model that this node runs"))
}

fn explanation_to_api(patient: &EntityId, explanation: &command::Explanation) -> Explanation {
    let score = &explanation.score;
    let parts = score.parts.iter().map(|part| explained_part(part, &explanation.inputs));
    Explanation {
        model: score.model.label().to_owned(),
        model_version: score.model_version,
        as_of: instant(score.as_of),
        minimum: number(score.minimum),
        maximum: number(score.maximum),
        complete: explanation.complete,
        band: score.band.label().to_owned(),
        parts: parts.collect(),
        // `replayed` is false if the score could not be recomputed, because this build may not
        // include the model version that produced it.
        replayed: (!explanation.replayed).then_some(false),
        alert: explanation.alert.as_ref().map(|one| alert(patient, one)),
    }
}

fn explained_part(part: &ScorePart, origins: &[ExplainedInput]) -> Part {
    let inputs = part.inputs.iter().map(|input| explained_input(part, input, origins));
    Part {
        parameter: part.parameter.to_owned(),
        points: part.points.ok(),
        inputs: inputs.collect(),
        missing: part.points.err().map(|reason| missing(reason).to_owned()),
    }
}

fn explained_input(part: &ScorePart, input: &ScoreInput, origins: &[ExplainedInput]) -> Input {
    let origin = origins.iter().find(|origin| {
        origin.parameter == part.parameter
            && origin.measure == input.measure
            && origin.observation == input.observation
    });
    let provenance = origin.and_then(|origin| origin.provenance.as_ref());
    let from = origin.and_then(|origin| origin.contributed_by.as_ref());
    Input {
        measure: input.measure.label().to_owned(),
        value: number(input.value),
        unit: input.measure.unit().to_owned(),
        observed_at: instant(input.observed_at),
        observation: input.observation.as_str().to_owned(),
        age_seconds: origin.map(|origin| origin.age_micros.div_euclid(MICROS_PER_SECOND)),
        future_dated: origin.map(|origin| origin.future_dated),
        source: provenance.map(|one| one.source.as_str().to_owned()),
        message: provenance.map(|one| one.message.to_hex()),
        position: provenance.map(|one| one.position.clone()),
        contributed_by: from.map(|from| from.key().to_owned()),
    }
}
