//! Replays the generated day, hour by hour, as fast as the node accepts it. Messages with the same
//! ordering key are sent in order over one connection. Connections run concurrently.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use hyper::Method;
use node_cli::client::delivery::{self, DeliveryOutcome};
use node_cli::client::http::{Http, HttpRequest};
use node_cli::client::mllp::Mllp;
use node_cli::failure::Failure;
use node_cli::progress::Progress;
use tokio::task::JoinSet;

use crate::generator::{Body, Expected, Message};
use crate::limits::LANES;

/// The outcomes of the messages sent.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct SendOutcomes {
    pub(crate) messages: u64,
    pub(crate) repeats: u64,
    /// The number of quarantined messages, by error code.
    pub(crate) quarantined: BTreeMap<String, u64>,
    /// Counts of outcomes that a correct node never produces, keyed by a description of the message
    /// and the response.
    pub(crate) unexpected: BTreeMap<String, u64>,
}

const GOOD_MESSAGE: &str = "a valid message";
const TAKEN_AS_REPEAT: &str = "treated as a duplicate";

impl SendOutcomes {
    fn record_outcome(&mut self, expected: Expected, fate: DeliveryOutcome) {
        self.messages += 1;
        match (expected, fate) {
            (Expected::Taken, DeliveryOutcome::Accepted) => {}
            (Expected::Repeated, DeliveryOutcome::Accepted | DeliveryOutcome::Duplicate) => {
                self.repeats += 1
            }
            (Expected::Quarantined, DeliveryOutcome::Quarantined(code)) => {
                *self.quarantined.entry(code).or_default() += 1;
            }
            (expected, fate) => {
                let what = match fate {
                    DeliveryOutcome::Accepted => "accepted".to_owned(),
                    DeliveryOutcome::Duplicate => TAKEN_AS_REPEAT.to_owned(),
                    DeliveryOutcome::Quarantined(code) => format!("quarantined with {code}"),
                    DeliveryOutcome::Failed(reason) => format!("failed with {reason}"),
                };
                let sent = match expected {
                    Expected::Taken => GOOD_MESSAGE,
                    Expected::Repeated => "a duplicate",
                    Expected::Quarantined => "a malformed message",
                };
                *self.unexpected.entry(format!("{sent} was {what}")).or_default() += 1;
            }
        }
    }

    /// Removes from the unexpected outcomes the valid messages that were acknowledged as
    /// duplicates, and returns their number. Such duplicates are expected just after a node is
    /// killed: the first ACK is lost with the node, and the message is resent with the same ID
    /// (ONCE-1).
    pub(crate) fn take_repeated(&mut self) -> u64 {
        self.unexpected.remove(&format!("{GOOD_MESSAGE} was {TAKEN_AS_REPEAT}")).unwrap_or(0)
    }

    fn add(&mut self, other: Self) {
        self.messages += other.messages;
        self.repeats += other.repeats;
        for (code, count) in other.quarantined {
            *self.quarantined.entry(code).or_default() += count;
        }
        for (what, count) in other.unexpected {
            *self.unexpected.entry(what).or_default() += count;
        }
    }
}

/// The connections, each with its queue of unsent messages.
pub(crate) struct Replay {
    lanes: Vec<Lane>,
    progress: Arc<Progress>,
    pub(crate) sent: SendOutcomes,
}

struct Lane {
    mllp: Mllp,
    http: Http,
    waiting: VecDeque<Message>,
    sent: SendOutcomes,
}

impl Replay {
    /// Distributes the messages, which must be in send order, among the connections.
    pub(crate) fn new(
        messages: Vec<Message>,
        mllp: &str,
        http: &Http,
        progress: Arc<Progress>,
    ) -> Self {
        let lane = |_| Lane {
            mllp: Mllp::new(mllp.to_owned(), false),
            http: http.clone(),
            waiting: VecDeque::new(),
            sent: SendOutcomes::default(),
        };
        let mut lanes: Vec<Lane> = (0..LANES).map(lane).collect();
        for message in messages {
            if let Some(lane) = lanes.get_mut(message.line % LANES) {
                lane.waiting.push_back(message);
            }
        }
        Self { lanes, progress, sent: SendOutcomes::default() }
    }

    /// Sends all messages scheduled before `second` and waits for the responses.
    ///
    /// # Errors
    /// Returns [`Failure::Failed`] if a task panics.
    pub(crate) async fn send_until(&mut self, second: i64) -> Result<(), Failure> {
        let mut tasks = JoinSet::new();
        for mut lane in self.lanes.drain(..) {
            let progress = Arc::clone(&self.progress);
            tasks.spawn(async move {
                lane.send_until(second, &progress).await;
                lane
            });
        }
        while let Some(ended) = tasks.join_next().await {
            let mut lane = ended.map_err(|_| Failure::failed("a task panicked"))?;
            self.sent.add(std::mem::take(&mut lane.sent));
            self.lanes.push(lane);
        }
        Ok(())
    }
}

impl Lane {
    async fn send_until(&mut self, second: i64, progress: &Progress) {
        while self.waiting.front().is_some_and(|message| message.sent_at < second) {
            let Some(message) = self.waiting.pop_front() else { return };
            let fate = match message.body {
                Body::Hl7(bytes) => self.mllp.deliver(&bytes).await,
                Body::Http(call) => {
                    let method = if call.method == "PUT" { Method::PUT } else { Method::POST };
                    let mut question = HttpRequest::new(method, call.path, Bytes::from(call.body));
                    question.content_type = "application/fhir+json";
                    question.key = Some(call.key);
                    let delivered = delivery::deliver(&self.http, question).await;
                    match delivered.refused_entries.into_iter().next() {
                        Some(code) => DeliveryOutcome::Quarantined(code),
                        None => delivered.fate,
                    }
                }
            };
            self.sent.record_outcome(message.expected, fate);
            progress.add(1, &String::new);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incorrect_node_responses_are_counted_as_unexpected() {
        let mut sent = SendOutcomes::default();
        let code = || "MED-HL7-009".to_owned();
        sent.record_outcome(Expected::Taken, DeliveryOutcome::Accepted);
        sent.record_outcome(Expected::Repeated, DeliveryOutcome::Duplicate);
        sent.record_outcome(Expected::Repeated, DeliveryOutcome::Accepted);
        sent.record_outcome(Expected::Quarantined, DeliveryOutcome::Quarantined(code()));
        assert!(sent.unexpected.is_empty());
        sent.record_outcome(Expected::Taken, DeliveryOutcome::Quarantined(code()));
        sent.record_outcome(Expected::Quarantined, DeliveryOutcome::Accepted);
        sent.record_outcome(Expected::Taken, DeliveryOutcome::Duplicate);
        let mut total = SendOutcomes::default();
        total.add(sent);
        assert_eq!((total.messages, total.repeats), (7, 2));
        assert_eq!(total.quarantined["MED-HL7-009"], 1);
        let unexpected: Vec<&str> = total.unexpected.keys().map(String::as_str).collect();
        assert_eq!(
            unexpected,
            [
                "a malformed message was accepted",
                "a valid message was quarantined with MED-HL7-009",
                "a valid message was treated as a duplicate",
            ]
        );
    }
}
