//! The stored state of receivers: their enrolments and the messages they rejected. Events and
//! delivery progress are stored in the same way as for subscriptions.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::{Runtime, SubmitError};
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use node_gateway::receiver::ReceiverFilter;
use node_repository::subscription::rows::{ReceiverRejection, StoredEvent};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use serde::{Deserialize, Serialize};

use super::limits::{ASIDE_MAX, RECEIVERS_MAX};

const ENROLLED: &str = "outbound";
const ASIDE: &str = "outbound-aside";

/// A receiver's enrolment: its event filter and start position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Enrolled {
    /// The unique id of this enrolment.
    pub(crate) name: String,
    /// The events to send.
    pub(crate) wanted: ReceiverFilter,
    /// The index of the first audit record to consider in each shard.
    pub(crate) start: BTreeMap<u16, u64>,
}

/// A message that its receiver rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetAside {
    pub(crate) what: StoredEvent,
    pub(crate) refused: ReceiverRejection,
    /// Whether an operator has released it for resending.
    pub(crate) is_released: bool,
}

/// A rejected message with its sequence number and the entity it concerns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AsideRow {
    pub(crate) number: u64,
    pub(crate) owner: EntityId,
    pub(crate) aside: SetAside,
}

fn corrupt_row() -> SubmitError {
    SubmitError::Damaged { place: "receiver row".to_owned() }
}

fn to_json_bytes(value: &impl Serialize) -> Vec<u8> {
    // Serialisation cannot fail for strings and numbers.
    serde_json::to_vec(value).unwrap_or_default()
}

/// Returns a receiver's id in the subscription namespace. It cannot collide with a resource id.
pub(crate) fn id_of(name: &str) -> String {
    format!("hl7:{name}")
}

fn enrolled_key(tenant: &TenantId, name: &str) -> Bytes {
    keys::index(ENROLLED, tenant.as_str()).text(name).finish()
}

/// Returns all enrolled receivers that have not been removed.
pub(crate) async fn load_enrolments(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, Enrolled>, SubmitError> {
    let prefix = keys::index(ENROLLED, tenant.as_str()).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), 2 * RECEIVERS_MAX);
    let mut found = BTreeMap::new();
    for (key, row) in rows.read(snapshot).await? {
        let name = TupleReader::new(key.get(prefix.len()..).unwrap_or_default()).text();
        let row = serde_json::from_slice(&row).map_err(|_| corrupt_row())?;
        found.insert(name.map_err(|_| corrupt_row())?.to_string(), row);
    }
    Ok(found)
}

/// Writes an enrolment unless it was changed concurrently. Returns whether it was written.
pub(crate) async fn enrol(
    runtime: &Runtime,
    snapshot: &Arc<dyn Snapshot>,
    tenant: &TenantId,
    name: &str,
    enrolled: &Enrolled,
) -> Result<bool, SubmitError> {
    let key = enrolled_key(tenant, name);
    let row = Mutation::set(key.clone(), to_json_bytes(enrolled));
    runtime.write_if_unchanged(Arc::clone(snapshot), &[KeyRange::single(&key)], vec![row]).await
}

/// Returns the mutations that remove a receiver. Its sequence numbers continue if it is enrolled
/// again.
pub(crate) fn removal_mutations(tenant: &TenantId, name: &str) -> Vec<Mutation> {
    let aside = KeyRange::prefix(&aside_of(tenant, name).finish());
    vec![Mutation::clear(enrolled_key(tenant, name)), Mutation::ClearRange { range: aside }]
}

fn aside_of(tenant: &TenantId, name: &str) -> TupleWriter {
    keys::index(ASIDE, tenant.as_str()).text(name)
}

/// Returns the store key of a rejected message. The key ends with the entity that the message
/// concerns, so that the row is erased with that entity's record.
pub(crate) fn aside_key(tenant: &TenantId, name: &str, number: u64, owner: &EntityId) -> Bytes {
    let row = aside_of(tenant, name).unsigned(number);
    row.unsigned(u64::from(owner.kind().number())).text(owner.key()).finish()
}

/// Returns the row that stores a rejected message.
pub(crate) fn set_aside(tenant: &TenantId, name: &str, row: &AsideRow) -> Mutation {
    Mutation::set(aside_key(tenant, name, row.number, &row.owner), to_json_bytes(&row.aside))
}

/// Returns the rejected messages of a receiver, ordered by sequence number.
pub(crate) async fn all_aside(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    name: &str,
) -> Result<Vec<AsideRow>, SubmitError> {
    let prefix = aside_of(tenant, name).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), ASIDE_MAX);
    let mut found = Vec::new();
    for (key, row) in rows.read(snapshot).await? {
        let mut reader = TupleReader::new(key.get(prefix.len()..).unwrap_or_default());
        let number = reader.unsigned().map_err(|_| corrupt_row())?;
        let kind = u8::try_from(reader.unsigned().map_err(|_| corrupt_row())?).ok();
        let kind = kind.and_then(EntityKind::from_number).ok_or_else(corrupt_row)?;
        let owner = reader.text().map_err(|_| corrupt_row())?;
        let owner = EntityId::new(tenant.clone(), kind, &owner);
        let aside = serde_json::from_slice(&row).map_err(|_| corrupt_row())?;
        found.push(AsideRow { number, owner, aside });
    }
    Ok(found)
}
