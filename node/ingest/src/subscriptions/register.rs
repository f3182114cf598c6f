//! Subscriptions take effect when they are stored, in the same commit, whichever way they come.
//! What is wanted is checked first, and refused when it cannot be served.

use std::collections::BTreeMap;

use actors_core::Authority;
use actors_runtime::{SubmitError, trail};
use actors_store::{Mutation, Snapshot};
use schema_fhir::{FhirError, Resource};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::creator;
use super::limits::SUBSCRIPTIONS_MAX;
use super::rows::{self, Registration};
use super::terms::Terms;
use crate::error::ApiError;
use crate::fhir::exchange::Exchange;
use crate::fhir::scopes::READ;

/// The type of resource that this is about.
pub(crate) const SUBSCRIPTION: &str = "Subscription";

/// A subscription as it is stored, and what makes it take effect.
pub(crate) struct Registered {
    pub(crate) resource: Resource,
    pub(crate) row: Mutation,
}

fn refused(reason: String) -> ApiError {
    let problem = FhirError::new(ErrorCode::EntityLimit, SUBSCRIPTION, reason);
    problem.with_status(422).with_issue_type("too-costly").into()
}

/// Checks a resource that is to be stored; `None` for other types, and for what the service itself
/// notes in a subscription.
///
/// # Errors
/// 422 with the reason when it cannot be served.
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
    let resource = &creator::with_headers_kept(gateway, snapshot, resource).await?;
    let status = resource.value().get("status").and_then(Value::as_str).unwrap_or_default();
    let is_wanted = !matches!(status, "off" | "error");
    if is_wanted {
        let terms = Terms::read(resource.value(), &gateway.limits.hooks, &exchange.base_url)?;
        let mut types = schema_r4::definitions::resource_types().to_vec();
        types.retain(|of| terms.is_about(of));
        exchange.scopes().narrow(&types, READ).await?;
        if terms.ends_at.is_some_and(|end| end <= gateway.runtime.now()) {
            let reason = "the end is over already";
            let problem = FhirError::new(ErrorCode::FhirStructure, "Subscription.end", reason);
            return Err(problem.with_status(422).into());
        }
        if let Authority::Granted(grant) = &caller.authority
            && grant.is_emergency
        {
            let reason = "what an emergency allows ends with it, and is no reason to subscribe";
            return Err(ApiError::new(ErrorCode::AccessDenied, reason));
        }
    }
    let before = rows::registration(snapshot, tenant, id).await?;
    if before.is_none() && rows::is_full(snapshot, tenant).await? {
        return Err(refused(format!("at most {SUBSCRIPTIONS_MAX} subscriptions are possible")));
    }
    // Who changes a subscription that is served misses nothing.
    let start = match before.filter(|before| before.is_wanted) {
        Some(before) => before.start,
        None => ends(snapshot).await?,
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
    let row = rows::registered(tenant, id, &registration);
    let resource = if is_wanted { requested(resource) } else { resource.clone() };
    Ok(Some(Registered { resource, row }))
}

/// The ends of all audit logs: what comes behind them counts.
pub(crate) async fn ends(snapshot: &dyn Snapshot) -> Result<BTreeMap<u16, u64>, SubmitError> {
    let mut ends = BTreeMap::new();
    for shard in trail::shards(snapshot).await? {
        let head = trail::newest_head(snapshot, shard).await?;
        ends.insert(shard, head.map_or(0, |head| head.head.size));
    }
    Ok(ends)
}

/// Only the server says that a subscription is active.
fn requested(resource: &Resource) -> Resource {
    let mut value = resource.value().clone();
    if let Some(map) = value.as_object_mut() {
        map.insert("status".to_owned(), json!("requested"));
        map.shift_remove("error");
    }
    Resource::from_value(value).unwrap_or_else(|_| resource.clone())
}
