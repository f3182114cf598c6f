//! DG1 as Condition, AL1 and IAM as AllergyIntolerance.

use schema_hl7::Hl7Error;
use schema_hl7::message::{FieldPart, Segment};
use schema_v2map::Action;
use schema_v2map::datatypes::looked_up;
use serde_json::{Value, json};

use super::datatypes::{Mapping, code, coding_system, compact, concept, each, translated};
use super::tables::{ALLERGY_CATEGORIES, CRITICALITIES, SEVERITIES, Translated};
use super::{MadeResource, ResourceName};

const VERIFICATION: &str = "http://terminology.hl7.org/CodeSystem/condition-ver-status";
const ALLERGY_VERIFICATION: &str =
    "http://terminology.hl7.org/CodeSystem/allergyintolerance-verification";
const ALLERGY_STATUS: &str = "http://terminology.hl7.org/CodeSystem/allergyintolerance-clinical";
const CONDITION_CATEGORY: &str = "http://terminology.hl7.org/CodeSystem/condition-category";

/// A diagnosis, and how a stay refers to it.
pub(super) struct Diagnosis {
    pub(super) condition: MadeResource,
    /// `Encounter.diagnosis.use` and `rank`.
    pub(super) role: Value,
}

/// What names a code: itself, or what people read.
fn name_of(concept: &Value) -> String {
    let part = |pointer: &str| concept.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let code = part("/coding/0/code");
    let name = if code.is_empty() { part("/text") } else { code };
    name.to_lowercase()
}

impl Mapping<'_> {
    /// DG1. Its name is its own number (DG1-20), else the code within the stay.
    pub(super) fn diagnosis(&self, dg1: &Segment<'_>, stay: &str) -> Option<Diagnosis> {
        let element = dg1.field(3).repetition(1);
        let method = dg1.field(2).value();
        // Before version 2.4 the code system stood in a field of its own.
        let table = if element.component(3).is_empty() { method.as_str() } else { "" };
        let mut code = concept(&element, "").unwrap_or_else(|| json!({}));
        let described = dg1.field(4).value();
        if let Some(coding) = code.pointer_mut("/coding/0").and_then(Value::as_object_mut)
            && !table.is_empty()
        {
            let system = coding_system(table);
            coding.shift_insert(0, "system".to_owned(), Value::from(system));
        }
        if let Some(map) = code.as_object_mut()
            && !described.is_empty()
        {
            map.insert("text".to_owned(), Value::from(described));
        }
        let code = compact(code)?;
        let number = dg1.field(20).component(1).value();
        let named = match number.is_empty() {
            true => ["of", stay, &name_of(&code)].join("\n"),
            false => ["number", &number].join("\n"),
        };
        let is_wrong = dg1.field(21).value().eq_ignore_ascii_case("D");
        let status = is_wrong
            .then(|| json!({ "coding": [{ "system": VERIFICATION, "code": "entered-in-error" }] }));
        let category = (!stay.is_empty()).then(|| {
            json!([{ "coding": [{ "system": CONDITION_CATEGORY, "code": "encounter-diagnosis" }] }])
        });
        let resource = json!({
            "identifier": [self.entity_identifier(&dg1.field(20), "")],
            "verificationStatus": status,
            "category": category,
            "code": code,
            "encounter": { "reference": reference("Encounter", stay) },
            "onsetDateTime": self.date_time(&dg1.field(5)),
            "recordedDate": self.date_time(&dg1.field(19)),
            "asserter": self.practitioner(&dg1.field(16).repetition(1)),
        });
        let rank: Option<u32> = dg1.field(15).value().parse().ok().filter(|rank| *rank > 0);
        let role = json!({
            "use": translated(&dg1.field(6).repetition(1), Translated::DiagnosisRole),
            "rank": rank,
        });
        let default = if number.is_empty() { Action::Create } else { Action::Other };
        let action = Action::from_code(&dg1.field(21).value(), default);
        let condition = MadeResource::new("Condition", &[named], resource).with_action(action);
        Some(Diagnosis { condition, role })
    }

    /// AL1.
    pub(super) fn allergy(&self, al1: &Segment<'_>) -> Option<MadeResource> {
        let (kind, severity) = (al1.field(2).component(1), al1.field(4).component(1));
        let (kind, severity) = (kind.value(), severity.value());
        let reactions = each(&al1.field(5), |one| concept(one, ""));
        let more = json!({ "onsetDateTime": self.date_time(&al1.field(6)) });
        self.intolerance(&al1.field(3), (&kind, &severity), (reactions, more), &[])
    }

    /// IAM: an allergy with an action and perhaps a number of its own.
    pub(super) fn allergy_action(&self, iam: &Segment<'_>) -> Option<MadeResource> {
        let value = |field: usize| iam.field(field).component(1).value();
        let reactions = each(&iam.field(5), |one| concept(one, ""));
        let is_gone = value(6).eq_ignore_ascii_case("D");
        let wrong = is_gone.then(|| {
            json!({ "coding": [{ "system": ALLERGY_VERIFICATION, "code": "entered-in-error" }] })
        });
        let more = json!({
            "verificationStatus": wrong,
            "identifier": [self.entity_identifier(&iam.field(7), "")],
            "onsetDateTime": self.date_time(&iam.field(11)),
            "recordedDate": self.date_time(&iam.field(13)),
        });
        let number = value(7);
        let names = if number.is_empty() { Vec::new() } else { vec![format!("number\n{number}")] };
        let made =
            self.intolerance(&iam.field(3), (&value(2), &value(4)), (reactions, more), &names);
        Some(made?.with_action(Action::from_code(&value(6), Action::Create)))
    }

    fn intolerance(
        &self,
        substance: &FieldPart<'_>,
        (kind, severity): (&str, &str),
        (reactions, more): (Value, Value),
        names: &[ResourceName],
    ) -> Option<MadeResource> {
        let code = concept(&substance.repetition(1), "")?;
        let is_wrong = more.get("verificationStatus").is_some_and(Value::is_object);
        let status = (!is_wrong)
            .then(|| json!({ "coding": [{ "system": ALLERGY_STATUS, "code": "active" }] }));
        let is_allergy = !matches!(kind, "" | "MC");
        let has_reaction = reactions.as_array().is_some_and(|all| !all.is_empty());
        let severity_of = looked_up(severity, SEVERITIES);
        let reaction =
            has_reaction.then(|| json!([{ "manifestation": reactions, "severity": severity_of }]));
        let mut resource = json!({
            "clinicalStatus": status,
            "type": is_allergy.then_some("allergy"),
            "category": [looked_up(kind, ALLERGY_CATEGORIES)],
            "criticality": looked_up(severity, CRITICALITIES),
            "code": code,
            "reaction": reaction,
        });
        if let (Some(map), Value::Object(more)) = (resource.as_object_mut(), more) {
            map.extend(more);
        }
        let mut names = names.to_vec();
        names.push(format!("substance\n{}", name_of(&code)));
        Some(MadeResource::new("AllergyIntolerance", &names, resource))
    }
}

/// `Type/id`; empty without an id.
pub(super) fn reference(resource_type: &str, id: &str) -> String {
    if id.is_empty() { String::new() } else { format!("{resource_type}/{}", code(id)) }
}

/// The warning for a segment that has clinical or billing content but makes no resource.
pub(super) fn unreadable(segment: &Segment<'_>) -> Option<Hl7Error> {
    let (content, required, reason): (&[usize], _, _) = match segment.name().as_str() {
        "AL1" | "IAM" => (&[4, 5], 3, "the allergy names no allergen and is left out"),
        "IN1" => (&[8, 36, 49], 3, "the coverage names no payer and is left out"),
        _ => return None,
    };
    let has_content = content.iter().any(|field| !segment.field(*field).is_empty());
    has_content.then(|| Hl7Error::data_type(segment.position().with_field(required), reason))
}
