//! Patients and practitioners.

use serde_json::Value;

use super::concepts::fixed_concept;
use super::fhir::{items, text};
use super::mapper::{Mapped, MappingInput};
use super::places::{Place, address};
use super::row::{OmopRowBuilder, Reason};

const US_CORE: &str = "http://hl7.org/fhir/us/core/StructureDefinition/us-core-";
const NPI: &str = "http://hl7.org/fhir/sid/us-npi";

pub(super) fn patient(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let id = work.id();
    // Only the town of a patient's address is exported, because the street would identify the
    // patient.
    let location = address(work, &resource["address"][0], Place::default(), out);
    let mut draft = OmopRowBuilder::new("person");
    draft.set("person_id", id).set("location_id", location);
    draft.set("person_source_value", text(resource, "id"));
    birth(&mut draft, resource);
    let sex = extension(resource, "birthsex").and_then(|found| text(found, "valueCode"));
    let sex = sex.filter(|sex| matches!(*sex, "M" | "F")).or_else(|| text(resource, "gender"));
    draft.set("gender_source_value", sex).set("gender_source_concept_id", 0);
    draft.set("gender_concept_id", gender(sex));
    let (races, source_value) = groups(resource, "race");
    let race = match races[..] {
        [] => 0,
        [race] => race,
        _ => {
            // With several races, each would need its own `observation` row. That table requires a
            // date, which the resource does not have, so these rows are reported as skipped.
            out.record_skipped("observation", Reason::Lacks("observation_date"));
            fixed_concept("race", "several")
        }
    };
    draft.set("race_concept_id", race).set("race_source_value", source_value);
    draft.set("race_source_concept_id", 0);
    let (ethnicities, source_value) = groups(resource, "ethnicity");
    let ethnicity = if let [one] = ethnicities[..] { one } else { 0 };
    draft.set("ethnicity_concept_id", ethnicity).set("ethnicity_source_value", source_value);
    draft.set("ethnicity_source_concept_id", 0);
    let mut doctors = items(&resource["generalPractitioner"]);
    draft.set("provider_id", doctors.find_map(|who| work.id_of(who, "Practitioner")));
    draft.set("care_site_id", work.id_of(&resource["managingOrganization"], "Organization"));
    out.add(draft);
    death(work, id, out);
}

fn death(work: &MappingInput<'_>, person: Option<i64>, out: &mut Mapped) {
    let day = &work.resource["deceasedDateTime"];
    if day.is_null() && work.resource["deceasedBoolean"] != true {
        return;
    }
    let mut draft = OmopRowBuilder::new("death");
    draft.set("person_id", person).set("death_type_concept_id", fixed_concept("type", "ehr"));
    draft.period("death", work.when(day));
    out.add(draft);
}

pub(super) fn practitioner(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let mut draft = OmopRowBuilder::new("provider");
    draft.set("provider_id", work.id());
    draft.set("provider_source_value", text(resource, "id"));
    draft.set("provider_name", name(&resource["name"][0]));
    let mut identifiers = items(&resource["identifier"]);
    let npi = identifiers.find(|identifier| text(identifier, "system") == Some(NPI));
    draft.set("npi", npi.and_then(|npi| text(npi, "value")));
    draft.set("year_of_birth", number(text(resource, "birthDate"), 0..4));
    let sex = text(resource, "gender");
    draft.set("gender_concept_id", gender(sex)).set("gender_source_value", sex);
    out.add(draft);
}

fn name(name: &Value) -> Option<String> {
    let parts = ["prefix", "given"].into_iter().flat_map(|part| items(&name[part]));
    let parts = parts.filter_map(Value::as_str).chain(text(name, "family"));
    let joined = parts.collect::<Vec<_>>().join(" ");
    text(name, "text").map(str::to_owned).or(Some(joined).filter(|name| !name.is_empty()))
}

/// Sets whichever of the year, month and day of birth are available.
fn birth(draft: &mut OmopRowBuilder, resource: &Value) {
    let born = text(resource, "birthDate");
    draft.set("year_of_birth", number(born, 0..4)).set("month_of_birth", number(born, 5..7));
    let day = number(born, 8..10);
    let midnight = born.filter(|_| day.is_some()).map(|born| format!("{born} 00:00:00"));
    draft.set("day_of_birth", day).set("birth_datetime", midnight);
}

fn number(text: Option<&str>, digits: std::ops::Range<usize>) -> Option<u32> {
    text?.get(digits)?.parse().ok()
}

/// Returns the concept for sex at birth. Only male and female have standard concepts.
fn gender(sex: Option<&str>) -> i64 {
    match sex {
        Some("M") => fixed_concept("gender", "male"),
        Some("F") => fixed_concept("gender", "female"),
        sex => fixed_concept("gender", sex.unwrap_or_default()),
    }
}

/// Returns the distinct race or ethnicity concepts, and the source value with all of the resource's
/// codes.
fn groups(resource: &Value, kind: &str) -> (Vec<i64>, Option<String>) {
    let parts = || items(&extension(resource, kind).unwrap_or(&Value::Null)["extension"]);
    let codes = parts().filter_map(|part| text(&part["valueCoding"], "code"));
    let codes: Vec<&str> = codes.collect();
    let mut concepts: Vec<i64> = codes.iter().map(|code| fixed_concept(kind, code)).collect();
    concepts.retain(|concept| *concept != 0);
    concepts.sort_unstable();
    concepts.dedup();
    let words = || parts().find_map(|part| text(part, "valueString")).map(str::to_owned);
    let source_value = Some(codes.join("; ")).filter(|codes| !codes.is_empty()).or_else(words);
    (concepts, source_value)
}

fn extension<'a>(resource: &'a Value, name: &str) -> Option<&'a Value> {
    items(&resource["extension"])
        .find(|one| text(one, "url").and_then(|url| url.strip_prefix(US_CORE)) == Some(name))
}
