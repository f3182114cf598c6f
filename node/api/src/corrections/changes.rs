//! The planned changes to one patient record, and the command that makes them.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::resource::TRANSFERRED;
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::corrections::{CorrectionCommand, identity_fingerprint};
use actors_patient::resource_write::{DerivedVersion, ResourceWrite};
use actors_runtime::Attachments;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::exchange::Exchange;
use node_repository::write::refile;
use schema_types::clinical::{Movement, ResourceKey};
use schema_types::ids::{EncounterId, EntityId, MessageDigest};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, RecordIdentity,
};
use schema_types::phi::Phi;
use schema_types::privacy::AccessMarks;

use super::record::{Content, Item, Record};
use super::{Request, check_size, correction_error, reference};

/// The changes to one record.
#[derive(Default)]
pub(super) struct Changes {
    /// The current versions of the items (FHIR resources and observations) that leave the record.
    pub(super) removed: Vec<(Item, ItemChange)>,
    /// The items to add or replace, with their security labels.
    pub(super) written: Vec<(Item, Vec<String>)>,
    pub(super) identity: Option<RecordIdentity>,
    /// The encounters that lose ADT events.
    pub(super) encounters: Vec<EncounterId>,
    /// The ADT events that the record gains.
    pub(super) movements: Vec<(EncounterId, Movement)>,
    pub(super) marks: Vec<(ResourceKey, AccessMarks)>,
}

/// A planned correction.
pub(super) struct Plan {
    /// The source record, then the target record, if there is one.
    pub(super) parts: Vec<(Record, Changes)>,
    /// The source messages of a split.
    pub(super) messages: BTreeSet<MessageDigest>,
}

/// The command for one patient record, with the index rows to write in the same commit.
pub(super) struct Prepared {
    pub(super) record: Record,
    pub(super) command: CorrectionCommand,
    pub(super) attachments: Attachments,
}

/// The context in which the commands of one correction are built.
struct Builder<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    records: Vec<EntityId>,
    /// The latest versions of the items that move to another record and retain their ID.
    last_versions: BTreeMap<ResourceKey, u64>,
}

impl Plan {
    /// Builds one command per record, in the order of `parts`.
    pub(super) async fn prepare(
        self,
        gateway: &Gateway,
        caller: &Caller,
        request: &Request,
    ) -> Result<Vec<Prepared>, ApiError> {
        let records = self.parts.iter().map(|(record, _)| record.entity.clone()).collect();
        let removed = self.parts.iter().flat_map(|(_, changes)| &changes.removed);
        let written = self.parts.iter().flat_map(|(_, changes)| &changes.written);
        let written: BTreeSet<&ResourceKey> = written.map(|(item, _)| &item.key).collect();
        let moved = removed.filter(|(item, _)| written.contains(&item.key));
        let last_versions = moved.map(|(item, _)| (item.key.clone(), item.version)).collect();
        let builder = Builder { gateway, caller, records, last_versions };
        let mut prepared = Vec::new();
        for (index, (record, changes)) in self.parts.into_iter().enumerate() {
            check_size(changes.removed.len() + changes.written.len())?;
            let correction = Correction {
                id: request.id.clone(),
                kind: request.operation.kind(),
                is_source: index == 0,
                other: builder.records.iter().find(|other| **other != record.entity).cloned(),
                reason: Phi::new(request.reason.clone()),
                by: caller.principal.clone(),
                at: gateway.runtime.now(),
                sequence: 0,
                items: Vec::new(),
                messages: self.messages.iter().copied().collect(),
                encounters: changes.encounters,
            };
            let command = CorrectionCommand {
                correction,
                sequence: record.sequence,
                withdrawn: Vec::new(),
                deletions: Vec::new(),
                identity: changes.identity,
                movements: changes.movements,
                writes: Vec::new(),
                observations: Vec::new(),
                marks: changes.marks,
            };
            let mut part = Prepared { record, command, attachments: Attachments::default() };
            for (item, change) in changes.removed {
                builder.remove(&mut part, item, change)?;
            }
            for (item, labels) in changes.written {
                Box::pin(builder.write(&mut part, item, labels)).await?;
            }
            part.command.correction.items.sort_by(|one, other| one.key.cmp(&other.key));
            prepared.push(part);
        }
        Ok(prepared)
    }
}

impl Builder<'_> {
    fn remove(&self, part: &mut Prepared, item: Item, change: ItemChange) -> Result<(), ApiError> {
        let (key, mut fingerprint) = (item.key.clone(), item.fingerprint());
        let mut facts = ResourceFacts::default();
        if self.last_versions.contains_key(&key) {
            TRANSFERRED.clone_into(&mut facts.status);
        }
        let mut deletion = ResourceWrite::new(key.clone(), WriteMode::Delete, Vec::new(), facts);
        // Retain the security labels on the deletion, so that they continue to protect the earlier
        // versions.
        deletion.marks.labels = part.record.labels(&key);
        match item.content {
            Content::Observation(observation) => {
                let sequence = part.record.sequence;
                deletion.follows = Some(DerivedVersion { version: sequence, sequence });
                part.command.withdrawn.push(*observation);
            }
            Content::Resource { body, digest, source, message } => {
                let exchange = self.exchange(source, message);
                part.attachments.rows.extend(refile::cleared_rows(&part.record.entity, &body));
                let stored = refile::write(&exchange, &part.record.entity, body, digest)?;
                // The fingerprint lets the record recognise a removed item if it is resent. A split
                // does not base it on the business identifier, because the two people may have
                // items with the same identifier.
                if part.command.correction.kind != CorrectionKind::Split {
                    fingerprint = identity_fingerprint(&stored).unwrap_or(fingerprint);
                }
                part.command.withdrawn.extend(stored.observations);
            }
        }
        part.command.deletions.push(deletion);
        let entry = CorrectedItem { key, change, previous_version: item.version, fingerprint };
        part.command.correction.items.push(entry);
        Ok(())
    }

    async fn write(
        &self,
        part: &mut Prepared,
        item: Item,
        labels: Vec<String>,
    ) -> Result<(), ApiError> {
        let (key, fingerprint) = (item.key.clone(), item.fingerprint());
        let Prepared { record, command, attachments } = part;
        let current = record.item(self.gateway, &key, None).await?;
        let is_stored = item.body().is_some();
        let claim = refile::claim(self.gateway, &record.entity, &self.records, &key, is_stored);
        let Some((rows, preconditions)) = claim.await? else {
            return Err(correction_error(format!(
                "{} now belongs to another record",
                reference(&key)
            )));
        };
        attachments.rows.extend(rows);
        attachments.preconditions.extend(preconditions);
        let is_from_hl7 = item.is_from_hl7();
        match item.content {
            Content::Observation(observation) => {
                command.observations.push(*observation);
                command.marks.push((key.clone(), AccessMarks { labels, consent: None }));
            }
            Content::Resource { body, digest, source, message } => {
                let former = current.as_ref().and_then(Item::body);
                attachments.rows.extend(refile::search_rows(&record.entity, &body, former));
                let exchange = self.exchange(source, message);
                let mut write = refile::write(&exchange, &record.entity, body, digest)?;
                if is_from_hl7 {
                    // The observation values of an HL7 message are recorded separately from its
                    // resources, so do not record them again here.
                    write.observations.clear();
                }
                write.marks.labels.extend(labels);
                write.marks.labels.sort_unstable();
                write.marks.labels.dedup();
                if let Some(&version) = self.last_versions.get(&key) {
                    write.mode = WriteMode::Transfer { version, is_deleted: false };
                }
                // A Patient resource derived from the record's state has the journal sequence
                // number as its version. Clients may have seen that number, so the new version must
                // be higher.
                let sequence = record.sequence;
                let derived_version = DerivedVersion { version: sequence, sequence };
                write.follows = (key.resource_type == "Patient").then_some(derived_version);
                command.writes.push(write);
            }
        }
        let (change, previous_version) = (ItemChange::Written, current.map_or(0, |c| c.version));
        command.correction.items.push(CorrectedItem { key, change, previous_version, fingerprint });
        Ok(())
    }

    /// Recreates the context of the original request, so that values retain their provenance.
    fn exchange(&self, source: schema_types::ids::SourceId, message: MessageDigest) -> Exchange {
        Exchange::internal(
            self.gateway,
            self.caller,
            source,
            message,
            self.gateway.runtime.now(),
            Default::default(),
        )
    }
}
