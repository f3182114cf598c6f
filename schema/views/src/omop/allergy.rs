//! Allergies. Each becomes an observation whose concept is the kind of allergy and whose value is
//! the substance.

use super::concepts::fixed_concept;
use super::events::{Event, start};
use super::fhir::{Code, has_code, items, text};
use super::mapper::{Mapped, MappingInput};
use super::row::Reason;

pub(super) fn allergy(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let verification = &resource["verificationStatus"];
    if has_code(verification, &["refuted", "entered-in-error"]) {
        return out.record_skipped("observation", Reason::NotDone);
    }
    let kind = text(resource, "type").unwrap_or("allergy");
    let category = items(&resource["category"]).find_map(|category| category.as_str());
    let source_value = category.map_or_else(|| kind.to_owned(), |one| format!("{kind}: {one}"));
    let code = Code { source_value: Some(source_value), ..Code::default() };
    let mut event = Event::new(work, "observation", code, fixed_concept("type", "ehr"));
    event.set("observation_concept_id", fixed_concept(kind, category.unwrap_or_default()));
    let substance = Code::of(&resource["code"], work.context);
    event.set("value_as_concept_id", substance.concept_id());
    event.set("value_source_value", substance.source_value);
    let coding = &resource["code"]["coding"][0];
    let words = text(coding, "display").or_else(|| text(&resource["code"], "text"));
    event.set("value_as_string", words);
    event.start = start(work, resource, &["recordedDate", "onsetDateTime", "onsetPeriod"]);
    event.provider(work, [&resource["recorder"], &resource["asserter"]]).write(work, out);
}
