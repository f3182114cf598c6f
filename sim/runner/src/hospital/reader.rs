//! Users who read patients over HTTP. Each read uses a unique principal, by which its audit record
//! is identified.

use std::rc::Rc;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use serde_json::Value;
use sim_world::HostContext;

use super::{ClientPlan, RecordedRead, SharedLedger};
use crate::protocol_clients::{HttpRequest, http};
use crate::setup::http_address;

/// Returns the host program of a reader.
pub(crate) fn reader_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (plan, ledger) = (plan.clone(), Rc::clone(&ledger));
        async move {
            read_until_over(&plan, &ledger, &context).await;
            context.leave();
        }
        .boxed_local()
    }
}

async fn read_until_over(plan: &ClientPlan, ledger: &SharedLedger, context: &HostContext) {
    let now = || context.time.monotonic_micros();
    plan.wait_for_start(context).await;
    let mut number = 0_usize;
    while now() < plan.ends_micros {
        let pick = context.rng.below(plan.patients.len() as u64);
        let patient = plan.patients[usize::try_from(pick).unwrap_or(0)];
        let principal = format!("reader-{}-{}-{number}", plan.client, context.incarnation);
        let node = plan.nodes.at(number, now());
        let invoked_at = now();
        let path = format!("/api/v1/patients/H.{patient}");
        let ask = HttpRequest {
            method: "GET",
            path: &path,
            principal: &principal,
            key: None,
            body: None,
        };
        let answer = http(&context.network, &http_address(node), ask).await;
        ledger.borrow_mut().reads.push(RecordedRead {
            principal: principal.clone(),
            patient: format!("H.{patient}"),
            invoked_at,
            completed_at: now(),
            status: answer.as_ref().ok().map(|answer| answer.status),
            newest: answer.map(|answer| newest(&answer.body)).unwrap_or_default(),
        });
        number += 1;
        plan.pause(context).await;
    }
}

/// Returns the measure and observation id of each latest value in a response.
fn newest(body: &Value) -> Vec<(String, String)> {
    let latest_values = body["latest"].as_array().into_iter().flatten();
    let present = latest_values.filter(|value| value["future_dated"] != true);
    present
        .filter_map(|value| {
            let (measure, id) = (value["measure"].as_str()?, value["observation"].as_str()?);
            Some((measure.to_owned(), id.to_owned()))
        })
        .collect()
}
