//! Computes the rows of facilities at query time, without loading an entity actor. Computing bed
//! occupancy folds over every encounter, which is too expensive to do for each ADT event. There are
//! few facilities, so it is affordable per query.

use actors_facility::Facility;
use actors_runtime::{load, query};
use actors_store::Snapshot;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use crate::error::QueryError;
use crate::limits::FACILITIES_MAX;

/// The key prefix of directories: pseudo-facilities that store resources that belong to no patient.
const DIRECTORY: &str = "directory.";
/// The keys of the pseudo-facilities under which gateways audit accesses that concern no specific
/// entity.
const DESKS: &[&str] = &["alerts", "patients", "quarantine"];

/// Returns whether a facility entity is a real facility with wards and beds.
#[must_use]
pub fn is_hospital(facility: &EntityId) -> bool {
    !facility.key().starts_with(DIRECTORY) && !DESKS.contains(&facility.key())
}

/// Lists the facilities of a tenant.
pub(crate) async fn list_facilities(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<Vec<EntityId>, QueryError> {
    let mut facilities = Vec::new();
    let mut after = None;
    loop {
        let page =
            query::entities_of_kind(snapshot, tenant, EntityKind::Facility, after, FACILITIES_MAX)
                .await?;
        facilities.extend(page.entities.into_iter().filter(is_hospital));
        if facilities.len() > FACILITIES_MAX {
            return Err(QueryError::Limit { what: "facilities", max: FACILITIES_MAX });
        }
        after = page.next;
        if after.is_none() {
            return Ok(facilities);
        }
    }
}

/// Computes the row of one facility.
pub(crate) async fn row(
    snapshot: &dyn Snapshot,
    facility: &EntityId,
) -> Result<Vec<u8>, QueryError> {
    let loaded = load::load::<Facility>(snapshot, facility).await?;
    Ok(actors_facility::live::row(facility, &loaded.state))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_and_pseudo_facilities_are_not_hospitals() {
        let tenant = TenantId::new("t");
        let is_one =
            |key: &str| is_hospital(&EntityId::new(tenant.clone(), EntityKind::Facility, key));
        assert!(is_one("NORTH") && is_one("patients.hospital"));
        assert!(!is_one("directory.Location.31") && !is_one("directory.Practitioner"));
        assert!(!is_one("quarantine"));
    }
}
