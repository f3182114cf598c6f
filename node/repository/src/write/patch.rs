//! The FHIR patch interaction, which modifies part of the current version of a resource. Concurrent
//! changes are not lost: on a conflict, the patch is applied again to the new version. See
//! <https://hl7.org/fhir/R4/http.html#patch>.

use std::sync::atomic::Ordering;

use actors_patient::Patient;
use actors_patient::command::WriteMode;
use actors_patient::state::has_person;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_gateway::error::ApiError;
use node_gateway::{identity, resource_index};
use schema_budget::json;
use schema_fhir::visit::Attendance;
use schema_fhir::{FhirError, Resource};
use schema_fhir_r4::patch::{PatchError, PatchFault, fhirpath_patch, json_patch};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use serde_json::{Map, Value};

use super::conditional_create::CONFLICT_ATTEMPTS_MAX;
use super::placeholders::Placeholders;
use super::plan::{PlannedWrite, WriteRequest, content_digest, plan, without_version};
use super::{WriteAttempt, WriteResult, telemedicine, try_to_store};
use crate::exchange::{Exchange, Prefer};
use crate::read::scopes::READ;
use crate::read::{FoundResource, check_read, last_recorded_at, patient_overlay, person};
use crate::{patient_reference, stored};

/// The media type of a JSON Patch.
pub const JSON_PATCH: &str = "application/json-patch+json";
/// The media type of a JSON Merge Patch.
pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";

/// The resource type that contains FHIRPath Patch operations.
const PARAMETERS: &str = "Parameters";

/// A patch in one of the supported formats.
pub enum Patch {
    /// A JSON Patch (RFC 6902).
    Json(Value),
    /// A FHIRPath Patch: a `Parameters` resource with operations.
    FhirPath(Value),
    /// A JSON Merge Patch (RFC 7386). It is not part of FHIR, but common clients send it.
    Merge(Value),
    /// A participant joined or left a virtual visit.
    Attendance(Attendance),
}

/// Returns whether a media type, ignoring its parameters, is in `known`.
fn is_one_of(media_type: &str, known: &[&str]) -> bool {
    let plain = media_type.split(';').next().unwrap_or_default().trim();
    known.iter().any(|one| plain.eq_ignore_ascii_case(one))
}

/// Returns whether a media type is used exclusively for patches.
pub fn is_patch(media_type: &str) -> bool {
    is_one_of(media_type, &[JSON_PATCH, MERGE_PATCH])
}

impl Patch {
    /// Parses the patch in a request body.
    ///
    /// # Errors
    ///
    /// Fails if the body is not a valid patch in a supported format.
    pub fn of_request(exchange: &Exchange, media_type: Option<&str>) -> Result<Self, FhirError> {
        let media_type = media_type.unwrap_or_default();
        if is_one_of(media_type, &[JSON_PATCH]) {
            return Self::of_json(&exchange.body);
        }
        if is_one_of(media_type, &[MERGE_PATCH, "application/json"]) {
            let Self::Json(sent) = Self::of_json(&exchange.body)? else {
                return Err(unknown_patch_format());
            };
            return match &sent {
                Value::Array(_) => Ok(Self::Json(sent)),
                Value::Object(map) if map.get("resourceType") == Some(&Value::from(PARAMETERS)) => {
                    Ok(Self::FhirPath(sent))
                }
                Value::Object(_) => Ok(Self::Merge(sent)),
                Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                    Err(unknown_patch_format())
                }
            };
        }
        let parameters = Resource::parse(&exchange.body, &exchange.limits)?;
        Self::of_parameters(&parameters)
    }

    /// Parses the patch in a bundle entry, which is either a `Parameters` resource or a JSON Patch
    /// wrapped in a `Binary`.
    pub(crate) fn of_entry(resource: &Resource) -> Result<Self, FhirError> {
        if resource.resource_type() != "Binary" {
            return Self::of_parameters(resource);
        }
        let text = |name: &str| resource.value().get(name).and_then(Value::as_str);
        if !text("contentType").is_some_and(|name| is_one_of(name, &[JSON_PATCH])) {
            let reason = "a Binary that contains a patch must have the content type \
                application/json-patch+json";
            return Err(FhirError::new(ErrorCode::FhirStructure, "Binary.contentType", reason));
        }
        let packed: String = text("data").unwrap_or_default().split_whitespace().collect();
        let bytes = STANDARD.decode(packed).map_err(|_| {
            FhirError::new(ErrorCode::FhirStructure, "Binary.data", "the data are not base64")
        })?;
        Self::of_json(&bytes)
    }

    fn of_json(bytes: &[u8]) -> Result<Self, FhirError> {
        let wrong = |_| FhirError::new(ErrorCode::FhirSyntax, "", "the patch is not JSON");
        json::check(bytes)?;
        json::parse_unchecked(bytes).map(Self::Json).map_err(wrong)
    }

    fn of_parameters(resource: &Resource) -> Result<Self, FhirError> {
        if resource.resource_type() == PARAMETERS {
            return Ok(Self::FhirPath(resource.value().clone()));
        }
        Err(unknown_patch_format())
    }

    /// Replaces the placeholders of a bundle in the references that the patch sets or tests.
    ///
    /// # Errors
    /// Returns `MED-FHIR-008` if a placeholder matches no entry of the transaction.
    pub fn resolve(&mut self, placeholders: &Placeholders) -> Result<(), FhirError> {
        let operations = match self {
            Self::Json(operations) => operations.as_array_mut(),
            Self::FhirPath(parameters) => {
                parameters.get_mut("parameter").and_then(Value::as_array_mut)
            }
            Self::Merge(_) | Self::Attendance(_) => None,
        };
        operations.into_iter().flatten().try_for_each(|one| resolve_in(one, false, placeholders))
    }

    /// Returns whether the outcome of the patch can reveal values of the resource.
    fn reads(&self) -> bool {
        let sets = |one: &Value| matches!(one["op"].as_str(), Some("add" | "replace" | "remove"));
        let has_expression = |one: &Value| {
            let mut parts = one["part"].as_array().into_iter().flatten();
            let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".[]".contains(&byte);
            let is_path = |path: &str| path.bytes().all(is_plain);
            parts.any(|part| {
                part["name"] == "path" && !part["valueString"].as_str().is_some_and(is_path)
            })
        };
        match self {
            Self::Json(operations) => !operations.as_array().into_iter().flatten().all(sets),
            Self::FhirPath(parameters) => {
                parameters["parameter"].as_array().into_iter().flatten().any(has_expression)
            }
            Self::Merge(_) | Self::Attendance(_) => false,
        }
    }

    fn apply(&self, resource: &Value) -> Result<Value, FhirError> {
        let changed = match self {
            Self::Json(patch) => json_patch(resource, patch),
            Self::FhirPath(parameters) => fhirpath_patch(resource, parameters),
            Self::Merge(members) => {
                let mut changed = resource.clone();
                merge(&mut changed, members);
                return Ok(changed);
            }
            Self::Attendance(attendance) => return telemedicine::apply(resource, attendance),
        };
        changed.map_err(|error| patch_error_to_fhir(&error))
    }
}

/// Resolves the references in one operation of a JSON Patch or FHIRPath Patch. `is_link` is true if
/// a string at this position is the value of a `reference` or `url` element.
fn resolve_in(
    value: &mut Value,
    is_link: bool,
    placeholders: &Placeholders,
) -> Result<(), FhirError> {
    let names_link = |path: &Value| {
        let last = path.as_str().and_then(|path| path.rsplit(['/', '.']).next());
        matches!(last, Some("reference" | "url"))
    };
    match value {
        Value::String(text) if is_link => placeholders.resolve_reference(text),
        Value::Array(items) => {
            let is_target = |part: &Value| {
                (part["name"] == "path" || part["name"] == "name")
                    && names_link(&part["valueString"])
            };
            let sets_link = items.iter().any(is_target);
            items.iter_mut().try_for_each(|item| {
                let is_link = sets_link && item["name"] == "value";
                resolve_in(item, is_link, placeholders)
            })
        }
        Value::Object(members) => {
            let is_target = |name: &str| members.get(name).is_some_and(names_link);
            let sets_link = is_link || is_target("path") || is_target("name");
            members.iter_mut().try_for_each(|(name, member)| {
                let is_link = name == "reference" || sets_link && name.starts_with("value");
                resolve_in(member, is_link, placeholders)
            })
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Ok(()),
    }
}

fn unknown_patch_format() -> FhirError {
    let reason = "a patch must be a Parameters resource, or a JSON Patch sent as \
        application/json-patch+json";
    FhirError::new(ErrorCode::FhirStructure, "", reason)
}

/// Applies a JSON Merge Patch: members replace those of the same name, and null removes them (RFC
/// 7386 section 2). Recursion is bounded by the JSON parser's nesting limit.
fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(members) = patch else {
        patch.clone_into(target);
        return;
    };
    if !target.is_object() {
        *target = Value::Object(Map::new());
    }
    let Value::Object(target) = target else { return };
    for (name, value) in members {
        if value.is_null() {
            target.shift_remove(name);
        } else {
            merge(target.entry(name.clone()).or_insert(Value::Null), value);
        }
    }
}

/// Converts a patch error. A malformed patch gives 400; a well-formed patch that cannot be applied
/// to the resource gives 422.
fn patch_error_to_fhir(error: &PatchError) -> FhirError {
    let reason = error.to_string();
    if error.fault == PatchFault::TooCostly {
        return FhirError::new(ErrorCode::EntityLimit, "", reason);
    }
    if error.fault.is_malformed() {
        return FhirError::new(ErrorCode::FhirStructure, "", reason).with_status(400);
    }
    let problem = FhirError::new(ErrorCode::FhirVersionConflict, "", reason);
    problem.with_status(422).with_issue_type("processing")
}

/// The current version of a resource, before the patch is applied.
struct PatchedVersion {
    owner: EntityId,
    key: ResourceKey,
    resource: Value,
    version: u64,
    digest: MessageDigest,
}

async fn current(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mut key: ResourceKey,
) -> Result<PatchedVersion, ApiError> {
    let gateway = &exchange.gateway;
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    let mut found =
        resource_index::newest(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
    if found.is_none() && key.resource_type == "Patient" {
        let patient = patient_reference::resolve_patient_id_in(gateway, snapshot, &key.id).await?;
        patient.key().clone_into(&mut key.id);
        found = resource_index::newest(snapshot, &gateway.tenant, "Patient", &key.id).await?;
        if found.is_none() {
            let loaded = load::load::<Patient>(snapshot, &patient).await?;
            if !has_person(&loaded.state) {
                return Err(missing());
            }
            let known = identity::knowledge(gateway).await?;
            let recorded_at = last_recorded_at(snapshot, &patient).await?;
            let rendered =
                person(&key.id, &loaded.state, loaded.sequence, recorded_at, &known.authorities);
            let (resource, version) = (rendered.resource, rendered.version);
            let digest = MessageDigest::default();
            return Ok(PatchedVersion { owner: patient, key, resource, version, digest });
        }
    }
    let Some((owner, stored)) = found else { return Err(missing()) };
    let gone = || ApiError::new(ErrorCode::FhirGone, "the resource was deleted");
    let resource = stored::to_client_json(&stored, &owner.entity)?.ok_or_else(gone)?;
    let (version, updated_at) = (stored.meta.version, stored.meta.updated_at);
    let mut rendered = FoundResource { resource, version, updated_at };
    if key.resource_type == "Patient" {
        rendered =
            patient_overlay::with_current_demographics(gateway, snapshot, &owner.entity, rendered)
                .await?;
    }
    let FoundResource { resource, version, .. } = rendered;
    let digest = stored.meta.digest;
    Ok(PatchedVersion { owner: owner.entity, key, resource, version, digest })
}

/// Plans the update that results from a patch. The caller needs read access, because a patch can
/// test values.
///
/// # Errors
/// Fails if the resource does not exist, the patch cannot be applied, or the result is not a valid
/// resource.
pub(crate) async fn plan_patch(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    index: usize,
    key: ResourceKey,
    prefix: &str,
    patch: &Patch,
    if_match: Option<u64>,
) -> Result<PlannedWrite, ApiError> {
    let before = current(exchange, snapshot, key).await?;
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    check_read(gateway, caller, &before.owner, &before.key, Some(before.version)).await?;
    let is_returned = !prefix.is_empty() && exchange.prefer == Some(Prefer::Representation);
    let scopes = exchange.scopes();
    scopes.check(&before.owner, &before.resource, "u").await?;
    if is_returned || patch.reads() {
        scopes.check(&before.owner, &before.resource, READ).await?;
    }
    if !crate::read::guard::is_fully_visible(
        gateway,
        caller,
        &before.owner,
        &before.key,
        &before.resource,
    )
    .await?
    {
        return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource"));
    }
    if crate::read::guard::withholds_texts(
        gateway,
        caller,
        &before.owner,
        &before.key,
        &before.resource,
    )
    .await?
    {
        if patch.reads() {
            let reason = "parts of this resource are withheld, so a patch may not test or copy";
            return Err(ApiError::new(ErrorCode::AccessDenied, reason));
        }
        exchange.withholds_texts.store(true, Ordering::Relaxed);
    }
    if if_match.is_some_and(|expected| expected != before.version) {
        let reason = "the current version is not the expected one";
        return Err(FhirError::new(ErrorCode::FhirVersionConflict, "", reason).into());
    }
    let changed = patch.apply(&before.resource)?;
    let is_same = changed == before.resource;
    let stays = |name: &str| changed.get(name) == before.resource.get(name);
    if !(stays("resourceType") && stays("id")) {
        let reason = "a patch must not change resourceType or id";
        return Err(FhirError::new(ErrorCode::FhirStructure, "", reason).into());
    }
    // Reparse the result so that the same limits apply as to a resource sent in full.
    let text = changed.to_string();
    drop(changed);
    let changed = Resource::parse(text.as_bytes(), &exchange.limits)?;
    let problems = changed.validate();
    if !problems.is_empty() {
        return Err(problems.into());
    }
    let mut resource = without_version(changed);
    resource.localise_references(&exchange.base_url);
    // If nothing changed, reuse the digest so that the write counts as a duplicate.
    let digest = if is_same { before.digest } else { content_digest(&resource) };
    let (mode, if_match) = (WriteMode::Update, Some(before.version));
    let resource = &resource;
    let request = WriteRequest { index, mode, if_match, resource, digest, prefix, claim: None };
    let planned = plan(exchange, snapshot, request).await?;
    Ok(PlannedWrite { is_rebased: true, ..planned })
}

/// Applies a patch to a resource, retrying on concurrent changes.
///
/// # Errors
///
/// Fails if the resource is not found, the patch cannot be applied or the write is rejected or
/// fails.
pub async fn patch(
    exchange: &Exchange,
    key: ResourceKey,
    patch: &Patch,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let operation = format!("fhir-patch {}", key.resource_type);
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        let snapshot = exchange.gateway.runtime.snapshot().await?;
        let planned = plan_patch(exchange, &*snapshot, 0, key.clone(), "", patch, if_match).await?;
        drop(snapshot);
        if let WriteAttempt::Done(written) = try_to_store(exchange, planned, &operation).await? {
            return Ok(written);
        }
    }
    Err(SubmitError::Precondition.into())
}
