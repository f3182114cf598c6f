//! Moves a linked resource into its patient's record, with its earlier versions and their archived
//! messages. Version numbers and times do not change. Every step can be repeated after a crash.

use actors_core::resource::TRANSFERRED;
use actors_core::{Authority, RecordForm};
use actors_patient::command::{ResourceFacts, ResourceWrite, WriteMode};
use actors_store::Snapshot;
use bytes::Bytes;
use futures::future::BoxFuture;
use schema_fhir::Resource;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use super::rows::{self, Versions};
use super::{BINARY, DEVICE, GROUP, LIST, home, index_rows, is_filed, messages, patients};
use crate::error::ApiError;
use crate::fhir::exchange::Exchange;
use crate::fhir::plan::{PlannedWrite, WriteRequest, content_digest, plan};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::fhir::store::store;
use crate::fhir::{address, found, index, refile, stored};
use crate::gateway::{Caller, Gateway};

/// The principal and source in the audit log.
const NAME: &str = "system:records";

/// The node itself.
pub(super) fn node() -> Caller {
    Caller { authority: Authority::Internal, ..Caller::unproven(NAME, "HOPERAT") }
}

/// The context of one write without a message.
pub(super) fn exchange(gateway: &Gateway, caller: &Caller) -> Exchange {
    let origin = (SourceId::new(NAME), MessageDigest::default(), gateway.runtime.now());
    Exchange::internal((gateway, caller), origin, (Bytes::new(), Bytes::new()))
}

/// Commits writes without their follow-ups, which took place when the content first arrived.
pub(super) async fn commit(
    exchange: &Exchange,
    operation: &str,
    mut writes: Vec<PlannedWrite>,
) -> Result<(), ApiError> {
    writes.iter_mut().for_each(|write| write.follow_ups.clear());
    Box::pin(store(exchange, operation, writes, "")).await?;
    Ok(())
}

/// Stores a resource as the version after `version`, at the owner that its content requires.
pub(super) async fn rewrite(
    exchange: &Exchange,
    operation: &str,
    (resource, version): (Value, u64),
) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&exchange.gateway.runtime).await?;
    let resource = &Resource::from_value(resource)?;
    let (mode, if_match, digest) = (WriteMode::Update, Some(version), content_digest(resource));
    let wanted =
        WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: None };
    let planned = Box::pin(plan(exchange, &snapshot, wanted)).await?;
    commit(exchange, operation, vec![planned]).await
}

/// Files a resource. Taking a Binary out of a record needs the rights of `caller`.
///
/// The future is boxed because it is a follow-up of writes and writes itself.
pub(crate) fn file<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    key: &'a ResourceKey,
) -> BoxFuture<'a, Result<(), ApiError>> {
    Box::pin(async move {
        if gateway.runtime.record_form() >= RecordForm::Fifth && is_filed(&key.resource_type) {
            file_latest(gateway, caller, key).await?;
            file_versions(gateway, key).await?;
        }
        Ok(())
    })
}

fn operation(key: &ResourceKey) -> String {
    format!("fhir-file {}", key.resource_type)
}

async fn file_latest(
    gateway: &Gateway,
    caller: &Caller,
    key: &ResourceKey,
) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let (tenant, name) = (&gateway.tenant, (key.resource_type.as_str(), key.id.as_str()));
    let Some((current, latest)) = index::newest(&snapshot, tenant, name.0, name.1).await? else {
        return Ok(());
    };
    let Some(body) = stored::json(&latest) else { return Ok(()) };
    let (current, version) = (current.entity, latest.meta.version);
    let owner = super::owner(gateway, &snapshot, &body, None).await?;
    if owner == current {
        return Ok(());
    }
    if current.kind() == EntityKind::Patient {
        if key.resource_type == BINARY {
            rewrite(&exchange(gateway, caller), &operation(key), (body, version)).await?;
        }
        return Ok(());
    }
    let exchange = exchange(gateway, &node());
    let holder = address::holder(&snapshot, tenant, name).await?;
    let claim = address::claim(&owner, name, holder.as_ref())?;
    let mut copy = copy(&exchange, &owner, &latest, &body)?;
    copy.rows = claim.rows;
    copy.rows.extend(found::changed_rows(&owner, &body, Some((&current, &body))));
    copy.rows.extend(index_rows(&owner, &body, ""));
    copy.preconditions = claim.preconditions;
    commit(&exchange, &operation(key), vec![copy, marker(&current, key, version)]).await
}

/// The write that gives a record a version under its present number.
fn copy(
    exchange: &Exchange,
    patient: &EntityId,
    stored: &StoredResource,
    body: &Value,
) -> Result<PlannedWrite, ApiError> {
    let mut write = refile::write(exchange, patient, (body.clone(), stored.meta.digest))?;
    let version = stored.meta.version.saturating_sub(1);
    write.mode = WriteMode::Transfer { version, is_deleted: false };
    Ok(PlannedWrite::plain(patient.clone(), write))
}

/// The write that says that the versions after `version` are at another entity.
fn marker(owner: &EntityId, key: &ResourceKey, version: u64) -> PlannedWrite {
    let facts = ResourceFacts { status: TRANSFERRED.to_owned(), ..ResourceFacts::default() };
    let mut write = ResourceWrite::new(key.clone(), WriteMode::Delete, Vec::new(), facts);
    write.if_match = Some(version);
    PlannedWrite::plain(owner.clone(), write)
}

async fn file_versions(gateway: &Gateway, key: &ResourceKey) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let owner = index::owner(&snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
    let Some(current) = owner.map(|owner| owner.entity) else { return Ok(()) };
    let home = home(gateway, key);
    let mut versions = Versions::of(&home, key);
    // The latest row is the current version, a deletion or a marker; it stays.
    versions.next(&snapshot).await?;
    while let Some(stored) = versions.next(&snapshot).await? {
        let Some(body) = stored::json(&stored) else { continue };
        let patients = patients::of(gateway, &snapshot, &body).await?;
        // Content from before the link was made is the patient's too, unlike an unused device or
        // an empty group or list.
        let follows = patients.known.is_empty()
            && !patients.has_unknown
            && current.kind() == EntityKind::Patient
            && ![DEVICE, GROUP, LIST].contains(&key.resource_type.as_str());
        let Some(patient) = patients.sole().or(follows.then_some(&current)) else { continue };
        if count_version(gateway, (patient, *patient == current), &stored, &body).await? {
            let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
            move_version(gateway, &snapshot, (&home, patient), &stored).await?;
        }
    }
    Ok(())
}

/// Makes a record count a version of a resource, as its present or a former owner. Returns false
/// if the number is that of the marker which the record must keep.
async fn count_version(
    gateway: &Gateway,
    (patient, is_current): (&EntityId, bool),
    stored: &StoredResource,
    body: &Value,
) -> Result<bool, ApiError> {
    let (key, version) = (&stored.meta.key, stored.meta.version);
    let snapshot = gateway.runtime.snapshot().await?;
    let latest = rows::version(&*snapshot, (patient, key), None).await?;
    let latest = latest.map_or(0, |latest| latest.meta.version);
    if latest >= version || is_current {
        return Ok(latest > version || (is_current && latest == version));
    }
    let exchange = exchange(gateway, &node());
    let writes = vec![copy(&exchange, patient, stored, body)?, marker(patient, key, version)];
    commit(&exchange, &operation(key), writes).await?;
    Ok(true)
}

async fn move_version(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (home, patient): (&EntityId, &EntityId),
    stored: &StoredResource,
) -> Result<(), ApiError> {
    let mut before = rows::removal(home, stored);
    let place = (patient, &stored.meta.key);
    if let Some(placeholder) = rows::version(snapshot, place, Some(stored.meta.version)).await? {
        before.extend(rows::removal(patient, &placeholder));
    }
    match messages::of_version(gateway, snapshot, (home, &stored.meta), patient).await? {
        Some(message) if message.is_exclusive => {
            gateway.runtime.archive(Some(patient), &message.content).await?;
            before.extend(message.removal);
        }
        Some(message) => before.push(messages::shared_row(patient, message.digest)),
        None => {}
    }
    Ok(rows::put(gateway, (patient, stored), before).await?)
}
