//! `medulla-warehouse`: SQL over the data lake, for command-line users and for nodes.

use std::io::{self, BufRead, Write};
use std::net::SocketAddr;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Parser, Subcommand};
use node_lake::files::Files;
use node_lake::privacy::index::research_filter;
use node_lake::sql::protocol::{Question, Reply};
use node_warehouse::engine::Engine;
use node_warehouse::limits::{
    ADDRESS_SPACE_EXTRA_MB, MEMORY_MB, PEOPLE_PER_GROUP_MIN, QUERIES_QUEUED_MAX, ROWS_MAX,
    SECONDS_MAX,
};
use node_warehouse::output_format::OutputFormat;
use node_warehouse::serve::serve;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use schema_env::real::{RealClock, RealDisk, ThreadSpawner};
use schema_env::{Clock, Spawner};
use schema_types::time::Timestamp;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::{TlsAcceptor, rustls};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Run SQL queries over a node's data lake.
#[derive(Parser)]
#[command(name = "medulla-warehouse", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run one SELECT statement.
    Sql(Sql),
    /// Serve queries from a node, as JSON lines on standard input and output.
    Serve(EngineArgs),
    /// Serve PostgreSQL clients, which pass an API token as the password and the purpose of use as
    /// the database name.
    Postgres(Postgres),
}

#[derive(Args)]
struct Postgres {
    /// The address to listen on.
    #[arg(long, default_value = "127.0.0.1:5433")]
    listen: SocketAddr,
    /// The URL of the node that runs the queries, such as http://127.0.0.1:8080.
    #[arg(long)]
    node: String,
    /// The TLS certificate of this server, required for clients on other machines.
    #[arg(long, requires = "key")]
    certificate: Option<PathBuf>,
    /// The private key of the certificate.
    #[arg(long, requires = "certificate")]
    key: Option<PathBuf>,
}

/// The lake and the resource limits.
#[derive(Args)]
struct EngineArgs {
    /// The folder of the lake.
    #[arg(long)]
    lake: PathBuf,
    /// The memory limit for queries, in megabytes. A query that needs more fails.
    #[arg(long, default_value_t = MEMORY_MB)]
    memory_mb: usize,
    /// The number of query threads. Defaults to the number of processors.
    #[arg(long)]
    threads: Option<usize>,
}

#[derive(Args)]
struct Sql {
    #[command(flatten)]
    work: EngineArgs,
    /// Query as of this store version. Defaults to the latest.
    #[arg(long)]
    at: Option<i64>,
    /// Print the result as a JSON array of objects.
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Print the result as CSV.
    #[arg(long)]
    csv: bool,
    /// Apply the research rules: return only groups of at least five people, and exclude data with
    /// security labels and patients who opted out of research.
    #[arg(long)]
    grouped: bool,
    /// The query, such as: SELECT unit, count(*) FROM stay GROUP BY unit
    query: String,
}

/// Limits the address space of this process, so that a query that exceeds its memory limit can only
/// terminate this process.
fn limit_address_space(memory_mb: usize) {
    let bytes = u64::try_from(memory_mb.saturating_add(ADDRESS_SPACE_EXTRA_MB)).ok();
    let wanted = bytes.and_then(|mb| mb.checked_mul(1024 * 1024));
    let known = getrlimit(Resource::As);
    let current = match (wanted, known.maximum) {
        (Some(wanted), Some(most)) => Some(wanted.min(most)),
        (wanted, most) => wanted.or(most),
    };
    if let Err(error) = setrlimit(Resource::As, Rlimit { current, maximum: known.maximum }) {
        tracing::warn!(%error, "failed to limit the address space");
    }
}

fn main() -> ExitCode {
    let command = Arguments::parse().command;
    let work = match &command {
        Command::Sql(sql) => &sql.work,
        Command::Serve(work) => work,
        Command::Postgres(postgres) => return listen(postgres),
    };
    limit_address_space(work.memory_mb);
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    let threads = work.threads.unwrap_or(processors).max(1);
    let engine = Engine::open(&work.lake, work.memory_mb, threads);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_all().build();
    let (engine, runtime) = match (engine, runtime) {
        (Ok(engine), Ok(runtime)) => (engine, runtime),
        (Err(error), _) => return report_failure(&error),
        (_, Err(error)) => return report_failure(&error),
    };
    match command {
        Command::Sql(sql) => runtime.block_on(Box::pin(run_sql_command(&engine, sql))),
        Command::Serve(_) => {
            let (sender, lines) = mpsc::channel(QUERIES_QUEUED_MAX);
            let reading = ThreadSpawner.spawn_thread("questions", Box::new(move || read(&sender)));
            if let Err(error) = reading {
                return report_failure(&error);
            }
            runtime.block_on(serve(Arc::new(engine), lines, Arc::new(write_reply)));
            ExitCode::SUCCESS
        }
        Command::Postgres(postgres) => listen(&postgres),
    }
}

fn listen(postgres: &Postgres) -> ExitCode {
    let tls = match postgres.certificate.as_deref().zip(postgres.key.as_deref()) {
        Some((certificate, key)) => match tls(certificate, key) {
            Ok(tls) => Some(tls),
            Err(error) => return report_failure(&error),
        },
        None if postgres.listen.ip().is_loopback() => None,
        None => {
            let reason = "a non-loopback address requires --certificate and --key, because \
                passwords are API tokens";
            return report_failure(&io::Error::other(reason));
        }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let served = runtime.and_then(|runtime| {
        runtime.block_on(Box::pin(async {
            let listener = TcpListener::bind(postgres.listen).await?;
            writeln!(io::stderr(), "listening on {}", listener.local_addr()?)?;
            node_warehouse::postgres::serve(listener, tls, &postgres.node).await
        }))
    });
    served.map_or_else(|error| report_failure(&error), |()| ExitCode::SUCCESS)
}

fn tls(certificate: &Path, key: &Path) -> io::Result<TlsAcceptor> {
    let certificates = CertificateDer::pem_file_iter(certificate).map_err(io::Error::other)?;
    let certificates = certificates.collect::<Result<Vec<_>, _>>().map_err(io::Error::other)?;
    let key = PrivateKeyDer::from_pem_file(key).map_err(io::Error::other)?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_single_cert(certificates, key)
        .map_err(io::Error::other)?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// Prints an error to standard error and returns a failure exit code.
fn report_failure(error: &dyn std::error::Error) -> ExitCode {
    match writeln!(io::stderr(), "medulla-warehouse: {error}") {
        Ok(()) => ExitCode::FAILURE,
        Err(_) => ExitCode::from(2),
    }
}

async fn run_sql_command(engine: &Engine, sql: Sql) -> ExitCode {
    let form = if sql.json {
        OutputFormat::Json
    } else if sql.csv {
        OutputFormat::Csv
    } else {
        OutputFormat::Table
    };
    let lake = Files::new(Arc::new(RealDisk), &sql.work.lake);
    let now = Timestamp::from_unix_micros(RealClock::new().wall_unix_micros());
    let filter = match sql.grouped.then(|| research_filter(&lake, now)).transpose() {
        Ok(filter) => filter.map(Box::new),
        Err(error) => return report_failure(&error),
    };
    let question = Question {
        query: sql.query,
        version: sql.at,
        rows_max: ROWS_MAX,
        seconds_max: SECONDS_MAX,
        people_a_group_min: sql.grouped.then_some(PEOPLE_PER_GROUP_MIN),
        filter,
        ..Question::default()
    };
    let answer = match engine.run_query(&question).await {
        Ok(answer) => answer,
        Err(error) => return report_failure(&error),
    };
    let mut notes = format!("version {}", answer.version);
    if answer.is_cut {
        notes.push_str(&format!("; only the first {ROWS_MAX} rows are shown"));
    }
    if answer.groups_left_out > 0 {
        notes.push_str(&format!("; {} small groups suppressed", answer.groups_left_out));
    }
    if !answer.incomplete_tables.is_empty() {
        let tables = answer.incomplete_tables.join(", ");
        notes.push_str(&format!("; rows are missing from {tables}: see the table lake_error"));
    }
    let written = io::stdout().write_all(form.render(&answer).as_bytes());
    match written.and_then(|()| writeln!(io::stderr(), "{notes}")) {
        Ok(()) if answer.is_cut => ExitCode::FAILURE,
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => report_failure(&error),
    }
}

fn read(sender: &mpsc::Sender<String>) {
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        if !line.trim().is_empty() && sender.blocking_send(line).is_err() {
            return;
        }
    }
}

/// Writes a reply as one line. If the write fails, the node is gone and no further queries will
/// arrive.
fn write_reply(reply: &Reply) {
    let Ok(mut line) = serde_json::to_vec(reply) else { return };
    line.push(b'\n');
    let mut out = io::stdout().lock();
    if let Err(error) = out.write_all(&line).and_then(|()| out.flush()) {
        tracing::debug!(%error, "failed to write a reply");
    }
}
