//! Request counters of the HTTP listener.

pub mod routes;

use actors_runtime::metrics::Counter;
use axum::http::{Method, StatusCode};
use axum::response::Response;

/// The counters of the HTTP gateway since startup.
#[derive(Debug, Default)]
pub struct HttpMetrics {
    requests: Counter,
    refused: Counter,
    failed: Counter,
    overloaded: Counter,
    panicked: Counter,
    quarantined: Counter,
    duplicates: Counter,
    body_bytes: Counter,
    /// The request durations by route.
    pub routes: routes::Durations,
}

/// A counter of [`HttpMetrics`].
#[derive(Debug, Clone, Copy)]
pub enum Count {
    /// A handler panicked.
    Panicked,
    /// Input was quarantined.
    Quarantined,
    /// A duplicate of previously accepted input was received.
    Duplicate,
}

impl HttpMetrics {
    /// Increments a counter.
    pub fn count(&self, what: Count) {
        let counter = match what {
            Count::Panicked => &self.panicked,
            Count::Quarantined => &self.quarantined,
            Count::Duplicate => &self.duplicates,
        };
        counter.add(1);
    }

    pub(crate) fn count_body(&self, bytes: usize) {
        self.body_bytes.add(u64::try_from(bytes).unwrap_or(u64::MAX));
    }

    /// Records a response and its duration.
    pub fn count_response(&self, method: &Method, response: &Response, micros: u64) {
        let status = response.status();
        self.routes.observe(method_name(method), response, micros);
        self.requests.add(1);
        if status == StatusCode::TOO_MANY_REQUESTS {
            self.overloaded.add(1);
        } else if status.is_client_error() {
            self.refused.add(1);
        } else if status.is_server_error() {
            self.failed.add(1);
        }
    }

    /// Returns the counter names and values in a stable order.
    pub fn snapshot(&self) -> Vec<(&'static str, u64)> {
        [
            ("medulla_http_requests_total", &self.requests),
            ("medulla_http_requests_refused_total", &self.refused),
            ("medulla_http_requests_failed_total", &self.failed),
            ("medulla_http_requests_overloaded_total", &self.overloaded),
            ("medulla_http_requests_panicked_total", &self.panicked),
            ("medulla_http_quarantined_total", &self.quarantined),
            ("medulla_http_duplicates_total", &self.duplicates),
            ("medulla_http_body_bytes_total", &self.body_bytes),
        ]
        .into_iter()
        .map(|(name, counter)| (name, counter.get()))
        .collect()
    }
}

/// Returns the method name from a fixed set, because a client can send any string as the method.
pub fn method_name(method: &Method) -> &'static str {
    let known = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
    known.into_iter().find(|name| method.as_str() == *name).unwrap_or("_OTHER")
}
