//! Durable timers: rows ordered by due time. A timer fires as a command whose commit clears the
//! row, so it takes effect exactly once (LIVE-1). The wall clock determines only when a timer
//! fires, never which node may fire it (TIME-1).

use std::sync::Arc;

use actors_core::{Authority, Envelope, Header};
use actors_store::{Mutation, RangeQuery, keys};
use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt};
use schema_env::squeezed;
use schema_types::ids::{CommandId, EntityKind, MessageDigest, PrincipalId, ShardId, SourceId};
use schema_types::time::Timestamp;
use schema_wire::journal::TimerRecord;

use crate::cluster::node::Node;
use crate::commit::unit::Precondition;
use crate::deliver::outbox::SYSTEM_PURPOSE;
use crate::entity::command::Attachments;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::TIMERS_PER_POLL_MAX;
use crate::rows::timers::timer_index_key;

/// Fires due timers until shutdown.
pub(crate) async fn run(node: Arc<Node>) {
    while node.core.lifecycle.wait_ms(node.core.config.timer_interval_ms).await {
        for ShardId(shard) in node.core.served.open_shards() {
            // After a failure the rows remain, so the next iteration retries them.
            if let Err(error) = fire_due(&node, shard).await {
                node.core.record_store_stop(&error);
                tracing::debug!(code = %error.code(), "failed to fire the timers of a shard; \
                    retrying at the next interval");
            }
        }
    }
}

async fn fire_due(node: &Arc<Node>, shard: u16) -> Result<(), SubmitError> {
    let snapshot = node.core.store.begin().await?;
    let now = node.core.now().unix_micros();
    let due = keys::timers_due(shard, now);
    let page = snapshot
        .range(RangeQuery::forward(due, squeezed("timers", TIMERS_PER_POLL_MAX, 1)))
        .await?;
    let mut fired = FuturesUnordered::new();
    for (key, value) in page.items {
        fired.push(fire(node, key, value));
    }
    while fired.next().await.is_some() {}
    Ok(())
}

pub(crate) async fn fire(node: &Arc<Node>, key: Bytes, value: Bytes) {
    let record = match schema_wire::journal::decode_timer(&value) {
        Ok(record) => record,
        Err(error) => {
            tracing::error!(error = %error, "failed to decode a timer row");
            return;
        }
    };
    let entity = record.entity.clone();
    let result = match entity.kind() {
        EntityKind::Patient => fire_on::<actors_patient::Patient>(node, key.clone(), record).await,
        EntityKind::Device => fire_on::<actors_device::Device>(node, key.clone(), record).await,
        EntityKind::Facility => {
            fire_on::<actors_facility::Facility>(node, key.clone(), record).await
        }
    };
    match result {
        Ok(()) => node.core.metrics.timers_fired.add(1),
        // Either the timer has already fired and its row is cleared, or the shard's next owner will
        // fire it.
        Err(SubmitError::Precondition | SubmitError::NotServed { .. }) => {}
        Err(SubmitError::Rejected(rejection)) => {
            tracing::warn!(code = %rejection.code, "timer rejected by its entity");
            if let Err(error) = node.core.commit_rows(&entity, vec![Mutation::clear(key)]).await {
                tracing::debug!(code = %error.code(), "failed to remove a rejected timer; \
                    retrying at the next interval");
            }
        }
        Err(error) => {
            tracing::debug!(code = %error.code(), "failed to fire a timer; retrying at the next \
                interval")
        }
    }
}

async fn fire_on<E: HostedEntity>(
    node: &Arc<Node>,
    key: Bytes,
    record: TimerRecord,
) -> Result<(), SubmitError> {
    let TimerRecord { entity, name, due } = record;
    let Some(command) = E::timer_command(&name, due) else {
        tracing::warn!(kind = entity.kind().name(), "timer has an unknown name and is removed");
        return node.core.commit_rows(&entity, vec![Mutation::clear(key)]).await;
    };
    let attachments = Attachments {
        rows: vec![Mutation::clear(key.clone()), Mutation::clear(timer_index_key(&entity, &name))],
        preconditions: vec![Precondition::Present(key)],
        ..Attachments::default()
    };
    let header = Header {
        entity,
        source: SourceId::new("timer"),
        command_id: CommandId::new(timer_command_id(&name, due)),
        content: MessageDigest::default(),
        principal: PrincipalId::new("system:timer"),
        purpose: SYSTEM_PURPOSE.to_owned(),
        authority: Authority::Internal,
        client: None,
        // Use a time no earlier than `due`, because the clock may have been set back since the
        // timer became due. Otherwise the entity would schedule the same time again, and the timer
        // would fire twice with the same command id (ONCE-1).
        now: node.core.now().max(due),
        message: None,
    };
    node.submit::<E>(Envelope { header, command }, attachments).await.map(|_| ())
}

fn timer_command_id(name: &str, due: Timestamp) -> String {
    format!("{name}@{}", due.unix_micros())
}
