//! Determines which resources a command changed, from the journal rows that its audit record refers
//! to. Raised alerts are also reported as changes.

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_runtime::load::JournalReader;
use actors_runtime::resource_index::{IndexLookup, SearchIndexCursor, StoredAs};
use actors_runtime::time_index::Direction;
use actors_store::Snapshot;
use node_repository::subscription::topic::Action;
use schema_types::audit::AuditDraft;
use schema_types::clinical::{ObservationStatus, ResourceKey, ResourceMeta};
use schema_types::device::DeviceEvent;
use schema_types::facility::FacilityEvent;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::PatientEvent;
use schema_types::time::Timestamp;

/// A new version of a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) owner: EntityId,
    pub(crate) key: ResourceKey,
    /// The version number. 0 means the latest, and is used for patient changes that were not
    /// received as FHIR.
    pub(crate) version: u64,
    pub(crate) action: Action,
    pub(crate) at: Timestamp,
}

/// Returns the changes that a command made, in order.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn changes(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
) -> Result<Vec<Change>, SubmitError> {
    let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
    let mut reader = JournalReader::within(&record.entity, (first, record.sequence));
    let mut collected = Changes { record, found: Vec::new() };
    match record.entity.kind() {
        EntityKind::Patient => {
            while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
                for row in rows {
                    let numbered = row.events.iter().zip(row.record.sequence..);
                    numbered.for_each(|(event, sequence)| collected.take(event, sequence));
                }
            }
            collected.deduplicate_patient_changes(first);
        }
        EntityKind::Device => {
            let mut has_samples = false;
            while let Some(rows) = reader.next_page::<Device>(snapshot).await? {
                for event in rows.iter().flat_map(|row| &row.events) {
                    match event {
                        DeviceEvent::ResourceStored { meta } => collected.stored(meta),
                        DeviceEvent::SamplesReceived { .. }
                        | DeviceEvent::SamplesOutOfOrder { .. } => has_samples = true,
                        DeviceEvent::Associated { .. }
                        | DeviceEvent::Dissociated { .. }
                        | DeviceEvent::WentSilent { .. }
                        | DeviceEvent::SpokeAgain { .. }
                        | DeviceEvent::AssociationsCorrected { .. }
                        | DeviceEvent::ClockStepNoted { .. }
                        | DeviceEvent::ValuesReattributed { .. }
                        | DeviceEvent::IntervalSet { .. } => {}
                    }
                }
            }
            if has_samples {
                collected.add_samples(snapshot).await?;
            }
        }
        EntityKind::Facility => {
            while let Some(rows) = reader.next_page::<Facility>(snapshot).await? {
                for event in rows.iter().flat_map(|row| &row.events) {
                    if let FacilityEvent::ResourceStored { meta } = event {
                        collected.stored(meta);
                    }
                }
            }
        }
    }
    Ok(collected.found)
}

struct Changes<'a> {
    record: &'a AuditDraft,
    found: Vec<Change>,
}

impl Changes<'_> {
    fn push(&mut self, key: (&str, &str), version: u64, action: Action) {
        let key = ResourceKey { resource_type: key.0.to_owned(), id: key.1.to_owned() };
        let (owner, at) = (self.record.entity.clone(), self.record.at);
        self.found.push(Change { owner, key, version, action, at });
    }

    fn stored(&mut self, meta: &ResourceMeta) {
        let action = match (meta.deleted, meta.version) {
            (true, _) => Action::Deleted,
            (false, 0 | 1) => Action::Created,
            (false, _) => Action::Updated,
        };
        self.push((&meta.key.resource_type, &meta.key.id), meta.version, action);
    }

    fn take(&mut self, event: &PatientEvent, sequence: u64) {
        match event {
            PatientEvent::ResourceStored { meta } => self.stored(meta),
            PatientEvent::ObservationRecorded { observation, as_resource: true, .. } => {
                let is_first = matches!(
                    observation.status,
                    ObservationStatus::Preliminary | ObservationStatus::Final
                );
                let action = if is_first { Action::Created } else { Action::Updated };
                self.push(("Observation", observation.id.as_str()), sequence, action);
            }
            PatientEvent::AlertRaised { alert } => {
                let patient = self.record.entity.key().to_owned();
                self.push(("Patient", &patient), 0, Action::Alert(alert.id.clone()));
            }
            PatientEvent::DemographicsStated { .. } => {
                let patient = self.record.entity.key().to_owned();
                self.push(("Patient", &patient), 0, Action::Updated);
            }
            PatientEvent::ObservationRecorded { .. }
            | PatientEvent::MovementRecorded { .. }
            | PatientEvent::ScoreRecorded { .. }
            | PatientEvent::ScoresRecorded { .. }
            | PatientEvent::AlertSuppressed { .. }
            | PatientEvent::AlertSeverityChanged { .. }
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

    /// Collapses a command's demographics updates into one change, or into none if a Patient
    /// resource version already reports them.
    fn deduplicate_patient_changes(&mut self, first: u64) {
        let is_person = |one: &Change| one.key.resource_type == "Patient";
        let is_stated = |one: &Change| {
            is_person(one) && one.version == 0 && !matches!(one.action, Action::Alert(_))
        };
        let mut is_reported = self.found.iter().any(|one| is_person(one) && one.version > 0);
        self.found.retain(|one| !is_stated(one) || !std::mem::replace(&mut is_reported, true));
        if first == 1 {
            let stated = self.found.iter_mut().filter(|one| is_stated(one));
            stated.for_each(|one| one.action = Action::Created);
        }
    }

    /// Adds the observations of a device without a patient, which are stored outside its journal.
    async fn add_samples(&mut self, snapshot: &dyn Snapshot) -> Result<(), SubmitError> {
        let tenant = self.record.entity.tenant().clone();
        let by = actors_core::search_index::search_parameter_id("Observation", "");
        let at = self.record.at.unix_micros();
        let mut rows = SearchIndexCursor::new(
            &tenant,
            by,
            IndexLookup::Changed,
            (at, at + 1),
            Direction::Forth,
            None,
        );
        while rows.peek(snapshot, 1).await?.is_some() {
            let Some(row) = rows.take() else { break };
            if let (true, Some(StoredAs::Version(version))) =
                (row.owner == self.record.entity, row.stored)
            {
                self.push(("Observation", &row.id), version, Action::Created);
            }
        }
        Ok(())
    }
}
