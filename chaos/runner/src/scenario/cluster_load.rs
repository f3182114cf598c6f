//! What the scenarios over several nodes share: a cluster under load, and the verdict at its end.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use anyhow::Result;
use serde_json::{Value, json};

use super::Outcome;
use crate::arguments::Run;
use crate::cluster::Cluster;
use crate::process;
use crate::workload::{self, Acknowledged, Progress};

/// Nodes of the clusters under test.
pub(crate) const NODES: usize = 3;

/// A cluster whose clients send.
pub(crate) struct Loaded {
    pub(crate) cluster: Cluster,
    pub(crate) progress: Arc<Progress>,
    clients: Vec<JoinHandle<Acknowledged>>,
}

impl Loaded {
    pub(crate) fn start(run: &Run) -> Result<Self> {
        Self::start_with(&process::binary(run.binary.as_deref())?, run, Progress::default())
    }

    /// The same with another binary, and clients of another temper.
    pub(crate) fn start_with(binary: &Path, run: &Run, progress: Progress) -> Result<Self> {
        Ok(Self::on(Cluster::start(binary, NODES, run.tls)?, run, progress))
    }

    /// Starts the clients of a cluster that runs.
    pub(crate) fn on(cluster: Cluster, run: &Run, progress: Progress) -> Self {
        let progress = Arc::new(progress);
        let clients = workload::start(run.clients, &cluster.mllp(), &progress);
        Self { cluster, progress, clients }
    }

    /// Ends the load and checks that all that was acknowledged is there once (ACK-1, ONCE-1) and
    /// that the audit logs verify (AUD-2).
    pub(crate) fn conclude(self, outcome: &mut Outcome, notes: &Value) -> Result<()> {
        let Self { cluster, progress, clients } = self;
        workload::judge(cluster.nodes[0].http, clients, &progress, outcome)?;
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

    /// Calls that a client saw fail so far.
    pub(crate) fn failed_calls(&self) -> u64 {
        self.progress.failed_calls()
    }
}

/// Median, 99th percentile and maximum of ascending numbers.
pub(crate) fn spread(sorted: &[u64]) -> Value {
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
