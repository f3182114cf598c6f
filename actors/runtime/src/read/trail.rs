//! Reads the audit trail (AUD-1, AUD-2): verifies each shard's log against its signed tree heads
//! and external anchors, lists the records of an entity, and builds inclusion proofs. Works on any
//! snapshot, whether live or salvaged from a corrupt directory.

mod accesses;

use std::ops::Range;

use actors_audit::{
    Hash, HeadSet, LeafHashes, LeafRow, Report, SignedTreeHead, Verifier, VerifyRules,
    inclusion_proof,
};
use actors_store::keys::{self, Family};
use actors_store::{KeyRange, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, EntityKind, ShardId};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use schema_wire::patient_set::PatientSet;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::entity_ref;
use crate::rows::pages::Pages;

pub use crate::rows::audit_heads::newest_head;
pub use crate::rows::owners::shards;
pub use accesses::{EntityRecords, count_of_entity, last_of_entity, of_entity, visit_index};

/// The maximum clock skew between nodes and callers, in microseconds.
const CLOCK_DIFFERENCE_MICROS: i64 = 60 * MICROS_PER_SECOND;

fn clock_difference_micros() -> i64 {
    CLOCK_DIFFERENCE_MICROS
}

/// An audit record with its position in the log.
#[derive(Debug, Clone)]
pub struct TrailEntry {
    /// The shard.
    pub shard: u16,
    /// The index in the shard's log.
    pub index: u64,
    /// The record.
    pub record: AuditDraft,
    /// The patients whose data was disclosed, in the tenant of the record's entity. `None` if the
    /// record is about one entity, or was written by an earlier release.
    pub patients: Option<PatientSet>,
}

impl TrailEntry {
    /// Returns whether a patient is among those whose data this audit record lists as disclosed.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if the set cannot be decoded.
    pub fn lists(&self, patient: &EntityId) -> Result<bool, SubmitError> {
        let is_eligible = patient.kind() == EntityKind::Patient
            && patient.tenant() == self.record.entity.tenant();
        let Some(set) = self.patients.as_ref().filter(|_| is_eligible) else { return Ok(false) };
        set.contains(patient.key()).map_err(|_| corruption_error("patients of an audit record"))
    }

    /// Calls `take` with the key of each patient that the record is about: its entity, if that is a
    /// patient, and those listed in `patients`.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if the set cannot be decoded.
    pub fn for_each_patient(&self, mut take: impl FnMut(&str)) -> Result<(), SubmitError> {
        if self.record.entity.kind() == EntityKind::Patient {
            take(self.record.entity.key());
        }
        let Some(set) = &self.patients else { return Ok(()) };
        set.for_each(take).map_err(|_| corruption_error("patients of an audit record"))
    }
}

/// A proof that a record is in the log of its shard.
#[derive(Debug, Clone)]
pub struct TrailProof {
    /// The record.
    pub entry: TrailEntry,
    /// The leaf hash.
    pub leaf_hash: Hash,
    /// Sibling hashes, nearest first (RFC 9162 section 2.1.3.1).
    pub path: Vec<Hash>,
    /// The signed tree head against which the proof verifies.
    pub head: SignedTreeHead,
}

fn corruption_error(what: &str) -> SubmitError {
    SubmitError::Damaged { place: what.to_owned() }
}

/// Returns the store's shard count, if it has been set.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn shard_count(snapshot: &dyn Snapshot) -> Result<Option<u16>, SubmitError> {
    let value = snapshot.get(&keys::meta("shard-count")).await?;
    Ok(value.and_then(|value| <[u8; 2]>::try_from(&value[..]).ok()).map(u16::from_be_bytes))
}

/// Verifies one shard's log: every row, every stored tree head and any external anchors.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read. Problems in the log itself are listed in
/// the report.
pub async fn verify_shard(
    snapshot: &dyn Snapshot,
    shard: u16,
    public_keys: &[[u8; 32]],
    anchors: &[SignedTreeHead],
) -> Result<Report, SubmitError> {
    let mut heads = HeadSet::new(ShardId(shard), public_keys)
        .map_err(|error| corruption_error(&error.to_string()))?;
    let mut pages = Pages::new(keys::shard_range(Family::AuditHead, shard));
    while let Some(items) = pages.next(snapshot).await? {
        for (key, value) in items {
            let size = keys::parse_audit(Family::AuditHead, &key).map_or(0, |(_, size)| size);
            heads.add_stored(size, head_of(&value));
        }
    }
    for anchor in anchors.iter().filter(|anchor| anchor.head.shard == ShardId(shard)) {
        if public_keys.iter().any(|public| anchor.verify(public).is_ok()) {
            heads.add_anchor(anchor.head.size, anchor.head.root);
        }
    }
    let check = |_: u64, record: &[u8]| {
        schema_wire::audit::decode_record(record).map(|_| ()).map_err(|error| error.to_string())
    };
    let mut verifier = Verifier::new(heads, VerifyRules::default(), check);
    let mut pages = Pages::new(keys::shard_range(Family::AuditLeaf, shard));
    while let Some(items) = pages.next(snapshot).await? {
        for (key, value) in items {
            let index = keys::parse_audit(Family::AuditLeaf, &key)
                .map_err(|_| corruption_error("audit leaf key"))?
                .1;
            verifier.push(index, &value);
        }
    }
    Ok(verifier.finish())
}

/// A raw stored row of a shard's log.
#[derive(Debug, Clone, Copy)]
pub enum RawRow<'a> {
    /// A signed tree head, with the tree size from its key.
    Head(u64, &'a [u8]),
    /// A record with its index.
    Leaf(u64, &'a [u8]),
}

/// Calls a function for every row of a shard's log, heads first, without validating the rows.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn raw_rows(
    snapshot: &dyn Snapshot,
    shard: u16,
    mut take: impl FnMut(RawRow<'_>) + Send,
) -> Result<(), SubmitError> {
    let mut pages = Pages::new(keys::shard_range(Family::AuditHead, shard));
    while let Some(items) = pages.next(snapshot).await? {
        for (key, value) in items {
            take(RawRow::Head(parse_log_index(Family::AuditHead, &key)?, head_of(&value)));
        }
    }
    let mut pages = Pages::new(keys::shard_range(Family::AuditLeaf, shard));
    while let Some(items) = pages.next(snapshot).await? {
        for (key, value) in items {
            take(RawRow::Leaf(parse_log_index(Family::AuditLeaf, &key)?, &value));
        }
    }
    Ok(())
}

fn parse_log_index(family: Family, key: &[u8]) -> Result<u64, SubmitError> {
    let (_, place) = keys::parse_audit(family, key).map_err(|_| corruption_error("audit key"))?;
    Ok(place)
}

/// Returns an audit log's encoded signed tree head, without the Merkle frontier that follows it in
/// the row.
fn head_of(row: &[u8]) -> &[u8] {
    let edge_bytes = SignedTreeHead::decode_first(row).map_or(0, |(_, edge)| edge.len());
    &row[..row.len() - edge_bytes]
}

/// Returns the index of an entity's latest audit record in a shard's log.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the index row cannot be decoded.
pub async fn newest_of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    shard: u16,
) -> Result<Option<u64>, SubmitError> {
    let range = entity_index_range(entity, shard, 0..u64::MAX);
    let page = snapshot.range(RangeQuery::backward(range, 1)).await?;
    let place = page.items.first().map(|(key, _)| parse_entity_index_key(key)).transpose()?;
    Ok(place.map(|(_, index)| index))
}

/// Returns the first record that changed an entity, within a range of a shard's log.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a record cannot be decoded.
pub async fn first_change_of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    shard: u16,
    indices: Range<u64>,
) -> Result<Option<TrailEntry>, SubmitError> {
    let range = entity_index_range(entity, shard, indices);
    let mut pages = Pages::new(range);
    while let Some(items) = pages.next(snapshot).await? {
        for (key, _) in items {
            let (shard, index) = parse_entity_index_key(&key)?;
            let entry = record_at(snapshot, shard, index).await?;
            if let Some(entry) = entry.filter(|entry| entry.record.events > 0) {
                return Ok(Some(entry));
            }
        }
    }
    Ok(None)
}

/// Returns whether all of an entity's records are in one shard's log, which means that it never
/// moved to another shard.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if an index row cannot be decoded.
pub async fn is_in_one_shard(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<bool, SubmitError> {
    let range = keys::entity_range(Family::AuditByEntity, entity_ref(entity));
    let ends = [RangeQuery::forward(range.clone(), 1), RangeQuery::backward(range, 1)];
    let [first, last] = ends.map(|query| async {
        let page = snapshot.range(query).await?;
        let place = page.items.first().map(|(key, _)| parse_entity_index_key(key)).transpose()?;
        Ok::<_, SubmitError>(place.map(|(shard, _)| shard))
    });
    let (first, last) = futures::try_join!(first, last)?;
    Ok(first == last)
}

fn entity_index_range(entity: &EntityId, shard: u16, indices: Range<u64>) -> KeyRange {
    let key = |index| keys::audit_by_entity(entity_ref(entity), shard, index);
    KeyRange { begin: key(indices.start), end: key(indices.end) }
}

fn parse_entity_index_key(key: &[u8]) -> Result<(u16, u64), SubmitError> {
    let parsed =
        keys::parse_audit_by_entity(key).map_err(|_| corruption_error("audit index key"))?;
    Ok((parsed.1, parsed.2))
}

/// Returns up to one page of records from a range of a shard's log. The result is empty if the
/// range has none.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a record cannot be decoded.
pub async fn page(
    snapshot: &dyn Snapshot,
    shard: u16,
    indices: Range<u64>,
) -> Result<Vec<TrailEntry>, SubmitError> {
    let range = KeyRange {
        begin: keys::audit_leaf(shard, indices.start),
        end: keys::audit_leaf(shard, indices.end),
    };
    let page = snapshot.range(RangeQuery::forward(range, PAGE_ITEMS_MAX)).await?;
    let entry = |(key, value): &(Bytes, Bytes)| {
        let index = parse_log_index(Family::AuditLeaf, key)?;
        decode_entry(shard, index, value)
    };
    page.items.iter().map(entry).collect()
}

/// A filter on the audit trail: a time range and, optionally, one entity.
#[derive(Debug, Clone, Copy)]
pub struct TrailRange<'a> {
    /// The entity whose records are returned, without their patient sets. `None` selects all
    /// entities.
    pub entity: Option<&'a EntityId>,
    /// The start of the time range, inclusive.
    pub from: Timestamp,
    /// The end of the time range, exclusive.
    pub to: Timestamp,
}

/// Calls a function for each matching record, shard by shard, with one page in memory at a time.
/// Stops after examining `looks_max` records, and returns whether it reached the end.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a record cannot be decoded.
pub async fn visit(
    snapshot: &dyn Snapshot,
    stretch: TrailRange<'_>,
    looks_max: usize,
    mut take: impl FnMut(TrailEntry) + Send,
) -> Result<bool, SubmitError> {
    let TrailRange { entity, from, to } = stretch;
    let mut looks = 0;
    for shard in shards(snapshot).await? {
        let mut next = first_since(snapshot, shard, from).await?;
        loop {
            let found = match entity {
                None => page(snapshot, shard, next..u64::MAX).await?,
                Some(entity) => {
                    let records = EntityRecords::of_shard(entity, shard, next..u64::MAX);
                    records.take(snapshot, PAGE_ITEMS_MAX).await?
                }
            };
            let Some(last) = found.last() else { break };
            (next, looks) = (last.index + 1, looks + found.len());
            let is_over = last.record.at >= to.plus_micros(clock_difference_micros());
            let is_in = |entry: &TrailEntry| from <= entry.record.at && entry.record.at < to;
            found.into_iter().filter(is_in).for_each(&mut take);
            if looks >= looks_max {
                return Ok(false);
            }
            if is_over {
                break;
            }
        }
    }
    Ok(true)
}

/// Returns the first index at which a shard's log may have records from `since` or later. The
/// search allows for up to a minute of clock skew, because records are not strictly ordered by
/// time.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a record cannot be decoded.
pub async fn first_since(
    snapshot: &dyn Snapshot,
    shard: u16,
    since: Timestamp,
) -> Result<u64, SubmitError> {
    let since = since.plus_micros(-clock_difference_micros());
    let (mut low, mut high) = (0, newest_head(snapshot, shard).await?.map_or(0, |it| it.head.size));
    while low < high {
        let middle = low + (high - low) / 2;
        let entry = record_at(snapshot, shard, middle).await?;
        if entry.is_some_and(|entry| entry.record.at < since) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

fn decode_entry(shard: u16, index: u64, row: &[u8]) -> Result<TrailEntry, SubmitError> {
    let row = LeafRow::decode(row).map_err(|error| corruption_error(&error.to_string()))?;
    let (record, patients) = schema_wire::audit::decode_disclosure(&row.record)
        .map_err(|error| corruption_error(&error.to_string()))?;
    Ok(TrailEntry { shard, index, record, patients })
}

/// Returns the record at an index.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the row or the record cannot be decoded.
pub async fn record_at(
    snapshot: &dyn Snapshot,
    shard: u16,
    index: u64,
) -> Result<Option<TrailEntry>, SubmitError> {
    let Some(value) = snapshot.get(&keys::audit_leaf(shard, index)).await? else {
        return Ok(None);
    };
    decode_entry(shard, index, &value).map(Some)
}

/// Builds an inclusion proof for the record at an index, against the latest signed tree head.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the log has gaps.
pub async fn prove(
    snapshot: &dyn Snapshot,
    shard: u16,
    index: u64,
) -> Result<Option<TrailProof>, SubmitError> {
    let Some(entry) = record_at(snapshot, shard, index).await? else { return Ok(None) };
    let Some(head) = newest_head(snapshot, shard).await? else { return Ok(None) };
    if index >= head.head.size {
        return Ok(None);
    }
    let mut hashes = Vec::new();
    let mut pages = Pages::new(keys::shard_range(Family::AuditLeaf, shard));
    while let Some(items) = pages.next(snapshot).await? {
        for (_, value) in items {
            let row =
                LeafRow::decode(&value).map_err(|error| corruption_error(&error.to_string()))?;
            hashes.push(row.leaf_hash);
        }
    }
    let leaves = Leaves(hashes);
    let path = inclusion_proof(&leaves, index, head.head.size)
        .map_err(|error| corruption_error(&error.to_string()))?;
    let leaf_hash =
        leaves.leaf_hash(index).ok_or_else(|| corruption_error("missing audit leaf"))?;
    Ok(Some(TrailProof { entry, leaf_hash, path, head }))
}

struct Leaves(Vec<Hash>);

impl LeafHashes for Leaves {
    fn leaf_hash(&self, index: u64) -> Option<Hash> {
        self.0.get(usize::try_from(index).ok()?).copied()
    }

    fn size(&self) -> u64 {
        u64::try_from(self.0.len()).unwrap_or(u64::MAX)
    }
}
