//! Extracts observations from a patient's questionnaire answers: measurements, and the scores of
//! supported questionnaires. A missing question or answer is never treated as zero.

mod form;
mod scale;

use std::collections::BTreeMap;

use form::{Form, FormItem};
use scale::{SCALES, SELF_HARM, Scale, points};
use schema_types::ids::MessageDigest;
use schema_types::measure::{LOINC_SYSTEM, Measure};
use serde_json::{Map, Value, json};

use crate::extract::text;
use crate::reference::Reference;

const CATEGORIES: &str = "http://terminology.hl7.org/CodeSystem/observation-category";
const INTERPRETATIONS: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationInterpretation";
const ABSENCES: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
const UNITS: &str = "http://unitsofmeasure.org";
/// The number of hexadecimal digits in an id.
const ID_HEX_DIGITS: usize = 32;

/// The measures that patients can take themselves. Level of consciousness is excluded because
/// another person must assess it.
const SELF_MEASURED: [Measure; 10] = [
    Measure::SystolicPressure,
    Measure::DiastolicPressure,
    Measure::HeartRate,
    Measure::BodyTemperature,
    Measure::OxygenSaturation,
    Measure::RespiratoryRate,
    Measure::BodyWeight,
    Measure::BodyHeight,
    Measure::Glucose,
    Measure::Inr,
];

/// One question with its answers.
struct AnsweredItem<'a> {
    link_id: &'a str,
    /// The item's definition in the Questionnaire.
    asked: Option<&'a FormItem>,
    /// The LOINC code, from the Questionnaire, the `definition` or the `linkId`; may be empty.
    code: &'a str,
    answers: &'a [Value],
}

/// Extracts the observations from a `QuestionnaireResponse`, which must have an id. Each
/// observation gets an id that is stable when the response is written again. `form` is the
/// response's `Questionnaire`, if available. Returns nothing unless the response is complete.
#[must_use]
pub fn observations(response: &Value, form: Option<&Value>) -> Vec<Value> {
    let status = match text(response, "status") {
        "completed" => "final",
        "amended" => "amended",
        _ => return Vec::new(),
    };
    let Some(subject) = subject(response) else { return Vec::new() };
    let form = Form::of(form);
    let mut answered = Vec::new();
    collect(&form, response, &mut answered);
    let frame = Frame { response, subject, status };
    let mut found = Vec::new();
    let mut scored: Vec<&Scale> = Vec::new();
    for scale in SCALES.iter().filter(|scale| applies(scale, &form, &answered)) {
        let by_code: BTreeMap<&str, Option<u32>> = answered
            .iter()
            .filter(|one| scale.items.contains(&one.code))
            .map(|one| (one.code, one.answers.first().and_then(|answer| points(answer, one.asked))))
            .collect();
        if by_code.values().any(Option::is_some) {
            found.push(frame.score(scale, &by_code));
            scored.push(scale);
        }
    }
    for one in &answered {
        found.extend(frame.self_harm(one));
        let is_scored = scored.iter().any(|scale| scale.items.contains(&one.code));
        let is_total = scored.iter().any(|scale| scale.total == one.code);
        if one.code != SELF_HARM && !is_total && should_extract(&form, one, is_scored) {
            found.extend(frame.answers(one));
        }
    }
    found
}

/// Returns the patient of a response, or `None` if its subject is missing or is not a patient.
fn subject(response: &Value) -> Option<&Value> {
    let about = response.get("subject").or_else(|| response.get("source"))?;
    let reference = Reference::from_value(about)?;
    let is_patient = match reference.resource_type() {
        Some(resource_type) => resource_type == "Patient",
        None => matches!(reference, Reference::Urn(_) | Reference::Identifier { .. }),
    };
    is_patient.then_some(about)
}

/// Marks an observation as `entered-in-error`.
#[must_use]
pub fn mark_entered_in_error(mut observation: Value) -> Value {
    if let Some(members) = observation.as_object_mut() {
        members.insert("status".to_owned(), Value::from("entered-in-error"));
    }
    observation
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Collects all items of a response in order, including those nested in groups and answers.
fn collect<'a>(form: &'a Form, within: &'a Value, found: &mut Vec<AnsweredItem<'a>>) {
    for item in list(within, "item") {
        let link_id = text(item, "linkId");
        let asked = form.items.get(link_id);
        let by_form = asked.map(|asked| asked.code.as_str()).filter(|code| !code.is_empty());
        let named = [text(item, "definition"), link_id];
        let by_name = named.into_iter().find_map(code_in);
        let answers = list(item, "answer");
        let code = by_form.or(by_name).unwrap_or_default();
        found.push(AnsweredItem { link_id, asked, code, answers });
        collect(form, item, found);
        answers.iter().for_each(|answer| collect(form, answer, found));
    }
}

/// Extracts a LOINC code from the end of a URL or link id, as found in forms generated from LOINC
/// panels. Only supported codes are accepted, because a value such as `1-2` may be a question
/// number.
fn code_in(name: &str) -> Option<&str> {
    let code = name.rsplit(['/', '#', '|']).next()?;
    let is_scored = |scale: &Scale| scale.total == code || scale.items.contains(&code);
    let is_known = Measure::from_loinc(code).is_some() || SCALES.iter().any(is_scored);
    is_known.then_some(code)
}

/// Returns whether the answers belong to a scale, which requires at least one question that is
/// specific to that scale.
fn applies(scale: &Scale, form: &Form, answered: &[AnsweredItem<'_>]) -> bool {
    let is_there = |code: &&str| {
        answered.iter().any(|one| one.code == *code)
            || form.items.values().any(|item| item.code == *code)
    };
    let longer = SCALES.iter().filter(|other| other.items.len() > scale.items.len());
    let is_part = longer.clone().any(|other| {
        let others = other.items.iter().filter(|code| !scale.items.contains(code));
        scale.items.iter().all(|code| other.items.contains(code)) && others.clone().any(is_there)
    });
    let own = &scale.items[scale.items.len().min(scale.shared)..];
    !is_part && own.iter().any(is_there)
}

/// Returns whether an answer becomes a separate observation. The Questionnaire decides if it has
/// extraction rules. Otherwise, only self-measured values are extracted.
fn should_extract(form: &Form, one: &AnsweredItem<'_>, is_scored: bool) -> bool {
    if one.code.is_empty() {
        return false;
    }
    let measure = Measure::from_loinc(one.code);
    if measure.is_some_and(|measure| !SELF_MEASURED.contains(&measure)) {
        return false;
    }
    match one.asked.filter(|_| form.says_what_to_extract) {
        Some(asked) => asked.is_extracted,
        None => measure.is_some() && !is_scored,
    }
}

/// The fields that all observations from a response share.
struct Frame<'a> {
    response: &'a Value,
    subject: &'a Value,
    status: &'a str,
}

impl Frame<'_> {
    fn observation(&self, name: &str, code: Value, category: &str) -> Map<String, Value> {
        let id = text(self.response, "id");
        let digest = MessageDigest::of(format!("QuestionnaireResponse/{id}/{name}").as_bytes());
        let digest: String = digest.to_hex().chars().take(ID_HEX_DIGITS).collect();
        let mut members = Map::new();
        members.insert("resourceType".to_owned(), json!("Observation"));
        members.insert("id".to_owned(), json!(digest));
        // Derived observations inherit the security labels of the response.
        if let Some(labels) = self.response.pointer("/meta/security") {
            members.insert("meta".to_owned(), json!({ "security": labels }));
        }
        members.insert("status".to_owned(), json!(self.status));
        let category = json!([{ "coding": [{ "system": CATEGORIES, "code": category }] }]);
        members.insert("category".to_owned(), category);
        members.insert("code".to_owned(), code);
        members.insert("subject".to_owned(), self.subject.clone());
        // References to contained resources are not valid outside the response, so they are not
        // copied.
        let stated = |name: &str| {
            let value = self.response.get(name)?;
            (!text(value, "reference").starts_with('#')).then_some(value)
        };
        if let Some(encounter) = stated("encounter") {
            members.insert("encounter".to_owned(), encounter.clone());
        }
        if let Some(authored) = self.response.get("authored") {
            members.insert("effectiveDateTime".to_owned(), authored.clone());
        }
        // The performer is the patient, unless another person answered.
        let author = stated("author").filter(|one| !text(one, "reference").contains("Device/"));
        let source = stated("source").or(author).unwrap_or(self.subject);
        members.insert("performer".to_owned(), json!([source]));
        let reference = format!("QuestionnaireResponse/{id}");
        members.insert("derivedFrom".to_owned(), json!([{ "reference": reference }]));
        members
    }

    /// Builds the total score. If any answer is missing, the observation has no value.
    fn score(&self, scale: &Scale, answers: &BTreeMap<&str, Option<u32>>) -> Value {
        let code = coded(scale.total, scale.name);
        let mut observation = self.observation(scale.total, code, "survey");
        let known: Vec<u32> = answers.values().copied().flatten().collect();
        let sum: u32 = known.iter().sum();
        if known.len() == scale.items.len() {
            let quantity =
                json!({ "value": sum, "unit": "{score}", "system": UNITS, "code": "{score}" });
            observation.insert("valueQuantity".to_owned(), quantity);
            let band = json!([{ "text": scale.band(sum) }]);
            observation.insert("interpretation".to_owned(), band);
        } else {
            let reason = json!({ "coding": [{ "system": ABSENCES, "code": "asked-unknown" }] });
            observation.insert("dataAbsentReason".to_owned(), reason);
            let (count, all) = (known.len(), scale.items.len());
            let words = format!("{count} of {all} questions are answered, with {sum} points.");
            observation.insert("note".to_owned(), json!([{ "text": words }]));
        }
        Value::Object(observation)
    }

    /// Builds a critical observation for any reported thought of self-harm, which needs immediate
    /// attention. A negative answer produces no observation, so that it cannot supersede an earlier
    /// positive one before a clinician has spoken with the patient.
    fn self_harm(&self, one: &AnsweredItem<'_>) -> Option<Value> {
        let answer = one.answers.first().filter(|_| one.code == SELF_HARM)?;
        points(answer, one.asked).filter(|points| *points > 0)?;
        let name = "Thoughts of being better off dead or of self-harm";
        let mut observation = self.observation(SELF_HARM, coded(SELF_HARM, name), "survey");
        let (value, content) = value_of(answer, "")?;
        observation.insert(value.to_owned(), content);
        let critical = json!([{ "coding": [{ "system": INTERPRETATIONS, "code": "AA" }] }]);
        observation.insert("interpretation".to_owned(), critical);
        Some(Value::Object(observation))
    }

    fn answers(&self, one: &AnsweredItem<'_>) -> Vec<Value> {
        let words = one.asked.map(|asked| asked.text.as_str()).unwrap_or_default();
        let unit = one.asked.map(|asked| asked.unit.as_str()).unwrap_or_default();
        let is_vital = Measure::from_loinc(one.code).is_some();
        let category = if is_vital { "vital-signs" } else { "survey" };
        let answers = one.answers.iter().enumerate();
        let made = answers.filter_map(|(number, answer)| {
            let (value, content) = value_of(answer, unit)?;
            let name = format!("{}/{number}", one.link_id);
            let mut observation = self.observation(&name, coded(one.code, words), category);
            observation.insert(value.to_owned(), content);
            Some(Value::Object(observation))
        });
        made.collect()
    }
}

fn coded(code: &str, display: &str) -> Value {
    let mut concept = json!({ "coding": [{ "system": LOINC_SYSTEM, "code": code }] });
    if !display.is_empty() {
        concept["text"] = json!(display);
    }
    concept
}

/// Converts an answer to an observation value. Returns `None` for types that an observation cannot
/// have.
fn value_of(answer: &Value, unit: &str) -> Option<(&'static str, Value)> {
    let (kind, value) = answer.as_object()?.iter().find(|(name, _)| name.starts_with("value"))?;
    Some(match kind.as_str() {
        "valueDecimal" | "valueInteger" => {
            let mut quantity = json!({ "value": value });
            if !unit.is_empty() {
                quantity["unit"] = json!(unit);
                quantity["system"] = json!(UNITS);
                quantity["code"] = json!(unit);
            }
            ("valueQuantity", quantity)
        }
        "valueQuantity" => ("valueQuantity", value.clone()),
        "valueCoding" => ("valueCodeableConcept", json!({ "coding": [value] })),
        "valueString" => ("valueString", value.clone()),
        "valueBoolean" => ("valueBoolean", value.clone()),
        "valueTime" => ("valueTime", value.clone()),
        "valueDate" | "valueDateTime" => ("valueDateTime", value.clone()),
        _ => return None,
    })
}
