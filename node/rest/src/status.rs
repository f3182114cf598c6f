//! The node information available to the HTTP interface, including readiness.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use futures::future::BoxFuture;
use node_gateway::cluster_operations::ClusterOperations;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_hl7::mllp::Counters;
use node_repository::reconcile::Job;
use schema_api::patient::UnreachedPlace;
use schema_env::{Disk, DiskFile, OpenMode};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use tokio::sync::watch;

use crate::Routes;
use crate::proxies::Network;
use crate::request::RequestHead;

/// Patient data that another crate derives from the records and stores outside the main store.
pub trait DerivedCopy: Send + Sync {
    /// Removes a patient whose record was erased, and returns the locations that could not be
    /// reached.
    fn erase<'a>(&'a self, patient: &'a EntityId) -> BoxFuture<'a, Vec<UnreachedPlace>>;
}

/// A function that returns the node's URL as seen by the client, without a trailing slash.
pub type OwnUrl = Arc<dyn Fn(&RequestHead) -> String + Send + Sync>;
/// A function that builds another crate's routes for one tenant. These routes have the same
/// authentication and limits as all others.
pub type ExtraRoutes = Arc<dyn Fn(&Gateway, OwnUrl) -> Routes + Send + Sync>;
/// A function that returns additional metrics as name-value pairs.
pub type ExtraMetrics = Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync>;

/// The node's network exposure and data protection, for the site inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exposure {
    /// The protocols and addresses on which the node listens.
    pub listeners: Vec<(&'static str, String)>,
    /// Whether the listeners use TLS and require authentication.
    pub is_protected: bool,
    /// The location of the data.
    pub store: String,
    /// Whether the node encrypts the stored data.
    pub is_sealed: bool,
    /// The information that the site provides for its record of processing activities.
    pub register: ProcessingRegister,
}

/// The operator-supplied entries of the record of processing activities (GDPR article 30).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProcessingRegister {
    /// The data controller.
    pub controller: String,
    /// The contact for data protection enquiries.
    pub contact: String,
    /// The retention period of records and the rule that requires it.
    pub retention: String,
}

/// The node information available to the HTTP interface. Cheap to clone.
#[derive(Clone)]
pub struct NodeStatus {
    /// The node's name.
    pub node: String,
    /// The version of the software.
    pub version: String,
    /// When the node started.
    pub started_at: Timestamp,
    /// The FHIR base URL without a trailing slash. If `None`, it is derived from the Host header.
    pub fhir_base_url: Option<String>,
    /// The proxies that are trusted to report the host and scheme that a client used.
    pub trusted_proxies: Arc<[Network]>,
    /// Origins of the browser apps that may call the FHIR interface, for example
    /// `https://app.example`.
    pub browser_apps: Arc<[String]>,
    /// Additional metrics, for example those of the store.
    pub metrics: Option<ExtraMetrics>,
    /// The counters of the MLLP gateway.
    pub mllp: Option<Arc<Counters>>,
    /// The node's network exposure and data protection.
    pub exposure: Arc<Exposure>,
    /// The cluster that the node belongs to, if any.
    pub cluster: Option<Arc<dyn ClusterOperations>>,
    /// Whether a paging system is configured.
    pub has_pager: bool,
    /// The folder whose files may be imported, if there is one.
    pub import_folder: Option<ImportFolder>,
    /// Routes provided by other crates.
    pub more_paths: Vec<ExtraRoutes>,
    /// The derived copies that an erasure must also cover.
    pub derived_copies: Vec<Arc<dyn DerivedCopy>>,
    /// Reconciles derived data with the journal.
    pub reconciliation: Job,
    /// The reason the node is not ready, or `None` if it is ready.
    waits_for: Arc<watch::Sender<Option<String>>>,
}

impl NodeStatus {
    /// Creates the status of a ready node.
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

    /// Marks the node as not ready for the given reason, or as ready if `None`. Visible to every
    /// clone.
    pub fn set_not_ready(&self, reason: Option<String>) {
        self.waits_for.send_replace(reason);
    }

    /// Returns the reason the node is not ready, if any.
    #[must_use]
    pub fn not_ready_reason(&self) -> Option<String> {
        self.waits_for.borrow().clone()
    }
}

/// A folder whose files may be imported.
#[derive(Clone)]
pub struct ImportFolder {
    /// The path of the folder.
    pub path: PathBuf,
    /// The disk that contains the folder.
    pub disk: Arc<dyn Disk>,
}

impl ImportFolder {
    /// Opens a file by its path relative to the folder, such as `Patient.ndjson` or
    /// `site-1/Patient.ndjson`. A `file:` prefix is allowed.
    ///
    /// # Errors
    /// Fails if the file does not exist or the path is outside the folder.
    pub fn open(&self, url: &str) -> Result<Arc<dyn DiskFile>, ApiError> {
        let name = url.strip_prefix("file:").unwrap_or(url);
        let is_plain = |part: Component<'_>| matches!(part, Component::Normal(_));
        if name.is_empty() || !Path::new(name).components().all(is_plain) {
            let reason = "an input must be the relative path of a file in the import folder";
            return Err(ApiError::bad_request(reason));
        }
        let opened = self.disk.open(&self.path.join(name), OpenMode::Read);
        opened.map_err(|_| {
            let reason = "there is no such file in the import folder";
            ApiError::new(ErrorCode::BadRequest, reason).with_status(400)
        })
    }
}
