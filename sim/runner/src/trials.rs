//! Trials of single components in isolation. These runs are cheap and reach a component's rare
//! states often. The full hospital tests how components work together, whereas a trial subjects one
//! component to many more faults.

mod bedside;
mod corruption;
mod plan;
mod raft;
mod requests;
mod shards;
mod store;
mod ward;

use sim_world::World;

use crate::hospital::SharedLedger;
use crate::plan::RunPlan;
use crate::report::ReportedViolation;
use crate::setup::{ComponentTrial, SharedSamples};
use crate::stores::Stores;

pub(crate) use crate::evidence::RunVerdict;

/// Checks a trial after its simulation has ended.
pub(crate) type TrialChecker = Box<dyn FnOnce(&World) -> RunVerdict>;

/// Adds a component to a world. Returns the trial's own checker, or `None` if it produces the same
/// evidence as a full run.
pub(crate) fn begin(
    world: &mut World,
    plan: &RunPlan,
    part: ComponentTrial,
    seen: &SharedSamples,
    ledger: &SharedLedger,
    stores: &Stores,
) -> Option<TrialChecker> {
    match part {
        ComponentTrial::Store => Some(store::begin(world, plan)),
        ComponentTrial::Remote => Some(store::begin_remote(world, plan)),
        ComponentTrial::Raft => Some(raft::begin(world, plan)),
        ComponentTrial::Ward => Some(ward::begin(plan)),
        ComponentTrial::Plan => Some(plan::begin(plan)),
        ComponentTrial::Shards => {
            shards::begin(world, plan, seen, ledger, stores);
            None
        }
    }
}

/// Converts failure descriptions to violations of one property.
fn to_verdict(
    property: &str,
    invariant: &str,
    found: Vec<String>,
    figures: &[(&str, u64)],
) -> RunVerdict {
    let broken = |detail| ReportedViolation {
        property: property.to_owned(),
        invariant: invariant.to_owned(),
        detail,
        at_ms: None,
    };
    let figures = figures.iter().map(|(name, value)| (format!("{property} {name}"), *value));
    RunVerdict {
        violations: found.into_iter().map(broken).collect(),
        figures: figures.collect(),
        ..RunVerdict::default()
    }
}
