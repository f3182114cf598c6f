//! Merges requested by `Patient.link`. A link takes effect only in the write that adds it, with the
//! permissions of that caller. Afterwards it is ordinary resource content.

use actors_patient::Patient;
use actors_runtime::{load, query};
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use schema_fhir::extract;
use schema_fhir::extract::{PatientLink, PatientLinkRole};
use schema_fhir::{FhirFacts, Resource};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use serde_json::Value;

use super::FollowUp;
use crate::exchange::Exchange;
use crate::stored;

const MERGE: &str = "merge";

/// Whether a link triggers a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkEffect {
    /// Merge, because this write adds the link.
    Now,
    /// Merge only on a retry. The current version added the link, and this write may be a retry of
    /// that request (ONCE-1).
    IfRepeated,
    /// Do not merge. The link was stored earlier, or the records are already merged.
    Never,
}

/// The survivor and the retired record.
type Pair = (EntityId, EntityId);

fn pairs(exchange: &Exchange, links: &[PatientLink], this: &EntityId) -> Vec<Pair> {
    let pair = |link: &PatientLink| {
        let id = link.other.id().filter(|_| link.other.resource_type() == Some("Patient"))?;
        let other = Some(exchange.gateway.patient(id)).filter(|other| other != this)?;
        Some(match link.role {
            PatientLinkRole::ReplacedBy => (other, this.clone()),
            PatientLinkRole::Replaces => (this.clone(), other),
        })
    };
    links.iter().filter_map(pair).collect()
}

fn stored_pairs(
    exchange: &Exchange,
    version: Option<Value>,
    this: &EntityId,
) -> Result<Vec<Pair>, ApiError> {
    let Some(version) = version else { return Ok(Vec::new()) };
    let facts = extract(&Resource::from_value(version)?, &exchange.extract_context());
    Ok(pairs(exchange, &facts.links, this))
}

/// Returns a follow-up for each link of a Patient. Links without effect are included so that a
/// retry numbers its commands as the first request did. `digest` is the digest of the content as
/// sent.
///
/// # Errors
/// Fails with 403 if the write adds a link and the caller may not merge. The denial is written to
/// the audit log first.
pub(super) async fn plan(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    digest: MessageDigest,
    this: &EntityId,
) -> Result<Vec<FollowUp>, ApiError> {
    let id = facts.id.as_deref().unwrap_or_default();
    let current = query::resource(snapshot, this, "Patient", id, None).await?;
    let kept = stored_pairs(exchange, current.as_ref().and_then(stored::json), this)?;
    let mut earlier = kept.clone();
    if let Some(same) = current.filter(|one| exchange.once() && one.meta.digest == digest) {
        let before = match same.meta.version.saturating_sub(1) {
            0 => None,
            number => query::resource(snapshot, this, "Patient", id, Some(number)).await?,
        };
        earlier = stored_pairs(exchange, before.as_ref().and_then(stored::json), this)?;
    }
    let mut merges = Vec::new();
    for pair in pairs(exchange, &facts.links, this) {
        let effect = match (kept.contains(&pair), earlier.contains(&pair)) {
            (false, _) => check(exchange, snapshot, &pair, this).await?,
            (true, false) => LinkEffect::IfRepeated,
            (true, true) => LinkEffect::Never,
        };
        let (survivor, retired) = pair;
        merges.push(FollowUp::Merge { survivor, retired, effect });
    }
    Ok(merges)
}

/// Checks that the caller may perform the merge, before the link is stored.
async fn check(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (survivor, retired): &Pair,
    this: &EntityId,
) -> Result<LinkEffect, ApiError> {
    let (gateway, request) = (&exchange.gateway, exchange.caller.access_request());
    let runtime = &gateway.runtime;
    let surviving = load::load::<Patient>(snapshot, survivor).await?.state;
    // The records are already merged, so there is nothing to do. This is normal: a read represents
    // an existing merge as a link, and clients send back the resource they read.
    if surviving.links.contains_key(retired) {
        return Ok(LinkEffect::Never);
    }
    let retiring = load::load::<Patient>(snapshot, retired).await?.state;
    if runtime.may_change::<Patient>(request, survivor, &surviving, AuditAction::Execute, MERGE)
        && runtime.may_merge::<Patient>(request, retired, &retiring)
    {
        return Ok(LinkEffect::Now);
    }
    let code = ErrorCode::AccessDenied;
    let denied = AuditOutcome::Denied(code);
    let draft = gateway.draft(
        &exchange.caller,
        &exchange.origin(""),
        this.clone(),
        AuditAction::Execute,
        MERGE,
        denied,
    );
    runtime.record(draft, Vec::new()).await?;
    Err(ApiError::new(code, "Patient.link requests a merge that the caller may not make"))
}
