//! Formats codes, times and assigning authorities for HL7 v2.

use node_gateway::identity::Authorities;
use schema_hl7::write::{MessageWriter, Part};
use schema_types::time::Timestamp;
use serde_json::Value;

/// FHIR code systems and their names in HL7 table 0396.
const SYSTEMS: [(&str, &str); 15] = [
    ("http://loinc.org", "LN"),
    ("http://snomed.info/sct", "SCT"),
    ("http://unitsofmeasure.org", "UCUM"),
    ("http://hl7.org/fhir/sid/icd-10", "I10"),
    ("http://hl7.org/fhir/sid/icd-10-cm", "I10C"),
    ("http://hl7.org/fhir/sid/icd-9-cm", "I9C"),
    ("http://hl7.org/fhir/sid/cvx", "CVX"),
    ("http://hl7.org/fhir/sid/mvx", "MVX"),
    ("http://hl7.org/fhir/sid/ndc", "NDC"),
    ("http://www.ama-assn.org/go/cpt", "C4"),
    ("http://www.nlm.nih.gov/research/umls/rxnorm", "RXNORM"),
    ("http://www.whocc.no/atc", "ATC"),
    ("urn:iso:std:iso:11073:10101", "MDC"),
    ("urn:iso:std:iso:3166", "ISO3166_1"),
    ("urn:medulla:measure", "99MEDULLA"),
];
/// The URI prefix of code systems that are HL7 v2 tables.
const TABLE: &str = "http://terminology.hl7.org/CodeSystem/v2-";
/// The URI prefix of code systems that have only an HL7 v2 name.
const NAMED: &str = "urn:medulla:code-system:";
/// The URI prefix of assigning authorities that have only a namespace.
const NAMESPACE: &str = "urn:medulla:authority:";

/// Returns the string at a JSON pointer, or an empty string if there is none.
pub(super) fn text<'a>(resource: &'a Value, place: &str) -> &'a str {
    resource.pointer(place).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the items of an array element of a resource.
pub(super) fn items<'a>(resource: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    resource.get(name).and_then(Value::as_array).into_iter().flatten()
}

/// Returns the HL7 v2 name of a code system. A system without one is local (`L`).
pub(super) fn system_name(uri: &str) -> String {
    if let Some((_, name)) = SYSTEMS.iter().find(|(known, _)| *known == uri) {
        return (*name).to_owned();
    }
    match (uri.strip_prefix(TABLE), uri.strip_prefix(NAMED)) {
        (Some(table), _) => format!("HL7{table}"),
        (None, Some(name)) => name.to_owned(),
        (None, None) if uri.is_empty() => String::new(),
        (None, None) => "L".to_owned(),
    }
}

/// Formats a CodeableConcept as CWE: up to two codings and the original text.
pub(super) fn to_cwe(writer: &MessageWriter, concept: &Value) -> String {
    let mut parts = Vec::with_capacity(9);
    for coding in items(concept, "coding").take(2) {
        let (code, display) = (text(coding, "/code"), text(coding, "/display"));
        let display = if display.is_empty() { text(concept, "/text") } else { display };
        parts.extend([writer.escaped(code), writer.escaped(display)]);
        parts.push(writer.escaped(&system_name(text(coding, "/system"))));
    }
    let stated = text(concept, "/text");
    if parts.is_empty() {
        return writer.components(&["", stated]);
    }
    let is_redundant = items(concept, "coding").any(|coding| text(coding, "/display") == stated);
    if !stated.is_empty() && !is_redundant {
        parts.resize(8, String::new());
        parts.push(writer.escaped(stated));
    }
    writer.join_parts(Part::Component, &parts)
}

/// Converts a FHIR date or time to HL7 format, preserving its precision and time zone.
pub(super) fn hl7_time(stated: &str) -> String {
    let (date, time) = stated.split_once('T').unwrap_or((stated, ""));
    let date: String = date.chars().filter(char::is_ascii_digit).collect();
    let zone_at = time.find(['Z', '+', '-']).unwrap_or(time.len());
    let (clock, zone) = time.split_at(zone_at);
    let clock: String = clock.chars().filter(|one| *one != ':').collect();
    let zone = if zone == "Z" { "+0000".to_owned() } else { zone.replace(':', "") };
    format!("{date}{clock}{zone}")
}

/// Formats a timestamp as an HL7 time.
pub fn timestamp_to_hl7(at: Timestamp) -> String {
    hl7_time(&schema_fhir::time::render_instant(at))
}

/// Formats an assigning authority as HD: its namespace, if any, and its universal id.
fn authority(writer: &MessageWriter, known: &Authorities, system: &str) -> String {
    if let Some(namespace) = system.strip_prefix(NAMESPACE) {
        return writer.escaped(namespace);
    }
    let (universal, kind) = match system.strip_prefix("urn:oid:") {
        Some(oid) => (oid, "ISO"),
        None if system.contains(':') => (system, "URI"),
        None => return writer.escaped(system),
    };
    let is_its =
        |(_, facility, root): &(&str, &str, &str)| facility.is_empty() && *root == universal;
    let namespace = known.names().find(is_its).map(|(name, ..)| name.to_uppercase());
    let parts =
        [namespace.unwrap_or_default().as_str(), universal, kind].map(|one| writer.escaped(one));
    writer.join_parts(Part::Subcomponent, &parts)
}

/// Formats an Identifier as CX.
pub(super) fn identifier(writer: &MessageWriter, known: &Authorities, stated: &Value) -> String {
    let by = authority(writer, known, text(stated, "/system"));
    let kind = text(stated, "/type/coding/0/code");
    let value = writer.escaped(text(stated, "/value"));
    if value.is_empty() {
        return value;
    }
    let parts = [value, String::new(), String::new(), by, writer.escaped(kind)];
    writer.join_parts(Part::Component, &parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_keep_their_precision_and_zone() {
        for (fhir, hl7) in [
            ("1961", "1961"),
            ("1961-05-04", "19610504"),
            ("2026-11-20T08:01:00Z", "20261120080100+0000"),
            ("2026-11-20T08:01:00.250+01:00", "20261120080100.250+0100"),
        ] {
            assert_eq!(hl7_time(fhir), hl7);
        }
    }

    #[test]
    fn code_systems_have_the_names_of_table_0396() {
        for (uri, name) in [
            ("http://loinc.org", "LN"),
            ("http://terminology.hl7.org/CodeSystem/v2-0203", "HL70203"),
            ("urn:medulla:code-system:99LAB", "99LAB"),
            ("http://lab.example/codes", "L"),
            ("", ""),
        ] {
            assert_eq!(system_name(uri), name);
        }
    }
}
