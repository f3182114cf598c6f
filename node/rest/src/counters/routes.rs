//! HTTP request durations by route, method and status class. The route is the router's template and
//! never the requested path (PHI-1), so the number of series is bounded by the number of routes.

use actors_runtime::metrics::Latency;
use axum::extract::{MatchedPath, Request};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

/// The route label for requests that match no route or whose handler panicked.
const NO_ROUTE: &str = "none";

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    route: String,
    method: &'static str,
    status: &'static str,
}

/// Durations by route.
#[derive(Debug, Default)]
pub struct Durations(Family<Labels, Latency>);

/// Attaches the matched route to the response.
pub async fn record_route(request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().cloned();
    let mut response = next.run(request).await;
    if let Some(route) = route {
        response.extensions_mut().insert(route);
    }
    response
}

impl Durations {
    pub(crate) fn observe(&self, method: &'static str, response: &Response, micros: u64) {
        let route =
            response.extensions().get::<MatchedPath>().map_or(NO_ROUTE, MatchedPath::as_str);
        let labels = Labels { route: route.to_owned(), method, status: class(response.status()) };
        self.0.get_or_create(&labels).observe_micros(micros);
    }

    /// Registers the request duration metric.
    pub fn register(&self, registry: &mut Registry) {
        let help = "Time from the HTTP request headers to the response headers";
        registry.register("medulla_http_request_duration_seconds", help, self.0.clone());
    }
}

const fn class(status: StatusCode) -> &'static str {
    match status.as_u16() {
        100..=199 => "1xx",
        200..=299 => "2xx",
        300..=399 => "3xx",
        400..=499 => "4xx",
        _ => "5xx",
    }
}
