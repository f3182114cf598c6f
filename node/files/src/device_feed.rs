//! Ingests device measurements from any gateway. A batch is sent to the device entity, which
//! forwards it to the patient who was associated at the time of measurement. Each device is rate
//! limited, so that a faulty device cannot starve the others.

mod file;
mod rates;
mod strip;

use actors_device::Device;
use actors_device::command::{BatchOrder, BatchResult, Command, Reply};
use actors_runtime::{Attachments, Outcome, Urgency};
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::error::ApiError;
use node_gateway::waveforms::Waveforms;
use node_repository::device::attribution::{
    Delay, NamedPatient, check_patients, is_undated_duplicate,
};
use node_repository::device::write_access::DeviceWrite;
use schema_conversion::{Format, SkippedItem};
use schema_fhir::{ExtractContext, FhirError, Resource, extract};
use schema_types::clinical::{Observation, ObservationValue, Provenance};
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use schema_wearable::messages::DeviceMessage;
use serde_json::Value;

use crate::file::InputFile;
use crate::rejection;

pub(crate) use file::ingest_device_file;
pub use rates::DeviceRates;
pub use strip::{COLUMNS, DrawnPart, draw};

/// The result of ingesting a device message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IngestedMessage {
    /// Whether the message is a duplicate.
    pub is_repeat: bool,
    /// The IDs of the message's observations.
    pub observations: Vec<String>,
    /// The device's reply to the batch, or `None` if the message was ingested earlier.
    pub recorded: Option<BatchResult>,
}

/// When and how a message was received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageReceipt {
    /// The time at which the message reached the node.
    pub at: Timestamp,
    /// Whether the message was buffered in transit, in which case its timestamp gives no
    /// information about the device's clock.
    pub is_late: bool,
}

/// Ingests a device message.
///
/// # Errors
/// Returns `MED-NODE-003` if the device exceeds its rate limit or the node is overloaded. Also
/// fails if the content is invalid.
pub async fn ingest_message(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    message: &DeviceMessage,
    raw: Bytes,
    came: MessageReceipt,
) -> Result<IngestedMessage, ApiError> {
    gateway.shared.get::<DeviceRates>().admit(gateway, &gateway.device(&message.device))?;
    let delay = if came.is_late { Delay::Unknown } else { Delay::None };
    let received = Received { digest: MessageDigest::of(&raw), raw, at: came.at, delay };
    ingest_batch(gateway, caller, source, message, &received).await
}

/// A message as it was received.
#[derive(Debug, Clone)]
pub struct Received {
    /// The raw bytes, which are archived. Empty if they were archived with an earlier batch.
    pub raw: Bytes,
    /// The digest of the raw bytes.
    pub digest: MessageDigest,
    /// The time at which the message reached the node.
    pub at: Timestamp,
    /// Whether the message was delayed in transit.
    pub delay: Delay,
}

/// Stores one batch of a message. The caller must apply the device's rate limit.
///
/// # Errors
/// Returns `MED-DEV-002` if the values cannot be attributed to a patient. Otherwise fails like
/// [`ingest_message`].
pub async fn ingest_batch(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    message: &DeviceMessage,
    received: &Received,
) -> Result<IngestedMessage, ApiError> {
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
    // Without a timestamp or sequence number, identical content counts as a new measurement.
    let is_named = message.device_time.is_some() || message.sequence.is_some();
    let list: Vec<Value> =
        message.observations.iter().map(|observation| observation.expose().clone()).collect();
    let (mut observations, _) =
        observations(gateway, &device, &list[..], is_named, message.part, &summary)?;
    if message.device_time.is_none()
        && received.delay != Delay::None
        && Box::pin(is_undated_duplicate(gateway, &device, digest, is_named, received.delay))
            .await?
    {
        return Ok(IngestedMessage { is_repeat: true, observations: Vec::new(), recorded: None });
    }
    if let Some(name) = &message.patient {
        let named = [(NamedPatient::Name(name.clone()), 0..observations.len())];
        Box::pin(check_patients(gateway, &device, &summary, &named, &mut observations)).await?;
    }
    let curves = waveform_observations(&observations);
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
    let write = DeviceWrite::check(gateway, caller, &origin, &device, &command).await?;
    let envelope = gateway.envelope(caller, &origin, device, command);
    let archive = Some(received.raw.clone()).filter(|raw| !raw.is_empty());
    let urgency = Urgency::Bulk;
    let attachments = Attachments { once: is_named, archive, urgency, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<Device>(envelope, attachments).await?;
    write.record(gateway, caller, &origin).await?;
    gateway.shared.get::<Waveforms>().note(&curves);
    let was_done = matches!(outcome, Outcome::Repeated { .. });
    let recorded = match outcome.into_reply() {
        Some(Reply::Recorded(recorded)) => Some(recorded),
        Some(_) | None => None,
    };
    let repeats = recorded.as_ref().is_some_and(|one| one.order == BatchOrder::Repeated);
    Ok(IngestedMessage { is_repeat: was_done || repeats, observations: ids, recorded })
}

/// Returns a suffix that distinguishes the batches of one message.
fn part_suffix(part: usize) -> String {
    if part == 0 { String::new() } else { format!(".{part}") }
}

/// Quarantines a recorded message, so that a replay reads it as a file of device messages.
///
/// # Errors
/// Fails if the message cannot be stored, in which case it must not be acknowledged.
pub async fn quarantine(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    recorded: Bytes,
    reason: &SkippedItem,
) -> Result<(), ApiError> {
    let (format, source) = (Format::DeviceMessages, source.clone());
    let file = InputFile { format, source, bytes: recorded, patient: None };
    let error = FhirError::new(reason.code, &reason.place, reason.reason.clone()).into();
    let error = rejection::keep(gateway, caller, &file, &file.bytes, error).await;
    if error.quarantine.is_some() { Ok(()) } else { Err(error) }
}

/// Returns the waveform observations, which are shown as a strip once they are ingested.
pub fn waveform_observations<'a>(
    observations: impl IntoIterator<Item = &'a Observation>,
) -> Vec<Observation> {
    let is_curve = |one: &&Observation| matches!(one.value, ObservationValue::Sampled { .. });
    observations.into_iter().filter(is_curve).cloned().collect()
}

/// Returns the waveform observations among those that were sent to a patient, tagged with that
/// patient.
pub fn patient_waveforms(patient: &EntityId, observations: &[Observation]) -> Vec<Observation> {
    let mut curves = waveform_observations(observations);
    for curve in &mut curves {
        curve.details.named_patient = Some(patient.clone());
    }
    curves
}

/// Converts the FHIR Observations of a batch, and returns them with the patients that they refer
/// to. The server assigns the IDs, which are unique per device and identical for a duplicate batch.
/// A batch that has neither a timestamp nor a sequence number is never treated as a duplicate.
///
/// # Errors
/// Fails if an observation is invalid. The error includes its position.
pub fn observations(
    gateway: &Gateway,
    device: &EntityId,
    list: &[Value],
    is_named: bool,
    part: usize,
    summary: &SampleSummary,
) -> Result<(Vec<Observation>, Vec<node_repository::device::attribution::Claim>), ApiError> {
    let taken_at = summary.device_time;
    // A device that restarts may reuse the same sequence number and timestamp for a different
    // batch, so the ID includes the message digest.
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
        resource.set_id(&node_gateway::ids::derived_id(&[name.as_bytes()]));
        let problems = resource.validate();
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let facts = extract(&resource, &context);
        node_repository::device::attribution::note_subject(&mut named, &facts, found.len());
        for mut observation in facts.observations {
            let position = format!("{place}.{}", observation.provenance.position);
            observation.provenance.position = position;
            observation.device = Some(device.clone());
            found.push(observation);
        }
    }
    Ok((found, named))
}
