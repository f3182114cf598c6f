//! Shrinks a failing plan to a minimal list of faults by delta debugging (Zeller and Hildebrandt
//! 2002). Removes halves, then quarters, and so on, as long as the same property is still violated.

use sim_world::fault::PlannedFault;

use crate::plan::RunPlan;
use crate::report::RunReport;
use crate::sweep;

/// The result of shrinking.
pub(crate) struct ShrinkResult {
    pub(crate) plan: RunPlan,
    pub(crate) report: RunReport,
    pub(crate) runs: usize,
}

fn properties(report: &RunReport) -> Vec<&str> {
    report.violations.iter().map(|broken| broken.property.as_str()).collect()
}

/// Returns whether a run violates any of the properties that the first run violated.
fn fails_alike(first: &RunReport, other: &RunReport) -> bool {
    let wanted = properties(first);
    properties(other).iter().any(|property| wanted.contains(property))
}

/// Shrinks the fault list of a failing plan, using at most `runs_max` runs.
pub(crate) fn shrink(
    plan: &RunPlan,
    report: &RunReport,
    mutation: Option<&str>,
    runs_max: usize,
) -> std::io::Result<ShrinkResult> {
    let mut shrunk = ShrinkResult { plan: plan.clone(), report: report.clone(), runs: 0 };
    let mut parts = 1;
    while shrunk.runs < runs_max && !shrunk.plan.faults.is_empty() {
        let Some(next) = try_remove_part(&mut shrunk, parts, mutation, runs_max)? else {
            if parts >= shrunk.plan.faults.len() {
                break;
            }
            parts = (parts * 2).min(shrunk.plan.faults.len());
            continue;
        };
        shrunk.plan = next.0;
        shrunk.report = next.1;
        parts = parts.saturating_sub(1).max(1);
    }
    Ok(shrunk)
}

/// Splits the faults into `parts` equal parts, and removes the first part without which the run
/// still fails.
fn try_remove_part(
    shrunk: &mut ShrinkResult,
    parts: usize,
    mutation: Option<&str>,
    runs_max: usize,
) -> std::io::Result<Option<(RunPlan, RunReport)>> {
    let length = shrunk.plan.faults.len().div_ceil(parts);
    let starts = (0..shrunk.plan.faults.len()).step_by(length.max(1));
    let without = |start: usize| -> Vec<PlannedFault> {
        let faults = shrunk.plan.faults.iter().enumerate();
        let left = faults.filter(|(at, _)| !(start..start + length).contains(at));
        left.map(|(_, planned)| *planned).collect()
    };
    let plans: Vec<RunPlan> =
        starts.map(|start| RunPlan { faults: without(start), ..shrunk.plan.clone() }).collect();
    for plan in plans {
        if shrunk.runs >= runs_max {
            break;
        }
        shrunk.runs += 1;
        let report = sweep::run(&plan, mutation)?;
        if fails_alike(&shrunk.report, &report) {
            return Ok(Some((plan, report)));
        }
    }
    Ok(None)
}
