//! Devices: their state, which patient they measure, how often they report, and their own feed of
//! samples.

use std::sync::Arc;

use actors_device::Device;
use actors_device::command::{BatchOrder, Command, Recorded, Reply};
use actors_runtime::Urgency;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use schema_api::device::{
    self as api, Associated, Association, Interval, PastAssociation, SamplesTaken, Strip,
    StripCurve,
};
use schema_types::audit::AuditAction;
use schema_types::clinical::Provenance;
use schema_types::device::{DeviceState, SampleSummary};
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::Value;

use super::access::{Submitted, WriteBody, check_purpose, command, posted, unexpected};
use super::lookup;
use crate::arrivals::{self, Arrival};
use crate::device_feed::{COLUMNS, DrawnPart, check_patients, curves, draw, observations};
use crate::disclosure::{self, DeviceWrite, VisibleDevice, Writer};
use crate::error::ApiError;
use crate::fhir::read::check_purpose_and;
use crate::fhir::refuse::{self, RequestTarget};
use crate::http::answer::{ApiResult, finish, finish_write};
use crate::http::app::App;
use crate::http::metrics::Count;
use crate::http::request::RequestHead;
use crate::json::instant;
use crate::json::parse_time;

/// Seconds of a strip, unless somebody asks for others.
const STRIP_SECONDS: i64 = 10;
const STRIP_SECONDS_MAX: i64 = 30;

/// `GET /api/v1/devices/{id}`.
pub(crate) async fn get_device(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(show(&app, &asked, &id).await)
}

async fn show(app: &App, asked: &RequestHead, id: &str) -> ApiResult<api::Device> {
    asked.only(&[])?;
    let device = app.gateway.device(id);
    check_purpose(app, asked, device.clone(), "device-state").await?;
    let visible = disclosure::device((&app.gateway, &asked.caller), "api", &device).await?;
    let VisibleDevice { state, withheld_since } = visible.into_inner();
    let mut shown = shown_state(&device, &state);
    if let Some(since) = withheld_since {
        shown.association = Some(Association { patient: String::new(), since: instant(since) });
    }
    Ok(shown)
}

fn shown_state(device: &EntityId, state: &DeviceState) -> api::Device {
    let past = state.past_associations.iter().map(|(patient, from, to)| PastAssociation {
        patient: patient.key().to_owned(),
        from: instant(*from),
        to: instant(*to),
    });
    api::Device {
        device: device.key().to_owned(),
        association: state.association.as_ref().map(association),
        past_associations: past.collect(),
        samples: state.samples_total,
        out_of_order: state.out_of_order_total,
        last_sequence: state.last_sequence,
        gaps: state.gaps.clone(),
        missed: state.missed_total,
        clock_offset_micros: state.clock_offset_micros,
        last_received_at: state.last_received_at.map(instant),
        interval_seconds: state.interval_micros / MICROS_PER_SECOND,
        silent_since: state.silent_since.map(instant),
        battery_percent: state.battery_percent,
        resources: state.resources.values().filter(|meta| !meta.deleted).count(),
    }
}

fn association((patient, since): &(EntityId, Timestamp)) -> Association {
    Association { patient: patient.key().to_owned(), since: instant(*since) }
}

/// `GET /api/v1/devices/{id}/strip`.
pub(crate) async fn get_strip(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(strip(&app, &asked, &id).await)
}

async fn strip(app: &App, asked: &RequestHead, id: &str) -> ApiResult<Strip> {
    asked.only(&["seconds"])?;
    let seconds = match asked.parameter("seconds") {
        None => STRIP_SECONDS,
        Some(stated) => {
            let seconds =
                stated.parse().ok().filter(|seconds| (1..=STRIP_SECONDS_MAX).contains(seconds));
            let wrong = || format!("seconds is a whole number up to {STRIP_SECONDS_MAX}");
            seconds.ok_or_else(|| ApiError::bad_request(wrong()))?
        }
    };
    let device = app.gateway.device(id);
    check_purpose(app, asked, device.clone(), "device-strip").await?;
    let curves = Box::pin(disclosure::strip((&app.gateway, &asked.caller), &device)).await?;
    let (svg, curves) = draw(&curves.into_inner(), seconds);
    let at = |column: usize| i64::try_from(column).unwrap_or(0) * seconds * 1_000 / COLUMNS;
    let points = |part: DrawnPart| {
        part.into_iter().map(|(column, low, high)| (at(column), low, high)).collect()
    };
    let curves = curves.into_iter().map(|curve| StripCurve {
        code: curve.code,
        display: curve.display,
        unit: curve.unit,
        lowest: curve.lowest,
        highest: curve.highest,
        ends_at: instant(curve.ends_at),
        parts: curve.parts.into_iter().map(points).collect(),
    });
    Ok(Strip { device: device.key().to_owned(), seconds, curves: curves.collect(), svg })
}

/// Checks the purpose and the right to write to a device, which sending systems cannot read.
async fn check_write(
    app: &App,
    asked: &RequestHead,
    device: &EntityId,
    (action, operation): (AuditAction, &str),
) -> Result<(), ApiError> {
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let is_allowed = gateway.is_allowed(caller, action, (device, operation));
    check_purpose_and(is_allowed, gateway, caller, (device.clone(), operation)).await
}

/// Sends a command to a device, with the decision and the audit record for its patients.
async fn write(
    app: &App,
    asked: &RequestHead,
    posted: &WriteBody,
    (device, wanted): (&EntityId, Command),
) -> Result<Submitted<Reply>, ApiError> {
    let who = (&app.gateway, &asked.caller);
    let write = DeviceWrite::check(who, &posted.origin, (device, &wanted)).await?;
    let answered = command::<Device>(&app.gateway, asked, posted, device.clone(), wanted).await?;
    write.record(who, &posted.origin).await?;
    Ok(answered)
}

/// Whether a response may name the patient of a device: nothing is decided for a sending system.
fn names_patient(app: &App, asked: &RequestHead) -> bool {
    Writer::of((&app.gateway, &asked.caller)) != Writer::SendingSystem
}

/// `POST /api/v1/devices/{id}/associate`.
pub(crate) async fn post_associate(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(associate(&app, &asked, &id, (body, true))).await)
}

/// `POST /api/v1/devices/{id}/dissociate`.
pub(crate) async fn post_dissociate(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(associate(&app, &asked, &id, (body, false))).await)
}

async fn associate(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    (body, joins): (Body, bool),
) -> ApiResult<(Associated, bool)> {
    let posted = posted(app, asked, body).await?;
    let at = match stated(&posted, "at") {
        None => app.gateway.runtime.now(),
        // A number would have a unit that nobody knows.
        Some(at) => parse_time("at", at.as_str().unwrap_or_default())?,
    };
    let device = app.gateway.device(id);
    let wanted = if joins {
        let patient = posted.text("patient")?;
        check_write(app, asked, &device, (AuditAction::Update, "device-associate")).await?;
        let patient = lookup::patient_of_write(app, asked, patient, "device-associate").await?;
        Command::Associate { patient, at }
    } else {
        check_write(app, asked, &device, (AuditAction::Update, "device-dissociate")).await?;
        Command::Dissociate { at }
    };
    let answered = write(app, asked, &posted, (&device, wanted)).await?;
    let (previous, current) = match answered.reply {
        Some(Reply::Associated { previous, current }) => (Some(previous), Some(current)),
        Some(_) => return unexpected(),
        None => (None, None),
    };
    let previous = previous.filter(|_| names_patient(app, asked));
    let answer = Associated {
        device: device.key().to_owned(),
        previous: previous.map(|patient| patient.map(|patient| patient.key().to_owned())),
        association: current.map(|current| current.as_ref().map(association)),
    };
    Ok((answer, answered.is_repeat))
}

/// `POST /api/v1/devices/{id}/interval`.
pub(crate) async fn post_interval(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(set_interval(&app, &asked, &id, body).await)
}

async fn set_interval(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(Interval, bool)> {
    let posted = posted(app, asked, body).await?;
    let device = app.gateway.device(id);
    check_write(app, asked, &device, (AuditAction::Update, "device-interval")).await?;
    let seconds = posted.number("seconds").and_then(|seconds| i64::try_from(seconds).ok());
    let seconds = seconds.ok_or_else(|| ApiError::bad_request("seconds is a whole number"))?;
    let interval_micros = seconds.saturating_mul(MICROS_PER_SECOND);
    let answer = Interval { device: device.key().to_owned(), interval_seconds: seconds };
    let wanted = Command::SetInterval { interval_micros };
    let answered = write(app, asked, &posted, (&device, wanted)).await?;
    Ok((answer, answered.is_repeat))
}

/// `POST /api/v1/devices/{id}/samples`.
pub(crate) async fn post_samples(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(take_samples(&app, &asked, &id, body)).await)
}

async fn take_samples(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(SamplesTaken, bool)> {
    let raw = crate::http::request::receive_small(app, &asked.headers, body).await?.bytes.clone();
    let result = samples(app, asked, id, raw.clone()).await;
    let source = SourceId::new(format!("api:{}", asked.caller.principal));
    match result {
        Ok(answer) => {
            let came = Arrival { kind: "Observation", ..Arrival::default() };
            arrivals::note_client(&app.gateway, &asked.caller, source.as_str(), &came);
            Ok(answer)
        }
        Err(error) => {
            let entrance = RequestTarget::new("POST", asked.uri.path());
            let place = (&source, &entrance);
            let input = (&raw[..], "application/json");
            let kept = refuse::keep(&app.gateway, &asked.caller, place, input, error).await;
            if kept.quarantine.is_some() {
                app.metrics.count(Count::Quarantined);
            }
            Err(kept)
        }
    }
}

/// Takes a batch of samples; a replay from quarantine comes here too.
pub(crate) async fn samples(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    raw: bytes::Bytes,
) -> ApiResult<(SamplesTaken, bool)> {
    let mut posted = posted(app, asked, Body::from(raw)).await?;
    posted.urgency = Urgency::Bulk;
    let device = app.gateway.device(id);
    check_write(app, asked, &device, (AuditAction::Create, "device-samples")).await?;
    posted.origin.message = Some(MessageDigest::of(&posted.raw));
    app.gateway.registry.device_rates.admit(&app.gateway, &device)?;
    let summary = summary(app, &posted)?;
    let list = posted.body.get("observations").and_then(Value::as_array);
    let list = list.ok_or_else(|| ApiError::bad_request("observations is a list"))?;
    let (mut observations, named) = observations(&app.gateway, &device, (list, true, 0), &summary)?;
    let summary =
        SampleSummary { samples: u32::try_from(observations.len()).unwrap_or(u32::MAX), ..summary };
    Box::pin(check_patients(&app.gateway, (&device, &summary), &named, &mut observations)).await?;
    let (gateway, curves) = (&app.gateway, curves(&observations));
    let wanted = Command::RecordSamples { summary, observations };
    let answered = write(app, asked, &posted, (&device, wanted)).await?;
    gateway.registry.waveforms.note(&curves);
    match answered.reply {
        Some(Reply::Recorded(recorded)) => {
            let repeated = answered.is_repeat || recorded.order == BatchOrder::Repeated;
            let mut taken = shown_recorded(&device, &recorded);
            taken.patient = taken.patient.filter(|_| names_patient(app, asked));
            Ok((taken, repeated))
        }
        Some(_) => unexpected(),
        None => Ok((SamplesTaken { device: device.key().to_owned(), ..Default::default() }, true)),
    }
}

fn shown_recorded(device: &EntityId, recorded: &Recorded) -> SamplesTaken {
    let order = match recorded.order {
        BatchOrder::Next => "next",
        BatchOrder::Restarted => "restarted",
        BatchOrder::FilledGap => "filled-gap",
        BatchOrder::Repeated => "repeated",
    };
    let patient = recorded.association.as_ref();
    SamplesTaken {
        device: device.key().to_owned(),
        order: Some(order.to_owned()),
        missed: Some(recorded.missed),
        clock_offset_micros: Some(recorded.clock_offset_micros),
        patient: Some(patient.map(|patient| patient.key().to_owned())),
        forwarded: Some(recorded.forwarded),
        kept: Some(recorded.kept),
    }
}

/// A member of the body that may be left out. What is there and cannot be read is refused, never
/// taken for absent.
fn stated<'a>(posted: &'a WriteBody, name: &str) -> Option<&'a Value> {
    posted.body.get(name).filter(|value| !value.is_null() && value.as_str() != Some(""))
}

fn provenance(posted: &WriteBody, position: &str) -> Provenance {
    Provenance {
        source: posted.origin.source.clone(),
        message: posted.origin.message.unwrap_or_default(),
        position: position.to_owned(),
    }
}

fn summary(app: &App, posted: &WriteBody) -> Result<SampleSummary, ApiError> {
    let wrong = |reason: &str| ApiError::bad_request(reason);
    let sequence = stated(posted, "sequence")
        .map(|value| value.as_u64().ok_or_else(|| wrong("sequence is a whole number from 0 on")));
    let is_late = stated(posted, "stored_and_forwarded")
        .map(|value| value.as_bool().ok_or_else(|| wrong("stored_and_forwarded is true or false")));
    let battery = match stated(posted, "battery_percent") {
        None => None,
        Some(value) => {
            let percent = value.as_u64().and_then(|percent| u8::try_from(percent).ok());
            let reason = "battery_percent is a whole number up to 100";
            Some(percent.ok_or_else(|| wrong(reason))?)
        }
    };
    Ok(SampleSummary {
        samples: 0,
        sequence: sequence.transpose()?,
        device_time: parse_time("device_time", posted.text("device_time")?)?,
        received_at: app.gateway.runtime.now(),
        stored_and_forwarded: is_late.transpose()?.unwrap_or_default(),
        battery_percent: battery,
        provenance: provenance(posted, "samples"),
    })
}
