//! Clients that run inside a node. An unanswered request is retried with the same command id, by
//! any client on any node (ONCE-1).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use actors_core::{Authority, Envelope, Header};
use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply as PatientReply};
use actors_runtime::{Attachments, Outcome as Submitted, Runtime, SubmitError, trail};
use futures::future::{join_all, join3};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use schema_types::measure::Measure;
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;
use sim_checks::{ClientId, ClientReply, Operation, OperationKind, Outcome, ReadState};
use sim_world::HostContext;

use super::super::requests::{PatientRequest, RequestGenerator};
use super::moves::ShardMoves;
use crate::hospital::SharedLedger;
use crate::plan::{RunPlan, Timetable};
use crate::scenario;

/// The number of clients per node.
const CLIENTS: u32 = 2;
/// Maximum number of commands that a client sends concurrently.
const BATCH_MAX: u64 = 2;
/// The size of a burst of commands for one patient, which exceeds the in-flight limit.
const BURST: u64 = 32;
/// Bursts stop this long after healing, in microseconds.
const BURSTS_END_MICROS: u64 = 2_000_000;
/// Maximum interval between atomic two-patient changes, in milliseconds.
const GROUPS_MS: u64 = 800;
/// The first client number of the clients that send those changes.
const GROUP_CLIENT: u32 = 100;
/// The number of commands sent around the time of a shard move. The next constant is the interval
/// between them, in milliseconds.
const MOVE_RACE_COMMANDS: u64 = 12;
const MOVE_RACE_INTERVAL_MS: u64 = 9;
/// The first client number of the clients that send those commands.
const MOVE_RACE_CLIENT: u32 = 200;
/// The per mille of batches accompanied by a response that lists several patients.
const MULTI_PATIENT_PERMILLE: u64 = 50;
/// Maximum number of audit records searched per patient.
const RECORDS_MAX: usize = 10_000;
/// Maximum interval between batches, in milliseconds.
const PAUSE_MS: u64 = 300;
/// The per mille of batches that are reads.
const READS_PERMILLE: u64 = 250;

/// A request with its command id.
#[derive(Clone)]
struct NamedRequest {
    client: u32,
    source: SourceId,
    command_id: CommandId,
    ask: Rc<PatientRequest>,
    /// The position among its source's commands, or `None` for a retry.
    order: Option<u64>,
}

/// The state shared by all clients.
pub(super) struct RequestQueue {
    asker: RequestGenerator,
    serial: u64,
    unsure: Vec<NamedRequest>,
    /// In-flight attempts, by the host of their client.
    open: BTreeMap<u8, Vec<usize>>,
}

pub(super) type SharedQueue = Rc<RefCell<RequestQueue>>;

impl RequestQueue {
    pub(super) fn new(plan: &RunPlan) -> Self {
        let patients = usize::try_from(plan.patients).unwrap_or(1);
        Self {
            asker: RequestGenerator::new("s", patients, false),
            serial: 0,
            unsure: Vec::new(),
            open: BTreeMap::new(),
        }
    }
}

/// Runs the clients until no new work may start, then waits for the run to end.
pub(super) async fn work(
    runtime: &Runtime,
    context: &HostContext,
    queue: &SharedQueue,
    ledger: &SharedLedger,
    times: Timetable,
    moves: &ShardMoves,
) {
    close_abandoned_attempts(context, queue, ledger);
    let working = join_all(
        (0..CLIENTS).map(|client| work_as(runtime, context, client, queue, ledger, times)),
    );
    let hurrying = write_to_the_last_owner(runtime, context, queue, ledger, times, moves);
    join3(working, work_on_groups(runtime, context, queue, ledger, times), hurrying).await;
    std::future::pending().await
}

/// Runs a client that mostly writes to patients whose shard is being moved, through the node that
/// still believes it owns the shard.
async fn write_to_the_last_owner(
    runtime: &Runtime,
    context: &HostContext,
    queue: &SharedQueue,
    ledger: &SharedLedger,
    times: Timetable,
    moves: &ShardMoves,
) {
    let client = MOVE_RACE_CLIENT + u32::from(context.host);
    let source = SourceId::new(format!("c{client}x{}", context.incarnation));
    while context.time.world_micros() < times.heal_micros {
        let now = context.time.world_micros();
        let open = runtime.open_shards();
        let next = open.iter().filter_map(|shard| Some((moves.next_move(*shard, now)?, *shard)));
        let Some((at, shard)) = next.min() else {
            tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
            continue;
        };
        tokio::time::sleep(Duration::from_micros(at - now)).await;
        let patient =
            queue.borrow().asker.find_patient(|one| moves.shard_of(one.hash(), now) == shard);
        let Some(patient) = patient else { continue };
        let one = |number: u64| {
            let (source, patient) = (source.clone(), patient.clone());
            async move {
                tokio::time::sleep(Duration::from_millis(number * MOVE_RACE_INTERVAL_MS)).await;
                let named = {
                    let mut queue = queue.borrow_mut();
                    queue.serial += 1;
                    let ask = queue.asker.results(&context.rng, runtime.now(), patient);
                    let command_id = CommandId::new(format!("h{}", queue.serial));
                    NamedRequest { client, source, command_id, ask: Rc::new(ask), order: None }
                };
                attempt(runtime, context, named, queue, ledger).await;
            }
        };
        join_all((0..MOVE_RACE_COMMANDS).map(one)).await;
    }
}

/// Runs a client that changes two patients atomically, waiting if another group has locked either
/// of them.
async fn work_on_groups(
    runtime: &Runtime,
    context: &HostContext,
    queue: &SharedQueue,
    ledger: &SharedLedger,
    times: Timetable,
) {
    let client = GROUP_CLIENT + u32::from(context.host);
    let source = SourceId::new(format!("c{client}x{}", context.incarnation));
    while context.time.outside_micros() < times.last_micros {
        attempt_group(runtime, context, client, &source, queue, ledger).await;
        tokio::time::sleep(Duration::from_millis(context.rng.below(GROUPS_MS))).await;
    }
}

/// Completes the attempts of the node's previous incarnation with an unknown outcome, since its
/// clients no longer exist.
fn close_abandoned_attempts(context: &HostContext, queue: &SharedQueue, ledger: &SharedLedger) {
    let open = queue.borrow_mut().open.remove(&context.host).unwrap_or_default();
    let mut ledger = ledger.borrow_mut();
    for at in open {
        ledger.operations[at].completed_at = Some(context.time.outside_micros());
    }
}

async fn work_as(
    runtime: &Runtime,
    context: &HostContext,
    client: u32,
    queue: &SharedQueue,
    ledger: &SharedLedger,
    times: Timetable,
) {
    let client = u32::from(context.host) * CLIENTS + client;
    let source = SourceId::new(format!("c{client}x{}", context.incarnation));
    while context.time.outside_micros() < times.last_micros {
        if context.rng.chance_permille(MULTI_PATIENT_PERMILLE) {
            audit_multi_patient_read(runtime, context, queue, ledger).await;
        }
        let is_calm = context.time.outside_micros() > times.heal_micros + BURSTS_END_MICROS;
        let batch =
            next_batch(&mut queue.borrow_mut(), context, client, &source, is_calm, runtime.now());
        join_all(batch.into_iter().map(|named| attempt(runtime, context, named, queue, ledger)))
            .await;
        let pause = context.rng.below(PAUSE_MS);
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

fn next_batch(
    queue: &mut RequestQueue,
    context: &HostContext,
    client: u32,
    source: &SourceId,
    is_calm: bool,
    now: Timestamp,
) -> Vec<NamedRequest> {
    let rng = &context.rng;
    if !queue.unsure.is_empty() && rng.below(2) == 0 {
        return vec![queue.unsure.swap_remove(0)];
    }
    let is_question = rng.chance_permille(READS_PERMILLE);
    let mut batch = Vec::new();
    let is_burst = !is_calm && !is_question && rng.below(12) == 0;
    if is_burst {
        queue.asker.prefer_one(rng);
    }
    for _ in 0..if is_burst { BURST } else { 1 + rng.below(BATCH_MAX) } {
        let ask = if is_question {
            let patient = queue.asker.random_patient(rng).cloned();
            patient.map(|patient| PatientRequest {
                patient,
                command: Command::Read(Read::State),
                kind: OperationKind::Read,
            })
        } else {
            queue.asker.next(rng, now)
        };
        let Some(ask) = ask else { continue };
        queue.serial += 1;
        batch.push(NamedRequest {
            client,
            source: source.clone(),
            command_id: CommandId::new(format!("a{}", queue.serial)),
            ask: Rc::new(ask),
            order: Some(queue.serial),
        });
    }
    queue.asker.prefer_none();
    batch
}

/// Submits results for two patients atomically, as a FHIR transaction does.
async fn attempt_group(
    runtime: &Runtime,
    context: &HostContext,
    client: u32,
    source: &SourceId,
    queue: &SharedQueue,
    ledger: &SharedLedger,
) {
    let now = || context.time.outside_micros();
    let (asks, command_id) = {
        let mut queue = queue.borrow_mut();
        queue.serial += 1;
        let asks = queue.asker.pair(&context.rng, runtime.now());
        (asks, CommandId::new(format!("g{}", queue.serial)))
    };
    let Some((first, others)) = asks.split_first() else { return };
    let at = ledger.borrow().operations.len();
    ledger.borrow_mut().operations.push(Operation {
        client: ClientId(client),
        source: source.clone(),
        command_id: command_id.clone(),
        entity: first.patient.clone(),
        others: others.iter().map(|ask| ask.patient.clone()).collect(),
        kind: first.kind.clone(),
        order: None,
        invoked_at: context.time.step_began_micros(),
        completed_at: None,
        outcome: Outcome::Unknown,
    });
    queue.borrow_mut().open.entry(context.host).or_default().push(at);
    let outcome = match submit_together(runtime, &asks, source, &command_id).await {
        Ok(()) => Outcome::Done(ClientReply::default()),
        Err(error) => outcome_of_submit_error(&error),
    };
    if let Some(open) = queue.borrow_mut().open.get_mut(&context.host) {
        open.retain(|one| *one != at);
    }
    let mut ledger = ledger.borrow_mut();
    let operation = &mut ledger.operations[at];
    (operation.completed_at, operation.outcome) = (Some(now()), outcome);
}

/// Records one access that covers several patients. It must appear in each patient's audit trail
/// (AUD-1).
async fn audit_multi_patient_read(
    runtime: &Runtime,
    context: &HostContext,
    queue: &SharedQueue,
    ledger: &SharedLedger,
) {
    let (patients, command_id) = {
        let mut queue = queue.borrow_mut();
        queue.serial += 1;
        let asks = queue.asker.pair(&context.rng, runtime.now());
        let patients: Vec<EntityId> = asks.into_iter().map(|ask| ask.patient).collect();
        (patients, CommandId::new(format!("s{}", queue.serial)))
    };
    let Some(first) = patients.first() else { return };
    let record = AuditDraft {
        at: runtime.now(),
        // This principal's records have no entry in the history.
        principal: PrincipalId::new(scenario::PRINCIPAL),
        purpose: "TREAT".to_owned(),
        action: AuditAction::Read,
        entity: first.clone(),
        operation: "list".to_owned(),
        outcome: AuditOutcome::Done,
        source: SourceId::new("list"),
        command_id: command_id.clone(),
        message: None,
        sequence: 0,
        events: 0,
        client: None,
    };
    if runtime.record_touching(record, &patients).await.is_ok() {
        ledger.borrow_mut().disclosures.push((command_id, patients));
    }
}

/// Describes a patient whose audit trail does not contain a multi-patient access exactly once, if
/// there is one.
pub(super) async fn find_missing_access(
    runtime: &Runtime,
    ledger: &SharedLedger,
) -> Option<String> {
    let disclosures = ledger.borrow().disclosures.clone();
    let snapshot = runtime.snapshot().await.ok()?;
    for (command_id, patients) in disclosures {
        for patient in patients {
            let entries = trail::of_entity(&*snapshot, &patient, RECORDS_MAX).await.ok()?;
            let named = entries.iter().filter(|entry| entry.record.command_id == command_id);
            let times = named.count();
            if times != 1 {
                return Some(format!(
                    "the audit trail of {patient:?} contains {command_id} {times} times"
                ));
            }
        }
    }
    None
}

async fn submit_together(
    runtime: &Runtime,
    asks: &[PatientRequest],
    source: &SourceId,
    command_id: &CommandId,
) -> Result<(), SubmitError> {
    let mut group = runtime.group();
    let mut members = Vec::new();
    for ask in asks {
        let envelope = envelope(runtime, ask, source, command_id);
        members.push(group.prepare::<Patient>(envelope, Attachments::default()).await?);
    }
    group.commit().await?;
    for member in members {
        member.outcome().await?;
    }
    Ok(())
}

fn envelope(
    runtime: &Runtime,
    ask: &PatientRequest,
    source: &SourceId,
    command_id: &CommandId,
) -> Envelope<Command> {
    let header = Header {
        entity: ask.patient.clone(),
        source: source.clone(),
        command_id: command_id.clone(),
        content: MessageDigest::of(command_id.as_str().as_bytes()),
        principal: PrincipalId::new("nurse"),
        purpose: "TREAT".to_owned(),
        authority: Authority::Unproven,
        client: None,
        now: runtime.now(),
        message: None,
    };
    let command = ask.command.clone();
    Envelope { header, command }
}

async fn attempt(
    runtime: &Runtime,
    context: &HostContext,
    named: NamedRequest,
    queue: &SharedQueue,
    ledger: &SharedLedger,
) {
    let now = || context.time.outside_micros();
    let at = ledger.borrow().operations.len();
    ledger.borrow_mut().operations.push(Operation {
        client: ClientId(named.client),
        source: named.source.clone(),
        command_id: named.command_id.clone(),
        entity: named.ask.patient.clone(),
        others: Vec::new(),
        kind: named.ask.kind.clone(),
        order: named.order,
        invoked_at: context.time.step_began_micros(),
        completed_at: None,
        outcome: Outcome::Unknown,
    });
    queue.borrow_mut().open.entry(context.host).or_default().push(at);
    let is_change = named.ask.kind != OperationKind::Read;
    let envelope = envelope(runtime, &named.ask, &named.source, &named.command_id);
    let attachments = Attachments { once: is_change, ..Attachments::default() };
    let submitted = runtime.submit::<Patient>(envelope, attachments).await;
    let mut queue = queue.borrow_mut();
    if let Some(open) = queue.open.get_mut(&context.host) {
        open.retain(|one| *one != at);
    }
    if let Ok(Submitted::Done { reply, .. }) = &submitted {
        queue.asker.remember_alerts(&named.ask.patient, reply);
    }
    let outcome = outcome(submitted);
    let is_final = matches!(outcome, Outcome::Done(_) | Outcome::Refused { is_judged: true, .. });
    // Occasionally a client repeats a request that already has a response.
    if is_change && (!is_final || context.rng.below(20) == 0) {
        queue.unsure.push(NamedRequest { order: None, ..named });
    }
    let mut ledger = ledger.borrow_mut();
    ledger.answered += u64::from(matches!(outcome, Outcome::Done(_)));
    let operation = &mut ledger.operations[at];
    (operation.completed_at, operation.outcome) = (Some(now()), outcome);
}

fn outcome(submitted: Result<Submitted<PatientReply>, SubmitError>) -> Outcome {
    match submitted {
        Ok(Submitted::Done { reply, sequence }) => Outcome::Done(ClientReply {
            is_repeated: false,
            version: Some(sequence),
            digest: digest(Some(&reply)),
            seen: to_read_state(&reply),
        }),
        Ok(Submitted::Repeated { reply, sequence, .. }) => Outcome::Done(ClientReply {
            is_repeated: true,
            version: reply.is_some().then_some(sequence),
            digest: digest(reply.as_ref()),
            seen: None,
        }),
        Err(error) => outcome_of_submit_error(&error),
    }
}

fn outcome_of_submit_error(error: &SubmitError) -> Outcome {
    let code = error.code();
    match error {
        SubmitError::Rejected(_) | SubmitError::CommandIdReused => {
            Outcome::Refused { code, is_judged: true }
        }
        SubmitError::Overloaded { .. }
        | SubmitError::DiskFull
        | SubmitError::TooLarge { .. }
        | SubmitError::NotServed { .. } => Outcome::Refused { code, is_judged: false },
        SubmitError::Precondition
        | SubmitError::EntityFailed
        | SubmitError::OutcomeUnknown
        | SubmitError::StoreStopped { .. }
        | SubmitError::Damaged { .. }
        | SubmitError::ShuttingDown => Outcome::Unknown,
    }
}

/// Returns the digest of a write's reply, which must be the same for every retry.
fn digest(reply: Option<&PatientReply>) -> Option<MessageDigest> {
    let reply = reply.filter(|reply| matches!(reply, PatientReply::Done(_)))?;
    serde_json::to_vec(reply).ok().map(|bytes| MessageDigest::of(&bytes))
}

fn to_read_state(reply: &PatientReply) -> Option<ReadState> {
    let PatientReply::State(state) = reply else { return None };
    let newest = Measure::ALL.iter().filter_map(|measure| {
        let value = state.measures.get(measure)?.back()?;
        Some((*measure, (value.effective_at, value.observation.clone())))
    });
    Some(ReadState { newest: newest.collect(), state_hash: Some(hash(state)) })
}

fn hash(state: &PatientState) -> [u8; 32] {
    MessageDigest::of(&<Patient as actors_core::Entity>::encode_state(state)).0
}
