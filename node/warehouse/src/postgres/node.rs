//! The node that answers: each question goes there with the token of whoever asks, so that rights,
//! purpose and audit hold as everywhere.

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

use crate::limits::{NODE_ANSWER_BYTES_MAX, NODE_SECONDS_MAX};

/// Who asks, and what for.
#[derive(Debug, Clone, Default)]
pub(super) struct Login {
    pub(super) user: String,
    pub(super) purpose: String,
    pub(super) token: String,
}

/// An answer of the node.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Told {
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

impl Told {
    /// A result that the listener computed itself.
    pub(super) fn local(columns: Vec<Column>, rows: Vec<Vec<Value>>) -> Self {
        Self { columns, rows, ..Self::default() }
    }

    /// The result, unless it is truncated or lacks acknowledged writes. The protocol has no way to
    /// mark a result as partial that clients would show, so both are errors (LOSS-1).
    pub(super) fn complete(self) -> Result<Self, Refused> {
        if self.truncated {
            let message = format!(
                "{}: the result has more than {} rows; add a LIMIT, filter or aggregate",
                ErrorCode::QueryLimit,
                self.rows.len()
            );
            return Err(Refused { status: 413, message });
        }
        if self.is_fresh == Some(false) {
            let message = format!(
                "{}: the lake has not caught up with acknowledged writes; retry later",
                ErrorCode::Inconsistent
            );
            return Err(Refused { status: 503, message });
        }
        Ok(self)
    }

    /// The omissions that no retry or other query can avoid.
    pub(super) fn warnings(&self) -> Vec<String> {
        let tables = self.incomplete_tables.iter();
        let missing = tables.map(|table| format!("rows are missing from {table}: see lake_error"));
        let count = self.groups_left_out;
        let suppressed = (count > 0).then(|| format!("{count} small groups are suppressed"));
        missing.chain(suppressed).collect()
    }
}

/// Why there is none.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(super) struct Refused {
    pub(super) status: u16,
    pub(super) message: String,
}

/// A node.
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

    /// Answers a question.
    pub(super) async fn ask(&self, login: &Login, query: &str) -> Result<Told, Refused> {
        let broken = |reason: String| Refused { status: 502, message: reason };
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
        let asked = async {
            let response = self.client.request(request).await;
            let response = response.map_err(|error| broken(format!("no node answers: {error}")))?;
            let status = response.status().as_u16();
            let body = Limited::new(response.into_body(), NODE_ANSWER_BYTES_MAX).collect().await;
            let body = body.map_err(|error| broken(format!("the answer broke off: {error}")))?;
            Ok((status, body.to_bytes()))
        };
        let answered = tokio::time::timeout(Duration::from_secs(NODE_SECONDS_MAX), asked).await;
        let late = || broken("the node did not answer in time".to_owned());
        let (status, body) = answered.map_err(|_| late())??;
        if status == 200 {
            return serde_json::from_slice(&body).map_err(|error| broken(error.to_string()));
        }
        let told: Value = serde_json::from_slice(&body).unwrap_or_default();
        let message = told.pointer("/error/message").or_else(|| told.get("message"));
        let message = message
            .and_then(Value::as_str)
            .map_or_else(|| format!("the node answered with status {status}"), str::to_owned);
        Err(Refused { status, message })
    }
}
