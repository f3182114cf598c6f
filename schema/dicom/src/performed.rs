//! Modality Performed Procedure Steps (PS3.3 C.4.13 to C.4.15): conversion to a Procedure, and the
//! effect on the corresponding order.

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use schema_conversion::{ConversionContext, coding, strip_empty_json};
use serde_json::{Value, json};

use crate::attributes::Attributes;
use crate::person::display;
use crate::study::{codes, moment};
use crate::worklist::{STEP_IN_PROGRESS_URL, has_step_in_progress, is_step_of};

const SNOMED: &str = "http://snomed.info/sct";

/// The status of a step (0040,0252).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepState {
    /// The step has started.
    InProgress,
    /// The step was completed. This status is final.
    Completed,
    /// The step was discontinued. This status is final.
    Discontinued,
}

impl StepState {
    const ALL: [Self; 3] = [Self::InProgress, Self::Completed, Self::Discontinued];

    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::InProgress => ("IN PROGRESS", "in-progress"),
            Self::Completed => ("COMPLETED", "completed"),
            Self::Discontinued => ("DISCONTINUED", "stopped"),
        }
    }

    /// Parses the status that a modality reported. Returns `None` if it is not a valid status.
    #[must_use]
    pub fn from_attributes(attributes: &Attributes) -> Option<Self> {
        let reported = attributes.first(tags::PERFORMED_PROCEDURE_STEP_STATUS).trim();
        Self::ALL.into_iter().find(|state| state.names().0 == reported)
    }

    /// Returns the status of a Procedure that was converted from a step.
    #[must_use]
    pub fn of(procedure: &Value) -> Option<Self> {
        Self::ALL.into_iter().find(|state| procedure["status"] == state.names().1)
    }
}

/// Creates a minimal Procedure for a step, with only its UID and subject.
#[must_use]
pub fn new_step_procedure(uid: &str, subject: &str) -> Value {
    json!({
        "resourceType": "Procedure",
        "id": uid,
        "identifier": [{ "system": "urn:dicom:uid", "value": format!("urn:oid:{uid}") }],
        "status": StepState::InProgress.names().1,
        "category": { "coding": [coding(SNOMED, "363679005", "Imaging")] },
        "subject": { "reference": subject },
    })
}

/// Applies the attributes that a modality reported to the step's Procedure. Fields that it did not
/// report are unchanged.
pub fn apply_step_update(
    procedure: &mut Value,
    attributes: &Attributes,
    reading: &ConversionContext<'_>,
) {
    let reported = strip_empty_json(json!({
        "status": StepState::from_attributes(attributes).map(|state| state.names().1),
        "statusReason": reason(attributes),
        "code": code(attributes),
        "performer": performers(attributes),
        "location": { "display": attributes.text(tags::PERFORMED_LOCATION).trim() },
        "note": [{ "text": attributes.text(tags::COMMENTS_ON_THE_PERFORMED_PROCEDURE_STEP) }],
    }));
    let Value::Object(reported) = reported else { return };
    for (name, value) in reported {
        add(&mut procedure[name], value);
    }
    let ends = [
        (
            "start",
            tags::PERFORMED_PROCEDURE_STEP_START_DATE,
            tags::PERFORMED_PROCEDURE_STEP_START_TIME,
        ),
        ("end", tags::PERFORMED_PROCEDURE_STEP_END_DATE, tags::PERFORMED_PROCEDURE_STEP_END_TIME),
    ];
    for (name, date, time) in ends {
        if let Some(at) = moment(attributes, date, time, attributes, reading) {
            procedure["performedPeriod"][name] = json!(at);
        }
    }
}

/// Merges a value into an existing one. Objects are extended, and arrays gain the items that they
/// lack.
fn add(known: &mut Value, reported: Value) {
    match (known, reported) {
        (Value::Object(known), Value::Object(reported)) => known.extend(reported),
        (Value::Array(known), Value::Array(reported)) => {
            for one in reported {
                if !known.contains(&one) {
                    known.push(one);
                }
            }
        }
        (known, reported) => *known = reported,
    }
}

fn reason(attributes: &Attributes) -> Option<Value> {
    let tag = tags::PERFORMED_PROCEDURE_STEP_DISCONTINUATION_REASON_CODE_SEQUENCE;
    codes(attributes, tag).into_iter().next()
}

/// Returns the procedure code that the modality reported, falling back to the ordered one.
fn code(attributes: &Attributes) -> Option<Value> {
    let ordered = attributes.items(tags::SCHEDULED_STEP_ATTRIBUTES_SEQUENCE).first();
    let own = codes(attributes, tags::PROCEDURE_CODE_SEQUENCE).into_iter();
    let ordered_codes = ordered.map(|item| codes(item, tags::REQUESTED_PROCEDURE_CODE_SEQUENCE));
    let mut code = own.chain(ordered_codes.into_iter().flatten()).next();
    let text = |from: Option<&Attributes>, tag: Tag| {
        let text = from?.text(tag).trim();
        (!text.is_empty()).then(|| text.to_owned())
    };
    let text = text(Some(attributes), tags::PERFORMED_PROCEDURE_STEP_DESCRIPTION)
        .or_else(|| text(ordered, tags::SCHEDULED_PROCEDURE_STEP_DESCRIPTION))
        .or_else(|| text(ordered, tags::REQUESTED_PROCEDURE_DESCRIPTION));
    if let Some(text) = text {
        code.get_or_insert_with(|| json!({}))["text"] = json!(text);
    }
    code
}

/// Returns the performing physicians, the operators and the device.
fn performers(attributes: &Attributes) -> Vec<Value> {
    let mut names: Vec<String> = Vec::new();
    for series in attributes.items(tags::PERFORMED_SERIES_SEQUENCE) {
        for tag in [tags::PERFORMING_PHYSICIAN_NAME, tags::OPERATORS_NAME] {
            names.extend(series.text(tag).split('\\').map(display));
        }
    }
    names.retain(|name| !name.is_empty());
    names.sort_unstable();
    names.dedup();
    let people = names.iter().map(|name| json!({ "actor": { "display": name } }));
    let stations = [tags::PERFORMED_STATION_NAME, tags::PERFORMED_STATION_AE_TITLE];
    let station = stations.iter().map(|tag| attributes.first(*tag).trim());
    let station = station.into_iter().find(|name| !name.is_empty());
    let device = station.map(|name| json!({ "actor": { "type": "Device", "display": name } }));
    people.chain(device).collect()
}

/// Finds the order that a step belongs to among a patient's orders.
#[must_use]
pub fn order_of_step<'a>(orders: &'a [Value], attributes: &Attributes) -> Option<&'a Value> {
    let items = attributes.items(tags::SCHEDULED_STEP_ATTRIBUTES_SEQUENCE);
    orders.iter().find(|order| items.iter().any(|item| is_step_of(order, item)))
}

/// Returns the updated order after one of its steps changed status, or `None` if it is unchanged.
/// The order is completed when a step completes and no other step is in progress. After a
/// discontinued step, the order remains open until a user changes it.
#[must_use]
pub fn order_after(order: &Value, step: &str, state: StepState) -> Option<Value> {
    if !matches!(order["status"].as_str(), Some("active" | "draft" | "on-hold")) {
        return None;
    }
    let named = json!({ "url": STEP_IN_PROGRESS_URL, "valueReference": { "reference": step } });
    let mut extensions = order["extension"].as_array().cloned().unwrap_or_default();
    extensions.retain(|one| *one != named);
    if state == StepState::InProgress {
        extensions.push(named);
    }
    let mut changed = order.clone();
    changed["extension"] = Value::Array(extensions);
    if state == StepState::Completed && !has_step_in_progress(&changed) {
        changed["status"] = json!("completed");
    }
    let changed = strip_empty_json(changed);
    (changed != *order).then_some(changed)
}

#[cfg(test)]
mod tests {
    use schema_types::time::Timestamp;

    use super::*;
    use crate::attributes::AttributeValue;

    fn attributes(texts: &[(Tag, &str)]) -> Attributes {
        let mut attributes = Attributes::default();
        texts.iter().for_each(|(tag, text)| attributes.set(*tag, *text));
        attributes
    }

    fn apply_report(procedure: &mut Value, attributes: &Attributes) {
        let received_at = Timestamp::from_unix_micros(0);
        let reading = ConversionContext { source: "ct", received_at, east_seconds: &|_| 3_600 };
        apply_step_update(procedure, attributes, &reading);
    }

    #[test]
    fn step_updates_accumulate_in_the_procedure() {
        let mut begun = attributes(&[
            (tags::PERFORMED_PROCEDURE_STEP_STATUS, "IN PROGRESS"),
            (tags::PERFORMED_PROCEDURE_STEP_START_DATE, "20261123"),
            (tags::PERFORMED_PROCEDURE_STEP_START_TIME, "0815"),
            (tags::PERFORMED_STATION_AE_TITLE, "CT1"),
        ]);
        let ordered = attributes(&[(tags::SCHEDULED_PROCEDURE_STEP_DESCRIPTION, "CT Chest")]);
        let ordered = AttributeValue::Items(vec![ordered]);
        begun.put(tags::SCHEDULED_STEP_ATTRIBUTES_SEQUENCE, ordered);
        let mut procedure = new_step_procedure("1.2.3", "Patient/ada");
        apply_report(&mut procedure, &begun);
        assert_eq!(StepState::of(&procedure), Some(StepState::InProgress));
        assert_eq!(procedure["code"]["text"], "CT Chest");
        assert_eq!(procedure["performedPeriod"]["start"], "2026-11-23T08:15:00+01:00");
        assert_eq!(procedure["performer"][0]["actor"]["display"], "CT1");
        let mut ended = attributes(&[
            (tags::PERFORMED_PROCEDURE_STEP_STATUS, "DISCONTINUED"),
            (tags::PERFORMED_PROCEDURE_STEP_END_DATE, "20261123"),
            (tags::PERFORMED_PROCEDURE_STEP_END_TIME, "083000"),
        ]);
        let operator = attributes(&[(tags::OPERATORS_NAME, "Wren^Otto")]);
        ended.put(tags::PERFORMED_SERIES_SEQUENCE, AttributeValue::Items(vec![operator]));
        let reason = attributes(&[
            (tags::CODE_VALUE, "110501"),
            (tags::CODING_SCHEME_DESIGNATOR, "DCM"),
            (tags::CODE_MEANING, "Equipment failure"),
        ]);
        let tag = tags::PERFORMED_PROCEDURE_STEP_DISCONTINUATION_REASON_CODE_SEQUENCE;
        ended.put(tag, AttributeValue::Items(vec![reason]));
        apply_report(&mut procedure, &ended);
        assert_eq!(procedure["status"], "stopped");
        assert_eq!(procedure["statusReason"]["coding"][0]["code"], "110501");
        assert_eq!(procedure["code"]["text"], "CT Chest", "omitted attributes are unchanged");
        let performers = procedure["performer"].as_array().unwrap();
        let names: Vec<_> = performers.iter().map(|one| &one["actor"]["display"]).collect();
        assert_eq!(names, ["CT1", "Otto Wren"]);
        assert_eq!(procedure["performedPeriod"]["start"], "2026-11-23T08:15:00+01:00");
        assert_eq!(procedure["performedPeriod"]["end"], "2026-11-23T08:30:00+01:00");
        for wrong in ["", "DONE", "in progress"] {
            let reported = attributes(&[(tags::PERFORMED_PROCEDURE_STEP_STATUS, wrong)]);
            assert_eq!(StepState::from_attributes(&reported), None, "{wrong}");
        }
    }

    #[test]
    fn an_order_is_completed_by_its_last_step() {
        let order = json!({ "resourceType": "ServiceRequest", "id": "o1", "status": "active" });
        let after = |order: &Value, step, state| order_after(order, step, state).unwrap();
        let one = after(&order, "Procedure/1", StepState::InProgress);
        assert!(has_step_in_progress(&one) && one["status"] == "active");
        assert_eq!(order_after(&one, "Procedure/1", StepState::InProgress), None, "a repeat");
        let two = after(&one, "Procedure/2", StepState::InProgress);
        let first = after(&two, "Procedure/1", StepState::Completed);
        assert_eq!((has_step_in_progress(&first), &first["status"]), (true, &json!("active")));
        let last = after(&first, "Procedure/2", StepState::Completed);
        assert_eq!((has_step_in_progress(&last), &last["status"]), (false, &json!("completed")));
        assert_eq!(after(&one, "Procedure/1", StepState::Discontinued), order, "still to be done");
        assert_eq!(order_after(&last, "Procedure/3", StepState::InProgress), None);
    }
}
