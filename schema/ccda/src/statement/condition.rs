//! Converts problems, diagnoses, health concerns and family history.

use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::flag;
use crate::source::{Source, absent, prune_empty, term};
use crate::statement::observation::notes;
use crate::statement::{Statement, inner, parts};
use crate::xml::Element;

const SNOMED: &str = "http://snomed.info/sct";
/// The templates of acts that contain the diagnoses of an encounter or procedure.
const DIAGNOSES: [&str; 5] = ["22.4.80", "22.4.33", "22.4.34", "22.4.51", "22.4.65"];
/// Generic codes that only state that a problem exists.
const ANY_PROBLEM: [&str; 4] = ["55607006", "64572001", "404684003", "418799008"];

/// Adds a problem.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let (recorder, recorded_at) = document.recorder_and_time([Some(element), statement.parent]);
    let supports = inner(document, statement);
    let source = &document.source;
    let value = element.child("value");
    let code = value.and_then(|value| value.attribute("code")).unwrap_or_default();
    let is_denied = element.attribute("negationInd") == Some("true");
    let is_none = is_denied && (code.is_empty() || ANY_PROBLEM.contains(&code));
    let concept = if is_none {
        let display = "No current problems or disability";
        json!({ "coding": [schema_conversion::coding(SNOMED, "160245001", display)] })
    } else {
        problem(source, element)
    };
    let verification = if is_denied && !is_none { "refuted" } else { "confirmed" };
    let asserted = parts(element).find(|part| part.code() == "77975-1");
    let asserted = asserted.and_then(|part| source.time(part.child("effectiveTime")));
    let url = "http://hl7.org/fhir/StructureDefinition/condition-assertedDate";
    let mut resource = json!({
        "resourceType": "Condition",
        "extension": [asserted.map(|at| json!({ "url": url, "valueDateTime": at }))],
        "identifier": source.identifiers(element),
        "verificationStatus": term("condition-ver-status", verification, ""),
        "category": [category(statement)],
        "code": concept,
        "bodySite": [source.concept(element.child("targetSiteCode"))],
        "subject": document.person,
        "recordedDate": recorded_at,
        "recorder": recorder,
        "evidence": supports.iter().map(|one| json!({ "detail": [one] })).collect::<Vec<_>>(),
        "note": notes(source, element),
    });
    put_course(source, element, statement.parent, &mut resource);
    vec![document.add(element, resource)]
}

/// Returns the problem's code, falling back to its text.
fn problem(source: &Source<'_>, element: &Element) -> Value {
    let value = source.concept(element.child("value"));
    if !value.is_null() {
        return value;
    }
    match source.words(element.child("text")) {
        Some(words) => json!({ "text": words }),
        None => absent(element.child("value")),
    }
}

fn category(statement: Statement<'_>) -> Value {
    let is_diagnosis = statement
        .parent
        .is_some_and(|act| DIAGNOSES.iter().any(|template| act.has_template(template)));
    let is_concern = statement.parent.is_some_and(|act| act.has_template("22.4.132"));
    match statement.section {
        _ if is_diagnosis => {
            term("condition-category", "encounter-diagnosis", "Encounter Diagnosis")
        }
        "46240-8" | "46241-6" | "11535-2" | "10219-4" | "10218-6" | "59769-0" | "29308-4" => {
            term("condition-category", "encounter-diagnosis", "Encounter Diagnosis")
        }
        section if is_concern || section == "75310-3" => {
            let system = "http://hl7.org/fhir/us/core/CodeSystem/condition-category";
            json!({ "coding": [schema_conversion::coding(system, "health-concern", "Health \
                Concern")] })
        }
        _ => term("condition-category", "problem-list-item", "Problem List Item"),
    }
}

/// Sets the onset and abatement, and derives the clinical status.
fn put_course(source: &Source<'_>, element: &Element, act: Option<&Element>, resource: &mut Value) {
    let time = element.child("effectiveTime");
    let onset = source.start_time(time);
    let age =
        parts(element).find(|part| part.code() == "445518008" || part.has_template("22.4.31"));
    let age = age.map(|part| source.quantity(part.child("value"))).unwrap_or_default();
    match onset {
        Some(onset) => resource["onsetDateTime"] = json!(onset),
        None => resource["onsetAge"] = age,
    }
    let end = time.and_then(|time| time.child("high"));
    let ended = source.time(end);
    let is_over =
        end.is_some_and(|end| ended.is_some() || end.attribute("nullFlavor") == Some("UNK"));
    let stated =
        parts(element).find(|part| part.code() == "33999-4" || part.has_template("22.4.6"));
    let stated = stated.and_then(|part| part.child("value")?.attribute("code"));
    let act = act.and_then(|act| act.child("statusCode")?.attribute("code"));
    let code = match (stated, act) {
        (Some("413322009"), _) => "resolved",
        (Some("277022003"), _) => "remission",
        (Some("73425007"), _) => "inactive",
        // A condition with an end date is not active, regardless of its stated status.
        (Some(_), _) if ended.is_some() => "inactive",
        (Some("246455001"), _) => "recurrence",
        (Some("263855007"), _) => "relapse",
        (Some("55561003"), _) => "active",
        (_, _) if ended.is_some() => "resolved",
        (_, Some("active")) => "active",
        (_, _) if is_over => "resolved",
        (_, Some("completed" | "suspended" | "aborted")) => "inactive",
        (_, _) => "",
    };
    if !code.is_empty() {
        resource["clinicalStatus"] = term("condition-clinical", code, "");
    }
    if let Some(ended) = ended {
        resource["abatementDateTime"] = json!(ended);
    } else if code == "resolved" {
        resource["_abatementDateTime"] = absent(end);
    }
}

/// Adds a `FamilyMemberHistory` with the relative's conditions.
pub(crate) fn relative<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let source = &document.source;
    let Some(relative) = element.at("subject/relatedSubject") else {
        return inner(document, statement);
    };
    let person = relative.child("subject");
    let part = |name| person.and_then(|person| person.child(name));
    let diseases = parts(element).filter(|part| &*part.name == "observation");
    let diseases = diseases.map(|disease| {
        let below = |template: &str| parts(disease).find(|part| part.has_template(template));
        let death = below("22.4.47").is_some();
        let onset = below("22.4.31").map(|age| source.quantity(age.child("value")));
        prune_empty(json!({
            "code": problem(source, disease),
            "contributedToDeath": death.then_some(true),
            "onsetAge": onset,
            "note": notes(source, disease),
        }))
    });
    let diseases: Vec<Value> = diseases.collect();
    let is_dead =
        parts(element).any(|disease| parts(disease).any(|part| part.has_template("22.4.47")));
    let name = person.map(|person| source.names(person)).unwrap_or_default();
    let mut resource = json!({
        "resourceType": "FamilyMemberHistory",
        "identifier": source.identifiers(element),
        "status": "completed",
        "patient": document.person,
        "date": source.time(element.child("effectiveTime")),
        "name": crate::people::display(&name),
        "relationship": source.concept_or_absent(relative.child("code")),
        "sex": part("administrativeGenderCode").and_then(sex),
        "bornDate": source.moment(part("birthTime")).map(schema_conversion::Moment::to_fhir_date),
        "condition": diseases,
    });
    match source.time(part("deceasedTime")) {
        Some(at) => resource["deceasedDate"] = json!(at.split('T').next()),
        None if is_dead => resource["deceasedBoolean"] = json!(true),
        None => resource["deceasedBoolean"] = part("deceasedInd").map(flag).unwrap_or_default(),
    }
    vec![document.add(element, resource)]
}

fn sex(element: &Element) -> Option<Value> {
    let (code, display) = match element.attribute("code")? {
        "M" => ("male", "Male"),
        "F" => ("female", "Female"),
        "UN" => ("other", "Other"),
        _ => return None,
    };
    let system = "http://hl7.org/fhir/administrative-gender";
    Some(json!({ "coding": [schema_conversion::coding(system, code, display)] }))
}
