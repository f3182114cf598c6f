//! Builds a FHIR Encounter from the state derived from ADT events, the other visit details in
//! messages, and any content written through the FHIR API. If a stored value is equivalent to the
//! new one, the stored representation is preserved.

use schema_fhir::extract::EncounterLifecycle;
use schema_fhir::time::{parse_date_time, render_instant};
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::clinical::EncounterClass;
use schema_types::ids::{EncounterId, qualified_name};
use schema_types::patient::{Encounter, EncounterStatus};
use schema_types::time::Timestamp;
use serde_json::{Map, Value, json};

use super::datatypes::{Mapping, table_coding};
use super::location_history::location_periods;
use super::visit::VisitDetails;

const CLASSES: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";

/// The inputs from which an Encounter is built.
pub(super) struct EncounterSources<'a> {
    /// The patient's key.
    pub(super) patient: &'a str,
    /// The encounter id.
    pub(super) id: &'a EncounterId,
    /// The state derived from ADT events, or `None` if only results refer to the encounter.
    pub(super) stay: Option<&'a Encounter>,
    /// The visit details in the message.
    pub(super) words: VisitDetails,
    /// Whether newer messages were already received. If so, their values take precedence.
    pub(super) is_late: bool,
}

const fn class_coding(class: EncounterClass) -> Option<(&'static str, &'static str)> {
    match class {
        EncounterClass::Unknown => None,
        EncounterClass::Inpatient => Some(("IMP", "inpatient encounter")),
        EncounterClass::Outpatient => Some(("AMB", "ambulatory")),
        EncounterClass::Emergency => Some(("EMER", "emergency")),
        EncounterClass::PreAdmission => Some(("PRENC", "pre-admission")),
        EncounterClass::Virtual => Some(("VR", "virtual")),
    }
}

/// Returns `Encounter.status` and the corresponding lifecycle state.
fn status(stay: Option<&Encounter>) -> (&'static str, EncounterLifecycle) {
    let Some(stay) = stay else { return ("unknown", EncounterLifecycle::Unknown) };
    match stay.status {
        EncounterStatus::Planned => ("planned", EncounterLifecycle::Planned),
        EncounterStatus::Open if stay.on_leave => ("onleave", EncounterLifecycle::Open),
        EncounterStatus::Open => ("in-progress", EncounterLifecycle::Open),
        EncounterStatus::Discharged => ("finished", EncounterLifecycle::Finished),
        EncounterStatus::Cancelled => ("cancelled", EncounterLifecycle::Cancelled),
    }
}

/// Builds the updated Encounter. `stored` is the current version, if any.
pub(super) fn build_encounter(
    mapping: &Mapping<'_>,
    stored: Option<Value>,
    sources: EncounterSources<'_>,
    context: &ExtractContext,
) -> Map<String, Value> {
    let EncounterSources { patient, id, stay, words, is_late } = sources;
    let specified = stored.clone().and_then(|stored| Resource::from_value(stored).ok());
    let specified = specified.and_then(|resource| extract(&resource, context).encounter);
    let mut converted = match stored {
        Some(Value::Object(stored)) => stored,
        Some(_) | None => Map::new(),
    };
    let (status, life) = status(stay);
    let is_leave = |status: Option<&Value>| status.and_then(Value::as_str) == Some("onleave");
    let status_agrees = specified.as_ref().is_some_and(|specified| specified.lifecycle == life)
        && is_leave(converted.get("status")) == (status == "onleave");
    if !status_agrees && (stay.is_some() || specified.is_none()) {
        converted.insert("status".to_owned(), Value::from(status));
    }
    let class = stay.map_or(EncounterClass::Unknown, |stay| stay.class);
    let is_same_class = specified.as_ref().is_some_and(|specified| specified.class == class);
    let known = class_coding(class)
        .map(|(code, display)| json!({ "system": CLASSES, "code": code, "display": display }));
    match known {
        Some(class) if !is_same_class => drop(converted.insert("class".to_owned(), class)),
        None if !converted.contains_key("class") => {
            let unknown = || table_coding("0004", "U");
            converted.insert("class".to_owned(), words.class.clone().unwrap_or_else(unknown));
        }
        Some(_) | None => {}
    }
    if let Some(stay) = stay {
        set_period(&mut converted, stay);
        set_locations(mapping, &mut converted, stay);
    }
    let numbers = visit_number_from_id(mapping, patient, id)
        .into_iter()
        .filter(|_| words.identifiers.is_empty());
    add_identifiers(mapping, &mut converted, words.identifiers.iter().cloned().chain(numbers));
    apply_visit_details(&mut converted, words, is_late);
    drop_late_start(&mut converted);
    converted
}

/// Removes the start of the period if it is after the end, which FHIR forbids (per-1). This can
/// happen when messages arrive out of order and the discharge precedes the start in an earlier
/// version. The start is then unknown, but the timeline keeps both events.
fn drop_late_start(converted: &mut Map<String, Value>) {
    let Some(Value::Object(period)) = converted.get_mut("period") else { return };
    let time = |name: &str| {
        let text =
            period.get(name)?.as_str().filter(|text| name == "start" || text.contains('T'))?;
        Some(parse_date_time(text)?.at)
    };
    if time("start").zip(time("end")).is_some_and(|(start, end)| start > end) {
        period.shift_remove("start");
    }
}

/// Sets the start and end of the encounter. A stored time that denotes the same instant is left
/// unchanged.
fn set_period(converted: &mut Map<String, Value>, stay: &Encounter) {
    let mut period = match converted.get("period") {
        Some(Value::Object(period)) => period.clone(),
        Some(_) | None => Map::new(),
    };
    let mut set = |name: &str, at: Option<Timestamp>| {
        let written = period.get(name).and_then(Value::as_str).and_then(parse_date_time);
        match at {
            Some(at) if written.map(|written| written.at) != Some(at) => {
                period.insert(name.to_owned(), Value::from(render_instant(at)));
            }
            None if name == "end" => drop(period.shift_remove(name)),
            Some(_) | None => {}
        }
    };
    set("start", stay.started_at);
    set("end", stay.ended_at);
    if period.is_empty() {
        converted.shift_remove("period");
    } else {
        converted.insert("period".to_owned(), Value::Object(period));
    }
}

/// Sets the locations from HL7 messages. If all locations were written through the FHIR API, they
/// are left unchanged.
fn set_locations(mapping: &Mapping<'_>, converted: &mut Map<String, Value>, stay: &Encounter) {
    let is_by_fhir = |id: &str| id.starts_with("fhir-encounter/");
    let has_adt_events = stay.movements.iter().any(|one| !is_by_fhir(&one.message_id));
    let places = location_periods(&stay.movements);
    if !has_adt_events || places.is_empty() {
        return;
    }
    let is_planned = stay.status == EncounterStatus::Planned;
    let facility = places.last().and_then(|last| mapping.facility_reference(&last.place.facility));
    let listed = places.iter().filter_map(|one| {
        let status = match (&one.until, is_planned) {
            (Some(_), _) => "completed",
            (None, true) => "planned",
            (None, false) => "active",
        };
        let until = one.until.map(render_instant);
        let mut period = json!({ "start": render_instant(one.from) });
        if let (Some(until), Some(map)) = (until, period.as_object_mut()) {
            map.insert("end".to_owned(), Value::from(until));
        }
        Some(json!({ "location": mapping.place(&one.place)?, "status": status, "period": period }))
    });
    converted.insert("location".to_owned(), listed.collect());
    if let Some(facility) = facility.filter(|_| !converted.contains_key("serviceProvider")) {
        converted.insert("serviceProvider".to_owned(), facility);
    }
}

/// Recovers the visit number from the encounter id, for use when the message does not provide one.
fn visit_number_from_id(mapping: &Mapping<'_>, patient: &str, id: &EncounterId) -> Option<Value> {
    let name = id.as_str();
    // The id has the patient key as a prefix if another patient's encounter has the same number.
    let own = name.strip_prefix(patient).and_then(|rest| rest.strip_prefix('.'));
    let name = own.unwrap_or(name);
    let whole = name.rsplit_once("-x").map_or(name, |(whole, _)| whole);
    let parts = whole.match_indices('.').map(|(at, _)| (&whole[..at], &whole[at + 1..]));
    let named = parts.into_iter().find(|(by, number)| qualified_name(by, number) == name);
    let (assigner, number) = named?;
    let kind = json!({ "coding": [table_coding("0203", "VN")] });
    Some(json!({ "type": kind, "system": mapping.system(assigner, ""), "value": number }))
}

/// Adds the identifiers that are not yet present under any alias of their assigning authority.
pub(super) fn add_identifiers(
    mapping: &Mapping<'_>,
    converted: &mut Map<String, Value>,
    identifiers: impl Iterator<Item = Value>,
) {
    let text = |one: &Value, name: &str| {
        one.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let mut known = match converted.get("identifier") {
        Some(Value::Array(known)) => known.clone(),
        Some(_) | None => Vec::new(),
    };
    for identifier in identifiers {
        let (system, value) = (text(&identifier, "system"), text(&identifier, "value"));
        let same = known.iter_mut().find(|one| {
            let stated = text(one, "system");
            text(one, "value") == value
                && (stated.is_empty()
                    || system.is_empty()
                    || mapping.authorities.are_same(&stated, &system))
        });
        match same {
            // The assigning authority was missing or was stored under another alias.
            Some(same) if !system.is_empty() => {
                if let Some(map) = same.as_object_mut() {
                    map.insert("system".to_owned(), Value::from(system));
                }
            }
            Some(_) => {}
            None => known.push(identifier),
        }
    }
    if !known.is_empty() {
        converted.insert("identifier".to_owned(), Value::Array(known));
    }
}

/// Applies the remaining visit details in the message.
fn apply_visit_details(converted: &mut Map<String, Value>, words: VisitDetails, is_late: bool) {
    overlay(converted, words.elements, is_late);
    if !words.hospitalization.is_empty() {
        let mut hospitalization = match converted.get("hospitalization") {
            Some(Value::Object(known)) => known.clone(),
            Some(_) | None => Map::new(),
        };
        overlay(&mut hospitalization, words.hospitalization, is_late);
        if hospitalization.is_empty() {
            converted.shift_remove("hospitalization");
        } else {
            converted.insert("hospitalization".to_owned(), Value::Object(hospitalization));
        }
    }
    let mut participants = list(converted, "participant");
    let role = |one: &Value| {
        let code = one.pointer("/type/0/coding/0/code");
        code.and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let person = |one: &Value| one.pointer("/individual/reference").cloned();
    let is_in_message = |one: &Value| {
        words
            .participants
            .iter()
            .any(|specified| role(specified) == role(one) && person(specified) == person(one))
    };
    if !is_late {
        participants.retain(|one| !words.roles.contains(&role(one)) || is_in_message(one));
    }
    for specified in &words.participants {
        let is_taken = participants.iter().any(|one| {
            role(one) == role(specified) && (is_late || person(one) == person(specified))
        });
        if !is_taken {
            participants.push(specified.clone());
        }
    }
    set_list(converted, "participant", participants);
    let mut diagnoses = list(converted, "diagnosis");
    for specified in words.diagnoses {
        let condition = specified.pointer("/condition/reference");
        let known =
            diagnoses.iter_mut().find(|one| one.pointer("/condition/reference") == condition);
        match known {
            Some(known) if !is_late => *known = specified,
            Some(_) => {}
            None => diagnoses.push(specified),
        }
    }
    set_list(converted, "diagnosis", diagnoses);
}

/// Replaces elements. Values from an out-of-order message only fill in missing elements.
fn overlay(converted: &mut Map<String, Value>, specified: Map<String, Value>, is_late: bool) {
    for (name, value) in specified {
        if is_late && (value.is_null() || converted.contains_key(&name)) {
            continue;
        }
        if value.is_null() {
            converted.shift_remove(&name);
        } else {
            converted.insert(name, value);
        }
    }
}

fn list(converted: &Map<String, Value>, name: &str) -> Vec<Value> {
    converted.get(name).and_then(Value::as_array).cloned().unwrap_or_default()
}

fn set_list(converted: &mut Map<String, Value>, name: &str, items: Vec<Value>) {
    if items.is_empty() {
        converted.shift_remove(name);
    } else {
        converted.insert(name.to_owned(), Value::Array(items));
    }
}
