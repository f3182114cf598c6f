//! An operator who changes the cluster during faults: moves and splits shards, and drains and
//! resumes nodes.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{LocalBoxFuture, select_ok};
use schema_env::Clock;
use serde_json::{Value, json};
use sim_world::HostContext;

use super::{ClientPlan, OPERATOR};
use crate::protocol_clients::{HttpRequest, http};
use crate::setup::http_address;

/// The minimum number of shards at the start of a run.
const SHARDS: u64 = 6;
/// Delay between attempts to resume a node, in milliseconds.
const RETRY_MS: u64 = 200;

/// Returns the host program of an operator.
pub(crate) fn operator_program(
    plan: ClientPlan,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let plan = plan.clone();
        async move {
            plan.wait_for_start(&context).await;
            while context.time.monotonic_micros() < plan.ends_micros {
                operate(&plan, &context).await;
                plan.pause(&context).await;
            }
            // Retry the nodes in rotation, because one of them may never respond again.
            let mut left: VecDeque<u8> = plan.nodes.all.iter().copied().collect();
            while let Some(node) = left.pop_front() {
                if !resume_node(&plan, &context, node).await {
                    left.push_back(node);
                    tokio::time::sleep(Duration::from_millis(RETRY_MS)).await;
                }
            }
            context.leave();
        }
        .boxed_local()
    }
}

async fn operate(plan: &ClientPlan, context: &HostContext) {
    let shard = context.rng.below(SHARDS);
    let node = name(pick(plan, context));
    let (path, body) = match context.rng.below(8) {
        0 => (format!("/api/v1/nodes/{node}/drain"), json!({})),
        1 => (format!("/api/v1/nodes/{node}/resume"), json!({})),
        2 => (format!("/api/v1/shards/{shard}/split"), json!({})),
        _ => (format!("/api/v1/shards/{shard}/move"), json!({ "to": node })),
    };
    // Ignore the result, since the cluster decides whether the operation is currently allowed.
    drop(post_to_any_node(plan, context, &path, body).await);
}

/// Resumes a node and returns whether that succeeded. The request goes to all nodes, since some may
/// be lost.
async fn resume_node(plan: &ClientPlan, context: &HostContext, node: u8) -> bool {
    let path = format!("/api/v1/nodes/{}/resume", name(node));
    let asks = plan.nodes.all.iter().map(|at| {
        let request = post_to_node(*at, context, &path, json!({}));
        Box::pin(async { if request.await? < 300 { Ok(()) } else { Err(io::Error::other("no")) } })
    });
    select_ok(asks).await.is_ok()
}

async fn post_to_any_node(
    plan: &ClientPlan,
    context: &HostContext,
    path: &str,
    body: Value,
) -> io::Result<u16> {
    post_to_node(pick(plan, context), context, path, body).await
}

async fn post_to_node(at: u8, context: &HostContext, path: &str, body: Value) -> io::Result<u16> {
    let at = http_address(at);
    let ask =
        HttpRequest { method: "POST", path, principal: OPERATOR, key: None, body: Some(body) };
    http(&context.network, &at, ask).await.map(|answer| answer.status)
}

fn name(node: u8) -> String {
    format!("n{node}")
}

fn pick(plan: &ClientPlan, context: &HostContext) -> u8 {
    let turn = usize::try_from(context.rng.below(60)).unwrap_or(0);
    plan.nodes.at(turn, context.time.monotonic_micros())
}
