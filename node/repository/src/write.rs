//! Create, update and delete of one resource.

pub(crate) mod address;
pub(crate) mod condition;
pub mod conditional;
pub mod conditional_create;
pub(crate) mod deletion;
pub mod derived;
pub(crate) mod device_values;
pub(crate) mod device_wearers;
pub(super) mod filing;
pub(crate) mod follow_up;
pub(super) mod linked;
pub mod patch;
pub(crate) mod patient;
pub(crate) mod placeholders;
pub(crate) mod plan;
pub(crate) mod recorded;
pub mod refile;
pub(crate) mod retained_labels;
pub mod scopes;
pub(crate) mod store;
pub mod subscription;
pub mod telemedicine;

use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use conditional_create::{CONFLICT_ATTEMPTS_MAX, claim};
use deletion::plan_delete;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use plan::{PlannedWrite, WriteRequest, content_digest, plan, without_version};
use schema_fhir::{FhirError, Resource};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use store::{StoredWrite, store};

use crate::exchange::Exchange;
use crate::limits::PARSE_INLINE_BYTES_MAX;
use crate::read::audit_read_access;

/// The outcome of a single write.
pub enum WriteResult {
    /// The resource was stored, or its content was unchanged.
    Stored(StoredWrite),
    /// `If-None-Exist` matched this resource, so nothing was stored.
    Found(ResourceKey),
    /// There was nothing to delete.
    Nothing,
    /// The number of resources deleted together.
    Deleted(usize),
}

/// Parses the request body. A large body is parsed on the offload pool, to avoid blocking request
/// tasks.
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

/// Parses and validates the resource in the body, and checks that its type and id match the path.
pub(crate) async fn parse_and_validate(
    exchange: &Exchange,
    resource_type: &str,
    id: Option<&str>,
) -> Result<Resource, ApiError> {
    let resource = parse(exchange).await?;
    if resource.resource_type() != resource_type {
        let reason = "resourceType does not match the type in the URL";
        return Err(FhirError::new(ErrorCode::FhirStructure, "resourceType", reason)
            .with_status(400)
            .into());
    }
    let problems = resource.validate();
    if !problems.is_empty() {
        return Err(problems.into());
    }
    if id.is_some() && resource.id() != id {
        let reason = "the id in the resource is missing or does not match the id in the URL";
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
pub(crate) enum WriteAttempt {
    Done(WriteResult),
    /// A concurrent request invalidated a precondition of this write.
    Raced,
}

/// Tries to store a write that was planned on a snapshot which may since have become stale.
pub(crate) async fn try_to_store(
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
        Err(error) if PlannedWrite::is_retryable_conflict(is_rebased, &error) => {
            Ok(WriteAttempt::Raced)
        }
        Err(error) => Err(error.into()),
    }
}

/// Creates a resource with a server-assigned id.
///
/// # Errors
///
/// Fails if the resource or condition is invalid, access is denied, conflicts persist or the store
/// fails.
pub async fn create(
    exchange: &Exchange,
    resource_type: &'static str,
    if_none_exist: Option<&str>,
) -> Result<WriteResult, ApiError> {
    let id = exchange.new_id(resource_type, 0);
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        // Parse on each attempt, so that the parsed resource can be freed before the store copies
        // the body. Retries are rare.
        let mut resource = parse_and_validate(exchange, resource_type, None).await?;
        let digest = content_digest(&resource);
        resource.set_id(&id);
        let tried = try_to_create(exchange, resource, digest, if_none_exist).await?;
        if let WriteAttempt::Done(written) = tried {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

async fn try_to_create(
    exchange: &Exchange,
    parsed: Resource,
    digest: MessageDigest,
    if_none_exist: Option<&str>,
) -> Result<WriteAttempt, ApiError> {
    let (gateway, resource) = (&exchange.gateway, &parsed);
    let resource_type = resource.resource_type();
    let operation = format!("fhir-create {resource_type}");
    let snapshot = gateway.runtime.snapshot().await?;
    let mut claimed = None;
    if let Some(stated) = if_none_exist {
        let query = condition::query_of(resource_type, stated);
        if let Some(id) =
            conditional::only_match(exchange, &*snapshot, resource_type, query).await?
        {
            node_gateway::test_data::check_found(gateway, resource)?;
            crate::patient_reference::check_condition(
                gateway,
                &*snapshot,
                &id,
                query,
                resource,
                Intent::Registration,
            )
            .await?;
            let tenant = &gateway.tenant;
            let owner = resource_index::owner(&*snapshot, tenant, resource_type, &id).await?;
            let directory = || gateway.directory(resource_type);
            let entity = owner.map_or_else(directory, |owner| owner.entity);
            audit_read_access(gateway, &exchange.caller, entity, &operation).await?;
            let resource_type = resource_type.to_owned();
            return Ok(WriteAttempt::Done(WriteResult::Found(ResourceKey { resource_type, id })));
        }
        claimed = Some(claim(gateway, &*snapshot, resource_type, query, resource.value()).await?);
    }
    let (mode, if_match) = (WriteMode::Create, None);
    let request =
        WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: claimed };
    let planned = plan(exchange, &*snapshot, request).await?;
    drop((snapshot, parsed));
    try_to_store(exchange, planned, &operation).await
}

/// Creates or replaces a resource under the id in the URL.
///
/// # Errors
///
/// Fails if the resource is invalid, `if_match` does not match, access is denied or the commit
/// fails.
pub async fn update(
    exchange: &Exchange,
    resource_type: &'static str,
    id: &str,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let operation = format!("fhir-update {resource_type}");
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        let parsed = parse_and_validate(exchange, resource_type, Some(id)).await?;
        let (digest, mode) = (content_digest(&parsed), WriteMode::Update);
        let snapshot = exchange.gateway.runtime.snapshot().await?;
        let resource = &parsed;
        let request =
            WriteRequest { index: 0, mode, if_match, resource, digest, prefix: "", claim: None };
        let planned = plan(exchange, &*snapshot, request).await?;
        drop((snapshot, parsed));
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Deletes a resource. Deleting a resource that does not exist succeeds.
///
/// # Errors
///
/// Fails if `if_match` does not match, access is denied, conflicts persist or the store fails.
pub async fn delete(
    exchange: &Exchange,
    key: ResourceKey,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let gateway = &exchange.gateway;
    let operation = format!("fhir-delete {}", key.resource_type);
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        let snapshot = gateway.runtime.snapshot().await?;
        let planned = plan_delete(exchange, &*snapshot, 0, key.clone(), if_match).await?;
        drop(snapshot);
        let Some(planned) = planned else {
            let directory = gateway.directory(&key.resource_type);
            let draft = gateway.draft(
                &exchange.caller,
                &exchange.origin(""),
                directory,
                AuditAction::Delete,
                operation.as_str(),
                AuditOutcome::Done,
            );
            gateway.runtime.record(draft, Vec::new()).await?;
            return Ok(WriteResult::Nothing);
        };
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}
