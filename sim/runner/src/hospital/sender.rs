//! A system that sends HL7 v2 messages over MLLP to any node, and retries each with the same
//! control id until it is acknowledged.

use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, SourceId};
use sim_checks::{ClientId, ClientReply, Operation, OperationKind, Outcome};
use sim_world::HostContext;
use sim_world::fake::SeededRng;

use super::messages::{
    MessageKind, MessageSubject, SentMessage, garbled_message, generate_message,
};
use super::{ClientPlan, Ledger, SharedLedger};
use crate::protocol_clients::{Acknowledgement, MllpConnection};
use crate::setup::mllp_address;

/// Backoff after a failed attempt, in milliseconds.
const BACKOFF_MS: u64 = 150;
/// Maximum number of attempts per message.
const ATTEMPTS_MAX: usize = 60;
/// The per mille of messages that are preceded by a malformed message.
const GARBLED_PERMILLE: u64 = 15;
/// The per mille of messages that are sent over two connections concurrently.
const TWICE_PERMILLE: u64 = 40;
/// One in this many messages concerns the pair of records that is merged and unmerged.
const TWINS_EVERY: u64 = 4;

/// The name prefix of sending systems.
const SYSTEM: &str = "SYS";

/// Returns whether a source is one of the sending systems, whose messages are always valid.
pub(crate) fn is_sender(source: &SourceId) -> bool {
    source.as_str().starts_with(SYSTEM)
}

/// Returns the host program of a sending system.
pub(crate) fn sender_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let sender = Sender {
            system: format!("{SYSTEM}{}X{}", plan.client, context.incarnation),
            plan: plan.clone(),
            ledger: Rc::clone(&ledger),
            context,
        };
        async move {
            sender.work().await;
            sender.context.leave();
        }
        .boxed_local()
    }
}

struct Sender {
    system: String,
    plan: ClientPlan,
    ledger: SharedLedger,
    context: HostContext,
}

/// The current connection, and the round-robin position for the next one.
#[derive(Default)]
struct Route {
    line: Option<MllpConnection>,
    turn: usize,
}

impl Sender {
    fn now(&self) -> u64 {
        self.context.time.monotonic_micros()
    }

    fn rng(&self) -> &SeededRng {
        &self.context.rng
    }

    async fn work(&self) {
        self.plan.wait_for_start(&self.context).await;
        let first = usize::try_from(self.plan.client).unwrap_or(0);
        let mut route = Route { line: None, turn: first };
        let mut number = 0;
        let mut twins = Twins::default();
        while self.now() < self.plan.ends_micros {
            if self.rng().chance_permille(GARBLED_PERMILLE) {
                self.send_garbled(&mut route).await;
            }
            let of_twins = self.plan.twins.filter(|_| number % TWINS_EVERY == TWINS_EVERY - 1);
            let (patient, kind) = match of_twins {
                Some(pair) => twins.next(pair),
                // The first message is always an admission.
                None if number == 0 => (self.patient(), MessageKind::Admit),
                None => (self.patient(), self.kind()),
            };
            let about =
                MessageSubject { system: &self.system, number, patient, now_micros: self.now() };
            if let Some(message) = generate_message(self.rng(), about, kind) {
                let is_done = self.deliver(&mut route, &message, number).await;
                if of_twins.is_some() {
                    twins.advance_step(is_done);
                }
            }
            number += 1;
            self.plan.pause(&self.context).await;
        }
    }

    /// Sends a malformed message, which must receive an ACK other than AA.
    async fn send_garbled(&self, route: &mut Route) {
        let bytes = garbled_message(self.rng());
        match self.exchange(route, &bytes, 1).await {
            Ok(answer) => assert_ne!(answer.code, "AA", "a malformed message was accepted"),
            Err(_) => route.line = None,
        }
    }

    fn patient(&self) -> u64 {
        let patients = &self.plan.patients;
        let is_hot = self.rng().chance_permille(400);
        let at = if is_hot { 0 } else { self.rng().below(patients.len() as u64) };
        patients[usize::try_from(at).unwrap_or(0)]
    }

    fn kind(&self) -> MessageKind {
        match self.rng().below(100) {
            0..57 => MessageKind::Vitals,
            57..60 => MessageKind::Fahrenheit,
            60..72 => MessageKind::Critical,
            72..80 => MessageKind::Admit,
            80..88 => MessageKind::Transfer,
            88..94 => MessageKind::Discharge,
            _ => MessageKind::Update,
        }
    }

    /// Sends a message until it is acknowledged, and occasionally once more afterwards. Returns
    /// whether it received a final ACK.
    async fn deliver(&self, route: &mut Route, message: &SentMessage, number: u64) -> bool {
        // Only single-command messages are sent twice concurrently. With several commands, each
        // copy could execute some of them, and it would be impossible to determine which.
        let is_hasty = self.rng().chance_permille(TWICE_PERMILLE) && message.further.is_empty();
        if is_hasty && Box::pin(self.deliver_twice(route, message)).await {
            return true;
        }
        for attempt in 0..ATTEMPTS_MAX {
            let at = self.record_attempt(message, (attempt == 0 && !is_hasty).then_some(number));
            let answer = self.send(route, message).await;
            let is_done = self.record_outcome(at, message, answer);
            if is_done {
                if self.rng().chance_permille(50) {
                    let again = self.record_attempt(message, None);
                    let answer = self.send(route, message).await;
                    if answer.is_err() {
                        // A late ACK could be mistaken for that of the next message, so drop the
                        // connection.
                        route.line = None;
                    }
                    self.record_outcome(again, message, answer);
                }
                return true;
            }
            route.line = None;
            route.turn += 1;
            let pause = BACKOFF_MS + self.rng().below(BACKOFF_MS);
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        false
    }

    /// Sends a message over two connections, like a system that restarts while its old connection
    /// is still being read.
    async fn deliver_twice(&self, route: &mut Route, message: &SentMessage) -> bool {
        let places = [self.record_attempt(message, None), self.record_attempt(message, None)];
        let turn = route.turn + usize::try_from(self.rng().below(2)).unwrap_or(0);
        let mut other = Route { line: None, turn };
        let (first, second) =
            tokio::join!(self.send(route, message), self.send(&mut other, message));
        if first.is_err() {
            route.line = None;
        }
        let is_done = self.record_outcome(places[0], message, first);
        self.record_outcome(places[1], message, second) || is_done
    }

    async fn send(
        &self,
        route: &mut Route,
        message: &SentMessage,
    ) -> std::io::Result<Acknowledgement> {
        let further = u32::try_from(message.further.len()).unwrap_or(0);
        self.exchange(route, &message.bytes, 1 + further).await
    }

    async fn exchange(
        &self,
        route: &mut Route,
        bytes: &[u8],
        commands: u32,
    ) -> std::io::Result<Acknowledgement> {
        if route.line.is_none() {
            let node = self.plan.nodes.at(route.turn, self.now());
            route.line =
                Some(MllpConnection::open(&self.context.network, &mllp_address(node)).await?);
        }
        let Some(line) = &mut route.line else {
            return Err(std::io::ErrorKind::NotConnected.into());
        };
        line.exchange_commands(bytes, commands).await
    }

    /// Records the start of an attempt, with one entry per command in the message. Returns the
    /// ledger index of the first entry.
    fn record_attempt(&self, message: &SentMessage, order: Option<u64>) -> usize {
        let now = self.now();
        let operation =
            |entity: &EntityId, command_id: &str, kind: OperationKind, order| Operation {
                client: ClientId(self.plan.client),
                source: SourceId::new(format!("{}|H", self.system)),
                command_id: CommandId::new(command_id),
                entity: entity.clone(),
                others: Vec::new(),
                kind,
                order,
                invoked_at: now,
                completed_at: None,
                outcome: Outcome::Unknown,
            };
        let mut ledger = self.ledger.borrow_mut();
        let at = ledger.operations.len();
        let first = operation(&message.patient, &message.control_id, message.kind.clone(), order);
        ledger.operations.push(first);
        let further = message.further.iter();
        let further =
            further.map(|(entity, id)| operation(entity, id, OperationKind::Change, None));
        ledger.operations.extend(further);
        at
    }

    /// Records the outcome of an attempt, and returns whether it is final.
    fn record_outcome(
        &self,
        at: usize,
        message: &SentMessage,
        answer: std::io::Result<Acknowledgement>,
    ) -> bool {
        let now = self.now();
        let (outcome, is_done) = match answer {
            Ok(answer) if answer.control_id != message.control_id => (Outcome::Unknown, false),
            Ok(answer) if answer.code == "AA" => {
                let reply = ClientReply { is_repeated: answer.is_repeat, ..ClientReply::default() };
                (Outcome::Done(reply), true)
            }
            Ok(answer) => outcome_of_nak(&answer),
            Err(_) => (Outcome::Unknown, false),
        };
        let mut ledger = self.ledger.borrow_mut();
        let Ledger { operations, unlooked, answered, .. } = &mut *ledger;
        if matches!(outcome, Outcome::Done(_)) {
            *answered += 1;
        }
        let last = message.further.len();
        for (place, operation) in operations.iter_mut().skip(at).take(1 + last).enumerate() {
            operation.completed_at = Some(now);
            // A rejection applies to the last command. The preceding commands took effect, in this
            // attempt or an earlier one.
            let is_before =
                place < last && matches!(outcome, Outcome::Refused { is_judged: true, .. });
            operation.outcome = match is_before {
                true => Outcome::Done(ClientReply { is_repeated: true, ..ClientReply::default() }),
                false => outcome.clone(),
            };
            // If a message is a duplicate, its second and later commands are not evaluated.
            if matches!(&outcome, Outcome::Done(reply) if reply.is_repeated) && place > 0 {
                unlooked.insert(at + place);
            }
        }
        is_done
    }
}

/// The state of a pair of records that receive results and are then merged and unmerged.
#[derive(Default)]
struct Twins {
    step: usize,
    are_joined: bool,
}

impl Twins {
    fn next(&self, [one, other]: [u64; 2]) -> (u64, MessageKind) {
        match self.step % 5 {
            0 => (one, MessageKind::Vitals),
            // Merge in the opposite direction, which must not create a cycle of records.
            3 if self.are_joined && self.step % 10 == 3 => {
                (other, MessageKind::Merge { retired: one })
            }
            1 if self.are_joined => (one, MessageKind::Critical),
            1 => (other, MessageKind::Vitals),
            2 if !self.are_joined => (one, MessageKind::Merge { retired: other }),
            4 if self.are_joined => (one, MessageKind::Unmerge { retired: other }),
            _ => (one, MessageKind::Vitals),
        }
    }

    /// Advances the state with the outcome of the last message.
    const fn advance_step(&mut self, is_done: bool) {
        if is_done {
            match self.step % 5 {
                2 => self.are_joined = true,
                4 => self.are_joined = false,
                _ => {}
            }
        }
        self.step += 1;
    }
}

/// Classifies a negative ACK, and returns whether it is final. A rejection by an entity is final,
/// unlike one due to overload or a missing owner. An uncertain store result counts as unknown.
fn outcome_of_nak(answer: &Acknowledgement) -> (Outcome, bool) {
    let code = answer.error.clone().unwrap_or_default();
    let Ok(code) = serde_json::from_value::<ErrorCode>(code.clone().into()) else {
        return (Outcome::Unknown, false);
    };
    let outcome = super::outcome_of_error(code);
    let is_judged = matches!(outcome, Outcome::Refused { is_judged: true, .. });
    (outcome, is_judged)
}
