//! When keys changed last, read once for each version of a shared store. Every command opens a
//! snapshot, many of them at one version, and all would ask the same server for the same row.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_store::{ReadError, Snapshot, Version, Versionstamp};
use tokio::sync::OnceCell;

use crate::keyring_storage::last_news;
use crate::limits::NEWS_VERSIONS_MAX;

/// What the row said at the newest versions; at a version it never says anything else.
#[derive(Default)]
pub(crate) struct RecentNews(Mutex<BTreeMap<Version, Arc<OnceCell<Versionstamp>>>>);

impl RecentNews {
    pub(crate) async fn at(&self, snapshot: &dyn Snapshot) -> Result<Versionstamp, ReadError> {
        let news = {
            let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let news = Arc::clone(recent.entry(snapshot.version()).or_default());
            if recent.len() > NEWS_VERSIONS_MAX {
                recent.pop_first();
            }
            news
        };
        news.get_or_try_init(|| last_news(snapshot)).await.copied()
    }
}
