//! Client configuration.

use std::sync::Arc;

use schema_env::{Network, Rng, Spawner};

use crate::tls::TlsConfig;

/// Client settings. Every field except the address has a usable default.
#[derive(Clone)]
pub struct ClientConfig {
    /// Host and port of the node's RPC listener, for example `127.0.0.1:7700`.
    pub address: String,
    /// The caller's identity and credentials. Default: the unauthenticated name `client`.
    pub credentials: Credentials,
    /// TLS settings for verifying the node. `None` uses plaintext, for development nodes. Default
    /// `None`.
    pub tls: Option<Arc<TlsConfig>>,
    /// Purpose of use (HL7 v3 PurposeOfUse code). Default `TREAT`.
    pub purpose: String,
    /// The number of TCP connections. Calls are distributed round-robin. Default 1.
    pub connections: usize,
    /// The deadline of a call in milliseconds, including retries and backoff. Default 10 000.
    pub deadline_ms: u64,
    /// The retry policy.
    pub retry: RetryPolicy,
    /// Where the client's worker runs. Default: a dedicated OS thread.
    pub execution: Execution,
    /// The network used to open connections. Default: the operating system's TCP stack.
    pub network: Arc<dyn Network>,
    /// The random source for command IDs that the caller does not supply. Default: the operating
    /// system's generator.
    pub rng: Arc<dyn Rng>,
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self {
            address: "127.0.0.1:7700".to_owned(),
            credentials: Credentials::unproven("client"),
            tls: None,
            purpose: "TREAT".to_owned(),
            connections: 1,
            deadline_ms: 10_000,
            retry: RetryPolicy::default(),
            execution: Execution::Thread(Arc::new(schema_env::real::ThreadSpawner)),
            network: Arc::new(schema_env::real::TcpNetwork),
            rng: Arc::new(schema_env::real::RealRng),
        }
    }
}

/// The caller's identity, as recorded in the audit log.
#[derive(Clone)]
pub enum Credentials {
    /// An unauthenticated name, for nodes started with `--insecure-dev`.
    Unproven(String),
    /// A bearer token, the same as for the HTTP API.
    Bearer(Arc<dyn TokenSource>),
}

impl Credentials {
    /// Creates credentials from an unauthenticated name.
    #[must_use]
    pub fn unproven(name: impl Into<String>) -> Self {
        Self::Unproven(name.into())
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unproven(name) => write!(formatter, "Unproven({name:?})"),
            Self::Bearer(_) => formatter.write_str("Bearer(..)"),
        }
    }
}

/// Supplies the token for each login. Tokens expire within minutes and connections can drop. As
/// long as the source returns a valid token, the client logs in again transparently.
pub trait TokenSource: Send + Sync + 'static {
    /// Returns the current token. This is called on the worker thread and must not block.
    fn token(&self) -> String;
}

/// A fixed token, usable until it expires.
impl TokenSource for String {
    fn token(&self) -> String {
        self.clone()
    }
}

/// Where a client's worker runs.
#[derive(Clone)]
pub enum Execution {
    /// On a dedicated thread.
    Thread(Arc<dyn Spawner>),
    /// As a local task on the caller's thread. Intended for simulation, which is single-threaded.
    Inline,
}

/// The retry policy for calls. Only transient failures are retried: a lost connection, overload or
/// a restarted entity. Writes keep their command ID, so retries are idempotent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryPolicy {
    /// The maximum number of attempts per call, including the first. Default 8.
    pub tries_max: u32,
    /// The initial backoff in milliseconds. It doubles after each attempt. Default 20.
    pub backoff_ms: u64,
}

impl Default for RetryPolicy {
    fn default() -> Self {
        Self { tries_max: 8, backoff_ms: 20 }
    }
}

impl RetryPolicy {
    /// A policy that never retries.
    pub const NEVER: Self = Self { tries_max: 1, backoff_ms: 0 };
}
