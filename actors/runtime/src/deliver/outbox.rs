//! The transactional outbox dispatcher: delivers stored messages to their receivers, retrying until
//! each has taken effect.
//!
//! A message is a row written in the same transaction as the change that produced it. The
//! receiver's commit requires the row to exist and clears it, so the message takes effect exactly
//! once (ONCE-1) however often it is delivered. Messages from one sender share a lane (an in-memory
//! queue) and therefore stay in order (ORD-1).

use std::sync::Arc;

use actors_core::{Authority, Envelope, Header, Notice};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::keys::Family;
use actors_store::{Mutation, RangeQuery, keys};
use bytes::Bytes;
use schema_types::device::{DeviceNotice, Reattribution};
use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId};
use schema_wire::journal::StoredNotice;
use tokio::sync::mpsc;

use super::device_values;
use crate::cluster::node::Node;
use crate::commit::outbox_queue::{OutboxLanes, Sweep};
use crate::commit::unit::{OutboxSend, Precondition};
use crate::entity::command::Attachments;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::{OUTBOX_LANE_MAX, OUTBOX_LANES, PAGE_ITEMS_MAX};
use crate::rows::blob;

/// The delay before a lane retries a failed delivery.
const RETRY_MS: u64 = 100;
/// The interval between checks for stored messages that could not be queued in a lane. A scan of
/// the store for such messages is called a sweep.
const SWEEP_MS: u64 = 500;
/// The delay before a requested sweep. Lanes accept no new messages until the sweep has run.
const SWEEP_SOON_MS: u64 = 5;
/// The number of intervals after which a sweep runs even if none was requested. A commit with an
/// unknown result may take effect after all the sweeps that it triggered (LIVE-1).
const INTERVALS_UNTIL_SWEEP: u32 = 10;
/// The maximum number of queued messages at which a sweep may start, because a sweep queues those
/// messages again.
const QUEUED_FOR_SWEEP_MAX: usize = OUTBOX_LANES * OUTBOX_LANE_MAX / 8;
/// The number of queued messages at which a sweep stops, because the lanes have little capacity
/// left.
const QUEUED_IN_SWEEP_MAX: usize = OUTBOX_LANES * OUTBOX_LANE_MAX / 2;
/// The purpose of use for commands that entities send to each other.
pub(crate) const SYSTEM_PURPOSE: &str = "TREAT";

/// Spawns the lane tasks and the sweep task, which run until shutdown.
pub(crate) fn start(node: &Arc<Node>, lanes: OutboxLanes) {
    for lane in lanes.0 {
        let node = Arc::clone(node);
        tokio::spawn(run_lane(node, lane));
    }
    let node = Arc::clone(node);
    tokio::spawn(async move {
        // First queue the messages that an earlier run of the node did not deliver.
        sweep(&node).await;
        let mut turns = 0;
        while wait_for_sweep(&node).await {
            turns += 1;
            if node.core.outbox.waiting() > QUEUED_FOR_SWEEP_MAX {
                continue;
            }
            let is_asked = node.core.outbox.take_overflow();
            if is_asked || turns >= INTERVALS_UNTIL_SWEEP {
                turns = 0;
                sweep(&node).await;
            }
        }
    });
}

/// Waits until the next check for a due sweep. Returns `false` on shutdown.
async fn wait_for_sweep(node: &Node) -> bool {
    tokio::select! {
        goes_on = node.core.lifecycle.wait_ms(SWEEP_MS) => goes_on,
        () = node.core.outbox.sweep_requested() => node.core.lifecycle.wait_ms(SWEEP_SOON_MS).await,
    }
}

async fn run_lane(node: Arc<Node>, mut lane: mpsc::Receiver<OutboxSend>) {
    loop {
        let send = tokio::select! {
            biased;
            () = node.core.lifecycle.ended() => return,
            send = lane.recv() => send,
        };
        let Some(send) = send else { return };
        while !deliver(&node, &send).await {
            if !node.core.lifecycle.wait_ms(RETRY_MS).await {
                return;
            }
        }
    }
}

/// Requeues as many stored messages as the lanes can accept. Duplicates are harmless, because the
/// first delivery clears the row.
pub(crate) async fn sweep(node: &Arc<Node>) {
    if !try_sweep(node).await {
        node.core.outbox.set_overflowed();
    }
}

/// Runs a sweep and returns whether it scanned all stored messages.
async fn try_sweep(node: &Arc<Node>) -> bool {
    // Start the sweep before reading the store, because messages missed after this point may not be
    // in the snapshot.
    let mut sweep = Sweep::new(&node.core.outbox);
    let Ok(snapshot) = node.core.store.begin().await else { return false };
    let mut query = Some(RangeQuery::forward(keys::family_range(Family::Outbox), PAGE_ITEMS_MAX));
    while let Some(current) = query {
        if node.core.outbox.waiting() > QUEUED_IN_SWEEP_MAX {
            return false;
        }
        let Ok(page) = snapshot.range(current.clone()).await else { return false };
        for (key, value) in &page.items {
            let content = match blob::unpack(&*snapshot, value).await {
                Ok(content) => content,
                Err(SubmitError::Damaged { .. }) => {
                    tracing::error!("outbox row is corrupt");
                    continue;
                }
                Err(_) => return false,
            };
            match schema_wire::journal::decode_outbox(&content) {
                // The owner of the sender's shard delivers this message.
                Ok(record) if node.core.shard_of(&record.sender).is_err() => {}
                Ok(record) => sweep.offer(OutboxSend {
                    key: key.clone(),
                    sender: record.sender,
                    record: Bytes::from(content),
                }),
                Err(error) => tracing::error!(error = %error, "failed to decode an outbox row"),
            }
        }
        query = current.after(&page);
    }
    sweep.finish();
    true
}

/// Delivers one message. Returns `true` if no retry is needed.
async fn deliver(node: &Arc<Node>, send: &OutboxSend) -> bool {
    if !is_stored(node, send).await {
        return true;
    }
    let record = match schema_wire::journal::decode_outbox(&send.record) {
        Ok(record) => record,
        Err(error) => {
            tracing::error!(error = %error, "failed to decode an outbox message");
            return true;
        }
    };
    let attachments = Attachments {
        once: false,
        rows: vec![Mutation::clear(send.key.clone())],
        preconditions: vec![Precondition::Present(send.key.clone())],
        ..Attachments::default()
    };
    let header = Header {
        entity: record.receiver.clone(),
        source: device_values::source_of(&send.sender),
        command_id: CommandId::new(record.sequence.to_string()),
        content: MessageDigest::of(&send.record),
        principal: PrincipalId::new("system:outbox"),
        purpose: SYSTEM_PURPOSE.to_owned(),
        authority: Authority::Internal,
        client: None,
        now: node.core.now(),
        message: None,
    };
    let result = match record.notice {
        StoredNotice::Patient(notice) => {
            submit::<Patient>(node, header, Notice::Patient(notice), attachments).await
        }
        StoredNotice::Device(DeviceNotice::Reattribute(scope)) => {
            Box::pin(reattribute(node, header, scope, attachments)).await
        }
        StoredNotice::Device(notice) => {
            submit::<Device>(node, header, Notice::Device(notice), attachments).await
        }
        StoredNotice::Facility(notice) => {
            submit::<Facility>(node, header, Notice::Facility(notice), attachments).await
        }
    };
    handle_delivery_result(node, &record.receiver, send, result).await
}

async fn submit<E: HostedEntity>(
    node: &Node,
    header: Header,
    notice: Notice,
    attachments: Attachments,
) -> Result<(), SubmitError> {
    let Some(command) = E::notice_command(notice) else {
        return Err(SubmitError::Damaged {
            place: "a notice addressed to the wrong entity kind".to_owned(),
        });
    };
    node.submit::<E>(Envelope { header, command }, attachments).await.map(|_| ())
}

/// Delivers a device's `Reattribute` message, attaching the next page of the observations that may
/// need to move to another patient.
async fn reattribute(
    node: &Node,
    header: Header,
    scope: Reattribution,
    attachments: Attachments,
) -> Result<(), SubmitError> {
    let snapshot = node.core.store.begin().await?;
    let values = device_values::page(&*snapshot, &header.entity, scope).await?;
    drop(snapshot);
    let command = actors_device::Command::Reattribute(Box::new(values));
    node.submit::<Device>(Envelope { header, command }, attachments).await.map(|_| ())
}

/// Returns whether the message appears to be undelivered. The receiver's precondition would also
/// detect a duplicate, but a failed precondition discards everything that the receiver has decided
/// since that command.
async fn is_stored(node: &Node, send: &OutboxSend) -> bool {
    let Ok(snapshot) = node.core.store.begin().await else { return true };
    !matches!(snapshot.get(&send.key).await, Ok(None))
}

async fn handle_delivery_result(
    node: &Arc<Node>,
    receiver: &EntityId,
    send: &OutboxSend,
    result: Result<(), SubmitError>,
) -> bool {
    match result {
        Ok(()) => {
            node.core.metrics.outbox_delivered.add(1);
            true
        }
        // The row no longer exists, so the message was already delivered.
        Err(SubmitError::Precondition) => true,
        Err(SubmitError::Rejected(rejection)) => {
            // The receiver will never accept this message, and the rejection has been audited.
            // Clear the row in a separate commit so that it does not block the lane (LIVE-1).
            node.core.metrics.outbox_refused.add(1);
            let kind = receiver.kind().name();
            tracing::warn!(code = %rejection.code, kind, "outbox message rejected by its receiver");
            node.core
                .commit_rows(&send.sender, vec![Mutation::clear(send.key.clone())])
                .await
                .is_ok()
        }
        Err(error) => {
            tracing::debug!(code = %error.code(), "outbox delivery failed and will be retried");
            false
        }
    }
}
