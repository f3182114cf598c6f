//! Filing: moves a resource that concerns one patient but has no subject (see the `linked` module)
//! into that patient's record, together with its earlier versions and their archived messages.
//! Version numbers and timestamps are preserved. Every step can be repeated after a crash.

use actors_core::resource::TRANSFERRED;
use actors_core::{Authority, RecordFormat};
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::resource_write::ResourceWrite;
use actors_store::Snapshot;
use bytes::Bytes;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_gateway::resource_index;
use schema_fhir::Resource;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use crate::exchange::Exchange;
use crate::linked::rows::{self, Versions};
use crate::linked::{BINARY, DEVICE, GROUP, LIST, home, index_rows, is_filed, messages, patients};
use crate::write::plan::{PlannedWrite, WriteRequest, content_digest, plan};
use crate::write::store::store;
use crate::write::{address, refile};
use crate::{search_index, stored};

/// The principal and source name used in the audit log.
const NAME: &str = "system:records";

/// Returns the internal caller that represents the node itself.
pub(crate) fn node() -> Caller {
    Caller { authority: Authority::Internal, ..Caller::unproven(NAME, "HOPERAT") }
}

/// Returns the context for an internal write that has no source message.
pub(crate) fn exchange(gateway: &Gateway, caller: &Caller) -> Exchange {
    Exchange::internal(
        gateway,
        caller,
        SourceId::new(NAME),
        MessageDigest::default(),
        gateway.runtime.now(),
        Bytes::new(),
    )
}

/// Commits writes without their follow-ups, which already ran when the content was first received.
pub(crate) async fn commit(
    exchange: &Exchange,
    operation: &str,
    mut writes: Vec<PlannedWrite>,
) -> Result<(), ApiError> {
    writes.iter_mut().for_each(|write| write.follow_ups.clear());
    Box::pin(store(exchange, operation, writes, "")).await?;
    Ok(())
}

/// Stores a resource as the version after `version`, under the owner that its content requires.
pub(crate) async fn rewrite(
    exchange: &Exchange,
    operation: &str,
    resource: Value,
    version: u64,
) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&exchange.gateway.runtime).await?;
    let resource = &Resource::from_value(resource)?;
    let (mode, if_match, digest) = (WriteMode::Update, Some(version), content_digest(resource));
    let request =
        WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: None };
    let planned = Box::pin(plan(exchange, &snapshot, request)).await?;
    commit(exchange, operation, vec![planned]).await
}

/// Moves a resource and its earlier versions to the entity that should now own it. Moving a Binary
/// out of a patient record uses the permissions of `caller`.
///
/// The future is boxed because it is recursive: filing is a follow-up of writes and itself performs
/// writes.
pub(crate) fn file<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    key: &'a ResourceKey,
) -> BoxFuture<'a, Result<(), ApiError>> {
    Box::pin(async move {
        if gateway.runtime.record_form() >= RecordFormat::Fifth && is_filed(&key.resource_type) {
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
    let Some((current, latest)) = resource_index::newest(&snapshot, tenant, name.0, name.1).await?
    else {
        return Ok(());
    };
    let Some(body) = stored::json(&latest) else { return Ok(()) };
    let (current, version) = (current.entity, latest.meta.version);
    let owner = crate::linked::owner(gateway, &snapshot, &body, None).await?;
    if owner == current {
        return Ok(());
    }
    if current.kind() == EntityKind::Patient {
        if key.resource_type == BINARY {
            rewrite(&exchange(gateway, caller), &operation(key), body, version).await?;
        }
        return Ok(());
    }
    let exchange = exchange(gateway, &node());
    let holder = address::holder(&snapshot, tenant, name).await?;
    let claim = address::claim(&owner, name, holder.as_ref())?;
    let mut copy = copy(&exchange, &owner, &latest, &body)?;
    copy.rows = claim.rows;
    copy.rows.extend(search_index::changed_rows(&owner, &body, Some((&current, &body))));
    copy.rows.extend(index_rows(&owner, &body, ""));
    copy.preconditions = claim.preconditions;
    commit(&exchange, &operation(key), vec![copy, marker(&current, key, version)]).await
}

/// Builds the write that copies a version into a patient record, preserving its version number.
fn copy(
    exchange: &Exchange,
    patient: &EntityId,
    stored: &StoredResource,
    body: &Value,
) -> Result<PlannedWrite, ApiError> {
    let mut write = refile::write(exchange, patient, body.clone(), stored.meta.digest)?;
    let version = stored.meta.version.saturating_sub(1);
    write.mode = WriteMode::Transfer { version, is_deleted: false };
    Ok(PlannedWrite::plain(patient.clone(), write))
}

/// Builds the write of a transfer marker, which records that the versions after `version` are
/// stored by another entity.
fn marker(owner: &EntityId, key: &ResourceKey, version: u64) -> PlannedWrite {
    let facts = ResourceFacts { status: TRANSFERRED.to_owned(), ..ResourceFacts::default() };
    let mut write = ResourceWrite::new(key.clone(), WriteMode::Delete, Vec::new(), facts);
    write.if_match = Some(version);
    PlannedWrite::plain(owner.clone(), write)
}

async fn file_versions(gateway: &Gateway, key: &ResourceKey) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let owner =
        resource_index::owner(&snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
    let Some(current) = owner.map(|owner| owner.entity) else { return Ok(()) };
    let home = home(gateway, key);
    let mut versions = Versions::of(&home, key);
    // Skip the latest row, which stays with the entity outside the patient records
    // (`linked::home`). It is the current version, a deletion or a transfer marker.
    versions.next(&snapshot).await?;
    while let Some(stored) = versions.next(&snapshot).await? {
        let Some(body) = stored::json(&stored) else { continue };
        let patients = patients::of(gateway, &snapshot, &body).await?;
        // Versions written before the resource was linked to the patient also move to the patient's
        // record. The exceptions are an unused Device and an empty Group or List.
        let follows = patients.known.is_empty()
            && !patients.has_unknown
            && current.kind() == EntityKind::Patient
            && ![DEVICE, GROUP, LIST].contains(&key.resource_type.as_str());
        let Some(patient) = patients.sole().or(follows.then_some(&current)) else { continue };
        if prepare_version_move(gateway, patient, *patient == current, &stored, &body).await? {
            let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
            move_version(gateway, &snapshot, &home, patient, &stored).await?;
        }
    }
    Ok(())
}

/// Prepares a patient record to receive an earlier version of a resource. If the record is not the
/// current owner and its latest version number is lower, writes the version and a transfer marker
/// to raise that number. Returns whether the version can be moved there. It cannot if its number is
/// taken by the record's transfer marker, which must not be overwritten.
async fn prepare_version_move(
    gateway: &Gateway,
    patient: &EntityId,
    is_current: bool,
    stored: &StoredResource,
    body: &Value,
) -> Result<bool, ApiError> {
    let (key, version) = (&stored.meta.key, stored.meta.version);
    let snapshot = gateway.runtime.snapshot().await?;
    let latest = rows::version(&*snapshot, patient, key, None).await?;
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
    home: &EntityId,
    patient: &EntityId,
    stored: &StoredResource,
) -> Result<(), ApiError> {
    let mut before = rows::removal(home, stored);
    if let Some(placeholder) =
        rows::version(snapshot, patient, &stored.meta.key, Some(stored.meta.version)).await?
    {
        before.extend(rows::removal(patient, &placeholder));
    }
    match messages::of_version(gateway, snapshot, home, &stored.meta, patient).await? {
        Some(message) if message.is_exclusive => {
            gateway.runtime.archive(Some(patient), &message.content).await?;
            before.extend(message.removal);
        }
        Some(message) => before.push(messages::shared_row(patient, message.digest)),
        None => {}
    }
    Ok(rows::put(gateway, patient, stored, before).await?)
}
