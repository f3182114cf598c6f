//! The stored state of subscriptions, in addition to their resources: registrations, the audit log
//! cursor, the numbered events and each subscriber's progress. One node numbers events and one
//! delivers them. Each write succeeds only if the rows it read are unchanged.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::Authority;
use actors_runtime::{Runtime, SubmitError};
use actors_store::keys::{self, Family};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, PrincipalId, TenantId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::limits::SUBSCRIPTIONS_MAX;

const REGISTERED: &str = "subscription";
const COUNT: &str = "subscription-count";
const SENT: &str = "subscription-sent";
const EVENT: &str = "subscription-event";
const TAIL: &str = "subscription-tail";
/// The number of rows per read.
const PAGE: usize = 1_000;

/// The subscriber and the authority under which notifications are sent. Written in the same commit
/// as the resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// A unique id for this write of the subscription.
    pub name: String,
    /// The subscriber.
    pub principal: PrincipalId,
    /// The purpose of use of the notifications.
    pub purpose: String,
    /// The subscriber's authority at the time of subscribing.
    pub authority: Authority,
    /// The authorization of the app that subscribed. The subscription ends when this authorization
    /// does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorization: Option<String>,
    /// This server's base URL as used by the subscriber.
    pub base_url: String,
    /// Whether delivery is enabled. False once the subscription is switched off.
    pub is_wanted: bool,
    /// When the registration was written.
    pub at: i64,
    /// The index of the first audit record to consider in each shard.
    pub start: BTreeMap<u16, u64>,
}

/// The cursor into the audit logs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tail {
    /// The index of the next record in each shard.
    pub next: BTreeMap<u16, u64>,
    /// For each shard, the number of changes in the record at `next` that were already processed.
    pub seen: BTreeMap<u16, usize>,
}

/// The delivery status, with the codes of `Subscription.status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The subscription is not yet active.
    #[default]
    Requested,
    /// Notifications are being delivered.
    Active,
    /// Delivery has failed.
    Error,
    /// Delivery is turned off.
    Off,
}

impl Status {
    /// Returns the `Subscription.status` code.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Active => "active",
            Self::Error => "error",
            Self::Off => "off",
        }
    }
}

/// A subscriber's delivery progress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The [`Registration::name`] of the write that this progress belongs to.
    pub of: String,
    /// The delivery status.
    pub status: Status,
    /// The reason for the error status.
    pub error: String,
    /// The number of the last delivered event.
    pub sent: u64,
    /// The number of failed attempts to deliver the next event.
    pub failures: u32,
    /// The time of the next retry, in microseconds.
    pub again_at: i64,
    /// The time of the last successful delivery, in microseconds.
    pub told_at: i64,
    /// Whether the Subscription resource reflects this status.
    pub is_told: bool,
    /// The latest rejection by an HL7 v2 receiver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<ReceiverRejection>,
    /// The number of messages for an HL7 v2 receiver that were lost to queue overflow.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub lost: u64,
    /// The number of messages for an HL7 v2 receiver that policies or consents withheld.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub withheld: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The rejection of an HL7 v2 message by its receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiverRejection {
    /// The number of the event.
    pub number: u64,
    /// The number of times the message was rejected.
    pub times: u32,
    /// The time of the latest rejection, in microseconds.
    pub at: i64,
    /// `AE` or `AR`.
    pub code: String,
    /// The error codes and positions, without free text.
    pub reason: String,
}

/// An event as stored in its row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEvent {
    /// The type of the changed resource.
    #[serde(rename = "type")]
    pub resource_type: String,
    /// The id of the changed resource.
    pub id: String,
    /// The resource version. 0 means the latest.
    pub version: u64,
    /// `POST`, `PUT` or `DELETE`.
    pub method: String,
    /// The alert id, if the event is an alert.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub alert: String,
    /// The time of the change, in Unix microseconds.
    pub at: i64,
    /// The message to send, if the event is for an HL7 v2 receiver.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outgoing: Option<Outgoing>,
}

/// An event with its number. Only the number remains if the patient was erased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The event's number within the subscription.
    pub number: u64,
    /// The owning entity and the event, or `None` if the event is no longer stored.
    pub what: Option<(EntityId, StoredEvent)>,
}

fn corrupt_row() -> SubmitError {
    SubmitError::Damaged { place: "subscription row".to_owned() }
}

fn to_json_bytes(value: &impl Serialize) -> Vec<u8> {
    // Serialisation cannot fail for strings and numbers.
    serde_json::to_vec(value).unwrap_or_default()
}

fn read<T: DeserializeOwned>(row: &[u8]) -> Result<T, SubmitError> {
    serde_json::from_slice(row).map_err(|_| corrupt_row())
}

fn key(name: &str, tenant: &TenantId, id: &str) -> Bytes {
    keys::index(name, tenant.as_str()).text(id).finish()
}

fn tail_key(tenant: &TenantId) -> Bytes {
    keys::index(TAIL, tenant.as_str()).unsigned(0).finish()
}

async fn read_row<T: DeserializeOwned>(
    snapshot: &dyn Snapshot,
    key: Bytes,
) -> Result<Option<T>, SubmitError> {
    snapshot.get(&key).await?.map(|row| read(&row)).transpose()
}

/// Reads all rows of one kind, keyed by subscription id.
async fn all<T: DeserializeOwned>(
    snapshot: &dyn Snapshot,
    name: &str,
    tenant: &TenantId,
) -> Result<BTreeMap<String, T>, SubmitError> {
    let prefix = keys::index(name, tenant.as_str()).finish();
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE));
    let mut found = BTreeMap::new();
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, row) in &page.items {
            let id = TupleReader::new(key.get(prefix.len()..).unwrap_or_default()).text();
            found.insert(id.map_err(|_| corrupt_row())?.to_string(), read(row)?);
        }
        query = asked.after(&page);
    }
    Ok(found)
}

/// Returns the tenants that have subscriptions.
///
/// # Errors
///
/// Fails if the rows cannot be read or one is corrupt.
pub async fn tenants(snapshot: &dyn Snapshot) -> Result<Vec<TenantId>, SubmitError> {
    let mut range = keys::index_range(REGISTERED);
    let mut tenants = Vec::new();
    while let Some((key, _)) =
        snapshot.range(RangeQuery::forward(range.clone(), 1)).await?.items.first()
    {
        let mut reader = keys::open(Family::Index, key).map_err(|_| corrupt_row())?;
        reader.text().map_err(|_| corrupt_row())?;
        let tenant = TenantId::new(reader.text().map_err(|_| corrupt_row())?);
        range.begin = KeyRange::prefix(&keys::index(REGISTERED, tenant.as_str()).finish()).end;
        tenants.push(tenant);
    }
    Ok(tenants)
}

/// Returns all registrations of a tenant.
///
/// # Errors
///
/// Fails if the rows cannot be read or one is corrupt.
pub async fn registrations(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, Registration>, SubmitError> {
    all(snapshot, REGISTERED, tenant).await
}

/// Returns the registration of one subscription.
///
/// # Errors
///
/// Fails if the row cannot be read or is corrupt.
pub async fn registration(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<Option<Registration>, SubmitError> {
    read_row(snapshot, key(REGISTERED, tenant, id)).await
}

/// Returns whether the tenant has reached the subscription limit.
pub(crate) async fn is_full(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<bool, SubmitError> {
    let prefix = keys::index(REGISTERED, tenant.as_str()).finish();
    let query = RangeQuery::forward(KeyRange::prefix(&prefix), SUBSCRIPTIONS_MAX);
    Ok(query.read(snapshot).await?.len() >= SUBSCRIPTIONS_MAX)
}

/// Returns the row that stores a registration.
pub(crate) fn registration_row(
    tenant: &TenantId,
    id: &str,
    registration: &Registration,
) -> Mutation {
    Mutation::set(key(REGISTERED, tenant, id), to_json_bytes(registration))
}

/// Returns the mutations that remove a deleted subscription's rows.
pub(crate) fn deletion_mutations(tenant: &TenantId, id: &str) -> Vec<Mutation> {
    let rows = [REGISTERED, COUNT, SENT].map(|name| Mutation::clear(key(name, tenant, id)));
    let events = KeyRange::prefix(&key(EVENT, tenant, id));
    rows.into_iter().chain([Mutation::ClearRange { range: events }]).collect()
}

/// Returns a tenant's audit log cursor.
///
/// # Errors
///
/// Fails if the row cannot be read or is corrupt.
pub async fn tail(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<Option<Tail>, SubmitError> {
    read_row(snapshot, tail_key(tenant)).await
}

/// Returns the total number of events of each subscription.
///
/// # Errors
///
/// Fails if the rows cannot be read or one is corrupt.
pub async fn counts(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, u64>, SubmitError> {
    all(snapshot, COUNT, tenant).await
}

/// Returns the total number of events of one subscription.
///
/// # Errors
///
/// Fails if the row cannot be read or is corrupt.
pub async fn count(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<u64, SubmitError> {
    Ok(read_row(snapshot, key(COUNT, tenant, id)).await?.unwrap_or_default())
}

/// Returns the progress of every subscriber.
///
/// # Errors
///
/// Fails if the rows cannot be read or one is corrupt.
pub async fn progresses(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, Progress>, SubmitError> {
    all(snapshot, SENT, tenant).await
}

/// Returns the progress of one subscriber.
///
/// # Errors
///
/// Fails if the row cannot be read or is corrupt.
pub async fn progress(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<Progress, SubmitError> {
    Ok(read_row(snapshot, key(SENT, tenant, id)).await?.unwrap_or_default())
}

/// Returns the events in an inclusive range of numbers. Events that are no longer stored have no
/// content.
///
/// # Errors
///
/// Fails if the rows cannot be read or one is corrupt.
pub async fn events(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
    first: u64,
    last: u64,
) -> Result<Vec<Event>, SubmitError> {
    let of = || keys::index(EVENT, tenant.as_str()).text(id);
    let begin = of().unsigned(first).finish();
    let end = KeyRange::prefix(&of().unsigned(last).finish()).end;
    let prefix = of().finish().len();
    let mut found = BTreeMap::new();
    let mut query = Some(RangeQuery::forward(KeyRange { begin, end }, PAGE));
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, row) in &page.items {
            let mut reader = TupleReader::new(key.get(prefix..).unwrap_or_default());
            let number = reader.unsigned().map_err(|_| corrupt_row())?;
            let kind = u8::try_from(reader.unsigned().map_err(|_| corrupt_row())?).ok();
            let kind = kind.and_then(EntityKind::from_number).ok_or_else(corrupt_row)?;
            let owner = reader.text().map_err(|_| corrupt_row())?;
            let owner = EntityId::new(tenant.clone(), kind, &owner);
            found.insert(number, (owner, read(row)?));
        }
        query = asked.after(&page);
    }
    // The rows of erased patients are gone, but their event numbers remain.
    Ok((first..=last).map(|number| Event { number, what: found.remove(&number) }).collect())
}

/// Returns the mutations that append events to a subscription with `count` earlier events,
/// retaining only the latest `kept_max`.
pub fn append_events(
    tenant: &TenantId,
    id: &str,
    mut count: u64,
    kept_max: u64,
    happened: &[(EntityId, StoredEvent)],
) -> Vec<Mutation> {
    let of = || keys::index(EVENT, tenant.as_str()).text(id);
    let mut rows = Vec::with_capacity(happened.len() + 2);
    for (owner, what) in happened {
        count += 1;
        // The key ends with the entity that owns the changed resource, so that the row is erased
        // with that entity's record.
        let row = of().unsigned(count).unsigned(u64::from(owner.kind().number()));
        rows.push(Mutation::set(row.text(owner.key()).finish(), to_json_bytes(what)));
    }
    rows.push(Mutation::set(key(COUNT, tenant, id), to_json_bytes(&count)));
    if let Some(old) = count.checked_sub(kept_max) {
        let begin = of().unsigned(0).finish();
        let end = KeyRange::prefix(&of().unsigned(old).finish()).end;
        rows.push(Mutation::ClearRange { range: KeyRange { begin, end } });
    }
    rows
}

/// Commits the audit log cursor together with the events found, unless the cursor or the
/// subscriptions changed concurrently. Returns whether it was committed.
///
/// # Errors
///
/// Fails if the commit fails for a reason other than a concurrent change.
pub async fn commit_cursor(
    runtime: &Runtime,
    snapshot: &Arc<dyn Snapshot>,
    tenant: &TenantId,
    tail: &Tail,
    mut rows: Vec<Mutation>,
) -> Result<bool, SubmitError> {
    let registered = KeyRange::prefix(&keys::index(REGISTERED, tenant.as_str()).finish());
    let read = [KeyRange::single(&tail_key(tenant)), registered];
    rows.push(Mutation::set(tail_key(tenant), to_json_bytes(tail)));
    runtime.write_if_unchanged(Arc::clone(snapshot), &read, rows).await
}

/// Commits a subscriber's progress, unless it was changed concurrently. Returns whether it was
/// committed.
///
/// # Errors
///
/// Fails if the commit fails for a reason other than a concurrent change.
pub async fn commit_progress(
    runtime: &Runtime,
    snapshot: &Arc<dyn Snapshot>,
    tenant: &TenantId,
    id: &str,
    progress: &Progress,
) -> Result<bool, SubmitError> {
    commit_progress_with(runtime, snapshot, tenant, id, progress, &[], Vec::new()).await
}

/// Commits a subscriber's progress together with other rows, unless the progress or a range in
/// `read` was changed concurrently.
///
/// # Errors
///
/// Fails if the commit fails for a reason other than a concurrent change.
pub async fn commit_progress_with(
    runtime: &Runtime,
    snapshot: &Arc<dyn Snapshot>,
    tenant: &TenantId,
    id: &str,
    progress: &Progress,
    read: &[KeyRange],
    mut rows: Vec<Mutation>,
) -> Result<bool, SubmitError> {
    let (row, registered) = (key(SENT, tenant, id), key(REGISTERED, tenant, id));
    let own = [KeyRange::single(&row), KeyRange::single(&registered)];
    let read: Vec<KeyRange> = own.into_iter().chain(read.iter().cloned()).collect();
    rows.push(Mutation::set(row, to_json_bytes(progress)));
    runtime.write_if_unchanged(Arc::clone(snapshot), &read, rows).await
}

/// Returns the mutations that discard all pending events of a subscriber with `count` events.
pub fn discard_pending_events(tenant: &TenantId, id: &str, count: u64) -> [Mutation; 2] {
    let progress = Progress { sent: count, ..Progress::default() };
    let events = KeyRange::prefix(&key(EVENT, tenant, id));
    [
        Mutation::set(key(SENT, tenant, id), to_json_bytes(&progress)),
        Mutation::ClearRange { range: events },
    ]
}

/// The kind of an outbound message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MessageKind {
    /// A received ADT message to relay.
    Relay,
    /// Results of a command.
    Results,
    /// Scores and alerts of a command.
    Scores,
}

/// A queued message, identified by the audit record from which it is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    /// The kind of message.
    pub kind: MessageKind,
    /// The shard whose audit log contains the record.
    pub shard: u16,
    /// The index of the record in the audit log.
    pub index: u64,
}
