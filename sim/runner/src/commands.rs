//! The subcommands. Each returns whether all of its checks passed.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "these commands print their results for the user"
)]

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::json;
use sim_world::fault::CLASSES;

use crate::catalogue;
use crate::html;
use crate::interpose::Child;
use crate::plan::RunPlan;
use crate::report::RunReport;
use crate::run::{execute_plan, prepare_process};
use crate::scenario::Scenario;
use crate::shrink::shrink;
use crate::{evidence, journal, log, marks, planted, sweep as runs};

/// Maximum number of runs used for shrinking.
const SHRINK_RUNS_MAX: usize = 80;
/// CPU time limit of a traced run, in seconds.
const TRACED_CPU_SECONDS_MAX: u64 = 300;
/// A sweep of at least this many seeds must exercise every fault class.
const FAULTED_SEEDS_MIN: u64 = 100;
/// A sweep of at least this many seeds must also reach every required coverage mark (a rare branch
/// listed in `marks.toml`). Some marks are reached only once in thirty seeds.
const MARKED_SEEDS_MIN: u64 = 300;

/// The outputs that `reproduce` writes.
pub(crate) struct ReproduceOutput {
    pub(crate) html: Option<PathBuf>,
    pub(crate) log: Option<PathBuf>,
    pub(crate) patient: Option<String>,
}

/// Prints an error that prevented a command from running.
pub(crate) fn print_error(error: &anyhow::Error) {
    eprintln!("{error:#}");
}

fn rerun_hint(plan: &RunPlan, mutation: Option<&str>) -> String {
    let mutation = mutation.map(|id| format!(" --mutation {id}")).unwrap_or_default();
    let commit = option_env!("MEDULLA_COMMIT").unwrap_or("this commit");
    format!("to reproduce ({commit}): sim-runner run --seed {}{mutation}", plan.seed)
}

fn summary_line(report: &RunReport) -> String {
    let faults: u64 = report.faults.values().sum();
    let state = if report.violations.is_empty() { "ok" } else { "FAILED" };
    format!(
        "seed {} {state}: {} of {} answered, {} reads, {faults} faults, {} ms simulated in {} ms \
         of CPU, trace {:016x}",
        report.seed,
        report.answered,
        report.operations,
        report.reads,
        report.simulated_ms,
        report.cpu_ms,
        report.trace_hash,
    )
}

fn show_violations(report: &RunReport) {
    for broken in report.violations.iter().take(12) {
        let at = broken.at_ms.map_or_else(String::new, |at| format!(" at {at} ms"));
        println!("  {} ({}){at}: {}", broken.property, broken.invariant, broken.detail);
    }
    for (why, count) in report.ends.iter().take(12) {
        println!("  exited on its own {count} times: {why}");
    }
}

fn check_name(mutation: Option<&str>) -> Result<()> {
    let ids: Vec<String> = mutation.into_iter().map(str::to_owned).collect();
    catalogue::select_by_ids(&ids).map(drop)
}

/// Runs one seed.
pub(crate) fn run(seed: u64, mutation: Option<&str>) -> Result<bool> {
    check_name(mutation)?;
    let plan = RunPlan::draw(seed);
    let report = runs::run(&plan, mutation)?;
    println!("{}", summary_line(&report));
    println!("{}", serde_json::to_string(&report)?);
    if report.violations.is_empty() {
        return Ok(true);
    }
    show_violations(&report);
    println!("{}", rerun_hint(&plan, mutation));
    show_shrunk(&plan, &report, mutation)?;
    Ok(false)
}

/// Shrinks a failing plan and prints the shortest list of faults that still fails.
fn show_shrunk(plan: &RunPlan, report: &RunReport, mutation: Option<&str>) -> Result<()> {
    let shrunk = shrink(plan, report, mutation, SHRINK_RUNS_MAX)?;
    println!(
        "shrunk from {} to {} faults in {} runs:",
        plan.faults.len(),
        shrunk.plan.faults.len(),
        shrunk.runs
    );
    for planned in &shrunk.plan.faults {
        println!(
            "  at {} ms, host {}, for {} ms: {:?}",
            planned.at_micros / 1_000,
            planned.host,
            planned.for_micros / 1_000,
            planned.fault
        );
    }
    show_violations(&shrunk.report);
    println!("plan: {}", serde_json::to_string(&shrunk.plan)?);
    Ok(())
}

/// Runs seeds of a custom scenario.
pub(crate) fn scenario(file: &Path, seeds: Range<u64>, jobs: usize) -> Result<bool> {
    let scenario = Scenario::read(file)?;
    let (mut held, mut first_failed) = (0_u64, None);
    let mut failed = Vec::new();
    runs::run_all(seeds.map(|seed| scenario.plan(seed)), jobs, None, |plan, report| {
        println!("{}", summary_line(&report));
        if report.violations.is_empty() {
            held += 1;
        } else {
            failed.push(plan.seed);
            first_failed.get_or_insert_with(|| (plan.clone(), report));
        }
        true
    })?;
    if let Some((plan, report)) = &first_failed {
        show_violations(report);
        println!("to reproduce: scenario {} --from {} --seeds 1", file.display(), plan.seed);
        show_shrunk(plan, report, None)?;
    }
    println!("{}", json!({ "held": held, "failed": failed }));
    Ok(failed.is_empty())
}

/// Totals over the reports of a sweep.
#[derive(Default)]
struct SweepTotals {
    seeds: u64,
    failed: Vec<u64>,
    faults: BTreeMap<String, u64>,
    marks: BTreeMap<String, u64>,
    unchecked: BTreeMap<String, u64>,
    per_seed: Vec<u64>,
    simulated_ms: u64,
    cpu_ms: u64,
    answered: u64,
}

impl SweepTotals {
    fn add(&mut self, report: &RunReport) {
        self.seeds += 1;
        if !report.violations.is_empty() {
            self.failed.push(report.seed);
        }
        for (from, into) in [(&report.faults, &mut self.faults), (&report.marks, &mut self.marks)] {
            for (name, count) in from {
                *into.entry(name.clone()).or_default() += count;
            }
        }
        for reason in &report.unchecked {
            *self.unchecked.entry(reason.clone()).or_default() += 1;
        }
        self.per_seed.push(report.faults.values().sum());
        self.simulated_ms += report.simulated_ms;
        self.cpu_ms += report.cpu_ms;
        self.answered += report.answered;
    }

    fn show(&mut self) {
        self.per_seed.sort_unstable();
        let median = self.per_seed.get(self.per_seed.len() / 2).copied().unwrap_or(0);
        let summary = json!({
            "seeds": self.seeds,
            "failed": self.failed,
            "seeds_per_cpu_minute": self.seeds * 60_000 / self.cpu_ms.max(1),
            "simulated_per_cpu_second": self.simulated_ms / self.cpu_ms.max(1),
            "simulated_s_per_seed": self.simulated_ms / 1_000 / self.seeds.max(1),
            "faults_median": median,
            "faults": self.faults,
            "answered": self.answered,
            "marks": self.marks,
            "unchecked": self.unchecked,
        });
        println!("{summary:#}");
    }

    /// Returns whether every fault class and required coverage mark was seen, and prints those that
    /// were not.
    fn check_coverage(&self, required: Vec<marks::RequiredMark>) -> bool {
        let classes: Vec<&str> =
            CLASSES.into_iter().filter(|class| !self.faults.contains_key(*class)).collect();
        if !classes.is_empty() {
            println!("never seen: {classes:?}");
        }
        let unseen = marks::unseen(required, &self.marks);
        for mark in &unseen {
            println!("never seen: mark {} ({})", mark.name, mark.reason);
        }
        classes.is_empty() && unseen.is_empty()
    }
}

/// Runs many seeds. `of_all` is the number of seeds if they are an unfiltered range, in which case
/// coverage is checked.
pub(crate) fn sweep(
    plans: impl Iterator<Item = RunPlan>,
    jobs: usize,
    of_all: Option<u64>,
) -> Result<bool> {
    let required = marks::required()?;
    let count = of_all.unwrap_or(0);
    let mut totals = SweepTotals::default();
    runs::run_all(plans, jobs, None, |plan, report| {
        totals.add(&report);
        if !report.violations.is_empty() {
            println!("{}", summary_line(&report));
            show_violations(&report);
            println!("{}", rerun_hint(plan, None));
        }
        true
    })?;
    totals.show();
    let required = if count >= MARKED_SEEDS_MIN { required } else { Vec::new() };
    let is_long = count >= FAULTED_SEEDS_MIN;
    let is_complete = !is_long || totals.check_coverage(required);
    Ok(totals.failed.is_empty() && is_complete)
}

/// Runs each seed twice to check determinism.
pub(crate) fn meta(plans: impl Iterator<Item = RunPlan>, jobs: usize) -> Result<bool> {
    let mut first: BTreeMap<u64, RunReport> = BTreeMap::new();
    let mut same = 0_u64;
    let mut parted = Vec::new();
    let twice = plans.flat_map(|plan| [plan.clone(), plan]);
    runs::run_all(twice, jobs, None, |plan, report| {
        let Some(before) = first.remove(&plan.seed) else {
            first.insert(plan.seed, report);
            return true;
        };
        let is_same = before.trace_hash == report.trace_hash
            && before.trace_events == report.trace_events
            && before.violations == report.violations;
        if is_same {
            same += 1;
        } else {
            let pairs = before.trace_marks.iter().zip(&report.trace_marks);
            let at = pairs.take_while(|(one, other)| one == other).count();
            println!("seed {} diverges after {} thousand events", plan.seed, at);
            parted.push(plan.seed);
        }
        true
    })?;
    println!("{}", json!({ "same": same, "parted": parted }));
    Ok(parted.is_empty())
}

/// Repeats one run with tracing enabled.
pub(crate) fn reproduce(
    seed: u64,
    file: Option<PathBuf>,
    mutation: Option<&str>,
    outputs: ReproduceOutput,
) -> Result<bool> {
    check_name(mutation)?;
    let plan = match file {
        None => RunPlan::draw(seed),
        Some(file) => read_plan(&file)?,
    };
    let body = || {
        prepare_process(&plan);
        if let Some(id) = mutation {
            planted::select(id);
        }
        evidence::record_panics();
        log::install_subscriber(outputs.log.is_some());
        outputs.patient.as_deref().inspect(|patient| journal::select_patient(patient));
        let (report, lines) = execute_plan(&plan, true);
        let text = log::text();
        serde_json::to_vec(&(&report, &lines, &text)).unwrap_or_default()
    };
    let (answer, died) = Child::start(TRACED_CPU_SECONDS_MAX, body)?.wait();
    let parsed = serde_json::from_slice::<(RunReport, serde_json::Value, String)>(&answer);
    let (report, lines, text) = match (parsed, died) {
        (Ok(parsed), _) => parsed,
        (Err(_), died) => {
            let reason = died.unwrap_or_else(|| "no report".to_owned());
            (RunReport::died(&plan, reason), json!([]), String::new())
        }
    };
    println!("{}", summary_line(&report));
    show_violations(&report);
    if let Some(file) = outputs.html {
        std::fs::write(&file, html::page(&plan, &report, &lines)?)
            .with_context(|| file.display().to_string())?;
        println!("trace: {}", file.display());
    }
    if let Some(file) = outputs.log {
        std::fs::write(&file, text).with_context(|| file.display().to_string())?;
        println!("log: {}", file.display());
    }
    println!("{}", rerun_hint(&plan, mutation));
    Ok(report.violations.is_empty())
}

fn read_plan(file: &Path) -> Result<RunPlan> {
    let text = std::fs::read_to_string(file).with_context(|| file.display().to_string())?;
    serde_json::from_str(&text).with_context(|| file.display().to_string())
}

/// Plants each bug in turn and searches for a seed that detects it.
pub(crate) fn mutate(
    ids: &[String],
    plans: impl Iterator<Item = RunPlan> + Clone,
    jobs: usize,
    percent_min: u64,
) -> Result<bool> {
    let wanted = catalogue::select_by_ids(ids)?;
    let mut found = Vec::new();
    let mut held_out = (0_u64, 0_u64);
    for mutation in &wanted {
        let BugSearch { seeds: seeds_needed, reached, caught } =
            search_for_bug(&mutation.id, plans.clone(), jobs)?;
        held_out.1 += u64::from(mutation.held_out);
        match &caught {
            Some(report) => {
                found.push(seeds_needed);
                held_out.0 += u64::from(mutation.held_out);
                let by: Vec<&str> =
                    report.violations.iter().map(|broken| broken.property.as_str()).collect();
                let by: std::collections::BTreeSet<&str> = by.into_iter().collect();
                println!(
                    "{}: seed {} (number {seeds_needed}), by {by:?}",
                    mutation.id, report.seed
                );
            }
            None => println!(
                "{}: MISSED in {seeds_needed} seeds, {reached} of which reached the bug's code",
                mutation.id
            ),
        }
    }
    found.sort_unstable();
    let percent = found.len() as u64 * 100 / (wanted.len() as u64).max(1);
    println!(
        "{}",
        json!({
            "bugs": wanted.len(),
            "found": found.len(),
            "percent": percent,
            "median_seeds": found.get(found.len() / 2),
            "held_out": format!("{} of {}", held_out.0, held_out.1),
        })
    );
    Ok(percent >= percent_min)
}

/// The search for a planted bug.
#[derive(Default)]
struct BugSearch {
    /// The number of seeds tried.
    seeds: u64,
    /// The number of seeds that reached the bug's code.
    reached: u64,
    /// The report of the first failing seed.
    caught: Option<RunReport>,
}

fn search_for_bug(
    id: &str,
    plans: impl Iterator<Item = RunPlan>,
    jobs: usize,
) -> Result<BugSearch> {
    let mut hunt = BugSearch::default();
    runs::run_all(plans, jobs, Some(id), |_, report| {
        hunt.seeds += 1;
        hunt.reached += u64::from(report.planted_reached > 0);
        let fails = !report.violations.is_empty();
        if fails {
            hunt.caught = Some(report);
        }
        !fails
    })?;
    Ok(hunt)
}
