//! What is hurt: one node with its own store, or three over a shared one, on disks that can fail.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::disk::Disk;
use crate::cluster::Cluster;
use crate::process::NodeProcess;
use crate::store::StoreProcess;
use crate::{foundationdb, http};

/// The group of the first node; the others follow.
const FIRST_GROUP: u32 = 61_001;

/// How nodes and store are put together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Setup {
    /// One node with the embedded store.
    One,
    /// Three nodes over `medulla store`.
    Three,
    /// Three nodes over FoundationDB: `fdbserver` and `fdbcli` on the PATH, the feature `fdb`.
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

    pub(super) fn is_at_hand(self) -> bool {
        self != Self::Fdb || foundationdb::is_at_hand()
    }
}

/// The processes of a site.
pub(super) enum Processes {
    Alone(Box<NodeProcess>),
    Several(Box<Cluster>),
}

/// A site that runs. Its processes end before its disks go.
pub(super) struct Site {
    pub(super) processes: Processes,
    /// The node that is hurt: of several, the leader.
    pub(super) victim: usize,
    /// Has the records.
    pub(super) store_disk: Disk,
    /// Has what nodes of a cluster keep for themselves.
    pub(super) node_disk: Disk,
    folder: tempfile::TempDir,
}

impl Site {
    /// Starts it and waits until it serves; `variables` are for every node.
    pub(super) fn start(
        binary: &Path,
        setup: Setup,
        variables: Vec<(&'static str, String)>,
    ) -> Result<Self> {
        let (store_disk, node_disk, folder) = (Disk::new()?, Disk::new()?, tempfile::tempdir()?);
        let data = store_disk.path().join("data");
        let processes = if setup == Setup::One {
            let node = NodeProcess::new(binary.to_path_buf(), &data, Vec::new())?;
            Processes::Alone(Box::new(node.logging_to(folder.path().join("node.log"))))
        } else {
            let logs = tempfile::tempdir()?;
            let store = match setup == Setup::Fdb {
                true => StoreProcess::foundationdb(&data, logs.path())?,
                false => StoreProcess::served(binary, &data, logs.path(), Vec::new())?,
            };
            let mut cluster = Cluster::over(store, logs);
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
            // As on a node for real patients.
            node.variables.push(("MEDULLA_SERVE_LAKE_WRITE", "never".to_owned()));
            node.group = Some(group);
            node.start()?;
            node.wait_ready()?;
        }
        site.settle()?;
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

    /// The file that says by how much a node's clock is off.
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
            nodes => nodes.iter().position(leads).context("no node leads"),
        }
    }

    /// MLLP and HTTP of all nodes, from the one before the victim backwards: the victim is last.
    pub(super) fn addresses(&mut self) -> (Vec<SocketAddr>, Vec<SocketAddr>) {
        let victim = self.victim;
        let mut all: Vec<_> = self.nodes().iter().map(|node| (node.mllp, node.http)).collect();
        all.rotate_left(victim);
        all.into_iter().rev().unzip()
    }

    /// Waits until everything serves.
    pub(super) fn settle(&mut self) -> Result<()> {
        match &mut self.processes {
            Processes::Alone(node) => node.wait_ready().map(drop),
            Processes::Several(cluster) => cluster.settle(),
        }
    }

    /// Whether the audit logs verify (AUD-2).
    pub(super) fn audit_ok(&mut self) -> Result<bool> {
        let node = &self.nodes()[0];
        let url = format!("http://{}", node.http);
        Ok(node.ask(&["audit", "verify", "--to", &url, "--json"])?["ok"] == true)
    }
}
