//! `GET /api/v1/patients/{id}`: the current or a past state of a patient.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use axum::extract::{Path, State};
use axum::response::Response;
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::view::PatientView;

use super::past::{self, Instants};
use super::summary::{PatientSummary, summary};

/// Handles the request for a patient view.
pub(crate) async fn get_patient(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(view(&app, &head, &id)).await)
}

async fn view(app: &App, head: &RequestHead, id: &str) -> ApiResult<PatientView> {
    head.only(&["as-of", "known-at"])?;
    let Instants { as_of, known_at } = Instants::of(head)?;
    let patient = patient_lookup::patient(app, head, id, "show").await?;
    let read = match as_of.or(known_at) {
        None => Read::State,
        Some(at) => Read::AsOf { at },
    };
    let gateway = &app.gateway;
    let reply = gateway.ask::<Patient>(&head.caller, patient.clone(), Command::Read(read)).await?;
    let now = gateway.runtime.now();
    let patient = &patient;
    if let Reply::State(state) = &reply {
        let (as_of, known_at, scores) = (None, None, None);
        return Ok(summary(&PatientSummary { patient, state, scores, as_of, known_at, now }));
    }
    let state = past::state(gateway, &head.caller, patient, known_at).await?;
    let scores = match as_of {
        None => None,
        Some(at) => match past::ask(app, head, patient, &state, Read::AsOf { at })? {
            Reply::AsOf(view) => Some(view.scores),
            Reply::Done(_)
            | Reply::Stored { .. }
            | Reply::State(_)
            | Reply::Alerts(_)
            | Reply::Resource { .. }
            | Reply::Resources(_)
            | Reply::Timeline(_)
            | Reply::Explained(_) => return unexpected(),
        },
    };
    Ok(summary(&PatientSummary { patient, state: &state, scores, as_of, known_at, now }))
}
