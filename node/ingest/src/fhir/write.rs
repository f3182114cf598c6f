//! Create, update and delete of one resource.

use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use schema_fhir::{FhirError, Resource};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;

use super::claim::{RACES_MAX, claim};
use super::conditional_write;
use super::exchange::Exchange;
use super::index;
use super::plan::{PlannedWrite, WriteRequest, content_digest, plan, plan_delete, without_version};
use super::read::accessed;
use super::store::{StoredWrite, store};
use crate::error::ApiError;
use crate::http::limits::PARSE_INLINE_BYTES_MAX;

/// The outcome of a single write.
pub(crate) enum WriteResult {
    /// Stored, or the same content again.
    Stored(StoredWrite),
    /// `If-None-Exist` found it: nothing was stored.
    Found(ResourceKey),
    /// There was nothing to delete.
    Nothing,
    /// That many resources were deleted at once.
    Deleted(usize),
}

/// Parses the body; a long one outside the tasks that answer requests.
pub(crate) async fn parse(exchange: &Exchange) -> Result<Resource, ApiError> {
    let (body, limits) = (exchange.body.clone(), exchange.limits);
    let parse = move || Resource::parse(&body, &limits);
    let parsed = if exchange.body.len() <= PARSE_INLINE_BYTES_MAX {
        parse()
    } else {
        let parsed = exchange.gateway.offload.run(parse).await;
        parsed.map_err(|_| SubmitError::OutcomeUnknown)?
    };
    Ok(parsed?)
}

/// The resource in the body, checked and of the type and id that the path names.
pub(super) async fn checked(
    exchange: &Exchange,
    resource_type: &str,
    id: Option<&str>,
) -> Result<Resource, ApiError> {
    let resource = parse(exchange).await?;
    if resource.resource_type() != resource_type {
        let reason = "resourceType is not that of the URL";
        return Err(FhirError::new(ErrorCode::FhirStructure, "resourceType", reason)
            .with_status(400)
            .into());
    }
    let problems = resource.validate();
    if !problems.is_empty() {
        return Err(problems.into());
    }
    if id.is_some() && resource.id() != id {
        let reason = "the id in the resource is missing or not that of the URL";
        let path = format!("{resource_type}.id");
        return Err(FhirError::new(ErrorCode::FhirStructure, &path, reason)
            .with_status(400)
            .into());
    }
    let mut resource = without_version(resource);
    resource.localise_references(&exchange.base_url);
    Ok(resource)
}

/// The outcome of one attempt to write.
pub(super) enum WriteAttempt {
    Done(WriteResult),
    /// Another request was faster with something that this one took for granted.
    Raced,
}

/// Stores what was planned on a snapshot that may be old by now.
pub(super) async fn try_to_store(
    exchange: &Exchange,
    planned: PlannedWrite,
    operation: &str,
) -> Result<WriteAttempt, ApiError> {
    let (is_rebased, planned) = (planned.is_rebased, vec![planned]);
    exchange.archive_ahead(&planned).await?;
    match store(exchange, operation, planned, "").await {
        Ok(stored) => match stored.into_iter().next() {
            Some(stored) => Ok(WriteAttempt::Done(WriteResult::Stored(stored))),
            None => Err(SubmitError::OutcomeUnknown.into()),
        },
        Err(error) if PlannedWrite::is_outrun(is_rebased, &error) => Ok(WriteAttempt::Raced),
        Err(error) => Err(error.into()),
    }
}

/// Creates a resource under an id of our own.
pub(crate) async fn create(
    exchange: &Exchange,
    resource_type: &'static str,
    if_none_exist: Option<&str>,
) -> Result<WriteResult, ApiError> {
    let id = exchange.new_id(resource_type, 0);
    for _ in 0..RACES_MAX {
        // Parsed again for the rare retry, so that it is freed before the store copies the body.
        let mut resource = checked(exchange, resource_type, None).await?;
        let digest = content_digest(&resource);
        resource.set_id(&id);
        let tried = try_to_create(exchange, (resource, digest), if_none_exist).await?;
        if let WriteAttempt::Done(written) = tried {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

async fn try_to_create(
    exchange: &Exchange,
    (parsed, digest): (Resource, MessageDigest),
    if_none_exist: Option<&str>,
) -> Result<WriteAttempt, ApiError> {
    let (gateway, resource) = (&exchange.gateway, &parsed);
    let resource_type = resource.resource_type();
    let operation = format!("fhir-create {resource_type}");
    let snapshot = gateway.runtime.snapshot().await?;
    let mut claimed = None;
    if let Some(stated) = if_none_exist {
        let query = super::conditional::query_of(resource_type, stated);
        let condition = (resource_type, query);
        if let Some(id) = conditional_write::only_match(exchange, &*snapshot, condition).await? {
            crate::test_data::check_found(gateway, resource)?;
            let sent = (resource, Intent::Registration);
            super::whom::check_condition((gateway, &*snapshot), (&id, query), sent).await?;
            let tenant = &gateway.tenant;
            let owner = index::owner(&*snapshot, tenant, resource_type, &id).await?;
            let directory = || gateway.directory(resource_type);
            let entity = owner.map_or_else(directory, |owner| owner.entity);
            accessed(gateway, &exchange.caller, (entity, &operation)).await?;
            let resource_type = resource_type.to_owned();
            return Ok(WriteAttempt::Done(WriteResult::Found(ResourceKey { resource_type, id })));
        }
        claimed = Some(claim(gateway, &*snapshot, condition, resource.value()).await?);
    }
    let (mode, if_match) = (WriteMode::Create, None);
    let wanted =
        WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: claimed };
    let planned = plan(exchange, &*snapshot, wanted).await?;
    drop((snapshot, parsed));
    try_to_store(exchange, planned, &operation).await
}

/// Creates or replaces a resource under the id in the URL.
pub(crate) async fn update(
    exchange: &Exchange,
    (resource_type, id): (&'static str, &str),
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let operation = format!("fhir-update {resource_type}");
    for _ in 0..RACES_MAX {
        let parsed = checked(exchange, resource_type, Some(id)).await?;
        let (digest, mode) = (content_digest(&parsed), WriteMode::Update);
        let snapshot = exchange.gateway.runtime.snapshot().await?;
        let resource = &parsed;
        let wanted =
            WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: None };
        let planned = plan(exchange, &*snapshot, wanted).await?;
        drop((snapshot, parsed));
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Deletes a resource; deleting what is not there succeeds.
pub(crate) async fn delete(
    exchange: &Exchange,
    key: ResourceKey,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let gateway = &exchange.gateway;
    let operation = format!("fhir-delete {}", key.resource_type);
    for _ in 0..RACES_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let planned = plan_delete(exchange, &*snapshot, (0, key.clone()), if_match).await?;
        drop(snapshot);
        let Some(planned) = planned else {
            let directory = gateway.directory(&key.resource_type);
            let what = (AuditAction::Delete, operation.as_str(), AuditOutcome::Done);
            let draft = gateway.draft(&exchange.caller, &exchange.origin(""), directory, what);
            gateway.runtime.record(draft, Vec::new()).await?;
            return Ok(WriteResult::Nothing);
        };
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}
