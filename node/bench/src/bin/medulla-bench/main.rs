//! `medulla-bench`: benchmarks a node. It is a separate program from the one that hospitals run.
//! Parses the command line, runs the benchmark and exits with the same codes as `medulla`: 0 for
//! success, 1 for an error, 2 for bad usage. The benchmarks are implemented in this crate's
//! library.

mod access;
mod arguments;
mod show;

use std::process::ExitCode;

use arguments::{Arguments, Workload};
use clap::Parser;
use node_bench::comparison::fhir;
use node_bench::comparison::reference::foundationdb;
use node_bench::comparison::steady::{self, Steady};
use node_bench::goals::{self, Sizes};
use node_bench::{
    BenchError, Durability, Plan, World, cluster, cold, console, failover, instructions, lake,
    overload, prepare, queries, security,
};
use show::Screen;
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer};

/// The same allocator as `medulla`, so that an in-process node performs the same.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let screen = Screen { is_json: arguments.json };
    let result = start(&arguments, screen);
    node_app::stop_store_client();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            show::note(show::failure(&error));
            ExitCode::from(if matches!(error, BenchError::Usage(_)) { 2 } else { 1 })
        }
    }
}

fn start(arguments: &Arguments, screen: Screen) -> Result<(), BenchError> {
    let failed = |error: std::io::Error| BenchError::Unfinished(error.to_string());
    start_log(&arguments.log)?;
    let plan = arguments.plan()?;
    let world = World::real(arguments.medulla(), std::env::current_exe().map_err(failed)?);
    if plan.durability == Durability::None {
        show::note(
            "--durability none: nothing is durable; a power failure loses acknowledged writes",
        );
    }
    let mut runtime = match arguments.workload == Workload::Counted {
        true => tokio::runtime::Builder::new_current_thread(),
        false => tokio::runtime::Builder::new_multi_thread(),
    };
    runtime.enable_all().build().map_err(failed)?.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
        let measured = async {
            measure(arguments, &world, &plan, screen).await?;
            foundationdb::remove_rows(&world, &plan.store).await
        };
        tokio::select! {
            result = Box::pin(measured) => result,
            _ = terminate.recv() => Err(BenchError::Unfinished("interrupted".to_owned())),
            _ = interrupt.recv() => Err(BenchError::Unfinished("interrupted".to_owned())),
        }
    })
}

fn start_log(filter: &str) -> Result<(), BenchError> {
    let filter =
        EnvFilter::try_new(filter).map_err(|error| BenchError::Usage(format!("--log: {error}")))?;
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(false);
    let lines = lines.with_filter(filter_fn(node_app::may_be_logged)).with_filter(filter);
    tracing_subscriber::registry().with(lines).init();
    Ok(())
}

async fn measure(
    arguments: &Arguments,
    world: &World,
    plan: &Plan,
    screen: Screen,
) -> Result<(), BenchError> {
    let steady = |what| steady::run(world, plan, what);
    let report = match arguments.workload {
        Workload::Observe => Box::pin(steady(Steady::Observe)).await?,
        Workload::Mllp => Box::pin(steady(Steady::Mllp)).await?,
        Workload::Fhir => Box::pin(fhir::run(world, plan, &|line| show::note(line))).await?,
        Workload::FhirPost => Box::pin(steady(Steady::Fhir)).await?,
        Workload::Read => Box::pin(steady(Steady::Read)).await?,
        Workload::Query => Box::pin(queries::run(world, plan)).await?,
        Workload::Recovery => Box::pin(cold::recovery(world, plan)).await?,
        Workload::Memory => Box::pin(cold::memory(world, plan)).await?,
        Workload::Failover => Box::pin(failover::run(world, plan)).await?,
        Workload::Remote => Box::pin(cluster::remote(world, plan)).await?,
        Workload::Rebalance => Box::pin(cluster::rebalance(world, plan)).await?,
        Workload::Overload => Box::pin(overload::run(world, plan)).await?,
        Workload::Security => Box::pin(security::run(world, plan)).await?,
        Workload::Lake => Box::pin(lake::run(world, plan, &|line| show::note(line))).await?,
        Workload::Console => Box::pin(console::run(world, plan)).await?,
        Workload::Instructions => {
            let mut report = instructions::run(&world.bench)?;
            let compared = arguments.expect.map(|count| instructions::compare(&mut report, count));
            return show::report(report, screen).and(compared.unwrap_or(Ok(())));
        }
        Workload::Counted => {
            return Box::pin(instructions::run_counted_workload(
                world,
                arguments.events.unwrap_or(0),
            ))
            .await;
        }
        Workload::All => {
            let sizes = if arguments.quick { Sizes::QUICK } else { Sizes::FULL };
            let progress = |run: &str| show::note(format!("measuring {run}"));
            return show::all(goals::all(world, plan, sizes, progress).await, screen);
        }
        Workload::Prepare => return prepare_data(arguments, world, plan, screen).await,
    };
    show::report(report, screen)
}

async fn prepare_data(
    arguments: &Arguments,
    world: &World,
    plan: &Plan,
    screen: Screen,
) -> Result<(), BenchError> {
    if plan.data.is_none() {
        return Err(BenchError::Usage("prepare: --data is required".to_owned()));
    }
    let plan = Plan { events: arguments.events.unwrap_or(0), ..plan.clone() };
    let (report, node) = Box::pin(prepare::run(world, &plan)).await?;
    show::report(report, screen)?;
    if arguments.hold {
        std::future::pending::<()>().await;
    }
    node.stop().await;
    Ok(())
}
