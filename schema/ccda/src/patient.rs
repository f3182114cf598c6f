//! Converts the patient of a document.

use schema_conversion::{DraftName, Moment, Refusal, link};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::document::{Document, reference, short_digest};
use crate::measure::flag;
use crate::people::display;
use crate::source::{code, id_name, identifier, term};
use crate::xml::Element;

const US_CORE: &str = "http://hl7.org/fhir/us/core/StructureDefinition";
const FHIR: &str = "http://hl7.org/fhir/StructureDefinition";
/// The OMB race and ethnicity categories used in the United States.
const GROUPS: [&str; 8] =
    ["1002-5", "2028-9", "2054-5", "2076-8", "2106-3", "2131-1", "2135-2", "2186-5"];
/// Three-letter language codes and their two-letter BCP 47 equivalents.
const LANGUAGES: [(&str, &str); 24] = [
    ("ara", "ar"),
    ("chi", "zh"),
    ("cze", "cs"),
    ("dan", "da"),
    ("deu", "de"),
    ("dut", "nl"),
    ("eng", "en"),
    ("fra", "fr"),
    ("fre", "fr"),
    ("ger", "de"),
    ("heb", "he"),
    ("hin", "hi"),
    ("ita", "it"),
    ("jpn", "ja"),
    ("kor", "ko"),
    ("nld", "nl"),
    ("pol", "pl"),
    ("por", "pt"),
    ("rus", "ru"),
    ("spa", "es"),
    ("tur", "tr"),
    ("ukr", "uk"),
    ("vie", "vi"),
    ("zho", "zh"),
];

/// Returns the patient's identifiers. Identifiers that consist only of an OID are used only if
/// there are no others.
pub(crate) fn ids(role: &Element) -> Vec<&Element> {
    let usable = role.children("id").filter(|id| id_name(id).is_some());
    let (mut numbers, names): (Vec<_>, Vec<_>) = usable.partition(|id| {
        let root = id.attribute("root").unwrap_or_default();
        id.attribute("extension").is_some() || root.contains('-')
    });
    // An OID without an extension usually identifies the hospital.
    if numbers.is_empty() {
        numbers = names;
    }
    numbers
}

/// Adds the patient.
pub(crate) fn read<'a>(document: &mut Document<'a>, role: &'a Element) -> Result<(), Refusal> {
    let ids = ids(role);
    let Some(first) = ids.first().and_then(|id| id_name(id)) else {
        let reason = "the patient has no identifier";
        return Err(Refusal::new(ErrorCode::FilePerson, "ClinicalDocument.recordTarget", reason));
    };
    let name = DraftName::World(short_digest(first.as_bytes()));
    let source = &document.source;
    let identifiers: Vec<Value> = ids.into_iter().filter_map(identifier).collect();
    let mut resource = json!({
        "resourceType": "Patient",
        "identifier": identifiers,
        "telecom": source.telecoms(role),
        "address": source.addresses(role),
    });
    let mut display_text = String::new();
    if let Some(patient) = role.child("patient") {
        let names = source.names(patient);
        display_text = display(&names);
        resource["name"] = json!(names);
        put_demographics(document, patient, &mut resource);
    }
    let owner = role.child("providerOrganization");
    let owner = owner.map(|owner| document.organization(owner)).unwrap_or_default();
    resource["managingOrganization"] = owner;
    let resource = schema_conversion::strip_empty_json(resource);
    document.person = reference(&link("Patient", &name), &display_text);
    document.insert("Patient".to_owned(), name, role, resource);
    Ok(())
}

fn put_demographics(document: &Document<'_>, patient: &Element, resource: &mut Value) {
    let source = &document.source;
    resource["gender"] = json!(patient.child("administrativeGenderCode").and_then(gender));
    resource["birthDate"] =
        json!(source.moment(patient.child("birthTime")).map(Moment::to_fhir_date));
    resource["maritalStatus"] = source.concept(patient.child("maritalStatusCode"));
    if let Some(at) = source.time(patient.child("deceasedTime")) {
        resource["deceasedDateTime"] = json!(at);
    } else {
        resource["deceasedBoolean"] = patient.child("deceasedInd").map(flag).unwrap_or_default();
    }
    let order = patient.child("multipleBirthOrderNumber").and_then(|one| one.attribute("value"));
    if let Some(order) = order.and_then(|order| order.parse::<i32>().ok()) {
        resource["multipleBirthInteger"] = json!(order);
    } else {
        let is_one = patient.child("multipleBirthInd").map(flag).unwrap_or_default();
        resource["multipleBirthBoolean"] = is_one;
    }
    let contacts = patient.children("guardian").map(|guardian| contact(document, guardian));
    resource["contact"] = contacts.collect();
    let languages = patient.children("languageCommunication").filter_map(language);
    resource["communication"] = languages.collect();
    resource["extension"] = json!([
        groups(patient, "raceCode", "us-core-race"),
        groups(patient, "ethnicGroupCode", "us-core-ethnicity"),
        extension(
            &format!("{FHIR}/patient-religion"),
            "valueCodeableConcept",
            source.concept(patient.child("religiousAffiliationCode")),
        ),
        extension(
            &format!("{FHIR}/patient-birthPlace"),
            "valueAddress",
            patient.at("birthplace/place/addr").map(|at| source.address(at)).unwrap_or_default(),
        ),
    ]);
}

fn extension(url: &str, kind: &str, value: Value) -> Value {
    if value.is_null() { Value::Null } else { json!({ "url": url, (kind): value }) }
}

fn gender(element: &Element) -> Option<&'static str> {
    match element.attribute("code") {
        Some("M") => Some("male"),
        Some("F") => Some("female"),
        Some("UN" | "O") => Some("other"),
        Some(_) => Some("unknown"),
        None => element.attribute("nullFlavor").map(|_| "unknown"),
    }
}

fn contact(document: &Document<'_>, guardian: &Element) -> Value {
    let source = &document.source;
    let names = guardian.child("guardianPerson").map(|one| source.names(one)).unwrap_or_default();
    json!({
        "relationship": [
            term("v3-RoleCode", "GUARD", "guardian"),
            source.concept(guardian.child("code")),
        ],
        "name": names.into_iter().next(),
        "telecom": source.telecoms(guardian),
        "address": source.addresses(guardian).into_iter().next(),
    })
}

fn language(element: &Element) -> Option<Value> {
    let code = element.child("languageCode")?.attribute("code")?;
    let is_preferred = element.child("preferenceInd").map(flag).unwrap_or_default();
    let coding = json!({ "system": "urn:ietf:bcp:47", "code": language_code(code) });
    Some(json!({ "language": { "coding": [coding] }, "preferred": is_preferred }))
}

/// Converts a language code to a BCP 47 tag.
pub(crate) fn language_code(code: &str) -> String {
    let (language, place) = code.split_once('-').unwrap_or((code, ""));
    let lower = language.to_ascii_lowercase();
    let short =
        LANGUAGES.iter().find(|(long, _)| *long == lower).map_or(&*lower, |(_, short)| short);
    if place.is_empty() { short.to_owned() } else { format!("{short}-{place}") }
}

/// Builds the US Core race or ethnicity extension.
fn groups(patient: &Element, name: &'static str, profile: &str) -> Value {
    let (mut parts, mut words) = (Vec::new(), Vec::new());
    for element in patient.children(name) {
        let mut coding = code(element);
        if coding.is_null() {
            let Some(flavor @ ("UNK" | "ASKU")) = element.attribute("nullFlavor") else { continue };
            let display = if flavor == "UNK" { "unknown" } else { "asked but unknown" };
            let system = "http://terminology.hl7.org/CodeSystem/v3-NullFlavor";
            coding = schema_conversion::coding(system, flavor, display);
        }
        let code = coding["code"].as_str().unwrap_or_default();
        let is_group = GROUPS.contains(&code) || matches!(code, "UNK" | "ASKU");
        let word = coding["display"].as_str().unwrap_or(code).to_owned();
        let url = if is_group { "ombCategory" } else { "detailed" };
        if !words.contains(&word) {
            words.push(word);
            parts.push(json!({ "url": url, "valueCoding": coding }));
        }
    }
    if parts.is_empty() {
        return Value::Null;
    }
    parts.push(json!({ "url": "text", "valueString": words.join(", ") }));
    json!({ "url": format!("{US_CORE}/{profile}"), "extension": parts })
}

/// Adds the birth sex from the social history as an extension of the patient, rather than as an
/// observation.
pub(crate) fn add_birth_sex(document: &mut Document<'_>, observation: &Element) {
    let value = observation.child("value");
    let sex = match value.and_then(|value| value.attribute("code")) {
        Some("M" | "248153007") => "M",
        Some("F" | "248152002") => "F",
        Some(_) | None => "UNK",
    };
    let extension = json!({ "url": format!("{US_CORE}/us-core-birthsex"), "valueCode": sex });
    let patient = document.person.clone();
    document.extend(&patient, "extension", extension);
}
