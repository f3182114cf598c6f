//! Selects the versions for a history page: by version number for one resource, and by the
//! update-time index for resource types.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::resource::is_transfer_marker;
use actors_core::search_parameter_id;
use actors_patient::Withheld;
use actors_runtime::resource_index::{IndexLookup, SearchIndexCursor, SearchIndexMatch};
use actors_runtime::time_index::Direction;
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use futures::StreamExt;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::FhirError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;

use super::entries::{HistoryEntry, HistoryPage};
use super::parameters::{HistoryCursor, HistoryParameters};
use crate::limits::{CONCURRENT_OWNER_QUERIES_MAX, HISTORY_SCANNED_MAX};
use crate::read::scopes::{READ, SEARCH, Scopes};
use crate::read::versions::former_owners;
use crate::read::{audit_empty_result, authorise_at_owner, check_purpose, check_read, guard, read};
use crate::stored;

/// Returns a version as the client may see it, or `None` if it is withheld.
async fn entry(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    found: &StoredResource,
) -> Result<Option<HistoryEntry>, SubmitError> {
    let rendered = stored::to_client_json(found, owner)?.unwrap_or_default();
    let rendered = guard::disclose(gateway, caller, owner, &found.meta.key, rendered).await?;
    Ok(rendered.map(|rendered| HistoryEntry {
        key: found.meta.key.clone(),
        version: found.meta.version,
        updated_at: found.meta.updated_at,
        resource: (!rendered.is_null()).then(|| stored::for_purpose(rendered, &caller.purpose)),
    }))
}

/// Removes the versions that are withheld because of other patients or security labels.
///
/// # Errors
/// Fails with 404 if the latest content is withheld, as a read does.
async fn filter_visible_versions(
    gateway: &Gateway,
    caller: &Caller,
    found: Vec<(EntityId, StoredResource)>,
) -> Result<Vec<(EntityId, StoredResource)>, ApiError> {
    let (mut visible, mut has_content) = (Vec::with_capacity(found.len()), false);
    for (owner, one) in found {
        let key = &one.meta.key;
        let is_visible = !guard::applies(&owner, &key.resource_type) || {
            let body = guard::body(&owner, &one)?;
            guard::visible(gateway, caller, &owner, key, body).await?.is_some()
        };
        if !is_visible && !has_content {
            return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource"));
        }
        has_content |= !one.meta.deleted;
        visible.extend(is_visible.then_some((owner, one)));
    }
    Ok(visible)
}

/// Returns the version to use for the owner's access check. For a deletion, this is the preceding
/// version.
fn access_check_version(found: &StoredResource) -> u64 {
    found.meta.version.saturating_sub(u64::from(found.meta.deleted)).max(1)
}

/// Returns a page of the history of one resource.
pub(super) async fn of_resource(
    gateway: &Gateway,
    caller: &Caller,
    key: ResourceKey,
    question: &HistoryParameters,
    after: Option<HistoryCursor>,
) -> Result<HistoryPage, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let owner =
        resource_index::owner(&*snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
    let Some(owner) = owner.map(|owner| owner.entity) else {
        // A patient created through another interface has exactly one version. Any other resource
        // without an owner does not exist.
        let rendered = read(gateway, caller, key, None).await?;
        let id = rendered.resource["id"].as_str().unwrap_or_default().to_owned();
        let key = ResourceKey { resource_type: "Patient".to_owned(), id };
        let (version, updated_at) = (rendered.version, rendered.updated_at);
        let one = HistoryEntry { key, version, updated_at, resource: Some(rendered.resource) };
        let is_wanted = question.includes_version(updated_at.unix_micros(), None);
        let entries = if is_wanted { vec![one] } else { Vec::new() };
        return Ok(HistoryPage { total: Some(entries.len()), entries, next: None });
    };
    resource_index::check_unshared(&*snapshot, &gateway.tenant, (&key.resource_type, &key.id))
        .await?;
    let found = versions_of_all_owners(&*snapshot, &owner, &key).await?;
    drop(snapshot);
    let readable = readable_owners(gateway, caller, &owner, &key, &found).await?;
    let in_scope = versions_in_scope(gateway, caller, &owner, &key, &found).await?;
    let found = filter_visible_versions(gateway, caller, found).await?;
    let ends = std::iter::once(None)
        .chain(found.iter().map(|(_, one)| Some(one.meta.updated_at.unix_micros())));
    let wanted = found.iter().zip(ends).filter(|((owner, one), end)| {
        readable.contains(owner)
            && in_scope.contains(&one.meta.version)
            && question.includes_version(one.meta.updated_at.unix_micros(), *end)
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
        entries.extend(entry(gateway, caller, owner, one).await?);
    }
    let next = entries.last().filter(|_| wanted.len() > entries.len()).map(|one| (0, one.version));
    Ok(HistoryPage { entries, total, next })
}

/// Returns the numbers of the versions that the caller's scopes permit.
///
/// # Errors
/// Fails with 403 if the scopes permit no version.
async fn versions_in_scope(
    gateway: &Gateway,
    caller: &Caller,
    current: &EntityId,
    key: &ResourceKey,
    found: &[(EntityId, StoredResource)],
) -> Result<BTreeSet<u64>, ApiError> {
    let (scopes, mut numbers) = (Scopes::of(gateway, caller), BTreeSet::new());
    for (owner, one) in found {
        if scopes.permits_stored(owner, one, READ).await? {
            numbers.insert(one.meta.version);
        }
    }
    if numbers.is_empty() && scopes.is_restricted() {
        return Err(scopes.deny(Some(current), &key.resource_type, READ, "this resource").await);
    }
    Ok(numbers)
}

/// Returns every version with the entity that stores it, latest first.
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
        // Earlier releases restarted version numbering when the owner changed, so the current
        // owner's numbers take precedence.
        let latest = *latest.get_or_insert(versions.first().map_or(0, |one| one.meta.version));
        for one in versions {
            if one.meta.version <= latest && !is_transfer_marker(&one.meta) {
                by_number.entry(one.meta.version).or_insert((owner.clone(), one));
            }
        }
        if by_number.len() > HISTORY_SCANNED_MAX {
            return Err(too_costly());
        }
    }
    Ok(by_number.into_values().rev().collect())
}

/// Returns the owners whose versions the caller may read. Each owner audits the access.
///
/// # Errors
/// Fails if the current owner denies access.
async fn readable_owners(
    gateway: &Gateway,
    caller: &Caller,
    current: &EntityId,
    key: &ResourceKey,
    found: &[(EntityId, StoredResource)],
) -> Result<BTreeSet<EntityId>, ApiError> {
    let version = found.first().map_or(1, |(_, one)| access_check_version(one));
    check_read(gateway, caller, current, key, Some(version)).await?;
    let mut readable = BTreeSet::from([current.clone()]);
    let mut checked = readable.clone();
    for (owner, one) in found {
        if !checked.insert(owner.clone()) {
            continue;
        }
        match check_read(gateway, caller, owner, key, Some(access_check_version(one))).await {
            Ok(()) => readable.extend([owner.clone()]),
            // As in a search, silently omit a record that the caller may not read.
            Err(error) if matches!(error.status, 403 | 404 | 410) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(readable)
}

/// Returns every version stored under `owner`, latest first.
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
        let page = query::versions(snapshot, owner, address, below, PAGE).await?;
        let is_last = page.len() < PAGE;
        found.extend(page);
        if is_last {
            return Ok(found);
        }
        if found.len() > HISTORY_SCANNED_MAX {
            return Err(too_costly());
        }
    }
}

fn too_costly() -> ApiError {
    let reason = "the resource has too many versions for one history request";
    FhirError::new(ErrorCode::EntityLimit, "", reason).with_issue_type("too-costly").into()
}

/// Merges the update-time index rows of several resource types into one ordered sequence.
struct Rows<'a> {
    snapshot: &'a dyn Snapshot,
    by_type: Vec<(&'static str, SearchIndexCursor)>,
    is_oldest_first: bool,
    wanted: usize,
}

impl Rows<'_> {
    /// Returns the position of the next row, and the index of its resource type in `by_type`.
    async fn next(&mut self) -> Result<Option<(HistoryCursor, usize)>, SubmitError> {
        let mut next: Option<(HistoryCursor, usize)> = None;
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

    fn take(&mut self, at: usize) -> Option<(&'static str, SearchIndexMatch)> {
        let (name, rows) = self.by_type.get_mut(at)?;
        Some((name, rows.take()?))
    }
}

/// The data withheld from the caller, by owner and resource type. `None` means that access is
/// denied.
type OwnerAccess = BTreeMap<(EntityId, &'static str), Option<Withheld>>;

/// Returns a page of the history of one or more resource types.
pub(super) async fn of_types(
    gateway: &Gateway,
    caller: &Caller,
    names: &[&'static str],
    question: &HistoryParameters,
    after: Option<HistoryCursor>,
) -> Result<HistoryPage, ApiError> {
    let directory = if let [one] = names { *one } else { "Bundle" };
    let operation = format!("fhir-history {directory}");
    let place = gateway.directory(directory);
    check_purpose(gateway, caller, place.clone(), operation.as_str()).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let from = question.since.unwrap_or(i64::MIN);
    let to = question.at.map_or(i64::MAX, |at| at.end.unix_micros());
    let direction = if question.is_oldest_first { Direction::Forth } else { Direction::Back };
    let rows = |name: &&'static str| {
        let by = search_parameter_id(name, "");
        (
            *name,
            SearchIndexCursor::new(
                &gateway.tenant,
                by,
                IndexLookup::Changed,
                (from, to),
                direction,
                after,
            ),
        )
    };
    let mut rows = Rows {
        snapshot: &*snapshot,
        by_type: names.iter().map(rows).collect(),
        is_oldest_first: question.is_oldest_first,
        wanted: if names.len() == 1 { question.count } else { 1 },
    };
    let (mut page, mut seen, mut looked_at) = (HistoryPage::default(), OwnerAccess::new(), 0);
    let (mut last, scopes) = (None, Scopes::of(gateway, caller));
    loop {
        let mut round = Vec::new();
        // Keep versions with the same position on one page, because the next page starts after that
        // position.
        while let Some((place, at)) = rows.next().await? {
            if page.entries.len() + round.len() >= question.count && last != Some(place) {
                break;
            }
            last = Some(place);
            looked_at += 1;
            round.extend(rows.take(at));
        }
        let is_over = round.is_empty();
        let round = versions(&*snapshot, question, &scopes, round).await?;
        check_new_owners(gateway, caller, &mut seen, &round).await?;
        for (owner, name, found) in round {
            let withheld = seen.get(&(owner.clone(), name)).and_then(Option::as_ref);
            if withheld.is_some_and(|withheld| !withheld.hides(&found.meta.key)) {
                page.entries.extend(entry(gateway, caller, &owner, &found).await?);
            }
        }
        let has_more = rows.next().await?.is_some();
        let is_full = page.entries.len() >= question.count || looked_at >= HISTORY_SCANNED_MAX;
        if is_over || is_full || !has_more {
            page.next = last.filter(|_| has_more);
            break;
        }
    }
    if seen.is_empty() {
        // An empty result also discloses information, so it is audited.
        audit_empty_result(gateway, caller, place, operation.as_str()).await?;
    }
    Ok(page)
}

/// A version with its owner and type.
type OwnedVersion = (EntityId, &'static str, StoredResource);

/// Loads the versions that the index rows refer to, and retains those that match the parameters and
/// scopes.
async fn versions(
    snapshot: &dyn Snapshot,
    question: &HistoryParameters,
    scopes: &Scopes,
    rows: Vec<(&'static str, SearchIndexMatch)>,
) -> Result<Vec<OwnedVersion>, ApiError> {
    let mut found = Vec::with_capacity(rows.len());
    for (name, row) in rows {
        let Some(stored) = row.stored else { continue };
        let version =
            query::version_stored_as(snapshot, &row.owner, name, row.id.as_str(), stored).await?;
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
        if question.includes_version(begin, end)
            && scopes.permits_stored(&row.owner, &version, SEARCH).await?
        {
            found.push((row.owner, name, version));
        }
    }
    Ok(found)
}

/// Runs the access check of each owner that has not been checked yet. The owner authorises and
/// audits the access.
async fn check_new_owners(
    gateway: &Gateway,
    caller: &Caller,
    seen: &mut OwnerAccess,
    found: &[OwnedVersion],
) -> Result<(), ApiError> {
    let mut unseen = BTreeMap::new();
    for (owner, name, version) in found {
        let whose = (owner.clone(), *name);
        if !seen.contains_key(&whose) {
            let look = || (version.meta.key.clone(), access_check_version(version));
            unseen.entry(whose).or_insert_with(look);
        }
    }
    let mut checks = Vec::with_capacity(unseen.len());
    for ((owner, name), (key, version)) in unseen {
        checks.push(check_owner_access(gateway, caller, owner, name, key, version));
    }
    let mut checks = futures::stream::iter(checks).buffer_unordered(CONCURRENT_OWNER_QUERIES_MAX);
    while let Some(one) = checks.next().await {
        let (whose, withheld) = one?;
        seen.insert(whose, withheld);
    }
    Ok(())
}

/// Checks access to one owner. Returns the data withheld from the caller, or `None` if access is
/// denied.
async fn check_owner_access(
    gateway: &Gateway,
    caller: &Caller,
    owner: EntityId,
    name: &'static str,
    key: ResourceKey,
    version: u64,
) -> Result<((EntityId, &'static str), Option<Withheld>), SubmitError> {
    let is_seen = match authorise_at_owner(gateway, caller, &owner, &key, Some(version)).await {
        Ok(()) => true,
        // A caller who may not access the owner must not learn that the resource exists.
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
