//! The `lake` benchmark. Runs a typical administrative query (hourly aggregates per ward) over many
//! observations and compares it with DuckDB on the same files. Also measures how much writing a
//! lake slows down ingestion.

mod engine;
mod hospital;

use std::sync::Arc;

use engine::{Engine, ResourceUse, ResultRow};
use node_app::LakeConfig;
use node_lake::files::Files;
use serde_json::{Value, json};

use crate::comparison::Contestant;
use crate::comparison::steady::{Steady, main_contestant};
use crate::error::BenchError;
use crate::limits::LAKE_ROWS_MAX;
use crate::load::Span;
use crate::node::{Folder, OwnNode};
use crate::plan::{Plan, World};
use crate::prepare;
use crate::process::Process;
use crate::report::{Report, as_float, ratio, rounded};

/// The number of times each query is run on each engine. The median is reported.
const ROUNDS: usize = 3;
/// The number of rounds in which the two nodes alternate ingesting messages.
const TURNS: u64 = 2;

/// The queries, as (name, condition). Each returns one row, so that output speed is not measured.
const LAKE_QUERIES: [(&str, &str); 2] =
    [("ward_by_hour_of_one_code", " WHERE code = '8867-4'"), ("ward_by_hour_of_all_codes", "")];

fn query_sql(condition: &str) -> String {
    let hour = "date_trunc('hour', effective_at)";
    format!(
        "SELECT count(*) AS groups, sum(n) AS measured, sum(mean) AS means, sum(most) AS highest \
         FROM (SELECT unit_of_care, code, {hour} AS hour, count(*) AS n, avg(value) AS mean, \
         max(value) AS most FROM observation{condition} GROUP BY unit_of_care, code, {hour}) AS \
         hours"
    )
}

/// Measures the queries, then ingestion with and without a lake.
///
/// # Errors
/// Returns a [`BenchError`] if the plan is invalid or a measurement fails.
pub async fn run(
    world: &World,
    plan: &Plan,
    progress: &dyn Fn(&str),
) -> Result<Report, BenchError> {
    if plan.to.is_some() || plan.data.is_some() {
        let reason =
            "lake: cannot be used with --to or --data; it generates its own lake and nodes";
        return Err(BenchError::Usage(reason.to_owned()));
    }
    if !(1..=LAKE_ROWS_MAX).contains(&plan.rows) {
        return Err(BenchError::Usage(format!("--rows: must be 1 to {LAKE_ROWS_MAX}")));
    }
    let mut report = Report::new("lake");
    let folder = Folder::temporary()?;
    progress(&format!("lake: writing {} observations", plan.rows));
    let files = Files::new(Arc::clone(&world.environment.disk), folder.path().join("lake"));
    let written = hospital::write(world, plan.rows, plan.seed, files).await?;
    report.set("observations", plan.rows);
    report.set("files", written.paths.len());
    report.set("bytes", written.bytes);
    report.set("writing_seconds", rounded(as_float(written.micros) / 1e6));
    progress("lake: running queries");
    report.set("questions", measure_queries(world, folder.path(), &written.paths).await?);
    progress("lake: ingesting messages, with and without a lake");
    Box::pin(measure_ingestion(world, plan, &mut report)).await?;
    Ok(report)
}

async fn measure_queries(
    world: &World,
    folder: &std::path::Path,
    paths: &[std::path::PathBuf],
) -> Result<Value, BenchError> {
    let Some(own) = Engine::warehouse(&world.bench, &folder.join("lake")) else {
        return Ok(json!({ "notes": [engine::INSTALL_WAREHOUSE] }));
    };
    let duckdb = Engine::duckdb(paths);
    let mut figures = serde_json::Map::new();
    for (name, condition) in LAKE_QUERIES {
        let text = query_sql(condition);
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let (result_row, used) = own.run_query(&text, folder).await?;
            ours.push(used);
            if let Some(duckdb) = &duckdb {
                let (other, used) = duckdb.run_query(&text, folder).await?;
                check_same(&result_row, &other)?;
                theirs.push(used);
            }
        }
        let (ours, theirs) = (ResourceUse::median(ours), ResourceUse::median(theirs));
        let over = match (&ours, &theirs) {
            (Some(ours), Some(theirs)) => ratio(ours.cpu_micros, theirs.cpu_micros),
            _ => Value::Null,
        };
        let usage_json =
            |used: Option<ResourceUse>| used.map_or(Value::Null, ResourceUse::into_value);
        let figure = json!({
            "cpu_over_duckdb": over,
            "warehouse": usage_json(ours),
            "duckdb": usage_json(theirs),
        });
        figures.insert(name.to_owned(), figure);
    }
    if duckdb.is_none() {
        figures.insert("notes".to_owned(), json!([engine::INSTALL_DUCKDB]));
    }
    Ok(figures.into())
}

/// Checks that both engines returned the same result, since otherwise they did different work.
fn check_same(one: &ResultRow, other: &ResultRow) -> Result<(), BenchError> {
    if one.is_like(other) {
        return Ok(());
    }
    Err(BenchError::outside(
        "DuckDB",
        format!("it returned {other:?}, but the warehouse returned {one:?}"),
    ))
}

/// Ingests the same workload into both nodes in alternation. The lake catches up after each round,
/// before the other node starts, and that work is charged to the round.
async fn measure_ingestion(
    world: &World,
    plan: &Plan,
    report: &mut Report,
) -> Result<(), BenchError> {
    let plan = &Plan { compare: false, ..plan.clone() };
    let what = if plan.in_process { Steady::Observe } else { Steady::Mllp };
    let with = Plan { lake: Some(LakeConfig::default()), ..plan.clone() };
    let nodes = [OwnNode::start(world, &with).await?, OwnNode::start(world, plan).await?];
    for node in &nodes {
        prepare::patients(node.gateway(), plan.patients).await?;
        wait_for_lake(node).await?;
    }
    compare_nodes(world, plan, what, &nodes, report).await?;
    for node in nodes {
        node.stop().await;
    }
    Ok(())
}

async fn compare_nodes(
    world: &World,
    plan: &Plan,
    what: Steady,
    nodes: &[OwnNode; 2],
    report: &mut Report,
) -> Result<(), BenchError> {
    let [with, without] = nodes;
    let mut both = [
        main_contestant(world, plan, what, Some(with)).await?,
        main_contestant(world, plan, what, Some(without)).await?,
    ];
    let clock = &world.environment.clock;
    let (mut cpu_micros, mut behind_micros) = ([0; 2], 0);
    for turn in 0..TURNS {
        let warm_up_micros = if turn == 0 { plan.span().warm_up_micros } else { 0 };
        let span = Span { warm_up_micros, micros: plan.span().micros / TURNS };
        for ((contestant, node), cpu) in both.iter_mut().zip(nodes).zip(&mut cpu_micros) {
            let began = Process::Own.cpu_micros();
            contestant.turn(clock, span).await?;
            let ended = clock.monotonic_micros();
            wait_for_lake(node).await?;
            behind_micros += clock.monotonic_micros().saturating_sub(ended);
            *cpu += Process::Own.cpu_micros().saturating_sub(began);
        }
    }
    report_ingestion(report, what, &both, cpu_micros);
    report.set("catching_up_seconds", rounded(as_float(behind_micros) / 1e6));
    Ok(())
}

async fn wait_for_lake(node: &OwnNode) -> Result<(), BenchError> {
    if let Some(lake) = node.node().lake() {
        lake.refresh().await.map_err(|error| BenchError::outside("lake", error))?;
    }
    Ok(())
}

fn report_ingestion(report: &mut Report, what: Steady, both: &[Contestant<'_>; 2], cpu: [u64; 2]) {
    let [with, without] = both;
    let per_operation = |one: &Contestant<'_>, cpu| ratio(cpu, one.observed.operations);
    let figures = [
        ("workload_taken_in", Value::from(what.name())),
        ("operations", Value::from(with.observed.operations)),
        ("ops_per_second", rounded(with.rate())),
        ("ops_per_second_without", rounded(without.rate())),
        ("rate_over_without", rounded(with.rate() / without.rate())),
        ("cpu_us_per_op", per_operation(with, cpu[0])),
        ("cpu_us_per_op_without", per_operation(without, cpu[1])),
        ("errors", Value::from(with.observed.failures() + without.observed.failures())),
    ];
    for (name, value) in figures {
        report.set(name, value);
    }
}
