//! Lists of patients, and what clinicians and record keepers set on one: merges and the SpO2 scale.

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
use schema_api::patient::{Erased, Merged, OxygenScale, PatientList};
use schema_types::Decimal;
use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue, Provenance};
use schema_types::ids::{EntityKind, MessageDigest, ObservationId};
use schema_types::measure::{MEDULLA_SYSTEM, Measure};
use schema_types::quantity::Quantity;

use super::access::{
    WriteBody, audit_refusal, check_purpose, command, next_page, open_page, posted,
};
use super::lookup;
use crate::disclosure::Disclosure;
use crate::erasure::Copies;
use crate::error::ApiError;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::http::answer::{ApiResult, finish, finish_write};
use crate::http::app::App;
use crate::http::limits::LIST_LOOKED_AT_MAX;
use crate::http::request::RequestHead;
use crate::limits::PAGE_ITEMS_MAX;

/// `GET /api/v1/patients`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(list(&app, &asked).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<PatientList> {
    asked.only(&["after", "limit"])?;
    let limit = asked.limit(100, PAGE_ITEMS_MAX)?;
    let mut after = open_page(app, asked).await?.map(Bytes::from);
    let gateway = &app.gateway;
    let desk = (gateway.facility("patients"), "list-patients");
    check_purpose(app, asked, desk.0.clone(), desk.1).await?;
    let mut disclosure = Disclosure::new(gateway, &asked.caller, desk);
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let (mut patients, mut looked_at) = (Vec::new(), 0);
    loop {
        let (tenant, wanted) = (&gateway.tenant, limit.saturating_sub(patients.len()));
        let page = query::known(&snapshot, tenant, EntityKind::Patient, after, wanted).await?;
        for patient in &page.entities {
            let state = Box::pin(load::load::<Patient>(&snapshot, patient)).await?.state;
            if let Some(permit) = disclosure.check_state(patient, &state) {
                disclosure.add(&permit);
                patients.push(patient.key().to_owned());
            }
        }
        (after, looked_at) = (page.next, looked_at + page.entities.len());
        if after.is_none() || patients.len() >= limit || looked_at >= LIST_LOOKED_AT_MAX {
            break;
        }
    }
    let list = PatientList { patients, next: next_page(app, asked, after).await? };
    Ok(disclosure.release(list).await?.into_inner())
}

/// `POST /api/v1/patients/{id}/merge`.
pub(crate) async fn post_merge(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &asked, &id, (body, true))).await)
}

/// `POST /api/v1/patients/{id}/unmerge`.
pub(crate) async fn post_unmerge(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &asked, &id, (body, false))).await)
}

async fn join(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    (body, joins): (Body, bool),
) -> ApiResult<(Merged, bool)> {
    let posted = posted(app, asked, body).await?;
    join_posted(app, asked, &posted, (id, joins)).await
}

/// Retires a record into another one, or undoes that, as a body says.
pub(crate) async fn join_posted(
    app: &Arc<App>,
    asked: &RequestHead,
    posted: &WriteBody,
    (id, joins): (&str, bool),
) -> ApiResult<(Merged, bool)> {
    let operation = if joins { "merge" } else { "unmerge" };
    let survivor = lookup::patient(app, asked, id, operation).await?;
    let retired = lookup::patient(app, asked, posted.text("retired")?, operation).await?;
    if let Err(refused) = app.gateway.check_retires(&asked.caller, &retired).await {
        return Err(audit_refusal(app, asked, (retired, operation), refused.into()).await);
    }
    let at = app.gateway.runtime.now();
    let provenance = Provenance {
        source: posted.origin.source.clone(),
        message: MessageDigest::default(),
        position: operation.to_owned(),
    };
    let wanted = if joins {
        Command::Merge { retired: retired.clone(), at, provenance }
    } else {
        Command::Unmerge { retired: retired.clone(), at }
    };
    let (patient, retired) = (survivor.key().to_owned(), retired.key().to_owned());
    let answer = Merged { patient, retired, merged: joins };
    let answered = command::<Patient>(&app.gateway, asked, posted, survivor, wanted).await?;
    Ok((answer, answered.is_repeat))
}

/// `POST /api/v1/patients/{id}/erase`: destroys the key of the record (KEY-1).
pub(crate) async fn post_erase(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(erase(&app, &asked, &id, body)).await)
}

async fn erase(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(Erased, bool)> {
    let posted = posted(app, asked, body).await?;
    let patient = lookup::patient(app, asked, id, ERASE).await?;
    let gateway = &app.gateway;
    Box::pin(crate::foreign::images_follow_patient(gateway, &patient)).await?;
    let wanted = (patient.clone(), Command::Erase);
    let copies = Copies::find(gateway, &asked.caller, &patient).boxed().await?;
    let answered = match command::<Patient>(gateway, asked, &posted, wanted.0, wanted.1).await {
        Ok(answered) => answered,
        // If the outcome is unknown, the list of copies stays for the next start.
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
    let unreached = match answered.is_repeat {
        true => copies.repeated().boxed().await?,
        false => copies.remove().boxed().await,
    };
    app.later.withdraw_erased(gateway).boxed().await?;
    let mut answer = Erased {
        key_destroyed: key.is_some_and(|says| says != KEYS_UNSAVED),
        audit_shard: shard,
        audit_index: index,
        unreached,
    };
    for copy in &app.status.derived_copies {
        answer.unreached.extend(copy.erase(&patient).await);
    }
    Ok((answer, answered.is_repeat))
}

/// `POST /api/v1/patients/{id}/oxygen-scale`.
pub(crate) async fn post_oxygen_scale(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(set_oxygen_scale(&app, &asked, &id, body)).await)
}

async fn set_oxygen_scale(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(OxygenScale, bool)> {
    let mut posted = posted(app, asked, body).await?;
    let scale = posted.number("scale").filter(|scale| (1..=2).contains(scale));
    let scale = scale.ok_or_else(|| ApiError::bad_request("scale is 1 or 2"))?;
    let patient = lookup::patient(app, asked, id, "oxygen-scale").await?;
    // The statement itself is the message that scores can be traced back to.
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
    let answered = command::<Patient>(&app.gateway, asked, &posted, patient, wanted).await?;
    Ok((answer, answered.is_repeat))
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
