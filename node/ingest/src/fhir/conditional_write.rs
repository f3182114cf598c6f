//! Updates, patches and deletions of what a condition finds (FHIR R4, sections 3.1.0.4.3, 3.1.0.6
//! and 3.1.0.7.1). However many callers race with one condition, they end at one resource.

use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::FhirError;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

use super::claim::{RACES_MAX, claim};
use super::exchange::Exchange;
use super::patch::{Patch, patch};
use super::plan::{WriteRequest, content_digest, plan, plan_delete};
use super::store::store;
use super::write::{WriteAttempt, WriteResult, checked, delete, try_to_store};
use super::{conditional, index, whom};
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::limits::CONDITIONAL_DELETES_MAX;
use crate::http::request::pairs;

/// The parameter by which a client allows for several deletions.
const COUNT: &str = "_count";

/// The refusal of a condition that finds several resources.
fn several() -> ApiError {
    let reason = "the condition finds more than one resource";
    let problem = FhirError::new(ErrorCode::FhirVersionConflict, "", reason);
    problem.with_issue_type("multiple-matches").into()
}

/// The one resource that a condition finds, if it finds any.
///
/// # Errors
/// 412 when there are several.
pub(super) async fn only_match(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (resource_type, query): (&str, &str),
) -> Result<Option<String>, ApiError> {
    let mut found = conditional::matches(exchange, snapshot, resource_type, query).await?;
    let only = found.pop();
    if found.is_empty() { Ok(only) } else { Err(several()) }
}

/// Replaces what the condition finds, or creates the resource.
pub(super) async fn update(
    exchange: &Exchange,
    (resource_type, query): (&'static str, &str),
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let sent = checked(exchange, resource_type, None).await?;
    let (digest, own_id) = (content_digest(&sent), sent.id().map(str::to_owned));
    let new_id = own_id.clone().unwrap_or_else(|| exchange.new_id(resource_type, 0));
    let operation = format!("fhir-update {resource_type}");
    let gateway = &exchange.gateway;
    for _ in 0..RACES_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let found = only_match(exchange, &*snapshot, (resource_type, query)).await?;
        let mut resource = sent.clone();
        let (mode, claim) = match (&found, &own_id) {
            (Some(found), Some(own)) if found != own => {
                let reason = "the condition finds another resource than the one of this id";
                let path = format!("{resource_type}.id");
                let problem = FhirError::new(ErrorCode::FhirStructure, &path, reason);
                return Err(problem.with_status(400).into());
            }
            (Some(id), _) => {
                whom::check_condition((gateway, &*snapshot), (id, query), (&sent, Intent::Update))
                    .await?;
                (WriteMode::Update, None)
            }
            (None, own) => {
                if let Some(own) = own {
                    check_is_free(gateway, &*snapshot, (resource_type, own)).await?;
                }
                let condition = (resource_type, query);
                let claim = claim(gateway, &*snapshot, condition, sent.value()).await?;
                // An id that the client states may have been in use before.
                let is_drawn = own.is_none();
                (if is_drawn { WriteMode::Create } else { WriteMode::Update }, Some(claim))
            }
        };
        resource.set_id(found.as_deref().unwrap_or(&new_id));
        let resource = &resource;
        let wanted = WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim };
        let planned = plan(exchange, &*snapshot, wanted).await?;
        drop(snapshot);
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Refuses to create under an id that another resource has.
async fn check_is_free(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<(), ApiError> {
    let newest = index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    if newest.is_none_or(|(_, stored)| stored.meta.deleted) {
        return Ok(());
    }
    let reason = "there is a resource of this id, and the condition does not find it";
    let path = format!("{resource_type}.id");
    Err(FhirError::new(ErrorCode::FhirVersionConflict, &path, reason).with_status(409).into())
}

/// Patches what the condition finds.
pub(super) async fn patch_match(
    exchange: &Exchange,
    (resource_type, query): (&'static str, &str),
    how: (&Patch, Option<u64>),
) -> Result<WriteResult, ApiError> {
    let gateway = &exchange.gateway;
    let snapshot = gateway.runtime.snapshot().await?;
    let found = only_match(exchange, &*snapshot, (resource_type, query)).await?;
    drop(snapshot);
    let Some(id) = found else {
        let reason = "the condition finds no resource";
        return Err(ApiError::new(ErrorCode::FhirNotFound, reason));
    };
    let key = ResourceKey { resource_type: resource_type.to_owned(), id };
    Box::pin(patch(exchange, key, how)).await
}

/// Deletes what the condition finds: one resource, or as many as `_count` allows for, all or none.
pub(super) async fn delete_matches(
    exchange: &Exchange,
    (resource_type, query): (&'static str, &str),
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let is_count = |pair: &str| pair.split('=').next() == Some(COUNT);
    let condition: Vec<&str> = query.split('&').filter(|pair| !is_count(pair)).collect();
    let (condition, most) = (condition.join("&"), deletions_max(query)?);
    let gateway = &exchange.gateway;
    for _ in 0..RACES_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let found = conditional::matches(exchange, &*snapshot, resource_type, &condition).await?;
        let key =
            |id: &String| ResourceKey { resource_type: resource_type.to_owned(), id: id.clone() };
        if found.len() > most {
            return Err(several());
        }
        if let [] | [_] = found.as_slice() {
            drop(snapshot);
            // An id that nobody has: the deletion is on record, and has nothing to do.
            let id = found.first().cloned().unwrap_or_else(|| exchange.new_id(resource_type, 0));
            return delete(exchange, key(&id), if_match).await;
        }
        let mut planned = Vec::with_capacity(found.len());
        for (index, id) in found.iter().enumerate() {
            planned.extend(plan_delete(exchange, &*snapshot, (index, key(id)), if_match).await?);
        }
        drop(snapshot);
        let is_rebased = planned.iter().any(|one| one.is_rebased);
        let operation = format!("fhir-delete {resource_type}");
        match Box::pin(store(exchange, &operation, planned, "")).await {
            Ok(stored) => return Ok(WriteResult::Deleted(stored.len())),
            Err(error) if super::plan::PlannedWrite::is_outrun(is_rebased, &error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::Precondition.into())
}

/// How many resources a client allows a condition to delete.
fn deletions_max(query: &str) -> Result<usize, ApiError> {
    let stated = pairs(query)?.into_iter().find(|(name, _)| name == COUNT);
    let Some((_, stated)) = stated else { return Ok(1) };
    let number =
        stated.parse().ok().filter(|number| (1..=CONDITIONAL_DELETES_MAX).contains(number));
    number.ok_or_else(|| {
        let reason = format!("a condition deletes 1 to {CONDITIONAL_DELETES_MAX} resources");
        FhirError::new(ErrorCode::FhirSearchParameter, COUNT, reason).into()
    })
}
