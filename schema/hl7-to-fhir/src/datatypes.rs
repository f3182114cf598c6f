//! Conversion of HL7 v2 data types to FHIR data types, following the maps of HL7's v2-to-FHIR
//! project. Empty values are removed by [`compact`].

use schema_conversion::oid_system;
use schema_fhir::render::system_uri;
use schema_fhir::time::render_instant;
use schema_hl7::message::FieldPart;
use schema_hl7::time::{SourceZone, TimeValue, parse_date, parse_time_in};
use schema_types::time::Precision;
use serde_json::{Map, Value, json};

const TABLES: &str = "http://terminology.hl7.org/CodeSystem/v2-";

/// HL7 table 0200 as `HumanName.use`.
pub const NAME_USES: &[(&str, &str)] = &[
    ("BAD", "old"),
    ("D", "usual"),
    ("L", "official"),
    ("R", "official"),
    ("M", "maiden"),
    ("MSK", "anonymous"),
    ("N", "nickname"),
    ("NAV", "temp"),
    ("TEMP", "temp"),
];
/// HL7 table 0190 as `Address.use`.
pub const ADDRESS_USES: &[(&str, &str)] =
    &[("BA", "old"), ("BI", "billing"), ("C", "temp"), ("B", "work"), ("H", "home"), ("O", "work")];
/// HL7 table 0190 as `Address.type`.
pub const ADDRESS_TYPES: &[(&str, &str)] = &[("M", "postal"), ("SH", "postal")];
/// HL7 table 0201 as `ContactPoint.use`.
pub const CONTACT_USES: &[(&str, &str)] = &[("PRN", "home"), ("WPN", "work"), ("PRS", "mobile")];
/// HL7 table 0202 as `ContactPoint.system`.
pub const CONTACT_SYSTEMS: &[(&str, &str)] = &[
    ("PH", "phone"),
    ("CP", "phone"),
    ("FX", "fax"),
    ("BP", "pager"),
    ("Internet", "email"),
    ("X.400", "email"),
    ("MD", "other"),
    ("SAT", "other"),
    ("TDD", "other"),
    ("TTY", "other"),
];
/// Looks up `code` in a two-column table. Returns `None` if it is not listed.
#[must_use]
pub fn lookup_table_code(
    code: &str,
    rows: &[(&'static str, &'static str)],
) -> Option<&'static str> {
    rows.iter().find(|(from, _)| from.eq_ignore_ascii_case(code)).map(|(_, to)| *to)
}

/// Recursively removes empty values: `null` and empty strings, arrays and objects.
#[must_use]
pub fn compact(value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::String(text) => (!text.trim().is_empty()).then_some(Value::String(text)),
        Value::Array(items) => {
            let items: Vec<Value> = items.into_iter().filter_map(compact).collect();
            (!items.is_empty()).then_some(Value::Array(items))
        }
        Value::Object(fields) => {
            let non_empty = |(name, value)| compact(value).map(|value| (name, value));
            let fields: Map<String, Value> = fields.into_iter().filter_map(non_empty).collect();
            (!fields.is_empty()).then_some(Value::Object(fields))
        }
        Value::Bool(_) | Value::Number(_) => Some(value),
    }
}

/// Normalises a code for FHIR: trims it and collapses inner whitespace to single spaces.
#[must_use]
pub fn code(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A coding of an HL7 table.
#[must_use]
pub fn table_coding(table: &str, code: &str) -> Value {
    json!({ "system": format!("{TABLES}{table}"), "code": code })
}

/// The URI of a code system by its name in HL7 table 0396, or of a table of HL7 v2.
#[must_use]
pub fn coding_system(name: &str) -> String {
    let upper = name.to_ascii_uppercase();
    let table = upper.strip_prefix("HL7").map(|rest| rest.trim_start_matches(['-', ' ', '_']));
    let is_number = |text: &&str| text.len() == 4 && text.bytes().all(|b| b.is_ascii_digit());
    if let Some(table) = table.filter(is_number) {
        return format!("{TABLES}{table}");
    }
    if upper.contains('.') && upper.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return oid_system(&upper);
    }
    let known = match upper.as_str() {
        "I9" | "I9C" | "I9CDX" | "ICD9" | "ICD-9-CM" => "http://hl7.org/fhir/sid/icd-9-cm",
        "I10C" | "ICD10CM" | "ICD-10-CM" => "http://hl7.org/fhir/sid/icd-10-cm",
        "ICD-10" => "http://hl7.org/fhir/sid/icd-10",
        "C4" | "CPT" | "CPT4" | "CPT-4" => "http://www.ama-assn.org/go/cpt",
        "HPC" | "HCPCS" => "urn:oid:2.16.840.1.113883.6.285",
        "NDC" => "http://hl7.org/fhir/sid/ndc",
        "MVX" => "http://hl7.org/fhir/sid/mvx",
        "CDCREC" => "urn:oid:2.16.840.1.113883.6.238",
        "NCIT" => "http://ncicb.nci.nih.gov/xml/owl/EVS/Thesaurus.owl",
        "UNII" => "http://fdasis.nlm.nih.gov",
        _ => return system_uri(name),
    };
    known.to_owned()
}

/// Converts DT, DTM or TS to `date` or `dateTime`, preserving the precision and converting times to
/// UTC. Returns `None` if the time is unknown.
///
/// # Errors
/// Fails if the text is not a valid time. The error does not include the value.
pub fn date_time(text: &str, zone: &SourceZone) -> Result<Option<String>, &'static str> {
    let stated = match parse_time_in(text, zone) {
        TimeValue::Time(stated) => stated,
        TimeValue::Unknown => return Ok(None),
        TimeValue::Unreadable(reason) => return Err(reason),
    };
    match stated.precision {
        Precision::Year | Precision::Month | Precision::Day => parse_date(text),
        Precision::Hour | Precision::Minute | Precision::Second | Precision::Fraction => {
            Ok(Some(render_instant(stated.at)))
        }
    }
}

/// Converts CE, CWE, CNE or IS to a `CodeableConcept` with one coding per triplet. `table` is the
/// default code system for codes that specify none; empty means unknown.
#[must_use]
pub fn concept(element: &FieldPart<'_>, table: &str) -> Option<Value> {
    concept_of(&|number| element.component(number).value(), table)
}

/// Converts a coded element whose parts are supplied by a function, for example from subcomponents.
#[must_use]
pub fn concept_of(element: &dyn Fn(usize) -> String, table: &str) -> Option<Value> {
    let codings = [(1, 7), (4, 8), (10, 13)].into_iter().filter_map(|(first, version)| {
        let part = |offset: usize| element(first + offset);
        let (code, system) = (code(&part(0)), part(2));
        let by_table = (first == 1 && !table.is_empty()).then(|| format!("{TABLES}{table}"));
        let system = if system.is_empty() { by_table } else { Some(coding_system(&system)) };
        let version = element(version);
        let coding =
            json!({ "system": system, "version": version, "code": code, "display": part(1) });
        (!code.is_empty()).then_some(coding)
    });
    let codings: Vec<Value> = codings.collect();
    let original = element(9);
    let text = match (original.is_empty(), codings.is_empty()) {
        (true, true) => [2, 5].map(element).join(" "),
        _ => original,
    };
    compact(json!({ "coding": codings, "text": text.trim() }))
}

/// Converts XPN, or XCN from its second component, to a `HumanName`. `first` is the component
/// number of the family name.
#[must_use]
pub fn human_name(name: &FieldPart<'_>, first: usize, use_at: usize) -> Option<Value> {
    let part = |offset: usize| name.component(first + offset).value();
    let family = name.component(first).subcomponent(1).value();
    let given = [part(1), part(2)];
    let has_name = !family.is_empty() || given.iter().any(|given| !given.is_empty());
    let used_as = lookup_table_code(&name.component(use_at).value(), NAME_USES);
    let named = json!({
        "use": used_as,
        "family": family,
        "given": given,
        "prefix": [part(4)],
        "suffix": [part(3), part(5)],
    });
    if has_name { compact(named) } else { None }
}

/// Converts XAD to an `Address`.
#[must_use]
pub fn address(address: &FieldPart<'_>) -> Option<Value> {
    let part = |number: usize| address.component(number).value();
    let street = address.component(1);
    let lines = [1, 2, 3].map(|number| street.subcomponent(number).value());
    let kind = part(7);
    let written = compact(json!({
        "line": [lines[0], lines[1], lines[2], part(2)],
        "city": part(3),
        "district": address.component(9).subcomponent(1).value(),
        "state": part(4),
        "postalCode": part(5),
        "country": part(6),
    }))?;
    let Value::Object(mut fields) = written else { return None };
    for (name, rows) in [("type", ADDRESS_TYPES), ("use", ADDRESS_USES)] {
        if let Some(known) = lookup_table_code(&kind, rows) {
            fields.shift_insert(0, name.to_owned(), Value::from(known));
        }
    }
    Some(Value::Object(fields))
}

/// Converts XTN to a `ContactPoint`. `default_use` applies if the message specifies no use.
#[must_use]
pub fn contact(contact: &FieldPart<'_>, default_use: Option<&str>) -> Option<Value> {
    let part = |number: usize| contact.component(number).value();
    let (equipment, mail) = (part(3), part(4));
    let is_mail = !mail.is_empty() && matches!(equipment.as_str(), "" | "Internet" | "X.400");
    let value = if is_mail { mail } else { number_of(contact) };
    if value.is_empty() {
        return None;
    }
    let system =
        if is_mail { Some("email") } else { lookup_table_code(&equipment, CONTACT_SYSTEMS) };
    let is_mobile = equipment == "CP";
    let stated = lookup_table_code(&part(2), CONTACT_USES).or(default_use);
    let used_for = if is_mobile { Some("mobile") } else { stated };
    compact(json!({ "system": system.unwrap_or("phone"), "value": value, "use": used_for }))
}

/// Returns the telephone number, either as sent in one piece or assembled from its components.
fn number_of(contact: &FieldPart<'_>) -> String {
    let part = |number: usize| contact.component(number).value();
    let [country, area, local, extension] = [5, 6, 7, 8].map(part);
    if local.is_empty() {
        let whole = part(12);
        return if whole.is_empty() { part(1) } else { whole };
    }
    let country = if country.is_empty() { country } else { format!("+{country}") };
    let extension = if extension.is_empty() { extension } else { format!("X{extension}") };
    let pieces = [country, area, local, extension].into_iter().filter(|piece| !piece.is_empty());
    pieces.collect::<Vec<_>>().join(" ")
}

/// Converts every non-empty repetition of a field.
#[must_use]
pub fn each(field: &FieldPart<'_>, map: impl Fn(&FieldPart<'_>) -> Option<Value>) -> Value {
    Value::Array(field.repetitions().filter_map(|one| map(&one)).collect())
}
