//! Lists the open alerts of all patients, and applies clinicians' actions to an alert.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Reply};
use actors_runtime::{Urgency, query};
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use bytes::Bytes;
use node_gateway::alert_feed::open_alerts;
use node_gateway::error::ApiError;
use node_gateway::json::parse_time;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_rest::access::{
    WriteBody, begin_list, command, decode_page_token, next_page, read_write_body, unexpected,
};
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::alert::{AlertChanged, AlertList};
use schema_types::error_code::ErrorCode;
use schema_types::ids::AlertId;
use schema_types::phi::Phi;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde_json::Value;

use super::conversions::alert as shown_alert;

/// `GET /api/v1/alerts`: a page contains the alerts of at most `limit` patients.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<AlertList> {
    head.only(&["after", "limit"])?;
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let after = decode_page_token(app, head).await?.map(Bytes::from);
    let gateway = &app.gateway;
    let disclosure = begin_list(app, head, gateway.facility("alerts"), "alerts").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let page = query::with_open_alerts(&*snapshot, &gateway.tenant, after, limit).await?;
    drop(snapshot);
    let mut alerts = Vec::new();
    for patient in &page.entities {
        // Each patient's actor audits the read of its alerts.
        let open = open_alerts(gateway, &head.caller, patient).await?;
        alerts.extend(open.iter().map(|one| shown_alert(patient, one)));
    }
    if page.entities.is_empty() {
        disclosure.release(()).await?.into_inner();
    }
    let next = next_page(app, head, page.next).await?;
    Ok(AlertList { alerts, next })
}

/// `POST /api/v1/alerts/{patient}/{alert}/acknowledge` and the other alert actions.
pub(crate) fn post(answer: AlertAction) -> MethodRouter<Arc<App>> {
    routing::post(move |State(app), Path((patient, alert)), head: RequestHead, body: Body| {
        handle_alert_action(app, patient, alert, head, answer, body)
    })
}

async fn handle_alert_action(
    app: Arc<App>,
    patient: String,
    alert: String,
    head: RequestHead,
    action: AlertAction,
    body: Body,
) -> Response {
    finish_write(Box::pin(change(&app, &head, patient, alert, action, body)).await)
}

/// An action that a clinician performs on an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AlertAction {
    Acknowledge,
    Resolve,
    /// `{"minutes": 30, "reason": "known, treated"}`.
    Mute,
    Unmute,
    Call,
}

impl AlertAction {
    /// Returns the operation name for the audit log.
    const fn operation(self) -> &'static str {
        match self {
            Self::Acknowledge => "alert-acknowledge",
            Self::Resolve => "alert-resolve",
            Self::Mute => "alert-mute",
            Self::Unmute => "alert-unmute",
            Self::Call => "alert-call",
        }
    }

    fn command(self, alert: String, posted: &WriteBody, now: Timestamp) -> ApiResult<Command> {
        let alert = AlertId::new(alert);
        Ok(match self {
            Self::Acknowledge => Command::AcknowledgeAlert { alert },
            Self::Resolve => Command::ResolveAlert { alert },
            Self::Unmute => Command::UnmuteAlert { alert },
            Self::Call => Command::CallTeam { alert },
            Self::Mute => {
                let reason = Phi::new(posted.text("reason")?.to_owned());
                Command::MuteAlert { alert, until: muted_until(posted, now)?, reason }
            }
        })
    }

    /// Returns whether earlier releases support this action. Once an action is recorded, a node
    /// that does not support it can no longer load the patient record.
    const fn is_backward_compatible(self) -> bool {
        match self {
            Self::Acknowledge | Self::Resolve => true,
            Self::Mute | Self::Unmute | Self::Call => false,
        }
    }
}

/// Returns the end of a mute, which is specified as a time or as a duration.
fn muted_until(posted: &WriteBody, now: Timestamp) -> ApiResult<Timestamp> {
    let wrong =
        || ApiError::bad_request("exactly one of until (a time) or minutes (a number) is required");
    match (posted.body.get("until").and_then(Value::as_str), posted.number("minutes")) {
        (Some(until), None) => parse_time("until", until),
        (None, Some(minutes)) => {
            let minutes = i64::try_from(minutes).map_err(|_| wrong())?;
            Ok(now.plus_micros(minutes.saturating_mul(MICROS_PER_MINUTE)))
        }
        (Some(_), Some(_)) | (None, None) => Err(wrong()),
    }
}

async fn change(
    app: &Arc<App>,
    head: &RequestHead,
    patient: String,
    alert: String,
    answer: AlertAction,
    body: Body,
) -> ApiResult<(AlertChanged, bool)> {
    let mut posted = read_write_body(app, head, body).await?;
    posted.urgency = Urgency::Alarm;
    let gateway = &app.gateway;
    let is_ready = app.status.cluster.as_ref().is_none_or(|cluster| cluster.handles_alerts());
    if !answer.is_backward_compatible() && !is_ready {
        let reason = "this action is unavailable until every node of the cluster has this version";
        return Err(ApiError::new(ErrorCode::NotAvailable, reason));
    }
    let wanted = answer.command(alert, &posted, gateway.runtime.now())?;
    let patient = patient_lookup::patient(app, head, &patient, answer.operation()).await?;
    let result = command::<Patient>(gateway, head, &posted, patient.clone(), wanted).await?;
    let alerts = match result.reply {
        Some(Reply::Alerts(alerts)) => alerts,
        Some(_) => return unexpected(),
        None => Vec::new(),
    };
    let alert = alerts.first().map(|one| shown_alert(&patient, one));
    Ok((AlertChanged { alert, patient: patient.key().to_owned() }, result.is_repeat))
}
