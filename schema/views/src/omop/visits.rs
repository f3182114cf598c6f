//! Maps encounters to visits, and their sub-encounters and ward locations to visit details.

use serde_json::Value;

use super::concepts::fixed_concept;
use super::dates::When;
use super::events::{each, visit};
use super::fhir::{fixed_of, has_code, identity_of, items, text};
use super::mapper::{Mapped, MappingInput};
use super::row::{OmopRowBuilder, Reason};

pub(super) fn encounter(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let (above, _) = visit(work, &resource["partOf"]);
    let table = if above.is_some() { "visit_detail" } else { "visit_occurrence" };
    let status = text(resource, "status").unwrap_or_default();
    if !["finished", "in-progress", "arrived", "triaged", "onleave"].contains(&status) {
        return out.record_skipped(table, Reason::NotDone);
    }
    let stay = VisitFields::of(work);
    let id = work.id();
    let mut draft = OmopRowBuilder::new(table);
    stay.fill(&mut draft, table, id);
    draft.set("visit_occurrence_id", above.or(id));
    draft.set("care_site_id", work.id_of(&resource["serviceProvider"], "Organization"));
    let hospitalization = &resource["hospitalization"];
    for (purpose, field, element) in [
        ("admitted", "admitted_from", "admitSource"),
        ("discharged", "discharged_to", "dischargeDisposition"),
    ] {
        if let Some((concept, source_value)) = fixed_of(purpose, &hospitalization[element]) {
            draft.set(&format!("{field}_concept_id"), concept);
            draft.set(&format!("{field}_source_value"), source_value);
        }
    }
    out.add(draft);
    add_location_details(work, &stay, above.or(id), out);
}

/// The fields that all rows of an encounter share.
struct VisitFields {
    person: Option<i64>,
    provider: Option<i64>,
    class: Option<String>,
    concept: i64,
    start: Option<When>,
    end: Option<When>,
    provenance: &'static str,
}

impl VisitFields {
    fn of(work: &MappingInput<'_>) -> Self {
        let resource = work.resource;
        let class = &resource["class"];
        let class = text(class, "code").or_else(|| text(&class["coding"][0], "code"));
        let concept = fixed_concept("visit", class.unwrap_or_default());
        let start = work.when(&resource["period"]["start"]);
        let is_attending =
            |one: &&Value| items(&one["type"]).any(|kind| has_code(kind, &["ATND", "PPRF"]));
        let attending = items(&resource["participant"]).find(is_attending);
        let others = each(&resource["participant"], "individual");
        let mut doctors = attending.map(|one| &one["individual"]).into_iter().chain(others);
        let named = work.when(&resource["period"]["end"]);
        let (end, provenance) = match named {
            Some(end) => (Some(end), "encounter"),
            None => end(work, concept, start),
        };
        Self {
            person: work.id_of(&resource["subject"], "Patient"),
            provider: doctors.find_map(|who| work.id_of(who, "Practitioner")),
            class: class.map(str::to_owned),
            concept,
            start,
            end,
            provenance,
        }
    }

    fn fill(&self, draft: &mut OmopRowBuilder, table: &str, id: Option<i64>) {
        // The fields of `visit_occurrence` use the short prefix `visit`; those of `visit_detail`
        // use the full table name.
        let word = if table == "visit_detail" { "visit_detail" } else { "visit" };
        draft.set(&format!("{table}_id"), id).set("person_id", self.person);
        draft.set("provider_id", self.provider);
        draft.set(&format!("{word}_concept_id"), self.concept);
        draft.set(&format!("{word}_type_concept_id"), fixed_concept("type", self.provenance));
        draft.set(&format!("{word}_source_value"), self.class.clone());
        draft.set(&format!("{word}_source_concept_id"), 0);
        draft.period(&format!("{word}_start"), self.start);
        draft.period(&format!("{word}_end"), self.end);
    }
}

/// Infers a missing visit end as the OMOP field definition prescribes, and returns it with the name
/// of the visit's type concept. A visit without an overnight stay ends on its start date, and an
/// ongoing inpatient visit ends on the extraction date. The end of a finished inpatient visit
/// remains unknown.
fn end(work: &MappingInput<'_>, concept: i64, start: Option<When>) -> (Option<When>, &'static str) {
    let has_nights =
        concept == fixed_concept("visit", "IMP") || concept == fixed_concept("visit", "OBSENC");
    match text(work.resource, "status") {
        Some("finished") if has_nights => (None, "encounter"),
        _ if has_nights => (work.context.extracted_on.map(When::day), "still-patient"),
        _ => (start.map(|start| When::day(start.date)), "encounter"),
    }
}

/// Adds a visit detail for each location of an encounter that has several.
fn add_location_details(
    work: &MappingInput<'_>,
    stay: &VisitFields,
    visit: Option<i64>,
    out: &mut Mapped,
) {
    let places = || items(&work.resource["location"]).filter(|place| place["period"].is_object());
    let count = places().count();
    let name = identity_of(work.resource);
    let Some(name) = name.filter(|_| count > 1) else { return };
    for (number, place) in places().enumerate() {
        let period = &place["period"];
        let last = stay.end.filter(|_| number + 1 == count);
        let part = VisitFields {
            start: work.when(&period["start"]),
            end: work.when(&period["end"]).or(last),
            class: stay.class.clone(),
            ..*stay
        };
        let mut draft = OmopRowBuilder::new("visit_detail");
        let id = work.mapper.id(&format!("{name}#location-{number}"));
        part.fill(&mut draft, "visit_detail", Some(id));
        draft.set("visit_occurrence_id", visit);
        draft.set("care_site_id", work.id_of(&place["location"], "Location"));
        out.add(draft);
    }
}
