//! Outbound HL7 v2 receivers: their status and the messages that they rejected.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// The HL7 v2 receivers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReceiverList {
    /// The receivers, sorted by name.
    pub receivers: Vec<Receiver>,
}

/// A system that receives outbound HL7 v2 messages.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Receiver {
    /// The receiver's name in the configuration.
    pub name: String,
    /// The address as `host:port`; null if the receiver is not in this node's configuration.
    pub address: Option<String>,
    /// The delivery state. `sound`: the receiver acknowledges messages. `unreachable`: the next
    /// message was not acknowledged. `refusing`: the receiver rejected the next message.
    /// `unconfigured`: the receiver is not in this node's configuration, and its messages remain
    /// queued.
    #[schemars(extend("enum" = ["sound", "unreachable", "refusing", "unconfigured"]))]
    pub state: String,
    /// The number of queued messages.
    pub waiting: u64,
    /// The number of messages dropped because the queue was full.
    pub lost: u64,
    /// The number of messages that were not sent because policies or a patient's consent do not
    /// allow it.
    pub withheld: u64,
    /// When the receiver last acknowledged a message.
    pub accepted_at: Option<Time>,
    /// The latest rejection.
    pub refusal: Option<MessageRefusal>,
    /// The reason why the next message was not acknowledged; may be empty.
    pub error: String,
    /// When the next message will be retried.
    pub again_at: Option<Time>,
    /// Rejected messages that await a decision.
    pub refused: Vec<RefusedMessage>,
}

/// A negative acknowledgement from a receiver.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MessageRefusal {
    /// The message number, which is the prefix of its control id (MSH-10).
    pub number: u64,
    /// The time of the rejection.
    pub at: Option<Time>,
    /// The number of times the message was rejected.
    pub times: u32,
    /// MSA-1: `AE` or `AR`.
    pub answer: String,
    /// The error code and location given in the acknowledgement, for example `101 at PID-5`; may be
    /// empty.
    pub reason: String,
}

/// A rejected message that awaits a decision.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RefusedMessage {
    /// The kind of message: a relayed `adt` message, `results`, or `scores` and alerts.
    #[schemars(extend("enum" = ["adt", "results", "scores"]))]
    pub kind: String,
    /// When the reported event occurred.
    pub happened_at: Option<Time>,
    /// The latest rejection.
    pub refusal: MessageRefusal,
    /// Whether the message has been released to be sent again.
    pub released: bool,
}

/// A decision about a receiver or one of its messages.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReceiverStep {
    /// The receiver.
    pub receiver: String,
    /// The message number; null if the decision concerns the receiver itself.
    pub number: Option<u64>,
}
