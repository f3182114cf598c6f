//! Splits a message into readings: the measurements of one device at one time. A message may be one
//! reading, or contain lists of them, which inherit its device, time and patient.

use chrono::DateTime;
use schema_types::Decimal;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::{Map, Value};

use super::{measurement, names};
use crate::limits::{MEASUREMENTS_MAX, NAME_BYTES_MAX, READING_DEPTH_MAX};
use crate::skipped::Problem;

/// The members that describe a reading.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) device: Option<String>,
    pub(super) sequence: Option<u64>,
    pub(super) time: Option<Timestamp>,
    pub(super) battery_percent: Option<u8>,
    pub(super) patient: Option<String>,
}

/// The readings of a message in order, and the parts that could not be read.
#[derive(Default)]
pub(super) struct Readings {
    pub(super) found: Vec<(Header, Map<String, Value>)>,
    pub(super) problems: Vec<Problem>,
}

impl Header {
    fn has_long_name(&self) -> bool {
        self.device.iter().chain(&self.patient).any(|name| name.len() > NAME_BYTES_MAX)
    }

    /// Returns the header of an object, inheriting from `self` the values that it does not specify.
    /// The `id` of a nested object identifies that object, not the device.
    fn within(&self, members: &Map<String, Value>, depth: usize) -> Result<Self, Problem> {
        let devices = names::DEVICES.iter().copied().filter(|name| depth == 0 || *name != "id");
        let text = |names: &[&str]| {
            let value = names::first(members, names).filter(|value| !value.is_null());
            value.map(plain_text).filter(|text| !text.is_empty())
        };
        let sequence = names::first(members, &names::SEQUENCES)
            .and_then(|number| number.as_u64().or_else(|| number.as_str()?.trim().parse().ok()));
        let time = names::time(members).filter(|time| !time.is_null());
        let time = time.map(|time| {
            timestamp(time).ok_or_else(|| Problem::value("time", "is not a valid time"))
        });
        let battery = names::first(members, &names::BATTERIES).and_then(Value::as_f64);
        let battery = battery.filter(|percent| (0.0..=100.0).contains(percent));
        let battery = battery.and_then(|percent| format!("{percent:.0}").parse().ok());
        Ok(Self {
            device: text(&devices.collect::<Vec<_>>()).or_else(|| self.device.clone()),
            sequence: sequence.or(self.sequence),
            time: time.transpose()?.or(self.time),
            battery_percent: battery.or(self.battery_percent),
            patient: named_patient(members).or_else(|| self.patient.clone()),
        })
    }
}

impl Readings {
    /// Adds the readings of a message. `outer` has the device that its topic names.
    pub(super) fn add_message(&mut self, value: &Value, outer: &Header) {
        match value {
            Value::Array(list) => list.iter().for_each(|one| self.add(one, outer, None, 0)),
            Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::String(_)
            | Value::Object(_) => {
                self.add(value, outer, None, 0);
            }
        }
    }

    /// Adds an object that is the value of the member `name`, or an item of an array in that
    /// member.
    fn add(&mut self, value: &Value, outer: &Header, name: Option<&str>, depth: usize) {
        let Some(members) = value.as_object().filter(|_| depth <= READING_DEPTH_MAX) else {
            let place = name.unwrap_or_default();
            return self.problems.push(Problem::kind(place, "is not a device message"));
        };
        let envelope = names::first(members, &names::ENVELOPES).and_then(Value::as_object);
        let outer = envelope.map_or_else(|| Ok(outer.clone()), |one| outer.within(one, depth + 1));
        let header = match outer.and_then(|outer| outer.within(members, depth)) {
            Ok(header) if header.has_long_name() => {
                let reason =
                    format!("a device or patient name must not exceed {NAME_BYTES_MAX} bytes");
                return self.problems.push(Problem::value("", reason));
            }
            Ok(header) => header,
            Err(problem) => return self.problems.push(problem),
        };
        let kind = names::first(members, &names::KINDS).map(plain_text);
        let kind = kind.or_else(|| name.map(str::to_owned));
        let has_more = members.keys().any(|name| measurement::is_measurement_name(name));
        let result = names::first(members, &names::RESULTS).filter(|_| !has_more);
        if let (Some(kind), Some(result)) = (kind, result) {
            return self.add_value(&header, kind, result, depth == 0);
        }
        let container = names::first(members, &names::VALUES)
            .filter(|values| values.is_object() || values.is_array());
        let mut is_first = true;
        for (name, value) in members.iter().filter(|(name, _)| !names::describes_message(name)) {
            let is_container = container.is_some_and(|values| std::ptr::eq(values, value));
            let is_timed = |one: &Map<String, Value>| names::time(one).is_some();
            match value {
                Value::Array(list) if is_container || list.iter().any(Value::is_object) => {
                    list.iter().for_each(|one| self.add(one, &header, Some(name), depth + 1));
                }
                Value::Object(inner) if is_container || is_timed(inner) => {
                    self.add(value, &header, Some(name), depth + 1);
                }
                // If the measurements are in a nested object or array, the other members are
                // metadata, unless they are arrays or have the name of a measurement.
                _ if container.is_some()
                    && !measurement::is_measurement_name(name)
                    && !value.is_array() => {}
                Value::Null
                | Value::Bool(_)
                | Value::Number(_)
                | Value::String(_)
                | Value::Array(_)
                | Value::Object(_) => {
                    self.add_value(&header, name.clone(), value, std::mem::take(&mut is_first));
                }
            }
        }
    }

    /// Adds a measurement to the latest reading, or starts a new reading, for example if the name
    /// occurs again.
    fn add_value(&mut self, header: &Header, name: String, value: &Value, is_first: bool) {
        match self.found.last_mut() {
            Some((last, values)) if !is_first && last == header && !values.contains_key(&name) => {
                if values.len() < MEASUREMENTS_MAX {
                    values.insert(name, value.clone());
                } else {
                    let reason = format!("has more than {MEASUREMENTS_MAX} measurements");
                    let code = ErrorCode::FileTooLarge;
                    self.problems.push(Problem { code, place: String::new(), reason });
                }
            }
            Some(_) | None => {
                self.found.push((header.clone(), Map::from_iter([(name, value.clone())])));
            }
        }
    }
}

/// Returns the patient that an object names, either by a number or by an object such as a FHIR
/// Reference. An unrecognised format is returned unchanged, so that it matches no patient.
fn named_patient(members: &Map<String, Value>) -> Option<String> {
    let mut value = names::first(members, &names::PATIENTS)?;
    while let Some(inner) = value.as_object() {
        let parts = ["mrn", "id", "patientid", "reference", "identifier", "value"];
        let Some(part) = names::first(inner, &parts) else { break };
        value = part;
    }
    let name = Some(value).filter(|value| !value.is_null()).map(plain_text)?;
    let name = name.strip_prefix("Patient/").unwrap_or(&name);
    (!name.is_empty()).then(|| name.to_owned())
}

fn plain_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned())
}

/// Parses a time with a zone, or a Unix timestamp whose unit (seconds, milliseconds, microseconds
/// or nanoseconds) is inferred from its magnitude.
fn timestamp(time: &Value) -> Option<Timestamp> {
    let text = plain_text(time);
    if let Ok(at) = DateTime::parse_from_rfc3339(&text) {
        return Some(Timestamp::from_unix_micros(at.timestamp_micros()));
    }
    let number: Decimal = text.parse().or_else(|_| Decimal::from_scientific(&text)).ok()?;
    let micros = match number {
        number if number < Decimal::from(100_000_000) => return None,
        number if number < Decimal::from(100_000_000_000_i64) => Decimal::from(1_000_000),
        number if number < Decimal::from(100_000_000_000_000_i64) => Decimal::from(1_000),
        number if number < Decimal::from(100_000_000_000_000_000_i64) => Decimal::ONE,
        _ => Decimal::new(1, 3),
    };
    let micros = number.checked_mul(micros)?.round();
    Some(Timestamp::from_unix_micros(i64::try_from(micros).ok()?))
}
