//! The `overload` benchmark: offers three times the peak rate to a node without backing off when it
//! rejects requests. Measures the remaining throughput, the latency of admitted requests and the
//! recovery time. The load generator shares the machine, but a request rejected at admission costs
//! it almost nothing, as if it ran on another machine.

use std::sync::Arc;
use std::time::Duration;

use actors_runtime::Urgency;
use schema_env::Clock;
use schema_types::error_code::ErrorCode;
use tokio::task::JoinSet;

use crate::comparison::AnyCaller;
use crate::error::BenchError;
use crate::histogram::Observed;
use crate::load::{self, Caller, Pace, Span};
use crate::local::{Crowd, Observer};
use crate::node::OwnNode;
use crate::plan::{Plan, World};
use crate::prepare;
use crate::report::{Report, as_float, ratio, rounded};

/// The number of closed-loop callers used to find the peak rate.
const PEAK_CALLERS: usize = 1_024;
/// The number of open-loop callers, which is more than the node admits.
const SURGE_CALLERS: usize = 24_000;
/// The interval at which the open loop sends the requests that are due, in milliseconds.
const TICK_MS: u64 = 1;
/// The length of each probe for recovery, in microseconds.
const PROBE_MICROS: u64 = 250_000;
/// The maximum number of recovery probes.
const PROBES_MAX: u64 = 60;
/// The highest latency considered normal, as a multiple of the latency at the same load before the
/// surge.
const NORMAL_FACTOR: u64 = 2;

/// The results of one phase.
struct Phase {
    observed: Observed,
    micros: u64,
}

impl Phase {
    fn rate(&self) -> u64 {
        self.observed.operations.saturating_mul(1_000_000) / self.micros.max(1)
    }
}

/// Measures the node's behaviour under overload.
///
/// # Errors
/// Returns a [`BenchError`] if the node does not start or the patients cannot be prepared.
pub async fn run(world: &World, plan: &Plan) -> Result<Report, BenchError> {
    let own = OwnNode::start(world, &Plan { in_process: true, ..plan.clone() }).await?;
    prepare::patients(own.gateway(), plan.patients).await?;
    let span = plan.span();
    let peak = peak(world, plan, &own, span).await;
    let half = (peak.rate() / 2).max(1);
    let mut idle = crowd(world, plan, &own, SURGE_CALLERS);
    let calm = offer(world, &own, &mut idle, half, span).await;
    let rate = peak.rate().max(1) * 3;
    let surge = offer(world, &own, &mut idle, rate, span).await;
    let normal = calm.observed.quantile(0.99).max(1) * NORMAL_FACTOR;
    let look = Span { warm_up_micros: 0, micros: PROBE_MICROS };
    let mut recovered = None;
    for number in 1..=PROBES_MAX {
        let now = offer(world, &own, &mut idle, half, look).await;
        let is_normal = now.observed.quantile(0.99) <= normal && now.observed.failures() == 0;
        if now.observed.calls() > 0 && is_normal {
            recovered = Some(rounded(as_float(number * PROBE_MICROS) / 1e6));
            break;
        }
    }
    let mut report = Report::new("overload");
    report.set("nodes", 1);
    report.set("patients", plan.patients);
    report.set("peak_per_second", peak.rate());
    report.set("peak_p99_us", peak.observed.quantile(0.99));
    report.set("normal_p99_us", calm.observed.quantile(0.99));
    report.set("asked_per_second", rate);
    let requests = surge.observed.calls() + surge.observed.failures();
    report.set("offered_per_second", requests.saturating_mul(1_000_000) / surge.micros.max(1));
    report.set_observed(&surge.observed, surge.micros);
    // The generator itself falls behind schedule, so report the latency of admitted requests from
    // their actual start instead of their scheduled time.
    report.set("admitted_p99_us", surge.observed.service_time_quantile(0.99));
    report.set("goodput_over_peak", ratio(surge.rate(), peak.rate()));
    let overloaded = surge.observed.errors.get(ErrorCode::Overloaded.as_str());
    report.set("overloaded_share", ratio(overloaded.copied().unwrap_or(0), requests));
    report.set("recovery_seconds", recovered.unwrap_or_default());
    own.stop().await;
    Ok(report)
}

fn crowd(world: &World, plan: &Plan, own: &OwnNode, callers: usize) -> Vec<Observer> {
    let run = world.environment.rng.next_u64() >> 40;
    let crowd = Crowd { callers, patients: plan.patients, batch: 1, run };
    Observer::crowd(own.gateway(), &crowd)
}

/// Measures the peak throughput in a closed loop.
async fn peak(world: &World, plan: &Plan, own: &OwnNode, span: Span) -> Phase {
    let callers = crowd(world, plan, own, PEAK_CALLERS);
    let callers = callers.into_iter().map(|one| AnyCaller::Observer(Box::new(one))).collect();
    let loaded = load::run(callers, &world.environment.clock, Pace::Closed, span, || ()).await;
    Phase { observed: loaded.observed, micros: loaded.micros }
}

/// A completed request: its caller, its scheduled, start and end times, and its result.
struct CompletedCall {
    caller: Observer,
    times: (u64, u64, u64),
    result: Result<u32, String>,
}

async fn timed_call(
    mut caller: Observer,
    clock: Arc<dyn Clock>,
    due: u64,
    made: u64,
) -> CompletedCall {
    // Box the future immediately: it is large, and there are tens of thousands per second.
    let result = Box::pin(caller.call()).await;
    CompletedCall { caller, times: (due, made, clock.monotonic_micros()), result }
}

/// Offers `rate` requests per second regardless of the node's responses. Each admitted request has
/// its own caller. Latency is measured from the scheduled time.
async fn offer(
    world: &World,
    own: &OwnNode,
    idle: &mut Vec<Observer>,
    rate: u64,
    span: Span,
) -> Phase {
    let clock = &world.environment.clock;
    let begin = clock.monotonic_micros();
    let from = begin + span.warm_up_micros;
    let until = from + span.micros;
    let mut observed = Observed::default();
    let mut requests: JoinSet<CompletedCall> = JoinSet::new();
    let mut note = |idle: &mut Vec<Observer>, answered: CompletedCall| {
        let CompletedCall { caller, times: (due, made, ended), result } = answered;
        idle.push(caller);
        if (from..until).contains(&ended) {
            match result {
                Ok(operations) => observed.success_of(operations, ended - due, ended - made),
                Err(code) => observed.failure(&code),
            }
        }
    };
    let (mut number, mut refused) = (0_u64, 0_u64);
    loop {
        let now = clock.monotonic_micros();
        if now >= until {
            break;
        }
        while let Some(joined) = requests.try_join_next() {
            if let Ok(answered) = joined {
                note(idle, answered);
            }
        }
        loop {
            let due = begin + number.saturating_mul(1_000_000) / rate.max(1);
            if due > now {
                break;
            }
            number += 1;
            let is_let_in = own.gateway().runtime.check_admission(Urgency::Bulk).is_ok();
            match if is_let_in { idle.pop() } else { None } {
                Some(caller) => {
                    drop(requests.spawn(timed_call(caller, Arc::clone(clock), due, now)))
                }
                None => refused += u64::from(now >= from),
            }
        }
        tokio::time::sleep(Duration::from_millis(TICK_MS)).await;
    }
    while let Some(joined) = requests.join_next().await {
        if let Ok(answered) = joined {
            note(idle, answered);
        }
    }
    if refused > 0 {
        let code = ErrorCode::Overloaded.as_str().to_owned();
        *observed.errors.entry(code).or_default() += refused;
    }
    Phase { observed, micros: span.micros }
}
