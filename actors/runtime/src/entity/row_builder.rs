//! Builds the rows that a decision writes, for each key family.

use std::collections::BTreeMap;

use actors_core::{Effect, Entity, Header, IndexEntry, Notice, ResourceBody};
use actors_store::Mutation;
use actors_store::keys::{self, Family};
use bytes::Bytes;
use schema_env::squeezed;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, MessageDigest, ShardId};
use schema_types::time::Timestamp;
use schema_wire::journal::{
    JournalRecord, OutboxRecord, StoredBody, StoredNotice, StoredResource, TimerRecord,
};

use crate::commit::unit::OutboxSend;
use crate::limits::{ROWS_CONTIGUOUS_BYTES_MAX, UNIT_INLINE_BYTES_MAX};
use crate::rows::index::resource_index_key;
use crate::rows::resource_index::{changed_row, recorded_row, search_index_key};
use crate::rows::timers::timer_index_key;
use crate::rows::{blob, calls, entity_ref, load, match_index, ward_load};

/// Collects the rows of one decision.
pub(crate) struct RowBuilder<'a> {
    entity: &'a EntityId,
    shard: ShardId,
    first_sequence: u64,
    rows: Vec<Mutation>,
    /// Content-addressed body chunks that may be written before the commit.
    chunks: Vec<Mutation>,
    outbox: Vec<OutboxSend>,
}

impl<'a> RowBuilder<'a> {
    pub(crate) fn new(entity: &'a EntityId, shard: ShardId, first_sequence: u64) -> Self {
        Self {
            entity,
            shard,
            first_sequence,
            rows: Vec::new(),
            chunks: Vec::new(),
            outbox: Vec::new(),
        }
    }

    pub(crate) fn push(&mut self, row: Mutation) {
        self.rows.push(row);
    }

    pub(crate) fn extend(&mut self, rows: Vec<Mutation>) {
        self.rows.extend(rows);
    }

    fn push_packed(&mut self, key: Bytes, content: &[u8]) {
        let (value, chunks) = blob::pack(self.entity, content);
        self.chunks.extend(chunks);
        self.rows.push(Mutation::set(key, value));
    }

    /// Adds one journal row with the command's events, keyed by the sequence of the first event.
    pub(crate) fn journal<E: Entity>(&mut self, header: &Header, events: &[E::Event]) {
        if events.is_empty() {
            return;
        }
        let record = JournalRecord {
            sequence: self.first_sequence,
            recorded_at: header.now,
            source: header.source.clone(),
            command_id: header.command_id.clone(),
            principal: header.principal.clone(),
            message: header.message,
            event_kind: E::KIND,
            event: load::frame(&events.iter().map(E::encode_event).collect::<Vec<_>>()),
        };
        let key = keys::journal(entity_ref(self.entity), self.first_sequence);
        self.push_packed(key, &schema_wire::journal::encode_record(&record));
    }

    pub(crate) fn archive(&mut self, digest: MessageDigest, raw: &[u8]) {
        self.chunks.extend(blob::chunk_rows(Some(self.entity), digest, raw));
    }

    pub(crate) fn effects(
        &mut self,
        now: Timestamp,
        effects: Vec<Effect>,
        timers: &mut BTreeMap<String, i64>,
    ) {
        let attached = self.rows.len();
        for effect in effects {
            match effect {
                Effect::Send { to, notice } => self.send(now, to, notice),
                Effect::SetTimer { name, due } => self.set_timer(timers, name, due),
                Effect::CancelTimer { name } => self.cancel_timer(timers, &name),
                Effect::PutResource { meta, body } => self.resource(meta, body),
                Effect::PutIndex(entry) => {
                    let value = match &entry {
                        IndexEntry::Observation { id } => {
                            let sequence = self.first_sequence;
                            let row = recorded_row(self.entity, id.as_str(), now, sequence);
                            self.rows.push(row);
                            Bytes::copy_from_slice(&self.first_sequence.to_be_bytes())
                        }
                        IndexEntry::Identifier { .. }
                        | IndexEntry::Resource { .. }
                        | IndexEntry::OpenAlerts
                        | IndexEntry::Calls
                        | IndexEntry::Load { .. }
                        | IndexEntry::Known
                        | IndexEntry::Alike { .. }
                        | IndexEntry::Apart { .. }
                        | IndexEntry::Found(_) => Bytes::new(),
                    };
                    self.rows.push(Mutation::set(index_key(self.entity, &entry), value));
                }
                Effect::ClearIndex(entry) => {
                    let key = index_key(self.entity, &entry);
                    // Do not clear a search index row that this command also writes: a Patient
                    // resource that retains a former name or identifier uses the same row.
                    let is_shared = matches!(entry, IndexEntry::Found(_))
                        && self.rows[..attached]
                            .contains(&Mutation::set(key.clone(), Bytes::new()));
                    if !is_shared {
                        self.rows.push(Mutation::clear(key));
                    }
                }
                Effect::Erase => self.rows.extend(erased_rows(self.entity)),
            }
        }
    }

    fn send(&mut self, now: Timestamp, to: EntityId, notice: Notice) {
        let sequence = send_sequence(self.first_sequence, self.outbox.len());
        let record = schema_wire::journal::encode_outbox(&OutboxRecord {
            sender: self.entity.clone(),
            receiver: to,
            sequence,
            at: now,
            notice: match notice {
                Notice::Patient(notice) => StoredNotice::Patient(notice),
                Notice::Device(notice) => StoredNotice::Device(notice),
                Notice::Facility(notice) => StoredNotice::Facility(notice),
            },
        });
        let key = keys::outbox(entity_ref(self.entity), sequence);
        let record = Bytes::from(record);
        let (value, chunks) = blob::pack(self.entity, &record);
        self.chunks.extend(chunks);
        self.rows.push(Mutation::set(key.clone(), value));
        self.outbox.push(OutboxSend { key, sender: self.entity.clone(), record });
    }

    fn set_timer(&mut self, timers: &mut BTreeMap<String, i64>, name: String, due: Timestamp) {
        self.cancel_timer(timers, &name);
        let shard = self.shard.0;
        let due = due.unix_micros();
        let record = schema_wire::journal::encode_timer(&TimerRecord {
            entity: self.entity.clone(),
            name: name.clone(),
            due: Timestamp::from_unix_micros(due),
        });
        let key = keys::timer(shard, due, entity_ref(self.entity), &name);
        self.rows.push(Mutation::set(key, record));
        let value = due.to_be_bytes().to_vec();
        self.rows.push(Mutation::set(timer_index_key(self.entity, &name), value));
        timers.insert(name, due);
    }

    fn cancel_timer(&mut self, timers: &mut BTreeMap<String, i64>, name: &str) {
        let Some(due) = timers.remove(name) else { return };
        let shard = self.shard.0;
        self.rows.push(Mutation::clear(keys::timer(shard, due, entity_ref(self.entity), name)));
        self.rows.push(Mutation::clear(timer_index_key(self.entity, name)));
    }

    fn resource(&mut self, meta: ResourceMeta, body: ResourceBody) {
        self.rows.push(changed_row(self.entity, &meta));
        let reference = entity_ref(self.entity);
        let key = keys::resource(reference, &meta.key.resource_type, &meta.key.id, meta.version);
        let body = match body {
            ResourceBody::Json(json) => StoredBody::Json(json),
            ResourceBody::Observation(observation) => StoredBody::Observation(observation),
            ResourceBody::Deleted => StoredBody::Deleted,
        };
        let stored = schema_wire::journal::encode_resource(&StoredResource { meta, body });
        self.push_packed(key, &stored);
    }

    /// Returns the rows of the commit, the rows to write before it, and the messages to deliver
    /// after it. Chunks go into the commit itself unless they would make the transaction too large.
    pub(crate) fn finish(mut self) -> (Vec<Mutation>, Vec<Mutation>, Vec<OutboxSend>) {
        let chunk_bytes: usize = self.chunks.iter().map(Mutation::size_bytes).sum();
        let row_bytes: usize = self.rows.iter().map(Mutation::size_bytes).sum();
        let most = squeezed("unit-bytes", UNIT_INLINE_BYTES_MAX, 2_048);
        if chunk_bytes + row_bytes <= most {
            self.rows.append(&mut self.chunks);
            return (self.rows, Vec::new(), self.outbox);
        }
        let mut staged = self.chunks;
        if row_bytes > most {
            self.rows =
                self.rows.into_iter().map(|row| by_digest(self.entity, row, &mut staged)).collect();
        }
        (self.rows, staged, self.outbox)
    }
}

/// Copies keys and values into one contiguous allocation. Other threads read, copy and free them,
/// which is cheaper with fewer allocations and better locality. Large sets of rows are not copied.
pub(crate) fn pack_contiguously(mut rows: Vec<Mutation>) -> Vec<Mutation> {
    let length = rows.iter().map(Mutation::size_bytes).sum();
    if length > ROWS_CONTIGUOUS_BYTES_MAX {
        return rows;
    }
    let mut together = Vec::with_capacity(length);
    for row in &rows {
        if let Mutation::Set { key, value } = row {
            together.extend_from_slice(key);
            together.extend_from_slice(value);
        }
    }
    let (together, mut at) = (Bytes::from(together), 0);
    for row in &mut rows {
        if let Mutation::Set { key, value } = row {
            let (behind_key, end) = (at + key.len(), at + key.len() + value.len());
            (*key, *value) = (together.slice(at..behind_key), together.slice(behind_key..end));
            at = end;
        }
    }
    rows
}

/// Replaces a large inline value with a pointer and moves its content to `staged`.
fn by_digest(of: &EntityId, row: Mutation, staged: &mut Vec<Mutation>) -> Mutation {
    const WORTH_BYTES: usize = 512;
    if let Mutation::Set { key, value } = &row
        && value.len() > WORTH_BYTES
        && blob::is_inline(key, value)
    {
        let (pointer, chunks) = blob::pack_by_digest(of, &value[1..]);
        staged.extend(chunks);
        return Mutation::set(key.clone(), pointer);
    }
    row
}

pub(crate) fn touches_timers(effects: &[Effect]) -> bool {
    effects
        .iter()
        .any(|effect| matches!(effect, Effect::SetTimer { .. } | Effect::CancelTimer { .. }))
}

/// Returns the mutations that destroy an entity's encryption key. The entity's contiguous ranges of
/// store keys are cleared immediately to free space. Its other rows become unreadable and are
/// removed at the next key rotation.
fn erased_rows(entity: &EntityId) -> Vec<Mutation> {
    let entity = entity_ref(entity);
    let families =
        [Family::Journal, Family::Snapshot, Family::CommandDone, Family::Resource, Family::Moment];
    let cleared = families.map(|family| keys::entity_range(family, entity));
    let cleared = cleared.into_iter().map(|range| Mutation::ClearRange { range });
    cleared.chain([Mutation::clear(keys::data_key(entity))]).collect()
}

/// Returns the sequence of an outbox message, built from the journal sequence that produced it and
/// its index within that decision.
fn send_sequence(journal_sequence: u64, place: usize) -> u64 {
    (journal_sequence << 10) | u64::try_from(place).unwrap_or(u64::MAX)
}

/// Returns the key of an index row.
fn index_key(entity: &EntityId, entry: &IndexEntry) -> Bytes {
    let tenant = entity.tenant().as_str();
    let kind = u64::from(entity.kind().number());
    match entry {
        IndexEntry::Identifier { system, value } => keys::index("identifier", tenant)
            .text(value.expose())
            .text(system)
            .unsigned(kind)
            .text(entity.key())
            .finish(),
        IndexEntry::Resource { resource_type, id } => resource_index_key(entity, resource_type, id),
        IndexEntry::Observation { id } => resource_index_key(entity, "Observation", id.as_str()),
        IndexEntry::OpenAlerts => {
            keys::index("open-alerts", tenant).unsigned(kind).text(entity.key()).finish()
        }
        IndexEntry::Calls => calls::row(entity),
        IndexEntry::Load { facility, ward, day, alert, count } => {
            ward_load::pending_row(entity, facility, ward, *day, alert, *count)
        }
        IndexEntry::Known => {
            keys::index("known", tenant).unsigned(kind).text(entity.key()).finish()
        }
        IndexEntry::Alike { key } => match_index::key_row(entity, key),
        IndexEntry::Apart { other } => match_index::non_match_row(entity, other),
        IndexEntry::Found(found) => search_index_key(entity, found),
    }
}
