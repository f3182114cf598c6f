//! The command line of `medulla-bench`, and its conversion to a benchmark plan.

use std::path::PathBuf;

use clap::Parser;
use node_app::{StoreConfig, UnknownStore};
use node_bench::comparison::fhir::population::RESOURCES_OF_PATIENT;
use node_bench::limits::{
    CONCURRENCY_MAX, CONNECTIONS_MAX, LAKE_ROWS_MAX, PATIENTS_MAX, RESOURCES_MAX, RESOURCES_MIN,
    SECONDS_MAX,
};
use node_bench::load::Pace;
use node_bench::{BenchError, Durability, Plan};
use schema_env::Rng;
use schema_env::real::RealRng;

use crate::access::Access;

/// Benchmark a node: throughput, latency and resource use
#[derive(Debug, Clone, Parser)]
#[command(name = "medulla-bench", version, bin_name = "medulla bench")]
#[command(after_help = "Examples:\n  medulla bench observe --in-process --concurrency 1024\n  \
    medulla bench observe --in-process --compare --json\n  \
    medulla bench mllp --concurrency 64 --seconds 5\n  \
    medulla bench fhir --resources 1000,10000 --seconds 5 --callers 16\n  \
    medulla bench fhir --to http://127.0.0.1:8080\n  \
    medulla bench lake --rows 100000 --seconds 2 --patients 100\n  \
    medulla bench all --compare --quick")]
pub(crate) struct Arguments {
    /// The workload to run
    #[arg(value_enum)]
    pub(crate) workload: Workload,
    /// Call the node in this process instead of over a socket
    #[arg(long)]
    in_process: bool,
    /// Benchmark a running node (rpc://host:port, mllp://host:port, http://host:port) instead of
    /// starting one; generated patients are written to it. rpcs://host:port uses TLS and sends the
    /// --token
    #[arg(long, value_name = "URL")]
    to: Option<String>,
    /// Store of the node that the benchmark starts: `embedded`, `tcp://host:port`, `fdb` or
    /// `fdb:/path/of/cluster.file`; in FoundationDB each run uses a unique name
    #[arg(long, value_name = "STORE", default_value = "embedded")]
    store: String,
    /// Encrypt the store of the node that the benchmark starts, as `serve` does
    #[arg(long)]
    encrypted: bool,
    /// Number of existing patients [default: 10000; memory 100000; query 1000000; console 500; fhir
    /// has one per ten --resources]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=PATIENTS_MAX))]
    patients: Option<u64>,
    /// Store sizes for the fhir workload, smallest first; searches are measured at each size,
    /// everything else at the last [default: 10000,100000]
    #[arg(long, value_name = "N,N", value_delimiter = ',', conflicts_with = "patients")]
    #[arg(value_parser = clap::value_parser!(u64).range(RESOURCES_MIN..=RESOURCES_MAX))]
    resources: Vec<u64>,
    /// Seed for the resources of the fhir workload; the same seed generates the same resources
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Number of concurrent callers [default: 64]
    #[arg(long, value_name = "C", visible_alias = "callers")]
    concurrency: Option<usize>,
    /// Number of connections shared by RPC callers [default: 8]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=CONNECTIONS_MAX))]
    connections: Option<u16>,
    /// Duration of the measurement, in seconds
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=SECONDS_MAX))]
    seconds: u64,
    /// Operations per call (observeMany, readMany)
    #[arg(long, value_name = "B", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1_024))]
    batch: u16,
    /// OBX segments per message in the mllp workload
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
    results: u32,
    /// Number of journal events that recovery reads or prepare generates
    #[arg(long, value_name = "J")]
    pub(crate) events: Option<u64>,
    /// Number of observations in the queried lake
    #[arg(long, value_name = "N", default_value_t = 20_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=LAKE_ROWS_MAX))]
    rows: u64,
    /// Fixed request rate per second (open loop); latency is measured from each request's scheduled
    /// time
    #[arg(long, value_name = "R")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    rate: Option<u64>,
    /// Whether commits are synced to disk; none is NOT durable and only shows the cost of syncing
    #[arg(long, value_enum, default_value_t = DurabilityArgument::Fsync)]
    durability: DurabilityArgument,
    /// Commit each command separately instead of using group commit
    #[arg(long)]
    fsync_per_event: bool,
    /// Also run the reference implementations; with FoundationDB as the store, the only reference
    /// is FoundationDB itself
    #[arg(long)]
    compare: bool,
    /// Fail if the `instructions` count differs from this by more than 3 %
    #[arg(long, value_name = "N")]
    pub(crate) expect: Option<u64>,
    /// Use smaller sizes and shorter runs for `all`
    #[arg(long)]
    pub(crate) quick: bool,
    /// Data directory, retained after the run; a temporary directory is used by default
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// After prepare: keep the node running until this process is killed
    #[arg(long, hide = true)]
    pub(crate) hold: bool,
    /// The `medulla` program for workloads that run nodes as separate processes [default: the one
    /// next to this program, or on the PATH]
    #[arg(long, value_name = "FILE", overrides_with = "medulla")]
    medulla: Option<PathBuf>,
    /// Print the result as one JSON object on the last line of standard output
    #[arg(long)]
    pub(crate) json: bool,
    /// Filter for the log on standard error, for example debug or node_hl7=debug
    #[arg(long, value_name = "FILTER", default_value = "warn")]
    pub(crate) log: String,
    #[command(flatten)]
    access: Access,
    #[command(flatten)]
    _unused: Unused,
}

/// Global options of `medulla` that are accepted here but have no effect.
#[derive(Debug, Clone, clap::Args)]
struct Unused {
    #[arg(long, hide = true, alias = "colour", value_name = "WHEN")]
    color: Option<String>,
    #[arg(long, hide = true, value_name = "NAME")]
    profile: Option<String>,
    #[arg(long, hide = true)]
    utc: bool,
    #[arg(long, hide = true)]
    yes: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Workload {
    /// Store an observation durably, score it and reply
    Observe,
    /// ORU messages over MLLP, acknowledged after the commit
    Mllp,
    /// Typical FHIR server use: create, read, update, search and delete; searches as the store
    /// grows; $export
    Fhir,
    /// POST Observation
    FhirPost,
    /// Audited read of the live state
    Read,
    /// Filter, group and top 100 over all patients
    Query,
    /// Time from a kill to the first response
    Recovery,
    /// Memory per passivated and per active patient
    Memory,
    /// Failover after a node is killed under load
    Failover,
    /// A call forwarded through another node, compared with the same call at the owner
    Remote,
    /// Time to rebalance shards when nodes join and leave
    Rebalance,
    /// Load at three times the peak rate
    Overload,
    /// Combined overhead of TLS, tokens, policies and encryption
    Security,
    /// Console pages while vital signs are being ingested
    Console,
    /// SQL over a lake of observations, compared with DuckDB; overhead of writing a lake
    Lake,
    /// Instructions per observation, counted by valgrind
    Instructions,
    /// The workload that `instructions` measures
    #[value(hide = true)]
    Counted,
    /// Run all workloads and compare each result with its goal
    All,
    /// Generate the data that other workloads use (needs --data)
    Prepare,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum DurabilityArgument {
    Fsync,
    None,
}

/// The warm-up time before measurement starts, in milliseconds.
const WARM_UP_MS: u64 = 1_000;

impl Workload {
    /// Returns the default number of patients for this workload.
    const fn default_patients(self) -> u64 {
        match self {
            Self::Query => 1_000_000,
            Self::Memory => 100_000,
            Self::Failover | Self::Remote => 1_000,
            Self::Console => 500,
            Self::Observe
            | Self::Mllp
            | Self::Fhir
            | Self::FhirPost
            | Self::Read
            | Self::Recovery
            | Self::Rebalance
            | Self::Overload
            | Self::Security
            | Self::Lake
            | Self::Instructions
            | Self::Counted
            | Self::All
            | Self::Prepare => 10_000,
        }
    }
}

impl Arguments {
    /// Returns the path of the program that runs nodes as separate processes.
    pub(crate) fn medulla(&self) -> PathBuf {
        let name = PathBuf::from("medulla");
        let beside = || Some(std::env::current_exe().ok()?.with_file_name(&name));
        let found = self.medulla.clone().or_else(|| beside().filter(|path| path.exists()));
        found.unwrap_or(name)
    }

    /// Returns the store sizes for `fhir`. If `--patients` is given, a single size is derived from
    /// it.
    fn resources(&self, usual: Vec<u64>) -> Vec<u64> {
        match self.patients {
            Some(patients) => vec![(patients * RESOURCES_OF_PATIENT).max(RESOURCES_MIN)],
            None if self.resources.is_empty() => usual,
            None => self.resources.clone(),
        }
    }

    /// Builds the benchmark plan from the arguments.
    pub(crate) fn plan(&self) -> Result<Plan, BenchError> {
        let usual = Plan::default();
        let concurrency = self.concurrency.unwrap_or(usual.concurrency);
        if !(1..=CONCURRENCY_MAX).contains(&concurrency) {
            return Err(BenchError::Usage(format!(
                "--concurrency: must be 1 to {CONCURRENCY_MAX}"
            )));
        }
        if self.to.is_some() && (self.in_process || self.data.is_some() || self.fsync_per_event) {
            let message = "--to: cannot be combined with --in-process, --data or \
                --fsync-per-event, because the node is already running";
            return Err(BenchError::Usage(message.to_owned()));
        }
        Ok(Plan {
            patients: self.patients.unwrap_or(self.workload.default_patients()),
            concurrency,
            encrypted: self.encrypted,
            guarded: false,
            lake: None,
            rows: self.rows,
            connections: self.connections.map_or(usual.connections, usize::from),
            measure_ms: self.seconds * 1_000,
            warm_up_ms: WARM_UP_MS,
            pace: self.rate.map_or(Pace::Closed, |rate| Pace::Open { rate }),
            durability: match self.durability {
                DurabilityArgument::Fsync => Durability::Fsync,
                DurabilityArgument::None => Durability::None,
            },
            data: self.data.clone(),
            store: own_store(&self.store)?,
            in_process: self.in_process,
            to: self.to.as_deref().map(|url| self.access.door(url)).transpose()?,
            batch: usize::from(self.batch),
            results: self.results,
            events: self.events.unwrap_or(usual.events),
            resources: self.resources(usual.resources),
            seed: self.seed,
            fsync_per_event: self.fsync_per_event,
            compare: self.compare,
        })
    }
}

/// Parses `--store`. In FoundationDB each run gets a unique prefix, so that it never writes to
/// other data.
fn own_store(text: &str) -> Result<StoreConfig, BenchError> {
    let store = text.parse();
    Ok(match store.map_err(|error: UnknownStore| BenchError::Usage(error.to_string()))? {
        StoreConfig::Fdb { cluster_file, .. } => {
            let run = RealRng.next_u64();
            StoreConfig::Fdb { cluster_file, prefix: format!("bench-{run:016x}") }
        }
        other @ (StoreConfig::Embedded | StoreConfig::Remote { .. } | StoreConfig::Given(_)) => {
            other
        }
    })
}
