//! Authorisation of deliveries. Notifications are sent on the subscriber's authority, with the
//! subscriber's current permissions.

use std::sync::Arc;

use actors_core::{Authority, Entity};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::{Patient, Withheld};
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use node_gateway::authorizations;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::MICROS_PER_SECOND;
use serde_json::Value;

use crate::read::scopes::{READ, Scopes, for_fhir};
use crate::read::{current, guard};
use crate::subscription::rows::Registration;

/// Returns the subscriber with their current permissions. `None` if they have lost access or the
/// subscribing app's authorization has ended.
///
/// # Errors
///
/// Fails if the subscriber's authorizations cannot be read.
pub async fn subscriber(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    registration: &Registration,
) -> Result<Option<Caller>, SubmitError> {
    let Registration { principal, purpose, authority, authorization, at, .. } = registration;
    let caller = |authority| Caller::new(principal.clone(), purpose.clone(), authority);
    let (Some(security), Authority::Granted(grant)) = (&gateway.security, authority) else {
        let is_known = gateway.security.is_none() || *authority == Authority::Internal;
        return Ok(is_known.then(|| caller(authority.clone())));
    };
    let name = principal.as_str();
    let since = u64::try_from(*at / MICROS_PER_SECOND).unwrap_or_default();
    let is_ended = security.revoked().get(name).is_some_and(|ended| *ended >= since);
    let Some(mut grant) = security.current_grant(name, grant).filter(|_| !is_ended) else {
        return Ok(None);
    };
    // Consents can name the user's Practitioner, which may have been set after subscribing.
    if let Some(account) = security.account(name) {
        grant.practitioner = account.practitioner;
    }
    if let Some(id) = authorization {
        let all = authorizations::in_snapshot(gateway, snapshot, name).await?;
        let current = all.iter().find(|one| one.id == *id);
        let Some(app) = current.and_then(|one| security.app(&one.client_id)) else {
            return Ok(None);
        };
        grant.scopes = Some(app.grantable(&grant.scopes.take().unwrap_or_default().join(" ")));
    }
    Ok(Some(caller(Authority::Granted(Arc::new(grant)))))
}

/// Returns the masked form of a resource that the caller may see only in part. Subscription filters
/// must be evaluated on it, so that a match reveals nothing that is withheld. Returns `None` if the
/// resource is entirely visible or entirely hidden; [`may_see_version`] distinguishes the two.
///
/// # Errors
///
/// Fails if the data needed for the access decision cannot be read.
pub async fn masked_form(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<Option<Value>, SubmitError> {
    let caller = &for_fhir(gateway, caller).await?;
    if guard::is_fully_visible(gateway, caller, owner, key, resource).await? {
        return Ok(None);
    }
    Box::pin(guard::visible(gateway, caller, owner, key, resource.clone())).await
}

/// Returns whether the caller may read a version of a resource (0 for the latest). Nothing is
/// disclosed yet, so nothing is audited.
///
/// # Errors
///
/// Fails if the data needed for the access decision cannot be read.
pub async fn may_see_version(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    version: u64,
) -> Result<bool, ApiError> {
    let caller = &for_fhir(gateway, caller).await?;
    let scopes = Scopes::of(gateway, caller);
    let (of, id) = (key.resource_type.as_str(), key.id.as_str());
    if !scopes.allows_type(of, READ) || !may_see(gateway, snapshot, caller, owner, key).await? {
        return Ok(false);
    }
    let number = Some(version).filter(|number| *number > 0);
    if guard::applies(owner, of) {
        let stored = query::resource(snapshot, owner, of, id, number).await?;
        let body = stored.map(|one| guard::body(owner, &one)).transpose()?.unwrap_or_default();
        if guard::is_hidden(gateway, caller, owner, key, &body).await? {
            return Ok(false);
        }
    }
    if scopes.is_by_type() {
        return Ok(true);
    }
    let in_scope = match query::resource(snapshot, owner, of, id, number).await? {
        Some(stored) => scopes.permits_stored(owner, &stored, READ).await,
        None => match current::current(gateway, snapshot, owner, (of, id)).await? {
            Some(person) => scopes.permits(owner, &person, READ).await,
            None => Ok(false),
        },
    };
    // A filter that cannot be evaluated permits nothing, and must not stop other subscriptions.
    in_scope.or_else(|error| if error.is_transient() { Err(error) } else { Ok(false) })
}

/// Returns whether policies, consents and security labels allow the caller to read a resource.
pub(crate) async fn may_see(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
) -> Result<bool, SubmitError> {
    let operation = format!("fhir-read {}", key.resource_type);
    let (runtime, request) = (&gateway.runtime, caller.access_request());
    Ok(match owner.kind() {
        EntityKind::Patient => {
            let state = load::load::<Patient>(snapshot, owner).await?.state;
            let labels = runtime.withheld_labels::<Patient>(request, owner, &state);
            runtime.may_read::<Patient>(request, owner, &state, &operation)
                && !Withheld::of(&state, &labels).hides(key)
        }
        EntityKind::Device => {
            let state = state::<Device>(snapshot, owner).await?;
            runtime.may_read::<Device>(request, owner, &state, &operation)
        }
        EntityKind::Facility => {
            let state = state::<Facility>(snapshot, owner).await?;
            runtime.may_read::<Facility>(request, owner, &state, &operation)
        }
    })
}

async fn state<E: Entity>(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
) -> Result<E::State, SubmitError> {
    Ok(load::load::<E>(snapshot, owner).await?.state)
}
