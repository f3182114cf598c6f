//! Generates benchmark data: patients with an encounter and ten vital signs, and journal events.
//! The data is written to the plan's folder, so that a large data set can be reused. Existing data
//! is not generated again.

use actors_runtime::SubmitError;
use futures::stream::{self, TryStreamExt};
use node_gateway::context::Gateway;

use crate::error::BenchError;
use crate::limits::PREPARE_CONCURRENCY;
use crate::node::OwnNode;
use crate::patient_commands::{self, admission, observation, patient_key, submit};
use crate::plan::{Plan, World};
use crate::report::{Report, as_float, rounded};
use crate::vitals::VITALS_COUNT;

/// The maximum number of retries per command while the node reports overload.
const TRIES_MAX: u32 = 200;

/// Generates patients, then single observations until the journals contain the planned number of
/// events. The returned node is still running: stop it, or kill the process to test recovery.
///
/// # Errors
/// Returns a [`BenchError`] if the node does not start or a command fails.
pub async fn run(world: &World, plan: &Plan) -> Result<(Report, OwnNode), BenchError> {
    let clock = &world.environment.clock;
    let in_process = Plan { in_process: true, ..plan.clone() };
    let own = OwnNode::start_with_defaults(world, &in_process).await?;
    let began = clock.monotonic_micros();
    patients(own.gateway(), plan.patients).await?;
    let made = clock.monotonic_micros();
    let before = own.counters().events;
    let observations = plan.events.saturating_sub(before);
    observe(own.gateway(), plan.patients, observations).await?;
    let ended = clock.monotonic_micros();
    let counters = own.counters();
    let mut report = Report::new("prepare");
    report.set("patients", plan.patients);
    report.set("operations", counters.units);
    report.set("events", counters.events);
    report.set("log_bytes", counters.log_bytes);
    report.set("patients_seconds", rounded(as_float(made - began) / 1e6));
    report.set("events_seconds", rounded(as_float(ended - made) / 1e6));
    Ok((report, own))
}

/// Admits `count` patients and sends the first ten vital signs of each in one message.
///
/// # Errors
/// Returns [`BenchError::Submit`] if a command fails.
pub async fn patients(gateway: &Gateway, count: u64) -> Result<(), BenchError> {
    stream::iter((0..count).map(Ok::<u64, SubmitError>))
        .try_for_each_concurrent(PREPARE_CONCURRENCY, |number| async move {
            let now = gateway.runtime.now();
            submit_with_retry(gateway, number, format!("admit-{number}"), || {
                admission(number, now)
            })
            .await?;
            let vitals = || {
                let one = |turn| observation(number, turn, &format!("first-{turn}"), now);
                patient_commands::report((0..VITALS_COUNT).map(one).collect())
            };
            submit_with_retry(gateway, number, format!("first-{number}"), vitals).await
        })
        .await?;
    patient_commands::wait_until_idle(gateway).await;
    Ok(())
}

async fn observe(gateway: &Gateway, patients: u64, count: u64) -> Result<(), BenchError> {
    let run = gateway.runtime.now().unix_micros();
    stream::iter((0..count).map(Ok::<u64, SubmitError>))
        .try_for_each_concurrent(PREPARE_CONCURRENCY, |index| async move {
            let (number, turn) = (index % patients.max(1), index / patients.max(1));
            let id = format!("p{run:x}-{index:x}");
            let now = gateway.runtime.now();
            let one = || patient_commands::report(vec![observation(number, turn, &id, now)]);
            submit_with_retry(gateway, number, id.clone(), one).await
        })
        .await?;
    Ok(())
}

/// Submits a command, retrying while the node is overloaded.
async fn submit_with_retry(
    gateway: &Gateway,
    number: u64,
    id: String,
    command: impl Fn() -> actors_patient::command::Command,
) -> Result<(), SubmitError> {
    let (caller, name) = (patient_commands::caller(gateway), gateway.patient(&patient_key(number)));
    let mut tries = 0;
    loop {
        let done = submit(gateway, &caller, name.clone(), id.clone(), command()).await;
        match done {
            Err(SubmitError::Overloaded { retry_after_ms, .. }) if tries < TRIES_MAX => {
                tries += 1;
                tokio::time::sleep(std::time::Duration::from_millis(retry_after_ms)).await;
            }
            other => return other,
        }
    }
}
