//! Manual entry of vital signs. The form on the patient page is submitted as one FHIR transaction.

use chrono::DateTime;
use schema_api::Time;
use serde_json::{Number, Value, json};

use crate::api::{Api, ApiFailure};
use crate::form::Form;
use crate::shell::Shell;

/// A vital sign that can be recorded.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordableSign {
    /// The NEWS2 parameter, which is also the name of the form field.
    pub(crate) parameter: &'static str,
    pub(crate) name: &'static str,
    /// LOINC code.
    code: &'static str,
    /// The UCUM unit, or empty for a coded value.
    pub(crate) unit: &'static str,
    /// The allowed coded values, or empty for a numeric value.
    pub(crate) levels: &'static [&'static str],
}

const fn number(
    parameter: &'static str,
    name: &'static str,
    code: &'static str,
    unit: &'static str,
) -> RecordableSign {
    RecordableSign { parameter, name, code, unit, levels: &[] }
}

pub(crate) const SIGNS: [RecordableSign; 7] = [
    number("respiratory-rate", "Respiratory rate", "9279-1", "/min"),
    number("oxygen-saturation", "Oxygen saturation", "2708-6", "%"),
    number("supplemental-oxygen", "Oxygen flow (0 for room air)", "3151-8", "L/min"),
    number("systolic-pressure", "Systolic blood pressure", "8480-6", "mm[Hg]"),
    number("heart-rate", "Pulse", "8867-4", "/min"),
    RecordableSign {
        parameter: "consciousness",
        name: "Consciousness",
        code: "67775-7",
        unit: "",
        levels: &[
            "Alert",
            "New confusion",
            "Responds to voice",
            "Responds to pain",
            "Unresponsive",
        ],
    },
    number("temperature", "Temperature", "8310-5", "Cel"),
];

/// Records all values of the form atomically.
pub(crate) async fn record(form: &Form, api: &Api, shell: &Shell) -> Result<String, ApiFailure> {
    let at = DateTime::from_timestamp_micros((shell.settings.now)()).unwrap_or_default();
    let now = &Time(at.format("%Y-%m-%dT%H:%M:%SZ").to_string());
    let patient = form.field("patient");
    let mut entries = Vec::new();
    for sign in &SIGNS {
        let input = form.field(sign.parameter).trim();
        if !input.is_empty() {
            entries.push(entry(sign, input, patient, now)?);
        }
    }
    let count = entries.len();
    if count == 0 {
        return Err(ApiFailure::new(400, "Enter at least one value"));
    }
    let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
    let _stored: Value = api.post("/fhir", &bundle).await?;
    Ok(format!("{} recorded", crate::words::count(count, "value", "values")))
}

fn entry(
    sign: &RecordableSign,
    input: &str,
    patient: &str,
    now: &Time,
) -> Result<Value, ApiFailure> {
    let mut observation = json!({
        "resourceType": "Observation",
        "status": "final",
        "category": [{ "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/observation-category",
            "code": "vital-signs",
        }] }],
        "code": { "coding": [{ "system": "http://loinc.org", "code": sign.code }] },
        "subject": { "reference": format!("Patient/{patient}") },
        "effectiveDateTime": now,
    });
    let wrong = || ApiFailure::new(400, format!("{} has an invalid value", sign.name));
    let (name, value) = if sign.levels.is_empty() {
        let number: Number = input.replace(',', ".").parse().map_err(|_| wrong())?;
        let system = "http://unitsofmeasure.org";
        let quantity = json!({
            "value": number, "unit": sign.unit, "system": system, "code": sign.unit,
        });
        ("valueQuantity", quantity)
    } else {
        let level = sign.levels.iter().find(|level| **level == input).ok_or_else(wrong)?;
        ("valueString", json!(level))
    };
    if let Some(members) = observation.as_object_mut() {
        members.insert(name.to_owned(), value);
    }
    Ok(json!({
        "resource": observation,
        "request": { "method": "POST", "url": "Observation" },
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_becomes_an_observation_or_is_rejected() {
        let now = Time("2026-12-22T14:32:08Z".to_owned());
        let of = |place: usize, input| entry(&SIGNS[place], input, "p1", &now);
        let temperature = of(6, "38,4").unwrap();
        assert_eq!(temperature["resource"]["valueQuantity"]["value"].to_string(), "38.4");
        assert_eq!(of(5, "Alert").unwrap()["resource"]["valueString"], "Alert");
        for (place, input) in [(0, "many"), (5, "asleep"), (4, "-")] {
            assert!(of(place, input).is_err(), "{input}");
        }
    }
}
