//! A clerk who handles rejected messages. Each message stays in quarantine until its repaired
//! version is accepted, exactly once. The same malformed message sent again is quarantined again.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use schema_types::ids::{CommandId, SourceId};
use serde_json::Value;
use sim_checks::{ClientId, ClientReply, Operation, Outcome};
use sim_world::HostContext;

use super::messages::{MessageKind, MessageSubject, SentMessage, generate_message};
use super::{CLERK, ClientPlan, SharedLedger};
use crate::protocol_clients::{HttpRequest, MllpConnection, http};
use crate::setup::{http_address, mllp_address};

/// Backoff before trying another node, in milliseconds.
const BACKOFF_MS: u64 = 200;
/// How long the clerk keeps polling for the outcome after the last message, in microseconds.
const FINAL_POLL_MICROS: u64 = 4_000_000;
/// The per mille chance that a message is resent, before or after its repair.
const RESEND_PERMILLE: u64 = 400;

/// Returns the host program of the clerk.
pub(crate) fn clerk_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let system = format!("DESK{}", context.incarnation);
        let clerk = Clerk { system, plan: plan.clone(), ledger: Rc::clone(&ledger), context };
        async move {
            clerk.plan.wait_for_start(&clerk.context).await;
            for number in 0.. {
                if clerk.process_message(number).await.is_none() {
                    break;
                }
                clerk.plan.pause(&clerk.context).await;
            }
            clerk.context.leave();
        }
        .boxed_local()
    }
}

struct Clerk {
    system: String,
    plan: ClientPlan,
    ledger: SharedLedger,
    context: HostContext,
}

/// A quarantined message.
#[derive(Debug, Clone, PartialEq, Eq)]
struct QuarantinedItem {
    id: String,
    attempts: u64,
    bytes: u64,
    is_settled: bool,
}

impl QuarantinedItem {
    fn read(item_json: &Value) -> Option<Self> {
        Some(Self {
            id: item_json["id"].as_str()?.to_owned(),
            attempts: item_json["attempts"].as_u64()?,
            bytes: item_json["bytes"].as_u64()?,
            is_settled: !item_json["resolved_at"].is_null(),
        })
    }
}

/// Returns the message with its PID segment emptied.
fn without_patient(message: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(message);
    let lines = text.split_inclusive('\r');
    lines
        .map(|line| if line.starts_with("PID|") { "PID|1\r" } else { line })
        .collect::<String>()
        .into()
}

impl Clerk {
    fn now(&self) -> u64 {
        self.context.time.monotonic_micros()
    }

    /// Takes one message through quarantine. Returns `None` when the client's time is up.
    async fn process_message(&self, number: u64) -> Option<()> {
        let patient = *self.plan.patients.first()?;
        let about =
            MessageSubject { system: &self.system, number, patient, now_micros: self.now() };
        let kind = if number == 0 { MessageKind::Admit } else { MessageKind::Vitals };
        let sent_message = generate_message(&self.context.rng, about, kind)?;
        let broken = without_patient(&sent_message.bytes);
        let mut known = BTreeSet::new();
        while self.now() < self.plan.ends_micros {
            self.send_broken_message(&broken).await?;
            if self.context.rng.chance_permille(RESEND_PERMILLE) {
                self.send_broken_message(&broken).await?;
            }
            let item = self.find(&known, broken.len() as u64).await?;
            self.repair(item.clone(), &sent_message, known.is_empty()).await?;
            known.insert(item.id);
            if !self.context.rng.chance_permille(RESEND_PERMILLE) {
                return Some(());
            }
        }
        None
    }

    /// Returns the next node after a backoff, or `None` when the time is up.
    async fn next_node(&self, turn: &mut usize, until_micros: u64) -> Option<u8> {
        if *turn > 0 {
            tokio::time::sleep(Duration::from_millis(BACKOFF_MS)).await;
        }
        *turn += 1;
        let now = self.now();
        (now < until_micros).then(|| self.plan.nodes.at(*turn, now))
    }

    /// Sends a malformed message until a node rejects it, which places it in quarantine.
    async fn send_broken_message(&self, bytes: &[u8]) -> Option<()> {
        let mut turn = 0;
        loop {
            let address = mllp_address(self.next_node(&mut turn, self.plan.ends_micros).await?);
            let Ok(mut line) = MllpConnection::open(&self.context.network, &address).await else {
                continue;
            };
            let Ok(answer) = line.exchange(bytes).await else { continue };
            assert_ne!(answer.code, "AA", "a message without a patient was accepted");
            if answer.error.is_some_and(|code| code.starts_with("MED-HL7")) {
                return Some(());
            }
        }
    }

    /// Retries a request until it succeeds.
    async fn request_until_ok(
        &self,
        method: &str,
        path: &str,
        principal: &str,
        body: Option<&str>,
    ) -> Option<Value> {
        let mut turn = 0;
        loop {
            // Work in progress continues for a short time after the end.
            let until_micros = self.plan.ends_micros + FINAL_POLL_MICROS;
            let address = http_address(self.next_node(&mut turn, until_micros).await?);
            let body = body.map(Value::from);
            let ask = HttpRequest { method, path, principal, key: None, body };
            match http(&self.context.network, &address, ask).await {
                Ok(answer) if answer.status == 200 => return Some(answer.body),
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Finds a quarantined item from this system that has the given length and is not in `known`.
    /// An earlier message may be quarantined again if one of its copies was delayed.
    async fn find(&self, known: &BTreeSet<String>, bytes: u64) -> Option<QuarantinedItem> {
        let source = format!("{}|H", self.system);
        let mut after = String::new();
        loop {
            let path = format!("/api/v1/quarantine?state=waiting{after}");
            let page = self.request_until_ok("GET", &path, CLERK, None).await?;
            let items = page["items"].as_array().into_iter().flatten();
            let mut own = items.filter(|item| item["source"] == source.as_str());
            if let Some(item) = own.find_map(|one| {
                QuarantinedItem::read(one).filter(|it| it.bytes == bytes && !known.contains(&it.id))
            }) {
                return Some(item);
            }
            let next = page["next"].as_str();
            assert!(next.is_some(), "a message was rejected but is not in quarantine");
            after = next.map(|next| format!("&after={next}")).unwrap_or_default();
        }
    }

    /// Replays the corrected message in place of the malformed one. `is_first` is true if the
    /// message has not been accepted before.
    async fn repair(
        &self,
        item: QuarantinedItem,
        sent_message: &SentMessage,
        is_first: bool,
    ) -> Option<()> {
        let text = String::from_utf8_lossy(&sent_message.bytes).into_owned();
        let path = format!("/api/v1/quarantine/{}", item.id);
        let desk = format!("desk-{}", self.context.incarnation);
        let mut item_json = item.clone();
        let mut tried = Vec::new();
        while !item_json.is_settled {
            // If the message was already accepted, this replay is a duplicate with a command id
            // that nothing else uses. It is sent as the clerk and not recorded as an attempt.
            let principal = if is_first { &desk } else { CLERK };
            if is_first {
                tried.push((item_json.attempts, self.record_attempt(&item_json, sent_message)));
            }
            let turn = usize::try_from(self.context.rng.below(60)).unwrap_or(0);
            let node = self.plan.nodes.at(turn, self.now());
            let ask = HttpRequest {
                method: "POST",
                path: &format!("{path}/replay"),
                principal,
                key: None,
                body: Some(Value::from(text.clone())),
            };
            // Ignore the response. Only the item's resolved state matters.
            drop(http(&self.context.network, &http_address(node), ask).await);
            if let Some((_, at)) = tried.last() {
                self.ledger.borrow_mut().operations[*at].completed_at = Some(self.now());
            }
            item_json =
                QuarantinedItem::read(&self.request_until_ok("GET", &path, CLERK, None).await?)?;
        }
        // A replay's command id includes the quarantined message's attempt count. Record success
        // only if that count never changed, since otherwise the successful id is uncertain.
        let is_one_name = tried.iter().all(|(attempts, _)| *attempts == item_json.attempts);
        if is_one_name {
            tried.last().iter().for_each(|(_, at)| self.record_success(*at));
        }
        Some(())
    }

    /// Records an attempt and returns its index in the ledger.
    fn record_attempt(&self, item: &QuarantinedItem, sent_message: &SentMessage) -> usize {
        let name = format!("{}.repair-{}-{}", sent_message.control_id, item.id, item.attempts);
        let mut ledger = self.ledger.borrow_mut();
        ledger.operations.push(Operation {
            client: ClientId(self.plan.client),
            source: SourceId::new(format!("{}|H", self.system)),
            command_id: CommandId::new(name),
            entity: sent_message.patient.clone(),
            others: Vec::new(),
            kind: sent_message.kind.clone(),
            order: None,
            invoked_at: self.now(),
            completed_at: None,
            outcome: Outcome::Unknown,
        });
        ledger.operations.len() - 1
    }

    /// Records that the message was accepted, by this attempt or an earlier one.
    fn record_success(&self, at: usize) {
        let mut ledger = self.ledger.borrow_mut();
        ledger.operations[at].completed_at = Some(self.now());
        ledger.operations[at].outcome =
            Outcome::Done(ClientReply { is_repeated: true, ..ClientReply::default() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_message_has_no_patient() {
        let whole = b"MSH|^~\\&|A\rPID|1||7^^^H^MR||Doe\rOBX|1\r";
        assert_eq!(without_patient(whole), b"MSH|^~\\&|A\rPID|1\rOBX|1\r");
    }
}
