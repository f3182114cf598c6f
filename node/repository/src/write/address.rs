//! Determines which entity owns a resource address (`Type/id`), and the preconditions of a commit
//! that writes to it.

use actors_patient::command::WriteMode;
use actors_runtime::{Precondition, query};
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;
use schema_wire::journal::StoredBody;
use serde_json::Value;

use crate::stored;

/// The current owner of a resource address.
pub(crate) struct AddressHolder {
    entity: EntityId,
    /// The latest version, and whether it is a deletion. `None` for an erased record.
    latest: Option<(u64, bool)>,
    /// Whether the address was assigned through FHIR. For a resource from another interface, no
    /// address has been claimed.
    by_fhir: bool,
    /// The store key of the row that is written when the resource next changes owner.
    next_move: Bytes,
    /// The current version, if it came from another interface.
    pub(crate) foreign: Option<u64>,
    /// The current version, if it was written through FHIR.
    former: Option<Value>,
    /// The time at which the current version was written.
    pub(crate) written_at: Timestamp,
}

/// The entity that a resource moves away from.
#[derive(Clone)]
pub(crate) struct FormerOwner {
    pub(crate) entity: EntityId,
    /// The former owner's latest version of the resource, which must still be the latest at the
    /// commit.
    pub(crate) version: u64,
    /// Whether that version is a deletion.
    pub(crate) is_deleted: bool,
}

impl FormerOwner {
    /// Checks the write's expectations about the current version, which the new owner cannot check.
    ///
    /// # Errors
    /// Returns `MED-FHIR-005` for a stale `If-Match`, or for a create of a resource that already
    /// exists.
    pub(crate) fn check(&self, mode: WriteMode, if_match: Option<u64>) -> Result<(), FhirError> {
        let is_stale = if_match.is_some_and(|expected| expected != self.version);
        if is_stale || (mode == WriteMode::Create && !self.is_deleted) {
            let reason = "the current version is not the expected one";
            return Err(FhirError::new(ErrorCode::FhirVersionConflict, "", reason));
        }
        Ok(())
    }
}

/// The rows and preconditions that a commit needs to claim an address.
#[derive(Default)]
pub(crate) struct AddressClaim {
    pub(crate) rows: Vec<Mutation>,
    pub(crate) preconditions: Vec<Precondition>,
    /// The former owner, from which the resource is moved.
    pub(crate) moved_from: Option<FormerOwner>,
    /// The previous FHIR version and its owner. Its index rows are removed.
    pub(crate) former: Option<(EntityId, Value)>,
}

/// Returns the owner of an address, or `None` if the address is unused.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn holder(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (resource_type, id): (&str, &str),
) -> Result<Option<AddressHolder>, ApiError> {
    resource_index::check_unshared(snapshot, tenant, (resource_type, id)).await?;
    let Some(owner) = resource_index::owner(snapshot, tenant, resource_type, id).await? else {
        return Ok(None);
    };
    let stored = query::resource(snapshot, &owner.entity, resource_type, id, None).await?;
    if !owner.by_fhir && stored.is_none() {
        return Ok(None);
    }
    let is_foreign = |body: &StoredBody| matches!(body, StoredBody::Observation(_));
    let foreign = stored.as_ref().filter(|stored| is_foreign(&stored.body));
    Ok(Some(AddressHolder {
        entity: owner.entity,
        latest: stored.as_ref().map(|stored| (stored.meta.version, stored.meta.deleted)),
        by_fhir: owner.by_fhir,
        next_move: resource_index::next_move(snapshot, tenant, resource_type, id).await?,
        foreign: foreign.map(|stored| stored.meta.version),
        former: stored.as_ref().and_then(stored::json),
        written_at: stored.as_ref().map_or(Timestamp::MAX, |stored| stored.meta.updated_at),
    }))
}

/// Builds the rows and preconditions that make or keep `owner` the owner of `Type/id`.
///
/// # Errors
/// Returns 409 for a resource from another interface that cannot be moved or changed.
pub(crate) fn claim(
    owner: &EntityId,
    (resource_type, id): (&str, &str),
    holder: Option<&AddressHolder>,
) -> Result<AddressClaim, ApiError> {
    let is_new = holder.is_none_or(|holder| !holder.by_fhir);
    let (row, precondition) = resource_index::owner_row(owner, resource_type, id, is_new);
    let Some(holder) = holder else {
        let (rows, preconditions) = (vec![row], vec![precondition]);
        return Ok(AddressClaim { rows, preconditions, ..AddressClaim::default() });
    };
    let is_moved = holder.entity != *owner;
    let is_of_patient = holder.entity.kind() == EntityKind::Patient;
    if holder.foreign.is_some() && (is_moved || !is_of_patient) {
        let reason = "the resource came from another interface: FHIR can change it only if it \
            belongs to a patient, and cannot move it";
        return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(409));
    }
    let former = holder.former.clone().map(|former| (holder.entity.clone(), former));
    let mut claim = AddressClaim { former, ..AddressClaim::default() };
    claim.preconditions.push(Precondition::Absent(holder.next_move.clone()));
    if is_new || is_moved {
        claim.rows.push(row);
        claim.preconditions.push(precondition);
    }
    if is_moved {
        claim.rows.push(Mutation::set(holder.next_move.clone(), Vec::new()));
        // An erased record has no version left to move.
        claim.moved_from = holder.latest.map(|(version, is_deleted)| FormerOwner {
            entity: holder.entity.clone(),
            version,
            is_deleted,
        });
    }
    Ok(claim)
}
