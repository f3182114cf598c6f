//! A system that subscribes to the alerts of all patients over the actor RPC API. When a node
//! fails, it resumes on the next node from its last cursor (`position`).

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use node_client::{Client, ClientConfig, ClientError, Credentials, Execution, Position};
use schema_env::Clock;
use schema_types::ids::{AlertId, EntityId, EntityKind, TenantId};
use sim_checks::{AlertSubscription, DeliveredAlertChange};
use sim_world::HostContext;

use super::{DutyTimes, FOLLOWER, SharedLedger};
use crate::setup::rpc_address;

/// How long the client stays on one node, in seconds, since a silently broken connection cannot be
/// detected. Extended by this amount after each connection that delivered nothing, because the node
/// may only be slow.
const CONNECTION_SECONDS: u64 = 8;
/// The time on one node after which the client has received all missed changes, in microseconds.
const CAUGHT_UP_MICROS: u64 = 5_000_000;
/// The per mille of connections that are closed early, during the first half of the run.
const SHORT_CONNECTION_PERMILLE: u64 = 400;
/// Maximum duration of such a short connection, in milliseconds.
const SHORT_CONNECTION_MS_MAX: u64 = 1_500;
/// Delay before connecting to the next node, in milliseconds.
const PAUSE_MS: u64 = 100;
/// Maximum delay between two changes when the client simulates slowness, in milliseconds.
const SLOW_MS_MAX: u64 = 400;

/// Returns the host program of the alert subscriber.
pub(crate) fn follower_program(
    duty: DutyTimes,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (duty, ledger) = (duty.clone(), Rc::clone(&ledger));
        async move {
            Box::pin(follow_until_over(&context, &duty, &ledger)).await;
            context.leave();
        }
        .boxed_local()
    }
}

async fn follow_until_over(context: &HostContext, duty: &DutyTimes, ledger: &SharedLedger) {
    let now = || context.time.monotonic_micros();
    tokio::time::sleep(Duration::from_micros(duty.begins_micros.saturating_sub(now()))).await;
    let (mut position, mut turn, mut patience) = (None, 0, CONNECTION_SECONDS);
    while now() < duty.ends_micros {
        let node = duty.nodes.at(turn, now());
        let (before, began) = (position.clone(), now());
        let line = follow(context, rpc_address(node), &mut position, ledger);
        let is_early = now() < (duty.begins_micros + duty.ends_micros) / 2;
        let is_hurried = is_early && context.rng.chance_permille(SHORT_CONNECTION_PERMILLE);
        let limit = if is_hurried {
            Duration::from_millis(context.rng.below(SHORT_CONNECTION_MS_MAX))
        } else {
            Duration::from_secs(patience)
        };
        let limit = limit.min(Duration::from_micros(duty.nodes.left_micros(node, now())));
        let is_silent = tokio::time::timeout(limit, line).await.is_err() && !is_hurried;
        if position != before {
            patience = CONNECTION_SECONDS;
        } else if is_silent {
            patience += CONNECTION_SECONDS;
        }
        // The client counts as caught up only after some time on one node, because after a long
        // outage a large backlog must be delivered first.
        let is_there = duty.nodes.left_micros(node, now()) > 0;
        let has_caught_up = is_there && now() - began >= CAUGHT_UP_MICROS;
        if let Some(followed) = ledger.borrow_mut().followed.as_mut().filter(|_| has_caught_up) {
            followed.until = now();
        }
        turn += 1;
        tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
    }
}

/// Subscribes on one node from `position`, advancing it as changes arrive.
async fn follow(
    context: &HostContext,
    address: String,
    position: &mut Option<Position>,
    ledger: &SharedLedger,
) -> Result<(), ClientError> {
    let client = Client::connect(ClientConfig {
        address,
        credentials: Credentials::unproven(FOLLOWER),
        execution: Execution::Inline,
        network: Arc::clone(&context.network),
        rng: Arc::clone(&context.rng) as Arc<dyn schema_env::Rng>,
        ..ClientConfig::default()
    })
    .await?;
    let mut alerts = client.subscribe_alerts(position.clone()).await?;
    *position = alerts.position().cloned();
    let from = context.time.monotonic_micros();
    let begun = AlertSubscription { from, until: from, delivered: Vec::new() };
    ledger.borrow_mut().followed.get_or_insert(begun);
    // Only some changes carry a resume cursor (`position`). Buffer the others until the next cursor
    // arrives, because everything after the last cursor is delivered again after a failover.
    let mut delivered = Vec::new();
    while let Some(item) = alerts.next().await {
        let item = item?;
        let patient = EntityId::new(TenantId::new("default"), EntityKind::Patient, &item.patient);
        let alert = item.alert.map(|alert| AlertId::new(alert.id));
        delivered.push(DeliveredAlertChange { patient, sequence: item.sequence, alert });
        if item.position.is_some() {
            *position = item.position;
            let mut ledger = ledger.borrow_mut();
            ledger
                .followed
                .iter_mut()
                .for_each(|followed| followed.delivered.append(&mut delivered));
        }
        if context.rng.chance_permille(50) {
            tokio::time::sleep(Duration::from_millis(context.rng.below(SLOW_MS_MAX))).await;
        }
    }
    Ok(())
}
