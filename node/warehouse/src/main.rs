//! `medulla-warehouse`: SQL over the lake, for people and for nodes.

use std::io::{self, BufRead, Write};
use std::net::SocketAddr;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Parser, Subcommand};
use node_env::real::{RealClock, RealDisk, ThreadSpawner};
use node_env::{Clock, Spawner};
use node_lake::files::Files;
use node_lake::privacy::index::research_filter;
use node_lake::sql::protocol::{Question, Reply};
use node_warehouse::engine::Engine;
use node_warehouse::limits::{
    ADDRESS_SPACE_BESIDE_MB, MEMORY_MB, PEOPLE_A_GROUP_MIN, QUESTIONS_WAITING_MAX, ROWS_MAX,
    SECONDS_MAX,
};
use node_warehouse::serve::serve;
use node_warehouse::shown::Form;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use schema_types::time::Timestamp;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// SQL over the lake of a node.
#[derive(Parser)]
#[command(name = "medulla-warehouse", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Answers one SELECT.
    Sql(Sql),
    /// Answers the questions of a node: lines of JSON on standard input and output.
    Serve(Work),
    /// Answers tools that speak to a PostgreSQL server, with an API token as password and the
    /// purpose of use as database.
    Postgres(Postgres),
}

#[derive(Args)]
struct Postgres {
    /// Where to listen.
    #[arg(long, default_value = "127.0.0.1:5433")]
    listen: SocketAddr,
    /// The node that answers, such as http://127.0.0.1:8080.
    #[arg(long)]
    node: String,
    /// The certificate of this server, for tools on other machines.
    #[arg(long, requires = "key")]
    certificate: Option<PathBuf>,
    /// Its key.
    #[arg(long, requires = "certificate")]
    key: Option<PathBuf>,
}

/// Over what, and with how much.
#[derive(Args)]
struct Work {
    /// The folder of the lake.
    #[arg(long)]
    lake: PathBuf,
    /// Memory for questions in megabytes; one that needs more fails.
    #[arg(long, default_value_t = MEMORY_MB)]
    memory_mb: usize,
    /// Threads that work on questions; as many as there are processors unless given.
    #[arg(long)]
    threads: Option<usize>,
}

#[derive(Args)]
struct Sql {
    #[command(flatten)]
    work: Work,
    /// The version of the store as of which to answer; the newest one unless given.
    #[arg(long)]
    at: Option<i64>,
    /// Answer with an array of objects.
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Answer with a file for spreadsheets.
    #[arg(long)]
    csv: bool,
    /// As for research: only groups of at least five people, without labelled data and patients who
    /// refuse research.
    #[arg(long)]
    grouped: bool,
    /// The question, such as: SELECT unit, count(*) FROM stay GROUP BY unit
    query: String,
}

/// Takes from this process what it may not use: a question that gets past its own limit ends this
/// process and no other.
fn hold_to(memory_mb: usize) {
    let bytes = u64::try_from(memory_mb.saturating_add(ADDRESS_SPACE_BESIDE_MB)).ok();
    let wanted = bytes.and_then(|mb| mb.checked_mul(1024 * 1024));
    let known = getrlimit(Resource::As);
    let current = match (wanted, known.maximum) {
        (Some(wanted), Some(most)) => Some(wanted.min(most)),
        (wanted, most) => wanted.or(most),
    };
    if let Err(error) = setrlimit(Resource::As, Rlimit { current, maximum: known.maximum }) {
        tracing::warn!(%error, "the address space is not limited");
    }
}

fn main() -> ExitCode {
    let command = Arguments::parse().command;
    let work = match &command {
        Command::Sql(sql) => &sql.work,
        Command::Serve(work) => work,
        Command::Postgres(postgres) => return listen(postgres),
    };
    hold_to(work.memory_mb);
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    let threads = work.threads.unwrap_or(processors).max(1);
    let engine = Engine::open(&work.lake, work.memory_mb, threads);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_all().build();
    let (engine, runtime) = match (engine, runtime) {
        (Ok(engine), Ok(runtime)) => (engine, runtime),
        (Err(error), _) => return failed(&error),
        (_, Err(error)) => return failed(&error),
    };
    match command {
        Command::Sql(sql) => runtime.block_on(Box::pin(ask(&engine, sql))),
        Command::Serve(_) => {
            let (told, lines) = mpsc::channel(QUESTIONS_WAITING_MAX);
            let reading = ThreadSpawner.spawn_thread("questions", Box::new(move || read(&told)));
            if let Err(error) = reading {
                return failed(&error);
            }
            runtime.block_on(serve(Arc::new(engine), lines, Arc::new(tell)));
            ExitCode::SUCCESS
        }
        Command::Postgres(postgres) => listen(&postgres),
    }
}

fn listen(postgres: &Postgres) -> ExitCode {
    let tls = match postgres.certificate.as_deref().zip(postgres.key.as_deref()) {
        Some((certificate, key)) => match tls(certificate, key) {
            Ok(tls) => Some(tls),
            Err(error) => return failed(&error),
        },
        None if postgres.listen.ip().is_loopback() => None,
        None => {
            let reason = "other machines need --certificate and --key: passwords are tokens";
            return failed(&io::Error::other(reason));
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
    served.map_or_else(|error| failed(&error), |()| ExitCode::SUCCESS)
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

/// Says on standard error why nothing comes.
fn failed(error: &dyn std::error::Error) -> ExitCode {
    match writeln!(io::stderr(), "medulla-warehouse: {error}") {
        Ok(()) => ExitCode::FAILURE,
        Err(_) => ExitCode::from(2),
    }
}

async fn ask(engine: &Engine, sql: Sql) -> ExitCode {
    let form = if sql.json {
        Form::Json
    } else if sql.csv {
        Form::Csv
    } else {
        Form::Table
    };
    let lake = Files::new(Arc::new(RealDisk), &sql.work.lake);
    let now = Timestamp::from_unix_micros(RealClock::new().wall_unix_micros());
    let filter = match sql.grouped.then(|| research_filter(&lake, now)).transpose() {
        Ok(filter) => filter.map(Box::new),
        Err(error) => return failed(&error),
    };
    let question = Question {
        query: sql.query,
        version: sql.at,
        rows_max: ROWS_MAX,
        seconds_max: SECONDS_MAX,
        people_a_group_min: sql.grouped.then_some(PEOPLE_A_GROUP_MIN),
        filter,
        ..Question::default()
    };
    let answer = match engine.ask(&question).await {
        Ok(answer) => answer,
        Err(error) => return failed(&error),
    };
    let mut notes = format!("version {}", answer.version);
    if answer.is_cut {
        notes.push_str(&format!("; only the first {ROWS_MAX} rows are shown"));
    }
    if answer.groups_left_out > 0 {
        notes.push_str(&format!("; {} groups of few people left out", answer.groups_left_out));
    }
    if !answer.incomplete_tables.is_empty() {
        let tables = answer.incomplete_tables.join(", ");
        notes.push_str(&format!("; rows are missing from {tables}: see the table lake_error"));
    }
    let written = io::stdout().write_all(form.of(&answer).as_bytes());
    match written.and_then(|()| writeln!(io::stderr(), "{notes}")) {
        Ok(()) if answer.is_cut => ExitCode::FAILURE,
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&error),
    }
}

fn read(told: &mpsc::Sender<String>) {
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        if !line.trim().is_empty() && told.blocking_send(line).is_err() {
            return;
        }
    }
}

/// One line; nobody listens any more when it cannot be written, and no further question comes.
fn tell(reply: &Reply) {
    let Ok(mut line) = serde_json::to_vec(reply) else { return };
    line.push(b'\n');
    let mut out = io::stdout().lock();
    if let Err(error) = out.write_all(&line).and_then(|()| out.flush()) {
        tracing::debug!(%error, "an answer was not taken");
    }
}
