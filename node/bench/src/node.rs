//! An in-process node with its own folder, which is removed afterwards.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use node_app::sealing::{GivenRoot, ROOT_KEY_FILE};
use node_app::{Node, NodeConfig, assemble};
use node_gateway::context::Gateway;

use crate::counters::Counters;
use crate::disk::UnsyncedDisk;
use crate::error::BenchError;
use crate::guard::Guard;
use crate::plan::{Durability, NodeEndpoint, Plan, World};

/// The folder of one run. It is temporary unless the plan specifies one.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    _temporary: Option<tempfile::TempDir>,
}

impl Folder {
    /// Creates a temporary folder.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the folder cannot be created.
    pub fn temporary() -> Result<Self, BenchError> {
        let folder = tempfile::Builder::new().prefix("medulla-bench-").tempdir();
        let folder = folder.map_err(|error| BenchError::outside("temporary folder", error))?;
        Ok(Self { path: folder.path().to_path_buf(), _temporary: Some(folder) })
    }

    /// Uses the given folder, or else creates a temporary one.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the temporary folder cannot be created.
    pub fn named_or_temporary(named: Option<&PathBuf>) -> Result<Self, BenchError> {
        match named {
            Some(path) => Ok(Self { path: path.clone(), _temporary: None }),
            None => Self::temporary(),
        }
    }

    /// Returns the node's data directory.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        match self._temporary {
            Some(_) => self.path.join("data"),
            None => self.path.clone(),
        }
    }

    /// Returns the path of the folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// A node that runs in this process.
pub struct OwnNode {
    node: Node,
    guard: Option<Guard>,
    /// A temporary folder is removed when this is dropped.
    _folder: Folder,
}

impl OwnNode {
    /// Starts a node that can keep all of the plan's patients in memory. It has listeners unless
    /// the plan is in-process.
    ///
    /// # Errors
    /// Returns a [`BenchError`] if the node does not start.
    pub async fn start(world: &World, plan: &Plan) -> Result<Self, BenchError> {
        let usual = RuntimeConfig::default().resident_entities_max;
        Self::start_with(world, plan, plan.patients.saturating_mul(2).max(usual)).await
    }

    /// Starts a node with the default limit on patients in memory.
    ///
    /// # Errors
    /// Returns a [`BenchError`] if the node does not start.
    pub async fn start_with_defaults(world: &World, plan: &Plan) -> Result<Self, BenchError> {
        Self::start_with(world, plan, RuntimeConfig::default().resident_entities_max).await
    }

    async fn start_with(
        world: &World,
        plan: &Plan,
        resident_entities_max: u64,
    ) -> Result<Self, BenchError> {
        let folder = Folder::named_or_temporary(plan.data.as_ref())?;
        let mut environment = world.environment.clone();
        if plan.durability == Durability::None {
            environment.disk = Arc::new(UnsyncedDisk(environment.disk));
        }
        let mut config = NodeConfig::new(folder.data());
        config.runtime.resident_entities_max = resident_entities_max;
        config.store = plan.store.clone();
        config.lake = plan.lake.clone();
        if plan.encrypted {
            let (disk, rng) = (Arc::clone(&environment.disk), Arc::clone(&environment.rng));
            config.root_key = Some(GivenRoot::file(disk, rng, &folder.data().join(ROOT_KEY_FILE)));
        }
        let guard = match plan.guarded {
            true => Some(Guard::new(&environment.rng, &config.tenant)?),
            false => None,
        };
        config.security = guard.as_ref().map(|guard| guard.config.clone());
        if plan.fsync_per_event {
            config.runtime.batch_units_max = 1;
        }
        if !plan.in_process {
            let free = || Some("127.0.0.1:0".to_owned());
            (config.mllp, config.http, config.rpc) = (free(), free(), free());
        }
        Ok(Self { node: assemble(environment, config).await?, guard, _folder: folder })
    }

    /// Returns the gateway, for in-process callers.
    #[must_use]
    pub const fn gateway(&self) -> &Gateway {
        self.node.gateway()
    }

    /// Returns the node.
    #[must_use]
    pub const fn node(&self) -> &Node {
        &self.node
    }

    /// Replaces the folder that is retained for the node's lifetime.
    #[must_use]
    pub fn keeping(mut self, folder: Folder) -> Self {
        self._folder = folder;
        self
    }

    /// Returns the listen address for a protocol.
    #[must_use]
    pub fn address(&self, protocol: &str) -> Option<String> {
        let address = match protocol {
            "mllp" => self.node.mllp_address(),
            "http" => self.node.http_address(),
            "rpc" => self.node.rpc_address(),
            _ => None,
        };
        address.map(|address| address.to_string())
    }

    /// Returns the address and credentials with which callers connect for a protocol.
    #[must_use]
    pub fn door(&self, protocol: &str) -> Option<NodeEndpoint> {
        let address = self.address(protocol)?;
        let guard = self.guard.as_ref().zip(self.gateway().security.as_ref());
        Some(match guard {
            Some((guard, security)) => guard.door(address, security),
            None => NodeEndpoint::open(address),
        })
    }

    /// Returns the current counters.
    #[must_use]
    pub fn counters(&self) -> Counters {
        Counters::of(&self.node)
    }

    /// Stops the node and removes its temporary folder.
    pub async fn stop(self) {
        if !self.node.stop().await {
            tracing::warn!("work in flight was not finished in time");
        }
    }
}
