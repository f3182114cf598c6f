//! Numbers what happened for each subscription. Clocks of nodes differ and commits overtake each
//! other, but each shard numbers its audit records without gap: they are read from where the last
//! turn ended, and what was found is written together with the place.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_r4::search::{IndexedResource, index};
use schema_types::ids::EntityId;
use serde_json::Value;

use super::change::{Action, Change, changes};
use super::limits::{EVENTS_KEPT_MAX, EVENTS_PER_TURN_MAX, RECORDS_PER_TURN_MAX};
use super::owner::may_see_version;
use super::rows::{self, Happened, Registration, Tail};
use super::terms::Terms;
use super::topic::Happening;
use crate::error::ApiError;
use crate::fhir::{read, stored};
use crate::gateway::{Caller, Gateway};
use crate::outbound::{self, Enrolled};

/// A subscription that is served.
#[derive(Clone)]
pub(super) struct Served {
    pub(super) id: String,
    pub(super) registration: Registration,
    pub(super) terms: Arc<Terms>,
    pub(super) caller: Caller,
}

impl Served {
    /// Whether a change of this kind can count for it.
    fn hears_of(&self, (shard, index): (u16, u64), change: &Change) -> bool {
        // A shard that came to be since counts from its beginning.
        let is_since = self.registration.start.get(&shard).is_none_or(|start| index >= *start);
        let is_it = match self.terms.happening() {
            Some(happening) => happening.can_be(&change.action),
            None => matches!(change.action, Action::Created | Action::Updated),
        };
        is_since && is_it && self.terms.is_about(&change.key.resource_type)
    }

    fn is_met_by(&self, subject: &Subject) -> bool {
        let happening = self.terms.happening();
        let is_in = |happening: Happening| {
            subject.is_gone || happening.is_in(subject.before.as_ref(), &subject.resource)
        };
        let resource_type = &subject.indexed.resource_type;
        happening.is_none_or(is_in)
            && self.terms.filters(resource_type).all(|filter| filter.is_met_by(&subject.indexed))
    }
}

/// The resource that changed.
struct Subject {
    /// The version that came to be; of a deleted one the last that there was.
    resource: Value,
    indexed: IndexedResource,
    before: Option<Value>,
    is_gone: bool,
}

/// The audit records of all shards, those of each shard in their order.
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
            // A log that is shorter than it was is that of a backup.
            next.insert(shard, tail.next.get(&shard).copied().unwrap_or(0).min(end));
        }
        Ok(Self { snapshot, ends, next, held: BTreeMap::new() })
    }

    /// The next record: the oldest of those that are next in their shards.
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

/// What one turn found.
#[derive(Default)]
struct Found {
    by_subscription: BTreeMap<String, Vec<(EntityId, Happened)>>,
    total: usize,
}

/// Who hears of what happened: subscriptions, and receivers of HL7 v2 by name.
#[derive(Clone, Copy)]
pub(super) struct Audience<'a> {
    pub(super) served: &'a [Served],
    pub(super) receivers: &'a BTreeMap<String, Enrolled>,
}

impl Audience<'_> {
    fn starts(&self) -> impl Iterator<Item = &BTreeMap<u16, u64>> {
        let served = self.served.iter().map(|one| &one.registration.start);
        served.chain(self.receivers.values().map(|one| &one.start))
    }
}

/// Numbers what happened since the last turn. Past some thousand the next turn goes on.
///
/// # Errors
/// When the store cannot be used; the next turn begins at the same place.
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
    let tail = beginning(known.clone().unwrap_or_default(), audience);
    let mut logs = Logs::open(&**snapshot, &tail).await?;
    let (mut found, mut seen, mut looks) = (Found::default(), tail.seen.clone(), 0);
    while let Some(entry) = logs.take().await? {
        looks += 1;
        let skipped = seen.remove(&entry.shard).unwrap_or_default();
        let is_ours = entry.record.entity.tenant() == tenant;
        if entry.record.events > 0 && is_ours {
            let served = audience.served;
            let done = look(gateway, &**snapshot, served, (&entry, skipped, &mut found)).await?;
            if let Some(done) = done {
                // The rest of a large bundle comes in the next turn.
                logs.next.insert(entry.shard, entry.index);
                seen.insert(entry.shard, done);
                break;
            }
        }
        if is_ours && !audience.receivers.is_empty() {
            let (by_name, place) = (&mut found.by_subscription, (gateway, &**snapshot));
            found.total += outbound::hear(place, audience.receivers, &entry, by_name).await?;
        }
        if looks >= RECORDS_PER_TURN_MAX || found.total >= EVENTS_PER_TURN_MAX {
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
        let kept_max = if is_receiver { outbound::WAITING_MAX } else { EVENTS_KEPT_MAX };
        written.extend(rows::counted((tenant, id), (count, kept_max), happened));
    }
    // Where somebody else was faster, the next turn looks at the same records again.
    rows::note_tail((&gateway.runtime, snapshot), tenant, &reached, written).await?;
    Ok(())
}

/// Passes over what counts for nobody: what lies before all subscriptions.
fn beginning(mut tail: Tail, audience: Audience<'_>) -> Tail {
    let starts = || audience.starts();
    let shards: BTreeSet<u16> = starts().flat_map(|start| start.keys().copied()).collect();
    for shard in shards {
        // For who subscribed before the shard came to be all of it counts.
        let first = starts().map(|start| start.get(&shard).copied().unwrap_or(0)).min();
        let next = tail.next.entry(shard).or_default();
        if let Some(first) = first.filter(|first| *first > *next) {
            *next = first;
            tail.seen.remove(&shard);
        }
    }
    tail
}

/// Looks at what a record changed, behind the changes that were seen before. Gives how many were
/// when there is no room for the rest.
async fn look(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    served: &[Served],
    (entry, skipped, found): (&TrailEntry, usize, &mut Found),
) -> Result<Option<usize>, ApiError> {
    let place = (entry.shard, entry.index);
    for (number, change) in changes(snapshot, &entry.record).await?.into_iter().enumerate() {
        if number < skipped {
            continue;
        }
        if found.total >= EVENTS_PER_TURN_MAX {
            return Ok(Some(number));
        }
        let hearing: Vec<&Served> =
            served.iter().filter(|one| one.hears_of(place, &change)).collect();
        if hearing.is_empty() {
            continue;
        }
        let Some(subject) = subject(gateway, snapshot, &change).await? else { continue };
        for one in hearing {
            let what = (&change.owner, &change.key, change.version);
            if one.is_met_by(&subject)
                && may_see_version((gateway, snapshot), &one.caller, what).await?
            {
                let events = found.by_subscription.entry(one.id.clone()).or_default();
                events.push((change.owner.clone(), happened(&change)));
                found.total += 1;
            }
        }
    }
    Ok(None)
}

fn happened(change: &Change) -> Happened {
    let (method, alert) = match &change.action {
        Action::Created => ("POST", ""),
        Action::Updated => ("PUT", ""),
        Action::Deleted => ("DELETE", ""),
        Action::Alert(alert) => ("GET", alert.as_str()),
    };
    Happened {
        resource_type: change.key.resource_type.clone(),
        id: change.key.id.clone(),
        version: change.version,
        method: method.to_owned(),
        alert: alert.to_owned(),
        at: change.at.unix_micros(),
        outgoing: None,
    }
}

/// Reads what changed; `None` when nothing of it is left.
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
    found.map_or(Ok(None), |found| stored::shown(&found, &change.owner))
}

/// Somebody as the FHIR interface shows him, whichever way he became known.
async fn person(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    change: &Change,
) -> Result<Option<Value>, ApiError> {
    let (of, id) = (&change.key.resource_type, &change.key.id);
    let newest = query::resource(snapshot, &change.owner, of, id, None).await?;
    if let Some(newest) = newest {
        return Ok(stored::shown(&newest, &change.owner)?);
    }
    let loaded =
        actors_runtime::load::load::<actors_patient::Patient>(snapshot, &change.owner).await?;
    let known = gateway.registry.current(gateway).await?;
    let version = (loaded.sequence, read::learned_at(snapshot, &change.owner).await?);
    let shown = read::person(id, &loaded.state, version, &known.authorities);
    Ok(Some(shown.resource))
}
