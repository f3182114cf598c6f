//! Registers a subscription in the commit that stores its resource, whichever interface it arrives
//! through. The subscription is validated first, and rejected if it cannot be served.

use std::collections::BTreeMap;

use actors_core::Authority;
use actors_runtime::{SubmitError, trail};
use actors_store::{Mutation, Snapshot};
use node_gateway::error::ApiError;
use schema_fhir::{FhirError, Resource};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::exchange::Exchange;
use crate::read::scopes::READ;
use crate::stored::SUBSCRIPTION;
use crate::subscription::creator;
use crate::subscription::limits::SUBSCRIPTIONS_MAX;
use crate::subscription::rows::{self, Registration};
use crate::subscription::terms::Terms;

/// The Subscription to store, and the row that registers it.
pub(crate) struct Registered {
    pub(crate) resource: Resource,
    pub(crate) row: Mutation,
}

fn limit_exceeded(reason: String) -> ApiError {
    let problem = FhirError::new(ErrorCode::EntityLimit, SUBSCRIPTION, reason);
    problem.with_status(422).with_issue_type("too-costly").into()
}

/// Validates and registers a resource that is about to be stored. Returns `None` for other resource
/// types and for the service's own status updates.
///
/// # Errors
/// Fails with status 422 and the reason if the subscription cannot be served.
pub(crate) async fn register(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    resource: &Resource,
) -> Result<Option<Registered>, ApiError> {
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    let is_ours = caller.authority == Authority::Internal;
    if resource.resource_type() != SUBSCRIPTION || is_ours {
        return Ok(None);
    }
    let (tenant, id) = (&gateway.tenant, resource.id().unwrap_or_default());
    creator::check_update(exchange, snapshot, id).await?;
    let resource = &creator::with_stored_headers(gateway, snapshot, resource).await?;
    let status = resource.value().get("status").and_then(Value::as_str).unwrap_or_default();
    let is_wanted = !matches!(status, "off" | "error");
    if is_wanted {
        let terms = Terms::read(resource.value(), &gateway.limits.hooks, &exchange.base_url)?;
        let mut types = schema_fhir_r4::definitions::resource_types().to_vec();
        types.retain(|of| terms.covers_type(of));
        exchange.scopes().narrow(&types, READ).await?;
        if terms.ends_at.is_some_and(|end| end <= gateway.runtime.now()) {
            let reason = "the end time is in the past";
            let problem = FhirError::new(ErrorCode::FhirStructure, "Subscription.end", reason);
            return Err(problem.with_status(422).into());
        }
        if let Authority::Granted(grant) = &caller.authority
            && grant.is_emergency
        {
            let reason = "a break-glass token cannot create a subscription";
            return Err(ApiError::new(ErrorCode::AccessDenied, reason));
        }
    }
    let before = rows::registration(snapshot, tenant, id).await?;
    if before.is_none() && rows::is_full(snapshot, tenant).await? {
        return Err(limit_exceeded(format!(
            "the limit of {SUBSCRIPTIONS_MAX} subscriptions has been reached"
        )));
    }
    // Updating an active subscription keeps its start position, so that no events are missed.
    let start = match before.filter(|before| before.is_wanted) {
        Some(before) => before.start,
        None => audit_log_ends(snapshot).await?,
    };
    let registration = Registration {
        name: gateway.fresh_id(),
        principal: caller.principal.clone(),
        purpose: caller.purpose.clone(),
        authority: caller.authority.clone(),
        authorization: caller.authorization.clone(),
        base_url: exchange.base_url.clone(),
        is_wanted,
        at: gateway.runtime.now().unix_micros(),
        start,
    };
    let row = rows::registration_row(tenant, id, &registration);
    let resource = if is_wanted { with_requested_status(resource) } else { resource.clone() };
    Ok(Some(Registered { resource, row }))
}

/// Returns the current end of each shard's audit log. Only later records produce events.
///
/// # Errors
///
/// Fails if the audit log cannot be read.
pub async fn audit_log_ends(snapshot: &dyn Snapshot) -> Result<BTreeMap<u16, u64>, SubmitError> {
    let mut ends = BTreeMap::new();
    for shard in trail::shards(snapshot).await? {
        let head = trail::newest_head(snapshot, shard).await?;
        ends.insert(shard, head.map_or(0, |head| head.head.size));
    }
    Ok(ends)
}

/// Resets the status to `requested`, because only the server may activate a subscription.
fn with_requested_status(resource: &Resource) -> Resource {
    let mut value = resource.value().clone();
    if let Some(map) = value.as_object_mut() {
        map.insert("status".to_owned(), json!("requested"));
        map.shift_remove("error");
    }
    Resource::from_value(value).unwrap_or_else(|_| resource.clone())
}
