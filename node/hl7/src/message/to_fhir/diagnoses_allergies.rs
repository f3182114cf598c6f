//! Converts DG1 to Condition, and AL1 and IAM to AllergyIntolerance.

use actors_runtime::SubmitError;
use schema_hl7::Hl7Error;
use schema_hl7::message::{FieldPart, Segment};
use schema_hl7_to_fhir::Action;
use schema_hl7_to_fhir::datatypes::lookup_table_code;
use serde_json::{Value, json};

use super::datatypes::{Mapping, code, coding_system, compact, concept, each, translated};
use super::resource_set::Drafts;
use super::tables::{ALLERGY_CATEGORIES, CRITICALITIES, SEVERITIES, TranslatedTable};
use super::{ResourceBuilder, ResourceName, SegmentResource};

const VERIFICATION: &str = "http://terminology.hl7.org/CodeSystem/condition-ver-status";
const ALLERGY_VERIFICATION: &str =
    "http://terminology.hl7.org/CodeSystem/allergyintolerance-verification";
const ALLERGY_STATUS: &str = "http://terminology.hl7.org/CodeSystem/allergyintolerance-clinical";
const CONDITION_CATEGORY: &str = "http://terminology.hl7.org/CodeSystem/condition-category";

/// Maximum number of allergens or diagnoses in one segment (LIM-1). If there are more, the message
/// is also quarantined.
const REPETITIONS_MAX: usize = 50;

/// One allergen or diagnosis: a repetition of AL1-3, IAM-3 or DG1-3, with its index. The segment's
/// own identifier applies only to the first repetition.
type Repetition<'m> = (usize, FieldPart<'m>);

/// Returns the matching key of a CodeableConcept in lower case: its first code, or else its text.
pub(super) fn name_of(concept: &Value) -> String {
    let part = |pointer: &str| concept.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let code = part("/coding/0/code");
    let name = if code.is_empty() { part("/text") } else { code };
    name.to_lowercase()
}

impl Mapping<'_> {
    /// Converts DG1 to a Condition, with the values for `Encounter.diagnosis.use` and `rank`. It is
    /// identified by its diagnosis identifier (DG1-20), or else by its code within the encounter.
    fn diagnosis(
        &self,
        dg1: &Segment<'_>,
        (index, element): Repetition<'_>,
        stay: &str,
    ) -> Option<(SegmentResource, Value)> {
        let of_first = |field: usize| (index == 0).then(|| dg1.field(field));
        let method = dg1.field(2).value();
        // Before version 2.4, the coding system was in a separate field (DG1-2).
        let table = if element.component(3).is_empty() { method.as_str() } else { "" };
        let mut code = concept(&element, "").unwrap_or_else(|| json!({}));
        let described = of_first(4).map(|text| text.value()).unwrap_or_default();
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
        let number = of_first(20).map(|id| id.component(1).value()).unwrap_or_default();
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
            "identifier": [of_first(20).and_then(|id| self.entity_identifier(&id, ""))],
            "verificationStatus": status,
            "category": category,
            "code": code,
            "encounter": { "reference": reference("Encounter", stay) },
            "onsetDateTime": self.date_time(&dg1.field(5)),
            "recordedDate": self.date_time(&dg1.field(19)),
            "asserter": self.practitioner(&dg1.field(16).repetition(1)),
        });
        let rank: Option<u32> =
            of_first(15).and_then(|rank| rank.value().parse().ok()).filter(|rank| *rank > 0);
        let role = json!({
            "use": translated(&dg1.field(6).repetition(1), TranslatedTable::DiagnosisRole),
            "rank": rank,
        });
        let default = if number.is_empty() { Action::Create } else { Action::Other };
        let action = Action::from_code(&dg1.field(21).value(), default);
        let condition = SegmentResource::new("Condition", &[named], resource).with_action(action);
        Some((condition, role))
    }

    /// Converts AL1 to an AllergyIntolerance.
    fn allergy(&self, al1: &Segment<'_>, allergen: &FieldPart<'_>) -> Option<SegmentResource> {
        let (kind, severity) = (al1.field(2).component(1), al1.field(4).component(1));
        let (kind, severity) = (kind.value(), severity.value());
        let reactions = each(&al1.field(5), |one| concept(one, ""));
        let more = json!({ "onsetDateTime": self.date_time(&al1.field(6)) });
        self.intolerance(allergen, &kind, &severity, reactions, more, &[])
    }

    /// Converts IAM, an allergy with an action code and an optional identifier.
    fn allergy_action(
        &self,
        iam: &Segment<'_>,
        (index, allergen): Repetition<'_>,
    ) -> Option<SegmentResource> {
        let value = |field: usize| iam.field(field).component(1).value();
        let reactions = each(&iam.field(5), |one| concept(one, ""));
        let is_gone = value(6).eq_ignore_ascii_case("D");
        let wrong = is_gone.then(|| {
            json!({ "coding": [{ "system": ALLERGY_VERIFICATION, "code": "entered-in-error" }] })
        });
        let more = json!({
            "verificationStatus": wrong,
            "identifier": [self.entity_identifier(&iam.field(7), "").filter(|_| index == 0)],
            "onsetDateTime": self.date_time(&iam.field(11)),
            "recordedDate": self.date_time(&iam.field(13)),
        });
        let number = if index == 0 { value(7) } else { String::new() };
        let names = if number.is_empty() { Vec::new() } else { vec![format!("number\n{number}")] };
        let converted = self.intolerance(&allergen, &value(2), &value(4), reactions, more, &names);
        Some(converted?.with_action(Action::from_code(&value(6), Action::Create)))
    }

    fn intolerance(
        &self,
        substance: &FieldPart<'_>,
        kind: &str,
        severity: &str,
        reactions: Value,
        more: Value,
        names: &[ResourceName],
    ) -> Option<SegmentResource> {
        let code = concept(substance, "")?;
        let is_wrong = more.get("verificationStatus").is_some_and(Value::is_object);
        let status = (!is_wrong)
            .then(|| json!({ "coding": [{ "system": ALLERGY_STATUS, "code": "active" }] }));
        let is_allergy = !matches!(kind, "" | "MC");
        let has_reaction = reactions.as_array().is_some_and(|all| !all.is_empty());
        let severity_of = lookup_table_code(severity, SEVERITIES);
        let reaction =
            has_reaction.then(|| json!([{ "manifestation": reactions, "severity": severity_of }]));
        let mut resource = json!({
            "clinicalStatus": status,
            "type": is_allergy.then_some("allergy"),
            "category": [lookup_table_code(kind, ALLERGY_CATEGORIES)],
            "criticality": lookup_table_code(severity, CRITICALITIES),
            "code": code,
            "reaction": reaction,
        });
        if let (Some(map), Value::Object(more)) = (resource.as_object_mut(), more) {
            map.extend(more);
        }
        let mut names = names.to_vec();
        names.push(format!("substance\n{}", name_of(&code)));
        Some(SegmentResource::new("AllergyIntolerance", &names, resource))
    }
}

impl ResourceBuilder<'_> {
    /// Adds diagnoses, allergies, related persons and coverage to the drafts. Returns the entries
    /// for `Encounter.diagnosis`.
    pub(super) async fn add_findings(
        &self,
        drafts: &mut Drafts,
        segments: &[Segment<'_>],
        stay: &str,
    ) -> Result<Vec<Value>, SubmitError> {
        let mut diagnoses = Vec::new();
        for segment in segments {
            let mapping = &self.mapping;
            let plain = |converted: Option<SegmentResource>| {
                converted.map(|converted| (converted, Value::Null))
            };
            let coded = || self.repetitions(segment).into_iter().enumerate();
            let all: Vec<(SegmentResource, Value)> = match segment.name().as_str() {
                "DG1" => coded().filter_map(|one| mapping.diagnosis(segment, one, stay)).collect(),
                "AL1" => {
                    coded().filter_map(|(_, one)| plain(mapping.allergy(segment, &one))).collect()
                }
                "IAM" => {
                    coded().filter_map(|one| plain(mapping.allergy_action(segment, one))).collect()
                }
                "NK1" => Vec::from_iter(plain(mapping.related_person(segment))),
                "GT1" => Vec::from_iter(plain(mapping.guarantor(segment))),
                "IN1" => {
                    Vec::from_iter(plain(mapping.coverage(segment, drafts.items.patient().key())))
                }
                _ => continue,
            };
            self.mark_read(segment);
            if all.is_empty() {
                self.record_skipped(skipped_segment_warning(segment));
            }
            for (converted, role) in all {
                let id = drafts.add_finding(self, converted.at(segment), stay).await?;
                if let (Some(id), Value::Object(mut entry)) = (id, role) {
                    let reference = json!({ "reference": format!("Condition/{id}") });
                    entry.shift_insert(0, "condition".to_owned(), reference);
                    diagnoses.extend(compact(Value::Object(entry)));
                }
            }
        }
        Ok(diagnoses)
    }

    /// Returns the repetitions of field 3, each of which is an allergen or a diagnosis. The result
    /// is never empty.
    fn repetitions<'m>(&self, segment: &Segment<'m>) -> Vec<FieldPart<'m>> {
        let mut stated = segment.field(3).repetitions().filter(|one| !one.is_empty());
        let all: Vec<FieldPart<'m>> = stated.by_ref().take(REPETITIONS_MAX).collect();
        if stated.next().is_some() {
            let reason = "the field has too many repetitions; the rest are skipped";
            self.record_skipped([Hl7Error::data_type(segment.position().with_field(3), reason)]);
        }
        if all.is_empty() { vec![segment.field(3).repetition(1)] } else { all }
    }
}

/// Returns `Type/id`, or an empty string if the id is empty.
pub(super) fn reference(resource_type: &str, id: &str) -> String {
    if id.is_empty() { String::new() } else { format!("{resource_type}/{}", code(id)) }
}

/// Returns the warning for a segment that has clinical or billing content but produces no resource.
fn skipped_segment_warning(segment: &Segment<'_>) -> Option<Hl7Error> {
    let (content, required, reason): (&[usize], _, _) = match segment.name().as_str() {
        "AL1" | "IAM" => (&[4, 5, 7], 3, "the allergy has no allergen and is skipped"),
        "DG1" => (&[20], 3, "the diagnosis has neither a code nor a text and is skipped"),
        "NK1" => (&[4, 5, 6, 30, 31], 2, "the next of kin has no name and is skipped"),
        "GT1" => (&[2, 5, 6, 7], 3, "the guarantor has no name and is skipped"),
        "IN1" => (&[2, 8, 36, 49], 3, "the coverage has no payer and is skipped"),
        _ => return None,
    };
    let has_content = content.iter().any(|field| !segment.field(*field).is_empty());
    has_content.then(|| Hl7Error::data_type(segment.position().with_field(required), reason))
}
