//! The merges that `Patient.link` requests. A link acts only in the write that adds it, under the
//! rights of that writer; afterwards it is plain content.

use actors_patient::Patient;
use actors_runtime::{load, query};
use actors_store::Snapshot;
use schema_fhir::extract::{PatientLink, PatientLinkRole};
use schema_fhir::{FhirFacts, Resource, extract};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use serde_json::Value;

use super::FollowUp;
use crate::error::ApiError;
use crate::fhir::exchange::Exchange;
use crate::fhir::stored;

const MERGE: (AuditAction, &str) = (AuditAction::Execute, "merge");

/// When a link is acted on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkEffect {
    /// The write adds it.
    Now,
    /// The current version added it, and the write may be a retry of that one (ONCE-1).
    IfRepeated,
    /// It was stored before, or the records are already merged.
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

/// A follow-up for each link of a Patient, also for those without effect, so that a retry numbers
/// its commands as the first request did. `digest` is that of the content as sent.
///
/// # Errors
/// 403, once it is in the audit log, if the write adds a link and the caller may not merge.
pub(super) async fn plan(
    (exchange, snapshot): (&Exchange, &dyn Snapshot),
    (facts, digest): (&FhirFacts, MessageDigest),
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

/// Makes the access checks of a merge before its link is stored.
async fn check(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (survivor, retired): &Pair,
    this: &EntityId,
) -> Result<LinkEffect, ApiError> {
    let (gateway, request) = (&exchange.gateway, exchange.caller.asking());
    let runtime = &gateway.runtime;
    let surviving = load::load::<Patient>(snapshot, survivor).await?.state;
    // A read shows a merge as a link, and clients send back what they have read.
    if surviving.links.contains_key(retired) {
        return Ok(LinkEffect::Never);
    }
    let retiring = load::load::<Patient>(snapshot, retired).await?.state;
    if runtime.may_change::<Patient>(request, (survivor, &surviving), MERGE)
        && runtime.may_dispose::<Patient>(request, (retired, &retiring))
    {
        return Ok(LinkEffect::Now);
    }
    let code = ErrorCode::AccessDenied;
    let what = (MERGE.0, MERGE.1, AuditOutcome::Denied(code));
    let draft = gateway.draft(&exchange.caller, &exchange.origin(""), this.clone(), what);
    runtime.record(draft, Vec::new()).await?;
    Err(ApiError::new(code, "Patient.link requests a merge that the caller may not make"))
}
