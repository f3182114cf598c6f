//! Diagnoses, procedures, devices and reports.

use serde_json::Value;

use super::concepts::fixed_concept;
use super::events::{Event, each, start};
use super::fhir::{Code, fixed_of, has_code, items, resolve_reference, text};
use super::mapper::{Mapped, MappingInput};
use super::row::Reason;

pub(super) fn condition(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let verification = &resource["verificationStatus"];
    if has_code(verification, &["unconfirmed", "entered-in-error"]) {
        return out.record_skipped("condition_occurrence", Reason::NotDone);
    }
    let is_problem = items(&resource["category"]).any(|one| has_code(one, &["problem-list-item"]));
    let provenance = fixed_concept("type", if is_problem { "problem-list" } else { "ehr" });
    let code = Code::of(&resource["code"], work.context);
    let mut event = Event::new(work, "condition_occurrence", code, provenance);
    // A diagnosis without its own date uses the start of the encounter that it references.
    let visit = || {
        let encounter = resolve_reference(&resource["encounter"], resource, work.context)?;
        start(work, &encounter, &["period"])
    };
    let own = start(work, resource, &["onsetDateTime", "onsetPeriod", "recordedDate"]);
    event.start = own.or_else(visit);
    event.end = start(work, resource, &["abatementDateTime"])
        .or_else(|| work.when(&resource["abatementPeriod"]["end"]));
    if let Some((concept, status)) = fixed_of("status", &resource["clinicalStatus"]) {
        event.set("condition_status_concept_id", concept);
        event.set("condition_status_source_value", status);
    }
    // A provisional, differential or refuted diagnosis is stored as an observation, not as a
    // condition.
    if has_code(verification, &["provisional", "differential", "refuted"]) {
        (event.table, event.is_table_fixed) = ("observation", true);
        let qualifier = fixed_of("verification", verification).map(|(_, code)| code);
        event.set("qualifier_concept_id", 0).set("qualifier_source_value", qualifier);
    }
    event.provider(work, [&resource["recorder"], &resource["asserter"]]).write(work, out);
}

pub(super) fn procedure(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    if text(resource, "status") != Some("completed") {
        return out.record_skipped("procedure_occurrence", Reason::NotDone);
    }
    let code = Code::of(&resource["code"], work.context);
    let mut event = Event::new(work, "procedure_occurrence", code, fixed_concept("type", "ehr"));
    event.start = start(work, resource, &["performedDateTime", "performedPeriod"]);
    event.end = work.when(&resource["performedPeriod"]["end"]);
    event.provider(work, each(&resource["performer"], "actor")).write(work, out);
}

pub(super) fn device_use(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    if !matches!(text(resource, "status"), Some("active" | "completed")) {
        return out.record_skipped("device_exposure", Reason::NotDone);
    }
    let device = resolve_reference(&resource["device"], resource, work.context);
    let device = device.as_deref().unwrap_or(&Value::Null);
    let mut event = exposure(work, device);
    if event.code.source_value.is_none() {
        let display = text(&resource["device"], "display");
        event.code.source_value = display.map(str::to_owned);
    }
    event.start = start(work, resource, &["timingDateTime", "timingPeriod", "recordedOn"]);
    event.end = work.when(&resource["timingPeriod"]["end"]);
    event.provider(work, [&resource["source"]]).write(work, out);
}

/// Maps a device that belongs to a patient. A `Device` has no start date (only a
/// `DeviceUseStatement` does), so its row is skipped and the date is reported as missing.
pub(super) fn device(work: &MappingInput<'_>, out: &mut Mapped) {
    exposure(work, work.resource).write(work, out);
}

fn exposure(work: &MappingInput<'_>, device: &Value) -> Event {
    let code = Code::of(&device["type"], work.context);
    let mut event = Event::new(work, "device_exposure", code, fixed_concept("type", "ehr"));
    let carrier = &device["udiCarrier"][0];
    let unique = text(carrier, "carrierHRF").or_else(|| text(carrier, "deviceIdentifier"));
    let production = text(device, "serialNumber").or_else(|| text(device, "lotNumber"));
    event.set("unique_device_id", unique).set("production_id", production);
    event
}

pub(super) fn report(work: &MappingInput<'_>, out: &mut Mapped) {
    let resource = work.resource;
    let status = text(resource, "status");
    if !matches!(status, Some("final" | "amended" | "corrected" | "appended")) {
        return out.record_skipped("observation", Reason::NotDone);
    }
    let code = Code::of(&resource["code"], work.context);
    let mut event = Event::new(work, "observation", code, fixed_concept("type", "ehr"));
    event.start = start(work, resource, &["effectiveDateTime", "effectivePeriod", "issued"]);
    let conclusion = &resource["conclusionCode"][0];
    if conclusion.is_object() {
        let code = Code::of(conclusion, work.context);
        event.set("value_as_concept_id", code.concept_id());
        event.set("value_source_value", code.source_value);
    }
    // A truncated conclusion could reverse its meaning, so a conclusion that does not fit is
    // omitted.
    let words = text(resource, "conclusion").filter(|words| words.chars().count() <= 60);
    event.set("value_as_string", words);
    let who = items(&resource["resultsInterpreter"]).chain(items(&resource["performer"]));
    event.provider(work, who).write(work, out);
}
