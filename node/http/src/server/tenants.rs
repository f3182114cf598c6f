//! Per-tenant routers behind one listener. A caller can only reach the handlers and the gateway of
//! their own tenant.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use node_rest::app::App;
use schema_types::ids::TenantId;
use tower::ServiceExt;

/// The maximum number of cached tenant routers (LIM-1). Routers for further tenants are built for
/// each request.
const TENANTS_CACHED_MAX: usize = 1_024;

/// Routes each request to its tenant's router.
pub(crate) struct TenantRouter {
    /// The application state of the site's own tenant.
    pub(crate) app: Arc<App>,
    others: Mutex<BTreeMap<TenantId, Router>>,
    home: Router,
    paths: fn(Arc<App>) -> Router,
}

impl TenantRouter {
    pub(crate) fn new(app: Arc<App>, paths: fn(Arc<App>) -> Router) -> Self {
        Self { home: paths(Arc::clone(&app)), others: Mutex::default(), app, paths }
    }

    fn router_for(&self, tenant: &TenantId) -> Router {
        if *tenant == self.app.gateway.tenant {
            return self.home.clone();
        }
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = others.get(tenant) {
            return known.clone();
        }
        let router = (self.paths)(Arc::new(self.app.of_tenant(tenant)));
        if others.len() < TENANTS_CACHED_MAX {
            others.insert(tenant.clone(), router.clone());
        }
        router
    }

    /// Handles a request with a tenant's router.
    pub(crate) async fn route_to_tenant(&self, tenant: &TenantId, request: Request) -> Response {
        let Ok(response) = self.router_for(tenant).oneshot(request).await;
        response
    }
}
