//! Numbers the events of each subscription. Node clocks differ and commits complete out of order,
//! but each shard numbers its audit records without gaps. Records are therefore read from the
//! cursor of the previous batch, and the events found are committed together with the new cursor.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::identity;
use node_repository::read::subscriber::{masked_form, may_see_version};
use node_repository::subscription::limits::{
    EVENTS_PER_BATCH_MAX, EVENTS_STORED_MAX, RECORDS_PER_BATCH_MAX,
};
use node_repository::subscription::rows::{self, Registration, StoredEvent, Tail};
use node_repository::subscription::terms::Terms;
use node_repository::subscription::topic::{Action, TopicTrigger};
use node_repository::{read, stored};
use schema_fhir_r4::search::{IndexedResource, index};
use schema_types::ids::EntityId;
use serde_json::Value;

use crate::change::{Change, changes};
use crate::hl7::{self, Enrolled};

/// A registered subscription with its parsed settings and its subscriber.
#[derive(Clone)]
pub struct ServedSubscription {
    /// The id of the subscription.
    pub id: String,
    /// The stored registration.
    pub registration: Registration,
    /// The parsed settings.
    pub terms: Arc<Terms>,
    /// The subscriber, with their current permissions.
    pub caller: Caller,
}

impl ServedSubscription {
    /// Returns whether a change of this kind can be an event for the subscription.
    fn may_match(&self, shard: u16, index: u64, change: &Change) -> bool {
        // A shard created after the subscription is read from its start.
        let is_since = self.registration.start.get(&shard).is_none_or(|start| index >= *start);
        let is_it = match self.terms.topic_trigger() {
            Some(happening) => happening.applies_to_action(&change.action),
            None => matches!(change.action, Action::Created | Action::Updated),
        };
        is_since && is_it && self.terms.covers_type(&change.key.resource_type)
    }

    /// Evaluates the topic and the filters. Filters use the masked form, if there is one.
    fn is_met_by(&self, subject: &Subject, masked: Option<&Value>) -> bool {
        let masked = masked.map(index);
        let indexed = masked.as_ref().unwrap_or(&subject.indexed);
        let happening = self.terms.topic_trigger();
        let is_in = |happening: TopicTrigger| {
            subject.is_gone || happening.is_fired_by(subject.before.as_ref(), &subject.resource)
        };
        let resource_type = &subject.indexed.resource_type;
        happening.is_none_or(is_in)
            && self.terms.filters(resource_type).all(|filter| filter.is_met_by(indexed))
    }
}

/// The resource that changed.
struct Subject {
    /// The new version or, for a deleted resource, the last version.
    resource: Value,
    indexed: IndexedResource,
    before: Option<Value>,
    is_gone: bool,
}

/// A merged reader over the audit logs of all shards, which preserves the order within each shard.
struct Logs<'a> {
    snapshot: &'a dyn Snapshot,
    ends: BTreeMap<u16, u64>,
    next: BTreeMap<u16, u64>,
    held: BTreeMap<u16, VecDeque<TrailEntry>>,
}

impl<'a> Logs<'a> {
    async fn open(snapshot: &'a dyn Snapshot, tail: &Tail) -> Result<Self, SubmitError> {
        let (mut ends, mut next) = (BTreeMap::new(), BTreeMap::new());
        for shard in trail::shards(snapshot).await? {
            let head = trail::newest_head(snapshot, shard).await?;
            let end = head.map_or(0, |head| head.head.size);
            ends.insert(shard, end);
            // A log shorter than the cursor was restored from a backup, so move the cursor back to
            // its end.
            next.insert(shard, tail.next.get(&shard).copied().unwrap_or(0).min(end));
        }
        Ok(Self { snapshot, ends, next, held: BTreeMap::new() })
    }

    /// Compares the next record of each shard and returns the oldest.
    async fn take(&mut self) -> Result<Option<TrailEntry>, SubmitError> {
        for (shard, end) in &self.ends {
            let held = self.held.entry(*shard).or_default();
            let next = self.next.get(shard).copied().unwrap_or_default();
            if held.is_empty() && next < *end {
                held.extend(trail::page(self.snapshot, *shard, next..*end).await?);
            }
        }
        let waiting = self.held.iter().filter_map(|(shard, held)| Some((held.front()?, *shard)));
        let oldest = waiting.min_by_key(|(entry, shard)| (entry.record.at, *shard));
        let Some(shard) = oldest.map(|(_, shard)| shard) else { return Ok(None) };
        let entry = self.held.get_mut(&shard).and_then(VecDeque::pop_front);
        if let Some(entry) = &entry {
            self.next.insert(shard, entry.index + 1);
        }
        Ok(entry)
    }
}

/// The events found in one batch.
#[derive(Default)]
struct Found {
    by_subscription: BTreeMap<String, Vec<(EntityId, StoredEvent)>>,
    total: usize,
}

/// The recipients of events: subscriptions, and HL7 v2 receivers by name.
#[derive(Clone, Copy)]
pub(super) struct Audience<'a> {
    pub(super) served: &'a [ServedSubscription],
    pub(super) receivers: &'a BTreeMap<String, Enrolled>,
}

impl Audience<'_> {
    fn starts(&self) -> impl Iterator<Item = &BTreeMap<u16, u64>> {
        let served = self.served.iter().map(|one| &one.registration.start);
        served.chain(self.receivers.values().map(|one| &one.start))
    }
}

/// Numbers the events since the previous batch. A batch ends after a few thousand records or
/// events, and the next one continues from there.
///
/// # Errors
/// Fails if the store cannot be accessed. The next batch starts at the same cursor.
pub(super) async fn follow(
    gateway: &Gateway,
    snapshot: &Arc<dyn Snapshot>,
    audience: Audience<'_>,
) -> Result<(), ApiError> {
    let tenant = &gateway.tenant;
    if audience.starts().next().is_none() {
        return Ok(());
    }
    let known = rows::tail(&**snapshot, tenant).await?;
    let tail = skip_to_earliest_start(known.clone().unwrap_or_default(), audience);
    let mut logs = Logs::open(&**snapshot, &tail).await?;
    let (mut found, mut seen, mut looks) = (Found::default(), tail.seen.clone(), 0);
    while let Some(entry) = logs.take().await? {
        looks += 1;
        let skipped = seen.remove(&entry.shard).unwrap_or_default();
        let is_ours = entry.record.entity.tenant() == tenant;
        if entry.record.events > 0 && is_ours {
            let served = audience.served;
            let done =
                match_changes(gateway, &**snapshot, served, &entry, skipped, &mut found).await?;
            if let Some(done) = done {
                // The rest of a large bundle is processed in the next batch.
                logs.next.insert(entry.shard, entry.index);
                seen.insert(entry.shard, done);
                break;
            }
        }
        if is_ours && !audience.receivers.is_empty() {
            let by_name = &mut found.by_subscription;
            found.total += hl7::collect_receiver_events(
                gateway,
                &**snapshot,
                audience.receivers,
                &entry,
                by_name,
            )
            .await?;
        }
        if looks >= RECORDS_PER_BATCH_MAX || found.total >= EVENTS_PER_BATCH_MAX {
            break;
        }
    }
    let reached = Tail { next: logs.next, seen };
    if known.as_ref() == Some(&reached) {
        return Ok(());
    }
    let counts = rows::counts(&**snapshot, tenant).await?;
    let mut written = Vec::new();
    for (id, happened) in &found.by_subscription {
        let count = counts.get(id).copied().unwrap_or_default();
        let is_receiver = happened.iter().any(|(_, what)| what.outgoing.is_some());
        let kept_max = if is_receiver { hl7::WAITING_MAX } else { EVENTS_STORED_MAX };
        written.extend(rows::append_events(tenant, id, count, kept_max, happened));
    }
    // If another node committed first, the next batch reads the same records again.
    rows::commit_cursor(&gateway.runtime, snapshot, tenant, &reached, written).await?;
    Ok(())
}

/// Advances the cursor past the audit records that were written before any of the subscriptions
/// started.
fn skip_to_earliest_start(mut tail: Tail, audience: Audience<'_>) -> Tail {
    let starts = || audience.starts();
    let shards: BTreeSet<u16> = starts().flat_map(|start| start.keys().copied()).collect();
    for shard in shards {
        // For a subscription that predates the shard, the entire log is relevant.
        let first = starts().map(|start| start.get(&shard).copied().unwrap_or(0)).min();
        let next = tail.next.entry(shard).or_default();
        if let Some(first) = first.filter(|first| *first > *next) {
            *next = first;
            tail.seen.remove(&shard);
        }
    }
    tail
}

/// Matches the changes of an audit record against the subscriptions, skipping those already
/// processed. If the batch fills up, returns the number of changes processed.
async fn match_changes(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    served: &[ServedSubscription],
    entry: &TrailEntry,
    skipped: usize,
    found: &mut Found,
) -> Result<Option<usize>, ApiError> {
    for (number, change) in changes(snapshot, &entry.record).await?.into_iter().enumerate() {
        if number < skipped {
            continue;
        }
        if found.total >= EVENTS_PER_BATCH_MAX {
            return Ok(Some(number));
        }
        let hearing: Vec<&ServedSubscription> =
            served.iter().filter(|one| one.may_match(entry.shard, entry.index, &change)).collect();
        if hearing.is_empty() {
            continue;
        }
        let Some(subject) = subject(gateway, snapshot, &change).await? else { continue };
        for one in hearing {
            let (owner, key) = (&change.owner, &change.key);
            let masked =
                Box::pin(masked_form(gateway, &one.caller, owner, key, &subject.resource)).await?;
            if one.is_met_by(&subject, masked.as_ref())
                && may_see_version(gateway, snapshot, &one.caller, owner, key, change.version)
                    .await?
            {
                let events = found.by_subscription.entry(one.id.clone()).or_default();
                events.push((change.owner.clone(), to_stored_event(&change)));
                found.total += 1;
            }
        }
    }
    Ok(None)
}

fn to_stored_event(change: &Change) -> StoredEvent {
    let (method, alert) = match &change.action {
        Action::Created => ("POST", ""),
        Action::Updated => ("PUT", ""),
        Action::Deleted => ("DELETE", ""),
        Action::Alert(alert) => ("GET", alert.as_str()),
    };
    StoredEvent {
        resource_type: change.key.resource_type.clone(),
        id: change.key.id.clone(),
        version: change.version,
        method: method.to_owned(),
        alert: alert.to_owned(),
        at: change.at.unix_micros(),
        outgoing: None,
    }
}

/// Reads the changed resource, or returns `None` if it no longer exists.
async fn subject(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    change: &Change,
) -> Result<Option<Subject>, ApiError> {
    let is_gone = change.action == Action::Deleted;
    let before = match change.version.checked_sub(1).filter(|before| *before > 0) {
        Some(before) => version(snapshot, change, before).await?,
        None => None,
    };
    let resource = match (is_gone, change.version) {
        (true, _) => before.clone(),
        (false, 0) => person(gateway, snapshot, change).await?,
        (false, current) => version(snapshot, change, current).await?,
    };
    Ok(resource.map(|resource| {
        let indexed = index(&resource);
        Subject { resource, indexed, before, is_gone }
    }))
}

async fn version(
    snapshot: &dyn Snapshot,
    change: &Change,
    version: u64,
) -> Result<Option<Value>, SubmitError> {
    let (of, id) = (&change.key.resource_type, &change.key.id);
    let found = query::resource(snapshot, &change.owner, of, id, Some(version)).await?;
    found.map_or(Ok(None), |found| stored::to_client_json(&found, &change.owner))
}

/// Returns the patient's FHIR representation, regardless of the format in which it was received.
async fn person(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    change: &Change,
) -> Result<Option<Value>, ApiError> {
    let (of, id) = (&change.key.resource_type, &change.key.id);
    let newest = query::resource(snapshot, &change.owner, of, id, None).await?;
    if let Some(newest) = newest {
        return Ok(stored::to_client_json(&newest, &change.owner)?);
    }
    let loaded =
        actors_runtime::load::load::<actors_patient::Patient>(snapshot, &change.owner).await?;
    let known = identity::knowledge(gateway).await?;
    let rendered = read::person(
        id,
        &loaded.state,
        loaded.sequence,
        read::last_recorded_at(snapshot, &change.owner).await?,
        &known.authorities,
    );
    Ok(Some(rendered.resource))
}
