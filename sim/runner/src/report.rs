//! The report of a run, as serialised by the process that ran it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::plan::RunPlan;
use crate::setup::Topology;

/// A violation in a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportedViolation {
    pub(crate) property: String,
    pub(crate) invariant: String,
    pub(crate) detail: String,
    pub(crate) at_ms: Option<u64>,
}

/// The results and statistics of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunReport {
    pub(crate) seed: u64,
    pub(crate) topology: Topology,
    pub(crate) trace_hash: u64,
    pub(crate) trace_events: u64,
    pub(crate) trace_marks: Vec<u64>,
    pub(crate) simulated_ms: u64,
    pub(crate) cpu_ms: u64,
    pub(crate) operations: usize,
    pub(crate) answered: u64,
    pub(crate) reads: usize,
    pub(crate) faults: BTreeMap<String, u64>,
    pub(crate) marks: BTreeMap<String, u64>,
    pub(crate) unchecked: Vec<String>,
    pub(crate) figures: BTreeMap<String, u64>,
    /// The number of processes that exited on their own, by exit message.
    pub(crate) ends: BTreeMap<String, u64>,
    pub(crate) entropy_calls: u64,
    /// How often the planted bug's code was reached.
    pub(crate) planted_reached: u64,
    pub(crate) violations: Vec<ReportedViolation>,
}

impl RunReport {
    /// Builds the report of a run that died before it could write one.
    pub(crate) fn died(plan: &RunPlan, reason: String) -> Self {
        let broken = ReportedViolation {
            property: "process".to_owned(),
            invariant: "LIVE-1".to_owned(),
            detail: reason,
            at_ms: None,
        };
        Self {
            seed: plan.seed,
            topology: plan.topology,
            trace_hash: 0,
            trace_events: 0,
            trace_marks: Vec::new(),
            simulated_ms: 0,
            cpu_ms: 0,
            operations: 0,
            answered: 0,
            reads: 0,
            faults: BTreeMap::new(),
            marks: BTreeMap::new(),
            unchecked: Vec::new(),
            figures: BTreeMap::new(),
            ends: BTreeMap::new(),
            entropy_calls: 0,
            planted_reached: 0,
            violations: vec![broken],
        }
    }
}
