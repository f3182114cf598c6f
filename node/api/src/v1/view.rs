//! `GET /api/v1/patients/{id}`: the current or a past state of a patient.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_rest::access::unexpected;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::view::PatientView;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::EntityId;
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;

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
        let merged = &Box::pin(merged_resources(app, head, patient, state, None)).await?;
        let (as_of, known_at, scores) = (None, None, None);
        return Ok(summary(&PatientSummary {
            patient,
            state,
            merged,
            scores,
            as_of,
            known_at,
            now,
        }));
    }
    let state = past::state(gateway, &head.caller, patient, known_at).await?;
    let merged = &Box::pin(merged_resources(app, head, patient, &state, known_at)).await?;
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
    Ok(summary(&PatientSummary { patient, state: &state, merged, scores, as_of, known_at, now }))
}

/// Returns the resources, other than Patients, of the records that were merged into a patient
/// directly or indirectly. A resource remains in the record that received it.
async fn merged_resources(
    app: &App,
    head: &RequestHead,
    patient: &EntityId,
    state: &PatientState,
    known_at: Option<Timestamp>,
) -> Result<Vec<ResourceMeta>, ApiError> {
    let mut resources = Vec::new();
    let mut seen = BTreeSet::from([patient.clone()]);
    let mut waiting: Vec<EntityId> = state.links.keys().cloned().collect();
    while let Some(record) = waiting.pop() {
        if !seen.insert(record.clone()) {
            continue;
        }
        let retired = match Box::pin(retired_state(app, head, &record, known_at)).await {
            Ok(retired) => retired,
            // The record has no data, was erased or is withheld from the caller.
            Err(error) if matches!(error.status, 403 | 404 | 410) => continue,
            Err(error) => return Err(error),
        };
        waiting.extend(retired.links.into_keys());
        let stored = retired.resources.into_values();
        resources.extend(stored.filter(|meta| meta.key.resource_type != "Patient"));
    }
    Ok(resources)
}

/// Returns the visible state of a retired record, which authorises and audits the read.
async fn retired_state(
    app: &App,
    head: &RequestHead,
    record: &EntityId,
    known_at: Option<Timestamp>,
) -> Result<PatientState, ApiError> {
    let gateway = &app.gateway;
    let read = Command::Read(Read::State);
    let reply = gateway.ask::<Patient>(&head.caller, record.clone(), read).await?;
    if let (Reply::State(state), None) = (reply, known_at) {
        return Ok(*state);
    }
    past::state(gateway, &head.caller, record, known_at).await
}
