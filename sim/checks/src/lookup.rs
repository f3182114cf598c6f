//! Index rows for looking up entities and related rows. They duplicate data from other rows, so
//! each can be inconsistent independently.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::keys::{self, EntityOwned, Family};
use actors_store::tuple::TupleReader;
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, ShardId, TenantId};
use schema_types::live::ROW_VERSION;

use crate::stored_rows::RowFault;

/// The contents of the indexes.
#[derive(Debug, Clone, Default)]
pub struct Lookup {
    /// The rows that live queries read.
    pub live: BTreeMap<EntityId, Bytes>,
    /// The entities indexed as having open alerts.
    pub with_open_alerts: BTreeSet<EntityId>,
    /// The due time of each timer, in microseconds since 1970, by entity and name.
    pub timers: BTreeMap<(EntityId, String), i64>,
    /// Audit records, indexed by the entity that they concern.
    pub audit: BTreeSet<(EntityId, ShardId, u64)>,
}

impl Lookup {
    pub(crate) fn decode_audit_row(&mut self, key: &[u8]) -> Result<(), RowFault> {
        let (entity, shard, index) = keys::parse_audit_by_entity(key)?;
        self.audit.insert((to_entity_id(&entity)?, ShardId(shard), index));
        Ok(())
    }

    pub(crate) fn decode_index_row(&mut self, key: &[u8], value: &Bytes) -> Result<(), RowFault> {
        let mut reader = keys::open(Family::Index, key)?;
        let (name, tenant) = (reader.text()?, reader.text()?);
        if name == format!("live{ROW_VERSION}") {
            let (kind, hash) = (read_kind(&mut reader)?, reader.unsigned()?);
            let entity = EntityOwned { hash, tenant, kind: kind.number(), key: reader.text()? };
            self.live.insert(to_entity_id(&entity)?, value.clone());
        } else if name == "open-alerts" {
            self.with_open_alerts.insert(read_entity(&mut reader, &tenant)?);
        } else if name == "timer-of" {
            let entity = read_entity(&mut reader, &tenant)?;
            let due = <[u8; 8]>::try_from(&value[..])
                .map_err(|_| RowFault::Damaged("time of a timer".to_owned()))?;
            self.timers.insert((entity, reader.text()?), i64::from_be_bytes(due));
        }
        Ok(())
    }
}

fn read_kind(reader: &mut TupleReader<'_>) -> Result<EntityKind, RowFault> {
    let number = u8::try_from(reader.unsigned()?).ok();
    let kind = number.and_then(EntityKind::from_number);
    kind.ok_or_else(|| RowFault::Damaged("unknown kind of entity".to_owned()))
}

fn read_entity(reader: &mut TupleReader<'_>, tenant: &str) -> Result<EntityId, RowFault> {
    let kind = read_kind(reader)?;
    Ok(EntityId::new(TenantId::new(tenant), kind, &reader.text()?))
}

/// Converts the entity part of a key to an entity id, verifying its hash.
pub(crate) fn to_entity_id(entity: &EntityOwned) -> Result<EntityId, RowFault> {
    let kind = EntityKind::from_number(entity.kind)
        .ok_or_else(|| RowFault::Damaged("unknown kind of entity".to_owned()))?;
    let id = EntityId::new(TenantId::new(entity.tenant.as_str()), kind, &entity.key);
    if id.hash() == entity.hash && id.key() == entity.key {
        Ok(id)
    } else {
        Err(RowFault::Damaged("the hash in the key does not match the entity".to_owned()))
    }
}
