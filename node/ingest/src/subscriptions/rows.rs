//! What is stored for subscriptions beside the resources: who wants what since when, how far the
//! audit logs were read, the events by number, and how far each subscriber got. One node numbers
//! events and one delivers them; each writes only over what it read.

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
use crate::outbound::Outgoing;

const REGISTERED: &str = "subscription";
const COUNT: &str = "subscription-count";
const SENT: &str = "subscription-sent";
const EVENT: &str = "subscription-event";
const TAIL: &str = "subscription-tail";
/// Rows of one read.
const PAGE: usize = 1_000;

/// Who wants to hear, and on whose authority. Written in the commit of the resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Registration {
    /// Tells this write of the subscription from others.
    pub(crate) name: String,
    pub(crate) principal: PrincipalId,
    pub(crate) purpose: String,
    pub(crate) authority: Authority,
    /// The authorization of the app that subscribed, with which the subscription ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) authorization: Option<String>,
    /// The address of this server as the subscriber knows it.
    pub(crate) base_url: String,
    /// Whether service is wanted; not once it was switched off.
    pub(crate) is_wanted: bool,
    /// When it was written.
    pub(crate) at: i64,
    /// The first audit record that counts, by shard.
    pub(crate) start: BTreeMap<u16, u64>,
}

/// How far the audit logs were read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tail {
    /// The next record, by shard.
    pub(crate) next: BTreeMap<u16, u64>,
    /// Changes of that record that were seen before.
    pub(crate) seen: BTreeMap<u16, usize>,
}

/// The state of the service, in the words of `Subscription.status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    #[default]
    Requested,
    Active,
    Error,
    Off,
}

impl Status {
    pub(crate) const fn code(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Active => "active",
            Self::Error => "error",
            Self::Off => "off",
        }
    }
}

/// How far a subscriber got.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// [`Registration::name`] of the write that this is about.
    pub(crate) of: String,
    pub(crate) status: Status,
    /// Why it is in error.
    pub(crate) error: String,
    /// The last event that arrived.
    pub(crate) sent: u64,
    /// How often the next one failed to.
    pub(crate) failures: u32,
    /// When it is tried again, microseconds.
    pub(crate) again_at: i64,
    /// When something arrived last, microseconds.
    pub(crate) told_at: i64,
    /// Whether the resource says the same.
    pub(crate) is_told: bool,
    /// What a receiver of HL7 v2 refused last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refused: Option<Refused>,
    /// Messages for such a receiver that were lost since too many waited.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) lost: u64,
    /// Messages for it that policies or a patient kept back.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) withheld: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A message of HL7 v2 that its receiver did not take.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Refused {
    /// The number of the event.
    pub(crate) number: u64,
    /// How often it was refused.
    pub(crate) times: u32,
    /// When it was last, microseconds.
    pub(crate) at: i64,
    /// `AE` or `AR`.
    pub(crate) code: String,
    /// Codes and places, no text.
    pub(crate) reason: String,
}

/// What happened, as it lies in the row of an event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Happened {
    #[serde(rename = "type")]
    pub(crate) resource_type: String,
    pub(crate) id: String,
    /// 0: whichever is the newest.
    pub(crate) version: u64,
    /// `POST`, `PUT` or `DELETE`.
    pub(crate) method: String,
    /// The alert, for those.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) alert: String,
    pub(crate) at: i64,
    /// The message of HL7 v2 that there is to send, for receivers of those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outgoing: Option<Outgoing>,
}

/// An event with its number; of an erased patient only the number is left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) number: u64,
    pub(crate) what: Option<(EntityId, Happened)>,
}

fn damaged() -> SubmitError {
    SubmitError::Damaged { place: "row of a subscription".to_owned() }
}

fn written(value: &impl Serialize) -> Vec<u8> {
    // Texts and numbers: they always have a form.
    serde_json::to_vec(value).unwrap_or_default()
}

fn read<T: DeserializeOwned>(row: &[u8]) -> Result<T, SubmitError> {
    serde_json::from_slice(row).map_err(|_| damaged())
}

fn key(name: &str, tenant: &TenantId, id: &str) -> Bytes {
    keys::index(name, tenant.as_str()).text(id).finish()
}

fn tail_key(tenant: &TenantId) -> Bytes {
    keys::index(TAIL, tenant.as_str()).unsigned(0).finish()
}

async fn one<T: DeserializeOwned>(
    snapshot: &dyn Snapshot,
    key: Bytes,
) -> Result<Option<T>, SubmitError> {
    snapshot.get(&key).await?.map(|row| read(&row)).transpose()
}

/// The rows of a kind, by the subscription's id.
async fn all<T: DeserializeOwned>(
    snapshot: &dyn Snapshot,
    (name, tenant): (&str, &TenantId),
) -> Result<BTreeMap<String, T>, SubmitError> {
    let prefix = keys::index(name, tenant.as_str()).finish();
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE));
    let mut found = BTreeMap::new();
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, row) in &page.items {
            let id = TupleReader::new(key.get(prefix.len()..).unwrap_or_default()).text();
            found.insert(id.map_err(|_| damaged())?.to_string(), read(row)?);
        }
        query = asked.after(&page);
    }
    Ok(found)
}

/// The organisations that have subscriptions.
pub(crate) async fn tenants(snapshot: &dyn Snapshot) -> Result<Vec<TenantId>, SubmitError> {
    let mut range = keys::index_range(REGISTERED);
    let mut tenants = Vec::new();
    while let Some((key, _)) =
        snapshot.range(RangeQuery::forward(range.clone(), 1)).await?.items.first()
    {
        let mut reader = keys::open(Family::Index, key).map_err(|_| damaged())?;
        reader.text().map_err(|_| damaged())?;
        let tenant = TenantId::new(reader.text().map_err(|_| damaged())?);
        range.begin = KeyRange::prefix(&keys::index(REGISTERED, tenant.as_str()).finish()).end;
        tenants.push(tenant);
    }
    Ok(tenants)
}

/// All registrations of an organisation.
pub(crate) async fn registrations(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, Registration>, SubmitError> {
    all(snapshot, (REGISTERED, tenant)).await
}

/// One of them.
pub(crate) async fn registration(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<Option<Registration>, SubmitError> {
    one(snapshot, key(REGISTERED, tenant, id)).await
}

/// Whether there is no room for another subscription.
pub(crate) async fn is_full(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<bool, SubmitError> {
    let prefix = keys::index(REGISTERED, tenant.as_str()).finish();
    let query = RangeQuery::forward(KeyRange::prefix(&prefix), SUBSCRIPTIONS_MAX);
    Ok(query.read(snapshot).await?.len() >= SUBSCRIPTIONS_MAX)
}

/// The row of a registration.
pub(crate) fn registered(tenant: &TenantId, id: &str, registration: &Registration) -> Mutation {
    Mutation::set(key(REGISTERED, tenant, id), written(registration))
}

/// What goes with a subscription that is deleted.
pub(crate) fn removed(tenant: &TenantId, id: &str) -> Vec<Mutation> {
    let rows = [REGISTERED, COUNT, SENT].map(|name| Mutation::clear(key(name, tenant, id)));
    let events = KeyRange::prefix(&key(EVENT, tenant, id));
    rows.into_iter().chain([Mutation::ClearRange { range: events }]).collect()
}

/// How far the logs were read for an organisation.
pub(crate) async fn tail(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<Option<Tail>, SubmitError> {
    one(snapshot, tail_key(tenant)).await
}

/// How many events each subscription had.
pub(crate) async fn counts(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, u64>, SubmitError> {
    all(snapshot, (COUNT, tenant)).await
}

/// How many events one had.
pub(crate) async fn count(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<u64, SubmitError> {
    Ok(one(snapshot, key(COUNT, tenant, id)).await?.unwrap_or_default())
}

/// How far the subscribers got.
pub(crate) async fn progresses(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<BTreeMap<String, Progress>, SubmitError> {
    all(snapshot, (SENT, tenant)).await
}

/// How far one got.
pub(crate) async fn progress(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<Progress, SubmitError> {
    Ok(one(snapshot, key(SENT, tenant, id)).await?.unwrap_or_default())
}

/// Events with these numbers, both included; none that are gone.
pub(crate) async fn events(
    snapshot: &dyn Snapshot,
    (tenant, id): (&TenantId, &str),
    (first, last): (u64, u64),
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
            let number = reader.unsigned().map_err(|_| damaged())?;
            let kind = u8::try_from(reader.unsigned().map_err(|_| damaged())?).ok();
            let kind = kind.and_then(EntityKind::from_number).ok_or_else(damaged)?;
            let owner = reader.text().map_err(|_| damaged())?;
            let owner = EntityId::new(tenant.clone(), kind, &owner);
            found.insert(number, (owner, read(row)?));
        }
        query = asked.after(&page);
    }
    // The rows of erased patients are gone; their numbers are not.
    Ok((first..=last).map(|number| Event { number, what: found.remove(&number) }).collect())
}

/// The rows of further events of a subscription that had `count` before, of which it keeps
/// `kept_max`.
pub(crate) fn counted(
    (tenant, id): (&TenantId, &str),
    (mut count, kept_max): (u64, u64),
    happened: &[(EntityId, Happened)],
) -> Vec<Mutation> {
    let of = || keys::index(EVENT, tenant.as_str()).text(id);
    let mut rows = Vec::with_capacity(happened.len() + 2);
    for (owner, what) in happened {
        count += 1;
        // So that it is erased with its owner.
        let row = of().unsigned(count).unsigned(u64::from(owner.kind().number()));
        rows.push(Mutation::set(row.text(owner.key()).finish(), written(what)));
    }
    rows.push(Mutation::set(key(COUNT, tenant, id), written(&count)));
    if let Some(old) = count.checked_sub(kept_max) {
        let begin = of().unsigned(0).finish();
        let end = KeyRange::prefix(&of().unsigned(old).finish()).end;
        rows.push(Mutation::ClearRange { range: KeyRange { begin, end } });
    }
    rows
}

/// Notes how far the logs were read, with what was found there, unless somebody else did, or
/// subscriptions changed meanwhile. Whether it was done.
pub(crate) async fn note_tail(
    (runtime, snapshot): (&Runtime, &Arc<dyn Snapshot>),
    tenant: &TenantId,
    tail: &Tail,
    mut rows: Vec<Mutation>,
) -> Result<bool, SubmitError> {
    let registered = KeyRange::prefix(&keys::index(REGISTERED, tenant.as_str()).finish());
    let read = [KeyRange::single(&tail_key(tenant)), registered];
    rows.push(Mutation::set(tail_key(tenant), written(tail)));
    runtime.write_over(Arc::clone(snapshot), &read, rows).await
}

/// Notes how far a subscriber got, unless somebody else did. Whether it was done.
pub(crate) async fn note_progress(
    (runtime, snapshot): (&Runtime, &Arc<dyn Snapshot>),
    place: (&TenantId, &str),
    progress: &Progress,
) -> Result<bool, SubmitError> {
    note_progress_with((runtime, snapshot), place, progress, (&[], Vec::new())).await
}

/// The same together with other rows, unless somebody wrote what is `read`.
pub(crate) async fn note_progress_with(
    (runtime, snapshot): (&Runtime, &Arc<dyn Snapshot>),
    (tenant, id): (&TenantId, &str),
    progress: &Progress,
    (read, mut rows): (&[KeyRange], Vec<Mutation>),
) -> Result<bool, SubmitError> {
    let (row, registered) = (key(SENT, tenant, id), key(REGISTERED, tenant, id));
    let own = [KeyRange::single(&row), KeyRange::single(&registered)];
    let read: Vec<KeyRange> = own.into_iter().chain(read.iter().cloned()).collect();
    rows.push(Mutation::set(row, written(progress)));
    runtime.write_over(Arc::clone(snapshot), &read, rows).await
}

/// The rows by which nothing waits any more of somebody who had `count` events.
pub(crate) fn passed_over((tenant, id): (&TenantId, &str), count: u64) -> [Mutation; 2] {
    let progress = Progress { sent: count, ..Progress::default() };
    let events = KeyRange::prefix(&key(EVENT, tenant, id));
    [
        Mutation::set(key(SENT, tenant, id), written(&progress)),
        Mutation::ClearRange { range: events },
    ]
}
