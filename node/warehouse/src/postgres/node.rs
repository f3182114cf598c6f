//! Client for the node's SQL API. Each query is sent with the caller's token, so that permissions,
//! purpose of use and auditing apply as on every other interface.

use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::{Method, Request};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use node_lake::sql::protocol::Column;
use schema_types::error_code::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::limits::{NODE_RESPONSE_BYTES_MAX, NODE_SECONDS_MAX};

/// The caller's credentials and purpose of use.
#[derive(Debug, Clone, Default)]
pub(super) struct Login {
    pub(super) user: String,
    pub(super) purpose: String,
    pub(super) token: String,
}

/// A query result from the node.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct NodeResult {
    pub(super) columns: Vec<Column>,
    pub(super) rows: Vec<Vec<Value>>,
    #[serde(default)]
    truncated: bool,
    is_fresh: Option<bool>,
    #[serde(default)]
    groups_left_out: u64,
    #[serde(default)]
    incomplete_tables: Vec<String>,
}

impl NodeResult {
    /// Creates a result that the listener computed locally.
    pub(super) fn local(columns: Vec<Column>, rows: Vec<Vec<Value>>) -> Self {
        Self { columns, rows, ..Self::default() }
    }

    /// Returns the result unless it is truncated or lacks acknowledged writes. The protocol cannot
    /// mark a result as partial in a way that clients would display, so both cases are errors
    /// (LOSS-1).
    pub(super) fn complete(self) -> Result<Self, QueryFailure> {
        if self.truncated {
            let message = format!(
                "{}: the result has more than {} rows; add a LIMIT, filter or aggregate",
                ErrorCode::QueryLimit,
                self.rows.len()
            );
            return Err(QueryFailure { status: 413, message });
        }
        if self.is_fresh == Some(false) {
            let message = format!(
                "{}: the lake has not caught up with acknowledged writes; retry later",
                ErrorCode::Inconsistent
            );
            return Err(QueryFailure { status: 503, message });
        }
        Ok(self)
    }

    /// Returns warnings about rows missing from the lake and about suppressed small groups. They
    /// are not errors, because neither a retry nor a different query can avoid them.
    pub(super) fn warnings(&self) -> Vec<String> {
        let tables = self.incomplete_tables.iter();
        let missing = tables.map(|table| format!("rows are missing from {table}: see lake_error"));
        let count = self.groups_left_out;
        let suppressed = (count > 0).then(|| format!("{count} small groups are suppressed"));
        missing.chain(suppressed).collect()
    }
}

/// The reason why a query failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(super) struct QueryFailure {
    pub(super) status: u16,
    pub(super) message: String,
}

/// An HTTP client for a node.
#[derive(Debug)]
pub(super) struct Node {
    client: Client<HttpConnector, Full<bytes::Bytes>>,
    url: String,
}

impl Node {
    pub(super) fn new(url: &str) -> Self {
        let client = Client::builder(TokioExecutor::new()).build(HttpConnector::new());
        Self { client, url: format!("{}/api/v1/sql", url.trim_end_matches('/')) }
    }

    /// Runs a query on the node.
    pub(super) async fn run_query(
        &self,
        login: &Login,
        query: &str,
    ) -> Result<NodeResult, QueryFailure> {
        let broken = |reason: String| QueryFailure { status: 502, message: reason };
        let body = json!({ "query": query }).to_string();
        let mut request = Request::builder()
            .method(Method::POST)
            .uri(&self.url)
            .header(CONTENT_TYPE, "application/json")
            .header("x-medulla-principal", &login.user)
            .header("x-medulla-purpose", &login.purpose);
        if !login.token.is_empty() {
            request = request.header(AUTHORIZATION, format!("Bearer {}", login.token));
        }
        let request = request.body(Full::from(body)).map_err(|error| broken(error.to_string()))?;
        let exchange = async {
            let response = self.client.request(request).await;
            let response =
                response.map_err(|error| broken(format!("cannot reach the node: {error}")))?;
            let status = response.status().as_u16();
            let body = Limited::new(response.into_body(), NODE_RESPONSE_BYTES_MAX).collect().await;
            let body =
                body.map_err(|error| broken(format!("cannot read the node's response: {error}")))?;
            Ok((status, body.to_bytes()))
        };
        let answered = tokio::time::timeout(Duration::from_secs(NODE_SECONDS_MAX), exchange).await;
        let late = || broken("the node did not respond in time".to_owned());
        let (status, body) = answered.map_err(|_| late())??;
        if status == 200 {
            return serde_json::from_slice(&body).map_err(|error| broken(error.to_string()));
        }
        let parsed: Value = serde_json::from_slice(&body).unwrap_or_default();
        let message = parsed.pointer("/error/message").or_else(|| parsed.get("message"));
        let message = message
            .and_then(Value::as_str)
            .map_or_else(|| format!("the node responded with status {status}"), str::to_owned);
        Err(QueryFailure { status, message })
    }
}
