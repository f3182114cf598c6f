//! Builds store rows in the product's layout.

use actors_core::{Effect, Entity, IndexEntry};
use actors_patient::Patient;
use actors_store::{Mutation, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, PrincipalId};
use schema_types::live::ROW_VERSION;
use schema_wire::journal::{
    DedupeOutcome, DedupeRecord, JournalRecord, SnapshotRecord, encode_dedupe, encode_record,
    encode_snapshot,
};

use super::{FoldedEntity, TestCommand};

fn pack_inline(content: Vec<u8>) -> Vec<u8> {
    let mut value = vec![0];
    value.extend(content);
    value
}

pub(super) fn journal_row<E: Entity>(
    entity: &EntityId,
    sequence: u64,
    named: &TestCommand,
    events: &[E::Event],
) -> Mutation {
    let mut framed = Vec::new();
    for event in events {
        let event = E::encode_event(event);
        framed.extend_from_slice(&u32::try_from(event.len()).unwrap().to_be_bytes());
        framed.extend(event);
    }
    let record = JournalRecord {
        sequence,
        recorded_at: named.now,
        source: named.source.clone(),
        command_id: named.command_id.clone(),
        principal: PrincipalId::new("nurse"),
        message: None,
        event_kind: E::KIND,
        event: framed,
    };
    Mutation::set(keys::journal(entity_ref(entity), sequence), pack_inline(encode_record(&record)))
}

pub(super) fn done_row(entity: &EntityId, named: &TestCommand) -> Mutation {
    let id = named.command_id.as_str().as_bytes();
    let key = keys::command_done(entity_ref(entity), named.source.as_str(), id);
    let record = DedupeRecord {
        content: MessageDigest::of(id),
        outcome: DedupeOutcome::Accepted,
        reply: Vec::new(),
        at: named.now,
        sequence: 0,
    };
    Mutation::set(key, encode_dedupe(&record))
}

pub(super) fn snapshot_row(entity: &EntityId, kept: &FoldedEntity<Patient>) -> Mutation {
    let state = Patient::encode_state(&kept.state);
    let record = SnapshotRecord {
        sequence: kept.sequence,
        state_hash: MessageDigest::of(&state).0,
        kind: EntityKind::Patient,
        state,
        outbox_next: 0,
    };
    Mutation::set(keys::snapshot(entity_ref(entity)), pack_inline(encode_snapshot(&record)))
}

/// Returns the live query row and open-alerts index mutations for a state.
pub(super) fn index_rows<E: Entity>(
    entity: &EntityId,
    state: &E::State,
    effects: &[Effect],
) -> Vec<Mutation> {
    let (tenant, kind) = (entity.tenant().as_str(), u64::from(entity.kind().number()));
    let mut rows = Vec::new();
    if let Some(row) = E::live_row(entity, state) {
        let name = format!("live{ROW_VERSION}");
        let key = keys::index(&name, tenant).unsigned(kind).unsigned(entity.hash());
        rows.push(Mutation::set(key.text(entity.key()).finish(), row));
    }
    let alerts = keys::index("open-alerts", tenant).unsigned(kind).text(entity.key()).finish();
    for effect in effects {
        if *effect == Effect::PutIndex(IndexEntry::OpenAlerts) {
            rows.push(Mutation::set(alerts.clone(), Vec::new()));
        } else if *effect == Effect::ClearIndex(IndexEntry::OpenAlerts) {
            rows.push(Mutation::clear(alerts.clone()));
        }
    }
    rows
}

/// Returns the key of the index row that stores when an entity's timer is due.
pub(super) fn timer_index_key(entity: &EntityId, name: &str) -> Bytes {
    let kind = u64::from(entity.kind().number());
    let index = keys::index("timer-of", entity.tenant().as_str()).unsigned(kind);
    index.text(entity.key()).text(name).finish()
}

pub(super) fn entity_ref(entity: &EntityId) -> keys::EntityRef<'_> {
    keys::EntityRef {
        hash: entity.hash(),
        tenant: entity.tenant().as_str(),
        kind: entity.kind().number(),
        key: entity.key(),
    }
}
