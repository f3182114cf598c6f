//! Converts a `QuestionnaireResponse` to Observations. [`actors_risk::questionnaire`] scores the
//! answers and decides which of them are extracted.

use actors_risk::questionnaire::{self, SELF_HARM, Score, points_from_number, points_from_text};
use schema_fhir::Reference;
use schema_fhir::questionnaire::{Answer, Form, FormItem};
use schema_types::ids::MessageDigest;
use schema_types::measure::{LOINC_SYSTEM, Measure};
use serde_json::{Map, Value, json};

use super::{list, text};

const CATEGORIES: &str = "http://terminology.hl7.org/CodeSystem/observation-category";
const INTERPRETATIONS: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationInterpretation";
const ABSENCES: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
const UNITS: &str = "http://unitsofmeasure.org";
/// The number of hexadecimal digits in an id.
const ID_HEX_DIGITS: usize = 32;

/// One question with its answers.
struct AnsweredItem<'a> {
    link_id: &'a str,
    /// The item's definition in the Questionnaire.
    definition: Option<&'a FormItem>,
    /// The LOINC code, from the Questionnaire, the `definition` or the `linkId`; may be empty.
    code: &'a str,
    answers: &'a [Value],
}

/// Extracts the observations from a `QuestionnaireResponse`, which must have an id. Each
/// observation gets an id that is stable when the response is written again. `form` is the
/// response's `Questionnaire`, if available. Returns nothing unless the response is complete.
pub(super) fn observations(response: &Value, form: Option<&Value>) -> Vec<Value> {
    let status = match text(response, "status") {
        "completed" => "final",
        "amended" => "amended",
        _ => return Vec::new(),
    };
    let Some(subject) = subject(response) else { return Vec::new() };
    let form = Form::of(form);
    let mut answered = Vec::new();
    collect(&form, response, &mut answered);
    let builder = ObservationBuilder { response, subject, status };
    let defined = form.items.values().map(|item| item.code.as_str());
    let questions: Vec<&str> = answered.iter().map(|item| item.code).chain(defined).collect();
    let answers = answered.iter().map(|item| (item.code, points(item))).collect();
    let scores = questionnaire::score(&questions, &answers);
    let mut observations: Vec<Value> = scores.iter().map(|score| builder.score(score)).collect();
    for item in &answered {
        if questionnaire::reports_self_harm(item.code, points(item)) {
            observations.extend(builder.self_harm(item));
        }
        let definition = item.definition.filter(|_| form.has_extraction_rules);
        let rule = definition.map(|definition| definition.is_extracted);
        if questionnaire::should_extract(item.code, rule, &scores) {
            observations.extend(builder.answers(item));
        }
    }
    observations
}

/// Returns the points of an item's first answer, or `None` if it is missing or not recognised.
fn points(item: &AnsweredItem<'_>) -> Option<u32> {
    match Answer::parse(item.answers.first()?, item.definition)? {
        Answer::Number(value) => points_from_number(value),
        Answer::Coded { code, display } => {
            points_from_text(code).or_else(|| points_from_text(display))
        }
        Answer::Text(answer) => points_from_text(answer),
    }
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
pub(super) fn mark_entered_in_error(mut observation: Value) -> Value {
    if let Some(members) = observation.as_object_mut() {
        members.insert("status".to_owned(), Value::from("entered-in-error"));
    }
    observation
}

/// Collects all items of a response in order, including those nested in groups and answers.
fn collect<'a>(form: &'a Form, within: &'a Value, items: &mut Vec<AnsweredItem<'a>>) {
    for item in list(within, "item") {
        let link_id = text(item, "linkId");
        let definition = form.items.get(link_id);
        let by_form =
            definition.map(|definition| definition.code.as_str()).filter(|code| !code.is_empty());
        let named = [text(item, "definition"), link_id];
        let by_name = named.into_iter().find_map(code_in);
        let answers = list(item, "answer");
        let code = by_form.or(by_name).unwrap_or_default();
        items.push(AnsweredItem { link_id, definition, code, answers });
        collect(form, item, items);
        answers.iter().for_each(|answer| collect(form, answer, items));
    }
}

/// Extracts a LOINC code from the end of a URL or link id, as found in forms generated from LOINC
/// panels. Only supported codes are accepted, because a value such as `1-2` may be a question
/// number.
fn code_in(name: &str) -> Option<&str> {
    let code = name.rsplit(['/', '#', '|']).next()?;
    questionnaire::is_supported_code(code).then_some(code)
}

/// The fields that all observations from a response share.
struct ObservationBuilder<'a> {
    response: &'a Value,
    subject: &'a Value,
    status: &'a str,
}

impl ObservationBuilder<'_> {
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
    fn score(&self, score: &Score) -> Value {
        let Score { scale, answered, sum } = *score;
        let code = coded(scale.total, scale.name);
        let mut observation = self.observation(scale.total, code, "survey");
        if let Some(band) = score.band() {
            let quantity =
                json!({ "value": sum, "unit": "{score}", "system": UNITS, "code": "{score}" });
            observation.insert("valueQuantity".to_owned(), quantity);
            let band = json!([{ "text": band }]);
            observation.insert("interpretation".to_owned(), band);
        } else {
            let reason = json!({ "coding": [{ "system": ABSENCES, "code": "asked-unknown" }] });
            observation.insert("dataAbsentReason".to_owned(), reason);
            let all = scale.items.len();
            let display = format!("{answered} of {all} questions are answered, with {sum} points.");
            observation.insert("note".to_owned(), json!([{ "text": display }]));
        }
        Value::Object(observation)
    }

    /// Builds the critical observation for reported thoughts of self-harm.
    fn self_harm(&self, item: &AnsweredItem<'_>) -> Option<Value> {
        let answer = item.answers.first()?;
        let name = "Thoughts of being better off dead or of self-harm";
        let mut observation = self.observation(SELF_HARM, coded(SELF_HARM, name), "survey");
        let (value, content) = value_of(answer, "")?;
        observation.insert(value.to_owned(), content);
        let critical = json!([{ "coding": [{ "system": INTERPRETATIONS, "code": "AA" }] }]);
        observation.insert("interpretation".to_owned(), critical);
        Some(Value::Object(observation))
    }

    fn answers(&self, item: &AnsweredItem<'_>) -> Vec<Value> {
        let display =
            item.definition.map(|definition| definition.text.as_str()).unwrap_or_default();
        let unit = item.definition.map(|definition| definition.unit.as_str()).unwrap_or_default();
        let is_vital = Measure::from_loinc(item.code).is_some();
        let category = if is_vital { "vital-signs" } else { "survey" };
        let answers = item.answers.iter().enumerate();
        let observations = answers.filter_map(|(number, answer)| {
            let (value, content) = value_of(answer, unit)?;
            let name = format!("{}/{number}", item.link_id);
            let mut observation = self.observation(&name, coded(item.code, display), category);
            observation.insert(value.to_owned(), content);
            Some(Value::Object(observation))
        });
        observations.collect()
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
