//! The route table. Each route declares what its responses contain. A successful response is sent
//! only if the request's `Receipt` shows that the handler performed the access check and audit that
//! this content requires (ACC-1).

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::MethodRouter;
use node_gateway::error::{ApiError, error_response_for_path};
use node_gateway::receipt::{Content, Disclosed, Receipt};
use schema_types::error_code::ErrorCode;

/// Paths and their content classes. A path has several entries if its methods differ in content.
pub type RouteTable = BTreeSet<(String, Content)>;

/// Routes whose handlers need a state `S`. A node's router accepts routes only through this type.
#[must_use]
pub struct Routes<S = ()> {
    router: Router<S>,
    table: RouteTable,
}

impl<S: Clone + Send + Sync + 'static> Default for Routes<S> {
    fn default() -> Self {
        Self::new()
    }
}

impl<S: Clone + Send + Sync + 'static> Routes<S> {
    /// Creates an empty set of routes.
    pub fn new() -> Self {
        Self { router: Router::new(), table: RouteTable::new() }
    }

    /// Adds a route that returns [`Content::PatientData`].
    pub fn route(self, path: &str, methods: MethodRouter<S>) -> Self {
        self.checked(path, Content::PatientData, methods)
    }

    /// Adds a route that returns [`Content::Restricted`].
    pub fn restricted(self, path: &str, methods: MethodRouter<S>) -> Self {
        self.checked(path, Content::Restricted, methods)
    }

    /// Adds a route that returns [`Content::Outcome`].
    pub fn outcome(self, path: &str, methods: MethodRouter<S>) -> Self {
        self.add(path, Content::Outcome, methods)
    }

    /// Adds a route that returns [`Content::Operational`].
    pub fn operational(self, path: &str, methods: MethodRouter<S>) -> Self {
        self.add(path, Content::Operational, methods)
    }

    /// Adds other routes.
    pub fn merge(mut self, other: Self) -> Self {
        self.table.extend(other.table);
        Self { router: self.router.merge(other.router), table: self.table }
    }

    /// Provides the state for the handlers.
    pub fn with_state(self, state: S) -> Routes {
        Routes { router: self.router.with_state(state), table: self.table }
    }

    /// Sets the response for methods that a path does not support.
    pub fn unknown_method(self, response: fn() -> Response) -> Self {
        let fallback = move || async move { response() };
        Self { router: self.router.method_not_allowed_fallback(fallback), ..self }
    }

    /// Returns the paths and their content classes.
    #[must_use]
    pub fn into_table(self) -> RouteTable {
        self.table
    }

    /// Returns the router that serves the routes.
    pub fn into_router(self) -> Router<S> {
        self.router
    }

    fn checked(self, path: &str, content: Content, methods: MethodRouter<S>) -> Self {
        self.add(path, content, methods.route_layer(from_fn_with_state(content, release)))
    }

    fn add(mut self, path: &str, content: Content, methods: MethodRouter<S>) -> Self {
        self.table.insert((path.to_owned(), content));
        Self { router: self.router.route(path, methods), table: self.table }
    }
}

/// Runs a handler, and withholds its response if it skipped the access check or the audit record.
async fn release(State(content): State<Content>, mut request: Request, next: Next) -> Response {
    let (receipt, uri) = (Arc::new(Receipt::default()), request.uri().clone());
    request.extensions_mut().insert(Arc::clone(&receipt));
    let response = next.run(request).await;
    if !response.status().is_success() || response.status() == StatusCode::NO_CONTENT {
        return response;
    }
    receipt.release(content, response).map_or_else(|| withheld(uri.path()), Disclosed::into_inner)
}

fn withheld(path: &str) -> Response {
    tracing::error!("a response was withheld because its route skipped the access check");
    let reason = "the response was withheld because it did not pass the access check";
    error_response_for_path(path, ApiError::new(ErrorCode::EntityFailed, reason).with_status(500))
}

#[cfg(test)]
mod tests {
    use axum::body::{Body, to_bytes};
    use axum::routing::{get, post};
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn acc_1_a_route_that_skips_the_access_check_sends_nothing() {
        let routes = Routes::<()>::new()
            .route("/record", get(async || "MARKER"))
            .outcome("/record", post(async || "stored"))
            .restricted("/log", get(async || "MARKER"))
            .operational("/health", get(async || "up"));
        let router = routes.into_router();
        let cases = [
            ("GET", "/record", 500, "withheld"),
            ("GET", "/log", 500, "withheld"),
            ("POST", "/record", 200, "stored"),
            ("GET", "/health", 200, "up"),
        ];
        for (method, path, status, text) in cases {
            let request = Request::builder().method(method).uri(path).body(Body::empty());
            let response = router.clone().oneshot(request.unwrap()).await.unwrap();
            assert_eq!(response.status(), status, "{method} {path}");
            let body = to_bytes(response.into_body(), 10_000).await.unwrap();
            let body = String::from_utf8_lossy(&body);
            assert!(body.contains(text) && !body.contains("MARKER"), "{method} {path}: {body}");
        }
    }
}
