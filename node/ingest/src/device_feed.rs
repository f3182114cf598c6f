//! What devices measure, whatever gateway it comes by: a batch goes to the device, which passes it
//! on to whoever it measured then. A device has a rate, so that one that runs wild leaves room for
//! the others.

mod attribution;
mod file;
mod rates;
mod strip;
mod waveforms;

use actors_device::Device;
use actors_device::command::{BatchOrder, Command, Recorded, Reply};
use actors_runtime::{Attachments, Outcome, Urgency};
use bytes::Bytes;
use schema_drafts::{Format, LeftOut};
use schema_fhir::{ExtractContext, FhirError, Resource, extract};
use schema_types::clinical::{Observation, ObservationValue, Provenance};
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use schema_wearable::messages::DeviceMessage;
use serde_json::Value;

use crate::disclosure::DeviceWrite;
use crate::error::ApiError;
use crate::foreign::{self, ForeignFile};
use crate::gateway::{Caller, Gateway, Origin};

pub use attribution::Delay;
pub(crate) use attribution::{NamedPatient, check_patients, is_associated};
pub(crate) use file::take_file;
pub(crate) use rates::DeviceRates;
pub(crate) use strip::{COLUMNS, DrawnPart, draw};
pub(crate) use waveforms::{Curve, Stretch, Waveforms};

/// What became of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenMessage {
    /// Whether it was known.
    pub is_repeat: bool,
    /// The ids of its observations.
    pub observations: Vec<String>,
    /// How the device stands after it; `None`: it was taken before.
    pub recorded: Option<Recorded>,
}

/// How a message came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Came {
    /// When it reached the node.
    pub at: Timestamp,
    /// Whether it waited somewhere before: then its time says nothing of the device's clock.
    pub is_late: bool,
}

/// Takes a message of a device.
///
/// # Errors
/// `MED-NODE-003` when the device sends too much or the node has no room; what is wrong with the
/// content.
pub async fn take(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    (message, raw, came): (&DeviceMessage, Bytes, Came),
) -> Result<TakenMessage, ApiError> {
    gateway.registry.device_rates.admit(gateway, &gateway.device(&message.device))?;
    let delay = if came.is_late { Delay::Unknown } else { Delay::None };
    let received = Received { digest: MessageDigest::of(&raw), raw, at: came.at, delay };
    take_batch(gateway, caller, source, (message, &received)).await
}

/// A message as it was received.
#[derive(Debug, Clone)]
pub struct Received {
    /// Its bytes, which are archived; empty if they were archived with an earlier batch.
    pub raw: Bytes,
    /// The digest of its bytes.
    pub digest: MessageDigest,
    /// When it reached the node.
    pub at: Timestamp,
    /// Whether it waited on its way.
    pub delay: Delay,
}

/// Stores one batch of a message. The device's rate limit is the caller's to apply.
///
/// # Errors
/// `MED-DEV-002` when the values cannot be attributed; otherwise as [`take`].
pub async fn take_batch(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    (message, received): (&DeviceMessage, &Received),
) -> Result<TakenMessage, ApiError> {
    let device = gateway.device(&message.device);
    let (received_at, digest) = (received.at, received.digest);
    let summary = SampleSummary {
        samples: u32::try_from(message.observations.len()).unwrap_or(u32::MAX),
        sequence: message.sequence,
        device_time: message.device_time.unwrap_or(received_at),
        received_at,
        stored_and_forwarded: received.delay != Delay::None || message.is_buffered,
        battery_percent: message.battery_percent,
        provenance: Provenance {
            source: source.clone(),
            message: digest,
            position: "samples".to_owned(),
        },
    };
    // Without time and number the same words are another measurement.
    let is_named = message.device_time.is_some() || message.sequence.is_some();
    let list: Vec<Value> =
        message.observations.iter().map(|observation| observation.expose().clone()).collect();
    let batch = (&list[..], is_named, message.part);
    let (mut observations, _) = observations(gateway, &device, batch, &summary)?;
    if message.device_time.is_none() && received.delay != Delay::None {
        let stored = (&device, digest, is_named);
        if Box::pin(attribution::is_undated_repeat(gateway, stored, received.delay)).await? {
            return Ok(TakenMessage { is_repeat: true, observations: Vec::new(), recorded: None });
        }
    }
    if let Some(name) = &message.patient {
        let named = [(NamedPatient::Name(name.clone()), 0..observations.len())];
        Box::pin(check_patients(gateway, (&device, &summary), &named, &mut observations)).await?;
    }
    let curves = curves(&observations);
    let ids = observations.iter().map(|one| one.id.as_str().to_owned()).collect();
    let name = if is_named {
        let name = MessageDigest::of(&[device.key().as_bytes(), &digest.0].concat()).to_hex();
        name + &part_suffix(message.part)
    } else {
        gateway.fresh_id()
    };
    let origin = Origin {
        source: source.clone(),
        command_id: CommandId::new(name),
        content: digest,
        message: Some(digest),
    };
    let command = Command::RecordSamples { summary, observations };
    let write = DeviceWrite::check((gateway, caller), &origin, (&device, &command)).await?;
    let envelope = gateway.envelope(caller, &origin, device, command);
    let archive = Some(received.raw.clone()).filter(|raw| !raw.is_empty());
    let urgency = Urgency::Bulk;
    let attachments = Attachments { once: is_named, archive, urgency, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<Device>(envelope, attachments).await?;
    write.record((gateway, caller), &origin).await?;
    gateway.registry.waveforms.note(&curves);
    let was_done = matches!(outcome, Outcome::Repeated { .. });
    let recorded = match outcome.into_reply() {
        Some(Reply::Recorded(recorded)) => Some(recorded),
        Some(_) | None => None,
    };
    let repeats = recorded.as_ref().is_some_and(|one| one.order == BatchOrder::Repeated);
    Ok(TakenMessage { is_repeat: was_done || repeats, observations: ids, recorded })
}

/// Distinguishes the names of the batches of one message.
fn part_suffix(part: usize) -> String {
    if part == 0 { String::new() } else { format!(".{part}") }
}

/// Quarantines a recorded message, so that a replay reads it as a file of device messages.
///
/// # Errors
/// When the store does not accept it; the message must not be acknowledged then.
pub async fn quarantine(
    gateway: &Gateway,
    caller: &Caller,
    (source, recorded): (&SourceId, Bytes),
    reason: &LeftOut,
) -> Result<(), ApiError> {
    let (format, source) = (Format::DeviceMessages, source.clone());
    let file = ForeignFile { format, source, bytes: recorded, patient: None };
    let error = FhirError::new(reason.code, &reason.place, reason.reason.clone()).into();
    let error = foreign::keep(gateway, caller, &file, (&file.bytes, error)).await;
    if error.quarantine.is_some() { Ok(()) } else { Err(error) }
}

/// The curves among observations, which are shown as a strip once they are taken.
pub(crate) fn curves<'a>(
    observations: impl IntoIterator<Item = &'a Observation>,
) -> Vec<Observation> {
    let is_curve = |one: &&Observation| matches!(one.value, ObservationValue::Sampled { .. });
    observations.into_iter().filter(is_curve).cloned().collect()
}

/// The same for observations that were sent to a patient.
pub(crate) fn curves_of(patient: &EntityId, observations: &[Observation]) -> Vec<Observation> {
    let mut curves = curves(observations);
    for curve in &mut curves {
        curve.details.named_patient = Some(patient.clone());
    }
    curves
}

/// The FHIR Observations of a batch. Their ids are ours: unique per device, the same for a repeat;
/// a batch that is not named is no repeat of another. Also returns the patients that they name.
///
/// # Errors
/// What is wrong with one of them, with its place.
pub(crate) fn observations(
    gateway: &Gateway,
    device: &EntityId,
    (list, is_named, part): (&[Value], bool, usize),
    summary: &SampleSummary,
) -> Result<(Vec<Observation>, Vec<attribution::Claim>), ApiError> {
    let taken_at = summary.device_time;
    // A device that starts again may give the same number and time to another batch.
    let content = &summary.provenance.message.to_hex()[..16];
    let batch = match summary.sequence {
        Some(sequence) => format!("s{sequence}-{}-{content}", taken_at.unix_micros()),
        None if is_named => format!("m{content}"),
        None => format!("m{content}-{}", summary.received_at.unix_micros()),
    };
    let batch = batch + &part_suffix(part);
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: summary.provenance.source.clone(),
        message: summary.provenance.message,
        received_at: taken_at,
    };
    let (mut found, mut named) = (Vec::new(), Vec::new());
    for (index, value) in list.iter().enumerate() {
        let place = format!("observations[{index}]");
        let mut resource = Resource::from_value(value.clone()).map_err(ApiError::from)?;
        if resource.resource_type() != "Observation" {
            let reason = format!("{place} is not an Observation");
            return Err(ApiError::new(ErrorCode::FhirStructure, reason));
        }
        let name = format!("{}\n{batch}\n{index}", device.key());
        resource.set_id(&crate::fhir::exchange::derived_id(&[name.as_bytes()]));
        let problems = resource.validate();
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let facts = extract(&resource, &context);
        attribution::note_subject(&mut named, &facts, found.len());
        for mut observation in facts.observations {
            let position = format!("{place}.{}", observation.provenance.position);
            observation.provenance.position = position;
            observation.device = Some(device.clone());
            found.push(observation);
        }
    }
    Ok((found, named))
}
