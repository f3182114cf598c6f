//! The audit trail of a patient, as read by every interface: the audit records of the patient's
//! record and of the records merged into it, without duplicates.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::{Patient, Withheld};
use actors_runtime::trail::{self, TrailEntry, TrailRange};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use node_gateway::merged;
use schema_fhir_r4::definitions::resource_types;
use schema_types::audit::{AuditAction, AuditDraft};
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::accounting::Suspensions;
use crate::read::search::{retired_into, too_many};

/// The patient records whose audit records make up a trail.
pub struct Trail {
    /// The patient's record and the records merged into it.
    pub records: Vec<EntityId>,
}

impl Trail {
    /// Returns the trail of a record and of the records merged into it.
    ///
    /// # Errors
    ///
    /// Fails if a record cannot be loaded or too many records are merged.
    pub async fn of(gateway: &Gateway, patient: &EntityId) -> Result<Self, ApiError> {
        let (mut waiting, mut records) = (vec![patient.clone()], Vec::new());
        while let Some(record) = waiting.pop() {
            if records.contains(&record) {
                continue;
            }
            if records.len() >= MERGED_RECORDS_MAX {
                return Err(too_many());
            }
            waiting.extend(retired_into(gateway, &record).await?);
            records.push(record);
        }
        Ok(Self { records })
    }

    /// Calls `take` with each audit record of a period. Stops after about `records_max` records and
    /// returns whether it reached the end.
    ///
    /// # Errors
    ///
    /// Fails if the audit log cannot be read.
    pub async fn visit(
        &self,
        snapshot: &dyn Snapshot,
        (from, to): (Timestamp, Timestamp),
        records_max: usize,
        mut take: impl FnMut(TrailEntry) + Send,
    ) -> Result<bool, ApiError> {
        let (mut listed, mut count) = (BTreeSet::new(), 0_usize);
        for record in &self.records {
            let left = records_max.saturating_sub(count);
            let once = |entry: TrailEntry| {
                count += 1;
                // An audit record that covers several patients (a list access or a correction) can
                // be indexed under several of these records, so report it only once.
                let is_new = match self.records.contains(&entry.record.entity) {
                    true => entry.record.entity == *record,
                    false => self.records.len() == 1 || listed.insert((entry.shard, entry.index)),
                };
                if is_new {
                    take(entry);
                }
            };
            let stretch = TrailRange { entity: Some(record), from, to };
            if !trail::visit(snapshot, stretch, left, once).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the last `limit` audit records before a position, ordered by shard and index.
    ///
    /// # Errors
    ///
    /// Fails if the audit log cannot be read.
    pub async fn last(
        &self,
        snapshot: &dyn Snapshot,
        before: Option<(u16, u64)>,
        limit: usize,
    ) -> Result<Vec<TrailEntry>, ApiError> {
        let mut entries = BTreeMap::new();
        for record in &self.records {
            for entry in trail::last_of_entity(snapshot, record, before, limit).await? {
                entries.insert((entry.shard, entry.index), entry);
                if entries.len() > limit {
                    entries.pop_first();
                }
            }
        }
        Ok(entries.into_values().collect())
    }

    /// Counts the audit records that are not hidden, up to `max`.
    ///
    /// # Errors
    ///
    /// Fails if the audit log cannot be read.
    pub async fn count(
        &self,
        snapshot: &dyn Snapshot,
        hidden: Option<&HiddenEntries>,
        max: usize,
    ) -> Result<usize, ApiError> {
        if let ([only], None) = (&self.records[..], hidden) {
            return Ok(trail::count_of_entity(snapshot, only, max).await?);
        }
        let mut count = 0;
        let take = |entry: TrailEntry| {
            count += usize::from(hidden.is_none_or(|hidden| !hidden.hides(&entry.record)));
        };
        let is_whole = self.visit(snapshot, (Timestamp::MIN, Timestamp::MAX), max, take).await?;
        Ok(if is_whole { count.min(max) } else { max })
    }
}

/// The entries that are omitted from a trail that is returned to the patient or on the patient's
/// behalf.
pub struct HiddenEntries {
    suspensions: Suspensions,
    /// The types of the resources that are withheld from the caller, or `None` if nothing is
    /// withheld.
    withheld: Option<BTreeSet<String>>,
}

impl HiddenEntries {
    /// Determines the hidden entries from all records that are merged with the patient's.
    ///
    /// # Errors
    ///
    /// Fails if the patient's records or their restrictions cannot be read.
    pub async fn of(
        gateway: &Gateway,
        caller: &Caller,
        patient: &EntityId,
    ) -> Result<Self, ApiError> {
        let snapshot = gateway.runtime.snapshot().await?;
        let all = Trail { records: merged::records(&*snapshot, patient).await? };
        let mut withheld = None;
        for record in &all.records {
            let parts = gateway.withheld(caller, record).await?;
            if !parts.is_empty() {
                let known = gateway.runtime.cached_state::<Patient>(&*snapshot, record).await?;
                let labelled = known.state.marks.keys().filter(|key| parts.hides(key));
                let types: &mut BTreeSet<String> = withheld.get_or_insert_default();
                types.extend(labelled.map(|key| key.resource_type.clone()));
                types.extend(fully_withheld_types(&parts));
            }
        }
        Ok(Self { suspensions: Suspensions::of(gateway, &all).await?, withheld })
    }

    /// Determines the hidden entries if the caller is the patient, and returns `None` otherwise.
    ///
    /// # Errors
    ///
    /// Fails if the patient's records or their restrictions cannot be read.
    pub async fn of_own(
        gateway: &Gateway,
        caller: &Caller,
        patient: &EntityId,
        operation: &str,
    ) -> Result<Option<Self>, ApiError> {
        if !gateway.is_own_record(caller, patient, operation).await? {
            return Ok(None);
        }
        Box::pin(Self::of(gateway, caller, patient)).await.map(Some)
    }

    /// Returns whether an audit record is hidden from the caller.
    pub fn hides(&self, record: &AuditDraft) -> bool {
        self.suspensions.hide(record) || self.reveals_withheld(record)
    }

    /// Returns whether an entry may refer to a withheld resource. An audit record does not identify
    /// individual resources: it names at most their types, and for a message or transaction not
    /// even those. A write that names no type is therefore assumed to refer to one.
    pub fn reveals_withheld(&self, record: &AuditDraft) -> bool {
        let Some(withheld) = &self.withheld else { return false };
        let words = record.operation.split(|one: char| !one.is_ascii_alphanumeric());
        let words = words.map(|word| if word == "dicom" { "ImagingStudy" } else { word });
        let types: Vec<&str> =
            words.filter(|word| resource_types().iter().any(|of| of == word)).collect();
        types.iter().any(|of| withheld.contains(*of))
            || (types.is_empty() && record.action != AuditAction::Read)
    }
}

/// Returns the resource types that are withheld entirely.
fn fully_withheld_types(withheld: &Withheld) -> Vec<String> {
    let key = |of: &&str| ResourceKey { resource_type: (*of).to_owned(), id: String::new() };
    let keys = resource_types().iter().map(key).filter(|key| withheld.hides(key));
    keys.map(|key| key.resource_type).collect()
}
