//! Converts the patient attributes of a data set to a FHIR Patient.

use std::collections::BTreeSet;

use dicom_dictionary_std::tags;
use schema_conversion::{
    ConversionContext, Moment, coding, identifier, oid_system, strip_empty_json,
};
use serde_json::{Value, json};

use crate::attributes::Attributes;

/// The representation code of each component group of a name (PS3.5 6.2.1.1).
const REPRESENTATIONS: [&str; 3] = ["ABC", "IDE", "SYL"];
const REPRESENTATION: &str = "http://hl7.org/fhir/StructureDefinition/iso21090-EN-representation";

/// Builds the Patient that the attributes describe. If `issuer` is not empty, it is the default for
/// a Patient ID without an issuer.
#[must_use]
pub fn patient(attributes: &Attributes, reading: &ConversionContext<'_>, issuer: &str) -> Value {
    let birth =
        reading.parse_compact_time(&attributes.first(tags::PATIENT_BIRTH_DATE).replace('.', ""));
    let gender = match attributes.first(tags::PATIENT_SEX).trim().to_ascii_uppercase().as_str() {
        "M" => "male",
        "F" => "female",
        "O" => "other",
        _ => "",
    };
    strip_empty_json(json!({
        "resourceType": "Patient",
        "identifier": identifiers(attributes, issuer),
        "name": names(attributes.first(tags::PATIENT_NAME)),
        "gender": gender,
        "birthDate": birth.map(Moment::to_fhir_date),
    }))
}

/// Returns the issuer and the value of the Patient ID.
pub(crate) fn issuer_and_patient_id(attributes: &Attributes, issuer: &str) -> (String, String) {
    let stated = issuer_of(attributes);
    let system = if stated.is_empty() { issuer.to_owned() } else { stated };
    (system, attributes.first(tags::PATIENT_ID).trim().to_owned())
}

fn identifiers(attributes: &Attributes, issuer: &str) -> Vec<Value> {
    let others = attributes.items(tags::OTHER_PATIENT_I_DS_SEQUENCE).iter();
    // An identifier without an issuer could belong to any patient, so only the Patient ID may lack
    // one. This also excludes the retired Other Patient IDs (0010,1000), which cannot specify an
    // issuer.
    let others = others.map(|item| (issuer_and_patient_id(item, ""), item));
    let others: Vec<_> = others.filter(|((system, _), _)| !system.is_empty()).collect();
    let (mut system, value) = issuer_and_patient_id(attributes, issuer);
    if issuer_of(attributes).is_empty()
        && let Some(((named, _), _)) = others.iter().find(|((_, other), _)| *other == value)
    {
        system.clone_from(named);
    }
    let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
    for ((system, value), item) in [((system, value), attributes)].into_iter().chain(others) {
        let mut one = identifier(&system, &value);
        if value.is_empty() || !seen.insert((system, value)) {
            continue;
        }
        let qualifiers = item.items(tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE).first();
        let kind = qualifiers.map_or("", |one| one.first(tags::IDENTIFIER_TYPE_CODE));
        if !kind.is_empty() {
            one["type"] = json!({ "coding": [coding(IDENTIFIER_TYPES, kind, "")] });
        }
        found.push(one);
    }
    found
}

/// Returns the identifier system: the universal entity ID, falling back to the local issuer name.
fn issuer_of(attributes: &Attributes) -> String {
    let qualifiers = attributes.items(tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE);
    if let Some(qualifiers) = qualifiers.first() {
        let id = qualifiers.first(tags::UNIVERSAL_ENTITY_ID).trim();
        match qualifiers.first(tags::UNIVERSAL_ENTITY_ID_TYPE).trim() {
            "ISO" if !id.is_empty() => return oid_system(id),
            "URI" | "URL" if !id.is_empty() => return id.to_owned(),
            _ if !id.is_empty() && attributes.first(tags::ISSUER_OF_PATIENT_ID).is_empty() => {
                return id.split_whitespace().collect::<Vec<_>>().join("_");
            }
            _ => {}
        }
    }
    // An identifier system cannot contain whitespace.
    let local = attributes.first(tags::ISSUER_OF_PATIENT_ID).trim();
    local.split_whitespace().collect::<Vec<_>>().join("_")
}

/// Converts each component group of a name to a `HumanName`.
fn names(name: &str) -> Vec<Value> {
    let groups = name.split('=').zip(REPRESENTATIONS);
    let groups: Vec<_> =
        groups.filter(|(group, _)| !group.trim_matches(['^', ' ']).is_empty()).collect();
    let is_one = groups.len() == 1;
    let names = groups.into_iter().map(|(group, representation)| {
        let parts: Vec<&str> = group.split('^').map(str::trim).collect();
        let part = |at: usize| parts.get(at).copied().unwrap_or_default();
        let words = |at: usize| part(at).split_whitespace().collect::<Vec<_>>();
        let given: Vec<&str> = words(1).into_iter().chain(words(2)).collect();
        let extension = json!([{ "url": REPRESENTATION, "valueCode": representation }]);
        json!({
            "extension": if is_one { Value::Null } else { extension },
            "family": part(0),
            "given": given,
            "prefix": [part(3)],
            "suffix": [part(4)],
        })
    });
    names.collect()
}

/// Formats a PN value for display: `Buc^Jérôme` becomes `Jérôme Buc`.
pub(crate) fn display(name: &str) -> String {
    let group = name.split('=').find(|group| !group.trim_matches(['^', ' ']).is_empty());
    let parts: Vec<&str> = group.unwrap_or_default().split('^').map(str::trim).collect();
    let order = [3, 1, 2, 0, 4].into_iter().filter_map(|at| parts.get(at).copied());
    order.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

pub(crate) const IDENTIFIER_TYPES: &str = "http://terminology.hl7.org/CodeSystem/v2-0203";
