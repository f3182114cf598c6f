//! Tests of reading alerts from the logs of both shards after a shard merge.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_audit::HeadSigner;
use actors_core::{Authority, Envelope, Header};
use actors_patient::Patient;
use actors_patient::command::{Command, ObservationReport, Read, Reply};
use actors_runtime::{Attachments, Runtime, RuntimeConfig, RuntimeParts, ShardGrant};
use actors_store::keys::{self, EntityRef, Family};
use actors_store::{CommitRequest, MemoryStore, Mutation, Store as _};
use schema_env::fake::ManualClock;
use schema_types::Decimal;
use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue, Provenance};
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::{
    CommandId, EntityId, EntityKind, MessageDigest, ObservationId, PrincipalId, ShardId, SourceId,
    TenantId,
};
use schema_types::measure::Measure;
use schema_types::quantity::Quantity;

use super::read_log_page;
use crate::service::follower::heads;

const GRACE_MS: u64 = 1_000;

async fn start() -> Runtime {
    start_on(&store()).await
}

fn store() -> Arc<MemoryStore> {
    Arc::new(MemoryStore::new(clock()))
}

fn clock() -> Arc<ManualClock> {
    Arc::new(ManualClock::new(1_780_000_000_000_000))
}

async fn start_on(store: &Arc<MemoryStore>) -> Runtime {
    let parts = RuntimeParts {
        store: Arc::<MemoryStore>::clone(store),
        clock: clock(),
        signer: Arc::new(HeadSigner::new(&[7; 32])),
        config: RuntimeConfig { opens_all_shards: false, ..RuntimeConfig::default() },
    };
    Runtime::start(parts).await.unwrap()
}

fn grant(shard: u16, range: HashRange) -> ShardGrant {
    let (inherits, retires) = (Vec::new(), Vec::new());
    ShardGrant { shard: ShardId(shard), range, epoch: Epoch(1), inherits, retires }
}

fn entity_ref(entity: &EntityId) -> EntityRef<'_> {
    let (hash, tenant, key) = (entity.hash(), entity.tenant().as_str(), entity.key());
    EntityRef { hash, tenant, kind: entity.kind().number(), key }
}

fn patient(number: usize) -> EntityId {
    EntityId::new(TenantId::new("t"), EntityKind::Patient, &format!("p{number}"))
}

async fn submit(runtime: &Runtime, entity: &EntityId, id: &str, command: Command) -> Reply {
    let header = Header {
        entity: entity.clone(),
        source: SourceId::new("test"),
        command_id: CommandId::new(id),
        content: MessageDigest::of(id.as_bytes()),
        principal: PrincipalId::new("tester"),
        purpose: "TREAT".to_owned(),
        authority: Authority::Unproven,
        client: None,
        now: runtime.now(),
        message: None,
    };
    let envelope = Envelope { header, command };
    let outcome = runtime.submit::<Patient>(envelope, Attachments::default()).await.unwrap();
    outcome.into_reply().unwrap()
}

/// Raises an alert: a potassium of 7.5 mmol/L is critical.
async fn raise(runtime: &Runtime, entity: &EntityId, id: &str) {
    let value = Decimal::new(75, 1);
    let observation = Observation {
        id: ObservationId::new(id),
        code: Code {
            system: "http://loinc.org".to_owned(),
            code: "2823-3".to_owned(),
            display: String::new(),
        },
        category: "laboratory".to_owned(),
        value: ObservationValue::Quantity(Quantity { value, unit: "mmol/L".to_owned() }),
        measured: Some((Measure::Potassium, value)),
        effective_at: runtime.now(),
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: Provenance::default(),
        issues: Vec::new(),
        details: Default::default(),
    };
    let report = ObservationReport {
        operation: "oru-r01".to_owned(),
        patch: None,
        observations: vec![observation],
        provisional: true,
        labels: Vec::new(),
        visit: None,
        other_names: Default::default(),
    };
    let reply = submit(runtime, entity, id, Command::RecordObservations(Box::new(report))).await;
    assert!(matches!(&reply, Reply::Done(done) if done.alerts.len() == 1), "{reply:?}");
}

/// Acknowledges and resolves the alert, which produces two changes.
async fn settle(runtime: &Runtime, entity: &EntityId) {
    let Reply::State(state) = submit(runtime, entity, "look", Command::Read(Read::State)).await
    else {
        panic!("no state");
    };
    let alert = state.alerts.values().next().unwrap().id.clone();
    let take = Command::AcknowledgeAlert { alert: alert.clone() };
    submit(runtime, entity, "take", take).await;
    submit(runtime, entity, "end", Command::ResolveAlert { alert }).await;
}

/// ORD-1: the log with the largest backlog is read first, and here it contains the later changes.
#[tokio::test(start_paused = true)]
async fn changes_in_two_logs_are_read_in_patient_order_ord_1() {
    let runtime = start().await;
    runtime.open_shard(&grant(0, HashRange::WHOLE)).await.unwrap();
    let patients: Vec<_> = (0..8).map(patient).collect();
    for entity in &patients {
        raise(&runtime, entity, "high").await;
    }
    assert!(runtime.close_shard(ShardId(0), GRACE_MS).await);
    let former = vec![ShardId(0)];
    let joined =
        ShardGrant { inherits: former.clone(), retires: former, ..grant(1, HashRange::WHOLE) };
    runtime.open_shard(&joined).await.unwrap();
    for entity in &patients {
        settle(&runtime, entity).await;
    }
    let snapshot = runtime.snapshot().await.unwrap();
    let ends = heads(&*snapshot).await.unwrap();
    assert!(ends[1] > ends[0], "{ends:?}");
    for records_max in [1, 3, 10, u64::MAX] {
        let mut next = vec![0; ends.len()];
        let mut delivered: BTreeMap<EntityId, Vec<u64>> = BTreeMap::new();
        let mut is_at_end = false;
        // Each read advances by at least one record.
        for _ in 0..=ends.iter().sum() {
            let tenant = TenantId::new("t");
            let look = read_log_page(&*snapshot, &tenant, &mut next, &ends, records_max).await;
            let look = look.unwrap();
            for found in look.found {
                let sequences = found.changes.iter().map(|change| change.sequence);
                delivered.entry(found.patient).or_default().extend(sequences);
            }
            is_at_end = look.is_at_end;
            if is_at_end {
                break;
            }
        }
        assert!(is_at_end, "{records_max}: {next:?} of {ends:?}");
        assert_eq!(delivered.len(), patients.len());
        for (entity, sequences) in delivered {
            assert_eq!(sequences.len(), 3, "{entity:?}");
            assert!(sequences.is_sorted(), "{records_max}: {sequences:?}");
        }
    }
}

/// The audit records of an erased patient remain, but the events are gone, and the id may have been
/// reused since (KEY-1).
#[tokio::test(start_paused = true)]
async fn an_erased_patient_does_not_block_other_alerts_live_1() {
    let store = store();
    let runtime = start_on(&store).await;
    runtime.open_shard(&grant(0, HashRange::WHOLE)).await.unwrap();
    for (number, id) in [(0, "high"), (1, "high"), (2, "high"), (3, "high")] {
        raise(&runtime, &patient(number), id).await;
    }
    assert!(runtime.close_shard(ShardId(0), GRACE_MS).await);
    let erased = [patient(1), patient(2)];
    let rows = erased.iter().flat_map(|entity| {
        let entity = entity_ref(entity);
        let families = [Family::Journal, Family::Snapshot, Family::CommandDone];
        families.map(|family| Mutation::ClearRange { range: keys::entity_range(family, entity) })
    });
    let request = CommitRequest { mutations: rows.collect(), ..CommitRequest::default() };
    store.commit(request).await.unwrap();
    let runtime = start_on(&store).await;
    runtime
        .open_shard(&ShardGrant { epoch: Epoch(2), ..grant(0, HashRange::WHOLE) })
        .await
        .unwrap();
    raise(&runtime, &erased[1], "anew").await;
    let snapshot = runtime.snapshot().await.unwrap();
    let ends = heads(&*snapshot).await.unwrap();
    let (tenant, mut next) = (TenantId::new("t"), vec![0; ends.len()]);
    let look = read_log_page(&*snapshot, &tenant, &mut next, &ends, u64::MAX).await.unwrap();
    let delivered: Vec<EntityId> = look.found.into_iter().map(|found| found.patient).collect();
    assert_eq!(delivered, [patient(0), patient(3), patient(2)]);
    assert!(look.is_at_end);
}

/// LIVE-1: a shard that writes as fast as the reader reads does not monopolise the reader.
#[tokio::test(start_paused = true)]
async fn a_busy_shard_does_not_starve_others_live_1() {
    let runtime = start().await;
    let (lower, upper) = HashRange::WHOLE.split_at(1 << 63).unwrap();
    runtime.open_shard(&grant(0, lower)).await.unwrap();
    runtime.open_shard(&grant(1, upper)).await.unwrap();
    let (busy, calm): (Vec<_>, Vec<_>) =
        (0..64).map(patient).partition(|entity| lower.contains(entity.hash()));
    let (mut busy, mut next) = (busy.iter(), vec![0; 2]);
    for entity in &calm[..3] {
        raise(&runtime, entity, "high").await;
    }
    for _ in 0..8 {
        for entity in busy.by_ref().take(2) {
            raise(&runtime, entity, "high").await;
        }
        let snapshot = runtime.snapshot().await.unwrap();
        let ends = heads(&*snapshot).await.unwrap();
        read_log_page(&*snapshot, &TenantId::new("t"), &mut next, &ends, 2).await.unwrap();
    }
    assert!(next[1] > 0, "{next:?}");
}
