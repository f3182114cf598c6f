//! `lake`: what history as files costs. A question that an administrator asks (each ward, hour by
//! hour) over many observations, beside DuckDB on the same files; and how much slower a node takes
//! messages in while it writes a lake.

mod engine;
mod hospital;

use std::sync::Arc;

use engine::{Engine, Told, Used};
use node_app::LakeConfig;
use node_lake::files::Files;
use serde_json::{Value, json};

use crate::contest::Contestant;
use crate::error::BenchError;
use crate::limits::LAKE_ROWS_MAX;
use crate::load::Span;
use crate::node::{Folder, OwnNode};
use crate::plan::{Plan, World};
use crate::prepare;
use crate::process::Process;
use crate::report::{Report, as_float, ratio, rounded};
use crate::steady::{Steady, main_contestant};

/// Each question is asked so often of each engine; the median counts.
const ROUNDS: usize = 3;
/// Both nodes take messages in by turns, so often.
const TURNS: u64 = 2;

/// What is asked, as one row, so that no engine is measured by how it prints many.
const QUESTIONS: [(&str, &str); 2] =
    [("ward_by_hour_of_one_code", " WHERE code = '8867-4'"), ("ward_by_hour_of_all_codes", "")];

fn question(condition: &str) -> String {
    let hour = "date_trunc('hour', effective_at)";
    format!(
        "SELECT count(*) AS groups, sum(n) AS measured, sum(mean) AS means, sum(most) AS highest \
         FROM (SELECT unit_of_care, code, {hour} AS hour, count(*) AS n, avg(value) AS mean, \
         max(value) AS most FROM observation{condition} GROUP BY unit_of_care, code, {hour}) AS \
         hours"
    )
}

/// Measures questions, then a node with and without a lake.
///
/// # Errors
/// [`BenchError`].
pub async fn run(
    world: &World,
    plan: &Plan,
    progress: &dyn Fn(&str),
) -> Result<Report, BenchError> {
    if plan.to.is_some() || plan.data.is_some() {
        let reason = "lake: it is made here, and two nodes of our own are compared";
        return Err(BenchError::Usage(reason.to_owned()));
    }
    if !(1..=LAKE_ROWS_MAX).contains(&plan.rows) {
        return Err(BenchError::Usage(format!("--rows: 1 to {LAKE_ROWS_MAX}")));
    }
    let mut report = Report::new("lake");
    let folder = Folder::temporary()?;
    progress(&format!("lake: writing {} observations", plan.rows));
    let files = Files::new(Arc::clone(&world.environment.disk), folder.path().join("lake"));
    let written = hospital::write(world, (plan.rows, plan.seed), files).await?;
    report.set("observations", plan.rows);
    report.set("files", written.paths.len());
    report.set("bytes", written.bytes);
    report.set("writing_seconds", rounded(as_float(written.micros) / 1e6));
    progress("lake: asking");
    report.set("questions", ask(world, folder.path(), &written.paths).await?);
    progress("lake: taking messages in, with a lake and without");
    Box::pin(take_in(world, plan, &mut report)).await?;
    Ok(report)
}

async fn ask(
    world: &World,
    folder: &std::path::Path,
    paths: &[std::path::PathBuf],
) -> Result<Value, BenchError> {
    let Some(own) = Engine::warehouse(&world.bench, &folder.join("lake")) else {
        return Ok(json!({ "notes": [engine::INSTALL_WAREHOUSE] }));
    };
    let duckdb = Engine::duckdb(paths);
    let mut figures = serde_json::Map::new();
    for (name, condition) in QUESTIONS {
        let text = question(condition);
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let (told, used) = own.ask(&text, folder).await?;
            ours.push(used);
            if let Some(duckdb) = &duckdb {
                let (other, used) = duckdb.ask(&text, folder).await?;
                check_same(&told, &other)?;
                theirs.push(used);
            }
        }
        let (ours, theirs) = (Used::median(ours), Used::median(theirs));
        let over = match (&ours, &theirs) {
            (Some(ours), Some(theirs)) => ratio(ours.cpu_micros, theirs.cpu_micros),
            _ => Value::Null,
        };
        let shown = |used: Option<Used>| used.map_or(Value::Null, Used::into_value);
        let figure = json!({
            "cpu_over_duckdb": over,
            "warehouse": shown(ours),
            "duckdb": shown(theirs),
        });
        figures.insert(name.to_owned(), figure);
    }
    if duckdb.is_none() {
        figures.insert("notes".to_owned(), json!([engine::INSTALL_DUCKDB]));
    }
    Ok(figures.into())
}

/// Two engines that count differently did not do the same work.
fn check_same(one: &Told, other: &Told) -> Result<(), BenchError> {
    if one.is_like(other) {
        return Ok(());
    }
    Err(BenchError::outside("DuckDB", format!("it tells {other:?}, and the warehouse {one:?}")))
}

/// Both nodes take the same in by turns. What is left for the lake to do after a turn is done
/// before the other node begins, and counts as work of the turn.
async fn take_in(world: &World, plan: &Plan, report: &mut Report) -> Result<(), BenchError> {
    let plan = &Plan { compare: false, ..plan.clone() };
    let what = if plan.in_process { Steady::Observe } else { Steady::Mllp };
    let with = Plan { lake: Some(LakeConfig::default()), ..plan.clone() };
    let nodes = [OwnNode::start(world, &with).await?, OwnNode::start(world, plan).await?];
    for node in &nodes {
        prepare::patients(node.gateway(), plan.patients).await?;
        caught_up(node).await?;
    }
    beside(world, (plan, what), &nodes, report).await?;
    for node in nodes {
        node.stop().await;
    }
    Ok(())
}

async fn beside(
    world: &World,
    (plan, what): (&Plan, Steady),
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
            caught_up(node).await?;
            behind_micros += clock.monotonic_micros().saturating_sub(ended);
            *cpu += Process::Own.cpu_micros().saturating_sub(began);
        }
    }
    tell(report, what, (&both, cpu_micros));
    report.set("catching_up_seconds", rounded(as_float(behind_micros) / 1e6));
    Ok(())
}

async fn caught_up(node: &OwnNode) -> Result<(), BenchError> {
    if let Some(lake) = node.node().lake() {
        lake.refresh().await.map_err(|error| BenchError::outside("lake", error))?;
    }
    Ok(())
}

fn tell(report: &mut Report, what: Steady, (both, cpu): (&[Contestant<'_>; 2], [u64; 2])) {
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
