//! The deployment under test: one node with an embedded store, or three nodes with a shared store,
//! on disks that support fault injection.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::disk::Disk;
use crate::cluster::Cluster;
use crate::http;
use crate::process::NodeProcess;
use crate::store::{StoreProcess, foundationdb};

/// The group id of the first node. The other nodes use consecutive ids.
const FIRST_GROUP: u32 = 61_001;

/// The topology of nodes and store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Setup {
    /// One node with the embedded store.
    One,
    /// Three nodes that share `medulla store`.
    Three,
    /// Three nodes that share FoundationDB. Requires `fdbserver` and `fdbcli` on the PATH, and the
    /// `fdb` feature.
    Fdb,
}

impl Setup {
    pub(super) const fn title(self) -> &'static str {
        match self {
            Self::One => "One node",
            Self::Three => "Three nodes over `medulla store`",
            Self::Fdb => "Three nodes over FoundationDB",
        }
    }

    pub(super) fn is_available(self) -> bool {
        self != Self::Fdb || foundationdb::is_available()
    }
}

/// The processes of a deployment.
pub(super) enum Processes {
    Alone(Box<NodeProcess>),
    Several(Box<Cluster>),
}

/// A running deployment. The field order ensures that its processes exit before its disks are
/// unmounted.
pub(super) struct Site {
    pub(super) processes: Processes,
    /// The index of the node that faults target. In a cluster, this is the leader.
    pub(super) victim: usize,
    /// The disk that contains the store's data.
    pub(super) store_disk: Disk,
    /// The disk that contains the local data of cluster nodes.
    pub(super) node_disk: Disk,
    folder: tempfile::TempDir,
}

impl Site {
    /// Starts the deployment and waits until it is ready. `variables` is added to every node's
    /// environment.
    pub(super) fn start(
        binary: &Path,
        setup: Setup,
        variables: Vec<(&'static str, String)>,
    ) -> Result<Self> {
        let (store_disk, node_disk, folder) = (Disk::new()?, Disk::new()?, tempfile::tempdir()?);
        let data = store_disk.path().join("data");
        let processes = if setup == Setup::One {
            let node = NodeProcess::new(binary.to_path_buf(), &data, Vec::new())?;
            Processes::Alone(Box::new(node.with_log_file(folder.path().join("node.log"))))
        } else {
            let logs = tempfile::tempdir()?;
            let store = match setup == Setup::Fdb {
                true => StoreProcess::foundationdb(&data, logs.path())?,
                false => StoreProcess::start_medulla_store(binary, &data, logs.path(), Vec::new())?,
            };
            let mut cluster = Cluster::with_store(store, logs);
            (0..3).try_for_each(|_| cluster.add(binary, node_disk.path()))?;
            Processes::Several(Box::new(cluster))
        };
        let mut site = Self { processes, victim: 0, store_disk, node_disk, folder };
        for (at, group) in (0..site.nodes().len()).zip(FIRST_GROUP..) {
            let clock = site.clock_file(at);
            std::fs::write(&clock, "+0")?;
            let node = &mut site.nodes()[at];
            node.variables.clone_from(&variables);
            node.variables.push(("FAKETIME_TIMESTAMP_FILE", clock.display().to_string()));
            // Use the same setting as a production node.
            node.variables.push(("MEDULLA_SERVE_LAKE_WRITE", "never".to_owned()));
            node.group = Some(group);
            node.start()?;
            node.wait_ready()?;
        }
        site.wait_until_serving()?;
        site.victim = site.leader()?;
        Ok(site)
    }

    pub(super) fn nodes(&mut self) -> &mut [NodeProcess] {
        match &mut self.processes {
            Processes::Alone(node) => std::slice::from_mut(node),
            Processes::Several(cluster) => &mut cluster.nodes,
        }
    }

    pub(super) fn victim(&mut self) -> &mut NodeProcess {
        let at = self.victim;
        &mut self.nodes()[at]
    }

    pub(super) fn store(&mut self) -> Option<&mut StoreProcess> {
        match &mut self.processes {
            Processes::Alone(_) => None,
            Processes::Several(cluster) => Some(&mut cluster.store),
        }
    }

    /// Returns the path of the file that contains a node's clock offset.
    pub(super) fn clock_file(&self, at: usize) -> PathBuf {
        self.folder.path().join(format!("clock-{at}"))
    }

    fn leader(&mut self) -> Result<usize> {
        let leads = |node: &NodeProcess| {
            let control = http::get(node.http, "/api/v1/control").and_then(|answer| answer.json());
            control.is_ok_and(|control| control["leads_here"] == true)
        };
        match self.nodes() {
            [_] => Ok(0),
            nodes => nodes.iter().position(leads).context("no node is the leader"),
        }
    }

    /// Returns the MLLP and HTTP addresses of all nodes in reverse order, starting with the node
    /// before the victim and ending with the victim.
    pub(super) fn addresses(&mut self) -> (Vec<SocketAddr>, Vec<SocketAddr>) {
        let victim = self.victim;
        let mut all: Vec<_> = self.nodes().iter().map(|node| (node.mllp, node.http)).collect();
        all.rotate_left(victim);
        all.into_iter().rev().unzip()
    }

    /// Waits until all nodes are ready to serve requests.
    pub(super) fn wait_until_serving(&mut self) -> Result<()> {
        match &mut self.processes {
            Processes::Alone(node) => node.wait_ready().map(drop),
            Processes::Several(cluster) => cluster.wait_until_balanced(),
        }
    }

    /// Returns whether the audit logs pass verification (AUD-2).
    pub(super) fn audit_ok(&mut self) -> Result<bool> {
        let node = &self.nodes()[0];
        let url = format!("http://{}", node.http);
        Ok(node.run_json_command(&["audit", "verify", "--to", &url, "--json"])?["ok"] == true)
    }
}
