//! The audit trail of a patient, as every interface reads it: the audit records of her record and
//! of those that were merged into it, each once.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::{Patient, Withheld};
use actors_runtime::trail::{self, Stretch, TrailEntry};
use actors_store::Snapshot;
use schema_r4::definitions::resource_types;
use schema_types::audit::{AuditAction, AuditDraft};
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::disclosures::Suspensions;
use crate::error::ApiError;
use crate::fhir::search::{retired_into, too_many};
use crate::gateway::{Caller, Gateway};
use crate::http::limits::JOINED_RECORDS_MAX;
use crate::merged;

/// The records whose audit records make up a trail.
pub(crate) struct Trail {
    pub(crate) records: Vec<EntityId>,
}

impl Trail {
    /// The trail of a record and of those that were merged into it.
    pub(crate) async fn of(gateway: &Gateway, patient: &EntityId) -> Result<Self, ApiError> {
        let (mut waiting, mut records) = (vec![patient.clone()], Vec::new());
        while let Some(record) = waiting.pop() {
            if records.contains(&record) {
                continue;
            }
            if records.len() >= JOINED_RECORDS_MAX {
                return Err(too_many());
            }
            waiting.extend(retired_into(gateway, &record).await?);
            records.push(record);
        }
        Ok(Self { records })
    }

    /// Calls `take` with each audit record of a period. Stops after about `records_max` and returns
    /// whether it reached the end.
    pub(super) async fn visit(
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
                // A list or a correction can be in the index of several of the records.
                let is_new = match self.records.contains(&entry.record.entity) {
                    true => entry.record.entity == *record,
                    false => self.records.len() == 1 || listed.insert((entry.shard, entry.index)),
                };
                if is_new {
                    take(entry);
                }
            };
            let stretch = Stretch { entity: Some(record), from, to };
            if !trail::visit(snapshot, stretch, left, once).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The last `limit` audit records before a place, in the order of shard and index.
    pub(super) async fn last(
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

    /// The number of audit records that are not hidden; `max` for more.
    pub(super) async fn count(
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

/// The entries that a trail omits when it is given to the patient, or for her.
pub(crate) struct HiddenEntries {
    suspensions: Suspensions,
    /// The types of the resources that are withheld from the caller; `None` if nothing is.
    withheld: Option<BTreeSet<String>>,
}

impl HiddenEntries {
    /// Determines them from all records of the patient's merge.
    pub(crate) async fn of(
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
                let known = gateway.runtime.known_state::<Patient>(&*snapshot, record).await?;
                let labelled = known.state.marks.keys().filter(|key| parts.hides(key));
                let types: &mut BTreeSet<String> = withheld.get_or_insert_default();
                types.extend(labelled.map(|key| key.resource_type.clone()));
                types.extend(whole_types(&parts));
            }
        }
        Ok(Self { suspensions: Suspensions::of(gateway, &all).await?, withheld })
    }

    /// The same, if the caller is the patient.
    pub(super) async fn of_own(
        gateway: &Gateway,
        caller: &Caller,
        (patient, operation): (&EntityId, &str),
    ) -> Result<Option<Self>, ApiError> {
        if !gateway.is_own_record(caller, (patient, operation)).await? {
            return Ok(None);
        }
        Box::pin(Self::of(gateway, caller, patient)).await.map(Some)
    }

    pub(crate) fn hides(&self, record: &AuditDraft) -> bool {
        self.suspensions.hide(record) || self.reveals_withheld(record)
    }

    /// Whether an entry may be about a withheld resource. An audit record names types at most, and
    /// that of a message or transaction names none.
    pub(super) fn reveals_withheld(&self, record: &AuditDraft) -> bool {
        let Some(withheld) = &self.withheld else { return false };
        let words = record.operation.split(|one: char| !one.is_ascii_alphanumeric());
        let words = words.map(|word| if word == "dicom" { "ImagingStudy" } else { word });
        let types: Vec<&str> =
            words.filter(|word| resource_types().iter().any(|of| of == word)).collect();
        types.iter().any(|of| withheld.contains(*of))
            || (types.is_empty() && record.action != AuditAction::Read)
    }
}

/// The types of which every resource is withheld.
fn whole_types(withheld: &Withheld) -> Vec<String> {
    let key = |of: &&str| ResourceKey { resource_type: (*of).to_owned(), id: String::new() };
    let keys = resource_types().iter().map(key).filter(|key| withheld.hides(key));
    keys.map(|key| key.resource_type).collect()
}
