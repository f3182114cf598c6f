//! The FHIR resources that a message amounts to, after the maps of HL7's v2-to-FHIR project. They
//! go into the commit of the message's own command. What a FHIR client wrote of the same thing
//! stays. What cannot be mapped is left out, and the message is also quarantined (LOSS-1).
//!
//! | module | what it maps |
//! |---|---|
//! | `tables`, `datatypes`, `directory`, `referenced` | codes, data types, and who or what is
//! referred to | | `findings`, `people`, `report` | DG1, AL1, IAM; NK1, IN1; OBR | | `results` |
//! the reports of a message, and what they tell of orders and specimens | | `visit`, `places`,
//! `stay` | PV1, PV2 and ROL with the movements of the stay | | `person` | PID, where FHIR wrote a
//! Patient | | `mapped`, `listed` | what `schema-v2map` makes of everything else: of patients, and
//! of none | | `item_identity`, `item_codes`, `item_lookup` | which stored item a segment is about
//! | | `stated` | when a sender stated what a resource says | | `made` | the resources of one step,
//! until they are written | | `restated` | which stored items an archived message states | |
//! `older` | the stays that earlier versions took in | | `notes` | NTE |

mod datatypes;
mod directory;
mod findings;
mod item_codes;
mod item_corrections;
mod item_identity;
mod item_lookup;
mod listed;
mod made;
mod mapped;
mod notes;
mod older;
mod people;
mod person;
mod places;
mod referenced;
mod report;
mod restated;
mod results;
mod stated;
mod stay;
mod tables;
mod visit;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use actors_patient::command::{AdtReport, Command};
use actors_patient::{Event, Patient};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use datatypes::Mapping;
use futures::FutureExt as _;
use made::{Draft, Drafts};
use report::numbered_orders;
use schema_fhir::render::encounter_id;
use schema_hl7::Hl7Error;
use schema_hl7::message::{Message, Segment};
use schema_hl7::time::SourceZone;
use schema_types::clinical::{Observation, VisitName};
use schema_types::ids::{EncounterId, EntityId, MessageDigest, SourceId};
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;
use serde_json::{Value, json};
use stay::StaySources;
use visit::VisitWords;

use super::plan::{MessagePlan, PlannedCommand};
use super::read::ReadableMessage;
use super::unread_segments::ReadSegments;
use super::{merged_results, unread_segments};
use crate::fhir::derived::{self, MadeWrite, Maker};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::{Caller, Gateway};
use crate::rehearsal::Rehearser;

pub(super) use item_lookup::conflict;
pub(super) use made::MadeResource;
pub use older::{complete_all, complete_stays};
pub(crate) use restated::stated_items;

/// By what a resource is found again in later messages, within its type and patient.
type ResourceName = String;

/// A message on its way, and how it is read.
pub(super) struct MessageAtHand<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) caller: &'a Caller,
    pub(super) reading: &'a ReadableMessage,
    pub(super) digest: MessageDigest,
    /// Where the times of the message are local.
    pub(super) zone: SourceZone,
    pub(super) received_at: Timestamp,
    /// Whether nothing is to be stored.
    pub(super) is_rehearsal: bool,
}

/// Makes the resources of one message.
struct ResourceMaker<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    source: &'a SourceId,
    received_at: Timestamp,
    snapshot: &'a dyn Snapshot,
    /// Whether an OBR is a report: elsewhere it is an order.
    has_reports: bool,
    mapping: Mapping<'a>,
    maker: Maker,
    /// What makes no resource.
    left: Mutex<Vec<Hl7Error>>,
    /// The segments that are stored or already reported.
    read: Mutex<ReadSegments>,
    /// Whether nothing is to be stored.
    is_rehearsal: bool,
}

/// Adds to the commands of a message the resources that it amounts to.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(super) async fn add_resources(
    at_hand: &MessageAtHand<'_>,
    plan: &mut MessagePlan,
) -> Result<(), SubmitError> {
    let reading = at_hand.reading;
    let people = people_of(&reading.message);
    let (kind, trigger) = (&*reading.header.message_type, &*reading.header.trigger);
    let is_mapped = at_hand.gateway.limits.hl7_maps.has_work(kind, trigger, &reading.message)
        && (kind != "ADT" || plan.is_by_person);
    let maps = &at_hand.gateway.limits.hl7_maps;
    let is_extra = |one: Segment<'_>| one.is("NTE") || maps.reads_also(kind, one.name());
    let needs_maps = is_mapped || plan.is_by_person && reading.message.segments().any(is_extra);
    // Both futures are large, and a monitor's values need neither.
    let stored = match merged_results::applies(plan) {
        true => merged_results::locate(at_hand.gateway, plan).boxed().await?,
        false => Vec::new(),
    };
    let read = match needs_maps || says_more(plan, &people) {
        true => make_resources(at_hand, plan, &people, needs_maps).boxed().await?,
        false => ReadSegments::new(),
    };
    unread_segments::report(at_hand.gateway, (reading, is_mapped), &read, plan);
    merged_results::route(plan, stored);
    Ok(())
}

async fn make_resources(
    at_hand: &MessageAtHand<'_>,
    plan: &mut MessagePlan,
    people: &[Vec<Segment<'_>>],
    needs_maps: bool,
) -> Result<ReadSegments, SubmitError> {
    let reading = at_hand.reading;
    // A large message takes longer than one version stays readable.
    let snapshot = RenewedSnapshot::begin(&at_hand.gateway.runtime).await?;
    let resources = ResourceMaker::of(at_hand, &snapshot);
    if plan.steps.is_empty() {
        resources.of_directory(reading).await?;
    }
    for (index, step) in plan.steps.iter_mut().enumerate() {
        resources.settle_person(step).await?;
        resources.keep_stays_apart(step).await?;
        resources.keep_results_apart(step).await?;
        let found = if let Command::ApplyAdt(report) = &step.command {
            let Some(segments) = people.get(index) else { continue };
            step.named.pids.extend(segments.first().map(Segment::sequence));
            resources.of_adt(&step.patient, report, segments).await?
        } else if let Command::RecordObservations(report) = &step.command {
            let segments = reported(people, &step.named.pids);
            resources.of_results(&step.patient, report, &segments).await?
        } else {
            continue;
        };
        let drafts = match needs_maps {
            true => resources.of_maps(step, reading, found).await?,
            false => found.0,
        };
        step.writes = resources.writes(&step.patient, drafts).await?;
    }
    plan.left.append(&mut resources.left());
    Ok(resources.read.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Whether there is more in a message than results of monitors.
fn says_more(plan: &MessagePlan, people: &[Vec<Segment<'_>>]) -> bool {
    let has_orders = || people.iter().any(|segments| !numbered_orders(segments).is_empty());
    let says_more = |step: &PlannedCommand| {
        let Command::RecordObservations(report) = &step.command else { return true };
        let names_stay = report.observations.iter().any(|one| one.encounter.is_some());
        names_stay || (!is_vital(&report.observations) && has_orders())
    };
    plan.is_by_person && plan.steps.iter().any(says_more)
}

/// Whether there are results, and all are vital signs: FHIR has no reports of these.
fn is_vital(observations: &[Observation]) -> bool {
    !observations.is_empty() && observations.iter().all(|one| one.category == "vital-signs")
}

/// What stands behind each PID, and itself first.
fn people_of(message: &Message) -> Vec<Vec<Segment<'_>>> {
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

/// The segments of the person whose results these are: one person may have several PID.
fn reported<'m>(people: &[Vec<Segment<'m>>], pids: &[usize]) -> Vec<Segment<'m>> {
    pids.iter().filter_map(|pid| people.get(pid.checked_sub(1)?)).flatten().copied().collect()
}

/// The patient as after the message, and the stay that it is about.
struct KnownThen {
    state: PatientState,
    stays: Vec<EncounterId>,
}

impl<'a> ResourceMaker<'a> {
    fn of(at_hand: &MessageAtHand<'a>, snapshot: &'a dyn Snapshot) -> Self {
        let MessageAtHand { gateway, caller, reading, digest, zone, received_at, is_rehearsal } =
            *at_hand;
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
            maker: Maker::new((gateway, caller), source.clone(), digest, received_at),
            left: Mutex::default(),
            read: Mutex::default(),
            is_rehearsal,
        }
    }
}

impl ResourceMaker<'_> {
    /// What the patient will know, by playing the command on what is known now. `None`: it will be
    /// refused.
    async fn rehearse(
        &self,
        patient: &EntityId,
        command: Command,
    ) -> Result<Option<KnownThen>, SubmitError> {
        let Self { caller, source, received_at: now, snapshot, .. } = *self;
        let records = BTreeMap::new();
        let mut stage = Rehearser { caller, source, now, snapshot, records };
        let played = stage.play(patient, command).await?;
        let (Ok(events), Some((state, _))) = (played.events, stage.records.remove(patient)) else {
            return Ok(None);
        };
        let mut stays: Vec<EncounterId> = Vec::new();
        for event in events {
            let named = if let Event::MovementRecorded { encounter, .. } = event {
                Some(encounter)
            } else if let Event::ObservationRecorded { observation, .. } = event {
                observation.encounter
            } else {
                None
            };
            if let Some(named) = named {
                stays.retain(|stay| *stay != named);
                stays.push(named);
            }
        }
        Ok(Some(KnownThen { state, stays }))
    }

    /// Two patients may have a stay of one number, as mother and child under one account. The name
    /// of a stay is that of its Encounter, so the second one's gets the patient's before it.
    async fn keep_stays_apart(&self, step: &mut PlannedCommand) -> Result<(), SubmitError> {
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
        let keeper = derived::keeper(self.gateway, self.snapshot, place).await?;
        let Some(other) = keeper.filter(|keeper| keeper != patient) else { return Ok(()) };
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

    /// The resources of an ADT event, and the reference of its Encounter.
    async fn of_adt(
        &self,
        patient: &EntityId,
        report: &AdtReport,
        segments: &[Segment<'_>],
    ) -> Result<(Drafts, Option<String>), SubmitError> {
        let command = Command::ApplyAdt(Box::new(report.clone()));
        let Some(known) = self.rehearse(patient, command).await? else {
            // The whole message is rejected, which is a better reason than any of its segments.
            self.mark_all_read(segments.iter().map(|one| (one.name(), one.sequence())));
            return Ok((Drafts::new(patient, &[], false), None));
        };
        let KnownThen { state, stays } = known;
        let movement = report.movement.as_ref().map(|(id, _)| id);
        let named = || stay_named(&state, (movement, report.visit.as_ref()));
        let stay = stays.last().cloned().or_else(named);
        let shown_as = stay
            .as_ref()
            .map(|stay| encounter_id(patient.key(), stay.as_str()))
            .unwrap_or_default();
        let mut drafts = Drafts::new(patient, &report.labels, is_overtaken(&state, report));
        let mut words = self.mapping.visit(segments);
        words.diagnoses.extend(self.add_findings(&mut drafts, segments, &shown_as).await?);
        for other in stays.iter().filter(|one| Some(*one) != stay.as_ref()) {
            let words = VisitWords::default();
            self.stay(&mut drafts, (patient, other), &state, words).await?;
        }
        if let Some(id) = &stay {
            self.stay(&mut drafts, (patient, id), &state, words).await?;
        }
        if let Some(pid) = segments.first() {
            let known = derived::known(self.snapshot, patient, ("Patient", patient.key())).await?;
            let context = self.maker.extract_context();
            let written = known.and_then(|known| Some((known.body?, known.version)));
            if let Some((body, version)) = written {
                let said = (pid, &report.patch, &state.demographics);
                let made = person::patient(&self.mapping, body.clone(), said, &context);
                drafts.push(made.map(|made| Draft::over(made, (Some(body), version))));
            }
        }
        Ok((drafts, stay.map(|_| format!("Encounter/{shown_as}"))))
    }

    /// The Encounter of a stay, with what was written of it before.
    async fn stay(
        &self,
        drafts: &mut Drafts,
        (patient, id): (&EntityId, &EncounterId),
        state: &PatientState,
        words: VisitWords,
    ) -> Result<(), SubmitError> {
        let stay = state.encounters.get(id).map(|stay| &**stay);
        let shown_as = encounter_id(patient.key(), id.as_str());
        let known = derived::known(self.snapshot, patient, ("Encounter", &shown_as));
        let (before, version) = known.await?.map_or((None, 0), |one| (one.body, one.version));
        let (patient_key, is_late) = (patient.key(), drafts.is_late);
        let sources = StaySources { patient: patient_key, id, stay, words, is_late };
        let context = self.maker.extract_context();
        let mut made = stay::encounter(&self.mapping, before.clone(), sources, &context);
        made.insert("resourceType".to_owned(), Value::from("Encounter"));
        made.insert("id".to_owned(), Value::from(shown_as));
        let subject = json!({ "reference": format!("Patient/{}", patient.key()) });
        made.entry("subject").or_insert(subject);
        let is_marked = |key: &str| key == id.as_str();
        let marks = state.marks.iter().filter(|(key, _)| key.resource_type == "Encounter");
        let labels =
            marks.filter(|(key, _)| is_marked(&key.id)).flat_map(|(_, marks)| &marks.labels);
        let mut draft = Draft::over(made, (before, version));
        draft.label(labels);
        drafts.push(Some(draft));
        Ok(())
    }

    /// The writes of what is new or changed.
    async fn writes(
        &self,
        patient: &EntityId,
        drafts: Drafts,
    ) -> Result<Vec<MadeWrite>, SubmitError> {
        let mut writes = Vec::new();
        for Draft { body, version, position, owner, .. } in drafts.changed(self).await? {
            let body = (owner.as_ref().unwrap_or(patient), Value::Object(body));
            match self.maker.plan(self.snapshot, body, version).await {
                Ok(made) => writes.push(made),
                Err(error) if error.concerns_content() => {
                    let reason = "what the segment says makes no valid resource; it is left out";
                    self.leave([Hl7Error::data_type(position.unwrap_or_default(), reason)]);
                }
                // The store cannot be read, or changed meanwhile: the message is planned again.
                Err(_) => return Err(SubmitError::Precondition),
            }
        }
        Ok(writes)
    }
}

/// The stay that a message names without moving anybody.
fn stay_named(
    state: &PatientState,
    (named, visit): (Option<&EncounterId>, Option<&VisitName>),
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

/// Whether something later is known of the person or the stay than what a message says.
fn is_overtaken(state: &PatientState, report: &AdtReport) -> bool {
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
    let told = state.encounters.values().flat_map(|stay| &stay.movements);
    told.into_iter().any(|one| one.stated_at > movement.stated_at)
}
