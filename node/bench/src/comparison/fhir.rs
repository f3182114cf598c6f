//! The `fhir` benchmark: uses a node over HTTP as a generic FHIR client would. It runs searches as
//! the store grows, then a mix of create, read, update, search and delete, then `$export`.
//! Optionally alternates with PostgreSQL for comparison.

pub mod client;
mod export;
mod figures;
pub mod loading;
pub mod mix;
pub mod population;
pub mod search_kind;

use std::sync::Arc;

use client::{CallerContext, FhirClient, Task};
use figures::{search_report, set_searches};
use mix::MIX;
use population::{Population, RESOURCES_OF_PATIENT};
use search_kind::SearchKind;

use crate::comparison::reference::postgres::{self, Server};
use crate::comparison::steady::{self, TURN_MICROS, boxed, counters};
use crate::comparison::{self, AnyCaller, Contestant, Worker};
use crate::counters::Counters;
use crate::error::BenchError;
use crate::histogram::Observed;
use crate::limits::SIZES_MAX;
use crate::load::Caller;
use crate::node::OwnNode;
use crate::patient_commands;
use crate::plan::{Durability, Plan, World};
use crate::process::Process;
use crate::report::{Report, ratio, rounded};

/// Each kind of search is measured for the total time divided by this number.
const SEARCH_TIME_DIVISOR: u64 = 10;
/// The minimum number of searches of each kind, even if they exceed the allotted time.
const SEARCHES_MIN: u64 = 20;
/// The multiple of the allotted time after which measurement stops, even below the minimum number
/// of searches.
const SEARCH_TIME_FACTOR_MAX: u64 = 5;

/// The node under test, its generated data, and an optional PostgreSQL server with the same data.
struct Site<'a> {
    world: &'a World,
    plan: &'a Plan,
    own: Option<OwnNode>,
    address: String,
    postgres: Option<Server>,
    population: Population,
    run: u64,
}

/// Runs the benchmark. `progress` is called at the start of each phase.
///
/// # Errors
/// Returns a [`BenchError`] if the plan is invalid, or if setup, loading or the export fails.
pub async fn run(
    world: &World,
    plan: &Plan,
    progress: &dyn Fn(&str),
) -> Result<Report, BenchError> {
    let sizes = &plan.resources;
    if plan.in_process {
        return Err(BenchError::Usage("fhir: cannot be used with --in-process".to_owned()));
    }
    if sizes.is_empty() || sizes.len() > SIZES_MAX || !sizes.is_sorted_by(|one, next| one < next) {
        let reason = format!("--resources: expected up to {SIZES_MAX} sizes, smallest first");
        return Err(BenchError::Usage(reason));
    }
    let site = Box::pin(Site::open(world, plan)).await?;
    let mut searches = vec![Report::default(); SearchKind::ALL.len()];
    let (mut loading, mut patients) = (Report::default(), 0);
    for size in sizes {
        progress(&format!("fhir: storing {size} resources"));
        let more = patients..size / RESOURCES_OF_PATIENT;
        patients = more.end;
        loading.set(&size.to_string(), Box::pin(site.load(more)).await?.into_value());
        progress(&format!("fhir: searching among {size} resources"));
        for (question, figures) in SearchKind::ALL.iter().zip(&mut searches) {
            let found = Box::pin(site.search(*question, patients)).await?;
            figures.set(&size.to_string(), found.into_value());
        }
    }
    progress("fhir: creating, reading, updating, searching and deleting");
    let mut report = Box::pin(site.work(patients)).await?;
    report.set("loading", loading.into_value());
    set_searches(&mut report, sizes, searches);
    progress("fhir: exporting");
    let exported = export::run(&site.address, &world.environment.clock).await?;
    report.set("export", exported.into_value());
    site.close().await;
    Ok(report)
}

impl<'a> Site<'a> {
    async fn open(world: &'a World, plan: &'a Plan) -> Result<Self, BenchError> {
        let own = match plan.to {
            Some(_) => None,
            None => Some(OwnNode::start_with_defaults(world, plan).await?),
        };
        let address = match &plan.to {
            Some(door) => Some(door.address.clone()),
            None => own.as_ref().and_then(|own| own.address("http")),
        };
        let address =
            address.ok_or_else(|| BenchError::outside("node", "it has no HTTP listener"))?;
        let connections = plan.concurrency.min(postgres::CONNECTIONS_MAX) + loading::LOADERS;
        let postgres = if plan.compare { Server::start(connections).await? } else { None };
        if let Some(server) = &postgres {
            server.make_resource_tables().await?;
        }
        let population = Population { seed: plan.seed };
        let run = world.environment.rng.next_u64() >> 40;
        Ok(Self { world, plan, own, address, postgres, population, run })
    }

    async fn close(self) {
        if let Some(own) = self.own {
            own.stop().await;
        }
    }

    /// Stores more patients and returns the load rate.
    async fn load(&self, patients: std::ops::Range<u64>) -> Result<Report, BenchError> {
        let clock = &self.world.environment.clock;
        let resources = (patients.end - patients.start) * RESOURCES_OF_PATIENT;
        let rate = |micros: u64| ratio(resources * 1_000_000, micros);
        let mut report = Report::default();
        let began = clock.monotonic_micros();
        loading::load(&self.address, self.population, patients.clone()).await?;
        report.set("resources_per_second", rate(clock.monotonic_micros() - began));
        if let Some(own) = &self.own {
            patient_commands::wait_until_idle(own.gateway()).await;
        }
        if let Some(server) = &self.postgres {
            let began = clock.monotonic_micros();
            server.load_resources(self.population, patients).await?;
            let micros = clock.monotonic_micros() - began;
            report.set("postgresql_resources_per_second", rate(micros));
        }
        Ok(report)
    }

    /// Returns the callers for the node and, if enabled, for PostgreSQL, with their report names.
    async fn callers(
        &self,
        task: Task,
        patients: u64,
        count: usize,
    ) -> Result<Vec<(&'static str, Vec<AnyCaller>)>, BenchError> {
        let known = CallerContext {
            population: self.population,
            patients,
            run: self.run,
            clock: Arc::clone(&self.world.environment.clock),
        };
        let clients = FhirClient::crowd(&self.address, &known, task, count);
        let mut all = vec![("fhir", boxed(clients, AnyCaller::FhirClient))];
        let Some(server) = &self.postgres else { return Ok(all) };
        let ways = [("postgresql", true), ("postgresql_without_audit", false)];
        for (name, is_audited) in ways.into_iter().filter(|way| way.1 || task != Task::Mix) {
            let count = count.min(postgres::CONNECTIONS_MAX);
            let clients = server.clients(&known, task, is_audited, count).await?;
            all.push((name, boxed(clients, AnyCaller::PostgresClient)));
        }
        Ok(all)
    }

    /// Measures one kind of search with a single sequential caller, so that latency excludes
    /// queueing.
    async fn search(&self, question: SearchKind, patients: u64) -> Result<Report, BenchError> {
        let clock = &self.world.environment.clock;
        let callers = self.callers(Task::Ask(question), patients, 1).await?;
        let one = |(name, mut callers): (_, Vec<_>)| Some((name, callers.pop()?));
        let mut all: Vec<(&str, AnyCaller, Observed)> = callers
            .into_iter()
            .filter_map(one)
            .map(|(name, one)| (name, one, Observed::default()))
            .collect();
        let enough =
            self.plan.span().micros / SEARCH_TIME_DIVISOR * u64::try_from(all.len()).unwrap_or(1);
        let began = clock.monotonic_micros();
        for round in 0.. {
            let spent = clock.monotonic_micros().saturating_sub(began);
            let is_long = spent >= enough * SEARCH_TIME_FACTOR_MAX && round >= 2;
            if is_long || spent >= enough && round >= SEARCHES_MIN {
                break;
            }
            for (_, caller, observed) in &mut all {
                let requested_at = clock.monotonic_micros();
                let answer = caller.call().await;
                let micros = clock.monotonic_micros().saturating_sub(requested_at);
                match answer {
                    // Discard the first search, which opens the connection.
                    Ok(_) if round == 0 => {}
                    Ok(operations) => observed.success(operations, micros),
                    Err(code) => observed.failure(&code),
                }
            }
        }
        Ok(search_report(&all))
    }

    /// Runs the mixed workload with all callers.
    async fn work(&self, patients: u64) -> Result<Report, BenchError> {
        let plan = self.plan;
        let callers = self.callers(Task::Mix, patients, plan.concurrency).await?;
        let contestant = |(name, callers): (&'static str, Vec<AnyCaller>)| {
            let (own, server) = (self.own.as_ref(), self.postgres.as_ref());
            let server = server.filter(|_| name != "fhir");
            let sample = move || match server {
                None => counters(own),
                Some(server) => {
                    let cpu_micros = Process::Own.cpu_micros() + server.cpu_micros();
                    Counters { cpu_micros, ..Counters::default() }
                }
            };
            Contestant::new(name, Worker::Callers(callers, plan.pace), Box::new(sample))
        };
        let mut all: Vec<Contestant<'_>> = callers.into_iter().map(contestant).collect();
        comparison::run(&mut all, &self.world.environment.clock, plan.span(), TURN_MICROS).await?;
        let mut report = Report::new("fhir");
        let Some((node, others)) = all.split_first() else { return Ok(report) };
        report.set("transport", "http");
        report.set("nodes", 1);
        report.set("resources", patients * RESOURCES_OF_PATIENT);
        report.set("patients", patients);
        report.set("concurrency", plan.concurrency);
        report.set("seed", plan.seed);
        report.set("durable", plan.durability == Durability::Fsync);
        let mix = MIX.map(|(step, share)| format!("{share} % {}", step.name()));
        report.set("mix", mix.join(", "));
        report.set_observed(&node.observed, node.micros);
        let operations = node.observed.operations;
        match plan.to {
            None => report.set_counters(&node.counters, operations),
            Some(_) => {
                let cpu = ratio(node.counters.cpu_micros, operations);
                report.set("generator_cpu_us_per_op", cpu);
            }
        }
        for other in others {
            report.set(other.name, steady::figures(other));
            report.set(&format!("rate_over_{}", other.name), rounded(node.rate() / other.rate()));
        }
        if plan.compare && others.is_empty() {
            report.set("notes", vec![postgres::INSTALL]);
        }
        Ok(report)
    }
}
