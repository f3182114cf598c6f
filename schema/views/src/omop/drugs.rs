//! Drug exposures: orders, administrations, dispenses, medication statements and immunisations.
//!
//! OMOP treats prescriptions as exposures, distinguished by type, so orders produce rows here
//! although HL7's guide omits them. An unknown end date is derived as in Themis issue 57: from the
//! days of supply, or else 30 days for a prescription. `verbatim_end_date` contains the end date
//! that the source specifies, if any.

use chrono::Days;
use serde_json::Value;

use super::concepts::fixed_concept;
use super::dates::When;
use super::events::{Event, each, start};
use super::fhir::{Code, fixed_of, has_code, resolve_reference, text};
use super::mapper::{Mapped, MappingInput};
use super::row::Reason;

const TABLE: &str = "drug_exposure";
/// The assumed duration of a prescription without an end date, in days after its first day.
const PRESCRIPTION_DAYS: u64 = 29;

pub(super) fn request(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let is_order = !matches!(text(resource, "intent"), None | Some("proposal" | "plan" | "option"));
    let is_real = matches!(text(resource, "status"), Some("active" | "completed" | "stopped"));
    if !is_order || !is_real || resource["doNotPerform"] == true {
        return out.record_skipped(TABLE, Reason::NotDone);
    }
    let dosage = &resource["dosageInstruction"][0];
    let supply = &resource["dispenseRequest"];
    let validity = &supply["validityPeriod"];
    let mut event = exposure(work, dosage, "prescription");
    event.start = start(work, resource, &["authoredOn"]).or_else(|| work.when(&validity["start"]));
    let bounds = &dosage["timing"]["repeat"]["boundsPeriod"];
    let days = days(&supply["expectedSupplyDuration"]);
    let last = event.start.and_then(|start| after(start, PRESCRIPTION_DAYS));
    let valid =
        work.when(&validity["end"]).filter(|end| last.is_some_and(|last| end.date <= last.date));
    set_end_date(&mut event, work.when(&bounds["end"]), days, valid.or(last));
    quantity(&mut event, &supply["quantity"]);
    event.set("refills", supply["numberOfRepeatsAllowed"].clone());
    event.provider(work, [&resource["requester"]]).write(work, out);
}

pub(super) fn administration(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    if !matches!(text(resource, "status"), Some("in-progress" | "completed" | "stopped")) {
        return out.record_skipped(TABLE, Reason::NotDone);
    }
    let mut event = exposure(work, &resource["dosage"], "administration");
    event.start = start(work, resource, &["effectiveDateTime", "effectivePeriod"]);
    set_end_date(&mut event, work.when(&resource["effectivePeriod"]["end"]), None, None);
    quantity(&mut event, &resource["dosage"]["dose"]);
    event.provider(work, each(&resource["performer"], "actor")).write(work, out);
}

pub(super) fn dispense(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let handed_over = work.when(&resource["whenHandedOver"]);
    let is_done = match text(resource, "status") {
        Some("completed") => true,
        // A medication that was handed over was dispensed, even if the record is not completed.
        Some("in-progress" | "stopped" | "unknown") => handed_over.is_some(),
        _ => false,
    };
    if !is_done {
        return out.record_skipped(TABLE, Reason::NotDone);
    }
    let mut event = exposure(work, &resource["dosageInstruction"][0], "dispensing");
    event.start = handed_over.or_else(|| work.when(&resource["whenPrepared"]));
    set_end_date(&mut event, None, days(&resource["daysSupply"]), None);
    quantity(&mut event, &resource["quantity"]);
    event.provider(work, each(&resource["performer"], "actor")).write(work, out);
}

pub(super) fn statement(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    if !matches!(text(resource, "status"), Some("active" | "completed")) {
        return out.record_skipped(TABLE, Reason::NotDone);
    }
    let source = &resource["informationSource"];
    let is_own = work.id_of(source, "Patient").is_some();
    let provenance = if is_own { "self-report" } else { "medication-list" };
    let mut event = exposure(work, &resource["dosage"][0], provenance);
    let times = ["effectiveDateTime", "effectivePeriod", "dateAsserted"];
    event.start = start(work, resource, &times);
    set_end_date(&mut event, work.when(&resource["effectivePeriod"]["end"]), None, None);
    event.provider(work, [source]).write(work, out);
}

pub(super) fn immunization(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    if text(resource, "status") != Some("completed") {
        return out.record_skipped(TABLE, Reason::NotDone);
    }
    let origin = &resource["reportOrigin"];
    let provenance = if has_code(origin, &["recall"]) {
        "self-report"
    } else if has_code(origin, &["record", "school"]) {
        "government"
    } else {
        "administration"
    };
    let code = Code::of(&resource["vaccineCode"], work.context);
    let mut event = Event::new(work, TABLE, code, fixed_concept("type", provenance));
    event.start = start(work, resource, &["occurrenceDateTime"]);
    event.set("lot_number", text(resource, "lotNumber"));
    quantity(&mut event, &resource["doseQuantity"]);
    route(work, &mut event, &resource["route"]);
    event.provider(work, each(&resource["performer"], "actor")).write(work, out);
}

/// Creates a drug exposure event with the drug (coded or referenced), the dosage text and the
/// route.
fn exposure(work: &MappingInput<'_>, dosage: &Value, provenance: &str) -> Event {
    let resource = work.resource;
    let reference = &resource["medicationReference"];
    let mut code = Code::of(&resource["medicationCodeableConcept"], work.context);
    if let Some(drug) = resolve_reference(reference, resource, work.context) {
        code = Code::of(&drug["code"], work.context);
    }
    if code.source_value.is_none() {
        // Use the reference as the source value, so that the drug can still be identified.
        let name = text(reference, "display").or_else(|| text(reference, "reference"));
        code.source_value = name.map(str::to_owned);
    }
    let mut event = Event::new(work, TABLE, code, fixed_concept("type", provenance));
    event.set("sig", text(dosage, "text"));
    route(work, &mut event, &dosage["route"]);
    event
}

fn route(work: &MappingInput<'_>, event: &mut Event, route: &Value) {
    if let Some((concept, source_value)) = fixed_of("route", route) {
        let concept = match concept {
            0 => Code::of(route, work.context).concept_id(),
            known => known,
        };
        event.set("route_concept_id", concept).set("route_source_value", source_value);
    }
}

fn quantity(event: &mut Event, quantity: &Value) {
    event.set("quantity", quantity["value"].clone());
    let unit = text(quantity, "unit").or_else(|| text(quantity, "code"));
    event.set("dose_unit_source_value", unit);
}

/// Sets the end date: the one that the source specifies, else the end of the supply, else
/// `otherwise`.
fn set_end_date(
    event: &mut Event,
    named: Option<When>,
    days: Option<u64>,
    otherwise: Option<When>,
) {
    event.set("verbatim_end_date", named.map(|end| end.date_text())).set("days_supply", days);
    let supplied = days.zip(event.start).and_then(|(days, start)| after(start, days.max(1) - 1));
    event.end = named.or(supplied).or(otherwise);
}

fn after(start: When, days: u64) -> Option<When> {
    start.date.checked_add_days(Days::new(days)).map(When::day)
}

/// Converts a duration to whole days.
fn days(duration: &Value) -> Option<u64> {
    let unit = text(duration, "code").or_else(|| text(duration, "unit"))?;
    let length = match unit.to_ascii_lowercase().as_str() {
        "d" | "day" | "days" => 1,
        "wk" | "week" | "weeks" => 7,
        _ => return None,
    };
    duration["value"].as_u64()?.checked_mul(length).filter(|days| *days > 0)
}
