//! The configuration and services that the node provides to the console.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono_tz::Tz;
use futures::future::BoxFuture;
use schema_env::Rng;
use schema_types::ids::EntityId;
use tokio::sync::mpsc;

/// Supplies the key that encrypts session cookies. It is the same on all nodes of a site.
pub type SecretSource = Arc<dyn Fn() -> BoxFuture<'static, Option<[u8; 32]>> + Send + Sync>;

/// The entities changed by commits on any node, each with its journal sequence. `None` means that
/// the changed entities are unknown.
pub type Commits = mpsc::Receiver<Option<BTreeMap<EntityId, u64>>>;
/// Subscribes to commits.
pub type CommitSource = Arc<dyn Fn() -> Commits + Send + Sync>;

/// The configuration and services that the node provides to the console.
#[derive(Clone)]
pub struct Settings {
    /// The name of the site.
    pub site: String,
    /// The time zone in which times are displayed.
    pub zone: Tz,
    /// Whether users must sign in. It is false on development nodes.
    pub asks: bool,
    /// Returns the current time in microseconds since the Unix epoch.
    pub now: Arc<dyn Fn() -> i64 + Send + Sync>,
    /// Randomness for sessions.
    pub rng: Arc<dyn Rng>,
    /// The source of the session encryption key.
    pub secret: SecretSource,
    /// Reports which entities commits change. It is used only while a page is open.
    pub commits: CommitSource,
    /// Returns a counter that increases with each cluster event.
    pub happened: Arc<dyn Fn() -> u64 + Send + Sync>,
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Settings(..)")
    }
}
