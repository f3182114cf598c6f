//! Conditional update, patch and delete (FHIR R4, sections 3.1.0.4.3, 3.1.0.6 and 3.1.0.7.1).
//! Concurrent requests with the same condition all resolve to the same resource.

use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::query_string::pairs;
use node_gateway::resource_index;
use schema_fhir::FhirError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

use super::conditional_create::{CONFLICT_ATTEMPTS_MAX, claim};
use super::deletion::plan_delete;
use super::patch::{Patch, patch};
use super::plan::{WriteRequest, content_digest, plan};
use super::store::store;
use super::{WriteAttempt, WriteResult, condition, delete, parse_and_validate, try_to_store};
use crate::exchange::Exchange;
use crate::limits::CONDITIONAL_DELETES_MAX;
use crate::patient_reference;

/// The parameter with which a client allows multiple resources to be deleted.
const COUNT: &str = "_count";

/// Returns the error for a condition that matches more than one resource.
fn multiple_matches_error() -> ApiError {
    let reason = "the condition matches more than one resource";
    let problem = FhirError::new(ErrorCode::FhirVersionConflict, "", reason);
    problem.with_issue_type("multiple-matches").into()
}

/// Returns the id of the single resource that a condition matches, or `None` if it matches nothing.
///
/// # Errors
/// Fails with 412 if the condition matches more than one resource.
pub(crate) async fn only_match(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    query: &str,
) -> Result<Option<String>, ApiError> {
    let mut found = condition::matches(exchange, snapshot, resource_type, query).await?;
    let only = found.pop();
    if found.is_empty() { Ok(only) } else { Err(multiple_matches_error()) }
}

/// Replaces the resource that matches the condition, or creates the resource if there is no match.
///
/// # Errors
///
/// Fails if the resource or condition is invalid, the match is ambiguous or has a different id, or
/// the write fails.
pub async fn update(
    exchange: &Exchange,
    resource_type: &'static str,
    query: &str,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let sent = parse_and_validate(exchange, resource_type, None).await?;
    let (digest, own_id) = (content_digest(&sent), sent.id().map(str::to_owned));
    let new_id = own_id.clone().unwrap_or_else(|| exchange.new_id(resource_type, 0));
    let operation = format!("fhir-update {resource_type}");
    let gateway = &exchange.gateway;
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let found = only_match(exchange, &*snapshot, resource_type, query).await?;
        let mut resource = sent.clone();
        let (mode, claim) = match (&found, &own_id) {
            (Some(found), Some(own)) if found != own => {
                let reason = "the condition matches a resource with a different id";
                let path = format!("{resource_type}.id");
                let problem = FhirError::new(ErrorCode::FhirStructure, &path, reason);
                return Err(problem.with_status(400).into());
            }
            (Some(id), _) => {
                patient_reference::check_condition(
                    gateway,
                    &*snapshot,
                    id,
                    query,
                    &sent,
                    Intent::Update,
                )
                .await?;
                (WriteMode::Update, None)
            }
            (None, own) => {
                if let Some(own) = own {
                    check_is_free(gateway, &*snapshot, resource_type, own).await?;
                }
                let claim = claim(gateway, &*snapshot, resource_type, query, sent.value()).await?;
                // A client-supplied id may have been used before, so it is written as an update.
                // Only a generated id is written as a create.
                let is_drawn = own.is_none();
                (if is_drawn { WriteMode::Create } else { WriteMode::Update }, Some(claim))
            }
        };
        resource.set_id(found.as_deref().unwrap_or(&new_id));
        let resource = &resource;
        let request =
            WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim };
        let planned = plan(exchange, &*snapshot, request).await?;
        drop(snapshot);
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Fails if the id is in use by an existing resource.
async fn check_is_free(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    id: &str,
) -> Result<(), ApiError> {
    let newest = resource_index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    if newest.is_none_or(|(_, stored)| stored.meta.deleted) {
        return Ok(());
    }
    let reason = "a resource with this id exists, but it does not match the condition";
    let path = format!("{resource_type}.id");
    Err(FhirError::new(ErrorCode::FhirVersionConflict, &path, reason).with_status(409).into())
}

/// Patches the resource that matches the condition.
///
/// # Errors
///
/// Fails if the condition does not match exactly one resource or the patch fails.
pub async fn patch_match(
    exchange: &Exchange,
    resource_type: &'static str,
    query: &str,
    changes: &Patch,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let gateway = &exchange.gateway;
    let snapshot = gateway.runtime.snapshot().await?;
    let found = only_match(exchange, &*snapshot, resource_type, query).await?;
    drop(snapshot);
    let Some(id) = found else {
        let reason = "the condition matches no resource";
        return Err(ApiError::new(ErrorCode::FhirNotFound, reason));
    };
    let key = ResourceKey { resource_type: resource_type.to_owned(), id };
    Box::pin(patch(exchange, key, changes, if_match)).await
}

/// Atomically deletes the resources that match the condition: at most one, or as many as `_count`
/// allows.
///
/// # Errors
///
/// Fails if the condition is invalid, too many resources match or the deletion fails.
pub async fn delete_matches(
    exchange: &Exchange,
    resource_type: &'static str,
    query: &str,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let is_count = |pair: &str| pair.split('=').next() == Some(COUNT);
    let condition: Vec<&str> = query.split('&').filter(|pair| !is_count(pair)).collect();
    let (condition, most) = (condition.join("&"), deletions_max(query)?);
    let gateway = &exchange.gateway;
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let found = condition::matches(exchange, &*snapshot, resource_type, &condition).await?;
        let key =
            |id: &String| ResourceKey { resource_type: resource_type.to_owned(), id: id.clone() };
        if found.len() > most {
            return Err(multiple_matches_error());
        }
        if let [] | [_] = found.as_slice() {
            drop(snapshot);
            // Without a match, delete an unused id, so that the request is recorded but has no
            // effect.
            let id = found.first().cloned().unwrap_or_else(|| exchange.new_id(resource_type, 0));
            return delete(exchange, key(&id), if_match).await;
        }
        let mut planned = Vec::with_capacity(found.len());
        for (index, id) in found.iter().enumerate() {
            planned.extend(plan_delete(exchange, &*snapshot, index, key(id), if_match).await?);
        }
        drop(snapshot);
        let is_rebased = planned.iter().any(|one| one.is_rebased);
        let operation = format!("fhir-delete {resource_type}");
        match Box::pin(store(exchange, &operation, planned, "")).await {
            Ok(stored) => return Ok(WriteResult::Deleted(stored.len())),
            Err(error) if super::plan::PlannedWrite::is_retryable_conflict(is_rebased, &error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Returns the maximum number of resources that the client allows a conditional delete to remove.
fn deletions_max(query: &str) -> Result<usize, ApiError> {
    let stated = pairs(query)?.into_iter().find(|(name, _)| name == COUNT);
    let Some((_, stated)) = stated else { return Ok(1) };
    let number =
        stated.parse().ok().filter(|number| (1..=CONDITIONAL_DELETES_MAX).contains(number));
    number.ok_or_else(|| {
        let reason =
            format!("a conditional delete accepts a count from 1 to {CONDITIONAL_DELETES_MAX}");
        FhirError::new(ErrorCode::FhirSearchParameter, COUNT, reason).into()
    })
}
