//! Observation builders shared by all formats in this crate.

use chrono::{DateTime, FixedOffset, SecondsFormat};
use schema_conversion::{coding, strip_empty_json};
use schema_types::Decimal;
use serde_json::{Value, json};

/// The system and code of the tag for patient-generated measurements. They are taken unsupervised,
/// so they are displayed but not used for ward scores or alerts.
pub const MEASURED_BY_PATIENT: (&str, &str) = ("urn:medulla:measured-by", "patient");

pub(crate) const LOINC: &str = "http://loinc.org";
const CATEGORIES: &str = "http://terminology.hl7.org/CodeSystem/observation-category";
const STATISTICS: &str = "http://terminology.hl7.org/CodeSystem/observation-statistics";

/// The effective time of a measurement.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum When {
    /// The time is not specified.
    Unknown,
    /// An instant or a date, in FHIR format.
    At(String),
    /// A period, with its start and end.
    During(DateTime<FixedOffset>, DateTime<FixedOffset>),
}

/// The subject, device and method of a measurement.
#[derive(Debug, Clone, Default)]
pub(crate) struct MeasurementContext {
    /// The patient.
    pub(crate) subject: String,
    pub(crate) device: Option<String>,
    /// A text description of the method, if the value did not come from a sensor.
    pub(crate) method: &'static str,
}

pub(crate) fn instant(at: DateTime<FixedOffset>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// Builds an Observation. `more` supplies its value and any additional members.
pub(crate) fn observation(
    code: Value,
    category: &str,
    when: &When,
    about: &MeasurementContext,
    more: Value,
) -> Value {
    let (at, period) = match when {
        When::Unknown => (None, None),
        When::At(at) => (Some(at.clone()), None),
        When::During(start, end) if start == end => (Some(instant(*start)), None),
        When::During(start, end) => {
            (None, Some(json!({ "start": instant(*start), "end": instant(*end) })))
        }
    };
    let mut resource = json!({
        "resourceType": "Observation",
        "meta": { "tag": [{ "system": MEASURED_BY_PATIENT.0, "code": MEASURED_BY_PATIENT.1 }] },
        "status": "final",
        "category": [{ "coding": [coding(CATEGORIES, category, "")] }],
        "code": code,
        "subject": { "reference": about.subject },
        "effectiveDateTime": at,
        "effectivePeriod": period,
        "performer": [{ "reference": about.subject }],
        "device": about.device.as_ref().map(|device| json!({ "reference": device })),
        "method": { "text": about.method },
    });
    if let (Value::Object(resource), Value::Object(more)) = (&mut resource, more) {
        resource.extend(more);
    }
    strip_empty_json(resource)
}

/// Builds a `Quantity`, preserving the number's digits. It has no code if the unit is not UCUM.
pub(crate) fn quantity(value: Decimal, unit: &str) -> Value {
    // The text form of a decimal is a valid JSON number.
    let value: Option<serde_json::Number> = serde_json::from_str(&value.to_string()).ok();
    match unit.strip_prefix('=') {
        Some(words) => json!({ "value": value, "unit": words }),
        None => json!({
            "value": value,
            "unit": unit,
            "system": "http://unitsofmeasure.org",
            "code": unit,
        }),
    }
}

/// The code of a statistic, such as `average`.
pub(crate) fn statistic(code: &str) -> Value {
    json!({ "coding": [coding(STATISTICS, code, "")] })
}
