//! Resolves the string that identifies a patient in a URL, an RPC call or a reference, identically
//! for all reads and writes. This "name" is not the person's name: it is a record key or any
//! identifier of a record, with or without its assigning authority. The caller decides how to
//! handle the result.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use actors_store::{Snapshot, keys};
use schema_types::ids::{EntityId, EntityKind};

use super::registry::knowledge;
use crate::context::Gateway;

/// The maximum number of dots in a name that are tried as the separator before the identifier. An
/// authority may be an OID, which itself contains dots.
const AUTHORITY_PARTS_MAX: usize = 16;
/// The error text for a name that matches several patients (`MED-PAT-002`).
pub const AMBIGUOUS_IDENTIFIER: &str = "the identifier belongs to more than one patient";

/// The result of resolving a record key or patient identifier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NameMatch {
    /// Exactly one patient matches.
    Found(EntityId),
    /// No patient matches. Contains the id that a record created under this name would have.
    NotFound(EntityId),
    /// Several patients match. Contains one of them, for the audit log.
    Several(EntityId),
}

/// Resolves a record key or patient identifier to a patient.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn resolve_patient_name(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    name: &str,
) -> Result<NameMatch, SubmitError> {
    let by_key = gateway.patient(name);
    let is_known = entity_exists(snapshot, &by_key).await?;
    if is_known && by_key.key() == name {
        return Ok(NameMatch::Found(by_key));
    }
    let mut numbered = by_number(gateway, snapshot, name).await?;
    let patient = numbered.pop();
    Ok(match (patient, numbered.is_empty()) {
        (Some(patient), true) => NameMatch::Found(patient),
        (Some(patient), false) => NameMatch::Several(patient),
        // The record was created under a name with characters that are not allowed in keys.
        (None, _) if is_known => NameMatch::Found(by_key),
        (None, _) => NameMatch::NotFound(by_key),
    })
}

/// Returns the patients with an identifier, excluding those merged into another of the matches.
async fn by_number(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    name: &str,
) -> Result<Vec<EntityId>, SubmitError> {
    let mut named = query::by_identifier(snapshot, &gateway.tenant, name).await?;
    if named.is_empty() {
        named = by_authority(gateway, snapshot, name).await?;
    }
    let patients: Vec<EntityId> =
        named.into_iter().filter(|entity| entity.kind() == EntityKind::Patient).collect();
    if patients.len() < 2 {
        return Ok(patients);
    }
    let mut in_use = Vec::new();
    for patient in &patients {
        let loaded = load::load::<Patient>(snapshot, patient).await?;
        let into = loaded.state.merged_into.map(|(into, _)| into);
        if !into.is_some_and(|into| patients.contains(&into)) {
            in_use.push(patient.clone());
        }
    }
    Ok(in_use)
}

/// Finds the records with an identifier qualified by its authority, as in `NORTH.700001`,
/// regardless of the record key.
async fn by_authority(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    name: &str,
) -> Result<Vec<EntityId>, SubmitError> {
    let mut found = Vec::new();
    if !name.contains('.') {
        return Ok(found);
    }
    let known = knowledge(gateway).await?;
    for (point, _) in name.match_indices('.').take(AUTHORITY_PARTS_MAX) {
        let (authority, value) = (&name[..point], &name[point + 1..]);
        for (system, entity) in
            query::by_identifier_with_system(snapshot, &gateway.tenant, value).await?
        {
            if known.authorities.are_same(authority, &system) && !found.contains(&entity) {
                found.push(entity);
            }
        }
    }
    Ok(found)
}

/// Returns whether the entity has a journal.
pub(super) async fn entity_exists(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<bool, SubmitError> {
    let key = keys::index("known", entity.tenant().as_str())
        .unsigned(u64::from(entity.kind().number()))
        .text(entity.key())
        .finish();
    Ok(snapshot.get(&key).await?.is_some())
}
