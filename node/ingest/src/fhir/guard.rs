//! The part of a read decision that the owner of a resource cannot make: a linked resource may
//! concern other patients or inherit their labels, and a Subscription is its creator's. Callers
//! have asked the owner already.

mod cohort;

use actors_core::Entity;
use actors_core::access::Facts;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::ExtractContext;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::phi::Phi;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::linked::patients::{self, Names};
use super::linked::{self, BINARY, GROUP, redact};
use super::read::question;
use super::renewed_snapshot::RenewedSnapshot;
use super::search::FoundMatch;
use super::stored;
use crate::disclosure::Disclosure;
use crate::gateway::{Caller, Gateway};
use crate::subscriptions::creator;
use crate::subscriptions::register::SUBSCRIPTION;

type Who<'a> = (&'a Gateway, &'a Caller);

/// Whether resources of a type at an owner need this check.
pub(crate) fn applies(owner: &EntityId, resource_type: &str) -> bool {
    let is_outside = owner.kind() != EntityKind::Patient && linked::TYPES.contains(&resource_type);
    is_outside || resource_type == BINARY || resource_type == SUBSCRIPTION
}

/// The decision about one version.
#[derive(Default)]
struct Decision {
    /// Whether nothing of it may be shown.
    is_hidden: bool,
    /// The patient because of whom it is hidden.
    refused_by: Option<EntityId>,
    /// The members of a Group that are left out.
    withheld: Names,
    /// Whether the query of a cohort is left out too.
    hides_query: bool,
    /// The patients that it discloses, other than its owner.
    disclosure: Option<Disclosure>,
}

impl Decision {
    fn apply(&self, resource: Value) -> Option<Value> {
        if self.is_hidden || self.withheld.is_empty() {
            return (!self.is_hidden).then_some(resource);
        }
        let mut resource = redact::without(resource, &self.withheld);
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
    (gateway, caller): Who<'_>,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<Decision, SubmitError> {
    if !applies(owner, &key.resource_type) {
        return Ok(Decision::default());
    }
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    if key.resource_type == SUBSCRIPTION {
        let is_hidden = !creator::may_manage((gateway, caller), &snapshot, &key.id).await?;
        return Ok(Decision { is_hidden, ..Decision::default() });
    }
    decide_linked((gateway, caller), &snapshot, (owner, key), resource).boxed().await
}

async fn decide_linked(
    (gateway, caller): Who<'_>,
    snapshot: &dyn Snapshot,
    (owner, key): (&EntityId, &ResourceKey),
    resource: &Value,
) -> Result<Decision, SubmitError> {
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: SourceId::new("fhir"),
        message: MessageDigest::default(),
        received_at: gateway.runtime.now(),
    };
    let labels = linked::labels(resource, &context);
    if linked::is_cohort(resource) {
        return Box::pin(cohort::decide((gateway, caller), snapshot, (resource, &labels))).await;
    }
    let desk = gateway.directory(&key.resource_type);
    let mut disclosure = Disclosure::new(gateway, caller, (desk, &operation(key))).via("fhir");
    let (mut decision, mut has_others) = (Decision::default(), false);
    for (patient, names) in patients::of(gateway, snapshot, resource).await?.known {
        let record = gateway.runtime.known_state::<Patient>(snapshot, &patient).await?;
        let sees_label = |label: &String| {
            let facts =
                Facts { labels: vec![label.clone()], ..Patient::facts(&patient, &record.state) };
            gateway.runtime.may_look(caller.asking(), &patient, facts)
        };
        let permit = disclosure.check_state(&patient, &record.state).filter(|permit| {
            // A Binary is withheld together with the resources through which it is the patient's.
            let mut sources = names.iter().filter_map(|name| name.split_once('/'));
            let hides_source = key.resource_type == BINARY
                && sources.any(|(of, id)| {
                    let source = ResourceKey { resource_type: of.to_owned(), id: id.to_owned() };
                    permit.withheld().hides(&source)
                });
            !hides_source && !permit.withheld().hides(key) && labels.iter().all(sees_label)
        });
        match permit {
            Some(permit) if patient != *owner => {
                disclosure.add(&permit);
                has_others = true;
            }
            Some(_) => {}
            None if key.resource_type == GROUP => decision.withheld.extend(names),
            None => {
                return Ok(Decision { is_hidden: true, refused_by: Some(patient), ..decision });
            }
        }
    }
    decision.disclosure = has_others.then_some(disclosure);
    Ok(decision)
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
    let decision = decide(who, (owner, key), resource).await?;
    Ok(!decision.is_hidden && decision.withheld.is_empty())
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
    if !applies(&found.owner, &found.indexed.resource_type) {
        return Ok(true);
    }
    let key = found.key();
    let decision = decide(who, (&found.owner, &key), &found.resource).await?;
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
    if !applies(owner, &stored.meta.key.resource_type) {
        return Ok(Some(stored));
    }
    let body = stored::json(&stored).unwrap_or_default();
    let Some(body) = Box::pin(disclose(who, (owner, &stored.meta.key), body)).await? else {
        return Ok(None);
    };
    if stored.meta.key.resource_type == GROUP && !body.is_null() {
        stored.body = StoredBody::Json(Phi::new(body.to_string().into_bytes()));
    }
    Ok(Some(stored))
}
