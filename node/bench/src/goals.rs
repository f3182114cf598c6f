//! The table of performance goals, and the `all` workload, which runs every benchmark and compares
//! each result with its goal. A goal without a measurement is not met.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::comparison::fhir;
use crate::comparison::steady::{self, Steady};
use crate::error::BenchError;
use crate::plan::{Plan, World};
use crate::report::{Report, rounded};
use crate::{cold, console, failover, lake, overload, queries, security};

/// The direction in which a value is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Better {
    /// The goal is a minimum.
    More,
    /// The goal is a maximum.
    Less,
}

impl Better {
    const fn word(self) -> &'static str {
        match self {
            Self::More => "more",
            Self::Less => "less",
        }
    }
}

/// A performance goal.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Goal {
    /// The name of the run that produces the value.
    pub run: &'static str,
    /// The dotted path of the value in the run's JSON object.
    pub figure: &'static str,
    /// The target value.
    pub wanted: f64,
    /// Whether higher or lower is better.
    pub better: Better,
}

const fn least(run: &'static str, figure: &'static str, wanted: f64) -> Goal {
    Goal { run, figure, wanted, better: Better::More }
}

const fn most(run: &'static str, figure: &'static str, wanted: f64) -> Goal {
    Goal { run, figure, wanted, better: Better::Less }
}

/// All goals, in display order.
pub const GOALS: [Goal; 42] = [
    least("observe 1024 in-process", "ops_per_second", 45_000.0),
    least("observe 1024 in-process", "ratios.rate_over_sqlite", 1.0),
    least("observe 1024 in-process", "ratios.rate_over_fsync_per_event", 80.0),
    most("observe 1024 in-process", "cpu_us_per_op", 20.0),
    most("observe 1024 in-process", "fsyncs_per_1000_ops", 10.0),
    most("observe 1024 in-process", "ratios.p50_at_1_over_fsync_floor", 3.0),
    least("observe 64 in-process", "ops_per_second", 30_000.0),
    most("observe 64 in-process", "p50_us", 1_000.0),
    least("observe 64 wire", "ops_per_second", 15_000.0),
    least("observe 64 wire 64 connections", "ratios.rate_over_postgresql", 2.5),
    least("observe 64 wire batch 32", "ops_per_second", 40_000.0),
    least("mllp 64", "ops_per_second", 15_000.0),
    least("mllp 64", "ratios.rate_over_postgresql", 2.5),
    least("fhir 64", "ops_per_second", 8_000.0),
    least("read 64 wire", "ops_per_second", 15_000.0),
    least("read 64 wire batch 32", "ops_per_second", 40_000.0),
    most("memory", "bytes_per_actor", 14_000.0),
    most("memory", "bytes_per_passivated", 300.0),
    most("memory", "first_answer_seconds", 2.0),
    most("memory", "activation_p99_us", 10_000.0),
    most("recovery", "ready_seconds", 5.0),
    most("query", "filter_seconds", 1.0),
    most("query", "group_seconds", 1.0),
    most("query", "filter_and_group_seconds", 1.0),
    most("query", "top_100_seconds", 1.0),
    least("overload", "goodput_over_peak", 0.9),
    most("overload", "admitted_p99_us", 1_000_000.0),
    most("overload", "recovery_seconds", 5.0),
    most("failover", "unavailable_ms", 5_000.0),
    least("security", "observe_rate_over_without", 0.85),
    least("security", "read_rate_over_without", 0.85),
    least("fhir", "ops_per_second", 6_000.0),
    most("fhir", "search_p99_us_max", 15_000.0),
    most("fhir", "search_growth_max", 1.3),
    least("fhir", "export.resources_per_second", 50_000.0),
    most("lake", "questions.ward_by_hour_of_one_code.cpu_over_duckdb", 2.0),
    most("lake", "questions.ward_by_hour_of_all_codes.cpu_over_duckdb", 2.0),
    least("lake", "rate_over_without", 0.9),
    most("console", "page_bytes_max", 200_000.0),
    most("console", "p99_us", 50_000.0),
    most("console", "change_ms_max", 1_000.0),
    most("console", "cores_of_open_pages", 0.5),
];

/// A goal with its measured value.
#[derive(Debug, Clone, PartialEq)]
pub struct GoalResult {
    /// The goal.
    pub goal: Goal,
    /// The measured value, or `None` if it was not measured.
    pub measured: Option<f64>,
    /// The result relative to the goal, normalised so that higher is better: 1 is exactly met, and
    /// below 1 is missed.
    pub ratio: Option<f64>,
}

impl GoalResult {
    /// Returns whether the goal is met.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.ratio.is_some_and(|ratio| ratio >= 1.0)
    }
}

/// Compares goals with the results of runs, which are keyed by name.
#[must_use]
pub fn evaluate_goals(goals: &[Goal], runs: &BTreeMap<String, Value>) -> Vec<GoalResult> {
    let goal_result = |goal: &Goal| {
        let run = runs.get(goal.run);
        let figure =
            run.and_then(|run| goal.figure.split('.').try_fold(run, |at, key| at.get(key)));
        let measured = figure.and_then(Value::as_f64);
        let ratio = measured.map(|measured| match goal.better {
            Better::More => measured / goal.wanted,
            Better::Less => goal.wanted / measured.max(f64::MIN_POSITIVE),
        });
        GoalResult { goal: *goal, measured, ratio }
    };
    goals.iter().map(goal_result).collect()
}

/// The workload sizes for `all`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    /// The measured time of each run, in milliseconds.
    pub measure_ms: u64,
    /// The number of existing patients in steady-state runs.
    pub patients: u64,
    /// The number of existing patients in the memory and query runs.
    pub known: u64,
    /// The number of journal events in the recovery run.
    pub events: u64,
    /// The small and the large number of FHIR resources.
    pub resources: [u64; 2],
    /// The number of observations in the lake.
    pub rows: u64,
}

impl Sizes {
    /// The sizes for which the goals are defined.
    pub const FULL: Self = Self {
        measure_ms: 10_000,
        patients: 10_000,
        known: 1_000_000,
        events: 1_000_000,
        resources: [10_000, 100_000],
        rows: 20_000_000,
    };
    /// About a tenth of the full sizes, which runs in a few minutes.
    pub const QUICK: Self = Self {
        measure_ms: 3_000,
        patients: 10_000,
        known: 100_000,
        events: 100_000,
        resources: [1_000, 10_000],
        rows: 2_000_000,
    };
}

/// The results of `all`.
pub struct All {
    /// Each goal with its measured value.
    pub results: Vec<GoalResult>,
    /// The JSON result of each run, by name. A failed run has an `error` field.
    pub runs: BTreeMap<String, Value>,
}

impl All {
    /// Converts the results to one JSON object.
    #[must_use]
    pub fn into_value(self) -> Value {
        let goals = self.results.iter().map(|goal_result| {
            json!({
                "run": goal_result.goal.run,
                "figure": goal_result.goal.figure,
                "goal": goal_result.goal.wanted,
                "better": goal_result.goal.better.word(),
                "measured": goal_result.measured,
                "ratio": goal_result.ratio.map(rounded),
                "met": goal_result.is_met(),
            })
        });
        let goals: Vec<Value> = goals.collect();
        let met = self.results.iter().filter(|goal_result| goal_result.is_met()).count();
        json!({
            "workload": "all",
            "goals": goals,
            "goals_met": met,
            "goals_missed": self.results.len() - met,
            "runs": self.runs,
        })
    }
}

/// Runs all benchmarks, calling `progress` with the name of each run before it starts. A failed run
/// is recorded and the others continue.
pub async fn all(world: &World, plan: &Plan, sizes: Sizes, progress: impl Fn(&str)) -> All {
    let mut runs = BTreeMap::new();
    for (name, steady, plan) in steady_runs(plan, sizes) {
        progress(name);
        let result = Box::pin(steady::run(world, &plan, steady)).await;
        runs.insert(name.to_owned(), value(result));
    }
    let base = Plan {
        measure_ms: sizes.measure_ms,
        patients: sizes.patients,
        events: sizes.events,
        data: None,
        compare: false,
        ..plan.clone()
    };
    let known = Plan { patients: sizes.known, ..base.clone() };
    progress("overload");
    runs.insert("overload".to_owned(), value(Box::pin(overload::run(world, &base)).await));
    progress("failover");
    let few = Plan { patients: 1_000, concurrency: 16, ..base.clone() };
    runs.insert("failover".to_owned(), value(Box::pin(failover::run(world, &few)).await));
    progress("security");
    let wire = Plan { to: None, in_process: false, concurrency: 64, ..base.clone() };
    runs.insert("security".to_owned(), value(Box::pin(security::run(world, &wire)).await));
    progress("fhir");
    let records = Plan { resources: sizes.resources.to_vec(), ..wire };
    runs.insert("fhir".to_owned(), value(Box::pin(fhir::run(world, &records, &|_| {})).await));
    progress("lake");
    let month = Plan { to: None, in_process: false, rows: sizes.rows, ..base.clone() };
    runs.insert("lake".to_owned(), value(Box::pin(lake::run(world, &month, &|_| {})).await));
    progress("console");
    let ward = Plan { patients: 500, ..base.clone() };
    runs.insert("console".to_owned(), value(Box::pin(console::run(world, &ward)).await));
    progress("recovery");
    runs.insert("recovery".to_owned(), value(Box::pin(cold::recovery(world, &base)).await));
    progress("memory");
    runs.insert("memory".to_owned(), value(Box::pin(cold::memory(world, &known)).await));
    progress("query");
    runs.insert("query".to_owned(), value(Box::pin(queries::run(world, &known)).await));
    All { results: evaluate_goals(&GOALS, &runs), runs }
}

fn steady_runs(plan: &Plan, sizes: Sizes) -> Vec<(&'static str, Steady, Plan)> {
    let base = Plan {
        measure_ms: sizes.measure_ms,
        patients: sizes.patients,
        concurrency: 64,
        data: None,
        to: None,
        ..plan.clone()
    };
    let local = |concurrency| Plan { in_process: true, concurrency, ..base.clone() };
    let wire = |batch| Plan { in_process: false, batch, ..base.clone() };
    vec![
        ("observe 1024 in-process", Steady::Observe, local(1_024)),
        ("observe 64 in-process", Steady::Observe, Plan { compare: false, ..local(64) }),
        ("observe 64 wire", Steady::Observe, Plan { compare: false, ..wire(1) }),
        ("observe 64 wire 64 connections", Steady::Observe, Plan { connections: 64, ..wire(1) }),
        ("observe 64 wire batch 32", Steady::Observe, Plan { compare: false, ..wire(32) }),
        ("mllp 64", Steady::Mllp, wire(1)),
        ("fhir 64", Steady::Fhir, Plan { compare: false, ..wire(1) }),
        ("read 64 wire", Steady::Read, Plan { compare: false, ..wire(1) }),
        ("read 64 wire batch 32", Steady::Read, Plan { compare: false, ..wire(32) }),
    ]
}

fn value(result: Result<Report, BenchError>) -> Value {
    match result {
        Ok(report) => report.into_value(),
        Err(error) => json!({ "error": error.to_string() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goal_respects_its_direction_and_needs_a_measurement() {
        let runs = BTreeMap::from([(
            "a".to_owned(),
            json!({ "rate": 90.0, "cpu": 8.0, "ratios": { "deep": 2.0, "none": null } }),
        )]);
        let cases = [
            (least("a", "rate", 100.0), Some(0.9), false),
            (least("a", "rate", 45.0), Some(2.0), true),
            (most("a", "cpu", 16.0), Some(2.0), true),
            (most("a", "cpu", 4.0), Some(0.5), false),
            (least("a", "ratios.deep", 2.0), Some(1.0), true),
            (least("a", "ratios.none", 2.0), None, false),
            (most("a", "absent", 2.0), None, false),
            (most("other", "cpu", 2.0), None, false),
        ];
        for (goal, ratio, is_met) in cases {
            let goal_result = evaluate_goals(&[goal], &runs).remove(0);
            assert_eq!((goal_result.ratio, goal_result.is_met()), (ratio, is_met), "{goal:?}");
        }
    }

    #[test]
    fn every_goal_names_a_run_of_all() {
        let steady = steady_runs(&Plan::default(), Sizes::QUICK);
        let single = [
            "overload", "failover", "recovery", "memory", "query", "security", "fhir", "console",
            "lake",
        ];
        for goal in GOALS {
            let is_known =
                steady.iter().any(|(name, _, _)| *name == goal.run) || single.contains(&goal.run);
            assert!(is_known, "{}", goal.run);
        }
    }
}
