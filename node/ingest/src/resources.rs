//! FHIR resources for other services of a node: searched, judged and audited as for any client.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use schema_types::ids::{EntityId, MessageDigest, SourceId, TenantId};
use schema_types::patient::Registration;
use serde_json::Value;

use crate::error::ApiError;
use crate::fhir::bundle;
use crate::fhir::exchange::Exchange;
use crate::fhir::index;
use crate::fhir::person_news::as_known;
use crate::fhir::read::{FoundResource, learned_at, person};
use crate::fhir::search::{Searcher, search};
use crate::fhir::stored;
use crate::gateway::{Caller, Gateway};
use crate::http::request::pairs;

pub use crate::fhir::renewed_snapshot::RenewedSnapshot;

/// The resources of a type that a query finds, with those that it includes; at most about
/// `resources_max`, and whether there are more.
///
/// # Errors
/// As a search at the FHIR interface.
pub async fn find(
    gateway: &Gateway,
    caller: &Caller,
    (resource_type, query): (&str, &str),
    resources_max: usize,
) -> Result<(Vec<Value>, bool), ApiError> {
    let searcher = Searcher::new(gateway, caller, "");
    let (mut found, mut asked) = (Vec::new(), pairs(query)?);
    loop {
        let mut bundle = Box::pin(search(&searcher, resource_type, &asked)).await?;
        if let Some(Value::Array(entries)) = bundle.get_mut("entry").map(Value::take) {
            found.extend(entries.into_iter().filter_map(|mut entry| {
                let resource = entry.get_mut("resource").map(Value::take)?;
                (resource["resourceType"] != "OperationOutcome").then_some(resource)
            }));
        }
        let links = bundle["link"].as_array().into_iter().flatten();
        let next = links.filter(|link| link["relation"] == "next").find_map(|link| {
            let (_, query) = link["url"].as_str()?.split_once('?')?;
            Some(query.to_owned())
        });
        let Some(next) = next else { return Ok((found, false)) };
        if found.len() >= resources_max {
            return Ok((found, true));
        }
        asked = pairs(&next)?;
    }
}

/// Stores a transaction that another service made of what it was sent: all or nothing, judged and
/// recorded as that of a client. `raw` is what came, and is kept as a message is.
///
/// # Errors
/// As a transaction at the FHIR interface; a version that is no longer the newest is
/// `MED-FHIR-005`.
pub fn store(
    gateway: &Gateway,
    caller: &Caller,
    (source, raw): (&SourceId, Bytes),
    transaction: &Value,
) -> BoxFuture<'static, Result<(), ApiError>> {
    let sent = (source.clone(), MessageDigest::of(&raw), gateway.runtime.now());
    let body = Bytes::from(transaction.to_string());
    let exchange = Exchange::internal((gateway, caller), sent, (raw, body));
    // Erased, or the compiler gives up on the types of what waits for this.
    async move { bundle::process(&exchange).await.map(drop) }.boxed()
}

/// The entity that owns a resource, deleted or not. No access check, no audit record.
///
/// # Errors
/// When the store cannot be read.
pub async fn owner(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<EntityId>, ApiError> {
    Ok(owner_in(snapshot, &gateway.tenant, (resource_type, id)).await?)
}

/// Like [`owner`], for a store that no node serves.
///
/// # Errors
/// When the store cannot be read.
pub async fn owner_in(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (resource_type, id): (&str, &str),
) -> Result<Option<EntityId>, SubmitError> {
    Ok(index::owner(snapshot, tenant, resource_type, id).await?.map(|owner| owner.entity))
}

/// The latest version of a resource that is no deletion. No access check, no audit record.
///
/// # Errors
/// When the store cannot be read.
pub async fn latest_content(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, ApiError> {
    let Some(owner) = owner(gateway, snapshot, (resource_type, id)).await? else { return Ok(None) };
    let mut version = None;
    while let Some(found) = query::resource(snapshot, &owner, resource_type, id, version).await? {
        let content = stored::shown(&found, &owner)?;
        if content.is_some() || found.meta.version <= 1 {
            return Ok(content);
        }
        version = Some(found.meta.version - 1);
    }
    Ok(None)
}

/// A test whether two names denote one assigning authority, by the aliases registered now.
///
/// # Errors
/// When the store cannot be read.
pub async fn same_authority(gateway: &Gateway) -> Result<schema_dicom::SameAuthority, ApiError> {
    let known = gateway.registry.current(gateway).await?;
    Ok(std::sync::Arc::new(move |one: &str, other: &str| known.authorities.are_same(one, other)))
}

/// The same for a resource of which only type and id are known, whoever keeps it.
///
/// # Errors
/// When the store cannot be read.
pub async fn anywhere(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, ApiError> {
    let owner = index::owner(snapshot, &gateway.tenant, resource_type, id).await?;
    let owner = match owner {
        Some(owner) => owner.entity,
        None if resource_type == "Patient" => gateway.patient(id),
        None => return Ok(None),
    };
    current(gateway, snapshot, &owner, (resource_type, id)).await
}

/// A resource as it is now; `None` when it was deleted, or never was. For services that keep copies
/// and account for who sees them: nobody is asked here, and nothing is recorded.
///
/// # Errors
/// When the store cannot be read.
pub async fn current(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, ApiError> {
    let is_person = resource_type == "Patient" && id == owner.key();
    let found = query::resource(snapshot, owner, resource_type, id, None).await?;
    if let Some(found) = found {
        let Some(resource) = stored::shown(&found, owner)? else { return Ok(None) };
        if !is_person {
            return Ok(Some(resource));
        }
        let (version, updated_at) = (found.meta.version, found.meta.updated_at);
        let written = FoundResource { resource, version, updated_at };
        return Ok(Some(as_known((gateway, snapshot), owner, written).await?.resource));
    }
    if !is_person {
        return Ok(None);
    }
    let loaded = load::load::<Patient>(snapshot, owner).await?;
    if loaded.state.registration == Registration::Unknown {
        return Ok(None);
    }
    let known = gateway.registry.current(gateway).await?;
    let version = (loaded.sequence, learned_at(snapshot, owner).await?);
    Ok(Some(person(owner.key(), &loaded.state, version, &known.authorities).resource))
}
