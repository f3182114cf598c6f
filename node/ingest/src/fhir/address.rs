//! Who has a resource's address, `Type/id`, and what must hold for the commit that writes there.

use actors_patient::command::WriteMode;
use actors_runtime::{Precondition, query};
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;
use schema_wire::journal::StoredBody;
use serde_json::Value;

use super::{index, stored};
use crate::error::ApiError;

/// Who has a resource's address.
pub(super) struct AddressHolder {
    entity: EntityId,
    /// The latest version and whether it is a deletion; an erased record has none.
    latest: Option<(u64, bool)>,
    /// Whether the address was given by FHIR; what another interface brought has none of its own.
    by_fhir: bool,
    /// What is written when the resource changes its owner.
    next_move: Bytes,
    /// The current version, where another interface brought it.
    pub(super) foreign: Option<u64>,
    /// The current version, where FHIR did.
    former: Option<Value>,
    /// When the current version was written.
    pub(super) written_at: Timestamp,
}

/// The entity that a resource moves away from.
#[derive(Clone)]
pub(crate) struct FormerOwner {
    pub(crate) entity: EntityId,
    /// Its latest version of the resource, which must still be the latest at the commit.
    pub(crate) version: u64,
    /// Whether that version is a deletion.
    pub(crate) is_deleted: bool,
}

impl FormerOwner {
    /// Checks the expectations of a write, which the new owner cannot do.
    ///
    /// # Errors
    /// `MED-FHIR-005` for a stale `If-Match`, and for a create of a resource that exists.
    pub(super) fn check(&self, mode: WriteMode, if_match: Option<u64>) -> Result<(), FhirError> {
        let is_stale = if_match.is_some_and(|expected| expected != self.version);
        if is_stale || (mode == WriteMode::Create && !self.is_deleted) {
            let reason = "the current version is not the expected one";
            return Err(FhirError::new(ErrorCode::FhirVersionConflict, "", reason));
        }
        Ok(())
    }
}

/// What goes into the commit for the address.
#[derive(Default)]
pub(super) struct AddressClaim {
    pub(super) rows: Vec<Mutation>,
    pub(super) preconditions: Vec<Precondition>,
    /// The former owner, from whom the resource is taken.
    pub(super) moved_from: Option<FormerOwner>,
    /// What stood there by FHIR, and who kept it: its rows go.
    pub(super) former: Option<(EntityId, Value)>,
}

/// Who has an address; `None`: it is free.
///
/// # Errors
/// When the store cannot be read.
pub(super) async fn holder(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (resource_type, id): (&str, &str),
) -> Result<Option<AddressHolder>, ApiError> {
    index::check_unshared(snapshot, tenant, (resource_type, id)).await?;
    let Some(owner) = index::owner(snapshot, tenant, resource_type, id).await? else {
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
        next_move: index::next_move(snapshot, tenant, resource_type, id).await?,
        foreign: foreign.map(|stored| stored.meta.version),
        former: stored.as_ref().and_then(stored::json),
        written_at: stored.as_ref().map_or(Timestamp::MAX, |stored| stored.meta.updated_at),
    }))
}

/// What an owner needs to write at an address.
///
/// # Errors
/// 409 for what another interface brought and stays where it is.
pub(super) fn claim(
    owner: &EntityId,
    (resource_type, id): (&str, &str),
    holder: Option<&AddressHolder>,
) -> Result<AddressClaim, ApiError> {
    let is_new = holder.is_none_or(|holder| !holder.by_fhir);
    let (row, precondition) = index::own(owner, resource_type, id, is_new);
    let Some(holder) = holder else {
        let (rows, preconditions) = (vec![row], vec![precondition]);
        return Ok(AddressClaim { rows, preconditions, ..AddressClaim::default() });
    };
    let is_moved = holder.entity != *owner;
    let is_of_patient = holder.entity.kind() == EntityKind::Patient;
    if holder.foreign.is_some() && (is_moved || !is_of_patient) {
        let reason = "the resource came by another interface: FHIR changes it where it is, \
                      and only a patient's";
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
        // Of a record that was erased nothing is left to take away.
        claim.moved_from = holder.latest.map(|(version, is_deleted)| FormerOwner {
            entity: holder.entity.clone(),
            version,
            is_deleted,
        });
    }
    Ok(claim)
}
