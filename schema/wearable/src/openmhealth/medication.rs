//! Prescriptions, dispenses and doses taken, as reported by apps.

use schema_conversion::{ConversionContext, coding, strip_empty_json, text_concept};
use serde_json::{Value, json};

use super::schema::TimeRule;
use super::{Members, time};
use crate::observation::{MeasurementContext, When, instant};
use crate::skipped::Problem;

const RXNORM: &str = "http://www.nlm.nih.gov/research/umls/rxnorm";
const NDC: &str = "http://hl7.org/fhir/sid/ndc";

/// Converts a body with a medication schema to a resource. Returns `None` for other schemas.
pub(super) fn resource(
    schema: &str,
    body: &Members,
    reading: &ConversionContext<'_>,
) -> Result<Option<Value>, Problem> {
    let resource = match schema {
        "medication-prescription" => prescription(body)?,
        "pharmacy-medication-dispensing" => dispensing(body, reading)?,
        "single-medication-dose-taken" => statement(body, "completed", reading)?,
        "reason-single-medication-dose-not-taken" => statement(body, "not-taken", reading)?,
        _ => return Ok(None),
    };
    Ok(Some(strip_empty_json(resource)))
}

/// Sets the resource's subject.
pub(super) fn set_subject(resource: &mut Value, about: &MeasurementContext) {
    resource["subject"] = json!({ "reference": about.subject });
}

fn text<'a>(members: &'a Value, name: &str) -> &'a str {
    members.get(name).and_then(Value::as_str).unwrap_or_default().trim()
}

fn concept(body: &Members) -> Result<Value, Problem> {
    let medicine = body.get("medication").filter(|medicine| medicine.is_object());
    let medicine = medicine.ok_or_else(|| Problem::missing("medication", "is missing"))?;
    let names = [text(medicine, "trade_name"), text(medicine, "generic_name")];
    let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
    let strengths = medicine.get("strength").and_then(Value::as_array).into_iter().flatten();
    let strengths = strengths.map(|one| {
        let amount = one.get("value").map(ToString::to_string).unwrap_or_default();
        format!("{} {amount} {}", text(one, "ingredient_name"), text(one, "unit")).trim().to_owned()
    });
    let strengths = strengths.collect::<Vec<_>>().join(" / ");
    let code = medicine.get("rxnorm_code").map(|code| code.to_string().replace('"', ""));
    let code = code.map(|code| json!([coding(RXNORM, &code, "")]));
    Ok(json!({ "coding": code, "text": format!("{name} {strengths}").trim() }))
}

fn prescription(body: &Members) -> Result<Value, Problem> {
    let medicine = concept(body)?;
    let schedule = body.get("schedule").and_then(Value::as_array).filter(|list| !list.is_empty());
    let schedule = schedule.ok_or_else(|| Problem::missing("schedule", "is missing"))?;
    let route = body.get("route").and_then(Value::as_str).map(text_concept);
    let mut dosages = Vec::new();
    for (index, one) in schedule.iter().enumerate() {
        for name in ["dose_duration", "medication_dose"] {
            if one.get(name).is_none() {
                let place = format!("schedule[{index}].{name}");
                return Err(Problem::missing(place, "is missing"));
            }
        }
        dosages.push(dosage(one, index + 1, route.as_ref()));
    }
    let note = body.get("description").map(|description| json!([{ "text": description }]));
    Ok(json!({
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "reportedBoolean": true,
        "medicationCodeableConcept": medicine,
        "note": note,
        "dosageInstruction": dosages,
    }))
}

/// Converts a step of a schedule to a `Dosage`. Details that `Timing` cannot express remain only in
/// the prescription's text.
fn dosage(step: &Value, sequence: usize, route: Option<&Value>) -> Value {
    let dose = step.get("medication_dose").unwrap_or(&Value::Null);
    let range = dose.get("dose_range").map(|range| {
        let unit = text(range, "unit");
        let end = |name| range.get(name).map(|value| json!({ "value": value, "unit": unit }));
        json!({ "low": end("low_value"), "high": end("high_value") })
    });
    let recurrence = step.get("dose_recurrence").unwrap_or(&Value::Null);
    let frequency = recurrence.get("frequency").unwrap_or(recurrence);
    let window = frequency.get("time_window").unwrap_or(&Value::Null);
    let unit = match text(window, "unit") {
        "sec" => "s",
        "Mo" => "mo",
        "yr" => "a",
        unit @ ("min" | "h" | "d" | "wk") => unit,
        _ => "",
    };
    let period = window.get("value").or_else(|| window.get("low_value"));
    let days = recurrence.get("timing").and_then(Value::as_array).into_iter().flatten();
    let days = days.map(|day| text(day, "day_of_week").to_ascii_lowercase());
    let mut days: Vec<String> = days.filter_map(|day| day.get(..3).map(str::to_owned)).collect();
    days.dedup();
    let is_rhythm = !unit.is_empty() && period.is_some();
    let repeat = json!({
        "frequency": frequency.get("number_of_times").filter(|_| is_rhythm),
        "period": period.filter(|_| is_rhythm),
        "periodMax": window.get("high_value").filter(|_| is_rhythm),
        "periodUnit": Some(unit).filter(|_| is_rhythm),
        "dayOfWeek": days,
    });
    let trigger = recurrence.get("dose_prn_trigger").and_then(Value::as_str).map(text_concept);
    json!({
        "sequence": sequence,
        "timing": { "repeat": repeat },
        "asNeededCodeableConcept": trigger,
        "route": route,
        "doseAndRate": [{ "doseQuantity": dose.get("dose").map(amount), "doseRange": range }],
    })
}

/// Builds a quantity with the schema's unit as text, because tablets and puffs have no code.
fn amount(value: &Value) -> Value {
    json!({ "value": value.get("value"), "unit": value.get("unit") })
}

fn dispensing(body: &Members, reading: &ConversionContext<'_>) -> Result<Value, Problem> {
    let of = body.get("medication_prescription").and_then(Value::as_object);
    let of = of.ok_or_else(|| Problem::missing("medication_prescription", "is missing"))?;
    let mut medicine = concept(of)?;
    if let Some(code) = body.get("medication_dispensed").and_then(Value::as_str) {
        let ndc = coding(NDC, code, "");
        match medicine.get_mut("coding") {
            Some(Value::Array(codes)) => codes.push(ndc),
            _ => medicine["coding"] = json!([ndc]),
        }
    }
    let mut framed = Members::new();
    if let Some(frame) = body.get("time_frame_medication_dispensed") {
        framed.insert("effective_time_frame".to_owned(), frame.clone());
    }
    let (when, _) = time::when(&framed, TimeRule::default(), reading)?;
    let at = match when {
        When::During(start, _) => Some(instant(start)),
        When::At(at) => Some(at),
        When::Unknown => None,
    };
    Ok(json!({
        "resourceType": "MedicationDispense",
        "status": "completed",
        "medicationCodeableConcept": medicine,
        "quantity": body.get("amount_dispensed").map(amount),
        "whenHandedOver": at,
    }))
}

fn statement(
    body: &Members,
    status: &str,
    reading: &ConversionContext<'_>,
) -> Result<Value, Problem> {
    let rule = TimeRule { is_required: true, ..TimeRule::default() };
    let (when, _) = time::when(body, rule, reading)?;
    let (at, period) = match when {
        When::During(start, end) if start == end => (Some(instant(start)), None),
        When::During(start, end) => {
            (None, Some(json!({ "start": instant(start), "end": instant(end) })))
        }
        When::At(at) => (Some(at), None),
        When::Unknown => (None, None),
    };
    let reasons = ["reason_for_missing_dose", "reason_dose_taken_not_as_prescribed"];
    let reason = reasons.iter().find_map(|name| body.get(*name)?.as_str());
    let dose =
        body.get("dose").map(|dose| json!([{ "doseAndRate": [{ "doseQuantity": amount(dose) }] }]));
    Ok(json!({
        "resourceType": "MedicationStatement",
        "status": status,
        "statusReason": reason.map(|reason| json!([text_concept(reason)])),
        "medicationCodeableConcept": concept(body)?,
        "effectiveDateTime": at,
        "effectivePeriod": period,
        "dosage": dose,
    }))
}
