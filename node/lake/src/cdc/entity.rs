//! Turns a range of one entity's journal into rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_patient::evolve::encounter_resource;
use actors_runtime::load::{self, JournalReader, JournalRow};
use actors_store::Snapshot;
use schema_types::device::DeviceEvent;
use schema_types::facility::FacilityEvent;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::{AlertCondition, PatientEvent, PatientState};

use super::locations::LocationHistory;
use super::patient::{Changes, Writer};
use super::records::MergedRecords;
use super::view_updates::Touched;
use super::{LakeWriter, alerts, context, facility, revision};
use crate::error::LakeError;
use crate::limits::PATIENTS_CACHED_MAX;
use crate::rejected::{ALL_TABLES, Rejection, Source};
use crate::tables::LAKE_ERROR;

/// The sequence numbers of the first and the last journal row of a range.
pub(super) type JournalRange = (u64, u64);

/// Tracks which of a patient's rows (demographics, access rules, encounters and alerts) must be
/// rewritten from the current state.
#[derive(Default)]
struct Stale {
    is_person: bool,
    /// Whether consents or labels may have changed, or the record is new.
    is_access: bool,
    stays: BTreeSet<String>,
    /// Ids of Encounter resources that were replaced or deleted.
    encounters: BTreeSet<String>,
    alerts: BTreeSet<AlertCondition>,
}

impl Stale {
    fn record_event(&mut self, event: &PatientEvent) {
        match event {
            PatientEvent::DemographicsStated { .. }
            | PatientEvent::LinkAdded { .. }
            | PatientEvent::LinkRemoved { .. } => self.is_person = true,
            PatientEvent::MovementRecorded { encounter, .. } => {
                self.stays.insert(encounter.as_str().to_owned());
            }
            PatientEvent::ResourceStored { meta } => {
                if meta.key.resource_type == "Encounter" && meta.version > 1 {
                    self.encounters.insert(meta.key.id.clone());
                }
            }
            PatientEvent::CorrectionRecorded { correction, identity } => {
                self.is_person |= identity.is_some();
                self.is_access = true;
                self.stays.extend(correction.encounters.iter().map(|id| id.as_str().to_owned()));
            }
            PatientEvent::AlertRaised { alert } => {
                self.alerts.insert(alert.condition.clone());
            }
            PatientEvent::AlertSuppressed { condition, .. }
            | PatientEvent::AlertSeverityChanged { condition, .. }
            | PatientEvent::AlertCalmed { condition, .. }
            | PatientEvent::AlertAcknowledged { condition, .. }
            | PatientEvent::AlertEscalated { condition, .. }
            | PatientEvent::AlertHandled { condition, .. }
            | PatientEvent::AlertResolved { condition, .. } => {
                self.alerts.insert(condition.clone());
            }
            PatientEvent::ObservationRecorded { .. }
            | PatientEvent::ScoreRecorded { .. }
            | PatientEvent::ScoresRecorded { .. }
            | PatientEvent::DeviceAssociated { .. }
            | PatientEvent::DeviceDissociated { .. }
            | PatientEvent::ContributionReceived { .. }
            | PatientEvent::MonitoringStated { .. } => {}
            PatientEvent::PartsReceived { .. } | PatientEvent::ResourceMarked { .. } => {
                self.is_access = true;
            }
        }
    }

    /// Whether the row in `patient_access` may have changed.
    fn affects_access(&self) -> bool {
        self.is_access || self.is_person || !self.stays.is_empty() || !self.encounters.is_empty()
    }

    fn is_empty(&self) -> bool {
        !self.affects_access() && self.alerts.is_empty()
    }
}

impl LakeWriter {
    /// Adds the rows that a range of a journal yields. A corrupt record gets a row in `lake_error`,
    /// so that it does not stop the lake for all other records.
    pub(super) async fn entity(
        &mut self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
        part: JournalRange,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), LakeError> {
        let read = match entity.kind() {
            EntityKind::Patient => {
                Box::pin(self.patient(snapshot, entity, part, version, changes)).await
            }
            EntityKind::Facility => {
                Box::pin(self.facility(snapshot, entity, part, version, changes)).await
            }
            EntityKind::Device => {
                Box::pin(self.device(snapshot, entity, part, version, changes)).await
            }
        };
        let Err(error) = read else { return Ok(()) };
        if !error.is_corrupt_source() {
            return Err(error);
        }
        tracing::error!(code = %error.code(), %error, "a record is missing from the lake");
        let name = self.names.entity(entity);
        let key = self.names.owned_row(&name, &[entity.kind().name(), "unreadable"]);
        let patient = if entity.kind() == EntityKind::Patient { name } else { Arc::from("") };
        let rejection = Rejection::corrupt(ALL_TABLES, Source::Record, &error);
        let row = rejection.into_row(key, part.1, patient, version);
        changes.entry(LAKE_ERROR.to_owned()).or_default().rows.push(row);
        Ok(())
    }

    async fn patient(
        &mut self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
        part: JournalRange,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), LakeError> {
        let mut reader = JournalReader::within(patient, part);
        let mut rows: Vec<JournalRow<PatientEvent>> = Vec::new();
        while let Some(page) = reader.next_page::<Patient>(snapshot).await? {
            rows.extend(page);
        }
        let mut stale = Stale { is_access: part.0 <= 1, ..Stale::default() };
        rows.iter().flat_map(|row| &row.events).for_each(|event| stale.record_event(event));
        let known = self.whereabouts.get(patient).cloned().filter(|_| stale.is_empty());
        let (whereabouts, state) = match known {
            Some(known) => (known, None),
            None => {
                let loaded = load::load::<Patient>(snapshot, patient).await?;
                let found = LocationHistory::of(self.names.entity(patient), &loaded.state);
                let found = Arc::new(found);
                if self.whereabouts.len() >= PATIENTS_CACHED_MAX {
                    self.whereabouts.pop_first();
                }
                self.whereabouts.insert(patient.clone(), Arc::clone(&found));
                (found, Some(loaded))
            }
        };
        let joined = match &state {
            Some(loaded) if stale.is_person => self.follow_merges(snapshot, &loaded.state).await?,
            _ => MergedRecords::default(),
        };
        for row in &rows {
            let kept = self.message(snapshot, patient, &row.record, version).await?;
            changes.entry("raw_message".to_owned()).or_default().rows.extend(kept);
        }
        let names = self.names.clone();
        let mut writer = Writer { names: &names, whereabouts: &whereabouts, version, changes };
        let mut touched = Touched::in_record(Arc::clone(&whereabouts));
        for row in &rows {
            for (event, order) in row.events.iter().zip(row.record.sequence..) {
                write_event_rows(&mut writer, &mut touched, event, order);
                touched.record_event(patient, event, order);
                if let PatientEvent::ResourceStored { meta } = event
                    && let Some(revision) = revision::read(snapshot, patient, meta, order).await?
                {
                    writer.revision(&revision);
                }
            }
        }
        if let Some(loaded) = state {
            if stale.affects_access() {
                writer.access(patient, &loaded.state, loaded.sequence)?;
            }
            write_stale_rows(&mut writer, patient, &loaded.state, &joined, &stale, loaded.sequence);
            for (alert, order) in alerts::evicted(snapshot, patient, &loaded.state, &rows).await? {
                writer.alert(&alert, order);
            }
        }
        self.view(snapshot, patient, touched, version, changes).await
    }

    async fn facility(
        &mut self,
        snapshot: &dyn Snapshot,
        facility: &EntityId,
        part: JournalRange,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), LakeError> {
        let mut reader = JournalReader::within(facility, part);
        let mut touched = Touched::default();
        while let Some(page) = reader.next_page::<Facility>(snapshot).await? {
            for row in &page {
                for (event, order) in row.events.iter().zip(row.record.sequence..) {
                    if let FacilityEvent::ResourceStored { meta } = event {
                        touched.record_stored(meta, order);
                    }
                    if let Some(since) = facility::changed_since(event) {
                        self.backlog.hospitals.entry(facility.clone()).or_default().add(since);
                    }
                }
            }
        }
        self.view(snapshot, facility, touched, version, changes).await
    }

    /// Adds the rows that a range of a device's journal yields. The measurements of a device that
    /// is or was associated with a patient belong to that patient, and an association can be
    /// backdated. Such a device therefore gets no rows, and its existing rows are removed.
    async fn device(
        &mut self,
        snapshot: &dyn Snapshot,
        device: &EntityId,
        part: JournalRange,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), LakeError> {
        let mut reader = JournalReader::within(device, part);
        let (mut touched, mut has_association) = (Touched::default(), false);
        while let Some(page) = reader.next_page::<Device>(snapshot).await? {
            for row in &page {
                has_association |= record_device_row(&mut touched, row);
            }
        }
        if has_association {
            self.is_worn.remove(device);
            touched.add_earlier(resources_if_never_associated(snapshot, device, part.0).await?);
        }
        if touched.is_empty() {
            return Ok(());
        }
        touched.is_of_worn_device = self.is_worn(snapshot, device).await?;
        self.view(snapshot, device, touched, version, changes).await
    }

    async fn is_worn(
        &mut self,
        snapshot: &dyn Snapshot,
        device: &EntityId,
    ) -> Result<bool, LakeError> {
        if let Some(known) = self.is_worn.get(device) {
            return Ok(*known);
        }
        let state = load::load::<Device>(snapshot, device).await?.state;
        let is_worn = state.association.is_some() || !state.past_associations.is_empty();
        if self.is_worn.len() >= PATIENTS_CACHED_MAX {
            self.is_worn.pop_first();
        }
        self.is_worn.insert(device.clone(), is_worn);
        Ok(is_worn)
    }
}

/// Adds the resources stored by a device's journal row to `touched`. Returns whether the row
/// associates the device with a patient or corrects its associations.
fn record_device_row(touched: &mut Touched, row: &JournalRow<DeviceEvent>) -> bool {
    for (event, order) in row.events.iter().zip(row.record.sequence..) {
        if let DeviceEvent::ResourceStored { meta } = event {
            touched.record_stored(meta, order);
        }
    }
    row.events.iter().any(|event| {
        matches!(event, DeviceEvent::Associated { .. } | DeviceEvent::AssociationsCorrected { .. })
    })
}

/// Returns the resources that a device stored before sequence number `end`, or none if it had been
/// associated with a patient by then.
async fn resources_if_never_associated(
    snapshot: &dyn Snapshot,
    device: &EntityId,
    end: u64,
) -> Result<Touched, LakeError> {
    let mut touched = Touched::default();
    if end <= 1 {
        return Ok(touched);
    }
    let mut reader = JournalReader::within(device, (0, end - 1));
    while let Some(page) = reader.next_page::<Device>(snapshot).await? {
        if page.iter().any(|row| record_device_row(&mut touched, row)) {
            return Ok(Touched::default());
        }
    }
    Ok(touched)
}

/// Writes the rows that follow from an event alone, without the patient's state.
fn write_event_rows(
    writer: &mut Writer<'_>,
    touched: &mut Touched,
    event: &PatientEvent,
    order: u64,
) {
    if let PatientEvent::ObservationRecorded { observation, recorded_at, .. } = event {
        let context = context::of_value(writer.names, writer.whereabouts, observation);
        writer.observation(observation, *recorded_at, order, &context);
        touched.record_context(observation, context);
    } else if let PatientEvent::ScoresRecorded { results } = event {
        for (number, result) in results.iter().enumerate() {
            writer.score(result, order, number);
        }
    } else if let PatientEvent::ScoreRecorded { score } = event {
        writer.score(&score.result(false), order, 0);
    }
}

/// Rewrites the rows that `Stale` lists, from the patient's current state.
fn write_stale_rows(
    writer: &mut Writer<'_>,
    patient: &EntityId,
    state: &PatientState,
    joined: &MergedRecords,
    stale: &Stale,
    order: u64,
) {
    if stale.is_person {
        writer.person(patient, state, joined, order);
    }
    let revised = state.encounters.iter().filter(|(_, stay)| {
        let mut resources = stay.movements.iter().filter_map(encounter_resource);
        resources.any(|id| stale.encounters.contains(id))
    });
    let revised = revised.map(|(name, _)| name.as_str());
    let stays: BTreeSet<&str> = revised.chain(stale.stays.iter().map(String::as_str)).collect();
    for stay in stays {
        writer.write_encounter(stay, state, order);
    }
    let resolved = state.resolved_alerts.iter();
    for alert in resolved.chain(state.alerts.values()) {
        if stale.alerts.contains(&alert.condition) {
            writer.alert(alert, order);
        }
    }
}
