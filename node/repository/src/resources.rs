//! FHIR resource access for other services of a node. Searches and writes are authorised and
//! audited as for any client.

use std::sync::Arc;

use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::query_string::pairs;
use node_gateway::{identity, resource_index};
use schema_types::ids::{EntityId, MessageDigest, SourceId, TenantId};
use serde_json::Value;

use crate::exchange::Exchange;
use crate::read::current::current;
use crate::read::search::{Searcher, search};
use crate::{bundle, stored};

/// Searches for resources of a type. Returns up to about `resources_max` matches and included
/// resources, and whether there are more.
///
/// # Errors
/// Fails in the same cases as a FHIR search.
pub async fn find(
    gateway: &Gateway,
    caller: &Caller,
    resource_type: &str,
    query: &str,
    resources_max: usize,
) -> Result<(Vec<Value>, bool), ApiError> {
    let searcher = Searcher::new(gateway, caller, "");
    let (mut found, mut parameters) = (Vec::new(), pairs(query)?);
    loop {
        let mut bundle = Box::pin(search(&searcher, resource_type, &parameters)).await?;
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
        parameters = pairs(&next)?;
    }
}

/// Stores a transaction that another service converted from its input. It is atomic, and is
/// authorised and audited like a client's. `raw` is the original input, which is archived like a
/// message.
///
/// # Errors
/// Fails in the same cases as a FHIR transaction. A version that is no longer the latest yields
/// `MED-FHIR-005`.
pub fn store(
    gateway: &Gateway,
    caller: &Caller,
    source: &SourceId,
    raw: Bytes,
    transaction: &Value,
) -> BoxFuture<'static, Result<(), ApiError>> {
    let (message, now) = (MessageDigest::of(&raw), gateway.runtime.now());
    let exchange = Exchange::internal(gateway, caller, source.clone(), message, now, raw);
    let transaction = Arc::new(transaction.clone());
    // Type-erased, because otherwise the futures that await this exceed the compiler's limits.
    async move { bundle::process_converted(&exchange, transaction).await.map(drop) }.boxed()
}

/// Returns the entity that owns a resource, even a deleted one. Does not check or audit access.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn owner(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    id: &str,
) -> Result<Option<EntityId>, ApiError> {
    Ok(owner_in(snapshot, &gateway.tenant, (resource_type, id)).await?)
}

/// Like [`owner`], for a store that is not attached to a running node.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn owner_in(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (resource_type, id): (&str, &str),
) -> Result<Option<EntityId>, SubmitError> {
    Ok(resource_index::owner(snapshot, tenant, resource_type, id).await?.map(|owner| owner.entity))
}

/// Returns the latest version of a resource that is not a deletion. Does not check or audit access.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn latest_content(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, ApiError> {
    let Some(owner) = owner(gateway, snapshot, resource_type, id).await? else { return Ok(None) };
    let mut version = None;
    while let Some(found) = query::resource(snapshot, &owner, resource_type, id, version).await? {
        let content = stored::to_client_json(&found, &owner)?;
        if content.is_some() || found.meta.version <= 1 {
            return Ok(content);
        }
        version = Some(found.meta.version - 1);
    }
    Ok(None)
}

/// Returns a predicate for whether two names denote the same assigning authority, based on the
/// currently registered aliases.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn same_authority(gateway: &Gateway) -> Result<schema_dicom::SameAuthority, ApiError> {
    let known = identity::knowledge(gateway).await?;
    Ok(Arc::new(move |one: &str, other: &str| known.authorities.are_same(one, other)))
}

/// Returns the current version of a resource by type and id, regardless of its owner. Does not
/// check or audit access.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn current_by_id(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    id: &str,
) -> Result<Option<Value>, ApiError> {
    let owner = resource_index::owner(snapshot, &gateway.tenant, resource_type, id).await?;
    let owner = match owner {
        Some(owner) => owner.entity,
        None if resource_type == "Patient" => gateway.patient(id),
        None => return Ok(None),
    };
    current(gateway, snapshot, &owner, (resource_type, id)).await
}
