//! The command line of `medulla-bench`, and the plan that it stands for.

use std::path::PathBuf;

use clap::Parser;
use node_app::{StoreConfig, UnknownStore};
use node_bench::fhir::population::RESOURCES_OF_PATIENT;
use node_bench::limits::{
    CONCURRENCY_MAX, CONNECTIONS_MAX, LAKE_ROWS_MAX, PATIENTS_MAX, RESOURCES_MAX, RESOURCES_MIN,
    SECONDS_MAX,
};
use node_bench::load::Pace;
use node_bench::{BenchError, Durability, Plan};
use node_env::Rng;
use node_env::real::RealRng;

use crate::access::Access;

/// Measure a node: what it does in a second, how long callers wait, what that costs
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
    /// What is measured
    #[arg(value_enum)]
    pub(crate) workload: Workload,
    /// Call the node in this process instead of over a socket
    #[arg(long)]
    in_process: bool,
    /// A running node (rpc://host:port, mllp://host:port, http://host:port) instead of one of our
    /// own; it gets generated patients. rpcs://host:port speaks TLS and shows the --token
    #[arg(long, value_name = "URL")]
    to: Option<String>,
    /// Where a node of our own has its data: `embedded`, `tcp://host:port`, `fdb` or
    /// `fdb:/path/of/cluster.file`; in FoundationDB under a name of this run alone
    #[arg(long, value_name = "STORE", default_value = "embedded")]
    store: String,
    /// Encrypt the store of a node of our own, as `serve` does
    #[arg(long)]
    encrypted: bool,
    /// Known patients [default: 10000; memory 100000; query 1000000; console 500; fhir has one for
    /// ten --resources]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=PATIENTS_MAX))]
    patients: Option<u64>,
    /// Sizes of the store of fhir, the smallest first: searches are measured at each, the rest at
    /// the last [default: 10000,100000]
    #[arg(long, value_name = "N,N", value_delimiter = ',', conflicts_with = "patients")]
    #[arg(value_parser = clap::value_parser!(u64).range(RESOURCES_MIN..=RESOURCES_MAX))]
    resources: Vec<u64>,
    /// What the resources of fhir are made from: the same seed makes the same ones
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Callers at once [default: 64]
    #[arg(long, value_name = "C", visible_alias = "callers")]
    concurrency: Option<usize>,
    /// Connections that callers of the RPC API share [default: 8]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=CONNECTIONS_MAX))]
    connections: Option<u16>,
    /// Seconds that count
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=SECONDS_MAX))]
    seconds: u64,
    /// Operations in one call (observeMany, readMany)
    #[arg(long, value_name = "B", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1_024))]
    batch: u16,
    /// OBX segments in one message of mllp
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
    results: u32,
    /// Journal events that recovery reads, or that prepare makes
    #[arg(long, value_name = "J")]
    pub(crate) events: Option<u64>,
    /// Observations of a lake that is asked
    #[arg(long, value_name = "N", default_value_t = 20_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=LAKE_ROWS_MAX))]
    rows: u64,
    /// Requests a second whatever the node does (open loop); latency counts from when a request
    /// was due
    #[arg(long, value_name = "R")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    rate: Option<u64>,
    /// Whether commits reach the disk; none is NOT durable and only shows what the disk costs
    #[arg(long, value_enum, default_value_t = DurabilityArgument::Fsync)]
    durability: DurabilityArgument,
    /// A commit for every command instead of one for all that wait
    #[arg(long)]
    fsync_per_event: bool,
    /// Run the reference implementations too; with FoundationDB as the store, that alone
    #[arg(long)]
    compare: bool,
    /// Fail when `instructions` counts more than 3 % above or below this
    #[arg(long, value_name = "N")]
    pub(crate) expect: Option<u64>,
    /// Smaller and shorter, for `all`
    #[arg(long)]
    pub(crate) quick: bool,
    /// Data directory, kept afterwards; a temporary one otherwise
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// After prepare: keep the node running until this process is killed
    #[arg(long, hide = true)]
    pub(crate) hold: bool,
    /// The `medulla` that is measured where nodes have processes of their own [default: the one
    /// beside this program, or on the PATH]
    #[arg(long, value_name = "FILE", overrides_with = "medulla")]
    medulla: Option<PathBuf>,
    /// One JSON object as the last line of standard output, for programs
    #[arg(long)]
    pub(crate) json: bool,
    /// What is logged to standard error, for example debug or node_ingest=debug
    #[arg(long, value_name = "FILTER", default_value = "warn")]
    pub(crate) log: String,
    #[command(flatten)]
    access: Access,
    #[command(flatten)]
    _unused: Unused,
}

/// Options of every command of `medulla` that change nothing here.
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
    /// Durable observation, score, reply
    Observe,
    /// ORU over MLLP, acknowledged after the commit
    Mllp,
    /// A FHIR server as applications use it: create, read, update, search and delete; searches as
    /// the store grows; $export
    Fhir,
    /// POST Observation
    FhirPost,
    /// Audited read of the live state
    Read,
    /// Filter, group and top 100 over all patients
    Query,
    /// From a kill to the first answer
    Recovery,
    /// What a sleeping and a woken patient cost
    Memory,
    /// A kill under load
    Failover,
    /// A call through another node beside the same at the owner
    Remote,
    /// How long shards take to spread when nodes come and go
    Rebalance,
    /// Three times the peak
    Overload,
    /// What TLS, tokens, policies and encryption cost together
    Security,
    /// Pages of the console while vital signs come in
    Console,
    /// SQL over a lake of observations, beside DuckDB; what writing a lake costs a node
    Lake,
    /// Instructions for one observation, counted by valgrind
    Instructions,
    /// What `instructions` counts
    #[value(hide = true)]
    Counted,
    /// Everything, each figure beside its goal
    All,
    /// Makes the data that others measure on (needs --data)
    Prepare,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum DurabilityArgument {
    Fsync,
    None,
}

/// Time before counting starts, milliseconds.
const WARM_UP_MS: u64 = 1_000;

impl Workload {
    /// Patients when none are asked for.
    const fn usual_patients(self) -> u64 {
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
    /// The program that serves nodes in processes of their own.
    pub(crate) fn medulla(&self) -> PathBuf {
        let name = PathBuf::from("medulla");
        let beside = || Some(std::env::current_exe().ok()?.with_file_name(&name));
        let found = self.medulla.clone().or_else(|| beside().filter(|path| path.exists()));
        found.unwrap_or(name)
    }

    /// Sizes of the store of `fhir`; one for so many patients when only they are named.
    fn resources(&self, usual: Vec<u64>) -> Vec<u64> {
        match self.patients {
            Some(patients) => vec![(patients * RESOURCES_OF_PATIENT).max(RESOURCES_MIN)],
            None if self.resources.is_empty() => usual,
            None => self.resources.clone(),
        }
    }

    /// What is to be measured.
    pub(crate) fn plan(&self) -> Result<Plan, BenchError> {
        let usual = Plan::default();
        let concurrency = self.concurrency.unwrap_or(usual.concurrency);
        if !(1..=CONCURRENCY_MAX).contains(&concurrency) {
            return Err(BenchError::Usage(format!("--concurrency: 1 to {CONCURRENCY_MAX}")));
        }
        if self.to.is_some() && (self.in_process || self.data.is_some() || self.fsync_per_event) {
            let message = "--to: the node is not ours to start, so --in-process, --data and \
                           --fsync-per-event cannot be meant";
            return Err(BenchError::Usage(message.to_owned()));
        }
        Ok(Plan {
            patients: self.patients.unwrap_or(self.workload.usual_patients()),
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

/// A bench never writes among the data of others.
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
