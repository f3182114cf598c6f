//! The access rights of a capability. They are checked on every call and can only be narrowed.
//! Capabilities are confined to one thread. A capability shares a revocation flag with all
//! capabilities derived from it.

use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node_auth::{Identity, Security};
use node_gateway::context::Caller;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{SourceId, TenantId};
use schema_wire::rpc_capnp as wire;
use tokio::time::Instant;
use wire::Field;

use crate::auth::Grants;
use crate::failure::Failure;

/// The permission that a call requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Permission {
    /// No specific right: the capability only has to be neither revoked nor expired.
    Life,
    /// Permission to write.
    Write,
    /// Permission to read a field.
    See(Field),
    /// Permission to operate the node.
    Operate,
}

impl Permission {
    /// Returns the audit action that is recorded if the call is denied.
    pub(crate) const fn action(self) -> AuditAction {
        match self {
            Self::Write => AuditAction::Update,
            Self::Life | Self::See(_) | Self::Operate => AuditAction::Read,
        }
    }
}

/// The set of visible fields, with one bit per field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fields(u64);

impl Fields {
    pub(crate) const ALL: Self = Self(u64::MAX);

    pub(crate) fn of(fields: impl IntoIterator<Item = Field>) -> Self {
        Self(fields.into_iter().fold(0, |bits, field| bits | Self::bit(field as u16)))
    }

    fn bit(number: u16) -> u64 {
        1_u64.checked_shl(u32::from(number)).unwrap_or(0)
    }

    pub(crate) fn has(self, field: Field) -> bool {
        self.0 & Self::bit(field as u16) != 0
    }

    fn within(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    /// Parses the fields listed in a request. Returns `None` if the list is empty, and rejects a
    /// field that this node does not know.
    pub(crate) fn read(list: capnp::enum_list::Reader<'_, Field>) -> Result<Option<Self>, Failure> {
        let mut bits = 0;
        for field in list {
            let field = field?;
            if field == Field::Unknown {
                return Err(Failure::bad_request("a field is unknown to this node"));
            }
            bits |= Self::bit(field as u16);
        }
        Ok((bits != 0).then_some(Self(bits)))
    }
}

/// A flag that revokes a capability and all capabilities derived from it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Revocation(Rc<Cell<bool>>);

impl Revocation {
    pub(crate) fn revoke(&self) {
        self.0.set(true);
    }
}

/// The expiry time of a session. All of the session's capabilities share it, so a renewal applies
/// to them all.
#[derive(Debug, Clone)]
pub(crate) struct Lease(Rc<Cell<Instant>>);

impl Lease {
    pub(crate) fn new(ms: u64) -> Self {
        Self(Rc::new(Cell::new(Instant::now() + Duration::from_millis(ms))))
    }

    pub(crate) fn renew(&self, ms: u64) {
        self.0.set(Instant::now() + Duration::from_millis(ms));
    }
}

/// The rights of a capability.
#[derive(Debug, Clone)]
pub(crate) struct AccessRights {
    /// The caller and the purpose of use.
    pub(crate) caller: Rc<Caller>,
    /// The source ID of the caller's writes.
    pub(crate) source: SourceId,
    purposes: Rc<[String]>,
    is_read_only: bool,
    fields: Fields,
    may_operate: bool,
    lease: Lease,
    /// The authenticated identity, and the security service that checks whether its session is
    /// still valid.
    living: Option<(Arc<Security>, Arc<Identity>)>,
    /// The expiry set by a restriction, on the monotonic clock (TIME-1).
    expires_at: Option<Instant>,
    revocations: Vec<Revocation>,
}

impl AccessRights {
    /// Creates the full rights that a login granted.
    pub(crate) fn new(
        grants: Grants,
        client: Option<IpAddr>,
        lease: Lease,
        security: Option<Arc<Security>>,
    ) -> Self {
        let purpose = grants.purposes.first().cloned().unwrap_or_default();
        let fields = grants.fields.map_or(Fields::ALL, |numbers| {
            Fields(numbers.into_iter().fold(0, |bits, number| bits | Fields::bit(number)))
        });
        let caller = match &grants.identity {
            Some(identity) => Caller::authenticated(identity, purpose),
            None => Caller::unproven(grants.principal.as_str(), purpose),
        };
        Self {
            source: SourceId::new(format!("rpc:{}", grants.principal)),
            caller: Rc::new(caller.from(client)),
            living: security.zip(grants.identity),
            purposes: grants.purposes.into(),
            is_read_only: grants.read_only,
            fields,
            may_operate: grants.admin,
            lease,
            expires_at: None,
            revocations: Vec::new(),
        }
    }

    /// Returns the tenant of the authenticated identity, if any.
    pub(crate) fn tenant(&self) -> Option<&TenantId> {
        self.living.as_ref().map(|(_, identity)| &identity.grant.tenant)
    }

    pub(crate) const fn lease(&self) -> &Lease {
        &self.lease
    }

    /// Checks that the capability currently has a permission.
    ///
    /// # Errors
    /// Returns `MED-AUTH-003` if the capability is revoked, `MED-AUTH-004` if it has expired, or
    /// `MED-AUTH-005` if it lacks the permission.
    pub(crate) fn check(&self, need: Permission) -> Result<(), Failure> {
        if self.revocations.iter().any(|revocation| revocation.0.get()) {
            let reason = "the capability was revoked or its session closed";
            return Err(Failure::new(ErrorCode::CapabilityRevoked, reason));
        }
        let ended =
            self.living.as_ref().and_then(|(security, who)| security.check_still_valid(who).err());
        if let Some(refusal) = ended {
            let message = refusal.to_string().into();
            return Err(Failure { code: ErrorCode::CapabilityRevoked, message, retry_after_ms: 0 });
        }
        let now = Instant::now();
        let is_over = self.expires_at.is_some_and(|expires_at| now >= expires_at);
        if is_over || now >= self.lease.0.get() {
            let reason = "the capability has expired";
            return Err(Failure::new(ErrorCode::CapabilityExpired, reason));
        }
        let (is_allowed, reason) = match need {
            Permission::Life => (true, ""),
            Permission::Write => (!self.is_read_only, "the capability is read-only"),
            Permission::See(field) => {
                (self.fields.has(field), "the capability does not allow reading this field")
            }
            Permission::Operate => {
                (self.may_operate, "the capability does not allow operating the node")
            }
        };
        if is_allowed { Ok(()) } else { Err(Failure::new(ErrorCode::CapabilityRefused, reason)) }
    }

    /// Returns the requested fields, all of which must be allowed. If none is requested, returns
    /// the allowed subset of `usual`.
    pub(crate) fn resolve_fields(
        &self,
        requested: Option<Fields>,
        usual: Fields,
    ) -> Result<Fields, Failure> {
        match requested {
            None => Ok(Fields(usual.0 & self.fields.0)),
            Some(requested) if requested.within(self.fields) => Ok(requested),
            Some(_) => {
                let reason = "the capability does not allow reading all of these fields";
                Err(Failure::new(ErrorCode::CapabilityRefused, reason))
            }
        }
    }

    /// Returns a copy of these rights that can be revoked separately.
    pub(crate) fn derive(&self) -> (Self, Revocation) {
        let revocation = Revocation::default();
        let mut derived = self.clone();
        derived.revocations.push(revocation.clone());
        (derived, revocation)
    }

    /// Derives a restricted capability, which never allows more than this one.
    ///
    /// # Errors
    /// Returns `MED-AUTH-005` if the request includes a right that this capability does not have.
    pub(crate) fn restrict(
        &self,
        requested: wire::restrictions::Reader<'_>,
    ) -> Result<(Self, Revocation), Failure> {
        let (mut weaker, revocation) = self.derive();
        weaker.is_read_only |= requested.get_read_only();
        if let Some(fields) = Fields::read(requested.get_fields()?)? {
            weaker.fields = self.resolve_fields(Some(fields), Fields::ALL)?;
        }
        let purpose = requested.get_purpose()?.to_str()?;
        if !purpose.is_empty() {
            if !self.purposes.iter().any(|granted| granted == purpose) {
                let reason = "the purpose of use was not granted";
                return Err(Failure::new(ErrorCode::CapabilityRefused, reason));
            }
            let caller = Caller { purpose: purpose.to_owned(), ..(*self.caller).clone() };
            weaker.caller = Rc::new(caller);
            weaker.purposes = Rc::new([purpose.to_owned()]);
        }
        if requested.get_expires_in_ms() > 0 {
            let expires_at =
                Instant::now().checked_add(Duration::from_millis(requested.get_expires_in_ms()));
            weaker.expires_at = match (self.expires_at, expires_at) {
                (Some(one), Some(other)) => Some(one.min(other)),
                (one, other) => one.or(other),
            };
        }
        Ok((weaker, revocation))
    }
}
