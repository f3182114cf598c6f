//! Lists patients, and applies changes that clinicians and records staff make to a patient: merges
//! and the SpO2 scale.

use std::sync::Arc;

use actors_core::ERASE;
use actors_patient::Patient;
use actors_patient::command::{Command, ObservationReport};
use actors_runtime::{SubmitError, entity_ref, load, query, trail};
use actors_store::keys::{self, KEYS_UNSAVED};
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use futures::FutureExt as _;
use node_fhir::respond_async::AsyncResponses;
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_rest::access::{
    WriteBody, check_purpose, command, decode_page_token, next_page, read_write_body,
};
use node_rest::app::App;
use node_rest::limits::LIST_SCANNED_MAX;
use node_rest::merge::merge_from_body;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::patient::{Erased, Merged, OxygenScale, PatientList};
use schema_types::Decimal;
use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue, Provenance};
use schema_types::ids::{EntityKind, MessageDigest, ObservationId};
use schema_types::measure::{MEDULLA_SYSTEM, Measure};
use schema_types::quantity::Quantity;

use crate::erasure::Copies;

/// `GET /api/v1/patients`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<PatientList> {
    head.only(&["after", "limit"])?;
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let mut after = decode_page_token(app, head).await?.map(Bytes::from);
    let gateway = &app.gateway;
    let desk = gateway.facility("patients");
    check_purpose(app, head, desk.clone(), "list-patients").await?;
    let mut disclosure = Disclosure::new(gateway, &head.caller, desk, "list-patients");
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let (mut patients, mut looked_at) = (Vec::new(), 0);
    loop {
        let (tenant, wanted) = (&gateway.tenant, limit.saturating_sub(patients.len()));
        let page =
            query::entities_of_kind(&snapshot, tenant, EntityKind::Patient, after, wanted).await?;
        for patient in &page.entities {
            let state = Box::pin(load::load::<Patient>(&snapshot, patient)).await?.state;
            if let Some(permit) = disclosure.check_state(patient, &state) {
                disclosure.add(&permit);
                patients.push(patient.key().to_owned());
            }
        }
        (after, looked_at) = (page.next, looked_at + page.entities.len());
        if after.is_none() || patients.len() >= limit || looked_at >= LIST_SCANNED_MAX {
            break;
        }
    }
    let list = PatientList { patients, next: next_page(app, head, after).await? };
    Ok(disclosure.release(list).await?.into_inner())
}

/// `POST /api/v1/patients/{id}/merge`.
pub(crate) async fn post_merge(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &head, &id, body, true)).await)
}

/// `POST /api/v1/patients/{id}/unmerge`.
pub(crate) async fn post_unmerge(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &head, &id, body, false)).await)
}

async fn join(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
    joins: bool,
) -> ApiResult<(Merged, bool)> {
    let posted = read_write_body(app, head, body).await?;
    merge_from_body(app, head, &posted, id, joins).await
}

/// `POST /api/v1/patients/{id}/erase`: destroys the encryption key of the record (KEY-1).
pub(crate) async fn post_erase(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(erase(&app, &head, &id, body)).await)
}

async fn erase(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(Erased, bool)> {
    let posted = read_write_body(app, head, body).await?;
    let patient = patient_lookup::patient(app, head, id, ERASE).await?;
    let gateway = &app.gateway;
    Box::pin(node_files::images::refile_patient_images(gateway, &patient)).await?;
    let wanted = (patient.clone(), Command::Erase);
    let copies = Copies::find(gateway, &head.caller, &patient).boxed().await?;
    let result = match command::<Patient>(gateway, head, &posted, wanted.0, wanted.1).await {
        Ok(result) => result,
        // The record may or may not have been erased, so retain the list of copies. The node
        // completes the erasure at its next start if necessary.
        Err(error) if error.status >= 500 => return Err(error),
        Err(error) => {
            copies.discard().await?;
            return Err(error);
        }
    };
    let snapshot = gateway.runtime.snapshot().await?;
    let shard = gateway.runtime.shard_at(patient.hash()).map(|shard| shard.0);
    let index = match shard {
        Some(shard) => trail::newest_of_entity(&*snapshot, &patient, shard).await?,
        None => None,
    };
    let key = snapshot.get(&keys::data_key(entity_ref(&patient))).await;
    let key = key.map_err(SubmitError::from)?;
    drop(snapshot);
    let unreached = match result.is_repeat {
        true => copies.complete_duplicate_request().boxed().await?,
        false => copies.remove().boxed().await,
    };
    app.gateway.shared.get::<AsyncResponses>().withdraw_erased(gateway).boxed().await?;
    let mut answer = Erased {
        key_destroyed: key.is_some_and(|says| says != KEYS_UNSAVED),
        audit_shard: shard,
        audit_index: index,
        unreached,
    };
    for copy in &app.status.derived_copies {
        answer.unreached.extend(copy.erase(&patient).await);
    }
    Ok((answer, result.is_repeat))
}

/// `POST /api/v1/patients/{id}/oxygen-scale`.
pub(crate) async fn post_oxygen_scale(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(set_oxygen_scale(&app, &head, &id, body)).await)
}

async fn set_oxygen_scale(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(OxygenScale, bool)> {
    let mut posted = read_write_body(app, head, body).await?;
    let scale = posted.number("scale").filter(|scale| (1..=2).contains(scale));
    let scale = scale.ok_or_else(|| ApiError::bad_request("scale must be 1 or 2"))?;
    let patient = patient_lookup::patient(app, head, id, "oxygen-scale").await?;
    // The request body serves as the source message to which scores can be traced.
    posted.origin.message = Some(MessageDigest::of(&posted.raw));
    let report = ObservationReport {
        operation: "oxygen-scale".to_owned(),
        patch: None,
        observations: vec![scale_observation(app, &posted, scale)],
        provisional: false,
        labels: Vec::new(),
        visit: None,
        other_names: Default::default(),
    };
    let answer = OxygenScale { patient: patient.key().to_owned(), scale };
    let wanted = Command::RecordObservations(Box::new(report));
    let result = command::<Patient>(&app.gateway, head, &posted, patient, wanted).await?;
    Ok((answer, result.is_repeat))
}

fn scale_observation(app: &App, posted: &WriteBody, scale: u64) -> Observation {
    let now = app.gateway.runtime.now();
    let measure = Measure::OxygenScale;
    let value = Decimal::from(scale);
    let label = measure.label();
    Observation {
        id: ObservationId::new(format!("{label}-{}", now.unix_micros())),
        code: Code {
            system: MEDULLA_SYSTEM.to_owned(),
            code: label.to_owned(),
            display: "NEWS2 SpO2 scale".to_owned(),
        },
        category: String::new(),
        value: ObservationValue::Quantity(Quantity { value, unit: measure.unit().to_owned() }),
        measured: Some((measure, value)),
        effective_at: now,
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: Provenance {
            source: posted.origin.source.clone(),
            message: MessageDigest::of(&posted.raw),
            position: "scale".to_owned(),
        },
        issues: Vec::new(),
        details: Default::default(),
    }
}
