//! JSON messages from device gateways, received over MQTT or read from a file. A message names a
//! device, whose association determines the patient. It may contain several readings.
//!
//! Members use the names that are common among gateways (`hr`, `spo2`, `nibp`, ...). The sentinel
//! values of a sensor that is off (`null`, `--`, -1, 65535) are not treated as measurements.

mod measurement;
mod names;
mod readings;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use chrono::DateTime;
use schema_budget::{Budget, OverBudget};
use schema_conversion::{
    ConversionContext, Draft, DraftName, Part, Refusal, SkippedItem, identifier, link,
};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use self::readings::{Header, Readings};
use crate::json::Values;
use crate::limits::{BATCH_OBSERVATIONS_MAX, MEASUREMENT_MEMORY_BYTES, PART_DRAFTS_MAX};
use crate::person::user_system;
use crate::skipped::{Problem, SkippedItems};
use crate::text::decoded;

/// A message, or a batch of its readings that are stored together.
#[derive(Debug, Clone)]
pub struct DeviceMessage {
    /// The sending device.
    pub device: String,
    /// The device's sequence number for the message.
    pub sequence: Option<u64>,
    /// The time of the latest reading, by the device's clock. `None` if there is no timestamp.
    pub device_time: Option<Timestamp>,
    /// The device's battery charge.
    pub battery_percent: Option<u8>,
    /// Observations without id, subject and device.
    pub observations: Vec<Phi<Value>>,
    /// The contents of the message that could not be read.
    pub left: Vec<SkippedItem>,
    /// The patient that the device names, by record number or id.
    pub patient: Option<Phi<String>>,
    /// The position of this batch among those of its message, from 0.
    pub part: usize,
    /// Whether the message has a later reading from the same device. If so, this batch was
    /// buffered, and its time cannot be used to estimate the device's clock offset.
    pub is_buffered: bool,
}

impl DeviceMessage {
    /// Returns the first item that could not be read, ignoring sensors that were off.
    #[must_use]
    pub fn first_unread(&self) -> Option<&SkippedItem> {
        self.left.iter().find(|left| left.reason != measurement::SENSOR_OFF)
    }

    /// Whether the next reading can be stored together with these.
    fn accepts(&self, next: &Self) -> bool {
        (&self.device, self.sequence, &self.patient) == (&next.device, next.sequence, &next.patient)
            && self.device_time.is_some() == next.device_time.is_some()
            && self.observations.len() + next.observations.len() <= BATCH_OBSERVATIONS_MAX
    }
}

/// Reads a message that is a single batch; see [`batches`].
///
/// # Errors
/// Fails if nothing in the message is usable, or if it has several batches.
pub fn message(payload: &[u8], device: Option<&str>) -> Result<DeviceMessage, Refusal> {
    let only = <[DeviceMessage; 1]>::try_from(batches(payload, device)?);
    let several = |_| Refusal::new(ErrorCode::FileKind, "", "the message has several batches");
    only.map(|[only]| only).map_err(several)
}

/// Reads all readings of a message as one or more batches. `device` is the device named by the MQTT
/// topic, and is used if the message names none.
///
/// # Errors
/// Fails if nothing in the message is usable.
pub fn batches(payload: &[u8], device: Option<&str>) -> Result<Vec<DeviceMessage>, Refusal> {
    of_text(&decoded(payload), device).map_err(|problem| {
        let Problem { code, place, reason } = problem;
        Refusal { place, code, reason }
    })
}

fn of_text(text: &str, device: Option<&str>) -> Result<Vec<DeviceMessage>, Problem> {
    let outer = Header { device: device.map(str::to_owned), ..Header::default() };
    let mut readings = Readings::default();
    let (mut budget, mut charged) = (Budget::for_input(text.len()), 0);
    for (_, value, _) in Values::new(text) {
        match value {
            Ok(value) => readings.add_message(&value, &outer),
            Err(problem) => readings.problems.push(problem),
        }
        let values = readings.found[charged..].iter().map(|(_, values)| values.len());
        let cost = values.sum::<usize>().max(1) * MEASUREMENT_MEMORY_BYTES;
        charged = readings.found.len();
        if budget.charge(cost).is_err() {
            let (code, reason) = (ErrorCode::FileTooLarge, OverBudget::REASON.to_owned());
            return Err(Problem { code, place: String::new(), reason });
        }
    }
    let Readings { found, mut problems } = readings;
    let mut batches: Vec<DeviceMessage> = Vec::new();
    for (header, values) in found {
        let Some(device) = header.device else {
            problems.push(Problem::missing("device", "no device is named"));
            continue;
        };
        let at = header.time.and_then(|time| DateTime::from_timestamp_micros(time.unix_micros()));
        let at = at.map(|at| crate::observation::instant(at.fixed_offset()));
        let found = measurement::observations(&values, at.as_deref());
        problems.extend(found.problems);
        let next = DeviceMessage {
            device,
            sequence: header.sequence,
            device_time: header.time,
            battery_percent: header.battery_percent,
            observations: found.observations.into_iter().map(Phi::new).collect(),
            left: Vec::new(),
            patient: header.patient.map(Phi::new),
            part: batches.len(),
            is_buffered: false,
        };
        match batches.last_mut() {
            _ if next.observations.is_empty() => {}
            Some(last) if last.accepts(&next) => {
                last.device_time = last.device_time.max(next.device_time);
                last.battery_percent = next.battery_percent.or(last.battery_percent);
                last.observations.extend(next.observations);
            }
            Some(_) | None => batches.push(next),
        }
    }
    mark_buffered(&mut batches);
    let Some(first) = batches.first_mut() else {
        let nothing = || Problem::missing("", "the message has no measurement");
        return Err(problems.into_iter().next().unwrap_or_else(nothing));
    };
    first.left = problems.into_iter().map(|problem| problem.within("")).collect();
    Ok(batches)
}

fn mark_buffered(batches: &mut [DeviceMessage]) {
    let mut latest = BTreeMap::<String, Option<Timestamp>>::new();
    for batch in batches.iter() {
        let time = latest.entry(batch.device.clone()).or_default();
        *time = batch.device_time.max(*time);
    }
    for batch in batches.iter_mut().filter(|batch| batch.device_time.is_some()) {
        batch.is_buffered = latest.get(&batch.device).is_some_and(|at| *at > batch.device_time);
    }
}

/// A message read from a file.
#[derive(Debug, Clone)]
pub struct RecordedMessage {
    /// The position in the file.
    pub place: String,
    /// The raw bytes of the message. Only the first batch of a message has them.
    pub text: Phi<Vec<u8>>,
    /// The parsed message, or the reason why it is unusable.
    pub message: Result<DeviceMessage, SkippedItem>,
}

/// Encodes an MQTT message for storage in a file, wrapped in a JSON object with its topic and the
/// device that the topic names.
#[must_use]
pub fn record(topic: &str, device: Option<&str>, payload: &[u8]) -> Vec<u8> {
    let text = decoded(payload);
    let payload = serde_json::from_str(&text).unwrap_or_else(|_| Value::from(text.as_ref()));
    let recorded = json!({ "topic": topic, "device": device, "payload": payload });
    schema_conversion::strip_empty_json(recorded).to_string().into_bytes()
}

/// Like `record`, but keeps the payload verbatim, so that its readings get the same ids as when the
/// message was received.
#[must_use]
pub fn record_verbatim(topic: &str, device: Option<&str>, payload: &[u8]) -> Vec<u8> {
    let recorded = json!({ "topic": topic, "device": device, "text": decoded(payload) });
    schema_conversion::strip_empty_json(recorded).to_string().into_bytes()
}

/// Extracts a message from a file, where it is either bare or wrapped with its topic by `record`.
/// Returns the text that identifies the message, the text to parse if that differs, and the device
/// from its topic.
fn unwrap_recorded<'a>(value: &'a Value, text: &str) -> (String, Option<String>, Option<&'a str>) {
    let is_recorded = value.get("topic").is_some();
    let device = value.get("device").and_then(Value::as_str);
    match (value.get("payload"), value.get("text").and_then(Value::as_str)) {
        (Some(payload), _) if is_recorded => {
            (payload.to_string(), payload.as_str().map(str::to_owned), device)
        }
        (Some(payload), _) => (payload.to_string(), Some(text.to_owned()), None),
        (None, Some(verbatim)) if is_recorded => (verbatim.to_owned(), None, device),
        (None, _) => (text.to_owned(), None, None),
    }
}

/// Returns the batches of all messages in a file, with their positions. Exact duplicates are
/// skipped.
#[must_use]
pub fn messages(bytes: &[u8]) -> Vec<RecordedMessage> {
    MessageFile::new(bytes).messages().collect()
}

/// A file of messages that are parsed one at a time.
pub struct MessageFile<'a>(Cow<'a, str>);

impl<'a> MessageFile<'a> {
    /// Decodes the text of the file.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self(decoded(bytes))
    }

    /// Iterates lazily over the same items as [`messages`].
    pub fn messages(&self) -> Box<dyn Iterator<Item = RecordedMessage> + Send + '_> {
        let mut seen = BTreeSet::new();
        Box::new(Values::new(&self.0).flat_map(move |(place, value, text)| {
            let (own, content, device) = match &value {
                Ok(value) => unwrap_recorded(value, text),
                Err(_) => (text.to_owned(), None, None),
            };
            // The same payload under the topics of two devices is two messages.
            if !seen.insert((device.map(str::to_owned), content.clone(), own.clone())) {
                return Vec::new();
            }
            let read = of_text(content.as_deref().unwrap_or(&own), device);
            let batches = match value.and(read) {
                Ok(batches) => batches.into_iter().map(Ok).collect(),
                Err(problem) => vec![Err(problem.within(&place))],
            };
            let mut own = own.into_bytes();
            let recorded = |message| {
                let text = Phi::new(std::mem::take(&mut own));
                RecordedMessage { place: place.clone(), text, message }
            };
            batches.into_iter().map(recorded).collect()
        }))
    }
}

/// Converts the messages in a file to `Part`s (groups of resources that are stored together), one
/// or more per device.
pub(crate) fn read(bytes: &[u8], reading: &ConversionContext<'_>) -> Result<Vec<Part>, Refusal> {
    let mut by_device = BTreeMap::<String, Vec<Draft>>::new();
    let mut left = SkippedItems::default();
    for RecordedMessage { place, message, .. } in messages(bytes) {
        let message = match message {
            Ok(message) => message,
            Err(one) => {
                left.push(one);
                continue;
            }
        };
        for mut one in message.left {
            one.place = format!("{place}.{}", one.place);
            left.push(one);
        }
        let device = message.device;
        let reference = json!({ "reference": link("Device", &DraftName::Sender(device.clone())) });
        let number = message.sequence.map(|number| number.to_string()).unwrap_or_default();
        let at = message.device_time.map(Timestamp::unix_micros).unwrap_or_default();
        for (index, observation) in message.observations.into_iter().enumerate() {
            let mut observation = observation.into_exposed();
            observation["device"] = reference.clone();
            let name = DraftName::Sender(format!("{device}|{number}|{at}|{index}"));
            let drafts = by_device.entry(device.clone()).or_default();
            drafts.push(Draft::new(name, place.clone(), observation));
        }
    }
    let mut left = left.finish();
    let mut parts = Vec::new();
    for (device, drafts) in by_device {
        let resource = json!({
            "resourceType": "Device",
            "identifier": [identifier(&user_system(reading.source), &device)],
        });
        let name = DraftName::Sender(device.clone());
        let device = Draft::new(name, "device", resource);
        for some in drafts.chunks(PART_DRAFTS_MAX) {
            let mut all = vec![device.clone()];
            all.extend_from_slice(some);
            let place = format!("part {}", parts.len() + 1);
            let left = std::mem::take(&mut left);
            parts.push(Part { place, drafts: all, left, ..Part::default() });
        }
    }
    if parts.is_empty() {
        let nothing = SkippedItem::new(ErrorCode::FileMissing, "", "there is no message");
        let SkippedItem { place, code, reason } = left.into_iter().next().unwrap_or(nothing);
        return Err(Refusal { place, code, reason });
    }
    Ok(parts)
}
