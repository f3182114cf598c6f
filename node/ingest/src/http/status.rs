//! What the HTTP interface knows about its node, and whether the node accepts work.

use std::sync::Arc;

use futures::future::BoxFuture;
use schema_api::patient::UnreachedPlace;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use tokio::sync::watch;

use super::Routes;
use crate::fhir::ImportFolder;
use crate::gateway::Gateway;
use crate::http::proxies::Network;
use crate::http::request::RequestHead;
use crate::mllp::Counters;
use crate::operations::ClusterOperations;
use crate::reconcile::Job;

/// Patient data that another crate derives from the records and keeps outside the store.
pub trait DerivedCopy: Send + Sync {
    /// Removes a patient whose record was erased, and returns the places that it did not reach.
    fn erase<'a>(&'a self, patient: &'a EntityId) -> BoxFuture<'a, Vec<UnreachedPlace>>;
}

/// The address of a node as a client knows it, without a slash at the end.
pub type OwnUrl = Arc<dyn Fn(&RequestHead) -> String + Send + Sync>;
/// Paths of other crates for the callers of one organisation. They answer behind the same door as
/// all others: known callers only, within the limits of the node.
pub type MorePaths = Arc<dyn Fn(&Gateway, OwnUrl) -> Routes + Send + Sync>;
/// Gives further metrics: names with values.
pub type MoreMetrics = Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync>;

/// How a node can be reached, and how what it keeps is protected: for the inventory of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exposure {
    /// Protocols with the addresses on which the node listens.
    pub listeners: Vec<(&'static str, String)>,
    /// Whether they use TLS and require authentication.
    pub is_protected: bool,
    /// Where the data are.
    pub store: String,
    /// Whether they are encrypted there by the node.
    pub is_sealed: bool,
    /// What the site states about itself.
    pub register: ProcessingRegister,
}

/// What a register of processing names and no node can know (GDPR article 30).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProcessingRegister {
    /// Who is responsible for the data.
    pub controller: String,
    /// Whom people can ask about them.
    pub contact: String,
    /// How long records are kept, and by which rule.
    pub retention: String,
}

/// What the HTTP interface knows of its node. Cheap to clone.
#[derive(Clone)]
pub struct NodeStatus {
    /// The node's name.
    pub node: String,
    /// The version of the software.
    pub version: String,
    /// When the node started.
    pub started_at: Timestamp,
    /// The URL of the FHIR interface without a slash at the end; `None`: from the Host header.
    pub fhir_base_url: Option<String>,
    /// Proxies whose word counts about the host and scheme that a client used.
    pub trusted_proxies: Arc<[Network]>,
    /// Origins of the browser apps that may call the FHIR interface, for example
    /// `https://app.example`.
    pub browser_apps: Arc<[String]>,
    /// Further metrics, for example those of the store: names with values.
    pub metrics: Option<MoreMetrics>,
    /// What the MLLP gateway counts.
    pub mllp: Option<Arc<Counters>>,
    /// How it can be reached.
    pub exposure: Arc<Exposure>,
    /// The cluster that the node is in, if it is in one.
    pub cluster: Option<Arc<dyn ClusterOperations>>,
    /// Whether the node knows a paging system.
    pub has_pager: bool,
    /// The folder whose files may be imported, if there is one.
    pub import_folder: Option<ImportFolder>,
    /// Paths beside those of this crate.
    pub more_paths: Vec<MorePaths>,
    /// The copies that an erasure must reach too.
    pub derived_copies: Vec<Arc<dyn DerivedCopy>>,
    /// Reconciles derived data with the journal.
    pub reconciliation: Job,
    /// Why the node takes no work; `None` when it does.
    waits_for: Arc<watch::Sender<Option<String>>>,
}

impl NodeStatus {
    /// A node that takes work.
    #[must_use]
    pub fn new(node: impl Into<String>, started_at: Timestamp) -> Self {
        Self {
            node: node.into(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started_at,
            fhir_base_url: None,
            trusted_proxies: Arc::from([]),
            browser_apps: Arc::from([]),
            metrics: None,
            mllp: None,
            exposure: Arc::default(),
            cluster: None,
            has_pager: false,
            import_folder: None,
            more_paths: Vec::new(),
            derived_copies: Vec::new(),
            reconciliation: Job::default(),
            waits_for: Arc::new(watch::Sender::new(None)),
        }
    }

    /// Says that the node takes no work, and why; `None`: it does. Seen by every clone.
    pub fn set_waiting(&self, reason: Option<String>) {
        self.waits_for.send_replace(reason);
    }

    /// Why the node takes no work.
    #[must_use]
    pub fn waiting(&self) -> Option<String> {
        self.waits_for.borrow().clone()
    }
}
