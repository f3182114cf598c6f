//! The `security` benchmark: the combined overhead of TLS, tokens, policies and encryption at rest.
//! A node with all of them and a node with none run the same workload in alternation, so that both
//! see the same machine conditions.

use serde_json::Value;

use crate::comparison::steady::{Steady, TURN_MICROS, main_contestant};
use crate::comparison::{self, Contestant};
use crate::error::BenchError;
use crate::node::OwnNode;
use crate::plan::{Plan, World};
use crate::prepare;
use crate::report::{Report, ratio, rounded};

/// The workloads that are run on both nodes.
const WORK: [Steady; 2] = [Steady::Observe, Steady::Read];

/// Measures both nodes.
///
/// # Errors
/// Returns a [`BenchError`] if the plan is invalid or a node fails.
pub async fn run(world: &World, plan: &Plan) -> Result<Report, BenchError> {
    if plan.data.is_some() || plan.to.is_some() {
        let reason = "security: cannot be used with --to or --data; it starts two nodes, each in \
            its own folder";
        return Err(BenchError::Usage(reason.to_owned()));
    }
    let plan = &Plan { compare: false, ..plan.clone() };
    let guarded = Plan { encrypted: true, guarded: true, ..plan.clone() };
    let open = Plan { encrypted: false, guarded: false, ..plan.clone() };
    let nodes = [OwnNode::start(world, &guarded).await?, OwnNode::start(world, &open).await?];
    for node in &nodes {
        prepare::patients(node.gateway(), plan.patients).await?;
    }
    let mut report = Report::new("security");
    report.set("patients", plan.patients);
    report.set("concurrency", plan.concurrency);
    report.set("in_process", plan.in_process);
    let [guarded, open] = &nodes;
    for what in WORK {
        let mut both = [
            main_contestant(world, plan, what, Some(guarded)).await?,
            main_contestant(world, plan, what, Some(open)).await?,
        ];
        comparison::run(&mut both, &world.environment.clock, plan.span(), TURN_MICROS).await?;
        report_comparison(&mut report, what.name(), &both);
    }
    for node in nodes {
        node.stop().await;
    }
    Ok(report)
}

fn report_comparison(report: &mut Report, work: &str, [guarded, open]: &[Contestant<'_>; 2]) {
    let cpu = |one: &Contestant<'_>| ratio(one.counters.cpu_micros, one.observed.operations);
    let figures: [(&str, Value); 7] = [
        ("ops_per_second", rounded(guarded.rate())),
        ("ops_per_second_without", rounded(open.rate())),
        ("rate_over_without", rounded(guarded.rate() / open.rate())),
        ("cpu_us_per_op", cpu(guarded)),
        ("cpu_us_per_op_without", cpu(open)),
        ("errors", Value::from(guarded.observed.failures())),
        ("errors_without", Value::from(open.observed.failures())),
    ];
    for (name, value) in figures {
        report.set(&format!("{work}_{name}"), value);
    }
}
