//! Converts data point bodies to Observations.

use chrono::{DateTime, FixedOffset};
use schema_conversion::{ConversionContext, coding, text_concept};
use schema_types::Decimal;
use serde_json::{Value, json};

use super::{Members, SCHEMAS, SchemaId, medication, schema, time, vocabulary};
use crate::day::Amount;
use crate::observation::{LOINC, When, quantity, statistic};
use crate::skipped::Problem;
use crate::unit::ucum;

/// Members that map to dedicated Observation elements or are handled separately, so they do not
/// become components.
const HANDLED_MEMBERS: [&str; 10] = [
    "effective_time_frame",
    "descriptive_statistic",
    "descriptive_statistic_denominator",
    "user_notes",
    "body_posture",
    "position_during_measurement",
    "measurement_location",
    "sensor_body_location",
    "metadata",
    "description",
];

/// A value that can be aggregated into a series.
#[derive(Debug, Clone)]
pub(super) struct Single {
    pub(super) start: DateTime<FixedOffset>,
    pub(super) end: DateTime<FixedOffset>,
    pub(super) value: Decimal,
    /// In UCUM.
    pub(super) unit: String,
    pub(super) amount: Amount,
}

/// The converted content of a body.
#[derive(Clone)]
pub(super) struct Fact {
    pub(super) code: Value,
    pub(super) category: &'static str,
    pub(super) when: When,
    /// Value, components, notes.
    pub(super) members: Value,
    /// The value, if it is the body's only content.
    pub(super) single: Option<Single>,
    /// The resource, if the body does not map to an Observation.
    pub(super) resource: Option<Value>,
}

/// Converts a body according to its schema.
pub(super) fn convert_body(
    schema: &SchemaId,
    body: &Members,
    reading: &ConversionContext<'_>,
) -> Result<Fact, Problem> {
    if schema::is_fragment_schema(schema) {
        return Err(Problem::kind(
            "",
            "is a fragment of a measurement, not a complete measurement",
        ));
    }
    vocabulary::check(body)?;
    if let Some(resource) = medication::resource(&schema.name, body, reading)? {
        let (code, when, members) = (Value::Null, When::Unknown, json!({}));
        return Ok(Fact {
            code,
            category: "",
            when,
            members,
            single: None,
            resource: Some(resource),
        });
    }
    let (when, part) = time::when(body, schema::time_rule(schema), reading)?;
    let statistic = vocabulary::statistic(body)?;
    let mut fact = match schema.name.as_str() {
        "blood-pressure" => pressure(schema, body)?,
        "blood-glucose" => glucose(schema, body)?,
        "hk-quantity-sample" | "hk-category-sample" => healthkit(body)?,
        _ => match schema::measure(schema) {
            Some(measure) => single_value_fact(schema, measure, body)?,
            None => multi_value_fact(schema, body)?,
        },
    };
    if let (Some(single), When::During(start, end)) = (&mut fact.single, &when) {
        (single.start, single.end) = (*start, *end);
    }
    let is_plain = fact.components().is_empty() && statistic.is_none() && part.is_none();
    fact.when = when;
    add_context_members(&mut fact, body);
    if let Some(part) = part {
        fact.push(json!({ "code": member_code("part_of_day"), "valueString": part }));
    }
    if let Some(statistic) = statistic.filter(|statistic| *statistic != "sum") {
        apply_statistic(&mut fact, statistic, body);
    }
    let is_alone = fact.members.as_object().is_some_and(|members| members.len() == 1);
    fact.single =
        fact.single.filter(|_| is_plain && is_alone && matches!(fact.when, When::During(..)));
    Ok(fact)
}

impl Fact {
    fn new(code: Value, category: &'static str, members: Value) -> Self {
        let when = When::Unknown;
        Self { code, category, when, members, single: None, resource: None }
    }

    fn components(&self) -> &[Value] {
        self.members.get("component").and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    fn push(&mut self, component: Value) {
        match self.members.get_mut("component") {
            Some(Value::Array(components)) => components.push(component),
            _ => self.members["component"] = json!([component]),
        }
    }
}

/// Returns a code for a member that has no LOINC code.
fn member_code(member: &str) -> Value {
    json!({ "coding": [coding(SCHEMAS, member, "")], "text": member.replace('_', " ") })
}

fn code(schema: &SchemaId, codes: &[(&str, &str)]) -> Value {
    let words = codes.is_empty().then(|| schema.name.replace('-', " "));
    let codes = codes.iter().map(|(code, display)| coding(LOINC, code, display));
    let codes: Vec<Value> = codes.chain([coding(SCHEMAS, &schema.code(), "")]).collect();
    json!({ "coding": codes, "text": words })
}

/// Returns the value and unit of a member. The unit must be one of `units`, unless that is empty.
fn value_and_unit(
    body: &Members,
    name: &str,
    units: &[&str],
) -> Result<(Decimal, String), Problem> {
    let member = body.get(name).ok_or_else(|| Problem::missing(name, "is missing"))?;
    let (value, unit) = match member.as_object() {
        Some(member) => (member.get("value"), member.get("unit").and_then(Value::as_str)),
        None => (Some(member), units.first().copied().filter(|_| units.len() == 1)),
    };
    let number = value.and_then(Value::as_number).map(ToString::to_string);
    let number = number
        .and_then(|number| number.parse().or_else(|_| Decimal::from_scientific(&number)).ok());
    let number = number.ok_or_else(|| Problem::value(name, "has no number"))?;
    let unit = unit.unwrap_or_default();
    let spelling = ucum(unit);
    if units.is_empty() && spelling.starts_with('=') || !units.is_empty() && !units.contains(&unit)
    {
        return Err(Problem::value(name, "has a unit that the schema does not allow"));
    }
    Ok((number, spelling))
}

fn single_value_fact(
    schema: &SchemaId,
    measure: &schema::Measure,
    body: &Members,
) -> Result<Fact, Problem> {
    let (value, unit) = value_and_unit(body, measure.member, measure.units)?;
    let unit = if unit == "{count}" { "{steps}".to_owned() } else { unit };
    let members = json!({ "valueQuantity": quantity(value, &unit) });
    let mut fact = Fact::new(code(schema, measure.codes), measure.category, members);
    let epoch = DateTime::default();
    fact.single = Some(Single { start: epoch, end: epoch, value, unit, amount: measure.amount });
    add_remaining_members(&mut fact, body, &[measure.member])?;
    Ok(fact)
}

fn pressure(schema: &SchemaId, body: &Members) -> Result<Fact, Problem> {
    let names = [
        ("systolic_blood_pressure", ("8480-6", "Systolic blood pressure")),
        ("diastolic_blood_pressure", ("8462-4", "Diastolic blood pressure")),
    ];
    let panel = [("85354-9", "Blood pressure panel with all children optional")];
    let mut fact = Fact::new(code(schema, &panel), "vital-signs", json!({}));
    for (name, (loinc, display)) in names {
        let (value, unit) = value_and_unit(body, name, &["mmHg"])?;
        let code = json!({ "coding": [coding(LOINC, loinc, display)] });
        fact.push(json!({ "code": code, "valueQuantity": quantity(value, &unit) }));
    }
    add_remaining_members(&mut fact, body, &names.map(|(name, _)| name))?;
    Ok(fact)
}

/// Converts a blood glucose body. The specimen source determines the LOINC code.
fn glucose(schema: &SchemaId, body: &Members) -> Result<Fact, Problem> {
    let (value, unit) = value_and_unit(body, "blood_glucose", &["mg/dL", "mmol/L"])?;
    let fluid = body.get("specimen_source").or_else(|| body.get("blood_specimen_type"));
    let fluid = fluid.and_then(Value::as_str).unwrap_or_default();
    let is_molar = unit == "mmol/L";
    let loinc = match (fluid, is_molar) {
        ("" | "whole blood", false) => Some(("2339-0", "Glucose [Mass/volume] in Blood")),
        ("" | "whole blood", true) => Some(("15074-8", "Glucose [Moles/volume] in Blood")),
        ("capillary blood", false) => {
            Some(("41653-7", "Glucose [Mass/volume] in Capillary blood by Glucometer"))
        }
        ("capillary blood", true) => {
            Some(("14743-9", "Glucose [Moles/volume] in Capillary blood by Glucometer"))
        }
        ("plasma" | "serum", false) => Some(("2345-7", "Glucose [Mass/volume] in Serum or Plasma")),
        ("plasma" | "serum", true) => {
            Some(("14749-6", "Glucose [Moles/volume] in Serum or Plasma"))
        }
        ("interstitial fluid", false) => {
            Some(("99504-3", "Glucose [Mass/volume] in Interstitial fluid"))
        }
        _ => None,
    };
    let codes: Vec<(&str, &str)> = loinc.into_iter().collect();
    let members = json!({ "valueQuantity": quantity(value, &unit) });
    let mut fact = Fact::new(code(schema, &codes), "laboratory", members);
    let epoch = DateTime::default();
    let amount = Amount::Level;
    fact.single = Some(Single { start: epoch, end: epoch, value, unit, amount });
    let consumed: &[&str] = match loinc {
        Some(_) => &["blood_glucose", "specimen_source", "blood_specimen_type"],
        None => &["blood_glucose"],
    };
    add_remaining_members(&mut fact, body, consumed)?;
    Ok(fact)
}

/// Converts a sample that Granola exported from Apple Health.
fn healthkit(body: &Members) -> Result<Fact, Problem> {
    let text = |name: &str| body.get(name).and_then(Value::as_str).unwrap_or_default();
    let entries = body.get("metadata").and_then(Value::as_array).into_iter().flatten();
    if entries.into_iter().any(|entry| entry.get("key").is_none() || entry.get("value").is_none()) {
        return Err(Problem::value("metadata", "has an entry without key or value"));
    }
    if body.contains_key("category_type") {
        let name = text("category_type");
        if !name.starts_with("HKCategoryTypeIdentifier") {
            return Err(Problem::value("category_type", "is not an Apple Health category"));
        }
        let value = Some(text("category_value")).filter(|value| !value.is_empty());
        let value = value
            .ok_or_else(|| Problem::missing("category_value", "must be a non-empty string"))?;
        let members = json!({ "valueCodeableConcept": text_concept(value) });
        return Ok(Fact::new(crate::apple::category_code(name), "activity", members));
    }
    let name = text("quantity_type").strip_prefix("HKQuantityTypeIdentifier");
    let name =
        name.ok_or_else(|| Problem::missing("quantity_type", "is not an Apple Health type"))?;
    if body.contains_key("unit_value") && body.contains_key("count") {
        return Err(Problem::value("count", "cannot be combined with unit_value"));
    }
    let (value, unit) = match body.contains_key("unit_value") {
        true => value_and_unit(body, "unit_value", &[])?,
        false => value_and_unit(body, "count", &["count"])?,
    };
    let (category, code) = crate::apple::quantity_code(name, &unit);
    Ok(Fact::new(code, category, json!({ "valueQuantity": quantity(value, &unit) })))
}

/// Converts a body with several values or an unrecognised schema. Each member becomes a component.
fn multi_value_fact(schema: &SchemaId, body: &Members) -> Result<Fact, Problem> {
    let (required, units) = schema::required(schema);
    for name in required {
        match units {
            [] if !body.get(*name).is_some_and(Value::is_string) => {
                return Err(Problem::missing(*name, "is missing"));
            }
            [] => {}
            units => drop(value_and_unit(body, name, units)?),
        }
    }
    let mut fact = Fact::new(code(schema, &[]), "activity", json!({}));
    add_remaining_members(&mut fact, body, &[])?;
    if fact.components().is_empty() {
        return Err(Problem::missing("", "contains no measurement"));
    }
    Ok(fact)
}

/// Adds the remaining members as components.
fn add_remaining_members(
    fact: &mut Fact,
    body: &Members,
    consumed: &[&str],
) -> Result<(), Problem> {
    for (name, value) in body {
        if HANDLED_MEMBERS.contains(&name.as_str()) || consumed.contains(&name.as_str()) {
            continue;
        }
        let mut component = json!({ "code": member_code(name) });
        match value {
            Value::Bool(value) => component["valueBoolean"] = json!(value),
            Value::String(value) => component["valueString"] = json!(value),
            Value::Number(_) => {
                let (value, _) = value_and_unit(body, name, &["count"])?;
                component["valueQuantity"] = quantity(value, "1");
            }
            Value::Object(members) if members.contains_key("value") => {
                let (value, unit) = value_and_unit(body, name, &[])?;
                component["valueQuantity"] = quantity(value, &unit);
            }
            Value::Null | Value::Array(_) | Value::Object(_) => {
                component["valueString"] = json!(value.to_string());
            }
        }
        fact.push(component);
    }
    Ok(())
}

/// Adds the posture, body site and notes.
fn add_context_members(fact: &mut Fact, body: &Members) {
    const POSTURE: &str = "http://hl7.org/fhir/StructureDefinition/observation-bodyPosition";
    let first = |names: [&str; 2]| names.iter().find_map(|name| body.get(*name)?.as_str());
    if let Some(posture) = first(["body_posture", "position_during_measurement"]) {
        let posture = text_concept(posture);
        fact.members["extension"] = json!([{ "url": POSTURE, "valueCodeableConcept": posture }]);
    }
    if let Some(place) = first(["measurement_location", "sensor_body_location"]) {
        fact.members["bodySite"] = text_concept(place);
    }
    if let Some(notes) = first(["user_notes", "description"]) {
        fact.members["note"] = json!([{ "text": notes }]);
    }
}

/// Moves a statistic such as a mean or maximum into a component with its own code, because it is
/// not a directly measured value.
fn apply_statistic(fact: &mut Fact, code: &str, body: &Members) {
    let mut code = statistic(code);
    if let Some(of) = body.get("descriptive_statistic_denominator").and_then(Value::as_str) {
        code["text"] = json!(format!("of each {of}"));
    }
    let value =
        fact.members.as_object_mut().and_then(|members| members.shift_remove("valueQuantity"));
    match value {
        Some(value) => fact.push(json!({ "code": code, "valueQuantity": value })),
        None => {
            let words = body.get("descriptive_statistic").and_then(Value::as_str);
            fact.code["text"] = json!(words);
        }
    }
}
