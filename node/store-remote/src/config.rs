//! Client and server settings with their defaults, and client identity.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use schema_env::Rng;

/// A client id. It is stable across process restarts and unique among the clients of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub u128);

impl ClientId {
    /// Returns the id of a named client, such as a node: the FNV-1a hash of the name.
    #[must_use]
    pub fn from_name(name: &str) -> Self {
        const BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
        const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
        let step = |hash: u128, byte: &u8| (hash ^ u128::from(*byte)).wrapping_mul(PRIME);
        Self(name.as_bytes().iter().fold(BASIS, step))
    }
}

impl fmt::Debug for ClientId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", self.0)
    }
}

/// The identity that a client presents. For each client id, the server serves the highest
/// incarnation (process start count) it has seen and rejects lower ones. A request from a dead or
/// paused process therefore either takes effect before a newer process is admitted, or does not
/// take effect at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientIdentity {
    /// The client id.
    pub client_id: ClientId,
    /// Increases with each start of the client process. It is a counter on the client's own disk
    /// ([`next_incarnation`](crate::next_incarnation)), not a timestamp (TIME-1). 0 is for
    /// ephemeral clients; see [`ClientIdentity::ephemeral`].
    pub incarnation: u64,
}

impl ClientIdentity {
    /// Returns a new random identity, for tools that keep no state between runs. Requests in flight
    /// from an earlier run can still take effect, so a node must not use this.
    #[must_use]
    pub fn ephemeral(rng: &dyn Rng) -> Self {
        let mut id = [0; 16];
        rng.fill(&mut id);
        Self { client_id: ClientId(u128::from_le_bytes(id)), incarnation: 0 }
    }

    /// Returns whether the server forgets this client when its last connection closes.
    pub(crate) fn is_ephemeral(incarnation: u64) -> bool {
        incarnation == 0
    }
}

/// Failure detection settings for either side. These times only affect liveness; no store guarantee
/// depends on them (TIME-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Liveness {
    /// The maximum interval between messages, in milliseconds. Default 500.
    pub heartbeat_ms: u64,
    /// How long a connection may go without receiving a byte, or without being able to send one,
    /// before it is closed, in milliseconds. Default 2 000.
    pub silence_ms_max: u64,
}

impl Default for Liveness {
    fn default() -> Self {
        Self { heartbeat_ms: 500, silence_ms_max: 2_000 }
    }
}

impl Liveness {
    pub(crate) fn heartbeat(self) -> Duration {
        Duration::from_millis(self.heartbeat_ms.max(1))
    }

    pub(crate) fn silence(self) -> Duration {
        Duration::from_millis(self.silence_ms_max)
    }
}

/// Settings of a client.
#[derive(Clone)]
pub struct ClientConfig {
    /// The client's identity.
    pub identity: ClientIdentity,
    /// Generates the id of this process, and jitter for reconnects.
    pub rng: Arc<dyn Rng>,
    /// The settings for detecting a lost server.
    pub liveness: Liveness,
    /// The timeout for connecting and greeting, in milliseconds. It should exceed the server's
    /// `drain_ms_max`, so that the server can report the reason for a failure. Default 4 000.
    pub connect_ms_max: u64,
    /// How long [`RemoteStore::connect`](crate::RemoteStore::connect) keeps trying, in
    /// milliseconds. Default 10 000.
    pub first_connect_ms_max: u64,
    /// The initial reconnect backoff, in milliseconds. It doubles after each attempt. Default 20.
    pub backoff_ms_min: u64,
    /// The maximum reconnect backoff, in milliseconds. Default 500.
    pub backoff_ms_max: u64,
    /// The timeout for a read, including any wait for a connection, in milliseconds. Default 5 000.
    pub read_ms_max: u64,
    /// The maximum number of commits in flight. Beyond it, callers get `Overloaded`. The server may
    /// allow fewer. Default 4 096.
    pub commits_max: usize,
    /// The maximum size of commits in flight, in bytes. Beyond it, callers get `Overloaded`. The
    /// server may allow less. Default 64 Mi.
    pub commit_bytes_max: usize,
}

impl ClientConfig {
    /// Creates a configuration with the default settings.
    #[must_use]
    pub fn new(identity: ClientIdentity, rng: Arc<dyn Rng>) -> Self {
        Self {
            identity,
            rng,
            liveness: Liveness::default(),
            connect_ms_max: 4_000,
            first_connect_ms_max: 10_000,
            backoff_ms_min: 20,
            backoff_ms_max: 500,
            read_ms_max: 5_000,
            commits_max: 4_096,
            commit_bytes_max: 64 << 20,
        }
    }
}

/// Settings of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerConfig {
    /// The maximum number of concurrent sessions. Default 64.
    pub sessions_max: usize,
    /// The maximum number of commits in flight per session. Default 4 096.
    pub commits_max: usize,
    /// The maximum size of commits in flight per session, in bytes. Default 64 Mi.
    pub commit_bytes_max: usize,
    /// The maximum size of commits in flight across all sessions, in bytes. Default 256 Mi.
    pub commit_bytes_total_max: usize,
    /// The maximum number of snapshots per session. Beyond it, the oldest is dropped. Default 1024.
    pub snapshots_max: usize,
    /// The settings for detecting a lost client.
    pub liveness: Liveness,
    /// The timeout for a client's greeting, in milliseconds. Default 2 000.
    pub greeting_ms_max: u64,
    /// How long a new session waits for the commits of its client's previous session to finish, and
    /// how long shutdown waits for all commits, in milliseconds. Default 3 000.
    pub drain_ms_max: u64,
}

impl Default for ServerConfig {
    fn default() -> Self {
        Self {
            sessions_max: 64,
            commits_max: 4_096,
            commit_bytes_max: 64 << 20,
            commit_bytes_total_max: 256 << 20,
            snapshots_max: 1_024,
            liveness: Liveness::default(),
            greeting_ms_max: 2_000,
            drain_ms_max: 3_000,
        }
    }
}
