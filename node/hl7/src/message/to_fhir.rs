//! Converts an HL7 v2 message to FHIR resources, following the mappings of HL7's v2-to-FHIR
//! project. The resources are written in the same commit as the message's own command. Content that
//! a FHIR client wrote for the same resource is retained. Anything that cannot be mapped is
//! skipped, and the message is then also quarantined (LOSS-1). The table lists the modules that map
//! segments. Of the others, `tables` and `datatypes` map codes and data types; `directory` and
//! `referenced` handle referenced resources; `item_identity`, `item_codes` and `item_lookup` match
//! a segment to a stored item; `source_timestamp` handles source timestamps; `resource_set`
//! collects the resources of one step until they are written; `restated` finds the stored items in
//! an archived message; and `encounter_backfill` converts encounters ingested by earlier releases.
//!
//! | modules | what they map |
//! |---|---|
//! | `diagnoses_allergies`, `people`, `person` | DG1, AL1, IAM; NK1, IN1; PID of a FHIR Patient |
//! | `report`, `results`, `notes` | OBR; reports with their orders and specimens; NTE |
//! | `visit`, `location_history`, `encounter` | PV1, PV2 and ROL, with the ADT events |
//! | `mapped`, `master_files` | all else, via `schema-hl7-to-fhir`: with and without a patient |

mod datatypes;
mod diagnoses_allergies;
mod directory;
mod encounter;
mod encounter_backfill;
mod item_codes;
mod item_corrections;
mod item_identity;
mod item_lookup;
mod json_merge;
mod location_history;
mod mapped;
mod master_files;
mod notes;
mod people;
mod person;
mod referenced;
mod report;
mod resource_set;
mod restated;
mod results;
mod source_timestamp;
mod tables;
mod visit;

use std::sync::{Mutex, PoisonError};

use actors_core::Context;
use actors_patient::Patient;
use actors_patient::command::{AdtReport, Command};
use actors_patient::decide::{ReportPreview, preview_report};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use datatypes::Mapping;
use encounter::EncounterSources;
use futures::FutureExt as _;
use node_gateway::context::{Caller, Gateway};
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_repository::write::derived::{self, DerivedWrite, DerivedWriter};
use report::numbered_orders;
use resource_set::{Draft, Drafts};
use schema_fhir::render::encounter_id;
use schema_hl7::Hl7Error;
use schema_hl7::message::{Message, Segment};
use schema_hl7::time::SourceZone;
use schema_types::clinical::{Observation, VisitName};
use schema_types::ids::{CommandId, EncounterId, EntityId, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};
use visit::VisitDetails;

use super::merged_results;
use super::plan::{MessagePlan, PlannedCommand};
use super::read::ReadableMessage;
use super::unread_segments::{self, ReadSegments};

pub use encounter_backfill::{
    backfill_all_encounters, backfill_patient_encounters, register_backfill,
};
pub(super) use item_lookup::conflict;
pub(super) use resource_set::SegmentResource;
pub use restated::stored_items_in_message;

/// A matching key, such as an order number or an allergen, by which later messages identify a
/// resource within its type and patient.
type ResourceName = String;

/// The message being processed, with the context needed to interpret it.
pub(super) struct MessageContext<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) caller: &'a Caller,
    pub(super) reading: &'a ReadableMessage,
    pub(super) digest: MessageDigest,
    /// The time zone of the message's local times.
    pub(super) zone: SourceZone,
    pub(super) received_at: Timestamp,
    /// Whether this is a dry run, which stores nothing.
    pub(super) is_dry_run: bool,
}

/// Converts one message to FHIR resources.
struct ResourceBuilder<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    source: &'a SourceId,
    received_at: Timestamp,
    snapshot: &'a dyn Snapshot,
    /// Whether OBR segments are reports. In other message types they are orders.
    has_reports: bool,
    mapping: Mapping<'a>,
    writer: DerivedWriter,
    /// Errors for the content that could not be converted to a resource.
    left: Mutex<Vec<Hl7Error>>,
    /// The segments that have been converted or already reported.
    read: Mutex<ReadSegments>,
    /// Whether this is a dry run, which stores nothing.
    is_dry_run: bool,
}

/// Adds the FHIR resources derived from a message to its commands.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(super) async fn add_resources(
    incoming: &MessageContext<'_>,
    plan: &mut MessagePlan,
) -> Result<(), SubmitError> {
    let reading = incoming.reading;
    let people = segments_by_pid(&reading.message);
    let (kind, trigger) = (&*reading.header.message_type, &*reading.header.trigger);
    let is_mapped =
        incoming.gateway.limits.hl7_maps.has_mappable_segments(kind, trigger, &reading.message)
            && (kind != "ADT" || plan.is_by_person);
    let maps = &incoming.gateway.limits.hl7_maps;
    let is_extra = |one: Segment<'_>| one.is("NTE") || maps.is_processed_as_adt(kind, one.name());
    let needs_maps = is_mapped || plan.is_by_person && reading.message.segments().any(is_extra);
    // Both futures are large, and messages with only monitor values need neither.
    let stored = match merged_results::applies(plan) {
        true => merged_results::locate(incoming.gateway, plan).boxed().await?,
        false => Vec::new(),
    };
    let read = match needs_maps || has_non_monitor_content(plan, &people) {
        true => make_resources(incoming, plan, &people, needs_maps).boxed().await?,
        false => ReadSegments::new(),
    };
    unread_segments::report(incoming.gateway, reading, is_mapped, &read, plan);
    merged_results::route(plan, stored);
    Ok(())
}

async fn make_resources(
    incoming: &MessageContext<'_>,
    plan: &mut MessagePlan,
    people: &[Vec<Segment<'_>>],
    needs_maps: bool,
) -> Result<ReadSegments, SubmitError> {
    let reading = incoming.reading;
    // Converting a large message can outlast the lifetime of a store version.
    let snapshot = RenewedSnapshot::begin(&incoming.gateway.runtime).await?;
    let resources = ResourceBuilder::of(incoming, &snapshot);
    if plan.steps.is_empty() {
        resources.store_directory_resources(reading).await?;
    }
    for (index, step) in plan.steps.iter_mut().enumerate() {
        resources.resolve_fallback_patient(step).await?;
        resources.disambiguate_encounter_id(step).await?;
        resources.disambiguate_result_ids(step).await?;
        let (drafts, encounter) = if let Command::ApplyAdt(report) = &step.command {
            let Some(segments) = people.get(index) else { continue };
            step.named.pids.extend(segments.first().map(Segment::sequence));
            resources.convert_adt(&step.patient, report, segments).await?
        } else if let Command::RecordObservations(report) = &step.command {
            let segments = segments_of_pids(people, &step.named.pids);
            resources.convert_results(&step.patient, report, &segments).await?
        } else {
            continue;
        };
        if let Command::RecordObservations(report) = &mut step.command {
            drafts.inherit_report_labels(&mut report.labels);
        }
        let drafts = match needs_maps {
            true => resources.add_mapped_resources(step, reading, drafts, encounter).await?,
            false => drafts,
        };
        step.writes = resources.writes(&step.patient, drafts).await?;
    }
    plan.left.append(&mut resources.left());
    Ok(resources.read.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Returns whether a message contains more than results from patient monitors.
fn has_non_monitor_content(plan: &MessagePlan, people: &[Vec<Segment<'_>>]) -> bool {
    let has_orders = || people.iter().any(|segments| !numbered_orders(segments).is_empty());
    let has_more = |step: &PlannedCommand| {
        let Command::RecordObservations(report) = &step.command else { return true };
        let names_stay = report.observations.iter().any(|one| one.encounter.is_some());
        names_stay || (!is_vital(&report.observations) && has_orders())
    };
    plan.is_by_person && plan.steps.iter().any(has_more)
}

/// Returns whether there are observations and all are vital signs, for which no FHIR report is
/// created.
fn is_vital(observations: &[Observation]) -> bool {
    !observations.is_empty() && observations.iter().all(|one| one.category == "vital-signs")
}

/// Splits a message into one group of segments per PID, each starting with its PID.
fn segments_by_pid(message: &Message) -> Vec<Vec<Segment<'_>>> {
    let mut people: Vec<Vec<Segment<'_>>> = Vec::new();
    for segment in message.segments() {
        if segment.is("PID") {
            people.push(vec![segment]);
        } else if let Some(behind) = people.last_mut() {
            behind.push(segment);
        }
    }
    people
}

/// Returns the segments of the given PID groups. One patient may have several PID segments.
fn segments_of_pids<'m>(people: &[Vec<Segment<'m>>], pids: &[usize]) -> Vec<Segment<'m>> {
    pids.iter().filter_map(|pid| people.get(pid.checked_sub(1)?)).flatten().copied().collect()
}

impl<'a> ResourceBuilder<'a> {
    fn of(incoming: &MessageContext<'a>, snapshot: &'a dyn Snapshot) -> Self {
        let MessageContext { gateway, caller, reading, digest, zone, received_at, is_dry_run } =
            *incoming;
        let header = &reading.header;
        let source = &header.source;
        Self {
            gateway,
            caller,
            source,
            received_at,
            snapshot,
            has_reports: matches!(&*header.message_type, "ADT" | "ORU" | "OUL" | "REF"),
            mapping: Mapping {
                authorities: &reading.knowledge.authorities,
                profile: &reading.profile,
                facility: &header.sending_facility,
                zone,
                directory: Default::default(),
            },
            writer: DerivedWriter::new(gateway, caller, source.clone(), digest, received_at),
            left: Mutex::default(),
            read: Mutex::default(),
            is_dry_run,
        }
    }
}

impl ResourceBuilder<'_> {
    /// Applies an ADT or result command to a copy of the patient's current state, without storing
    /// anything. Returns `None` if the command would be rejected.
    async fn preview(
        &self,
        patient: &EntityId,
        command: Command,
    ) -> Result<Option<ReportPreview>, SubmitError> {
        let loaded = load::load::<Patient>(self.snapshot, patient).await?;
        let context = Context {
            entity: patient,
            now: self.received_at,
            source: self.source,
            command_id: &CommandId::new("preview"),
            principal: &self.caller.principal,
            purpose: &self.caller.purpose,
            message: None,
            sequence: loaded.sequence,
        };
        Ok(preview_report(loaded.state, &context, command))
    }

    /// Disambiguates an encounter number that two patients share, such as a mother and child under
    /// one account. The number determines the Encounter id, so the second patient's number is
    /// prefixed with that patient's record key.
    async fn disambiguate_encounter_id(
        &self,
        step: &mut PlannedCommand,
    ) -> Result<(), SubmitError> {
        let patient = &step.patient;
        let named = if let Command::ApplyAdt(report) = &step.command {
            report.movement.as_ref().map(|(id, _)| id.clone())
        } else if let Command::RecordObservations(report) = &step.command {
            report.observations.iter().find_map(|one| one.encounter.clone())
        } else {
            None
        };
        let Some(named) = named else { return Ok(()) };
        let place = ("Encounter", &*encounter_id(patient.key(), named.as_str()));
        let holder = derived::find_owner_entity(self.gateway, self.snapshot, place).await?;
        let Some(other) = holder.filter(|holder| holder != patient) else { return Ok(()) };
        let state = load::load::<Patient>(self.snapshot, patient).await?.state;
        let is_joined = state.links.contains_key(&other)
            || state.merged_into.as_ref().is_some_and(|(into, _)| *into == other);
        if is_joined || state.encounters.contains_key(&named) {
            return Ok(());
        }
        let own = EncounterId::new(format!("{}.{named}", patient.key()));
        let rename = |observations: &mut Vec<Observation>| {
            let theirs =
                observations.iter_mut().filter(|one| one.encounter.as_ref() == Some(&named));
            theirs.for_each(|one| one.encounter = Some(own.clone()));
        };
        if let Command::ApplyAdt(report) = &mut step.command {
            report.movement.iter_mut().for_each(|(id, _)| *id = own.clone());
            rename(&mut report.observations);
        } else if let Command::RecordObservations(report) = &mut step.command {
            rename(&mut report.observations);
        }
        Ok(())
    }

    /// Returns the resources for an ADT event and the reference to its Encounter.
    async fn convert_adt(
        &self,
        patient: &EntityId,
        report: &AdtReport,
        segments: &[Segment<'_>],
    ) -> Result<(Drafts, Option<String>), SubmitError> {
        let command = Command::ApplyAdt(Box::new(report.clone()));
        let Some(state) = self.preview(patient, command).await? else {
            // The entire message will be rejected, so do not also report its individual segments.
            self.mark_all_read(segments.iter().map(|one| (one.name(), one.sequence())));
            return Ok((Drafts::new(patient, &[], false), None));
        };
        let stays = &state.affected_encounters;
        let movement = report.movement.as_ref().map(|(id, _)| id);
        let named = || referenced_encounter(&state, movement, report.visit.as_ref());
        let stay = stays.last().cloned().or_else(named);
        let fhir_id = stay
            .as_ref()
            .map(|stay| encounter_id(patient.key(), stay.as_str()))
            .unwrap_or_default();
        let mut drafts = Drafts::new(patient, &report.labels, is_outdated_message(&state, report));
        let mut words = self.mapping.visit_details(segments);
        words.diagnoses.extend(self.add_findings(&mut drafts, segments, &fhir_id).await?);
        for other in stays.iter().filter(|one| Some(*one) != stay.as_ref()) {
            let words = VisitDetails::default();
            self.stay(&mut drafts, patient, other, &state, words).await?;
        }
        if let Some(id) = &stay {
            self.stay(&mut drafts, patient, id, &state, words).await?;
            drafts.inherit_encounter_labels(&fhir_id);
        }
        if let Some(pid) = segments.first() {
            let known =
                derived::load_stored_body(self.snapshot, patient, ("Patient", patient.key()))
                    .await?;
            let context = self.writer.extract_context();
            let written = known.and_then(|known| Some((known.body?, known.version)));
            if let Some((body, version)) = written {
                let converted = person::patient(
                    &self.mapping,
                    body.clone(),
                    pid,
                    &report.patch,
                    &state.demographics,
                    &context,
                );
                drafts.push(converted.map(|converted| Draft::over(converted, Some(body), version)));
            }
        }
        Ok((drafts, stay.map(|_| format!("Encounter/{fhir_id}"))))
    }

    /// Adds the Encounter resource for an encounter, building on its stored version.
    async fn stay(
        &self,
        drafts: &mut Drafts,
        patient: &EntityId,
        id: &EncounterId,
        state: &ReportPreview,
        words: VisitDetails,
    ) -> Result<(), SubmitError> {
        let stay = state.encounters.get(id).map(|stay| &**stay);
        let fhir_id = encounter_id(patient.key(), id.as_str());
        let known = derived::load_stored_body(self.snapshot, patient, ("Encounter", &fhir_id));
        let (before, version) = known.await?.map_or((None, 0), |one| (one.body, one.version));
        let (patient_key, is_late) = (patient.key(), drafts.is_late);
        let sources = EncounterSources { patient: patient_key, id, stay, words, is_late };
        let context = self.writer.extract_context();
        let mut converted =
            encounter::build_encounter(&self.mapping, before.clone(), sources, &context);
        converted.insert("resourceType".to_owned(), Value::from("Encounter"));
        converted.insert("id".to_owned(), Value::from(fhir_id));
        let subject = json!({ "reference": format!("Patient/{}", patient.key()) });
        converted.entry("subject").or_insert(subject);
        let is_marked = |key: &str| key == id.as_str();
        let marks = state.marks.iter().filter(|(key, _)| key.resource_type == "Encounter");
        let labels =
            marks.filter(|(key, _)| is_marked(&key.id)).flat_map(|(_, marks)| &marks.labels);
        let mut draft = Draft::over(converted, before, version);
        draft.label(labels);
        drafts.push(Some(draft));
        Ok(())
    }

    /// Plans the writes for the converted resources (`Drafts`) that are new or changed.
    async fn writes(
        &self,
        patient: &EntityId,
        drafts: Drafts,
    ) -> Result<Vec<DerivedWrite>, SubmitError> {
        let mut writes = Vec::new();
        for Draft { body, version, position, owner, .. } in drafts.into_changed(self).await? {
            let owner = owner.as_ref().unwrap_or(patient);
            match self.writer.plan(self.snapshot, owner, Value::Object(body), version).await {
                Ok(converted) => writes.push(converted),
                Err(error) if error.concerns_content() => {
                    let reason = "the segment does not convert to a valid resource and is skipped";
                    self.record_skipped([Hl7Error::data_type(
                        position.unwrap_or_default(),
                        reason,
                    )]);
                }
                // The store either cannot be read or was changed concurrently, so plan the message
                // again.
                Err(_) => return Err(SubmitError::Precondition),
            }
        }
        Ok(writes)
    }
}

/// Returns the encounter that a message refers to when it records no ADT event.
fn referenced_encounter(
    state: &ReportPreview,
    named: Option<&EncounterId>,
    visit: Option<&VisitName>,
) -> Option<EncounterId> {
    if let Some(named) = named.filter(|named| state.encounters.contains_key(*named)) {
        return Some(named.clone());
    }
    let number = &visit?.number;
    let has_number = |id: &&EncounterId| {
        let before = id.as_str().strip_suffix(number.as_str());
        before.is_some_and(|before| before.is_empty() || before.ends_with('.'))
    };
    state.encounters.keys().find(has_number).filter(|_| !number.is_empty()).cloned()
}

/// Returns whether the record has newer information about the patient or encounter than the
/// message.
fn is_outdated_message(state: &ReportPreview, report: &AdtReport) -> bool {
    let person = &state.demographics;
    let stated = [
        person.name.stated_at,
        person.birth_date.stated_at,
        person.sex.stated_at,
        person.address.stated_at,
        person.phone.stated_at,
    ];
    let Some((_, movement)) = &report.movement else {
        return stated.into_iter().any(|at| at > report.stated_at);
    };
    let adt_events = state.encounters.values().flat_map(|stay| &stay.movements);
    adt_events.into_iter().any(|one| one.stated_at > movement.stated_at)
}
