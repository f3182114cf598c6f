//! Renders data received through HL7 v2 or from devices as FHIR resources. Data that was stored as
//! FHIR is never rendered: it is returned as it was sent.

use std::str::FromStr;

use schema_types::Decimal;
use schema_types::clinical::{
    Abnormality, Code, Observation, ObservationStatus, ObservationValue, ResultDetails,
};
use schema_types::ids::MessageDigest;
use schema_types::patient::{AdministrativeSex, DECEASED_AT_UNKNOWN, Demographics, PersonName};
use schema_types::quantity::Quantity;
use schema_types::time::Timestamp;
use serde_json::{Map, Value, json};

use crate::primitive::is_id;
use crate::time::render_instant;

const UCUM: &str = "http://unitsofmeasure.org";
const ABSENT_REASON: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
const INTERPRETATION: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationInterpretation";
const CATEGORY: &str = "http://terminology.hl7.org/CodeSystem/observation-category";
const IDENTIFIER_TYPE: &str = "http://terminology.hl7.org/CodeSystem/v2-0203";

/// The version of a rendered resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResourceVersion {
    /// `meta.versionId`.
    pub number: u64,
    /// `meta.lastUpdated`.
    pub updated_at: Timestamp,
}

/// Converts an external identifier to a FHIR id. A valid id is returned unchanged, and anything
/// else is replaced by its digest.
#[must_use]
pub fn resource_id(name: &str) -> String {
    if is_id(name) {
        return name.to_owned();
    }
    format!("x-{}", &MessageDigest::of(name.as_bytes()).to_hex()[..40])
}

/// The encounter id used when a patient's messages have no visit number.
const DEFAULT_ENCOUNTER_ID: &str = "default";

/// Returns the FHIR id of an encounter. Encounters without a visit number share one internal id
/// across all patients, so the patient key is added to it.
#[must_use]
pub fn encounter_id(patient_key: &str, stay: &str) -> String {
    if stay == DEFAULT_ENCOUNTER_ID {
        return resource_id(&format!("{patient_key}.{stay}"));
    }
    resource_id(stay)
}

struct Builder(Map<String, Value>);

impl Builder {
    fn new(resource_type: &str, id: &str, version: ResourceVersion) -> Self {
        let mut map = Map::new();
        map.insert("resourceType".to_owned(), Value::from(resource_type));
        map.insert("id".to_owned(), Value::from(resource_id(id)));
        let meta = json!({
            "versionId": version.number.to_string(),
            "lastUpdated": render_instant(version.updated_at),
        });
        map.insert("meta".to_owned(), meta);
        Self(map)
    }

    fn add(&mut self, name: &str, value: Option<Value>) {
        if let Some(value) = value {
            self.0.insert(name.to_owned(), value);
        }
    }
}

/// Renders an observation as a FHIR Observation.
#[must_use]
pub fn render_observation(
    observation: &Observation,
    patient_key: &str,
    version: ResourceVersion,
) -> Value {
    let mut built = Builder::new("Observation", observation.id.as_str(), version);
    let status = match observation.status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "entered-in-error",
    };
    built.add("status", Some(Value::from(status)));
    built.add(
        "category",
        (!observation.category.is_empty())
            .then(|| json!([{ "coding": [{ "system": CATEGORY, "code": observation.category }] }])),
    );
    built.add("code", Some(concept(&observation.code)));
    built.add("subject", Some(reference("Patient", patient_key)));
    let stay = observation.encounter.as_ref();
    let stay = stay.map(|stay| encounter_id(patient_key, stay.as_str()));
    built.add("encounter", stay.map(|stay| reference("Encounter", &stay)));
    let at = render_instant(observation.effective_at);
    built.add("effectiveDateTime", Some(Value::from(at)));
    built.add("issued", Some(Value::from(render_instant(version.updated_at))));
    let (name, value) = observation_value(&observation.value);
    built.add(name, Some(with_details(value, &observation.details)));
    add_details(&mut built, &observation.details);
    let device = observation.device.as_ref();
    built.add("device", device.map(|device| reference("Device", device.key())));
    Value::Object(built.0)
}

/// Adds the sender's comparator to a quantity, or appends the unit to a text value.
fn with_details(mut value: Value, details: &ResultDetails) -> Value {
    let sign = details.bound.sign();
    if let Some(quantity) = value.as_object_mut().filter(|quantity| quantity.contains_key("value"))
        && !sign.is_empty()
    {
        quantity.insert("comparator".to_owned(), Value::from(sign));
    }
    match value.as_str() {
        Some(text) if !details.unit.is_empty() => Value::from(format!("{text} {}", details.unit)),
        _ => value,
    }
}

fn add_details(built: &mut Builder, details: &ResultDetails) {
    let flag = |flag: &String| {
        let known = Abnormality::from_code(flag).code();
        let code = if known.is_empty() { flag.as_str() } else { known };
        let code = code.split_whitespace().collect::<Vec<_>>().join(" ");
        json!({ "coding": [{ "system": INTERPRETATION, "code": code }] })
    };
    let flags: Vec<Value> = details.flags.iter().map(flag).collect();
    built.add("interpretation", (!flags.is_empty()).then_some(Value::Array(flags)));
    let note = details.note.expose().trim();
    built.add("note", (!note.is_empty()).then(|| json!([{ "text": note }])));
    let range = details.reference_range.trim();
    built.add("referenceRange", (!range.is_empty()).then(|| json!([{ "text": range }])));
}

fn observation_value(value: &ObservationValue) -> (&'static str, Value) {
    match value {
        ObservationValue::Quantity(amount) => ("valueQuantity", quantity(amount)),
        ObservationValue::Coded(code) => ("valueCodeableConcept", concept(code)),
        ObservationValue::Text(text) if text.expose().is_empty() => {
            ("dataAbsentReason", absent("unknown"))
        }
        ObservationValue::Text(text) => ("valueString", Value::from(text.expose().as_str())),
        ObservationValue::Sampled { origin, period_ms, factor, data } => {
            let mut sampled = json!({
                "origin": quantity(origin),
                "period": number(*period_ms),
                "factor": number(*factor),
                "dimensions": 1,
            });
            if let Some(map) = sampled.as_object_mut().filter(|_| !data.is_empty()) {
                map.insert("data".to_owned(), Value::from(data.as_str()));
            }
            ("valueSampledData", sampled)
        }
        ObservationValue::Absent(reason) => ("dataAbsentReason", absent(reason)),
    }
}

fn absent(reason: &str) -> Value {
    let code = if reason.is_empty() { "unknown" } else { reason };
    json!({ "coding": [{ "system": ABSENT_REASON, "code": code }] })
}

/// Converts a decimal to a JSON number, preserving its precision.
fn number(value: Decimal) -> Value {
    serde_json::Number::from_str(&value.to_string()).map_or(Value::Null, Value::Number)
}

fn quantity(amount: &Quantity) -> Value {
    let mut map = Map::new();
    map.insert("value".to_owned(), number(amount.value));
    let unit = amount.unit.trim();
    if !unit.is_empty() {
        map.insert("unit".to_owned(), Value::from(unit));
        // A FHIR code may not contain whitespace, so such a unit is rendered as display text only.
        if !unit.contains(char::is_whitespace) {
            map.insert("system".to_owned(), Value::from(UCUM));
            map.insert("code".to_owned(), Value::from(unit));
        }
    }
    Value::Object(map)
}

fn concept(code: &Code) -> Value {
    let mut coding = Map::new();
    if !code.system.trim().is_empty() {
        coding.insert("system".to_owned(), Value::from(system_uri(&code.system)));
    }
    let plain = code.code.split_whitespace().collect::<Vec<_>>().join(" ");
    if !plain.is_empty() {
        coding.insert("code".to_owned(), Value::from(plain));
    }
    if !code.display.is_empty() {
        coding.insert("display".to_owned(), Value::from(code.display.as_str()));
    }
    if coding.is_empty() {
        return json!({ "text": "unknown" });
    }
    json!({ "coding": [coding] })
}

/// Returns the URI of a code system named in HL7 v2 table 0396. Other names are mapped to a Medulla
/// URN.
#[must_use]
pub fn system_uri(system: &str) -> String {
    let known = match system {
        "LN" | "LOINC" => schema_types::measure::LOINC_SYSTEM,
        "MDC" => schema_types::measure::MDC_SYSTEM,
        "MEDULLA" => schema_types::measure::MEDULLA_SYSTEM,
        "SCT" | "SNM" | "SNOMED" => "http://snomed.info/sct",
        "I10" | "ICD10" => "http://hl7.org/fhir/sid/icd-10",
        "I10C" | "ICD10CM" => "http://hl7.org/fhir/sid/icd-10-cm",
        "I9C" => "http://hl7.org/fhir/sid/icd-9-cm",
        "CVX" => "http://hl7.org/fhir/sid/cvx",
        "UCUM" => UCUM,
        "RXNORM" => "http://www.nlm.nih.gov/research/umls/rxnorm",
        _ => "",
    };
    let plain = system.split_whitespace().collect::<Vec<_>>().join("-");
    match known {
        "" if plain.contains(':') => plain,
        "" => format!("urn:medulla:code-system:{plain}"),
        known => known.to_owned(),
    }
}

fn reference(resource_type: &str, id: &str) -> Value {
    json!({ "reference": format!("{resource_type}/{id}") })
}

/// Renders demographics as a FHIR Patient.
#[must_use]
pub fn render_patient(key: &str, person: &Demographics, version: ResourceVersion) -> Value {
    let mut built = Builder::new("Patient", key, version);
    let identifiers: Vec<Value> = person
        .identifiers
        .iter()
        .filter(|identifier| !identifier.value.expose().is_empty())
        .map(|identifier| {
            let mut map = Map::new();
            if !identifier.type_code.trim().is_empty() {
                let code = identifier.type_code.trim();
                let coding = json!({ "coding": [{ "system": IDENTIFIER_TYPE, "code": code }] });
                map.insert("type".to_owned(), coding);
            }
            if !identifier.system.trim().is_empty() {
                let system = authority_uri(&identifier.system);
                map.insert("system".to_owned(), Value::from(system));
            }
            map.insert("value".to_owned(), Value::from(identifier.value.expose().as_str()));
            Value::Object(map)
        })
        .collect();
    built.add("identifier", (!identifiers.is_empty()).then_some(Value::Array(identifiers)));
    let name = person.name.value.as_ref().and_then(|name| person_name(name.expose()));
    built.add("name", name.map(|name| json!([name])));
    let text = |value: &str| (!value.is_empty()).then(|| value.to_owned());
    let phone = person.phone.value.as_ref().and_then(|phone| text(phone.expose()));
    built.add("telecom", phone.map(|phone| json!([{ "system": "phone", "value": phone }])));
    built.add("gender", person.sex.value.map(|sex| Value::from(gender_code(sex))));
    let born = person.birth_date.value.as_ref().and_then(|born| text(born.expose()));
    let born = born.filter(|born| crate::time::parse_date(born).is_some());
    built.add("birthDate", born.map(Value::from));
    let died = person.deceased_at.value;
    let is_dated = died.is_some_and(|at| at != DECEASED_AT_UNKNOWN);
    built.add("deceasedBoolean", died.filter(|_| !is_dated).map(|_| Value::Bool(true)));
    let dated = died.filter(|_| is_dated);
    built.add("deceasedDateTime", dated.map(|at| Value::from(render_instant(at))));
    let address = person.address.value.as_ref().and_then(|address| text(address.expose()));
    built.add("address", address.map(|address| json!([{ "text": address }])));
    Value::Object(built.0)
}

/// Returns a URI for an assigning authority that is identified only by name.
#[must_use]
pub fn authority_uri(authority: &str) -> String {
    let plain = authority.split_whitespace().collect::<Vec<_>>().join("-");
    if plain.contains(':') { plain } else { format!("urn:medulla:authority:{plain}") }
}

fn person_name(name: &PersonName) -> Option<Value> {
    let mut map = Map::new();
    if !name.family.is_empty() {
        map.insert("family".to_owned(), Value::from(name.family.as_str()));
    }
    let given: Vec<&str> =
        name.given.iter().map(String::as_str).filter(|given| !given.is_empty()).collect();
    if !given.is_empty() {
        map.insert("given".to_owned(), json!(given));
    }
    for (element, text) in [("prefix", &name.prefix), ("suffix", &name.suffix)] {
        if !text.is_empty() {
            map.insert(element.to_owned(), json!([text]));
        }
    }
    (!map.is_empty()).then_some(Value::Object(map))
}

/// Returns the FHIR code for an administrative sex.
#[must_use]
pub const fn gender_code(sex: AdministrativeSex) -> &'static str {
    match sex {
        AdministrativeSex::Female => "female",
        AdministrativeSex::Male => "male",
        AdministrativeSex::Other => "other",
        AdministrativeSex::Unknown => "unknown",
    }
}
