//! Converts an Observation resource to domain observations: one for the resource and one for each
//! component.

use schema_types::Decimal;
use schema_types::clinical::{
    Bound, Code, Observation, ObservationStatus, ObservationValue, Provenance, ResultDetails,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, EntityId, EntityKind, ObservationId};
use schema_types::measure::{
    Acvpu, MEDULLA_SYSTEM, Measure, MeasureError, UnitClues, parse_reference_range,
};
use schema_types::phi::Phi;
use schema_types::quantity::Quantity;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::paths::{concept_codes, text};
use super::{ExtractContext, FhirFacts};
use crate::reference::Reference;
use crate::resource::Resource;
use crate::time::parse_instant;

pub(super) fn observations(
    resource: &Resource,
    facts: &FhirFacts,
    context: &ExtractContext,
) -> Vec<Observation> {
    let value = resource.value();
    let shared = ObservationContext::new(facts, context, value);
    let components: &[Value] =
        value.get("component").and_then(Value::as_array).map_or(&[], Vec::as_slice);
    let mut found = Vec::new();
    let has_own = choice(value).is_some() || value.get("dataAbsentReason").is_some();
    if has_own || components.is_empty() {
        found.push(shared.build_observation(value, shared.id.to_owned(), "Observation".to_owned()));
    }
    for (index, component) in components.iter().enumerate() {
        let id = format!("{}.c{index}", shared.id);
        found.push(shared.build_observation(
            component,
            id,
            format!("Observation.component[{index}]"),
        ));
    }
    found
}

/// The tag for measurements that patients take themselves, at home or with a wearable. They are
/// displayed like any observation, but they do not become values of a `Measure`, which early
/// warning scores and critical limits use. Those are designed for measurements by staff and
/// monitors.
const MEASURED_BY_PATIENT: (&str, &str) = ("urn:medulla:measured-by", "patient");

struct ObservationContext<'a> {
    id: &'a str,
    context: &'a ExtractContext,
    category: String,
    status: ObservationStatus,
    effective_at: Timestamp,
    device: Option<EntityId>,
    encounter: Option<EncounterId>,
    is_by_patient: bool,
}

impl<'a> ObservationContext<'a> {
    fn new(facts: &'a FhirFacts, context: &'a ExtractContext, value: &Value) -> Self {
        let issued = parse_instant(text(value, "issued")).map(|stated| stated.at);
        let stated = facts.date.and_then(|date| date.anchor());
        Self {
            id: facts.id.as_deref().unwrap_or_default(),
            context,
            category: facts.categories.first().map(|code| code.code.clone()).unwrap_or_default(),
            status: status(&facts.status),
            effective_at: stated.or(issued).unwrap_or(context.received_at),
            device: facts.device_reference.as_ref().and_then(|device| {
                let key = reference_key(device)?;
                Some(EntityId::new(context.tenant.clone(), EntityKind::Device, &key))
            }),
            encounter: facts
                .encounter_reference
                .as_ref()
                .and_then(reference_key)
                .map(EncounterId::new),
            is_by_patient: is_by_patient(value),
        }
    }

    fn build_observation(&self, part: &Value, id: String, position: String) -> Observation {
        let codes = part.get("code").map(concept_codes).unwrap_or_default();
        let value = observation_value(part);
        let details = details(part, &value);
        let named = codes.iter().find_map(|code| {
            Measure::from_code(&code.system, &code.code).map(|measure| (code, measure))
        });
        let mut issues = Vec::new();
        let counted = named.filter(|_| !self.is_by_patient);
        let measured = counted.and_then(|(code, measure)| {
            let range = part.pointer("/referenceRange/0").map(|range| reference_range(range, part));
            to_measurement(code, measure, &value, part, &range.unwrap_or_default(), &mut issues)
        });
        let code = named.map(|(code, _)| code).or(codes.first()).cloned().unwrap_or_default();
        Observation {
            id: ObservationId::new(id),
            code,
            category: self.category.clone(),
            value,
            measured,
            effective_at: self.effective_at,
            status: self.status,
            device: self.device.clone(),
            encounter: self.encounter.clone(),
            provenance: Provenance {
                source: self.context.source.clone(),
                message: self.context.message,
                position,
            },
            issues,
            details,
        }
    }
}

fn is_by_patient(resource: &Value) -> bool {
    let tags = resource.pointer("/meta/tag").and_then(Value::as_array);
    let has = |tag: &Value| (text(tag, "system"), text(tag, "code")) == MEASURED_BY_PATIENT;
    tags.is_some_and(|tags| tags.iter().any(has))
}

/// Returns the key of the referenced entity: its id or its business identifier.
fn reference_key(reference: &Reference) -> Option<String> {
    match reference {
        Reference::Local { id, .. } | Reference::Absolute { id, .. } => Some(id.clone()),
        Reference::Urn(urn) => Some(urn.clone()),
        Reference::Identifier { value, .. } => Some(value.clone()),
        Reference::Conditional { .. } | Reference::Contained(_) | Reference::Other(_) => None,
    }
}

fn status(code: &str) -> ObservationStatus {
    match code {
        "final" => ObservationStatus::Final,
        "amended" | "corrected" => ObservationStatus::Corrected,
        "cancelled" | "entered-in-error" => ObservationStatus::Withdrawn,
        _ => ObservationStatus::Preliminary,
    }
}

/// Returns the name and value of `value[x]`.
fn choice(part: &Value) -> Option<(&str, &Value)> {
    let map = part.as_object()?;
    map.iter().find(|(name, _)| name.starts_with("value")).map(|(name, value)| (&**name, value))
}

fn observation_value(part: &Value) -> ObservationValue {
    let Some((name, value)) = choice(part) else {
        return ObservationValue::Absent(absent_reason(part));
    };
    match name {
        "valueQuantity" => quantity_value(value),
        "valueInteger" => match decimal(value) {
            Some(value) => ObservationValue::Quantity(Quantity { value, unit: String::new() }),
            None => words(value.to_string()),
        },
        "valueCodeableConcept" => match concept_codes(value).into_iter().next() {
            Some(code) if !code.code.is_empty() => ObservationValue::Coded(code),
            Some(code) => words(code.display),
            None => ObservationValue::Absent(absent_reason(part)),
        },
        "valueSampledData" => sampled(value),
        "valueRange" => {
            words(format!("{} - {}", amount(value.get("low")), amount(value.get("high"))))
        }
        "valueRatio" => words(format!(
            "{} : {}",
            amount(value.get("numerator")),
            amount(value.get("denominator"))
        )),
        "valuePeriod" => words(format!("{} - {}", text(value, "start"), text(value, "end"))),
        "valueBoolean" => words(value.to_string()),
        _ => words(value.as_str().unwrap_or_default().to_owned()),
    }
}

fn words(text: String) -> ObservationValue {
    ObservationValue::Text(Phi::new(text))
}

fn absent_reason(part: &Value) -> String {
    let codes = part.get("dataAbsentReason").map(concept_codes).unwrap_or_default();
    codes.into_iter().next().map(|code| code.code).unwrap_or_default()
}

/// Converts a JSON number to a decimal, preserving its precision. Returns `None` if it needs more
/// than 28 digits.
pub(crate) fn decimal(value: &Value) -> Option<Decimal> {
    let text = value.as_number()?.to_string();
    if text.contains(['e', 'E']) {
        return Decimal::from_scientific(&text).ok();
    }
    Decimal::from_str_exact(&text).ok()
}

/// Extracts the comparator, flags, reference range and notes. A text value keeps its unit in the
/// text.
fn details(part: &Value, value: &ObservationValue) -> ResultDetails {
    let quantity = part.get("valueQuantity");
    let comparator = quantity.map(|quantity| text(quantity, "comparator")).unwrap_or_default();
    let is_number = matches!(value, ObservationValue::Quantity(_));
    let bound = Bound::from_sign(comparator).filter(|_| is_number).unwrap_or_default();
    let list = |name: &str| part.get(name).and_then(Value::as_array).into_iter().flatten();
    let flags = list("interpretation").flat_map(concept_codes).map(|code| code.code);
    // If there are reference ranges for several populations, all are kept.
    let normal_ranges = list("referenceRange").filter(|range| is_normal_range(range));
    let ranges: Vec<String> = normal_ranges.map(|range| reference_range(range, part)).collect();
    let notes: Vec<&str> = list("note").map(|note| text(note, "text")).collect();
    ResultDetails {
        bound,
        flags: flags.filter(|flag| !flag.is_empty()).collect(),
        reference_range: ranges.join("; "),
        note: Phi::new(notes.join("\n")),
        ..ResultDetails::default()
    }
}

/// Returns whether a range is a normal range, as opposed to one for a treatment or a life stage.
fn is_normal_range(range: &Value) -> bool {
    let kinds = range.get("type").map(concept_codes).unwrap_or_default();
    kinds.is_empty() || kinds.iter().any(|kind| kind.code == "normal" || kind.code.is_empty())
}

/// Formats a reference range in laboratory notation. A bound includes its unit if that differs from
/// the unit of the value.
fn reference_range(range: &Value, part: &Value) -> String {
    let unit_of =
        |quantity: &Value| [text(quantity, "code"), text(quantity, "unit")].map(str::to_owned);
    let of_value = part.get("valueQuantity").map(unit_of).unwrap_or_default();
    let own_unit = |bound: &str| {
        let units = range.get(bound).map(unit_of).unwrap_or_default();
        let is_same = units.iter().any(|unit| !unit.is_empty() && of_value.contains(unit));
        units.into_iter().find(|unit| !unit.is_empty() && !is_same).map(|unit| format!(" {unit}"))
    };
    let number = |name: &str| {
        let number = range.get(name).and_then(|quantity| quantity.get("value"));
        number.map(ToString::to_string)
    };
    let (low_unit, high_unit) = (own_unit("low"), own_unit("high"));
    let both = number("low").zip(number("high"));
    if let Some((low, high)) = both.filter(|_| low_unit != high_unit) {
        let [low_unit, high_unit] = [low_unit, high_unit].map(Option::unwrap_or_default);
        return format!("{low}{low_unit}-{high}{high_unit}");
    }
    let numbers = match (number("low"), number("high")) {
        (Some(low), Some(high)) => format!("{low}-{high}"),
        (Some(low), None) => format!(">={low}"),
        (None, Some(high)) => format!("<={high}"),
        (None, None) => return text(range, "text").to_owned(),
    };
    format!("{numbers}{}", high_unit.or(low_unit).unwrap_or_default())
}

/// Converts a Quantity. If its number cannot be parsed, it becomes text, because it cannot be used
/// in calculations.
fn quantity_value(value: &Value) -> ObservationValue {
    let unit = [text(value, "code"), text(value, "unit")];
    let unit = unit.into_iter().find(|unit| !unit.is_empty()).unwrap_or_default();
    let number = value.get("value").and_then(decimal);
    match number {
        Some(number) => {
            ObservationValue::Quantity(Quantity { value: number, unit: unit.to_owned() })
        }
        None if value.get("value").is_none() => ObservationValue::Absent(String::new()),
        None => words(amount(Some(value))),
    }
}

fn amount(quantity: Option<&Value>) -> String {
    let Some(quantity) = quantity else { return String::new() };
    let number = quantity.get("value").map(ToString::to_string).unwrap_or_default();
    let unit = [text(quantity, "unit"), text(quantity, "code")];
    let unit = unit.into_iter().find(|unit| !unit.is_empty()).unwrap_or_default();
    format!("{}{number} {unit}", text(quantity, "comparator")).trim().to_owned()
}

fn sampled(value: &Value) -> ObservationValue {
    let origin = value.get("origin");
    let zero = origin.map(quantity_value);
    let number = |name: &str| value.get(name).and_then(decimal);
    match (zero, number("period")) {
        (Some(ObservationValue::Quantity(origin)), Some(period_ms)) => ObservationValue::Sampled {
            origin,
            period_ms,
            factor: number("factor").unwrap_or(Decimal::ONE),
            data: text(value, "data").to_owned(),
        },
        (_, _) => words(text(value, "data").to_owned()),
    }
}

/// Returns the value as a measurement. A number sent as text is not used, because its unit is
/// unknown.
fn to_measurement(
    code: &Code,
    measure: Measure,
    value: &ObservationValue,
    part: &Value,
    range: &str,
    issues: &mut Vec<ErrorCode>,
) -> Option<(Measure, Decimal)> {
    let level = |text: &str| {
        let level = Acvpu::from_text(text)?;
        Some((measure, Decimal::from(level.number())))
    };
    let consciousness = measure == Measure::Consciousness;
    // AVPU, coma and sedation scales use overlapping numbers, so a bare number is unambiguous only
    // with Medulla's own code.
    let bare = consciousness && ![MEDULLA_SYSTEM, "MEDULLA"].contains(&code.system.as_str());
    match value {
        ObservationValue::Quantity(_) if bare => None,
        ObservationValue::Quantity(quantity) => {
            number(code, measure, quantity, part, range, issues)
        }
        ObservationValue::Coded(first) if consciousness => {
            let all = part.get("valueCodeableConcept").map(concept_codes).unwrap_or_default();
            all.iter()
                .chain([first])
                .find_map(|code: &Code| level(&code.code).or_else(|| level(&code.display)))
        }
        ObservationValue::Text(text) if consciousness => level(text.expose()),
        ObservationValue::Text(_)
        | ObservationValue::Coded(_)
        | ObservationValue::Sampled { .. }
        | ObservationValue::Absent(_) => None,
    }
}

fn number(
    code: &Code,
    measure: Measure,
    quantity: &Quantity,
    part: &Value,
    range: &str,
    issues: &mut Vec<ErrorCode>,
) -> Option<(Measure, Decimal)> {
    let unit_text = part.get("valueQuantity").map(|quantity| text(quantity, "unit"));
    let units = [quantity.unit.as_str(), unit_text.unwrap_or_default()];
    let stated = units.iter().filter(|unit| !unit.is_empty()).count();
    let clues = UnitClues {
        units: &units[..stated],
        code: (&code.system, &code.code),
        range: parse_reference_range(range),
        default_unit: None,
    };
    match measure.read(quantity.value, &clues) {
        Ok(reading) => Some((measure, reading.value)),
        Err(MeasureError::Implausible) => {
            issues.push(ErrorCode::ClinicalImplausible);
            None
        }
        Err(MeasureError::Unit(_) | MeasureError::Unstated) => {
            issues.push(ErrorCode::ClinicalUnit);
            None
        }
    }
}
