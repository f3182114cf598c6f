//! The versions of a page: of one resource by number, of types by the rows that say when something
//! was stored.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::found_by;
use actors_core::resource::is_transfer_marker;
use actors_patient::Withheld;
use actors_runtime::found::{FoundItem, FoundRows, Sought};
use actors_runtime::moments::Direction;
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use futures::StreamExt;
use schema_fhir::FhirError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;

use super::entries::{HistoryEntry, HistoryPage};
use super::question::{HistoryQuestion, Place};
use crate::error::ApiError;
use crate::fhir::read::{ask, check_purpose, check_read, disclose_nobody, read};
use crate::fhir::scopes::{READ, SEARCH, Scopes};
use crate::fhir::versions::former_owners;
use crate::fhir::{guard, index, stored};
use crate::gateway::{Caller, Gateway};
use crate::http::limits::{HISTORY_LOOKED_AT_MAX, OWNERS_ASKED_AT_ONCE_MAX};

type Who<'a> = (&'a Gateway, &'a Caller);

/// A version as the client may see it; `None` if it is withheld.
async fn entry(
    (gateway, caller): Who<'_>,
    owner: &EntityId,
    found: &StoredResource,
) -> Result<Option<HistoryEntry>, SubmitError> {
    let shown = stored::shown(found, owner)?.unwrap_or_default();
    let shown = guard::disclose((gateway, caller), (owner, &found.meta.key), shown).await?;
    Ok(shown.map(|shown| HistoryEntry {
        key: found.meta.key.clone(),
        version: found.meta.version,
        updated_at: found.meta.updated_at,
        resource: (!shown.is_null()).then(|| stored::for_purpose(shown, &caller.purpose)),
    }))
}

/// Those of some versions that other patients and labels do not withhold.
///
/// # Errors
/// 404 if the latest content is withheld, as for a read.
async fn unguarded(
    who: Who<'_>,
    found: Vec<(EntityId, StoredResource)>,
) -> Result<Vec<(EntityId, StoredResource)>, ApiError> {
    let (mut visible, mut has_content) = (Vec::with_capacity(found.len()), false);
    for (owner, one) in found {
        let key = &one.meta.key;
        let is_visible = !guard::applies(&owner, &key.resource_type) || {
            let body = guard::body(&owner, &one)?;
            guard::visible(who, (&owner, key), body).await?.is_some()
        };
        if !is_visible && !has_content {
            return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource"));
        }
        has_content |= !one.meta.deleted;
        visible.extend(is_visible.then_some((owner, one)));
    }
    Ok(visible)
}

/// A version of which the owner can be asked: of a deletion the one before.
fn asked_version(found: &StoredResource) -> u64 {
    found.meta.version.saturating_sub(u64::from(found.meta.deleted)).max(1)
}

/// The history of one resource.
pub(super) async fn of_resource(
    (gateway, caller): Who<'_>,
    key: ResourceKey,
    question: &HistoryQuestion,
    after: Option<Place>,
) -> Result<HistoryPage, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let owner = index::owner(&*snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
    let Some(owner) = owner.map(|owner| owner.entity) else {
        // Somebody known by another interface has one version; of anything else there is none.
        let shown = read(gateway, caller, key, None).await?;
        let id = shown.resource["id"].as_str().unwrap_or_default().to_owned();
        let key = ResourceKey { resource_type: "Patient".to_owned(), id };
        let (version, updated_at) = (shown.version, shown.updated_at);
        let one = HistoryEntry { key, version, updated_at, resource: Some(shown.resource) };
        let is_wanted = question.is_wanted(updated_at.unix_micros(), None);
        let entries = if is_wanted { vec![one] } else { Vec::new() };
        return Ok(HistoryPage { total: Some(entries.len()), entries, next: None });
    };
    index::check_unshared(&*snapshot, &gateway.tenant, (&key.resource_type, &key.id)).await?;
    let found = versions_of_all_owners(&*snapshot, &owner, &key).await?;
    drop(snapshot);
    let readable = readable_owners((gateway, caller), (&owner, &key), &found).await?;
    let in_scope = versions_in_scope((gateway, caller), (&owner, &key), &found).await?;
    let found = unguarded((gateway, caller), found).await?;
    let ends = std::iter::once(None)
        .chain(found.iter().map(|(_, one)| Some(one.meta.updated_at.unix_micros())));
    let wanted = found.iter().zip(ends).filter(|((owner, one), end)| {
        readable.contains(owner)
            && in_scope.contains(&one.meta.version)
            && question.is_wanted(one.meta.updated_at.unix_micros(), *end)
    });
    let mut wanted: Vec<&(EntityId, StoredResource)> = wanted.map(|(one, _)| one).collect();
    let total = Some(wanted.len());
    if question.is_oldest_first {
        wanted.reverse();
    }
    wanted.retain(|(_, one)| {
        after.is_none_or(|(_, last)| match question.is_oldest_first {
            true => one.meta.version > last,
            false => one.meta.version < last,
        })
    });
    let mut entries = Vec::new();
    for (owner, one) in wanted.iter().copied().take(question.count) {
        entries.extend(entry((gateway, caller), owner, one).await?);
    }
    let next = entries.last().filter(|_| wanted.len() > entries.len()).map(|one| (0, one.version));
    Ok(HistoryPage { entries, total, next })
}

/// The numbers of the versions that the caller's scopes permit.
///
/// # Errors
/// 403 if they permit none.
async fn versions_in_scope(
    (gateway, caller): Who<'_>,
    (current, key): (&EntityId, &ResourceKey),
    found: &[(EntityId, StoredResource)],
) -> Result<BTreeSet<u64>, ApiError> {
    let (scopes, mut numbers) = (Scopes::of(gateway, caller), BTreeSet::new());
    for (owner, one) in found {
        if scopes.permits_stored((owner, one), READ).await? {
            numbers.insert(one.meta.version);
        }
    }
    if numbers.is_empty() && scopes.is_restricted() {
        return Err(scopes.deny(Some(current), (&key.resource_type, READ), "this resource").await);
    }
    Ok(numbers)
}

/// Every version with the entity that stores it, the latest first.
async fn versions_of_all_owners(
    snapshot: &dyn Snapshot,
    current: &EntityId,
    key: &ResourceKey,
) -> Result<Vec<(EntityId, StoredResource)>, ApiError> {
    let mut by_number = BTreeMap::new();
    let mut owners = vec![current.clone()];
    owners.extend(former_owners(snapshot, current, key).await?);
    let mut latest = None;
    for owner in owners {
        let versions = all_versions(snapshot, &owner, key).await?;
        // Earlier releases restarted the count: the numbers of the current owner take precedence.
        let latest = *latest.get_or_insert(versions.first().map_or(0, |one| one.meta.version));
        for one in versions {
            if one.meta.version <= latest && !is_transfer_marker(&one.meta) {
                by_number.entry(one.meta.version).or_insert((owner.clone(), one));
            }
        }
        if by_number.len() > HISTORY_LOOKED_AT_MAX {
            return Err(too_costly());
        }
    }
    Ok(by_number.into_values().rev().collect())
}

/// The owners whose versions the caller may read. Each of them audits the access.
///
/// # Errors
/// When the current owner denies it.
async fn readable_owners(
    (gateway, caller): Who<'_>,
    (current, key): (&EntityId, &ResourceKey),
    found: &[(EntityId, StoredResource)],
) -> Result<BTreeSet<EntityId>, ApiError> {
    let version = found.first().map_or(1, |(_, one)| asked_version(one));
    check_read(gateway, caller, (current, key), Some(version)).await?;
    let mut readable = BTreeSet::from([current.clone()]);
    let mut checked = readable.clone();
    for (owner, one) in found {
        if !checked.insert(owner.clone()) {
            continue;
        }
        match check_read(gateway, caller, (owner, key), Some(asked_version(one))).await {
            Ok(()) => readable.extend([owner.clone()]),
            // As in a search, a record that the caller may not read leaves no trace.
            Err(error) if matches!(error.status, 403 | 404 | 410) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(readable)
}

/// Every version, the newest first.
async fn all_versions(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
) -> Result<Vec<StoredResource>, ApiError> {
    const PAGE: usize = 1_000;
    let address = (key.resource_type.as_str(), key.id.as_str());
    let mut found: Vec<StoredResource> = Vec::new();
    loop {
        let below = found.last().map(|one| one.meta.version);
        let page = query::versions(snapshot, owner, address, (below, PAGE)).await?;
        let is_last = page.len() < PAGE;
        found.extend(page);
        if is_last {
            return Ok(found);
        }
        if found.len() > HISTORY_LOOKED_AT_MAX {
            return Err(too_costly());
        }
    }
}

fn too_costly() -> ApiError {
    let reason = "the resource has more versions than one answer looks at";
    FhirError::new(ErrorCode::EntityLimit, "", reason).with_issue_type("too-costly").into()
}

/// Rows by time of several types as one list.
struct Rows<'a> {
    snapshot: &'a dyn Snapshot,
    by_type: Vec<(&'static str, FoundRows)>,
    is_oldest_first: bool,
    wanted: usize,
}

impl Rows<'_> {
    /// The place of the next row, and in which list it is.
    async fn next(&mut self) -> Result<Option<(Place, usize)>, SubmitError> {
        let mut next: Option<(Place, usize)> = None;
        for (at, (_, rows)) in self.by_type.iter_mut().enumerate() {
            let Some(row) = rows.peek(self.snapshot, self.wanted).await? else { continue };
            let is_before = next.is_none_or(|(place, _)| match self.is_oldest_first {
                true => row.place < place,
                false => row.place > place,
            });
            if is_before {
                next = Some((row.place, at));
            }
        }
        Ok(next)
    }

    fn take(&mut self, at: usize) -> Option<(&'static str, FoundItem)> {
        let (name, rows) = self.by_type.get_mut(at)?;
        Some((name, rows.take()?))
    }
}

/// What somebody may see of an owner.
type Seen = BTreeMap<(EntityId, &'static str), Option<Withheld>>;

/// The history of one type or several.
pub(super) async fn of_types(
    (gateway, caller): Who<'_>,
    names: &[&'static str],
    question: &HistoryQuestion,
    after: Option<Place>,
) -> Result<HistoryPage, ApiError> {
    let directory = if let [one] = names { *one } else { "Bundle" };
    let operation = format!("fhir-history {directory}");
    let place = (gateway.directory(directory), operation.as_str());
    check_purpose(gateway, caller, place.clone()).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let from = question.since.unwrap_or(i64::MIN);
    let to = question.at.map_or(i64::MAX, |at| at.end.unix_micros());
    let direction = if question.is_oldest_first { Direction::Forth } else { Direction::Back };
    let rows = |name: &&'static str| {
        let by = (found_by(name, ""), Sought::Changed);
        (*name, FoundRows::new(&gateway.tenant, by, (from, to), (direction, after)))
    };
    let mut rows = Rows {
        snapshot: &*snapshot,
        by_type: names.iter().map(rows).collect(),
        is_oldest_first: question.is_oldest_first,
        wanted: if names.len() == 1 { question.count } else { 1 },
    };
    let (mut page, mut seen, mut looked_at) = (HistoryPage::default(), Seen::new(), 0);
    let (mut last, scopes) = (None, Scopes::of(gateway, caller));
    loop {
        let mut round = Vec::new();
        // Versions at one place stay on one page: the next one begins behind it.
        while let Some((place, at)) = rows.next().await? {
            if page.entries.len() + round.len() >= question.count && last != Some(place) {
                break;
            }
            last = Some(place);
            looked_at += 1;
            round.extend(rows.take(at));
        }
        let is_over = round.is_empty();
        let round = versions(&*snapshot, (question, &scopes), round).await?;
        see(gateway, caller, &mut seen, &round).await?;
        for (owner, name, found) in round {
            let withheld = seen.get(&(owner.clone(), name)).and_then(Option::as_ref);
            if withheld.is_some_and(|withheld| !withheld.hides(&found.meta.key)) {
                page.entries.extend(entry((gateway, caller), &owner, &found).await?);
            }
        }
        let has_more = rows.next().await?.is_some();
        let is_full = page.entries.len() >= question.count || looked_at >= HISTORY_LOOKED_AT_MAX;
        if is_over || is_full || !has_more {
            page.next = last.filter(|_| has_more);
            break;
        }
    }
    if seen.is_empty() {
        // That there was nothing is an answer too.
        disclose_nobody(gateway, caller, place).await?;
    }
    Ok(page)
}

/// A version with its owner and type.
type OwnedVersion = (EntityId, &'static str, StoredResource);

/// The versions that rows name, as far as they are wanted.
async fn versions(
    snapshot: &dyn Snapshot,
    (question, scopes): (&HistoryQuestion, &Scopes),
    rows: Vec<(&'static str, FoundItem)>,
) -> Result<Vec<OwnedVersion>, ApiError> {
    let mut found = Vec::with_capacity(rows.len());
    for (name, row) in rows {
        let Some(stored) = row.stored else { continue };
        let address = (name, row.id.as_str());
        let version = query::version_stored_as(snapshot, &row.owner, address, stored).await?;
        let Some(version) = version.filter(|one| !is_transfer_marker(&one.meta)) else { continue };
        let begin = version.meta.updated_at.unix_micros();
        let end = match question.at {
            Some(_) => {
                let all = all_versions(snapshot, &row.owner, &version.meta.key).await?;
                let later = all.iter().rfind(|one| one.meta.version > version.meta.version);
                later.map(|later| later.meta.updated_at.unix_micros())
            }
            None => None,
        };
        if question.is_wanted(begin, end)
            && scopes.permits_stored((&row.owner, &version), SEARCH).await?
        {
            found.push((row.owner, name, version));
        }
    }
    Ok(found)
}

/// Asks every owner that was not asked yet, which judges the look and has it on record.
async fn see(
    gateway: &Gateway,
    caller: &Caller,
    seen: &mut Seen,
    found: &[OwnedVersion],
) -> Result<(), ApiError> {
    let mut unseen = BTreeMap::new();
    for (owner, name, version) in found {
        let whose = (owner.clone(), *name);
        if !seen.contains_key(&whose) {
            let look = || (version.meta.key.clone(), asked_version(version));
            unseen.entry(whose).or_insert_with(look);
        }
    }
    let mut asked = Vec::with_capacity(unseen.len());
    for (whose, look) in unseen {
        asked.push(look_at((gateway, caller), whose, look));
    }
    let mut asked = futures::stream::iter(asked).buffer_unordered(OWNERS_ASKED_AT_ONCE_MAX);
    while let Some(one) = asked.next().await {
        let (whose, withheld) = one?;
        seen.insert(whose, withheld);
    }
    Ok(())
}

/// What a caller may see of an owner; `None`: nothing.
async fn look_at(
    (gateway, caller): Who<'_>,
    (owner, name): (EntityId, &'static str),
    (key, version): (ResourceKey, u64),
) -> Result<((EntityId, &'static str), Option<Withheld>), SubmitError> {
    let is_seen = match ask(gateway, caller, (&owner, &key), Some(version)).await {
        Ok(()) => true,
        // Who may not see an owner does not learn that there is something.
        Err(SubmitError::Rejected(refused)) => {
            matches!(refused.code, ErrorCode::FhirGone | ErrorCode::FhirNotFound)
        }
        Err(error) => return Err(error),
    };
    let withheld = match is_seen {
        false => None,
        true if owner.kind() == EntityKind::Patient => {
            Some(gateway.withheld(caller, &owner).await?)
        }
        true => Some(Withheld::default()),
    };
    Ok(((owner, name), withheld))
}
