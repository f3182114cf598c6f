//! A patient record as loaded for a correction: the state, the items (FHIR resources and
//! observations), and the source message of each resource version.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::corrections::{HL7_SOURCE, observation_fingerprint, resource_fingerprint};
use actors_patient::{Event, Patient};
use actors_runtime::load::{self, JournalReader, JournalRow, Loaded};
use actors_runtime::{SubmitError, query};
use node_gateway::context::Gateway;
use node_repository::stored;
use schema_types::clinical::{Observation, ResourceKey};
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;
use schema_wire::journal::StoredBody;
use serde_json::Value;

use super::key;

/// A version of a resource that is not a deletion.
#[derive(Clone)]
pub(super) struct Item {
    pub(super) key: ResourceKey,
    pub(super) version: u64,
    pub(super) content: Content,
}

/// The content of an item.
#[derive(Clone)]
pub(super) enum Content {
    /// A stored FHIR resource.
    Resource { body: Value, digest: MessageDigest, source: SourceId, message: MessageDigest },
    /// An observation that exists only as a journal event.
    Observation(Box<Observation>),
}

impl Item {
    pub(super) const fn body(&self) -> Option<&Value> {
        match &self.content {
            Content::Resource { body, .. } => Some(body),
            Content::Observation(_) => None,
        }
    }

    /// Changes the body of a stored resource.
    pub(super) fn edit(&mut self, change: impl FnOnce(&mut Value)) {
        if let Content::Resource { body, digest, .. } = &mut self.content {
            change(body);
            *digest = MessageDigest::of(body.to_string().as_bytes());
        }
    }

    pub(super) fn fingerprint(&self) -> u64 {
        match &self.content {
            Content::Resource { digest, .. } => resource_fingerprint(digest),
            Content::Observation(observation) => observation_fingerprint(observation),
        }
    }

    /// Returns whether the item was derived from an HL7 v2 message, in which case its ID depends on
    /// the patient's record key.
    pub(super) fn is_from_hl7(&self) -> bool {
        let source = self.body().and_then(|body| body.pointer("/meta/source")?.as_str());
        source.is_some_and(|source| source.starts_with(HL7_SOURCE))
    }
}

/// The origin of a resource version.
pub(super) struct Version {
    pub(super) number: u64,
    /// The position of the version in the journal.
    pub(super) sequence: u64,
    pub(super) at: Timestamp,
    pub(super) source: SourceId,
    pub(super) message: Option<MessageDigest>,
    /// Whether a correction of this record restored it from an earlier version.
    pub(super) is_restored: bool,
}

/// A record at one journal sequence number.
pub(super) struct Record {
    pub(super) entity: EntityId,
    pub(super) state: PatientState,
    pub(super) sequence: u64,
    /// The versions of each stored resource. Observations that exist only in the journal are
    /// included if one of the selected messages recorded them.
    pub(super) versions: BTreeMap<ResourceKey, Vec<Version>>,
}

/// Passes every journal row to `visit`, and returns the state after the last one. Each page is
/// read from a new snapshot, because a snapshot expires within seconds.
pub(super) async fn scan(
    gateway: &Gateway,
    patient: &EntityId,
    visit: &mut (dyn FnMut(&JournalRow<Event>) + Send),
) -> Result<Loaded<PatientState>, SubmitError> {
    let mut reader = JournalReader::new(patient, 1);
    let mut snapshot = gateway.runtime.snapshot().await?;
    loop {
        let next = gateway.runtime.snapshot().await?;
        let Some(rows) = reader.next_page::<Patient>(&*next).await? else { break };
        rows.iter().for_each(&mut *visit);
        snapshot = next;
    }
    load::load::<Patient>(&*snapshot, patient).await
}

impl Record {
    /// Reads a record's state only, leaving `versions` empty.
    pub(super) async fn load(gateway: &Gateway, entity: &EntityId) -> Result<Self, SubmitError> {
        let snapshot = gateway.runtime.snapshot().await?;
        let Loaded { state, sequence, .. } = load::load::<Patient>(&*snapshot, entity).await?;
        Ok(Self { entity: entity.clone(), state, sequence, versions: BTreeMap::new() })
    }

    /// Reads a record and its entire journal, passing each row to `visit`.
    pub(super) async fn read(
        gateway: &Gateway,
        entity: &EntityId,
        selected: &BTreeSet<MessageDigest>,
        visit: &mut (dyn FnMut(&JournalRow<Event>) + Send),
    ) -> Result<Self, SubmitError> {
        let mut versions = BTreeMap::new();
        let mut collect = |row: &JournalRow<Event>| {
            collect_versions(&mut versions, row, selected);
            visit(row);
        };
        let Loaded { state, sequence, .. } = scan(gateway, entity, &mut collect).await?;
        Ok(Self { entity: entity.clone(), state, sequence, versions })
    }

    /// Returns the given or the current version of an item, or `None` if it is absent or deleted.
    pub(super) async fn item(
        &self,
        gateway: &Gateway,
        key: &ResourceKey,
        version: Option<u64>,
    ) -> Result<Option<Item>, SubmitError> {
        let snapshot = gateway.runtime.snapshot().await?;
        let ResourceKey { resource_type, id } = key;
        let found = query::resource(&*snapshot, &self.entity, resource_type, id, version).await?;
        let Some(found) = found else { return Ok(None) };
        let (version, digest) = (found.meta.version, found.meta.digest);
        let content = match &found.body {
            StoredBody::Deleted => return Ok(None),
            StoredBody::Observation(observation) => Content::Observation(observation.clone()),
            StoredBody::Json(_) => {
                let corrupt = || SubmitError::Damaged { place: "resource body".to_owned() };
                let body = stored::json(&found).ok_or_else(corrupt)?;
                let mut versions = self.versions.get(key).into_iter().flatten();
                let origin = versions.find(|one| one.number == version);
                let source = origin.map(|one| one.source.clone()).unwrap_or_default();
                let message = origin.and_then(|one| one.message).unwrap_or_default();
                Content::Resource { body, digest, source, message }
            }
        };
        Ok(Some(Item { key: key.clone(), version, content }))
    }

    /// Returns the current versions of all stored resources of a type.
    pub(super) async fn items_of_type(
        &self,
        gateway: &Gateway,
        resource_type: &str,
    ) -> Result<Vec<Item>, SubmitError> {
        let mut items = Vec::new();
        for key in self.state.resources.keys().filter(|key| key.resource_type == resource_type) {
            items.extend(self.item(gateway, key, None).await?);
        }
        Ok(items)
    }

    /// Returns the security labels of a resource.
    pub(super) fn labels(&self, key: &ResourceKey) -> Vec<String> {
        self.state.marks.get(key).map(|marks| marks.labels.clone()).unwrap_or_default()
    }
}

fn collect_versions(
    versions: &mut BTreeMap<ResourceKey, Vec<Version>>,
    row: &JournalRow<Event>,
    selected: &BTreeSet<MessageDigest>,
) {
    let is_restored = row.events.iter().any(|event| {
        matches!(event, Event::CorrectionRecorded { correction, .. } if correction.is_source)
    });
    let (at, message) = (row.record.recorded_at, row.record.message);
    for (event, sequence) in row.events.iter().zip(row.record.sequence..) {
        let source = row.record.source.clone();
        if let Event::ResourceStored { meta } = event {
            let number = meta.version;
            let version = Version { number, sequence, at, source, message, is_restored };
            versions.entry(meta.key.clone()).or_default().push(version);
        } else if let Event::ObservationRecorded { observation, as_resource: true, .. } = event {
            // Device values arrive in a `Notice` from another entity, and the journal row of a
            // `Notice` references no message. So take the message from the observation's
            // provenance.
            let message = observation.provenance.message;
            let key = key("Observation", observation.id.as_str());
            if selected.contains(&message) || versions.contains_key(&key) {
                let (number, message) = (sequence, Some(message));
                let version = Version { number, sequence, at, source, message, is_restored: false };
                versions.entry(key).or_default().push(version);
            }
        }
    }
}
