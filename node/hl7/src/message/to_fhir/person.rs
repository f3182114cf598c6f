//! Updates a Patient resource that was written through FHIR with the demographics in an ADT
//! message. Elements that HL7 v2 does not cover are retained.

use schema_fhir::extract::{ADDRESS_USES, NAME_USES, PHONE_USES};
use schema_fhir::render::gender_code;
use schema_fhir::time::render_instant;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_hl7::message::Segment;
use schema_types::patient::{DECEASED_AT_UNKNOWN, Demographics, DemographicsPatch, FieldUpdate};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::{Map, Value, json};

use super::datatypes::{Mapping, address, contact, human_name};
use super::encounter::add_identifiers;

/// The change to apply to an element.
enum Change {
    Keep,
    Remove,
    Set,
}

/// Determines the change to an element of the Patient resource. It changes only if the patient
/// record accepted the message's value (`incoming` equals `known`) and the resource (`written`) has
/// a different one.
fn change<T: PartialEq>(
    incoming: &FieldUpdate<T>,
    known: Option<&T>,
    written: &FieldUpdate<T>,
    is_same: impl Fn(&T, &T) -> bool,
) -> Change {
    match (incoming, written) {
        (FieldUpdate::Set(incoming), _) if known != Some(incoming) => Change::Keep,
        (FieldUpdate::Set(incoming), FieldUpdate::Set(written)) if is_same(incoming, written) => {
            Change::Keep
        }
        (FieldUpdate::Set(_), _) => Change::Set,
        (FieldUpdate::Clear, FieldUpdate::Set(_)) if known.is_none() => Change::Remove,
        (FieldUpdate::Clear | FieldUpdate::Keep, _) => Change::Keep,
    }
}

/// Returns the sorted lower-case words of a text, ignoring punctuation and spacing.
fn words(text: &Phi<String>) -> Vec<String> {
    let parts = text.expose().split(|one: char| !one.is_alphanumeric());
    let mut parts: Vec<String> =
        parts.filter(|part| !part.is_empty()).map(str::to_lowercase).collect();
    parts.sort_unstable();
    parts
}

/// Replaces the list entry that represents the patient's current value, or adds one.
fn replace(
    patient: &mut Map<String, Value>,
    name: &str,
    uses: &[&str],
    fits: impl Fn(&Value) -> bool,
    entry: Option<Value>,
) {
    let mut entries = match patient.get(name) {
        Some(Value::Array(entries)) => entries.clone(),
        Some(_) | None => Vec::new(),
    };
    let used_as =
        |one: &Value| one.get("use").and_then(Value::as_str).unwrap_or_default().to_owned();
    let place = uses
        .iter()
        .find_map(|wanted| entries.iter().position(|one| fits(one) && used_as(one) == *wanted));
    match (place, entry) {
        (Some(place), Some(mut entry)) => {
            let before = entries.remove(place);
            if let (Some(stated), Some(map)) = (before.get("use"), entry.as_object_mut()) {
                map.insert("use".to_owned(), stated.clone());
            }
            entries.insert(place, entry);
        }
        (Some(place), None) => drop(entries.remove(place)),
        (None, Some(entry)) => entries.insert(0, entry),
        (None, None) => {}
    }
    if entries.is_empty() {
        patient.shift_remove(name);
    } else {
        patient.insert(name.to_owned(), Value::Array(entries));
    }
}

/// Returns the Patient with the message applied. `known` contains the record's demographics after
/// the message.
pub(super) fn patient(
    mapping: &Mapping<'_>,
    stored: Value,
    pid: &Segment<'_>,
    incoming: &DemographicsPatch,
    known: &Demographics,
    context: &ExtractContext,
) -> Option<Map<String, Value>> {
    let written = extract(&Resource::from_value(stored.clone()).ok()?, context).demographics?;
    let Value::Object(mut converted) = stored else { return None };
    let is_equal = |one: &Phi<String>, other: &Phi<String>| one == other;
    let is_alike = |one: &Phi<String>, other: &Phi<String>| words(one) == words(other);
    let any = |_: &Value| true;
    let legal = pid.field(5);
    let legal = || {
        let names = legal.repetitions().filter_map(|name| human_name(&name, 1, 7));
        let mut names: Vec<Value> = names.collect();
        let is_legal =
            |one: &Value| matches!(one.get("use").and_then(Value::as_str), None | Some("official"));
        let place = names.iter().position(is_legal).unwrap_or(0);
        (place < names.len()).then(|| names.swap_remove(place))
    };
    match change(&incoming.name, known.name.value.as_ref(), &written.name, |one, other| {
        one == other
    }) {
        Change::Keep => {}
        Change::Set => replace(&mut converted, "name", NAME_USES, any, legal()),
        Change::Remove => replace(&mut converted, "name", NAME_USES, any, None),
    }
    match change(&incoming.address, known.address.value.as_ref(), &written.address, is_alike) {
        Change::Keep => {}
        Change::Set => {
            let entry = pid.field(11).repetitions().find_map(|one| address(&one));
            replace(&mut converted, "address", ADDRESS_USES, any, entry);
        }
        Change::Remove => replace(&mut converted, "address", ADDRESS_USES, any, None),
    }
    let is_phone = |one: &Value| one.get("system").and_then(Value::as_str) != Some("email");
    match change(&incoming.phone, known.phone.value.as_ref(), &written.phone, is_alike) {
        Change::Keep => {}
        Change::Set => {
            let numbers = pid.field(13);
            let mut numbers = numbers.repetitions().filter_map(|one| contact(&one, None));
            let entry = numbers.find(is_phone);
            replace(&mut converted, "telecom", PHONE_USES, is_phone, entry);
        }
        Change::Remove => replace(&mut converted, "telecom", PHONE_USES, is_phone, None),
    }
    let born = known.birth_date.value.as_ref();
    let text = born.map(|born| Value::from(born.expose().as_str()));
    let born = change(&incoming.birth_date, born, &written.birth_date, is_equal);
    set(&mut converted, "birthDate", born, text);
    let sex = known.sex.value;
    let code = sex.map(|sex| Value::from(gender_code(sex)));
    let sex = change(&incoming.sex, sex.as_ref(), &written.sex, |one, other| one == other);
    set(&mut converted, "gender", sex, code);
    set_death(&mut converted, &incoming.deceased_at, &written.deceased_at, known.deceased_at.value);
    let numbers = pid.field(3);
    let numbers = numbers.repetitions().filter_map(|number| mapping.identifier(&number, ""));
    add_identifiers(mapping, &mut converted, numbers);
    Some(converted)
}

fn set(patient: &mut Map<String, Value>, name: &str, change: Change, value: Option<Value>) {
    match (change, value) {
        (Change::Set, Some(value)) => drop(patient.insert(name.to_owned(), value)),
        (Change::Remove, _) => drop(patient.shift_remove(name)),
        (Change::Keep | Change::Set, _) => {}
    }
}

fn set_death(
    patient: &mut Map<String, Value>,
    incoming: &FieldUpdate<Timestamp>,
    written: &FieldUpdate<Timestamp>,
    known: Option<Timestamp>,
) {
    let change = change(incoming, known.as_ref(), written, |one, other| one == other);
    if matches!(change, Change::Keep) {
        return;
    }
    patient.shift_remove("deceasedBoolean");
    patient.shift_remove("deceasedDateTime");
    match (change, known) {
        (Change::Set, Some(DECEASED_AT_UNKNOWN)) => {
            patient.insert("deceasedBoolean".to_owned(), json!(true));
        }
        (Change::Set, Some(at)) => {
            patient.insert("deceasedDateTime".to_owned(), Value::from(render_instant(at)));
        }
        (Change::Set | Change::Remove | Change::Keep, _) => {}
    }
}
