//! Converts imaging orders and their appointments to modality worklist steps (PS3.4 annex K).

use chrono::{DateTime, Duration, NaiveDateTime};
use dicom_dictionary_std::tags;
use schema_types::ids::MessageDigest;
use serde_json::Value;

use crate::attributes::{AttributeValue, Attributes};
use crate::study::scheme_of;

/// The category and service codes that indicate imaging, with their modality if they imply one (HL7
/// table 0074, SNOMED CT).
const SERVICES: [(&str, &str); 17] = [
    ("363679005", ""),
    ("IMG", ""),
    ("RAD", ""),
    ("RX", ""),
    ("CT", "CT"),
    ("NMR", "MR"),
    ("MR", "MR"),
    ("RUS", "US"),
    ("US", "US"),
    ("CUS", "US"),
    ("VUS", "US"),
    ("OUS", "US"),
    ("NMS", "NM"),
    ("NM", "NM"),
    ("MG", "MG"),
    ("PT", "PT"),
    ("XRC", "XA"),
];

/// The words in procedure names that indicate a modality.
const MODALITY_KEYWORDS: [(&str, &str); 22] = [
    ("CT", "CT"),
    ("MR", "MR"),
    ("MRI", "MR"),
    ("MRA", "MR"),
    ("US", "US"),
    ("ULTRASOUND", "US"),
    ("SONOGRAPHY", "US"),
    ("ECHOCARDIOGRAPHY", "US"),
    ("XR", "DX"),
    ("XRAY", "DX"),
    ("X-RAY", "DX"),
    ("RADIOGRAPH", "DX"),
    ("RADIOGRAPHY", "DX"),
    ("CR", "CR"),
    ("DX", "DX"),
    ("MG", "MG"),
    ("MAMMOGRAPHY", "MG"),
    ("MAMMOGRAM", "MG"),
    ("PET", "PT"),
    ("NM", "NM"),
    ("RF", "RF"),
    ("XA", "XA"),
];

/// The maximum length of a Short String (SH) value.
const SHORT_LENGTH_MAX: usize = 16;

/// The FHIR resources and the time zone from which a Scheduled Procedure Step is built.
#[derive(Clone, Copy)]
pub struct Ordered<'a> {
    /// The ServiceRequest.
    pub order: &'a Value,
    /// The Patient of the order.
    pub patient: &'a Value,
    /// The Appointment, if the order is scheduled.
    pub appointment: Option<&'a Value>,
    /// The UTC offset at the location of the modalities, in seconds east.
    pub east_seconds: &'a (dyn Fn(NaiveDateTime) -> i32 + Sync),
}

impl std::fmt::Debug for Ordered<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Ordered")
    }
}

/// Builds a worklist step, or returns `None` if the order is not for imaging. Unknown attributes
/// are present but empty.
#[must_use]
pub fn worklist_step(ordered: &Ordered<'_>) -> Option<Attributes> {
    let Ordered { order, patient, appointment, east_seconds } = *ordered;
    let modality = modality(order)?;
    let mut item = Attributes::default();
    let planned = appointment.and_then(|one| one["start"].as_str());
    let times = ["/occurrenceDateTime", "/occurrencePeriod/start", "/authoredOn"];
    let stated = times.iter().find_map(|place| order.pointer(place).and_then(Value::as_str));
    let (date, time) = local(planned.or(stated).unwrap_or_default(), east_seconds);
    let number = order_number(order);
    let procedure = procedure(order);
    let code = codes(&order["code"]);
    let state = if has_step_in_progress(order) { "STARTED" } else { "SCHEDULED" };
    for (tag, text) in [
        (tags::MODALITY, modality),
        (tags::SCHEDULED_STATION_AE_TITLE, ""),
        (tags::SCHEDULED_STATION_NAME, ""),
        (tags::SCHEDULED_PROCEDURE_STEP_START_DATE, &date),
        (tags::SCHEDULED_PROCEDURE_STEP_START_TIME, &time),
        (tags::SCHEDULED_PERFORMING_PHYSICIAN_NAME, ""),
        (tags::SCHEDULED_PROCEDURE_STEP_DESCRIPTION, &procedure),
        (tags::SCHEDULED_PROCEDURE_STEP_ID, &number),
        (tags::SCHEDULED_PROCEDURE_STEP_LOCATION, ""),
        (tags::SCHEDULED_PROCEDURE_STEP_STATUS, state),
    ] {
        item.set(tag, text);
    }
    item.put(tags::SCHEDULED_PROTOCOL_CODE_SEQUENCE, AttributeValue::Items(code.clone()));
    let mut step = person(patient);
    let requester = order.pointer("/requester/display").and_then(Value::as_str).unwrap_or_default();
    let reason = order.pointer("/reasonCode/0/text").and_then(Value::as_str).unwrap_or_default();
    let priority = match order["priority"].as_str().unwrap_or("routine") {
        "stat" | "asap" => "STAT",
        "urgent" => "HIGH",
        _ => "ROUTINE",
    };
    for (tag, text) in [
        (tags::STUDY_INSTANCE_UID, study_uid(order).as_str()),
        (tags::ACCESSION_NUMBER, &number),
        (tags::REQUESTED_PROCEDURE_ID, &number),
        (tags::REQUESTED_PROCEDURE_DESCRIPTION, &procedure),
        (tags::REQUESTED_PROCEDURE_PRIORITY, priority),
        (tags::REASON_FOR_THE_REQUESTED_PROCEDURE, reason),
        (tags::REQUESTING_PHYSICIAN, &name_of(requester)),
        (tags::REFERRING_PHYSICIAN_NAME, &name_of(requester)),
        (tags::ADMISSION_ID, ""),
        (tags::CURRENT_PATIENT_LOCATION, ""),
    ] {
        step.set(tag, text);
    }
    step.put(tags::REQUESTED_PROCEDURE_CODE_SEQUENCE, AttributeValue::Items(code));
    step.put(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE, AttributeValue::Items(vec![item]));
    Some(step)
}

/// Returns whether a performed procedure step (MPPS) of the order is in progress.
pub(crate) fn has_step_in_progress(order: &Value) -> bool {
    let extensions = order["extension"].as_array();
    extensions.into_iter().flatten().any(|one| one["url"] == STEP_IN_PROGRESS_URL)
}

/// Returns whether an item of an MPPS Scheduled Step Attributes Sequence refers to this order, by
/// the study UID from the worklist or by the order number.
pub(crate) fn is_step_of(order: &Value, item: &Attributes) -> bool {
    let number = order_number(order);
    let names = [tags::ACCESSION_NUMBER, tags::REQUESTED_PROCEDURE_ID];
    item.first(tags::STUDY_INSTANCE_UID) == study_uid(order)
        || (!number.is_empty() && names.iter().any(|tag| item.text(*tag).trim() == number))
}

/// Returns the modality of an order, which is empty if unspecified. Returns `None` if the order is
/// not for imaging.
fn modality(order: &Value) -> Option<&'static str> {
    let codings = |concept: &Value| -> Vec<Value> {
        concept["coding"].as_array().cloned().unwrap_or_default()
    };
    let categories = order["category"].as_array().into_iter().flatten().flat_map(codings);
    let of_category = categories
        .filter_map(|coding| coding["code"].as_str().map(str::to_ascii_uppercase))
        .find_map(|code| SERVICES.iter().find(|(known, _)| *known == code).map(|(_, kind)| *kind));
    if of_category.is_some_and(|kind| !kind.is_empty()) {
        return of_category;
    }
    let code = &order["code"];
    let displays = codings(code).into_iter().map(|coding| coding["display"].clone());
    let texts = displays.chain([code["text"].clone()]);
    let words = texts.filter_map(|text| text.as_str().map(str::to_ascii_uppercase));
    let word = words.into_iter().find_map(|text| {
        // Match only the first word of a procedure name. Elsewhere, the same word may mean
        // something else.
        let first = text.split([' ', ',', '-', '.', '/']).next().unwrap_or_default();
        let is_whole = |known: &str| first == known || text.starts_with(&format!("{known} "));
        MODALITY_KEYWORDS.iter().find(|(known, _)| is_whole(known)).map(|(_, kind)| *kind)
    });
    word.or(of_category)
}

fn procedure(order: &Value) -> String {
    let code = &order["code"];
    let text = code["text"].as_str().or_else(|| code.pointer("/coding/0/display")?.as_str());
    text.unwrap_or_default().chars().take(64).collect()
}

fn codes(concept: &Value) -> Vec<Attributes> {
    let codings = concept["coding"].as_array().into_iter().flatten().filter_map(|coding| {
        let code = coding["code"].as_str()?;
        let system = coding["system"].as_str().unwrap_or_default();
        let mut item = Attributes::default();
        let is_short = code.len() <= SHORT_LENGTH_MAX;
        item.set(if is_short { tags::CODE_VALUE } else { tags::LONG_CODE_VALUE }, code);
        item.set(tags::CODING_SCHEME_DESIGNATOR, scheme_of(system).unwrap_or("99LOCAL"));
        item.set(tags::CODE_MEANING, coding["display"].as_str().unwrap_or(code));
        Some(item)
    });
    codings.take(1).collect()
}

/// Returns the number that identifies the order in its images: the accession number, falling back
/// to the filler order number and then the placer order number.
fn order_number(order: &Value) -> String {
    let all = order["identifier"].as_array().cloned().unwrap_or_default();
    let of_kind = |kind: &str| {
        let is_kind = |one: &&Value| {
            let codings = one.pointer("/type/coding").and_then(Value::as_array);
            codings.into_iter().flatten().any(|coding| coding["code"] == kind)
        };
        all.iter().find(is_kind).and_then(|one| one["value"].as_str())
    };
    let kinds = ["ACSN", "FILL", "PLAC"];
    let number = kinds.iter().find_map(|kind| of_kind(kind));
    let number = number.or_else(|| all.first()?["value"].as_str()).unwrap_or_default();
    if number.len() <= SHORT_LENGTH_MAX {
        return number.to_owned();
    }
    // Longer numbers do not fit in an SH value. Keep the end, which is the most distinctive part.
    let start = number.char_indices().rev().nth(SHORT_LENGTH_MAX - 1).map_or(0, |(at, _)| at);
    number.get(start..).unwrap_or_default().to_owned()
}

/// Derives a deterministic Study Instance UID from an order.
fn study_uid(order: &Value) -> String {
    let digest = MessageDigest::of(format!("study {}", order["id"]).as_bytes());
    let number = digest.0.first_chunk::<16>().map_or(0, |bytes| u128::from_be_bytes(*bytes));
    format!("2.25.{number}")
}

fn person(patient: &Value) -> Attributes {
    let mut person = Attributes::default();
    let name = &patient["name"][0];
    let words = |place: &str| -> String {
        let words = name[place].as_array().into_iter().flatten().filter_map(Value::as_str);
        words.collect::<Vec<_>>().join(" ")
    };
    let given: Vec<&str> =
        name["given"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let (first, middle) =
        given.split_first().map_or(("", String::new()), |(first, rest)| (*first, rest.join(" ")));
    let family = name["family"].as_str().unwrap_or_default();
    let written = format!("{family}^{first}^{middle}^{}^{}", words("prefix"), words("suffix"));
    let numbers = patient["identifier"].as_array().cloned().unwrap_or_default();
    let is_record =
        |one: &&Value| one.pointer("/type/coding/0/code").is_some_and(|code| code == "MR");
    let number = numbers.iter().find(is_record).or_else(|| numbers.first());
    let part = |place: &str| number.and_then(|one| one[place].as_str()).unwrap_or_default();
    let sex = match patient["gender"].as_str().unwrap_or_default() {
        "male" => "M",
        "female" => "F",
        "other" => "O",
        _ => "",
    };
    for (tag, text) in [
        (tags::PATIENT_NAME, written.trim_end_matches('^')),
        (tags::PATIENT_ID, part("value")),
        (tags::ISSUER_OF_PATIENT_ID, part("system").trim_start_matches("urn:oid:")),
        (
            tags::PATIENT_BIRTH_DATE,
            &patient["birthDate"].as_str().unwrap_or_default().replace('-', ""),
        ),
        (tags::PATIENT_SEX, sex),
        (tags::PATIENT_WEIGHT, ""),
        (tags::MEDICAL_ALERTS, ""),
        (tags::ALLERGIES, ""),
        (tags::PREGNANCY_STATUS, ""),
    ] {
        person.set(tag, text);
    }
    person
}

/// Converts a display name to a PN value on a best-effort basis: `Dr. Eva Robin` becomes
/// `Robin^Eva`.
fn name_of(display: &str) -> String {
    if display.contains('^') {
        return display.to_owned();
    }
    let words: Vec<&str> =
        display.split_whitespace().filter(|word| !word.ends_with('.') || word.len() < 3).collect();
    match words.split_last() {
        Some((family, given)) if !given.is_empty() => format!("{family}^{}", given.join(" ")),
        Some((family, _)) => (*family).to_owned(),
        None => String::new(),
    }
}

/// Returns the date and time in the local time of the modalities.
fn local(text: &str, east_seconds: &dyn Fn(NaiveDateTime) -> i32) -> (String, String) {
    match DateTime::parse_from_rfc3339(text) {
        Ok(at) => {
            let utc = at.naive_utc();
            let there = utc + Duration::seconds(i64::from(east_seconds(utc)));
            (there.format("%Y%m%d").to_string(), there.format("%H%M%S").to_string())
        }
        Err(_) => (text.replace('-', "").chars().take(8).collect(), String::new()),
    }
}

/// The extension on an order that references a step in progress.
pub(crate) const STEP_IN_PROGRESS_URL: &str = "urn:medulla:step-in-progress";

#[cfg(test)]
#[path = "worklist_test.rs"]
mod tests;
