//! Processes one message from its arrival until it is durable.

use std::time::Duration;

use bytes::Bytes;
use node_files::device_feed::{self, Received};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::QUARANTINE_BYTES_MAX;
use node_gateway::traffic::record_accepted_arrival;
use node_repository::device::attribution::Delay;
use schema_conversion::SkippedItem;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use schema_types::time::Timestamp;
use schema_wearable::messages;

use crate::packet_limit::PACKET_BYTES_MAX;

/// The maximum size of a message that is parsed, in bytes. A larger message is quarantined (LIM-1).
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// The initial and maximum backoff before a message is retried, in milliseconds.
const PAUSE_MS: u64 = 100;
const PAUSE_MS_MAX: u64 = 10_000;

/// A message as the broker sent it.
pub(crate) struct Message {
    pub(crate) topic: String,
    /// The device ID from the topic.
    pub(crate) device: Option<String>,
    pub(crate) payload: Bytes,
    /// The time at which the message was received.
    pub(crate) at: Timestamp,
    /// Whether the message was queued or retained at the broker.
    pub(crate) delay: Delay,
    /// Whether the end of the payload was dropped.
    pub(crate) is_cut: bool,
}

/// The outcome of a message. There is no failure variant, because a message is retried until one of
/// these applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disposition {
    Stored,
    Repeated,
    /// The message was invalid and is quarantined for manual review.
    Quarantined,
}

/// Stores messages of one source.
#[derive(Clone)]
pub(crate) struct Worker {
    pub(crate) gateway: Gateway,
    pub(crate) caller: Caller,
    pub(crate) source: SourceId,
}

impl Worker {
    /// Stores a message and returns once it is durable. Until then the broker must retain the
    /// message, and resends it if the node stops.
    ///
    /// The per-device rate limit does not apply here. Acknowledgements are sent in order, so
    /// delaying one device would block all devices. Instead, each device's messages are stored one
    /// at a time.
    pub(crate) async fn store(&self, message: &Message) -> Disposition {
        let Message { payload, device, at, delay, .. } = message;
        if payload.len() > MESSAGE_BYTES_MAX {
            return self.quarantine(message, &too_large(message)).await;
        }
        let batches = match messages::batches(payload, device.as_deref()) {
            Ok(batches) => batches,
            Err(refusal) => {
                let reason = SkippedItem::new(refusal.code, refusal.place, refusal.reason);
                return self.quarantine(message, &reason).await;
            }
        };
        let digest = MessageDigest::of(payload);
        let mut received = Received { raw: payload.clone(), digest, at: *at, delay: *delay };
        let (mut unread, mut fate) = (None, Disposition::Repeated);
        let Self { gateway, caller, source } = self;
        for batch in &batches {
            unread = unread.or_else(|| batch.first_unread().cloned());
            let take = || device_feed::ingest_batch(gateway, caller, source, batch, &received);
            match retry(take, ApiError::concerns_content).await {
                Ok(taken) => {
                    received.raw = Bytes::new();
                    fate = if taken.is_repeat { fate } else { Disposition::Stored };
                }
                Err(error) => {
                    unread =
                        unread.or_else(|| Some(SkippedItem::new(error.code, "", error.message)));
                }
            }
        }
        if let Some(reason) = unread {
            return self.quarantine(message, &reason).await;
        }
        record_accepted_arrival(gateway, caller, source.as_str(), "Observation");
        fate
    }

    /// Quarantines the entire message. A replay skips the readings that are already stored.
    async fn quarantine(&self, message: &Message, reason: &SkippedItem) -> Disposition {
        let Message { topic, device, payload, .. } = message;
        let recorded = Bytes::from(messages::record_verbatim(topic, device.as_deref(), payload));
        // Escaping can make binary data several times as large. If the result exceeds the limit,
        // quarantine the bare payload instead.
        let bytes = if recorded.len() > QUARANTINE_BYTES_MAX { payload } else { &recorded };
        let Self { gateway, caller, source } = self;
        let keep = || device_feed::quarantine(gateway, caller, source, bytes.clone(), reason);
        // No error is final, so this returns only when the message is durable.
        drop(retry(keep, |_| false).await);
        Disposition::Quarantined
    }
}

fn too_large(message: &Message) -> SkippedItem {
    let reason = match message.is_cut {
        true => format!("the message exceeds {PACKET_BYTES_MAX} bytes; only those are retained"),
        false => format!("the message exceeds {MESSAGE_BYTES_MAX} bytes; a replay reads it"),
    };
    SkippedItem::new(ErrorCode::FileTooLarge, "", reason)
}

/// Retries an operation with backoff until it succeeds or its error is final. The feed reports a
/// stall in the meantime.
async fn retry<T, F: Future<Output = Result<T, ApiError>>>(
    operation: impl Fn() -> F,
    is_final: fn(&ApiError) -> bool,
) -> Result<T, ApiError> {
    let mut pause_ms = PAUSE_MS;
    loop {
        let error = match operation().await {
            Err(error) if !is_final(&error) => error,
            result => return result,
        };
        if pause_ms == PAUSE_MS_MAX && error.retry_after_ms.is_none() {
            tracing::warn!(code = %error.code, "a device message cannot be stored; retrying");
        }
        let wait_ms = error.retry_after_ms.unwrap_or(pause_ms).min(PAUSE_MS_MAX);
        tokio::time::sleep(Duration::from_millis(wait_ms)).await;
        pause_ms = (pause_ms * 2).min(PAUSE_MS_MAX);
    }
}
