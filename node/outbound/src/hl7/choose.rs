//! Derives outbound events from an audit record: an accepted ADT message, results, scores or
//! alerts. A receiver's access is checked later, when the message is sent.

use std::collections::BTreeMap;

use actors_patient::Patient;
use actors_runtime::trail::TrailEntry;
use actors_runtime::{SubmitError, blob, load};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_hl7::message::{AcceptedMessage, CONTINUATION, is_fully_applied};
use node_repository::subscription::rows::{self, MessageKind, Outgoing, StoredEvent};
use schema_hl7::Header;
use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, MessageDigest};
use schema_types::patient::{EncounterStatus, PatientEvent, PatientState};

use super::limits::RECENT_EVENTS;
use super::rows::{Enrolled, id_of};

/// The observation category for routine measurements by monitors and nurses.
pub(super) const VITAL_SIGNS: &str = "vital-signs";
/// The audit operations of ADT messages whose operation name is not derived from the trigger event
/// (`adt-...`).
const MESSAGE_OPERATIONS: [&str; 3] = ["merge", "unmerge", "message without effect"];

/// The events found, keyed by subscription or receiver.
type EventsByRecipient = BTreeMap<String, Vec<(EntityId, StoredEvent)>>;

/// Adds the receiver events derived from an audit record to `found`, and returns their number.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn collect_receiver_events(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    receivers: &BTreeMap<String, Enrolled>,
    entry: &TrailEntry,
    found: &mut EventsByRecipient,
) -> Result<usize, SubmitError> {
    let is_since = |one: &(&String, &Enrolled)| {
        one.1.start.get(&entry.shard).is_none_or(|start| entry.index >= *start)
    };
    let hearing: Vec<(&String, &Enrolled)> = receivers.iter().filter(is_since).collect();
    if hearing.is_empty() || entry.record.outcome != AuditOutcome::Done {
        return Ok(0);
    }
    let ear = EventCollector { gateway, snapshot, entry };
    let mut heard = Vec::new();
    if let Some(digest) = entry.record.message.filter(|_| is_of_message(&entry.record)) {
        heard.extend(ear.adt(&hearing, digest, found).await?);
    }
    let is_patient = entry.record.entity.kind() == EntityKind::Patient;
    let is_wanted = hearing.iter().any(|(_, one)| one.wanted.wants_patient_events());
    if entry.record.events > 0 && is_patient && is_wanted {
        heard.extend(ear.patient(&hearing).await?);
    }
    let count = heard.len();
    for (name, what) in heard {
        found.entry(id_of(&name)).or_default().push((entry.record.entity.clone(), what));
    }
    Ok(count)
}

fn is_of_message(record: &AuditDraft) -> bool {
    record.operation.starts_with("adt-") || MESSAGE_OPERATIONS.contains(&record.operation.as_str())
}

/// Returns the wards of the patient's open encounters.
fn wards_of(state: &PatientState) -> impl Iterator<Item = &str> {
    let open = state.encounters.values().filter(|stay| stay.status == EncounterStatus::Open);
    open.filter_map(|stay| stay.location.as_ref()).map(|place| place.ward.as_str())
}

struct EventCollector<'a> {
    gateway: &'a Gateway,
    snapshot: &'a dyn Snapshot,
    entry: &'a TrailEntry,
}

impl EventCollector<'_> {
    fn outbound_event(&self, kind: MessageKind, id: String) -> StoredEvent {
        let TrailEntry { shard, index, record, .. } = self.entry;
        let outgoing = Some(Outgoing { kind, shard: *shard, index: *index });
        StoredEvent { id, at: record.at.unix_micros(), outgoing, ..StoredEvent::default() }
    }

    /// Returns a relay event for each receiver that wants the audit record's message. A message is
    /// relayed once, and only after it was fully applied.
    async fn adt(
        &self,
        hearing: &[(&String, &Enrolled)],
        digest: MessageDigest,
        found: &EventsByRecipient,
    ) -> Result<Vec<(String, StoredEvent)>, SubmitError> {
        let record = &self.entry.record;
        let source = record.source.as_str();
        let is_hearing = |trigger: &str| {
            let wants = |(_, one): &(&String, &Enrolled)| one.wanted.relays(trigger, source);
            hearing.iter().copied().filter(wants).collect::<Vec<_>>()
        };
        let stated = record.operation.strip_prefix("adt-").map(str::to_ascii_uppercase);
        if stated.as_ref().is_some_and(|trigger| is_hearing(trigger).is_empty()) {
            return Ok(Vec::new());
        }
        let Some(raw) = blob::read_archive(self.snapshot, digest).await? else {
            return Ok(Vec::new());
        };
        let header = Header::salvage(&raw).filter(|header| header.message_type == "ADT");
        let Some(header) = header else { return Ok(Vec::new()) };
        let hearing = is_hearing(&stated.unwrap_or(header.trigger));
        let tenant = record.entity.tenant().as_str();
        if hearing.is_empty()
            || !is_fully_applied(self.snapshot, tenant, source, header.control_id.as_str(), &raw)
                .await?
        {
            return Ok(Vec::new());
        }
        let has_wards = hearing.iter().any(|(_, one)| !one.wanted.wards.is_empty());
        let wards = if has_wards { self.wards_in(&raw).await? } else { Vec::new() };
        let has_steps = is_about_several(&raw) || record.command_id.as_str().contains(CONTINUATION);
        let hex = digest.to_hex();
        let mut heard = Vec::new();
        for (name, one) in hearing {
            let is_there = one.wanted.wards.is_empty()
                || wards.iter().any(|ward| one.wanted.includes_ward(ward));
            if is_there && !(has_steps && self.is_already_queued(name, &hex, found).await?) {
                heard.push((name.clone(), self.outbound_event(MessageKind::Relay, hex.clone())));
            }
        }
        Ok(heard)
    }

    /// Returns whether this message is already queued for the receiver. A message that produced
    /// several commands has an audit record for each, but must be queued only once.
    async fn is_already_queued(
        &self,
        name: &str,
        digest: &str,
        found: &EventsByRecipient,
    ) -> Result<bool, SubmitError> {
        let id = id_of(name);
        if found.get(&id).into_iter().flatten().any(|(_, what)| what.id == digest) {
            return Ok(true);
        }
        let tenant = self.entry.record.entity.tenant();
        let count = rows::count(self.snapshot, tenant, &id).await?;
        let first = count.saturating_sub(RECENT_EVENTS) + 1;
        let recent = rows::events(self.snapshot, tenant, &id, first, count.max(1)).await?;
        Ok(recent.iter().any(|one| one.what.as_ref().is_some_and(|(_, what)| what.id == digest)))
    }

    /// Returns the wards in a message or, if it has none, the current wards of its patients.
    async fn wards_in(&self, raw: &[u8]) -> Result<Vec<String>, SubmitError> {
        let Some(taken) = AcceptedMessage::read(self.gateway, raw).await? else {
            return Ok(Vec::new());
        };
        let visits = taken.message.segments().filter(|segment| segment.is("PV1"));
        // The ward that a patient leaves (PV1-6) is notified too.
        let places = visits.flat_map(|visit| [3, 6].map(|number| visit.field(number)));
        let named = places.map(|place| place.repetition(1).component(1).value());
        let mut wards: Vec<String> = named.filter(|ward| !ward.is_empty()).collect();
        if wards.is_empty() {
            for patient in &taken.people {
                let state = load::load::<Patient>(self.snapshot, patient).await?.state;
                wards.extend(wards_of(&state).map(str::to_owned));
            }
        }
        Ok(wards)
    }

    /// Returns the result and score events for what a command recorded about a patient.
    async fn patient(
        &self,
        hearing: &[(&String, &Enrolled)],
    ) -> Result<Vec<(String, StoredEvent)>, SubmitError> {
        let record = &self.entry.record;
        let change_kinds = PatientChangeKinds::read(self.snapshot, record).await?;
        let is_news = |one: &Enrolled| {
            let wanted = &one.wanted;
            let results = wanted.results && change_kinds.results
                || wanted.vital_signs && change_kinds.vital_signs;
            let scores = wanted.scores && change_kinds.scores
                || (wanted.alerts || wanted.scores) && change_kinds.alerts;
            [(results, MessageKind::Results), (scores, MessageKind::Scores)]
        };
        let mut wards = None;
        let mut heard = Vec::new();
        for (name, one) in hearing {
            for (_, kind) in is_news(one).into_iter().filter(|(is_it, _)| *is_it) {
                if !one.wanted.wards.is_empty() && wards.is_none() {
                    let state = load::load::<Patient>(self.snapshot, &record.entity).await?.state;
                    wards = Some(wards_of(&state).map(str::to_owned).collect::<Vec<_>>());
                }
                let is_there = one.wanted.wards.is_empty()
                    || wards.iter().flatten().any(|ward| one.wanted.includes_ward(ward));
                if is_there {
                    heard.push(((*name).clone(), self.outbound_event(kind, String::new())));
                }
            }
        }
        Ok(heard)
    }
}

/// Returns whether a message refers to several records, and therefore has several commands.
fn is_about_several(raw: &[u8]) -> bool {
    let lines = raw.split(|byte| matches!(byte, b'\r' | b'\n'));
    lines.filter(|line| line.starts_with(b"PID") || line.starts_with(b"MRG")).nth(1).is_some()
}

/// The kinds of reportable changes that a command made.
#[derive(Default)]
struct PatientChangeKinds {
    results: bool,
    vital_signs: bool,
    scores: bool,
    alerts: bool,
}

impl PatientChangeKinds {
    async fn read(snapshot: &dyn Snapshot, record: &AuditDraft) -> Result<Self, SubmitError> {
        let (mut change_kinds, mut recorded, mut stored) =
            (Self::default(), Vec::new(), Vec::new());
        let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
        let within = (first, record.sequence);
        let mut reader = load::JournalReader::within(&record.entity, within);
        while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
            for event in rows.into_iter().flat_map(|row| row.events) {
                match event {
                    PatientEvent::ObservationRecorded { observation, .. } => {
                        let is_vital = observation.category == VITAL_SIGNS;
                        change_kinds.vital_signs |= is_vital;
                        change_kinds.results |= !is_vital;
                        recorded.push(observation.id);
                    }
                    PatientEvent::ResourceStored { meta } if !meta.deleted => {
                        stored.push(meta.key);
                    }
                    PatientEvent::ScoreRecorded { .. } | PatientEvent::ScoresRecorded { .. } => {
                        change_kinds.scores = true;
                    }
                    PatientEvent::AlertRaised { .. }
                    | PatientEvent::AlertSeverityChanged { .. } => change_kinds.alerts = true,
                    PatientEvent::ResourceStored { .. }
                    | PatientEvent::DemographicsStated { .. }
                    | PatientEvent::MovementRecorded { .. }
                    | PatientEvent::AlertSuppressed { .. }
                    | PatientEvent::AlertCalmed { .. }
                    | PatientEvent::AlertAcknowledged { .. }
                    | PatientEvent::AlertEscalated { .. }
                    | PatientEvent::AlertHandled { .. }
                    | PatientEvent::AlertResolved { .. }
                    | PatientEvent::DeviceAssociated { .. }
                    | PatientEvent::DeviceDissociated { .. }
                    | PatientEvent::LinkAdded { .. }
                    | PatientEvent::LinkRemoved { .. }
                    | PatientEvent::ContributionReceived { .. }
                    | PatientEvent::PartsReceived { .. }
                    | PatientEvent::MonitoringStated { .. }
                    | PatientEvent::CorrectionRecorded { .. }
                    | PatientEvent::ResourceMarked { .. } => {}
                }
            }
        }
        // An Observation whose code maps to no known measure has no observation event in the
        // journal, so detect it from the stored resource.
        let is_recorded = |key: &ResourceKey| {
            let is_its = |id| actors_patient::command::is_observation_of(&key.id, id);
            recorded.iter().any(is_its)
        };
        change_kinds.results |= stored.iter().any(|key| match key.resource_type.as_str() {
            "DiagnosticReport" => true,
            "Observation" => !is_recorded(key),
            _ => false,
        });
        Ok(change_kinds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_about_several_records_are_detected_by_their_segments() {
        assert!(!is_about_several(b"MSH|^~\\&\rPID|1\rPV1|1\r"));
        assert!(is_about_several(b"MSH|^~\\&\rPID|1\rMRG|2\r"));
        assert!(is_about_several(b"MSH|^~\\&\r\nPID|1\r\nPV1|1\r\nPID|2\r\n"));
    }
}
