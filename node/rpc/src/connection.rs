//! An RPC connection and its limits (LIM-1). A connection is confined to one thread.

use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, TenantId};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::access::{AccessRights, Permission};
use crate::failure::Failure;
use crate::patient_ref::PatientRef;
use crate::service::{Counters, Service};

/// The key of the pseudo-facility under which denied calls that concern no entity are audited.
const DESK: &str = "sessions";
/// The audit operation name of denied calls.
const REFUSED: &str = "rpc-call";

/// A limited resource of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CountedResource {
    Call,
    Items(usize),
    Capability,
    Subscription,
}

/// A connection, bound to one tenant.
pub(crate) struct RpcConnection {
    pub(crate) service: Arc<Service>,
    /// The client's IP address.
    pub(crate) client: Option<IpAddr>,
    load: Rc<ConnectionLoad>,
}

/// The resources that a connection uses across all of its logins.
struct ConnectionLoad {
    calls: Cell<usize>,
    items: Cell<usize>,
    capabilities: Cell<usize>,
    subscriptions: Cell<usize>,
    active_at: Cell<Instant>,
    logged_in: Cell<bool>,
    /// A lock that serialises the resolution of patient references, in call order.
    turns: Arc<Mutex<()>>,
}

/// A permit, released when it is dropped.
pub(crate) struct Permit {
    connection: Rc<RpcConnection>,
    held: CountedResource,
}

impl RpcConnection {
    pub(crate) fn new(service: Arc<Service>, client: Option<IpAddr>) -> Rc<Self> {
        let load = ConnectionLoad {
            calls: Cell::new(0),
            items: Cell::new(0),
            capabilities: Cell::new(0),
            subscriptions: Cell::new(0),
            active_at: Cell::new(Instant::now()),
            logged_in: Cell::new(false),
            turns: Arc::default(),
        };
        Rc::new(Self { service, client, load: Rc::new(load) })
    }

    /// Returns this connection bound to the given tenant.
    pub(crate) fn of_tenant(self: &Rc<Self>, tenant: &TenantId) -> Rc<Self> {
        let service = self.service.of_tenant(tenant);
        if Arc::ptr_eq(&service, &self.service) {
            return Rc::clone(self);
        }
        Rc::new(Self { service, client: self.client, load: Rc::clone(&self.load) })
    }

    /// Creates a reference to the patient that a call identifies by `name`.
    pub(crate) fn patient_ref(&self, name: &str) -> PatientRef {
        PatientRef::new(&self.service, name, &self.load.turns)
    }

    /// Records activity from the client.
    pub(crate) fn touch(&self) {
        self.load.active_at.set(Instant::now());
    }

    pub(crate) fn log_in(&self) {
        self.load.logged_in.set(true);
    }

    /// Returns the time at which the connection is closed if it stays idle.
    pub(crate) fn ends_at(&self, opened_at: Instant) -> Instant {
        let limits = &self.service.limits;
        if !self.load.logged_in.get() {
            return opened_at + Duration::from_millis(limits.login_ms_max);
        }
        let idle = Duration::from_millis(limits.idle_ms_max);
        let busy = self.load.calls.get() > 0 || self.load.subscriptions.get() > 0;
        if busy { Instant::now() + idle } else { self.load.active_at.get() + idle }
    }

    fn take(self: &Rc<Self>, held: CountedResource) -> Result<Permit, Failure> {
        let limits = &self.service.limits;
        let (cell, count, max, reason) = match held {
            CountedResource::Call => {
                let reason = "too many calls in flight on this connection";
                (&self.load.calls, 1, limits.calls_in_flight_max, reason)
            }
            CountedResource::Items(count) => {
                let reason = "too many items in flight on this connection";
                (&self.load.items, count, limits.items_in_flight_max, reason)
            }
            CountedResource::Capability => {
                let reason = "too many capabilities held by this connection";
                (&self.load.capabilities, 1, limits.capabilities_max, reason)
            }
            CountedResource::Subscription => {
                let reason = "too many subscriptions on this connection";
                (&self.load.subscriptions, 1, limits.subscriptions_max, reason)
            }
        };
        if cell.get().saturating_add(count) > max {
            Counters::add(&self.service.counters.overloaded);
            return Err(Failure::overloaded(reason));
        }
        cell.set(cell.get() + count);
        if held == CountedResource::Call {
            self.service.in_flight.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Permit { connection: Rc::clone(self), held })
    }

    /// Starts a call: checks the capability and acquires a call permit.
    ///
    /// # Errors
    /// Returns the error of [`AccessRights::check`] after the denied attempt is audited (AUD-1).
    pub(crate) async fn begin(
        self: &Rc<Self>,
        access: &AccessRights,
        need: Permission,
    ) -> Result<Permit, Failure> {
        let desk = || self.service.gateway.facility(DESK);
        self.begin_on(access, need, desk).await
    }

    /// Like [`RpcConnection::begin`], for a call about one entity. A denial is recorded in that
    /// entity's audit trail.
    pub(crate) async fn begin_on(
        self: &Rc<Self>,
        access: &AccessRights,
        need: Permission,
        subject: impl FnOnce() -> EntityId,
    ) -> Result<Permit, Failure> {
        let permit = self.begin_without_capability()?;
        let Err(failure) = access.check(need) else { return Ok(permit) };
        let record = async {
            Ok(self
                .service
                .audit_rejection(&access.caller, subject(), need.action(), REFUSED, failure)
                .await)
        };
        // The future is large and rarely needed, so it is boxed to keep the future of a normal call
        // small.
        let recorded = self.service.with_deadline(0, record).await;
        Err(recorded.unwrap_or_else(|unrecorded| unrecorded))
    }

    /// Authorises a call that concerns no specific entity against the policies. A denial is audited
    /// (AUD-1).
    pub(crate) async fn admit(
        self: &Rc<Self>,
        access: &AccessRights,
        action: AuditAction,
        desk: &str,
    ) -> Result<(), Failure> {
        let entity = self.service.gateway.facility(desk);
        if self.service.gateway.is_allowed(&access.caller, action, &entity, desk) {
            return Ok(());
        }
        let failure = Failure::new(ErrorCode::AccessDenied, "no policy allows this");
        let record = async {
            Ok(self.service.audit_rejection(&access.caller, entity, action, REFUSED, failure).await)
        };
        let recorded = self.service.with_deadline(0, record).await;
        Err(recorded.unwrap_or_else(|unrecorded| unrecorded))
    }

    /// Starts a call that requires no capability.
    pub(crate) fn begin_without_capability(self: &Rc<Self>) -> Result<Permit, Failure> {
        self.touch();
        Counters::add(&self.service.counters.calls);
        self.take(CountedResource::Call)
    }

    /// Acquires a permit for the items of a batch.
    pub(crate) fn items(self: &Rc<Self>, count: usize) -> Result<Permit, Failure> {
        self.take(CountedResource::Items(count))
    }

    /// Acquires a permit for a capability.
    pub(crate) fn capability(self: &Rc<Self>) -> Result<Permit, Failure> {
        self.take(CountedResource::Capability)
    }

    /// Acquires a permit for a subscription.
    pub(crate) fn subscription(self: &Rc<Self>) -> Result<Permit, Failure> {
        self.take(CountedResource::Subscription)
    }
}

impl Permit {
    pub(crate) const fn connection(&self) -> &Rc<RpcConnection> {
        &self.connection
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let connection = &self.connection;
        let (cell, count) = match self.held {
            CountedResource::Call => {
                connection.service.in_flight.fetch_sub(1, Ordering::Relaxed);
                connection.touch();
                (&connection.load.calls, 1)
            }
            CountedResource::Items(count) => (&connection.load.items, count),
            CountedResource::Capability => (&connection.load.capabilities, 1),
            CountedResource::Subscription => (&connection.load.subscriptions, 1),
        };
        cell.set(cell.get().saturating_sub(count));
    }
}
