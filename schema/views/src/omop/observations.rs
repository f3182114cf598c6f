//! Maps FHIR Observations to the OMOP `measurement` or `observation` table.

use serde_json::Value;

use super::concepts::fixed_concept;
use super::events::{Event, start};
use super::fhir::{Code, has_code, items, text};
use super::mapper::{Mapped, MappingInput};
use super::row::Reason;

const MEASURED: [&str; 3] = ["laboratory", "vital-signs", "vital-sign"];
const OBSERVED: [&str; 7] =
    ["social-history", "survey", "imaging", "exam", "therapy", "activity", "procedure"];

pub(super) fn observation(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let table = table_of(resource);
    if !matches!(text(resource, "status"), Some("final" | "amended" | "corrected")) {
        return out.record_skipped(table, Reason::NotDone);
    }
    let code = Code::of(&resource["code"], work.context);
    let mut event = Event::new(work, table, code, fixed_concept("type", "ehr"));
    let times = ["effectiveDateTime", "effectivePeriod", "effectiveInstant", "issued"];
    event.start = start(work, resource, &times);
    event.provider(work, items(&resource["performer"]));
    let components = resource["component"].as_array().map_or(&[][..], Vec::as_slice);
    // A blood pressure becomes two measurements; the enclosing panel gets no row.
    for (place, component) in components.iter().enumerate() {
        let code = Code::of(&component["code"], work.context);
        let part = event.part(&format!("component-{place}"), code);
        write(work, part, component, out);
    }
    if components.is_empty() || value_of(resource).is_some() {
        write(work, event, resource, out);
    }
}

fn write(work: &MappingInput<'_>, mut event: Event, holder: &Value, out: &mut Mapped) {
    match value_of(holder) {
        Some((kind, value)) => set_value(work, &mut event, kind, value),
        None if holder["dataAbsentReason"].is_object() => {
            return out.record_skipped(event.table, Reason::NoValue);
        }
        None => {}
    }
    let range = &holder["referenceRange"][0];
    event.set("range_low", range["low"]["value"].clone());
    event.set("range_high", range["high"]["value"].clone());
    let interpretation = &holder["interpretation"][0];
    if interpretation.is_object() {
        let code = Code::of(interpretation, work.context);
        event.set("qualifier_concept_id", code.concept_id());
        event.set("qualifier_source_value", code.source_value);
    }
    event.write(work, out);
}

/// Chooses the table by category or, if no category decides, by the type of the value.
fn table_of(resource: &Value) -> &'static str {
    let is_among = |codes: &[&str]| items(&resource["category"]).any(|one| has_code(one, codes));
    let has_number = || {
        value_of(resource).is_some_and(|(kind, _)| matches!(kind, "Quantity" | "Integer" | "Ratio"))
    };
    if is_among(&MEASURED) || !is_among(&OBSERVED) && has_number() {
        "measurement"
    } else {
        "observation"
    }
}

/// Returns the `value[x]` element with its type name, such as `Quantity`.
fn value_of(holder: &Value) -> Option<(&str, &Value)> {
    let mut members = holder.as_object()?.iter();
    members.find_map(|(name, value)| Some((name.strip_prefix("value")?, value)))
}

fn set_value(work: &MappingInput<'_>, event: &mut Event, kind: &str, value: &Value) {
    let words = match kind {
        "Quantity" => {
            set_quantity(work, event, value);
            return;
        }
        "CodeableConcept" => {
            let code = Code::of(value, work.context);
            event.set("value_as_concept_id", code.concept_id());
            let display = text(&value["coding"][0], "display").or_else(|| text(value, "text"));
            event.set("value_as_string", display.or(code.source_value.as_deref()));
            event.set("value_source_value", code.source_value);
            return;
        }
        "Integer" => {
            event.set("value_as_number", value.clone());
            value.to_string()
        }
        "Ratio" => {
            let part = |name: &str| value[name]["value"].to_string();
            format!("{}:{}", part("numerator"), part("denominator"))
        }
        "Range" => {
            let part = |name: &str| quantity(&value[name]);
            format!("{} to {}", part("low"), part("high"))
        }
        "Period" => {
            let part = |name: &str| text(value, name).unwrap_or_default();
            format!("{} to {}", part("start"), part("end"))
        }
        // A waveform does not fit in a row, so the row only records that it was captured.
        "SampledData" => return,
        _ => value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned()),
    };
    event.set("value_as_string", words.clone()).set("value_source_value", words);
}

fn set_quantity(work: &MappingInput<'_>, event: &mut Event, value: &Value) {
    event.set("value_as_number", value["value"].clone());
    event.set("value_source_value", quantity(value));
    if let Some(comparator) = text(value, "comparator") {
        event.set("operator_concept_id", fixed_concept("operator", comparator));
    }
    if let Some(unit) = Code::of_unit(value, work.context) {
        event.set("unit_concept_id", unit.concept_id()).set("unit_source_value", unit.source_value);
        event.set("unit_source_concept_id", unit.source_concept_id);
    }
}

/// Formats a quantity for display: `<5 mg/dL`.
fn quantity(value: &Value) -> String {
    let number = value.get("value").map(Value::to_string).unwrap_or_default();
    let unit = text(value, "unit").or_else(|| text(value, "code")).unwrap_or_default();
    let comparator = text(value, "comparator").unwrap_or_default();
    format!("{comparator}{number} {unit}").trim().to_owned()
}
