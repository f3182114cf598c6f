//! The outbox dispatcher: hands stored messages to their receivers until each has had its effect.
//!
//! A message is a row written with its cause. The receiver's commit clears the row and requires
//! that it is still there, so that the effect happens exactly once (ONCE-1) however often the
//! message is handed over. Messages of one sender keep their order (ORD-1): they share a lane.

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

/// How long a lane waits before it tries a refused delivery again.
const RETRY_MS: u64 = 100;
/// How often the store is searched for messages that found no room in a lane.
const SWEEP_MS: u64 = 500;
/// How soon it is searched when somebody asks: lanes hold new messages back until then.
const SWEEP_SOON_MS: u64 = 5;
/// Turns after which the store is searched whether anybody asked for it or not: a commit whose
/// result was unknown may come through after every search that followed it (LIVE-1).
const TURNS_UNTIL_SWEEP: u32 = 10;
/// Messages in memory up to which the store is searched: a search offers those again.
const QUEUED_FOR_SWEEP_MAX: usize = OUTBOX_LANES * OUTBOX_LANE_MAX / 8;
/// Messages in memory at which a search ends: there is hardly room for more.
const QUEUED_IN_SWEEP_MAX: usize = OUTBOX_LANES * OUTBOX_LANE_MAX / 2;
/// The purpose under which entities act on each other.
pub(crate) const SYSTEM_PURPOSE: &str = "TREAT";

/// Starts the lanes and the sweep; they end with the node.
pub(crate) fn start(node: &Arc<Node>, lanes: OutboxLanes) {
    for lane in lanes.0 {
        let node = Arc::clone(node);
        tokio::spawn(run_lane(node, lane));
    }
    let node = Arc::clone(node);
    tokio::spawn(async move {
        // What an earlier run of the node left undelivered comes first.
        sweep(&node).await;
        let mut turns = 0;
        while wait_for_sweep(&node).await {
            turns += 1;
            if node.core.outbox.waiting() > QUEUED_FOR_SWEEP_MAX {
                continue;
            }
            let is_asked = node.core.outbox.take_overflow();
            if is_asked || turns >= TURNS_UNTIL_SWEEP {
                turns = 0;
                sweep(&node).await;
            }
        }
    });
}

/// Waits until it is time to look whether a sweep is due; `false` when the node ends.
async fn wait_for_sweep(node: &Node) -> bool {
    tokio::select! {
        goes_on = node.core.lifecycle.wait_ms(SWEEP_MS) => goes_on,
        () = node.core.outbox.asked() => node.core.lifecycle.wait_ms(SWEEP_SOON_MS).await,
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

/// Offers stored messages again, as many as there is room for. Duplicates are harmless: the row is
/// gone after the first.
pub(crate) async fn sweep(node: &Arc<Node>) {
    if !try_sweep(node).await {
        node.core.outbox.note_overflow();
    }
}

/// Whether all that is stored was looked at.
async fn try_sweep(node: &Arc<Node>) -> bool {
    // Before the store is read: what is missed from now on may not be in the snapshot.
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
                    tracing::error!("outbox row is damaged");
                    continue;
                }
                Err(_) => return false,
            };
            match schema_wire::journal::decode_outbox(&content) {
                // The owner of the sender's shard delivers.
                Ok(record) if node.core.shard_of(&record.sender).is_err() => {}
                Ok(record) => sweep.offer(OutboxSend {
                    key: key.clone(),
                    sender: record.sender,
                    record: Bytes::from(content),
                }),
                Err(error) => tracing::error!(error = %error, "outbox row does not decode"),
            }
        }
        query = current.after(&page);
    }
    sweep.finish();
    true
}

/// Hands one message over; `true` when it needs no further try.
async fn deliver(node: &Arc<Node>, send: &OutboxSend) -> bool {
    if !is_stored(node, send).await {
        return true;
    }
    let record = match schema_wire::journal::decode_outbox(&send.record) {
        Ok(record) => record,
        Err(error) => {
            tracing::error!(error = %error, "outbox message does not decode");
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
    settle(node, &record.receiver, send, result).await
}

async fn submit<E: HostedEntity>(
    node: &Node,
    header: Header,
    notice: Notice,
    attachments: Attachments,
) -> Result<(), SubmitError> {
    let Some(command) = E::notice_command(notice) else {
        return Err(SubmitError::Damaged { place: "notice for another kind".to_owned() });
    };
    node.submit::<E>(Envelope { header, command }, attachments).await.map(|_| ())
}

/// Delivers a device's request for stored values together with a page of them.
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

/// Whether the message was not delivered yet, as far as can be seen. The receiver would find out by
/// itself, but then everything it decided meanwhile would be thrown away.
async fn is_stored(node: &Node, send: &OutboxSend) -> bool {
    let Ok(snapshot) = node.core.store.begin().await else { return true };
    !matches!(snapshot.get(&send.key).await, Ok(None))
}

async fn settle(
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
        // Delivered before: the row is gone.
        Err(SubmitError::Precondition) => true,
        Err(SubmitError::Rejected(rejection)) => {
            // The receiver cannot ever take it. The refusal is audited; the row must not wedge
            // the lane (LIVE-1), so it is cleared by a commit of its own.
            node.core.metrics.outbox_refused.add(1);
            let kind = receiver.kind().name();
            tracing::warn!(code = %rejection.code, kind, "outbox message refused");
            node.core
                .commit_rows(&send.sender, vec![Mutation::clear(send.key.clone())])
                .await
                .is_ok()
        }
        Err(error) => {
            tracing::debug!(code = %error.code(), "outbox delivery will be tried again");
            false
        }
    }
}
