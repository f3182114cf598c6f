//! Device API: device state, patient association, reporting interval and sample ingestion.

use std::sync::Arc;

use actors_device::Device;
use actors_device::command::{BatchOrder, BatchResult, Command, Reply};
use actors_runtime::Urgency;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_files::device_feed::{
    COLUMNS, DeviceRates, DrawnPart, draw, observations, waveform_observations,
};
use node_gateway::disclosure::devices::{self, VisibleDevice};
use node_gateway::error::ApiError;
use node_gateway::json::{instant, parse_time};
use node_gateway::traffic::{self, Arrival};
use node_gateway::waveforms::Waveforms;
use node_repository::device::attribution::check_patients;
use node_repository::device::write_access::{DeviceWrite, Writer};
use node_repository::read::check_purpose_and;
use node_repository::rejection::{self, RequestTarget};
use node_rest::access::{
    Submitted, WriteBody, check_purpose, command, read_write_body, unexpected,
};
use node_rest::app::App;
use node_rest::counters::Count;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::device as api;
use schema_api::device::{
    Associated, Association, Interval, PastAssociation, SamplesTaken, Strip, StripCurve,
};
use schema_types::audit::AuditAction;
use schema_types::clinical::Provenance;
use schema_types::device::{DeviceState, SampleSummary};
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::Value;

/// Default length of a waveform strip, in seconds.
const STRIP_SECONDS: i64 = 10;
const STRIP_SECONDS_MAX: i64 = 30;

/// `GET /api/v1/devices/{id}`.
pub(crate) async fn get_device(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(show(&app, &head, &id).await)
}

async fn show(app: &App, head: &RequestHead, id: &str) -> ApiResult<api::Device> {
    head.only(&[])?;
    let device = app.gateway.device(id);
    check_purpose(app, head, device.clone(), "device-state").await?;
    let visible = devices::device(&app.gateway, &head.caller, "api", &device).await?;
    let VisibleDevice { state, withheld_since } = visible.into_inner();
    let mut rendered = device_state_to_api(&device, &state);
    if let Some(since) = withheld_since {
        rendered.association = Some(Association { patient: String::new(), since: instant(since) });
    }
    Ok(rendered)
}

fn device_state_to_api(device: &EntityId, state: &DeviceState) -> api::Device {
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
    head: RequestHead,
) -> Response {
    finish(strip(&app, &head, &id).await)
}

async fn strip(app: &App, head: &RequestHead, id: &str) -> ApiResult<Strip> {
    head.only(&["seconds"])?;
    let seconds = match head.parameter("seconds") {
        None => STRIP_SECONDS,
        Some(stated) => {
            let seconds =
                stated.parse().ok().filter(|seconds| (1..=STRIP_SECONDS_MAX).contains(seconds));
            let wrong = || format!("seconds must be an integer from 1 to {STRIP_SECONDS_MAX}");
            seconds.ok_or_else(|| ApiError::bad_request(wrong()))?
        }
    };
    let device = app.gateway.device(id);
    check_purpose(app, head, device.clone(), "device-strip").await?;
    let curves = Box::pin(devices::strip(&app.gateway, &head.caller, &device)).await?;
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

/// Checks the purpose of use and write permission for a device. Sending systems may write to a
/// device but not read it.
async fn check_write(
    app: &App,
    head: &RequestHead,
    device: &EntityId,
    action: AuditAction,
    operation: &str,
) -> Result<(), ApiError> {
    let (gateway, caller) = (&app.gateway, &head.caller);
    let is_allowed = gateway.is_allowed(caller, action, device, operation);
    check_purpose_and(is_allowed, gateway, caller, device.clone(), operation).await
}

/// Sends a command to a device, with authorisation and an audit record for each affected patient.
async fn write(
    app: &App,
    head: &RequestHead,
    posted: &WriteBody,
    device: &EntityId,
    wanted: Command,
) -> Result<Submitted<Reply>, ApiError> {
    let (gateway, caller) = (&app.gateway, &head.caller);
    let write = DeviceWrite::check(gateway, caller, &posted.origin, device, &wanted).await?;
    let result = command::<Device>(&app.gateway, head, posted, device.clone(), wanted).await?;
    write.record(gateway, caller, &posted.origin).await?;
    Ok(result)
}

/// Returns whether a response may identify the device's patient. Returns false for a sending
/// system, because its access to the patient is never checked.
fn names_patient(app: &App, head: &RequestHead) -> bool {
    Writer::of(&app.gateway, &head.caller) != Writer::SendingSystem
}

/// `POST /api/v1/devices/{id}/associate`.
pub(crate) async fn post_associate(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(associate(&app, &head, &id, body, true)).await)
}

/// `POST /api/v1/devices/{id}/dissociate`.
pub(crate) async fn post_dissociate(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(associate(&app, &head, &id, body, false)).await)
}

async fn associate(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
    joins: bool,
) -> ApiResult<(Associated, bool)> {
    let posted = read_write_body(app, head, body).await?;
    let at = match optional_field(&posted, "at") {
        None => app.gateway.runtime.now(),
        // Accept only a string. A numeric timestamp is rejected, because its unit would be unknown.
        Some(at) => parse_time("at", at.as_str().unwrap_or_default())?,
    };
    let device = app.gateway.device(id);
    let wanted = if joins {
        let patient = posted.text("patient")?;
        check_write(app, head, &device, AuditAction::Update, "device-associate").await?;
        let patient =
            patient_lookup::patient_of_write(app, head, patient, "device-associate").await?;
        Command::Associate { patient, at }
    } else {
        check_write(app, head, &device, AuditAction::Update, "device-dissociate").await?;
        Command::Dissociate { at }
    };
    let result = write(app, head, &posted, &device, wanted).await?;
    let (previous, current) = match result.reply {
        Some(Reply::Associated { previous, current }) => (Some(previous), Some(current)),
        Some(_) => return unexpected(),
        None => (None, None),
    };
    let previous = previous.filter(|_| names_patient(app, head));
    let answer = Associated {
        device: device.key().to_owned(),
        previous: previous.map(|patient| patient.map(|patient| patient.key().to_owned())),
        association: current.map(|current| current.as_ref().map(association)),
    };
    Ok((answer, result.is_repeat))
}

/// `POST /api/v1/devices/{id}/interval`.
pub(crate) async fn post_interval(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(set_interval(&app, &head, &id, body).await)
}

async fn set_interval(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(Interval, bool)> {
    let posted = read_write_body(app, head, body).await?;
    let device = app.gateway.device(id);
    check_write(app, head, &device, AuditAction::Update, "device-interval").await?;
    let seconds = posted.number("seconds").and_then(|seconds| i64::try_from(seconds).ok());
    let seconds =
        seconds.ok_or_else(|| ApiError::bad_request("seconds must be a non-negative integer"))?;
    let interval_micros = seconds.saturating_mul(MICROS_PER_SECOND);
    let answer = Interval { device: device.key().to_owned(), interval_seconds: seconds };
    let wanted = Command::SetInterval { interval_micros };
    let result = write(app, head, &posted, &device, wanted).await?;
    Ok((answer, result.is_repeat))
}

/// `POST /api/v1/devices/{id}/samples`.
pub(crate) async fn post_samples(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(receive_samples(&app, &head, &id, body)).await)
}

async fn receive_samples(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<(SamplesTaken, bool)> {
    let raw = node_rest::body::receive_small(app, &head.headers, body).await?.bytes.clone();
    let result = samples(app, head, id, raw.clone()).await;
    let source = SourceId::new(format!("api:{}", head.caller.principal));
    match result {
        Ok(answer) => {
            let arrival = Arrival { kind: "Observation", ..Arrival::default() };
            traffic::record_client_arrival(&app.gateway, &head.caller, source.as_str(), &arrival);
            Ok(answer)
        }
        Err(error) => {
            let target = RequestTarget::new("POST", head.uri.path());
            let kept = rejection::keep(
                &app.gateway,
                &head.caller,
                &source,
                &target,
                &raw[..],
                "application/json",
                error,
            )
            .await;
            if kept.quarantine.is_some() {
                app.metrics.count(Count::Quarantined);
            }
            Err(kept)
        }
    }
}

/// Ingests a batch of samples. Also used to replay a batch from quarantine.
pub(crate) async fn samples(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    raw: bytes::Bytes,
) -> ApiResult<(SamplesTaken, bool)> {
    let mut posted = read_write_body(app, head, Body::from(raw)).await?;
    posted.urgency = Urgency::Bulk;
    let device = app.gateway.device(id);
    check_write(app, head, &device, AuditAction::Create, "device-samples").await?;
    posted.origin.message = Some(MessageDigest::of(&posted.raw));
    app.gateway.shared.get::<DeviceRates>().admit(&app.gateway, &device)?;
    let summary = summary(app, &posted)?;
    let list = posted.body.get("observations").and_then(Value::as_array);
    let list = list.ok_or_else(|| ApiError::bad_request("observations must be an array"))?;
    let (mut observations, named) = observations(&app.gateway, &device, list, true, 0, &summary)?;
    let summary =
        SampleSummary { samples: u32::try_from(observations.len()).unwrap_or(u32::MAX), ..summary };
    Box::pin(check_patients(&app.gateway, &device, &summary, &named, &mut observations)).await?;
    let (gateway, curves) = (&app.gateway, waveform_observations(&observations));
    let wanted = Command::RecordSamples { summary, observations };
    let result = write(app, head, &posted, &device, wanted).await?;
    gateway.shared.get::<Waveforms>().note(&curves);
    match result.reply {
        Some(Reply::Recorded(recorded)) => {
            let repeated = result.is_repeat || recorded.order == BatchOrder::Repeated;
            let mut taken = recorded_to_api(&device, &recorded);
            taken.patient = taken.patient.filter(|_| names_patient(app, head));
            Ok((taken, repeated))
        }
        Some(_) => unexpected(),
        None => Ok((SamplesTaken { device: device.key().to_owned(), ..Default::default() }, true)),
    }
}

fn recorded_to_api(device: &EntityId, recorded: &BatchResult) -> SamplesTaken {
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

/// Returns an optional field of the body. A value that is present but invalid must be rejected, not
/// treated as absent.
fn optional_field<'a>(posted: &'a WriteBody, name: &str) -> Option<&'a Value> {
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
    let sequence = optional_field(posted, "sequence").map(|value| {
        value.as_u64().ok_or_else(|| wrong("sequence must be a non-negative integer"))
    });
    let is_late = optional_field(posted, "stored_and_forwarded").map(|value| {
        value.as_bool().ok_or_else(|| wrong("stored_and_forwarded must be true or false"))
    });
    let battery = match optional_field(posted, "battery_percent") {
        None => None,
        Some(value) => {
            let percent = value.as_u64().and_then(|percent| u8::try_from(percent).ok());
            let reason = "battery_percent must be an integer from 0 to 100";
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
