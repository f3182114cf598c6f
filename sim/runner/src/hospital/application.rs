//! An application that writes results over FHIR with its own `Idempotency-Key`s. It retries
//! unanswered requests, and occasionally repeats an answered one or sends one twice concurrently.
//! Reusing a key for different content must be rejected.

use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use serde_json::Value;
use sim_world::HostContext;

use super::{BACKOFF_MS, ClientPlan, RecordedWrite, SharedLedger, heart_rate};
use crate::protocol_clients::{HttpRequest, http};
use crate::setup::http_address;

/// The effective time of all observations.
const AT: &str = "2025-12-31T12:00:00Z";
/// Maximum number of attempts per write.
const ATTEMPTS_MAX: usize = 40;

/// Returns the host program of an application.
pub(crate) fn application_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let application = Application { plan: plan.clone(), ledger: Rc::clone(&ledger), context };
        async move {
            Box::pin(application.work()).await;
            application.context.leave();
        }
        .boxed_local()
    }
}

struct Application {
    plan: ClientPlan,
    ledger: SharedLedger,
    context: HostContext,
}

/// A write with its idempotency key.
struct IdempotentWrite {
    /// The idempotency key, which is also the principal in the audit log.
    name: String,
    patient: u64,
    body: Value,
}

/// The outcome of an attempt, from the client's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteOutcome {
    Done,
    Refused,
    /// No node gave a conclusive response.
    Not,
}

impl Application {
    async fn work(&self) {
        self.plan.wait_for_start(&self.context).await;
        let rng = &self.context.rng;
        let mut number = 0;
        while self.context.time.monotonic_micros() < self.plan.ends_micros {
            let pick = rng.below(self.plan.patients.len() as u64);
            let patient = self.plan.patients[usize::try_from(pick).unwrap_or(0)];
            let name = format!("app-{}-{}-{number}", self.plan.client, self.context.incarnation);
            let write = IdempotentWrite {
                name,
                patient,
                body: heart_rate(&patient_key(patient), AT, 60 + rng.below(40)),
            };
            Box::pin(self.write(&write, number)).await;
            number += 1;
            self.plan.pause(&self.context).await;
        }
    }

    async fn write(&self, write: &IdempotentWrite, number: usize) {
        let is_impatient = self.context.rng.chance_permille(150);
        for turn in number..number + ATTEMPTS_MAX {
            let first = self.send_attempt(write, turn, &write.body);
            let answered = if is_impatient {
                let (one, other) =
                    tokio::join!(first, self.send_attempt(write, turn + 1, &write.body));
                if one == WriteOutcome::Not { other } else { one }
            } else {
                first.await
            };
            // A retry with identical content is not a misuse of the key.
            assert_ne!(answered, WriteOutcome::Refused, "a valid write was rejected");
            if answered == WriteOutcome::Done {
                return self.reuse_key(write, turn).await;
            }
            tokio::time::sleep(Duration::from_millis(BACKOFF_MS)).await;
        }
    }

    async fn reuse_key(&self, write: &IdempotentWrite, turn: usize) {
        match self.context.rng.below(10) {
            0..2 => {
                let again = self.send_attempt(write, turn + 1, &write.body).await;
                assert_ne!(again, WriteOutcome::Refused, "an identical retry was rejected");
            }
            2 => {
                let other = heart_rate(&patient_key(write.patient), AT, 30);
                let misused = self.send_attempt(write, turn, &other).await;
                assert_ne!(
                    misused,
                    WriteOutcome::Done,
                    "an idempotency key was accepted for different content"
                );
            }
            _ => {}
        }
    }

    async fn send_attempt(
        &self,
        write: &IdempotentWrite,
        turn: usize,
        body: &Value,
    ) -> WriteOutcome {
        let node = self.plan.nodes.at(turn, self.context.time.monotonic_micros());
        let now = || self.context.time.monotonic_micros();
        let invoked_at = now();
        let ask = HttpRequest {
            method: "POST",
            path: "/fhir/Observation",
            principal: &write.name,
            key: Some(&write.name),
            body: Some(body.clone()),
        };
        let status = http(&self.context.network, &http_address(node), ask).await;
        let status = status.ok().map(|answer| answer.status);
        self.ledger.borrow_mut().writes.push(RecordedWrite {
            principal: write.name.clone(),
            patient: patient_key(write.patient),
            invoked_at,
            completed_at: now(),
            status,
        });
        match status {
            Some(200 | 201) => WriteOutcome::Done,
            Some(400..=428 | 430..=499) => WriteOutcome::Refused,
            Some(_) | None => WriteOutcome::Not,
        }
    }
}

fn patient_key(number: u64) -> String {
    format!("app{number}")
}
