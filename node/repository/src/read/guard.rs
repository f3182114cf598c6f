//! Read access checks that the entity owning a resource cannot make on its own. A resource may
//! concern patients other than its owner or inherit their security labels (see the `linked`
//! module), a device's Observation belongs to the patient wearing the device, and a Subscription
//! belongs to its creator. The owner's own access check must already have passed.

mod cohort;
mod displays;
mod shared;
mod wearer;

use actors_core::access::Facts;
use actors_patient::Withheld;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use node_gateway::context::{Caller, Gateway};
use node_gateway::disclosure::Disclosure;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_fhir::extract::security_labels;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::read_origin;
use super::search::FoundMatch;
use crate::linked::patients::{self, Names};
use crate::linked::{self, BINARY, BUNDLE, DEVICE, mentions, redact};
use crate::stored::{self, SUBSCRIPTION};
use crate::subscription::creator;

/// Returns whether these checks can hide an entire resource of this type stored under `owner`. If
/// not, they can at most mask parts of it.
pub(crate) fn applies(owner: &EntityId, resource_type: &str) -> bool {
    if owner.kind() == EntityKind::Patient {
        return linked::is_filed(resource_type) && ![BUNDLE, DEVICE].contains(&resource_type);
    }
    linked::is_outside(owner, resource_type)
        || crate::device::wearer::applies(owner, resource_type)
        || resource_type == SUBSCRIPTION
}

/// Like `applies`, but `false` if the owner is a patient record that withholds nothing from the
/// caller. A Binary can be hidden even then.
pub fn can_hide(owner: &EntityId, withheld: &Withheld, resource_type: &str) -> bool {
    let is_open = owner.kind() == EntityKind::Patient && withheld.is_empty();
    (!is_open || resource_type == BINARY) && applies(owner, resource_type)
}

/// Returns whether the policies allow the caller to read data with a security label in general,
/// independently of any specific patient.
pub(crate) fn sees_label(gateway: &Gateway, caller: &Caller, label: &str) -> bool {
    let facts = Facts { labels: vec![label.to_owned()], ..Facts::default() };
    gateway.runtime.may_query(caller.access_request(), &gateway.patient("*"), facts)
}

/// Returns the JSON of a stored version as needed for the checks, or null for a deletion.
pub(crate) fn body(owner: &EntityId, stored: &StoredResource) -> Result<Value, SubmitError> {
    let is_measured = crate::device::wearer::applies(owner, &stored.meta.key.resource_type);
    let body =
        if is_measured { stored::to_client_json(stored, owner)? } else { stored::json(stored) };
    Ok(body.unwrap_or_default())
}

/// The access decision for one resource version.
#[derive(Default)]
struct Decision {
    /// Whether the entire resource is hidden.
    is_hidden: bool,
    /// The patient whose access check caused the resource to be hidden.
    refused_by: Option<EntityId>,
    /// The references that are removed or masked.
    withheld: Names,
    /// The references that lose only their display texts.
    undisplayed: Names,
    /// Whether the caller may read at least one of the resource's patients.
    is_reader: bool,
    /// Whether the query of a cohort is also removed.
    hides_query: bool,
    /// The patients, other than the owner, whose data the resource discloses.
    disclosure: Option<Disclosure>,
}

impl Decision {
    fn refused_by(patient: &EntityId) -> Self {
        Self { is_hidden: true, refused_by: Some(patient.clone()), ..Self::default() }
    }

    fn is_redacted(&self) -> bool {
        !self.withheld.is_empty() || !self.undisplayed.is_empty()
    }

    fn apply(&self, resource: Value) -> Option<Value> {
        if self.is_hidden || !self.is_redacted() {
            return (!self.is_hidden).then_some(resource);
        }
        let mut resource = redact::without(resource, &self.withheld);
        displays::remove(&mut resource, &self.undisplayed);
        if self.hides_query {
            cohort::remove_query(&mut resource);
        }
        redact::label(&mut resource);
        Some(resource)
    }

    async fn record(
        self,
        gateway: &Gateway,
        caller: &Caller,
        key: &ResourceKey,
    ) -> Result<(), SubmitError> {
        if let Some(patient) = self.refused_by {
            let operation = operation(key);
            let denied = AuditOutcome::Denied(ErrorCode::AccessDenied);
            let draft = gateway.draft(
                caller,
                &read_origin(gateway),
                patient,
                AuditAction::Read,
                operation.as_str(),
                denied,
            );
            gateway.audit_access_once(caller, draft).await?;
        } else if let Some(disclosure) = self.disclosure {
            Box::pin(disclosure.release(())).await?.into_inner();
        }
        Ok(())
    }
}

fn operation(key: &ResourceKey) -> String {
    format!("fhir-read {}", key.resource_type)
}

/// Makes the access decision for a resource. `resource` is null for a deletion.
async fn decide(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let mut decision = decide_content(gateway, caller, owner, key, resource).await?;
    let is_divisible = !linked::is_indivisible(&key.resource_type);
    if owner.kind() == EntityKind::Patient && is_divisible && !decision.is_hidden {
        decision.undisplayed = displays::withheld(gateway, caller, owner, resource).await?;
    }
    Ok(decision)
}

async fn decide_content(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let is_measured = crate::device::wearer::applies(owner, &key.resource_type);
    if key.resource_type != SUBSCRIPTION && !is_measured && !linked::is_linked(owner, resource) {
        return Ok(Decision::default());
    }
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    if key.resource_type == SUBSCRIPTION {
        let is_hidden = !creator::may_manage(gateway, caller, &snapshot, &key.id).await?;
        return Ok(Decision { is_hidden, ..Decision::default() });
    }
    if is_measured {
        return wearer::decide(gateway, caller, &snapshot, owner, key, resource).boxed().await;
    }
    decide_linked(gateway, caller, &snapshot, owner, key, resource).boxed().await
}

async fn decide_linked(
    gateway: &Gateway,
    caller: &Caller,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let labels = security_labels(resource);
    if linked::is_cohort(resource) {
        return Box::pin(cohort::decide(gateway, caller, snapshot, resource, &labels)).await;
    }
    shared::decide(gateway, caller, snapshot, owner, key, resource, &labels).await
}

/// Returns the part of a resource that the caller may see, for search matching. Writes no audit
/// record.
///
/// # Errors
///
/// Fails if the data needed for the access decision cannot be read.
pub async fn visible(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: Value,
) -> Result<Option<Value>, SubmitError> {
    Ok(decide(gateway, caller, owner, key, &resource).await?.apply(resource))
}

/// Returns whether the caller may see no part of the resource. Writes no audit record.
pub(crate) async fn is_hidden(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<bool, SubmitError> {
    Ok(decide_content(gateway, caller, owner, key, resource).await?.is_hidden)
}

/// Returns whether the caller may see the entire resource. Writes no audit record.
pub(crate) async fn is_fully_visible(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<bool, SubmitError> {
    let decision = decide_content(gateway, caller, owner, key, resource).await?;
    Ok(!decision.is_hidden && decision.withheld.is_empty())
}

/// Whether a resource has display texts or narratives that the caller may not see.
pub(crate) async fn withholds_texts(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: &Value,
) -> Result<bool, SubmitError> {
    Ok(!decide(gateway, caller, owner, key, resource).await?.undisplayed.is_empty())
}

/// Whether replacing or deleting a resource would remove references that are masked for the caller.
pub(crate) async fn would_lose(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    former: &Value,
    new: Option<&Value>,
) -> Result<bool, SubmitError> {
    let decision = decide_content(gateway, caller, owner, key, former).await?;
    let is_masked = decision.is_reader && !decision.is_hidden && !decision.withheld.is_empty();
    Ok(is_masked && new.is_none_or(|new| !decision.withheld.is_subset(&patients::names_in(new))))
}

/// Audits the access for each patient concerned, then returns the part of the resource that may be
/// sent to the caller.
pub(crate) async fn disclose(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    resource: Value,
) -> Result<Option<Value>, SubmitError> {
    let decision = decide(gateway, caller, owner, key, &resource).await?;
    let resource = decision.apply(resource);
    decision.record(gateway, caller, key).await?;
    Ok(resource)
}

/// Audits a match that came from [`visible`]; returns whether it may still be sent.
pub(crate) async fn audit_match(
    gateway: &Gateway,
    caller: &Caller,
    found: &FoundMatch,
) -> Result<bool, SubmitError> {
    let key = found.key();
    let decision = decide_content(gateway, caller, &found.owner, &key, &found.resource).await?;
    let is_shown = !decision.is_hidden && decision.withheld.is_empty();
    decision.record(gateway, caller, &key).await?;
    Ok(is_shown)
}

/// Like [`disclose`], for a stored version.
///
/// # Errors
///
/// Fails if the resource or the data for the access decision cannot be read, or auditing fails.
pub async fn disclose_stored(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    mut stored: StoredResource,
) -> Result<Option<StoredResource>, SubmitError> {
    let key = stored.meta.key.clone();
    let may_be_masked = || {
        owner.kind() == EntityKind::Patient
            && (mentions::may_mention_others(owner, &stored) || displays::may_have_texts(&stored))
    };
    if !applies(owner, &key.resource_type) && !may_be_masked() {
        return Ok(Some(stored));
    }
    let body = body(owner, &stored)?;
    let decision = Box::pin(decide(gateway, caller, owner, &key, &body)).await?;
    let is_shown = !decision.is_hidden;
    if decision.is_redacted()
        && let Some(masked) = decision.apply(body)
    {
        stored.body = StoredBody::Json(Phi::new(masked.to_string().into_bytes()));
    }
    Box::pin(decision.record(gateway, caller, &key)).await?;
    Ok(is_shown.then_some(stored))
}
