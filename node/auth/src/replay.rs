//! Replays past accesses against new policies to show who would lose or gain access.
//!
//! The audit log does not record which facility a patient was in. Each access is therefore
//! evaluated first within the principal's own facilities and then elsewhere, and the first case
//! that reproduces the recorded outcome is used.

use std::collections::BTreeMap;

use actors_core::Facts;
use actors_core::access::{AuthorizationRequest, PolicyEvaluator};
use schema_types::audit::AuditAction;
use schema_types::ids::{EntityId, EntityKind, PrincipalId, TenantId};
use schema_types::privacy::ConsentDecision;

use crate::directory::Directory;
use crate::policy::Policies;

/// A placeholder facility at which no principal works.
const ELSEWHERE: &str = "\u{0}elsewhere";

/// An access recorded in the audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastAccess {
    principal: PrincipalId,
    purpose: String,
    action: AuditAction,
    entity: EntityId,
    /// Whether access was allowed, even if the command itself was then rejected.
    was_allowed: bool,
}

impl PastAccess {
    /// Creates an access by (principal, purpose) to (kind, key). `action` is a FHIR AuditEvent
    /// action code. Returns `None` if the action or the kind is unknown.
    #[must_use]
    pub fn new(
        principal: &str,
        purpose: &str,
        action: &str,
        kind: &str,
        key: &str,
        was_allowed: bool,
    ) -> Option<Self> {
        let is_meant = |known: &AuditAction| action == known.code().to_string();
        let action = AuditAction::ALL.iter().copied().find(is_meant)?;
        let kinds = [EntityKind::Patient, EntityKind::Device, EntityKind::Facility];
        let kind = kinds.into_iter().find(|known| known.name() == kind)?;
        Some(Self {
            principal: PrincipalId::new(principal),
            purpose: purpose.to_owned(),
            action,
            entity: EntityId::new(TenantId::new("replay"), kind, key),
            was_allowed,
        })
    }
}

/// An access that would be gained or lost. Individual patients are not distinguished, because
/// policies do not distinguish them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccessChange {
    /// `true` if access is gained, `false` if it is lost.
    pub gains: bool,
    /// The affected principal.
    pub principal: String,
    /// The action, such as `read`.
    pub action: String,
    /// The entity kind for patients and devices, otherwise the name of the resource.
    pub resource: String,
    /// The purpose of use.
    pub purpose: String,
}

/// The effect that new policies would have had on past accesses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PolicyReplay {
    /// Each change, with the number of accesses that it affects.
    pub changes: BTreeMap<AccessChange, u64>,
    /// The number of accesses whose outcome would not change.
    pub same: u64,
    /// The number of accesses by principals whose roles are not in the directory.
    pub strangers: u64,
    /// The number of accesses whose outcome the current policies do not reproduce, because of
    /// different roles at the time or break-glass access.
    pub unexplained: u64,
}

/// Evaluates accesses under the current and the new policies, and reports the differences.
#[must_use]
pub fn replay(
    now: &Policies,
    new: &Policies,
    directory: &Directory,
    accesses: impl IntoIterator<Item = PastAccess>,
) -> PolicyReplay {
    let mut replay = PolicyReplay::default();
    for access in accesses {
        let Some(rights) = directory.rights_of(access.principal.as_str()) else {
            replay.strangers += 1;
            continue;
        };
        let grant = rights.grant(access.entity.tenant());
        let allows = |policies: &Policies, facts: &Facts| {
            policies.allows(&AuthorizationRequest {
                principal: &access.principal,
                grant: &grant,
                purpose: &access.purpose,
                action: access.action,
                operation: "replay",
                entity: &access.entity,
                facts,
                consent: ConsentDecision::Unstated,
            })
        };
        let here = Facts { facilities: rights.facilities.clone(), ..Facts::default() };
        let elsewhere = Facts { facilities: vec![ELSEWHERE.to_owned()], ..Facts::default() };
        let mut places = [here, elsewhere].into_iter();
        let Some(place) = places.find(|place| allows(now, place) == access.was_allowed) else {
            replay.unexplained += 1;
            continue;
        };
        let gains = allows(new, &place);
        if gains == access.was_allowed {
            replay.same += 1;
        } else {
            *replay.changes.entry(change(&access, gains)).or_default() += 1;
        }
    }
    replay
}

fn change(access: &PastAccess, gains: bool) -> AccessChange {
    let PastAccess { principal, purpose, action, entity, .. } = access;
    let kind = entity.kind();
    let resource = match kind {
        EntityKind::Facility => entity.key().to_owned(),
        EntityKind::Patient | EntityKind::Device => kind.name().to_owned(),
    };
    AccessChange {
        gains,
        principal: principal.as_str().to_owned(),
        action: format!("{action:?}").to_lowercase(),
        resource,
        purpose: purpose.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DEFAULT_POLICIES;
    use crate::directory::{CertificateHolder, Rights};

    fn directory() -> Directory {
        let holder = |(name, role): (&str, &str)| CertificateHolder {
            name: name.to_owned(),
            rights: Rights {
                roles: vec![role.to_owned()],
                facilities: vec!["H1".to_owned()],
                ..Rights::default()
            },
        };
        let certificate = [("ada", "clinician"), ("gate", "system")].map(holder).to_vec();
        Directory { certificate, ..Directory::default() }
    }

    fn read(who: &str, was_allowed: bool) -> PastAccess {
        PastAccess::new(who, "TREAT", "R", "patient", "p1", was_allowed).unwrap()
    }

    #[test]
    fn reports_lost_and_gained_access_and_counts_the_rest() {
        let now = Policies::new(DEFAULT_POLICIES).unwrap();
        let all = Policies::new("permit (principal, action, resource);").unwrap();
        let none = Policies::new("").unwrap();
        let past = || {
            let [twice, denied] = [read("ada", true), read("ada", false)];
            [twice.clone(), twice, denied, read("gate", true), read("nobody", true)]
        };
        let same = replay(&now, &now, &directory(), past());
        assert_eq!((same.changes.len(), same.same), (0, 3));
        assert_eq!((same.strangers, same.unexplained), (1, 1), "systems read nothing");
        let closed = replay(&now, &none, &directory(), past());
        let (lost, times) = closed.changes.first_key_value().unwrap();
        assert_eq!((lost.gains, lost.principal.as_str(), *times), (false, "ada", 2));
        assert_eq!((lost.action.as_str(), lost.resource.as_str()), ("read", "patient"));
        let open = replay(&now, &all, &directory(), past());
        assert_eq!(open.changes.len(), 1);
        assert!(open.changes.keys().all(|change| change.gains), "requests denied by another check");
        assert_eq!(PastAccess::new("a", "", "X", "patient", "p", true), None);
    }
}
