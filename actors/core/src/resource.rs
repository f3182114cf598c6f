//! FHIR resources that an entity stores separately from its journal: writes, version checks and
//! planning a batch of writes. The rules are the same for every entity and do not depend on
//! resource content.

use std::collections::BTreeMap;

use schema_types::audit::AuditAction;
use schema_types::clinical::{Code, Observation, ObservationStatus, ResourceKey, ResourceMeta};
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::effect::{Effect, IndexEntry, ResourceBody};
use crate::entity::{AuditDescription, Rejection};

/// How a resource is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteMode {
    /// Creates the resource, which must not exist. A deleted resource is recreated.
    Create,
    /// Creates, replaces or recreates the resource.
    Update,
    /// Deletes the resource. Does nothing if it does not exist.
    Delete,
    /// Like `Update`, for a resource that another entity owned until this commit: version numbers
    /// continue from the former owner's.
    Transfer {
        /// The latest version at the former owner.
        version: u64,
        /// Whether that version is a deletion.
        is_deleted: bool,
    },
}

/// The status of the tombstone that remains at the former owner when a resource moves to another
/// entity. The tombstone has the same version number as the first version at the new owner and is
/// not part of the resource's history.
pub const TRANSFERRED: &str = "transferred";

/// Returns whether a version only records that the resource moved to another owner.
#[must_use]
pub fn is_transfer_marker(meta: &ResourceMeta) -> bool {
    meta.deleted && meta.status == TRANSFERRED
}

/// The attributes of a resource that search and summaries use.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResourceFacts {
    /// The SHA-256 of the body as sent. A write with the same digest as the current version is a
    /// duplicate.
    pub digest: MessageDigest,
    /// The clinical date, if the resource has one.
    pub date: Option<Timestamp>,
    /// Codes.
    pub codes: Vec<Code>,
    /// Categories.
    pub categories: Vec<Code>,
    /// Short status for display.
    pub status: String,
}

/// A write of a FHIR resource, with the attributes that the gateway extracted from its body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceWrite {
    /// Type and id.
    pub key: ResourceKey,
    /// The kind of write.
    pub mode: WriteMode,
    /// FHIR JSON as sent; empty for a deletion.
    #[serde(with = "schema_types::phi::raw")]
    pub body: Phi<Vec<u8>>,
    /// The version that must be current (`If-Match`).
    pub if_match: Option<u64>,
    /// The attributes used by search.
    pub facts: ResourceFacts,
}

/// The result of one write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredVersion {
    /// Type and id.
    pub key: ResourceKey,
    /// The current version after the write; 0 after deleting a resource that never existed.
    pub version: u64,
    /// When that version was stored.
    pub updated_at: Timestamp,
    /// The outcome of the write.
    pub outcome: WriteOutcome,
}

/// The outcome of one write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOutcome {
    /// The resource is new, or was deleted before.
    Created,
    /// A new version replaced the previous version.
    Updated,
    /// The resource was deleted.
    Deleted,
    /// Nothing changed.
    Unchanged,
}

/// The reason a batch of writes was rejected. None of the writes is applied. The error contains no
/// caller-supplied text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// `If-Match` specifies a different version, or a resource to be created already exists.
    #[error("the current version is not the expected one")]
    VersionConflict,
    /// The entity or the command would exceed its resource limit.
    #[error("too many resources")]
    TooMany,
    /// A write other than a deletion has an empty body.
    #[error("the body is empty")]
    EmptyBody,
}

impl WriteError {
    /// Returns the error code reported to users.
    #[must_use]
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::VersionConflict => ErrorCode::FhirVersionConflict,
            Self::TooMany => ErrorCode::EntityLimit,
            Self::EmptyBody => ErrorCode::FhirSyntax,
        }
    }
}

/// The limits on resources per entity and writes per command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteLimits {
    /// Maximum number of resources per entity, including deleted resources.
    pub resources_max: usize,
    /// Maximum number of writes per command.
    pub writes_max: usize,
}

/// Returns the audit action for a batch of writes.
pub fn audit_action(modes: impl Iterator<Item = WriteMode> + Clone) -> AuditAction {
    let all = |mode| modes.clone().all(|one| one == mode);
    if all(WriteMode::Create) {
        AuditAction::Create
    } else if all(WriteMode::Delete) {
        AuditAction::Delete
    } else {
        AuditAction::Update
    }
}

/// The changes that result from a batch of writes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WritePlan {
    /// New versions in order: one event each.
    pub stored: Vec<ResourceMeta>,
    /// Bodies and index rows to store in the same commit.
    pub effects: Vec<Effect>,
    /// One entry per write, in order.
    pub versions: Vec<StoredVersion>,
}

/// Plans a batch of writes atomically; each write sees the earlier ones. A write with the same
/// content as the current version is a duplicate and changes nothing. A deleted resource keeps its
/// index row, so that readers can tell that it was deleted.
///
/// # Errors
/// Returns the [`WriteError`] of the first write that fails.
pub fn plan_writes(
    current: &BTreeMap<ResourceKey, ResourceMeta>,
    writes: Vec<ResourceWrite>,
    now: Timestamp,
    limits: WriteLimits,
) -> Result<WritePlan, WriteError> {
    if writes.len() > limits.writes_max {
        return Err(WriteError::TooMany);
    }
    let mut plan = WritePlan::default();
    let mut newest: BTreeMap<ResourceKey, ResourceMeta> = BTreeMap::new();
    let mut added = 0;
    for write in writes {
        let before = newest.get(&write.key).or_else(|| current.get(&write.key));
        check_write(&write, before)?;
        if before.is_none() && write.mode != WriteMode::Delete {
            added += 1;
        }
        if current.len() + added > limits.resources_max {
            return Err(WriteError::TooMany);
        }
        if let Some(meta) = plan_write(&mut plan, before, write, now) {
            newest.insert(meta.key.clone(), meta);
        }
    }
    Ok(plan)
}

/// Like `plan_writes`, but also returns the audit description. For entities that only store
/// resources.
///
/// # Errors
/// Returns a [`Rejection`] for the first write that fails.
pub fn decide_writes(
    current: &BTreeMap<ResourceKey, ResourceMeta>,
    operation: String,
    writes: Vec<ResourceWrite>,
    now: Timestamp,
    limits: WriteLimits,
) -> Result<(WritePlan, AuditDescription), Rejection> {
    let action = audit_action(writes.iter().map(|write| write.mode));
    let audit = AuditDescription::new(action, operation);
    match plan_writes(current, writes, now, limits) {
        Ok(plan) => Ok((plan, audit)),
        Err(error) => Err(Rejection::invalid(error.code(), error.to_string(), audit)),
    }
}

fn check_write(write: &ResourceWrite, before: Option<&ResourceMeta>) -> Result<(), WriteError> {
    let version = before.map_or(0, |meta| meta.version);
    if write.if_match.is_some_and(|expected| expected != version) {
        return Err(WriteError::VersionConflict);
    }
    let live = before.filter(|meta| !meta.deleted);
    let is_other = live.is_some_and(|meta| meta.digest != write.facts.digest);
    if write.mode == WriteMode::Create && is_other {
        return Err(WriteError::VersionConflict);
    }
    if write.mode != WriteMode::Delete && write.body.expose().is_empty() {
        return Err(WriteError::EmptyBody);
    }
    Ok(())
}

/// Adds a validated write to the plan and returns the new version, if any.
fn plan_write(
    plan: &mut WritePlan,
    before: Option<&ResourceMeta>,
    write: ResourceWrite,
    now: Timestamp,
) -> Option<ResourceMeta> {
    let live = before.filter(|meta| !meta.deleted);
    let deletes = write.mode == WriteMode::Delete;
    let is_repeat = match live {
        Some(meta) => !deletes && meta.digest == write.facts.digest,
        None => deletes,
    };
    let (former_version, exists) = match write.mode {
        WriteMode::Transfer { version, is_deleted } => (version, !is_deleted),
        WriteMode::Create | WriteMode::Update | WriteMode::Delete => (0, live.is_some()),
    };
    let outcome = match (is_repeat, deletes, exists) {
        (true, _, _) => WriteOutcome::Unchanged,
        (false, true, _) => WriteOutcome::Deleted,
        (false, false, true) => WriteOutcome::Updated,
        (false, false, false) => WriteOutcome::Created,
    };
    let (version, updated_at) = match before {
        Some(meta) if is_repeat => (meta.version, meta.updated_at),
        Some(meta) => (meta.version.max(former_version).saturating_add(1), now),
        None => (former_version.saturating_add(u64::from(!is_repeat)), now),
    };
    let stored = StoredVersion { key: write.key.clone(), version, updated_at, outcome };
    plan.versions.push(stored);
    if is_repeat {
        return None;
    }
    let ResourceFacts { digest, date, codes, categories, status } = write.facts;
    let (key, deleted) = (write.key, deletes);
    let meta =
        ResourceMeta { key, version, updated_at, deleted, digest, date, codes, categories, status };
    let body = if deletes { ResourceBody::Deleted } else { ResourceBody::Json(write.body) };
    plan.effects.push(Effect::PutResource { meta: meta.clone(), body });
    if before.is_none() {
        plan.effects.push(Effect::PutIndex(IndexEntry::Resource {
            resource_type: meta.key.resource_type.clone(),
            id: meta.key.id.clone(),
        }));
    }
    plan.stored.push(meta.clone());
    Some(meta)
}

/// Returns a resource's current metadata, provided that the requested version (by default the
/// current version) can be read.
///
/// # Errors
/// Returns `FhirNotFound` if the version never existed, or `FhirGone` if it is a deletion.
pub fn find<'a>(
    resources: &'a BTreeMap<ResourceKey, ResourceMeta>,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<&'a ResourceMeta, ErrorCode> {
    let meta = resources.get(key).ok_or(ErrorCode::FhirNotFound)?;
    let version = version.unwrap_or(meta.version);
    if version == 0 || version > meta.version {
        return Err(ErrorCode::FhirNotFound);
    }
    if meta.deleted && version == meta.version {
        return Err(ErrorCode::FhirGone);
    }
    Ok(meta)
}

/// Builds the resource metadata for an observation recorded by an event. The event's position in
/// the journal is the resource version.
#[must_use]
pub fn observation_meta(
    observation: &Observation,
    version: u64,
    updated_at: Timestamp,
) -> ResourceMeta {
    let coded = |code: &str| Code { code: code.to_owned(), ..Code::default() };
    let status = match observation.status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "entered-in-error",
    };
    ResourceMeta {
        key: ResourceKey {
            resource_type: "Observation".to_owned(),
            id: observation.id.as_str().to_owned(),
        },
        version,
        updated_at,
        deleted: false,
        digest: observation.provenance.message,
        date: Some(observation.effective_at),
        codes: vec![observation.code.clone()],
        categories: match observation.category.as_str() {
            "" => Vec::new(),
            category => vec![coded(category)],
        },
        status: status.to_owned(),
    }
}

/// Returns the current resources of the given types (all types if `types` is empty), ordered by
/// key. Deleted resources are skipped.
#[must_use]
pub fn of_types(
    resources: &BTreeMap<ResourceKey, ResourceMeta>,
    types: &[String],
) -> Vec<ResourceMeta> {
    resources
        .values()
        .filter(|meta| !meta.deleted)
        .filter(|meta| types.is_empty() || types.contains(&meta.key.resource_type))
        .cloned()
        .collect()
}

#[cfg(test)]
#[path = "resource_test.rs"]
mod tests;
