//! Converts NK1 and GT1 to RelatedPerson, and IN1 to Coverage.

use schema_hl7::message::Segment;
use schema_hl7_to_fhir::datatypes::lookup_table_code;
use serde_json::{Value, json};

use super::SegmentResource;
use super::datatypes::{
    Mapping, address, compact, concept, contact, each, human_name, table_coding, translated,
};
use super::tables::{GENDERS, TranslatedTable};

const COVERAGE_CLASS: &str = "http://terminology.hl7.org/CodeSystem/coverage-class";
const ROLE_CLASS: &str = "http://terminology.hl7.org/CodeSystem/v3-RoleClass";

/// Concatenates JSON arrays.
fn concat_arrays(lists: impl IntoIterator<Item = Value>) -> Value {
    let items = lists.into_iter().filter_map(|list| match list {
        Value::Array(items) => Some(items),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => {
            None
        }
    });
    Value::Array(items.flatten().collect())
}

/// Returns the names of a person, or the name of an organisation if there are none.
fn name_or(names: Value, organization: &str) -> Value {
    let is_unnamed = names.as_array().is_none_or(Vec::is_empty);
    if is_unnamed && !organization.is_empty() { json!([{ "text": organization }]) } else { names }
}

impl Mapping<'_> {
    /// Converts GT1 to a RelatedPerson. It is identified by the person's name, or else the
    /// organisation's (GT1-21).
    pub(super) fn guarantor(&self, gt1: &Segment<'_>) -> Option<SegmentResource> {
        let names = each(&gt1.field(3), |name| human_name(name, 1, 7));
        let name = name_or(names, &gt1.field(21).component(1).value());
        let first = name.get(0)?;
        let called = ["/family", "/given/0", "/text"]
            .map(|part| first.pointer(part).and_then(Value::as_str).unwrap_or_default());
        let known_by = format!("guarantor\n{}", called.join("\n").to_lowercase());
        let born: Option<String> =
            self.date_time(&gt1.field(8)).map(|born| born.chars().take(10).collect());
        let resource = json!({
            "identifier": each(&gt1.field(2), |number| self.identifier(number, "")),
            "relationship": [
                { "coding": [{ "system": ROLE_CLASS, "code": "GUAR", "display": "guarantor" }] },
                translated(&gt1.field(11).repetition(1), TranslatedTable::Relationship),
            ],
            "name": name,
            "telecom": concat_arrays([
                each(&gt1.field(6), |one| contact(one, None)),
                each(&gt1.field(7), |one| contact(one, Some("work"))),
            ]),
            "gender": lookup_table_code(&gt1.field(9).component(1).value(), GENDERS),
            "birthDate": born,
            "address": each(&gt1.field(5), address),
        });
        Some(SegmentResource::new("RelatedPerson", &[known_by], resource))
    }

    /// Converts NK1 to a RelatedPerson. It is identified by the person's identifier (NK1-33), or
    /// else by the name of the person or organisation, such as an employer.
    pub(super) fn related_person(&self, nk1: &Segment<'_>) -> Option<SegmentResource> {
        let names = |field: usize| each(&nk1.field(field), |name| human_name(name, 1, 7));
        let contacts = |field: usize, used_for: Option<&'static str>| {
            each(&nk1.field(field), move |one| contact(one, used_for))
        };
        let name = names(2);
        let first = |part: &str| name.pointer(part).and_then(Value::as_str).unwrap_or_default();
        let called = format!("{}\n{}", first("/0/family"), first("/0/given/0")).to_lowercase();
        let organisation = nk1.field(13).component(1).value();
        let number = nk1.field(33).repetition(1).component(1).value();
        let name = name_or(name, &organisation);
        let is_named = name.as_array().is_some_and(|names| !names.is_empty());
        if !is_named && number.is_empty() {
            return None;
        }
        let relationship = translated(&nk1.field(3).repetition(1), TranslatedTable::Relationship);
        let gender = nk1.field(15).component(1).value();
        let born = self.date_time(&nk1.field(16)).map(|born| born.chars().take(10).collect());
        let born: Option<String> = born;
        let resource = json!({
            "identifier": concat_arrays([33, 12].map(|field| {
                each(&nk1.field(field), |number| self.identifier(number, ""))
            })),
            "relationship": [relationship, concept(&nk1.field(7).repetition(1), "0131")],
            "name": concat_arrays([name, names(30)]),
            "telecom": concat_arrays([
                contacts(5, None),
                contacts(6, Some("work")),
                contacts(31, None),
                contacts(40, None),
            ]),
            "gender": lookup_table_code(&gender, GENDERS),
            "birthDate": born,
            "address": concat_arrays([each(&nk1.field(4), address), each(&nk1.field(32), address)]),
            "period": {
                "start": self.date_time(&nk1.field(8)),
                "end": self.date_time(&nk1.field(9)),
            },
        });
        let mut known_by = Vec::new();
        if !number.is_empty() {
            known_by.push(format!("number\n{number}"));
        }
        if is_named {
            known_by.push(format!("name\n{called}\n{organisation}"));
        }
        Some(SegmentResource::new("RelatedPerson", &known_by, resource))
    }

    /// Converts IN1 to a Coverage, which is identified by the payer and the policy. Returns `None`
    /// if the segment has no payer.
    pub(super) fn coverage(&self, in1: &Segment<'_>, patient: &str) -> Option<SegmentResource> {
        let value = |field: usize| in1.field(field).repetition(1).component(1).value();
        let payor = self.payor(&in1.field(4).repetition(1), &in1.field(3).repetition(1))?;
        let plan = in1.field(2).repetition(1);
        let (number, policy, insured) = (value(2), value(36), value(49));
        let by_plan = (!number.is_empty()).then(
            || json!({ "system": self.system(&plan.component(3).value(), ""), "value": number }),
        );
        let by_policy = (!policy.is_empty()).then(|| {
            let kind = json!({ "coding": [table_coding("0203", "MB")] });
            json!({ "type": kind, "value": policy })
        });
        let class = |kind: &str, value: String, name: String| {
            let kind = json!({ "coding": [{ "system": COVERAGE_CLASS, "code": kind }] });
            let stated = if value.is_empty() { name.clone() } else { value };
            (!stated.is_empty()).then(|| json!({ "type": kind, "value": stated, "name": name }))
        };
        let relationship = translated(&in1.field(17).repetition(1), TranslatedTable::Relationship);
        let is_self = in1.field(17).component(1).value().eq_ignore_ascii_case("SEL");
        let order: Option<u32> = value(22).parse().ok().filter(|order| *order > 0);
        let subscriber = is_self.then(|| json!({ "reference": format!("Patient/{patient}") }));
        let resource = json!({
            "identifier": [by_plan, by_policy],
            "status": "active",
            "type": concept(&in1.field(15).repetition(1), "0086"),
            "subscriber": subscriber,
            "subscriberId": if insured.is_empty() { &policy } else { &insured },
            "relationship": relationship,
            "period": {
                "start": self.date_time(&in1.field(12)),
                "end": self.date_time(&in1.field(13)),
            },
            "payor": [payor],
            "class": [
                class("group", value(8), value(9)),
                class("plan", number.clone(), plan.component(2).value()),
            ],
            "order": order,
        });
        let company = compact(json!([value(3), value(4)])).map(|names| names.to_string());
        let company = company.unwrap_or_default().to_lowercase();
        let known_by = format!("{company}\n{number}\n{policy}");
        Some(SegmentResource::new("Coverage", &[known_by], resource))
    }
}
