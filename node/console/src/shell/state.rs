//! The console's in-memory state for live updates: pages that were sent to a browser, and pages
//! that have an open event stream.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use actors_runtime::PageView;
use schema_types::ids::EntityId;
use tokio::sync::{Semaphore, broadcast, watch};

use crate::limits::CONCURRENT_RENDERS_MAX;

pub(crate) struct SentPage {
    pub(crate) name: String,
    /// The session token and purpose of use for which the page was rendered.
    pub(crate) whose: (Option<String>, &'static str),
    pub(crate) view: Arc<PageView>,
}

/// Recently served pages whose event stream has not connected yet.
#[derive(Default)]
pub(crate) struct Views(pub(crate) Mutex<VecDeque<SentPage>>);

/// A snapshot of a rendered page.
#[derive(Clone, Default)]
pub(crate) struct PageState {
    /// The HTML fragments, by element ID.
    pub(crate) parts: Arc<BTreeMap<String, String>>,
    /// The revision counter. It is 0 before the first render.
    pub(crate) number: u64,
    /// The fragments changed by the latest revision, serialised as event data.
    pub(crate) news: Arc<str>,
    /// Whether the last refresh succeeded.
    pub(crate) is_fresh: bool,
    /// Whether the viewer's session has ended.
    pub(crate) has_ended: bool,
}

/// The entities changed by recent commits. `None` means that any entity may have changed.
pub(crate) type ChangedPatients = Option<Arc<BTreeMap<EntityId, u64>>>;

/// The session token, purpose of use and URL.
pub(crate) type PageKey = (String, &'static str, String);

/// All pages that are open on this node.
pub(crate) struct OpenPages {
    pub(crate) open: Mutex<BTreeMap<PageKey, watch::Sender<PageState>>>,
    pub(crate) touched: Mutex<Option<broadcast::Sender<ChangedPatients>>>,
    pub(crate) render_permits: Semaphore,
}

impl Default for OpenPages {
    fn default() -> Self {
        let (open, touched) = (Mutex::default(), Mutex::default());
        Self { open, touched, render_permits: Semaphore::new(CONCURRENT_RENDERS_MAX) }
    }
}
