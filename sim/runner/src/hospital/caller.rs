//! A system that reports results over the actor RPC API. It keeps a connection open, retries
//! unanswered calls with the same command id, and fails over to another node.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use node_client::{
    Client, ClientConfig, ClientError, Credentials, Execution, NewObservation, RetryPolicy,
};
use schema_env::Clock;
use schema_types::Decimal;
use schema_types::ids::{CommandId, EntityId, EntityKind, ObservationId, SourceId, TenantId};
use schema_types::measure::Measure;
use schema_types::time::Timestamp;
use sim_checks::{ClientId, ClientReply, Operation, OperationKind, Outcome, ReportedValue};
use sim_world::HostContext;
use sim_world::time::WORLD_BEGINS_UNIX_MICROS;

use super::{ClientPlan, SharedLedger, outcome_of_error};
use crate::setup::rpc_address;

/// Backoff after an attempt without a conclusive response, in milliseconds.
const BACKOFF_MS: u64 = 200;
/// Maximum number of attempts per result.
const ATTEMPTS_MAX: usize = 60;
/// Call deadline, in milliseconds.
const DEADLINE_MS: u64 = 5_000;
/// Maximum age of a reported result, in seconds.
const LATE_SECONDS: u64 = 600;

/// Returns the host program of an RPC client.
pub(crate) fn caller_program(
    plan: ClientPlan,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let principal = format!("caller-{}-{}", plan.client, context.incarnation);
        let caller =
            RpcReporter { principal, plan: plan.clone(), ledger: Rc::clone(&ledger), context };
        async move {
            Box::pin(caller.work()).await;
            caller.context.leave();
        }
        .boxed_local()
    }
}

struct RpcReporter {
    principal: String,
    plan: ClientPlan,
    ledger: SharedLedger,
    context: HostContext,
}

/// A result with its command id.
struct NamedResult {
    name: String,
    patient: String,
    observed: ReportedValue,
}

impl NamedResult {
    fn to_new_observation(&self) -> NewObservation {
        let at = self.observed.effective_at.unix_micros();
        let stated = NewObservation::quantity("8867-4", self.observed.value, "/min", at);
        let id = Some(self.observed.observation.as_str().to_owned());
        NewObservation { id, ..stated }.with_command_id(self.name.clone())
    }
}

impl RpcReporter {
    async fn work(&self) {
        self.plan.wait_for_start(&self.context).await;
        let (mut client, mut turn) = (None, self.plan.nodes.all.len() - 1);
        let mut number = 0;
        while self.context.time.monotonic_micros() < self.plan.ends_micros {
            let lab_result = self.next(number);
            for attempt in 0..ATTEMPTS_MAX {
                // Order is guaranteed only for first attempts over one connection (ORD-1).
                let order = (attempt == 0).then_some(number);
                if self.attempt_report(&mut client, turn, &lab_result, order).await {
                    break;
                }
                (client, turn) = (None, turn + 1);
                tokio::time::sleep(Duration::from_millis(BACKOFF_MS)).await;
            }
            number += 1;
            self.plan.pause(&self.context).await;
        }
    }

    fn next(&self, number: u64) -> NamedResult {
        let rng = &self.context.rng;
        let pick = rng.below(self.plan.patients.len() as u64);
        let patient = self.plan.patients[usize::try_from(pick).unwrap_or(0)];
        let now = i64::try_from(self.context.time.monotonic_micros()).unwrap_or(0);
        let late = i64::try_from(rng.below(LATE_SECONDS) * 1_000_000).unwrap_or(0);
        let at = WORLD_BEGINS_UNIX_MICROS + now - late;
        NamedResult {
            name: format!("call{number}"),
            patient: format!("H.{patient}"),
            observed: ReportedValue {
                observation: ObservationId::new(format!("{}-{number}", self.principal)),
                measure: Measure::HeartRate,
                value: Decimal::from(55 + rng.below(60)),
                effective_at: Timestamp::from_unix_micros(at),
            },
        }
    }

    /// Makes one attempt, and returns whether its outcome is final.
    async fn attempt_report(
        &self,
        client: &mut Option<Client>,
        turn: usize,
        lab_result: &NamedResult,
        order: Option<u64>,
    ) -> bool {
        let now = || self.context.time.monotonic_micros();
        let tenant = TenantId::new("default");
        let at = self.ledger.borrow().operations.len();
        self.ledger.borrow_mut().operations.push(Operation {
            client: ClientId(self.plan.client),
            source: SourceId::new(format!("rpc:{}", self.principal)),
            command_id: CommandId::new(lab_result.name.clone()),
            entity: EntityId::new(tenant, EntityKind::Patient, &lab_result.patient),
            others: Vec::new(),
            kind: OperationKind::Observe(vec![lab_result.observed.clone()]),
            order,
            invoked_at: now(),
            completed_at: None,
            outcome: Outcome::Unknown,
        });
        let sent = self.send_observation(client, turn, lab_result).await;
        let outcome = match sent {
            Ok(reply) => Outcome::Done(reply),
            Err(ClientError::Refused { code, .. }) => outcome_of_error(code),
            Err(_) => Outcome::Unknown,
        };
        let is_settled =
            matches!(outcome, Outcome::Done(_) | Outcome::Refused { is_judged: true, .. });
        let mut ledger = self.ledger.borrow_mut();
        ledger.answered += u64::from(matches!(outcome, Outcome::Done(_)));
        let operation = &mut ledger.operations[at];
        (operation.completed_at, operation.outcome) = (Some(now()), outcome);
        is_settled
    }

    async fn send_observation(
        &self,
        client: &mut Option<Client>,
        turn: usize,
        lab_result: &NamedResult,
    ) -> Result<ClientReply, ClientError> {
        if client.is_none() {
            let node = self.plan.nodes.at(turn, self.context.time.monotonic_micros());
            *client = Some(Client::connect(self.config(node)).await?);
        }
        let Some(client) = client else { return Err(ClientError::Closed) };
        let receipt = client.observe(&lab_result.patient, lab_result.to_new_observation()).await?;
        let (is_repeated, version) = (receipt.repeated, Some(receipt.sequence));
        Ok(ClientReply { is_repeated, version, ..ClientReply::default() })
    }

    fn config(&self, node: u8) -> ClientConfig {
        ClientConfig {
            address: rpc_address(node),
            credentials: Credentials::unproven(&self.principal),
            deadline_ms: DEADLINE_MS,
            // Disable automatic retries, so that each retry is recorded as a separate attempt.
            retry: RetryPolicy::NEVER,
            execution: Execution::Inline,
            network: Arc::clone(&self.context.network),
            rng: Arc::clone(&self.context.rng) as Arc<dyn schema_env::Rng>,
            ..ClientConfig::default()
        }
    }
}
