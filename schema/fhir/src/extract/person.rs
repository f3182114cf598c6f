//! Extracts demographics from a Patient resource. Elements that the resource omits keep their
//! stored values, because FHIR has no way to delete an element explicitly.

use schema_types::patient::{
    AdministrativeSex, DECEASED_AT_UNKNOWN, DemographicsPatch, FieldUpdate, Identifier,
    IdentityDetails, PersonName,
};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::paths::text;
use super::{PatientLink, PatientLinkRole};
use crate::reference::Reference;
use crate::time::{parse_date, parse_date_time};

/// Extracts the demographics of a Patient resource.
#[must_use]
pub fn demographics(patient: &Value) -> DemographicsPatch {
    let birth_date = text(patient, "birthDate");
    DemographicsPatch {
        identifiers: identifiers(patient),
        name: set(preferred(patient, "name", NAME_USES).and_then(person_name).map(Phi::new)),
        birth_date: set(parse_date(birth_date).map(|_| Phi::new(birth_date.to_owned()))),
        sex: set(sex(text(patient, "gender"))),
        address: set(preferred(patient, "address", ADDRESS_USES).and_then(address).map(Phi::new)),
        phone: set(phone(patient).map(Phi::new)),
        deceased_at: deceased(patient),
        details: details(patient),
    }
}

/// Extracts other names, multiple birth details, and whether the current name is an alias.
fn details(patient: &Value) -> IdentityDetails {
    let current = preferred(patient, "name", NAME_USES);
    let others = list(patient, "name").iter().filter(|name| Some(*name) != current);
    let order = patient.get("multipleBirthInteger").and_then(Value::as_u64);
    let is_multiple = patient.get("multipleBirthBoolean").and_then(Value::as_bool) == Some(true);
    let is_alias = current.is_some_and(|name| matches!(text(name, "use"), "anonymous" | "temp"));
    IdentityDetails {
        other_names: others.filter_map(person_name).map(Phi::new).collect(),
        birth_order: order.and_then(|order| u8::try_from(order).ok()).or(is_multiple.then_some(0)),
        is_unidentified: is_alias.then_some(true),
        ..IdentityDetails::default()
    }
}

/// The values of `HumanName.use` in order of preference for the person's current name.
pub const NAME_USES: &[&str] =
    &["official", "usual", "", "temp", "maiden", "nickname", "anonymous"];
/// The values of `Address.use` in order of preference.
pub const ADDRESS_USES: &[&str] = &["home", "", "temp", "work", "billing"];
/// The values of `ContactPoint.use` in order of preference for the phone number.
pub const PHONE_USES: &[&str] = &["home", "mobile", "", "temp", "work"];

fn set<T>(value: Option<T>) -> FieldUpdate<T> {
    value.map_or(FieldUpdate::Keep, FieldUpdate::Set)
}

/// Extracts the time of death. An explicit `false` clears a recorded death.
fn deceased(patient: &Value) -> FieldUpdate<Timestamp> {
    match patient.get("deceasedBoolean").and_then(Value::as_bool) {
        Some(true) => return FieldUpdate::Set(DECEASED_AT_UNKNOWN),
        Some(false) => return FieldUpdate::Clear,
        None => {}
    }
    set(parse_date_time(text(patient, "deceasedDateTime")).map(|stated| stated.at))
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Returns the entry whose `use` comes first in `uses`. Entries marked `old` are skipped.
fn preferred<'a>(patient: &'a Value, name: &str, uses: &[&str]) -> Option<&'a Value> {
    let entries = list(patient, name);
    uses.iter().find_map(|requested| entries.iter().find(|entry| text(entry, "use") == *requested))
}

pub(super) fn identifiers(patient: &Value) -> Vec<Identifier> {
    let mut found: Vec<Identifier> = list(patient, "identifier")
        .iter()
        .filter(|identifier| !text(identifier, "value").is_empty())
        .map(|identifier| Identifier {
            system: text(identifier, "system").to_owned(),
            value: Phi::new(text(identifier, "value").to_owned()),
            type_code: identifier
                .pointer("/type/coding/0/code")
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned(),
        })
        .collect();
    found.sort();
    found.dedup();
    found
}

fn person_name(name: &Value) -> Option<PersonName> {
    let given: Vec<String> =
        list(name, "given").iter().filter_map(Value::as_str).map(str::to_owned).collect();
    let family = text(name, "family").to_owned();
    let joined = |element: &str| {
        let parts: Vec<&str> = list(name, element).iter().filter_map(Value::as_str).collect();
        parts.join(" ")
    };
    let (prefix, suffix) = (joined("prefix"), joined("suffix"));
    if !family.is_empty() || !given.is_empty() {
        return Some(PersonName { family, given, prefix, suffix });
    }
    let whole = text(name, "text");
    (!whole.is_empty()).then(|| PersonName { family: whole.to_owned(), ..PersonName::default() })
}

fn sex(code: &str) -> Option<AdministrativeSex> {
    match code {
        "female" => Some(AdministrativeSex::Female),
        "male" => Some(AdministrativeSex::Male),
        "other" => Some(AdministrativeSex::Other),
        "unknown" => Some(AdministrativeSex::Unknown),
        _ => None,
    }
}

fn address(address: &Value) -> Option<String> {
    let lines = list(address, "line").iter().filter_map(Value::as_str);
    let parts: Vec<&str> = lines
        .chain(["city", "district", "state", "postalCode", "country"].map(|n| text(address, n)))
        .filter(|part| !part.is_empty())
        .collect();
    let joined = if parts.is_empty() { text(address, "text").to_owned() } else { parts.join(", ") };
    (!joined.is_empty()).then_some(joined)
}

fn phone(patient: &Value) -> Option<String> {
    let entries = list(patient, "telecom");
    let fits = |entry: &Value, requested: &str| {
        matches!(text(entry, "system"), "phone" | "sms")
            && text(entry, "use") == requested
            && !text(entry, "value").is_empty()
    };
    PHONE_USES
        .iter()
        .find_map(|requested| entries.iter().find(|entry| fits(entry, requested)))
        .map(|entry| text(entry, "value").to_owned())
}

pub(super) fn links(patient: &Value) -> Vec<PatientLink> {
    list(patient, "link")
        .iter()
        .filter_map(|link| {
            let role = match text(link, "type") {
                "replaced-by" => PatientLinkRole::ReplacedBy,
                "replaces" => PatientLinkRole::Replaces,
                _ => return None,
            };
            Some(PatientLink {
                role,
                other: Reference::from_value(link.get("other")?)?.into_local_reference(),
            })
        })
        .collect()
}
