//! The state that all connections of a node share: the gateway, the limits, the authenticator, and
//! the runtime of the entities.

pub(crate) mod follower;
pub(crate) mod in_order;
pub(crate) mod one_page;

use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_runtime::{Attachments, HostedEntity, Outcome, SubmitError};
use node_gateway::context::{Caller, Gateway, Origin};
use schema_env::trace::{self, Operation};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId, TenantId};
use tokio::runtime::Handle;

use crate::auth::Authenticator;
use crate::failure::Failure;
use crate::limits::{DEADLINE_MS_MAX, KNOWN_KEYS_MAX, RpcLimits};
use crate::service::follower::Follower;

/// The maximum number of cached tenant services (LIM-1). Services of further tenants live only as
/// long as their sessions.
const TENANTS_CACHED_MAX: usize = 1_024;

/// Shared by all connections of a node.
pub(crate) struct Service {
    pub(crate) gateway: Gateway,
    pub(crate) authenticator: Arc<dyn Authenticator>,
    pub(crate) limits: RpcLimits,
    pub(crate) node: String,
    pub(crate) follower: Arc<Follower>,
    /// The runtime that hosts the entities, which outlive the connection that activated them.
    pub(crate) entities: Handle,
    /// Calls in flight on all connections.
    pub(crate) in_flight: Arc<AtomicUsize>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) known: KnownKeys,
    /// The services of other tenants, each created at the tenant's first login.
    others: Mutex<BTreeMap<TenantId, Arc<Service>>>,
    /// A random value chosen once and combined with a counter to form query ids.
    nonce: u64,
    asked: AtomicU64,
}

/// The server's counters since startup.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) connections: AtomicU64,
    pub(crate) refused_connections: AtomicU64,
    pub(crate) logins: AtomicU64,
    pub(crate) calls: AtomicU64,
    pub(crate) overloaded: AtomicU64,
    pub(crate) pushes: AtomicU64,
    pub(crate) slow_subscribers: AtomicU64,
}

impl Counters {
    pub(crate) fn add(counter: &AtomicU64) {
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn snapshot(&self) -> Vec<(String, u64)> {
        let all = [
            ("medulla_rpc_connections_total", &self.connections),
            ("medulla_rpc_connections_refused_total", &self.refused_connections),
            ("medulla_rpc_logins_total", &self.logins),
            ("medulla_rpc_calls_total", &self.calls),
            ("medulla_rpc_calls_overloaded_total", &self.overloaded),
            ("medulla_rpc_pushes_total", &self.pushes),
            ("medulla_rpc_slow_subscribers_total", &self.slow_subscribers),
        ];
        let value = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        all.into_iter().map(|(name, counter)| (name.to_owned(), value(counter))).collect()
    }
}

impl Service {
    pub(crate) fn new(
        gateway: Gateway,
        authenticator: Arc<dyn Authenticator>,
        limits: RpcLimits,
        node: String,
        entities: Handle,
    ) -> Self {
        let nonce = gateway.rng.next_u64() & 0xFFFF_FFFF;
        Self {
            follower: Arc::new(Follower::default()),
            gateway,
            authenticator,
            limits,
            node,
            entities,
            in_flight: Arc::default(),
            counters: Arc::default(),
            known: KnownKeys::default(),
            others: Mutex::default(),
            nonce,
            asked: AtomicU64::new(0),
        }
    }

    /// Returns the service of a tenant. Limits and counters are shared across the node.
    pub(crate) fn of_tenant(self: &Arc<Self>, tenant: &TenantId) -> Arc<Self> {
        if *tenant == self.gateway.tenant {
            return Arc::clone(self);
        }
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        let make = || {
            let (gateway, node) = (self.gateway.of_tenant(tenant), self.node.clone());
            let authenticator = Arc::clone(&self.authenticator);
            Arc::new(Self {
                in_flight: Arc::clone(&self.in_flight),
                counters: Arc::clone(&self.counters),
                ..Self::new(
                    gateway,
                    authenticator,
                    self.limits.clone(),
                    node,
                    self.entities.clone(),
                )
            })
        };
        if others.len() >= TENANTS_CACHED_MAX && !others.contains_key(tenant) {
            return make();
        }
        Arc::clone(others.entry(tenant.clone()).or_insert_with(make))
    }

    /// Polls a future in the context of the entity runtime, so that tasks it spawns run there.
    /// Wake-ups go directly to the waiting thread, so the only thread switch is the entity's own.
    pub(crate) async fn in_entity_runtime<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| {
            let _guard = self.entities.enter();
            future.as_mut().poll(context)
        })
        .await
    }

    /// Runs `work` with the caller's deadline. The future is boxed first; otherwise every enclosing
    /// future would reserve space for it twice and copy it when moved.
    pub(crate) fn with_deadline<T>(
        &self,
        deadline_ms: u32,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> impl Future<Output = Result<T, Failure>> {
        self.wait_for(deadline_ms, Box::pin(work))
    }

    async fn wait_for<T>(
        &self,
        deadline_ms: u32,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let usual = self.limits.deadline_ms;
        let ms = if deadline_ms == 0 { usual } else { deadline_ms.min(DEADLINE_MS_MAX) };
        let limit = Duration::from_millis(u64::from(ms));
        let tracer = self.gateway.runtime.tracer();
        let late = |_| Err(Failure::deadline());
        let Some(span) = tracer.request(Operation::RpcCall, None) else {
            return tokio::time::timeout(limit, self.in_entity_runtime(work))
                .await
                .unwrap_or_else(late);
        };
        let work = span.around(Box::pin(self.in_entity_runtime(work)));
        let result = tokio::time::timeout(limit, work).await.unwrap_or_else(late);
        span.end(match &result {
            Ok(_) => trace::Outcome::Done("done"),
            Err(failure) => trace::Outcome::Failed(failure.code.as_str()),
        });
        result
    }

    /// Creates the origin of a query. Queries are not deduplicated; the id is only for the audit
    /// log.
    pub(crate) fn query_origin(&self) -> Origin {
        let count = self.asked.fetch_add(1, Ordering::Relaxed);
        Origin {
            source: SourceId::new("rpc"),
            command_id: CommandId::new(format!("{:08x}-{count:x}", self.nonce)),
            content: MessageDigest::default(),
            message: None,
        }
    }

    /// Sends a query to an entity, which audits the access (AUD-1).
    pub(crate) async fn query_entity<E: HostedEntity>(
        &self,
        caller: &Caller,
        entity: EntityId,
        question: E::Command,
    ) -> Result<E::Reply, Failure> {
        let envelope = self.gateway.envelope(caller, &self.query_origin(), entity, question);
        match self.gateway.runtime.submit::<E>(envelope, Attachments::default()).await? {
            Outcome::Done { reply, .. } => Ok(reply),
            Outcome::Repeated { .. } => Err(SubmitError::OutcomeUnknown.into()),
        }
    }

    /// Audits an access that reaches no entity actor, which would otherwise audit it. Called before
    /// the result is returned (AUD-1).
    pub(crate) async fn audit(
        &self,
        caller: &Caller,
        entity: EntityId,
        action: AuditAction,
        operation: &str,
        outcome: AuditOutcome,
    ) -> Result<(), Failure> {
        let origin = self.query_origin();
        let draft = self.gateway.draft(caller, &origin, entity, action, operation, outcome);
        Ok(self.gateway.runtime.record(draft, Vec::new()).await?)
    }

    /// Audits a request that was rejected before it reached an entity, and returns the failure.
    pub(crate) async fn audit_rejection(
        &self,
        caller: &Caller,
        entity: EntityId,
        action: AuditAction,
        operation: &str,
        failure: Failure,
    ) -> Failure {
        let is_denied = matches!(
            failure.code,
            ErrorCode::CapabilityRefused
                | ErrorCode::AccessDenied
                | ErrorCode::NotAuthenticated
                | ErrorCode::CapabilityExpired
                | ErrorCode::CapabilityRevoked
                | ErrorCode::LoginRefused
                | ErrorCode::PurposeRefused
        );
        let outcome = if is_denied {
            AuditOutcome::Denied(failure.code)
        } else {
            AuditOutcome::Rejected(failure.code)
        };
        // Boxed because rejections are rare and would otherwise enlarge the future of every call.
        match Box::pin(self.audit(caller, entity, action, operation, outcome)).await {
            Ok(()) => failure,
            Err(unrecorded) => unrecorded,
        }
    }
}

/// A cache of patient keys that have a record, which avoids a lookup for each observation in a bulk
/// load. Entries stay valid because a record never loses its key and a key takes precedence over
/// any identifier.
#[derive(Debug, Default)]
pub(crate) struct KnownKeys(Mutex<BTreeSet<EntityId>>);

impl KnownKeys {
    pub(crate) fn has(&self, patient: &EntityId) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(patient)
    }

    pub(crate) fn add(&self, patient: &EntityId) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN_KEYS_MAX {
            known.clear();
        }
        known.insert(patient.clone());
    }
}
