//! Open alerts of all patients, and the actions of clinicians on one.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Reply};
use actors_runtime::Urgency;
use actors_runtime::query;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use bytes::Bytes;
use schema_api::alert::{AlertChanged, AlertList};
use schema_types::error_code::ErrorCode;
use schema_types::ids::AlertId;
use schema_types::phi::Phi;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde_json::Value;

use super::access::{WriteBody, begin_list, command, next_page, open_page, posted, unexpected};
use super::lookup;
use super::shown::alert as shown_alert;
use crate::error::ApiError;
use crate::feed::open_alerts;
use crate::http::answer::{ApiResult, finish, finish_write};
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::json::parse_time;
use crate::limits::PAGE_ITEMS_MAX;

/// `GET /api/v1/alerts`: a page holds the alerts of at most `limit` patients.
pub(crate) async fn get_list(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(list(&app, &asked).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<AlertList> {
    asked.only(&["after", "limit"])?;
    let limit = asked.limit(100, PAGE_ITEMS_MAX)?;
    let after = open_page(app, asked).await?.map(Bytes::from);
    let gateway = &app.gateway;
    let disclosure = begin_list(app, asked, gateway.facility("alerts"), "alerts").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let page = query::with_open_alerts(&*snapshot, &gateway.tenant, after, limit).await?;
    drop(snapshot);
    let mut alerts = Vec::new();
    for patient in &page.entities {
        // Each patient records the look at its alerts.
        let open = open_alerts(gateway, &asked.caller, patient).await?;
        alerts.extend(open.iter().map(|one| shown_alert(patient, one)));
    }
    if page.entities.is_empty() {
        disclosure.release(()).await?.into_inner();
    }
    let next = next_page(app, asked, page.next).await?;
    Ok(AlertList { alerts, next })
}

/// `POST /api/v1/alerts/{patient}/{alert}/acknowledge` and the other answers.
pub(crate) fn post(answer: AlertAction) -> MethodRouter<Arc<App>> {
    routing::post(move |State(app), Path(named), asked: RequestHead, body: Body| {
        answered(app, named, asked, (answer, body))
    })
}

async fn answered(
    app: Arc<App>,
    named: (String, String),
    asked: RequestHead,
    answer: (AlertAction, Body),
) -> Response {
    finish_write(Box::pin(change(&app, &asked, named, answer)).await)
}

/// What somebody does with an alert.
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
    /// As the audit log names it.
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

    /// Whether nodes of earlier versions know it. One that does not could not open the record.
    const fn is_old(self) -> bool {
        match self {
            Self::Acknowledge | Self::Resolve => true,
            Self::Mute | Self::Unmute | Self::Call => false,
        }
    }
}

/// The end of a mute, stated as an instant or by its length.
fn muted_until(posted: &WriteBody, now: Timestamp) -> ApiResult<Timestamp> {
    let wrong = || ApiError::bad_request("either until, a time, or minutes, a number, is needed");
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
    asked: &RequestHead,
    (patient, alert): (String, String),
    (answer, body): (AlertAction, Body),
) -> ApiResult<(AlertChanged, bool)> {
    let mut posted = posted(app, asked, body).await?;
    posted.urgency = Urgency::Alarm;
    let gateway = &app.gateway;
    let is_ready = app.status.cluster.as_ref().is_none_or(|cluster| cluster.handles_alerts());
    if !answer.is_old() && !is_ready {
        let reason = "not before every node of the cluster has this version";
        return Err(ApiError::new(ErrorCode::NotAvailable, reason));
    }
    let wanted = answer.command(alert, &posted, gateway.runtime.now())?;
    let patient = lookup::patient(app, asked, &patient, answer.operation()).await?;
    let answered = command::<Patient>(gateway, asked, &posted, patient.clone(), wanted).await?;
    let alerts = match answered.reply {
        Some(Reply::Alerts(alerts)) => alerts,
        Some(_) => return unexpected(),
        None => Vec::new(),
    };
    let alert = alerts.first().map(|one| shown_alert(&patient, one));
    Ok((AlertChanged { alert, patient: patient.key().to_owned() }, answered.is_repeat))
}
