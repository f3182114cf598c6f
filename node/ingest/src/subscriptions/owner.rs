//! On whose authority something is delivered: that of who subscribed, with the rights that they
//! have by now.

use std::sync::Arc;

use actors_core::{Authority, Entity};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::{Patient, Withheld};
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::MICROS_PER_SECOND;

use super::rows::Registration;
use crate::error::ApiError;
use crate::fhir::scopes::{READ, Scopes, for_fhir};
use crate::fhir::{guard, stored};
use crate::gateway::{Caller, Gateway};
use crate::resources;

/// What names of a provider have, which the directory does not know.
const OF_PROVIDER: char = '#';

/// Who subscribed, as somebody who asks; `None` once they may not any more.
pub(crate) fn subscriber(gateway: &Gateway, registration: &Registration) -> Option<Caller> {
    let Registration { principal, purpose, authority, at, .. } = registration;
    let mut caller = Caller::new(principal.clone(), purpose.clone(), authority.clone());
    let (Some(security), Authority::Granted(grant)) = (&gateway.security, authority) else {
        let is_known = gateway.security.is_none() || *authority == Authority::Internal;
        return is_known.then_some(caller);
    };
    let name = principal.as_str();
    let since = u64::try_from(*at / MICROS_PER_SECOND).unwrap_or_default();
    if security.revoked().get(name).is_some_and(|ended| *ended >= since) {
        return None;
    }
    if name.contains(OF_PROVIDER) {
        return Some(caller);
    }
    let known = security.everybody().into_iter().find(|one| one.name == name && !one.is_locked)?;
    let mut grant = (**grant).clone();
    (grant.roles, grant.facilities) = (known.rights.roles, known.rights.facilities);
    caller.authority = Authority::Granted(Arc::new(grant));
    Some(caller)
}

/// Whether somebody would be shown a version of a resource (0: the latest). Nothing is disclosed
/// yet, so nothing is audited.
pub(crate) async fn may_see_version(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    caller: &Caller,
    (owner, key, version): (&EntityId, &ResourceKey, u64),
) -> Result<bool, ApiError> {
    let caller = &for_fhir(gateway, caller).await?;
    let scopes = Scopes::of(gateway, caller);
    let (of, id) = (key.resource_type.as_str(), key.id.as_str());
    if !scopes.allows_type(of, READ) || !may_see((gateway, snapshot), caller, (owner, key)).await? {
        return Ok(false);
    }
    let number = Some(version).filter(|number| *number > 0);
    if guard::applies(owner, of) {
        let stored = query::resource(snapshot, owner, of, id, number).await?;
        let body = stored.as_ref().and_then(stored::json).unwrap_or_default();
        // Criteria are evaluated on the whole resource.
        if !guard::is_fully_visible((gateway, caller), (owner, key), &body).await? {
            return Ok(false);
        }
    }
    if scopes.is_by_type() {
        return Ok(true);
    }
    let in_scope = match query::resource(snapshot, owner, of, id, number).await? {
        Some(stored) => scopes.permits_stored((owner, &stored), READ).await,
        None => match resources::current(gateway, snapshot, owner, (of, id)).await? {
            Some(person) => scopes.permits((owner, &person), READ).await,
            None => Ok(false),
        },
    };
    // A filter that cannot be evaluated permits nothing, and must not stop other subscriptions.
    in_scope.or_else(|error| if error.is_transient() { Err(error) } else { Ok(false) })
}

/// Whether policies, consents and labels let somebody read a resource.
pub(crate) async fn may_see(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    caller: &Caller,
    (owner, key): (&EntityId, &ResourceKey),
) -> Result<bool, SubmitError> {
    let operation = format!("fhir-read {}", key.resource_type);
    let (runtime, request) = (&gateway.runtime, caller.asking());
    Ok(match owner.kind() {
        EntityKind::Patient => {
            let state = load::load::<Patient>(snapshot, owner).await?.state;
            let labels = runtime.withheld_labels::<Patient>(request, (owner, &state));
            runtime.may_read::<Patient>(request, (owner, &state), &operation)
                && !Withheld::of(&state, &labels).hides(key)
        }
        EntityKind::Device => {
            let state = state::<Device>(snapshot, owner).await?;
            runtime.may_read::<Device>(request, (owner, &state), &operation)
        }
        EntityKind::Facility => {
            let state = state::<Facility>(snapshot, owner).await?;
            runtime.may_read::<Facility>(request, (owner, &state), &operation)
        }
    })
}

async fn state<E: Entity>(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
) -> Result<E::State, SubmitError> {
    Ok(load::load::<E>(snapshot, owner).await?.state)
}
