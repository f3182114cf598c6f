//! A Subscription belongs to the principal who created it, and its headers are write-only.

use actors_core::Authority;
use actors_runtime::{SubmitError, query};
use actors_store::{Mutation, Snapshot, keys};
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use schema_fhir::Resource;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{PrincipalId, TenantId};
use serde_json::Value;

use super::rows;
use crate::exchange::Exchange;
use crate::stored::{self, SUBSCRIPTION};

/// Returns the key of the row that records the creator of a deleted subscription. The creator still
/// owns the subscription's version history.
fn key(tenant: &TenantId, id: &str) -> Bytes {
    keys::index("subscription-creator", tenant.as_str()).text(id).finish()
}

/// Returns a subscription's creator. `None` for a new id, and for a subscription stored before
/// subscriptions were supported.
async fn creator(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    id: &str,
) -> Result<Option<PrincipalId>, SubmitError> {
    if let Some(registration) = rows::registration(snapshot, tenant, id).await? {
        return Ok(Some(registration.principal));
    }
    let name = snapshot.get(&key(tenant, id)).await?;
    Ok(name.map(|name| PrincipalId::new(String::from_utf8_lossy(&name).into_owned())))
}

/// Returns whether a caller may read and delete a subscription. Its creator may, and so may anyone
/// permitted to end sessions, in order to remove the subscriptions of users who have left.
pub(crate) async fn may_manage(
    gateway: &Gateway,
    caller: &Caller,
    snapshot: &dyn Snapshot,
    id: &str,
) -> Result<bool, SubmitError> {
    let creator = creator(snapshot, &gateway.tenant, id).await?;
    Ok(creator.is_none_or(|creator| creator == caller.principal)
        || caller.authority == Authority::Internal
        || (gateway.security.is_some()
            && gateway.is_allowed(
                caller,
                AuditAction::Execute,
                &gateway.facility("sessions"),
                "subscriptions",
            )))
}

/// Denies an update by anyone but the creator.
pub(crate) async fn check_update(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    id: &str,
) -> Result<(), ApiError> {
    let creator = creator(snapshot, &exchange.gateway.tenant, id).await?;
    if creator.is_none_or(|creator| creator == exchange.caller.principal) {
        return Ok(());
    }
    Err(denied(exchange, AuditAction::Update, "fhir-update Subscription").await)
}

/// Checks a deletion, and returns the mutations that go into its commit.
pub(crate) async fn plan_delete(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    id: &str,
) -> Result<Vec<Mutation>, ApiError> {
    let tenant = &exchange.gateway.tenant;
    if !may_manage(&exchange.gateway, &exchange.caller, snapshot, id).await? {
        return Err(denied(exchange, AuditAction::Delete, "fhir-delete Subscription").await);
    }
    let mut rows = rows::deletion_mutations(tenant, id);
    if let Some(creator) = creator(snapshot, tenant, id).await? {
        rows.push(Mutation::set(key(tenant, id), creator.as_str().as_bytes().to_vec()));
    }
    Ok(rows)
}

async fn denied(exchange: &Exchange, action: AuditAction, operation: &str) -> ApiError {
    let (gateway, code) = (&exchange.gateway, ErrorCode::AccessDenied);
    let (outcome, directory) = (AuditOutcome::Denied(code), gateway.directory(SUBSCRIPTION));
    let draft = gateway.draft(
        &exchange.caller,
        &exchange.origin(""),
        directory,
        action,
        operation,
        outcome,
    );
    match gateway.runtime.record(draft, Vec::new()).await {
        Ok(()) => ApiError::new(code, "the subscription belongs to another user"),
        Err(error) => error.into(),
    }
}

/// Returns the Subscription with the headers of the stored version, unless it has its own.
pub(crate) async fn with_stored_headers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    subscription: &Resource,
) -> Result<Resource, ApiError> {
    let (directory, id) = (gateway.directory(SUBSCRIPTION), subscription.id().unwrap_or_default());
    let former = query::resource(snapshot, &directory, SUBSCRIPTION, id, None).await?;
    let former = former.as_ref().and_then(stored::json).unwrap_or_default();
    let mut value = subscription.value().clone();
    if let Some(channel) = value.get_mut("channel").and_then(Value::as_object_mut)
        && let Some(headers) = former["channel"].get("header")
    {
        channel.entry("header").or_insert_with(|| headers.clone());
    }
    Ok(Resource::from_value(value)?)
}
