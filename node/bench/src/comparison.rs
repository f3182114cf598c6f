//! Compares several implementations of the same workload. They run in alternating rounds of about a
//! second, so that a temporary slowdown of the machine affects all of them equally.

pub mod fhir;
pub mod reference;
pub mod steady;

use std::sync::Arc;

use schema_env::Clock;

use crate::comparison::fhir::client::FhirClient;
use crate::comparison::reference::foundationdb::FdbCaller;
use crate::comparison::reference::postgres::resources::PostgresClient;
use crate::comparison::reference::{Work, run_blocking};
use crate::counters::Counters;
use crate::error::BenchError;
use crate::histogram::Observed;
use crate::load::{self, Caller, Pace, Span};
use crate::local::{Observer, Reader};
use crate::rpc::{RpcObserver, RpcReader};
use crate::wire::{FhirCaller, HttpReader, MllpCaller};

/// A load-generating caller of any kind.
pub enum AnyCaller {
    /// Submits observations in-process.
    Observer(Box<Observer>),
    /// Reads in-process.
    Reader(Box<Reader>),
    /// Submits observations over RPC.
    RpcObserver(Box<RpcObserver>),
    /// Reads over RPC.
    RpcReader(Box<RpcReader>),
    /// Sends results over MLLP.
    Mllp(Box<MllpCaller>),
    /// Posts FHIR observations over HTTP.
    Fhir(Box<FhirCaller>),
    /// Reads over HTTP.
    HttpReader(Box<HttpReader>),
    /// Inserts into PostgreSQL.
    Postgres(Box<reference::postgres::PostgresCaller>),
    /// Runs the FHIR workload over HTTP.
    FhirClient(Box<FhirClient>),
    /// Runs the same FHIR workload against PostgreSQL.
    PostgresClient(Box<PostgresClient>),
    /// Runs FoundationDB transactions.
    Fdb(Box<FdbCaller>),
}

impl Caller for AnyCaller {
    async fn call(&mut self) -> Result<u32, String> {
        match self {
            Self::Observer(caller) => caller.call().await,
            Self::Reader(caller) => caller.call().await,
            Self::RpcObserver(caller) => caller.call().await,
            Self::RpcReader(caller) => caller.call().await,
            Self::Mllp(caller) => caller.call().await,
            Self::Fhir(caller) => caller.call().await,
            Self::HttpReader(caller) => caller.call().await,
            Self::Postgres(caller) => caller.call().await,
            Self::FhirClient(caller) => caller.call().await,
            Self::PostgresClient(caller) => caller.call().await,
            Self::Fdb(caller) => caller.call().await,
        }
    }
}

/// The load generator of one implementation under comparison.
pub enum Worker {
    /// Asynchronous callers that wait for responses.
    Callers(Vec<AnyCaller>, Pace),
    /// One blocking thread. `None` while it is running.
    Blocking(Option<Box<dyn Work>>),
}

/// A function that samples the counters.
pub type Sampler<'a> = Box<dyn Fn() -> Counters + Send + Sync + 'a>;

/// One implementation under comparison, with its results so far.
pub struct Contestant<'a> {
    /// The name used in the report.
    pub name: &'static str,
    /// The latencies and errors that the callers observed.
    pub observed: Observed,
    /// The measured time, in microseconds.
    pub micros: u64,
    /// The counter increments during the measured time.
    pub counters: Counters,
    worker: Worker,
    sample: Sampler<'a>,
    turns: u32,
}

impl<'a> Contestant<'a> {
    /// Creates a contestant with no results.
    #[must_use]
    pub fn new(name: &'static str, worker: Worker, sample: Sampler<'a>) -> Self {
        Self {
            name,
            observed: Observed::default(),
            micros: 0,
            counters: Counters::default(),
            worker,
            sample,
            turns: 0,
        }
    }

    /// Runs one round of length `span`.
    ///
    /// # Errors
    /// Returns a [`BenchError`] if the worker panicked.
    pub async fn turn(&mut self, clock: &Arc<dyn Clock>, span: Span) -> Result<(), BenchError> {
        self.turns += 1;
        match &mut self.worker {
            Worker::Callers(callers, pace) => {
                let taken = std::mem::take(callers);
                let loaded = load::run(taken, clock, *pace, span, &self.sample).await;
                *callers = loaded.callers;
                self.observed.merge(&loaded.observed);
                self.micros += loaded.micros;
                self.counters.add(&loaded.samples.1.since(&loaded.samples.0));
            }
            Worker::Blocking(work) => {
                let Some(taken) = work.take() else { return Ok(()) };
                let before = (self.sample)();
                let (given, observed, micros) = run_blocking(taken, clock, span).await?;
                *work = Some(given);
                self.observed.merge(&observed);
                self.micros += micros;
                self.counters.add(&(self.sample)().since(&before));
            }
        }
        Ok(())
    }

    /// Returns the number of operations per second.
    #[must_use]
    pub fn rate(&self) -> f64 {
        crate::report::as_float(self.observed.operations) * 1e6
            / crate::report::as_float(self.micros.max(1))
    }
}

/// Runs each contestant for `micros` in total, in alternating rounds of `turn_micros`. The first
/// round warms up for `warm_up_micros`, and later rounds for a tenth of that.
///
/// # Errors
/// Returns a [`BenchError`] if a worker panicked.
pub async fn run(
    contestants: &mut [Contestant<'_>],
    clock: &Arc<dyn Clock>,
    span: Span,
    turn_micros: u64,
) -> Result<(), BenchError> {
    let turns = (span.micros / turn_micros.max(1)).max(1);
    for turn in 0..turns {
        let warm_up_micros = if turn == 0 { span.warm_up_micros } else { span.warm_up_micros / 10 };
        for contestant in &mut *contestants {
            let span = Span { warm_up_micros, micros: span.micros / turns };
            contestant.turn(clock, span).await?;
        }
    }
    Ok(())
}
