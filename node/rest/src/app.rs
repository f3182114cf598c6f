//! The state shared by all handlers: the gateway, the node's status, counters and concurrency
//! limits.

use std::sync::Arc;

use axum::extract::State;
use node_gateway::context::Gateway;
use node_gateway::limits::HTTP_IN_FLIGHT_MAX;
use node_gateway::work_queue::CountsCache;
use node_repository::subscription::limits::SOCKETS_MAX;
use schema_fhir::FhirLimits;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;
use tokio::sync::Semaphore;

use crate::counters::HttpMetrics;
use crate::limits::{BODY_BYTES_IN_FLIGHT_MAX, WATCHERS_MAX};
use crate::status::NodeStatus;

/// The number of bytes that one permit of the body budget represents.
pub(crate) const BUDGET_UNIT_BYTES: usize = 1024;

/// The extractor through which handlers access the shared state.
pub type AppState = State<Arc<App>>;

/// Shared by all handlers.
pub struct App {
    /// The gateway through which handlers reach the runtime.
    pub gateway: Gateway,
    /// The node's status, including readiness.
    pub status: NodeStatus,
    /// The HTTP request counters.
    pub metrics: Arc<HttpMetrics>,
    /// The cached work queue counts.
    pub counts: Arc<CountsCache>,
    /// Limits the requests in progress (LIM-1).
    pub in_flight: Arc<Semaphore>,
    /// Limits the bytes of request bodies in memory (LIM-1).
    pub(crate) body_budget: Arc<Semaphore>,
    /// Limits the alert watchers (LIM-1).
    pub watchers: Arc<Semaphore>,
    /// Limits the subscription WebSockets (LIM-1).
    pub sockets: Arc<Semaphore>,
}

impl App {
    /// Creates the shared state, with zeroed counters.
    pub fn new(gateway: Gateway, status: NodeStatus) -> Arc<Self> {
        Arc::new(Self {
            gateway,
            status,
            metrics: Arc::default(),
            counts: Arc::default(),
            in_flight: Arc::new(Semaphore::new(HTTP_IN_FLIGHT_MAX)),
            body_budget: Arc::new(Semaphore::new(BODY_BYTES_IN_FLIGHT_MAX / BUDGET_UNIT_BYTES)),
            watchers: Arc::new(Semaphore::new(WATCHERS_MAX)),
            sockets: Arc::new(Semaphore::new(SOCKETS_MAX)),
        })
    }

    /// Returns the state for another tenant. The limits are shared by all tenants.
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        Self {
            gateway: self.gateway.of_tenant(tenant),
            status: self.status.clone(),
            metrics: Arc::clone(&self.metrics),
            counts: Arc::clone(&self.counts),
            in_flight: Arc::clone(&self.in_flight),
            body_budget: Arc::clone(&self.body_budget),
            watchers: Arc::clone(&self.watchers),
            sockets: Arc::clone(&self.sockets),
        }
    }

    /// Returns the limits for the FHIR parser.
    pub fn fhir_limits(&self) -> FhirLimits {
        let body_bytes_max = self.gateway.limits.body_bytes_max;
        let defaults = FhirLimits::default();
        FhirLimits {
            bundle_bytes_max: body_bytes_max,
            resource_bytes_max: defaults.resource_bytes_max.min(body_bytes_max),
            bundle_entries_max: node_gateway::limits::BUNDLE_ENTRIES_MAX,
            ..defaults
        }
    }
}

/// The reason a node is not ready.
pub struct NotReady {
    /// A description of the reason.
    pub text: String,
    /// The error code, if the reason has a documentation page.
    pub code: Option<ErrorCode>,
}

impl App {
    /// Returns the reason the node is not ready, or `None` if it is ready.
    pub fn not_ready(&self) -> Option<NotReady> {
        let runtime = &self.gateway.runtime;
        if let Some(text) = runtime.stop_reason() {
            return Some(NotReady { text, code: Some(ErrorCode::StoreStopped) });
        }
        if let Some(text) = self.status.not_ready_reason() {
            return Some(NotReady { text, code: None });
        }
        let is_full = runtime.metrics().store_is_full.get() > 0;
        is_full.then(|| NotReady {
            text:
                "the disk of the store is full: writes are rejected, but records can still be read"
                    .to_owned(),
            code: Some(ErrorCode::DiskFull),
        })
    }
}
