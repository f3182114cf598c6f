//! The part of a read decision that the owner of a resource cannot make: a linked resource may
//! concern other patients or inherit their labels, an Observation of a device is its wearer's, and
//! a Subscription is its creator's. Callers have asked the owner already.

mod cohort;
mod displays;
mod shared;
mod wearer;

use actors_core::access::Facts;
use actors_patient::Withheld;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::extract::security_labels;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::linked::patients::{self, Names};
use super::linked::{self, BINARY, BUNDLE, DEVICE, mentions, redact};
use super::read::question;
use super::renewed_snapshot::RenewedSnapshot;
use super::search::FoundMatch;
use super::{stored, worn};
use crate::disclosure::Disclosure;
use crate::gateway::{Caller, Gateway};
use crate::subscriptions::creator;
use crate::subscriptions::register::SUBSCRIPTION;

type Who<'a> = (&'a Gateway, &'a Caller);

/// Whether this check can hide resources of a type at an owner. Others are at most masked.
pub(crate) fn applies(owner: &EntityId, resource_type: &str) -> bool {
    if owner.kind() == EntityKind::Patient {
        return linked::is_filed(resource_type) && ![BUNDLE, DEVICE].contains(&resource_type);
    }
    linked::is_outside(owner, resource_type)
        || worn::applies(owner, resource_type)
        || resource_type == SUBSCRIPTION
}

/// The same for a caller from whom the owner withholds this much.
pub(crate) fn can_hide((owner, withheld): (&EntityId, &Withheld), resource_type: &str) -> bool {
    let is_open = owner.kind() == EntityKind::Patient && withheld.is_empty();
    (!is_open || resource_type == BINARY) && applies(owner, resource_type)
}

/// Whether the caller may see data with a label without a patient's permit.
pub(super) fn sees_label((gateway, caller): Who<'_>, label: &str) -> bool {
    let facts = Facts { labels: vec![label.to_owned()], ..Facts::default() };
    gateway.runtime.may_look(caller.asking(), &gateway.patient("*"), facts)
}

/// What the check needs of a stored version; null for a deletion.
pub(crate) fn body(owner: &EntityId, stored: &StoredResource) -> Result<Value, SubmitError> {
    let is_measured = worn::applies(owner, &stored.meta.key.resource_type);
    let body = if is_measured { stored::shown(stored, owner)? } else { stored::json(stored) };
    Ok(body.unwrap_or_default())
}

/// The decision about one version.
#[derive(Default)]
struct Decision {
    /// Whether nothing of it may be shown.
    is_hidden: bool,
    /// The patient because of whom it is hidden.
    refused_by: Option<EntityId>,
    /// The references that are left out or masked.
    withheld: Names,
    /// The references that lose only their display texts.
    undisplayed: Names,
    /// Whether the caller may see any of its patients.
    is_reader: bool,
    /// Whether the query of a cohort is left out too.
    hides_query: bool,
    /// The patients that it discloses, other than its owner.
    disclosure: Option<Disclosure>,
}

impl Decision {
    fn refused_by(patient: &EntityId) -> Self {
        Self { is_hidden: true, refused_by: Some(patient.clone()), ..Self::default() }
    }

    fn is_shortened(&self) -> bool {
        !self.withheld.is_empty() || !self.undisplayed.is_empty()
    }

    fn apply(&self, resource: Value) -> Option<Value> {
        if self.is_hidden || !self.is_shortened() {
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
        (gateway, caller): Who<'_>,
        key: &ResourceKey,
    ) -> Result<(), SubmitError> {
        if let Some(patient) = self.refused_by {
            let operation = operation(key);
            let denied = AuditOutcome::Denied(ErrorCode::AccessDenied);
            let what = (AuditAction::Read, operation.as_str(), denied);
            let draft = gateway.draft(caller, &question(gateway), patient, what);
            gateway.record_look(caller, draft).await?;
        } else if let Some(disclosure) = self.disclosure {
            Box::pin(disclosure.release(())).await?.into_inner();
        }
        Ok(())
    }
}

fn operation(key: &ResourceKey) -> String {
    format!("fhir-read {}", key.resource_type)
}

/// `resource` is null for a deletion.
async fn decide(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let mut decision = decide_content(who, (owner, key), resource).await?;
    let is_divisible = !linked::is_indivisible(&key.resource_type);
    if owner.kind() == EntityKind::Patient && is_divisible && !decision.is_hidden {
        decision.undisplayed = displays::withheld(who, owner, resource).await?;
    }
    Ok(decision)
}

async fn decide_content(
    (gateway, caller): Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let is_measured = worn::applies(owner, &key.resource_type);
    if key.resource_type != SUBSCRIPTION && !is_measured && !linked::is_linked(owner, resource) {
        return Ok(Decision::default());
    }
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    if key.resource_type == SUBSCRIPTION {
        let is_hidden = !creator::may_manage((gateway, caller), &snapshot, &key.id).await?;
        return Ok(Decision { is_hidden, ..Decision::default() });
    }
    if is_measured {
        return wearer::decide((gateway, caller), &snapshot, (owner, key), resource).boxed().await;
    }
    decide_linked((gateway, caller), &snapshot, (owner, key), resource).boxed().await
}

async fn decide_linked(
    (gateway, caller): Who<'_>,
    snapshot: &dyn Snapshot,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let labels = security_labels(resource);
    if linked::is_cohort(resource) {
        return Box::pin(cohort::decide((gateway, caller), snapshot, (resource, &labels))).await;
    }
    shared::decide((gateway, caller), snapshot, (owner, key), (resource, &labels)).await
}

/// What the caller may know of a resource, for matching. Nothing is audited.
pub(crate) async fn visible(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: Value,
) -> Result<Option<Value>, SubmitError> {
    Ok(decide(who, (owner, key), &resource).await?.apply(resource))
}

/// Whether the caller may know all of a resource. Nothing is audited.
pub(crate) async fn is_fully_visible(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<bool, SubmitError> {
    let decision = decide_content(who, (owner, key), resource).await?;
    Ok(!decision.is_hidden && decision.withheld.is_empty())
}

/// Whether a resource has display texts or narratives that the caller may not see.
pub(super) async fn withholds_texts(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<bool, SubmitError> {
    Ok(!decide(who, (owner, key), resource).await?.undisplayed.is_empty())
}

/// Whether replacing or deleting a resource would remove references that are masked for the caller.
pub(super) async fn would_lose(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    (former, new): (&Value, Option<&Value>),
) -> Result<bool, SubmitError> {
    let decision = decide_content(who, (owner, key), former).await?;
    let is_masked = decision.is_reader && !decision.is_hidden && !decision.withheld.is_empty();
    Ok(is_masked && new.is_none_or(|new| !decision.withheld.is_subset(&patients::names_in(new))))
}

/// What may be sent of a resource, after the access is in the audit trail of its patients.
pub(crate) async fn disclose(
    who: Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: Value,
) -> Result<Option<Value>, SubmitError> {
    let decision = decide(who, (owner, key), &resource).await?;
    let resource = decision.apply(resource);
    decision.record(who, key).await?;
    Ok(resource)
}

/// Audits a match that came from [`visible`]; returns whether it may still be sent.
pub(crate) async fn audit_match(who: Who<'_>, found: &FoundMatch) -> Result<bool, SubmitError> {
    let key = found.key();
    let decision = decide_content(who, (&found.owner, &key), &found.resource).await?;
    let is_shown = !decision.is_hidden && decision.withheld.is_empty();
    decision.record(who, &key).await?;
    Ok(is_shown)
}

/// Like [`disclose`], for a stored version.
pub(crate) async fn disclose_stored(
    who: Who<'_>,
    owner: &EntityId,
    mut stored: StoredResource,
) -> Result<Option<StoredResource>, SubmitError> {
    let key = stored.meta.key.clone();
    let may_be_masked = || {
        owner.kind() == EntityKind::Patient
            && (mentions::may_name_others(owner, &stored) || displays::may_have(&stored))
    };
    if !applies(owner, &key.resource_type) && !may_be_masked() {
        return Ok(Some(stored));
    }
    let body = body(owner, &stored)?;
    let decision = Box::pin(decide(who, (owner, &key), &body)).await?;
    let is_shown = !decision.is_hidden;
    if decision.is_shortened()
        && let Some(masked) = decision.apply(body)
    {
        stored.body = StoredBody::Json(Phi::new(masked.to_string().into_bytes()));
    }
    Box::pin(decision.record(who, &key)).await?;
    Ok(is_shown.then_some(stored))
}
