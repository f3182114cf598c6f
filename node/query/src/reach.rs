//! The scope of a query: staff of a facility may query the patients in that facility, and callers
//! with wider permissions may query all patients.

use std::collections::BTreeMap;

use actors_core::{AuditDescription, Facts, Rejection};
use actors_runtime::{AccessRequest, Runtime, SubmitError};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use crate::error::QueryError;

/// The set of patients that a caller may query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryScope {
    /// All patients, because policies allow unrestricted queries.
    All,
    /// The patients whose location the caller may access. Policies allow listing, and each entry is
    /// authorised individually.
    Own,
    /// No patients.
    None,
}

impl QueryScope {
    /// Determines the caller's scope from the policies.
    #[must_use]
    pub fn of(runtime: &Runtime, tenant: &TenantId, request: AccessRequest<'_>) -> Self {
        let may_read = |desk: &str| {
            let entity = EntityId::new(tenant.clone(), EntityKind::Facility, desk);
            runtime.is_allowed(request, AuditAction::Read, &entity, desk)
        };
        if may_read("query") {
            Self::All
        } else if may_read("patients") || may_read("facilities") {
            Self::Own
        } else {
            Self::None
        }
    }

    /// Denies a query that exceeds the scope.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::AccessDenied`].
    pub(crate) fn check(self, kind: EntityKind) -> Result<(), QueryError> {
        let reason = match (self, kind) {
            (Self::All, _) | (Self::Own, EntityKind::Patient | EntityKind::Facility) => {
                return Ok(());
            }
            // A device has no facility until it is associated with a patient, so a facility
            // restriction cannot be applied to devices.
            (Self::Own, EntityKind::Device) => {
                "callers restricted to a facility can query only patients and facilities"
            }
            (Self::None, _) => "no policy allows this",
        };
        let note = AuditDescription::new(AuditAction::Read, "query");
        let denied = Rejection::denied(ErrorCode::AccessDenied, reason, note);
        Err(SubmitError::Rejected(denied).into())
    }
}

/// A cache of the authorisation decisions made during a scan, by facility name. Every row needs a
/// decision, but there are few facilities.
#[derive(Debug, Default)]
pub(crate) struct FacilityCache(BTreeMap<Vec<u8>, bool>);

impl FacilityCache {
    /// Returns whether the caller may see an entity at the given facility. An entity without a
    /// facility is visible only with break-glass access, for which policies are evaluated without a
    /// facility.
    pub(crate) fn may_see(
        &mut self,
        runtime: &Runtime,
        request: AccessRequest<'_>,
        entity: &EntityId,
        place: &[u8],
    ) -> bool {
        if let Some(known) = self.0.get(place) {
            return *known;
        }
        let name = String::from_utf8_lossy(place).into_owned();
        let is_nowhere = name.is_empty();
        let facilities = if is_nowhere { Vec::new() } else { vec![name] };
        let may_see = (!is_nowhere || request.is_emergency())
            && runtime.may_query(request, entity, Facts { facilities, ..Facts::default() });
        self.0.insert(place.to_vec(), may_see);
        may_see
    }
}
