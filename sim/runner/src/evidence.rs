//! Collects what a run left behind, for the checkers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use actors_audit::verify_inclusion;
use actors_runtime::SubmitError;
use actors_runtime::trail::{self, Stretch, TrailProof};
use actors_store::Store;
use node_app::audit_anchor::read as read_anchors;
use node_env::{Disk, Rng};
use node_store_embedded::{EmbeddedStore, Execution, Options};
use node_store_fdb::{FdbConfig, FdbStore};
use schema_types::audit::AuditDraft;
use schema_types::cluster::NodeId;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, EntityKind, ObservationId, SourceId, TenantId};
use schema_types::measure::Measure;
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use sim_checks::{
    AuditEvidence, Bounds, ClientId, ClientReply, CollectedText, Durable, Evidence, Findings,
    Operation, OperationKind, Outcome, ReadState, check_all, read_durable,
};
use sim_world::World;
use sim_world::fake::SeededRng;
use sim_world::fault::Planned;

use crate::hospital::{
    CANARY, CLERK, DUTY, FOLLOWER, GARBLED, MONITOR, OFFICER, OPERATOR, ReadSeen, SNOOP,
    SharedLedger, WriteSeen, is_sender,
};
use crate::plan::RunPlan;
use crate::report::ReportedViolation;
use crate::samples::merged;
use crate::scenario::{self, FinishedRun};
use crate::setup::{SharedSamples, Topology};
use crate::stores::{OWN_FOLDER, SERVED_FOLDER, STORE_HOST, Stores, decrypted};
use crate::{journal, log};

const SECOND: u64 = 1_000_000;
/// How old a record is without an anchor at most, microseconds of the world.
const ANCHOR_MICROS_MAX: i64 = 6_000_000;
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// What is left when a world has ended.
pub(crate) struct RunRemains<'a> {
    pub(crate) plan: &'a RunPlan,
    pub(crate) world: &'a World,
    pub(crate) seen: &'a SharedSamples,
    pub(crate) ledger: &'a SharedLedger,
    pub(crate) stores: &'a Stores,
}

/// The judgement on a run.
#[derive(Default)]
pub(crate) struct Judgement {
    pub(crate) violations: Vec<ReportedViolation>,
    pub(crate) unchecked: Vec<String>,
    pub(crate) figures: BTreeMap<String, u64>,
}

impl Judgement {
    /// What the checkers found.
    pub(crate) fn of(findings: Findings) -> Self {
        let violations = findings.violations.into_iter().map(|violation| ReportedViolation {
            property: violation.property.to_owned(),
            invariant: violation.invariant.to_owned(),
            detail: violation.detail,
            at_ms: violation.at_micros.map(|at| at / 1_000),
        });
        let unchecked = findings.unchecked.into_iter();
        let figures = findings.figures.into_iter();
        Self {
            violations: violations.collect(),
            unchecked: unchecked.map(|one| format!("{}: {}", one.property, one.reason)).collect(),
            figures: figures
                .map(|figure| (format!("{} {}", figure.property, figure.name), figure.value))
                .collect(),
        }
    }
}

/// Notes panics instead of printing them: each is a violation.
pub(crate) fn note_panics() {
    std::panic::set_hook(Box::new(|info| {
        let place =
            info.location().map_or_else(String::new, |at| format!("{}:{}", at.file(), at.line()));
        let what = info.payload_as_str().unwrap_or("");
        PANICS.lock().unwrap_or_else(PoisonError::into_inner).push(format!("{place}: {what}"));
    }));
}

/// Reads the disks and judges.
pub(crate) fn judge(left: &RunRemains<'_>) -> Judgement {
    let durable = match durable(left) {
        Ok(durable) => durable,
        Err(reason) => {
            let broken = ReportedViolation {
                property: "recovery".to_owned(),
                invariant: "ACK-1".to_owned(),
                detail: reason,
                at_ms: None,
            };
            return with_panics(Judgement { violations: vec![broken], ..Judgement::default() });
        }
    };
    let evidence = evidence(left, durable);
    journal::show(&evidence);
    let mut judged = Judgement::of(check_all(&evidence));
    ask_hook(left, &evidence, &mut judged);
    if matches!(left.plan.topology, Topology::Part(_)) && !is_busy_after_healing(&evidence) {
        judged.violations.push(ReportedViolation {
            property: "goodput-returns".to_owned(),
            invariant: "LIVE-1".to_owned(),
            detail: "nobody was answered after all trouble had ended".to_owned(),
            at_ms: None,
        });
    }
    judged.violations.extend(left.seen.borrow().broken.iter().map(|detail| ReportedViolation {
        property: "seen-from-inside".to_owned(),
        invariant: "OWN-1".to_owned(),
        detail: detail.clone(),
        at_ms: None,
    }));
    add_panics(&mut judged);
    judged
}

/// A trial without an answer shows nothing, whatever the properties say.
fn is_busy_after_healing(evidence: &Evidence) -> bool {
    evidence.history.iter().any(|operation| {
        matches!(operation.outcome, Outcome::Done(_))
            && operation.completed_at > Some(evidence.healed_at)
    })
}

/// What the scenario's own hook finds wrong.
fn ask_hook(left: &RunRemains<'_>, evidence: &Evidence, judged: &mut Judgement) {
    let hook = left.plan.hook.as_ref().and_then(|part| scenario::hook(&part.name));
    let Some(hook) = hook else { return };
    let ledger = left.ledger.borrow();
    for detail in hook.check(&FinishedRun { notes: &ledger.notes, evidence }) {
        judged.violations.push(ReportedViolation {
            property: hook.name().to_owned(),
            invariant: "of the scenario".to_owned(),
            detail,
            at_ms: None,
        });
    }
}

/// The judgement of a trial, and whatever panicked.
pub(crate) fn with_panics(mut judged: Judgement) -> Judgement {
    add_panics(&mut judged);
    judged
}

fn add_panics(judged: &mut Judgement) {
    for panic in PANICS.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
        judged.violations.push(ReportedViolation {
            property: "panic".to_owned(),
            invariant: "LIVE-1".to_owned(),
            detail: panic,
            at_ms: None,
        });
    }
}

/// Reads what the disks kept, or the FoundationDB cluster.
fn durable(left: &RunRemains<'_>) -> Result<Durable, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .map_err(|error| error.to_string())?;
    let _inside = runtime.enter();
    let rng = Arc::new(SeededRng::new(left.plan.seed));
    if let Some(cluster) = &left.stores.cluster {
        // Commits that nobody waits for any more may still take effect, as may an outage end.
        cluster.set_out(false);
        cluster.deliver_late();
        let outside =
            node_store_fdb::Environment { clock: left.world.clock(), rng: Arc::clone(&rng) as _ };
        let opening = FdbStore::open_over(cluster.clients(), FdbConfig::default(), outside);
        let store = runtime.block_on(opening).map_err(|error| error.to_string())?;
        let opened = runtime.block_on(left.stores.shared(store, rng));
        let opened = opened.map_err(|error| format!("keys are lost: {error}"))?;
        if let Some(sealed) = opened.sealed {
            left.stores.reader.get_or_init(|| sealed);
        }
        return runtime.block_on(read(&*opened.port)).map_err(|error| error.to_string());
    }
    let (host, folder) = match left.plan.topology {
        Topology::Served { .. } | Topology::Fdb { .. } => (STORE_HOST, SERVED_FOLDER),
        Topology::Alone | Topology::Part(_) => (1, OWN_FOLDER),
    };
    let disk = left.world.disk(host).ok_or_else(|| "no disk".to_owned())?;
    let disk = Arc::new(disk) as Arc<dyn Disk>;
    let environment = node_store_embedded::Environment {
        disk: Arc::clone(&disk),
        clock: Arc::new(sim_world::fake::ManualClock::new(0)),
        rng: Arc::clone(&rng) as Arc<dyn Rng>,
        execution: Execution::Inline,
    };
    let store = EmbeddedStore::open(environment, &Options::new(folder))
        .map_err(|error| format!("the store does not open after a power cut: {error}"))?;
    let mut rows = Arc::new(store) as Arc<dyn Store>;
    if left.plan.is_sealed {
        let opened = runtime.block_on(decrypted(rows, &(disk, rng)));
        rows = opened.map_err(|error| format!("keys are lost: {error}"))?.port;
    }
    runtime.block_on(read(&*rows)).map_err(|error| error.to_string())
}

/// All that is stored, and what the product's own report makes of the audit log.
async fn read(store: &dyn Store) -> Result<Durable, SubmitError> {
    let mut durable = read_durable(store).await?;
    let snapshot = store.begin().await?;
    let all = Stretch { entity: None, from: Timestamp::MIN, to: Timestamp::MAX };
    let mut reported = 0;
    trail::visit(&*snapshot, all, usize::MAX, |_| reported += 1).await?;
    durable.reported = Some(reported);
    let longest = durable.audit.iter().max_by_key(|(_, log)| log.records.len());
    if let Some((shard, log)) = longest {
        let index = log.records.len() as u64 / 3;
        let proof = trail::prove(&*snapshot, shard.0, index).await?;
        if proof.is_some_and(|proof| !leads_to_head(&proof, index)) {
            durable.damage.push("proof of an audit record: it leads to another head".to_owned());
        }
    }
    Ok(durable)
}

fn leads_to_head(proof: &TrailProof, index: u64) -> bool {
    let head = &proof.head.head;
    verify_inclusion(&proof.leaf_hash, index, head.size, &proof.path, &head.root).is_ok()
}

/// Whose audit records have no entry in the history: who is on duty, follows the alerts or runs the
/// cluster, clients of hooks, and systems that send what nobody can read.
fn apart() -> Vec<String> {
    let systems = [GARBLED, "unknown", "HOOK", OFFICER].map(|system| format!("mllp:{system}"));
    let people = [CLERK, DUTY, FOLLOWER, MONITOR, OFFICER, OPERATOR, SNOOP, scenario::PRINCIPAL]
        .map(str::to_owned);
    people.into_iter().chain(systems).collect()
}

fn evidence(left: &RunRemains<'_>, durable: Durable) -> Evidence {
    let seen = left.seen.borrow();
    let nodes = left.plan.topology.nodes();
    let id = |host: u8| seen.ids.get(&host).copied().unwrap_or_else(|| NodeId(u64::from(host)));
    let (commits, is_complete) = left.stores.take_commits();
    let is_served = left.plan.topology != Topology::Alone;
    let mut history = left.ledger.borrow().history();
    let sources = history.iter().map(|operation| &operation.source);
    let sound_sources = sources.filter(|source| is_sender(source)).cloned().collect();
    let reads = &left.ledger.borrow().reads;
    let read = read_operations(reads, (&history, &durable));
    history.extend(read);
    history.extend(written(&left.ledger.borrow().writes, &durable));
    // Bounds are times of the world; by a fast clock timers are due so much longer.
    let bounds = bounds(left.plan.topology);
    let ahead = u64::from(left.plan.wall_speed - 1) * bounds.drain_micros;
    let ahead = i64::try_from(ahead).unwrap_or(0);
    let wall = nodes.iter().filter_map(|host| left.world.wall_unix_micros(*host)).min();
    let ended_wall = Timestamp::from_unix_micros(wall.unwrap_or(0) - ahead);
    // Alone a node anchors in a file, every few seconds of its own time.
    let is_alone = !is_served;
    let disk = left.world.disk(1).filter(|_| is_alone);
    let anchors =
        disk.and_then(|disk| read_anchors(&disk, "/data".as_ref(), &seen.audit_keys).ok());
    let anchors = anchors.unwrap_or_default();
    let anchored_after = i64::from(left.plan.wall_speed) * ANCHOR_MICROS_MAX;
    Evidence {
        history,
        samples: merged(&seen.samples),
        commits,
        commits_complete: is_complete,
        faults: left.plan.faults.iter().map(|planned| fault(planned, id)).collect(),
        healed_at: left.plan.times.heal_micros,
        ended_at: left.plan.times.end_micros,
        ended_wall,
        counting: if is_served {
            let lost: Vec<u8> = left.world.lost().collect();
            nodes.iter().filter(|host| !lost.contains(host)).map(|host| id(*host)).collect()
        } else {
            BTreeSet::new()
        },
        durable,
        audit: AuditEvidence {
            public_keys: seen.audit_keys.clone(),
            anchors,
            head_interval: Some(actors_runtime::head_interval_leaves()),
            anchored_until: is_alone.then(|| ended_wall.plus_micros(-anchored_after)),
            // Logins, which clients repeat as they need them.
            sources_apart: [SourceId::new("rpc")].into(),
            principals_apart: apart(),
        },
        pages: left.plan.has_duty.then(|| left.ledger.borrow().pages.clone()),
        followed: left.ledger.borrow().followed.clone().into_iter().collect(),
        fed: left.ledger.borrow().fed.clone(),
        sound_sources,
        barred: left.ledger.borrow().barred.clone(),
        measured: left.ledger.borrow().measured.clone(),
        joined: left.ledger.borrow().joined.clone(),
        census: left.ledger.borrow().census.clone(),
        texts: vec![
            CollectedText { origin: "log".to_owned(), text: log::text() },
            CollectedText { origin: "cluster".to_owned(), text: left.stores.encrypted() },
        ],
        canaries: vec![Phi::new(CANARY.to_owned())],
        bounds,
    }
}

/// What is promised. Without elections and clients from outside things go on sooner.
fn bounds(topology: Topology) -> Bounds {
    let usual = Bounds {
        placement_micros: 15 * SECOND,
        rest_micros: 7 * SECOND,
        // Shards are placed by what is asked of them, and some clients still ask.
        moves_max: 1,
        spread_max: 2,
        drain_micros: 12 * SECOND,
        service_micros: 12 * SECOND,
        // Only a node that serves tells of alerts.
        alert_micros: 12 * SECOND,
        // Some hundred calls in a few seconds vary by a tenth.
        goodput_percent_min: 75,
        ..Bounds::default()
    };
    match topology {
        Topology::Part(_) => Bounds {
            rest_micros: 3 * SECOND,
            service_micros: 4 * SECOND,
            command_micros: 4 * SECOND,
            drain_micros: 7 * SECOND,
            // Before healing some send more at once than there is room for.
            goodput_percent_min: 30,
            ..usual
        },
        Topology::Alone | Topology::Served { .. } | Topology::Fdb { .. } => usual,
    }
}

fn fault(planned: &Planned, id: impl Fn(u8) -> NodeId) -> sim_checks::InjectedFault {
    let all = planned.host == STORE_HOST;
    sim_checks::InjectedFault {
        label: planned.fault.class(),
        nodes: if all { BTreeSet::new() } else { [id(planned.host)].into() },
        from: planned.at_micros,
        until: Some(planned.at_micros + planned.for_micros),
        wipes_disk: false,
    }
}

/// When what the clients reported was true.
fn observed_at(history: &[Operation]) -> BTreeMap<ObservationId, Timestamp> {
    let reported = history.iter().filter_map(|operation| match &operation.kind {
        OperationKind::Observe(observed) => Some(observed),
        OperationKind::Move { .. }
        | OperationKind::Part { .. }
        | OperationKind::Change
        | OperationKind::Read => None,
    });
    reported.flatten().map(|one| (one.observation.clone(), one.effective_at)).collect()
}

fn seen(read: &ReadSeen, times: &BTreeMap<ObservationId, Timestamp>) -> ReadState {
    let newest = read.newest.iter().filter_map(|(label, observation)| {
        let measure = Measure::ALL.iter().find(|measure| measure.label() == label)?;
        let id = ObservationId::new(observation.clone());
        let at = times.get(&id).copied().unwrap_or(Timestamp::MIN);
        Some((*measure, (at, id)))
    });
    ReadState { newest: newest.collect(), state_hash: None }
}

/// Writes of applications, with the names under which the audit log has them.
fn written(writes: &[WriteSeen], durable: &Durable) -> Vec<Operation> {
    let by_principal = by_principal(durable);
    let operation = |write: &WriteSeen| {
        let record = by_principal.get(write.principal.as_str());
        let patient = EntityId::new(TenantId::new("default"), EntityKind::Patient, &write.patient);
        let unnamed = || CommandId::new(write.principal.clone());
        let outcome = match write.status {
            Some(200 | 201) => {
                Outcome::Done(ClientReply { is_repeated: true, ..ClientReply::default() })
            }
            // Only the use of a name for something else is refused.
            Some(400..=428) => {
                Outcome::Refused { code: ErrorCode::CommandIdReused, is_judged: true }
            }
            Some(429 | 503) => Outcome::Refused { code: ErrorCode::Overloaded, is_judged: false },
            Some(_) | None => Outcome::Unknown,
        };
        Operation {
            client: ClientId(1_001),
            source: record.map_or_else(|| SourceId::new("fhir"), |record| record.source.clone()),
            command_id: record.map_or_else(unnamed, |record| record.command_id.clone()),
            entity: record.map_or(patient, |record| record.entity.clone()),
            others: Vec::new(),
            kind: OperationKind::Change,
            order: None,
            invoked_at: write.invoked_at,
            completed_at: Some(write.completed_at),
            outcome,
        }
    };
    writes.iter().map(operation).collect()
}

/// A record of each principal.
fn by_principal(durable: &Durable) -> BTreeMap<&str, &AuditDraft> {
    let records = durable.audit.values().flat_map(|log| &log.records);
    let records = records.filter(|(_, record)| !record.is_of_quarantine());
    records.map(|(_, record)| (record.principal.as_str(), record)).collect()
}

/// Reads, with the command ids under which the audit log has them.
fn read_operations(
    reads: &[ReadSeen],
    (history, durable): (&[Operation], &Durable),
) -> Vec<Operation> {
    let times = observed_at(history);
    let by_principal = by_principal(durable);
    let operation = |read: &ReadSeen| {
        let record = by_principal.get(read.principal.as_str());
        let unnamed = CommandId::new(format!("unrecorded-{}", read.principal));
        let patient = EntityId::new(TenantId::new("default"), EntityKind::Patient, &read.patient);
        let outcome = match read.status {
            Some(200) => {
                let seen = Some(seen(read, &times));
                Outcome::Done(ClientReply { seen, ..ClientReply::default() })
            }
            Some(404) => Outcome::Refused { code: ErrorCode::PatientUnknown, is_judged: true },
            Some(429 | 503) => Outcome::Refused { code: ErrorCode::Overloaded, is_judged: false },
            Some(_) | None => Outcome::Unknown,
        };
        Operation {
            client: ClientId(1_000),
            source: record.map_or_else(|| SourceId::new("api"), |record| record.source.clone()),
            command_id: record.map_or(unnamed, |record| record.command_id.clone()),
            entity: record.map_or(patient, |record| record.entity.clone()),
            others: Vec::new(),
            kind: OperationKind::Read,
            order: None,
            invoked_at: read.invoked_at,
            completed_at: Some(read.completed_at),
            outcome,
        }
    };
    reads.iter().map(operation).collect()
}
