//! HL7 batches: several messages in one frame or file, processed independently and in order. A
//! frame that contains a batch or more than one message receives a batch of acknowledgements (HL7
//! 2.10.3).

use std::net::IpAddr;

use node_gateway::context::{Caller, Gateway};
use schema_hl7::batch::{BatchItem, split};
use schema_hl7::{Hl7Error, SegmentName, ack};

use super::{ProcessedMessage, acknowledgement, receive, refuse, sender};

/// The response to a frame.
#[derive(Debug)]
pub struct FrameReply {
    /// The processed messages and rejected fragments, in order. Empty for an empty batch.
    pub received: Vec<ProcessedMessage>,
    /// The response without MLLP framing: either the requested acknowledgements, each to be sent in
    /// its own frame ([`ack::messages`]), or a batch (BHS, acknowledgements, BTS).
    pub reply: Vec<u8>,
}

/// Ingests the contents of one MLLP frame. If `caller` is `None`, each message is attributed to the
/// sending system in its header, at the network address `client`.
pub async fn receive_frame(
    gateway: &Gateway,
    caller: Option<&Caller>,
    client: Option<IpAddr>,
    frame: &[u8],
) -> FrameReply {
    let caller_of =
        |raw: &[u8]| caller.cloned().unwrap_or_else(|| sender(raw, "mllp").from(client));
    let (mut received, warnings) = receive_all(gateway, caller_of, frame, "mllp").await;
    let header = header_line(frame);
    let reply = match (&mut received[..], header) {
        ([only], None) => std::mem::take(&mut only.reply),
        // No sender requested an acknowledgement.
        (all, _) if !all.is_empty() && all.iter().all(|one| one.reply.is_empty()) => Vec::new(),
        (_, header) => batch_reply(gateway, header, &received, &warnings),
    };
    FrameReply { received, reply }
}

/// Ingests every message in a file, in order.
pub async fn receive_file(
    gateway: &Gateway,
    caller: &Caller,
    bytes: &[u8],
) -> Vec<ProcessedMessage> {
    receive_all(gateway, |_: &[u8]| caller.clone(), bytes, "file").await.0
}

async fn receive_all(
    gateway: &Gateway,
    caller_of: impl Fn(&[u8]) -> Caller,
    bytes: &[u8],
    channel: &'static str,
) -> (Vec<ProcessedMessage>, Vec<Hl7Error>) {
    let mut received = Vec::new();
    let mut warnings = Vec::new();
    for item in split(bytes) {
        match item {
            BatchItem::Message { bytes, .. } => {
                let raw = bytes.expose();
                received.push(receive(gateway, &caller_of(raw), raw, channel).await);
            }
            BatchItem::Refused { error, bytes } => {
                let raw = bytes.expose();
                let caller = caller_of(raw);
                received.push(Box::pin(refuse(gateway, &caller, raw, channel, error)).await);
            }
            BatchItem::Warning(error) => {
                tracing::warn!(code = %error.code, at = %error.position, "malformed batch");
                warnings.push(error);
            }
        }
    }
    (received, warnings)
}

/// Returns the batch header if the bytes start a batch: BHS, or FHS for a file without BHS.
fn header_line(bytes: &[u8]) -> Option<&[u8]> {
    let mut lines = bytes.split(|byte| matches!(byte, b'\r' | b'\n'));
    let mut header = None;
    lines.by_ref().find(|line| {
        let name = SegmentName::at_start_of(line);
        match name.as_ref().map(SegmentName::as_str) {
            Some("FHS") => header = Some(*line),
            Some("BHS") => {
                header = Some(*line);
                return true;
            }
            Some("MSH") => return true,
            Some(_) | None => {}
        }
        false
    });
    header
}

/// Returns the current time in HL7 format.
fn current_hl7_time(gateway: &Gateway) -> String {
    let micros = gateway.runtime.now().unix_micros();
    let now = chrono::DateTime::from_timestamp_micros(micros);
    now.map(|now| now.format("%Y%m%d%H%M%S%.3f+0000").to_string()).unwrap_or_default()
}

fn batch_reply(
    gateway: &Gateway,
    header: Option<&[u8]>,
    received: &[ProcessedMessage],
    warnings: &[Hl7Error],
) -> Vec<u8> {
    let header = header.filter(|line| line.len() > 3).unwrap_or(b"BHS|^~\\&");
    let separator = header.get(3).copied().unwrap_or(b'|');
    let fields: Vec<&[u8]> = header.split(|byte| *byte == separator).collect();
    // The separator itself is BHS-1, so BHS-n is at index n - 1.
    let field = |number: usize| fields.get(number - 1).copied().unwrap_or_default();
    let at = current_hl7_time(gateway);
    let own_id = acknowledgement::control_id(gateway);
    let answer: [&[u8]; 12] = [
        b"BHS",
        field(2),
        field(5),
        field(6),
        field(3),
        field(4),
        at.as_bytes(),
        b"",
        b"",
        b"",
        own_id.as_bytes(),
        field(11),
    ];
    let mut reply = answer.join(&separator);
    reply.retain(|byte| !byte.is_ascii_control());
    reply.push(b'\r');
    for one in received {
        reply.extend_from_slice(&one.reply);
    }
    let comment: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    let count: usize = received.iter().map(|one| ack::messages(&one.reply).count()).sum();
    let count = count.to_string();
    let comment = comment.join("; ").replace(char::from(separator), " ");
    reply.extend([b"BTS", count.as_bytes(), comment.as_bytes()].join(&separator));
    reply.push(b'\r');
    reply
}
