//! Executes many runs in parallel, each in its own process.

use std::collections::VecDeque;

use crate::evidence;
use crate::interpose::Child;
use crate::log;
use crate::plan::RunPlan;
use crate::planted;
use crate::report::RunReport;
use crate::run::{execute_plan, prepare_process};

/// CPU time limit of one run, in seconds.
const RUN_CPU_SECONDS_MAX: u64 = 60;
/// Maximum number of runs per job that may be buffered while an earlier run is still in progress.
const AHEAD_MAX: usize = 16;

/// Starts a run in its own process. `mutation` is the planted bug to enable.
pub(crate) fn start(plan: &RunPlan, mutation: Option<&str>) -> std::io::Result<Child> {
    Child::start(RUN_CPU_SECONDS_MAX, || {
        prepare_process(plan);
        if let Some(id) = mutation {
            planted::select(id);
        }
        evidence::record_panics();
        log::install_subscriber(false);
        let (report, _) = execute_plan(plan, false);
        serde_json::to_vec(&report).unwrap_or_default()
    })
}

/// Waits for the report of a run.
pub(crate) fn finish(plan: &RunPlan, child: Child) -> RunReport {
    let (answer, died) = child.wait();
    match serde_json::from_slice(&answer) {
        Ok(report) if died.is_none() => report,
        _ => RunReport::died(plan, died.unwrap_or_else(|| "no report".to_owned())),
    }
}

/// Executes one run and returns its report.
pub(crate) fn run(plan: &RunPlan, mutation: Option<&str>) -> std::io::Result<RunReport> {
    Ok(finish(plan, start(plan, mutation)?))
}

/// A run in progress, or its report waiting to be delivered in order.
enum SweepSlot {
    Runs(Child),
    Ended(Box<RunReport>),
}

/// Runs plans, `jobs` at a time, and passes the reports to `each` in plan order. Stops early if
/// `each` returns false.
pub(crate) fn run_all(
    plans: impl IntoIterator<Item = RunPlan>,
    jobs: usize,
    mutation: Option<&str>,
    mut each: impl FnMut(&RunPlan, RunReport) -> bool,
) -> std::io::Result<()> {
    let jobs = jobs.max(1);
    let mut plans = plans.into_iter();
    let mut slots: VecDeque<(RunPlan, SweepSlot)> = VecDeque::new();
    let mut running = 0;
    loop {
        while running < jobs && slots.len() < jobs * AHEAD_MAX {
            let Some(plan) = plans.next() else { break };
            let child = start(&plan, mutation)?;
            slots.push_back((plan, SweepSlot::Runs(child)));
            running += 1;
        }
        let Some((plan, slot)) = slots.pop_front() else { return Ok(()) };
        match slot {
            SweepSlot::Ended(report) => {
                if !each(&plan, *report) {
                    wait_for_runs(&mut slots, usize::MAX);
                    return Ok(());
                }
            }
            SweepSlot::Runs(_) => {
                slots.push_front((plan, slot));
                running -= wait_for_runs(&mut slots, 1);
            }
        }
    }
}

/// Waits for up to `count` runs, whichever finish first, and returns how many finished.
fn wait_for_runs(slots: &mut VecDeque<(RunPlan, SweepSlot)>, count: usize) -> usize {
    for ended in 0..count {
        let running = slots.iter().enumerate().filter_map(|(place, (_, slot))| match slot {
            SweepSlot::Runs(child) => Some((place, child)),
            SweepSlot::Ended(_) => None,
        });
        let (places, children): (Vec<usize>, Vec<&Child>) = running.unzip();
        if children.is_empty() {
            return ended;
        }
        let Some(place) = places.get(Child::first_ready(&children)) else { return ended };
        let Some((plan, SweepSlot::Runs(child))) = slots.remove(*place) else { return ended };
        let report = Box::new(finish(&plan, child));
        slots.insert(*place, (plan, SweepSlot::Ended(report)));
    }
    count
}
