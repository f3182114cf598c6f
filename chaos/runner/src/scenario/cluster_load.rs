//! Shared code for multi-node scenarios: a cluster under load, and the final checks.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use anyhow::Result;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::process;
use crate::scenario::Run;
use crate::workload::{self, Acknowledged, Outcome, Progress};

/// The number of nodes in a test cluster.
pub(crate) const NODES: usize = 3;

/// A cluster with clients that are sending messages.
pub(crate) struct LoadedCluster {
    pub(crate) cluster: Cluster,
    pub(crate) progress: Arc<Progress>,
    clients: Vec<JoinHandle<Acknowledged>>,
}

impl LoadedCluster {
    pub(crate) fn start(run: &Run) -> Result<Self> {
        Self::start_with(&process::binary(run.binary.as_deref())?, run, Progress::default())
    }

    /// Starts a cluster with the given binary and client settings.
    pub(crate) fn start_with(binary: &Path, run: &Run, progress: Progress) -> Result<Self> {
        Ok(Self::start_clients(Cluster::start(binary, NODES, run.tls)?, run, progress))
    }

    /// Starts the clients against a running cluster.
    pub(crate) fn start_clients(cluster: Cluster, run: &Run, progress: Progress) -> Self {
        let progress = Arc::new(progress);
        let clients = workload::start(run.clients, &cluster.mllp(), &progress);
        Self { cluster, progress, clients }
    }

    /// Stops the load, then checks that every acknowledged message is stored exactly once (ACK-1,
    /// ONCE-1) and that the audit logs pass verification (AUD-2).
    pub(crate) fn stop_and_verify(self, outcome: &mut Outcome, notes: &Value) -> Result<()> {
        let Self { cluster, progress, clients } = self;
        workload::verify_acknowledged(cluster.nodes[0].http, clients, &progress, outcome)?;
        outcome.audit_ok = cluster.audit_ok()?;
        let load = |counter: &std::sync::atomic::AtomicU64| counter.load(Ordering::Relaxed);
        outcome.notes = json!({
            "nodes": NODES,
            "refused": load(&progress.refused),
            "unanswered": load(&progress.unanswered),
            "resent": load(&progress.resent),
            "scenario": notes,
        });
        Ok(())
    }

    /// Returns the number of client calls that have failed so far.
    pub(crate) fn failed_calls(&self) -> u64 {
        self.progress.failed_calls()
    }
}

/// Returns the count, median, 99th percentile and maximum of sorted numbers.
pub(crate) fn percentile_summary(sorted: &[u64]) -> Value {
    let at = |percent: usize| {
        sorted.get((sorted.len() * percent / 100).min(sorted.len().saturating_sub(1)))
    };
    json!({
        "count": sorted.len(),
        "p50": at(50),
        "p99": at(99),
        "max": sorted.last(),
    })
}
