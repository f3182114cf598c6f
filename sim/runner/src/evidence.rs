//! Collects the evidence of a run for the checkers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use actors_audit::verify_inclusion;
use actors_runtime::SubmitError;
use actors_runtime::trail::{self, TrailProof, TrailRange};
use actors_store::Store;
use node_app::audit_anchor::read as read_anchors;
use node_store_embedded::{EmbeddedStore, Execution, Options};
use node_store_fdb::{FdbConfig, FdbStore};
use schema_env::{Disk, Rng};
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
use sim_world::fault::PlannedFault;

use crate::hospital::{
    CANARY, CLERK, DUTY, FOLLOWER, GARBLED, MONITOR, OFFICER, OPERATOR, RecordedRead,
    RecordedWrite, SNOOP, SharedLedger, is_sender,
};
use crate::plan::RunPlan;
use crate::report::ReportedViolation;
use crate::samples::merge_samples;
use crate::scenario::{self, FinishedRun};
use crate::setup::{STORE_HOST, SharedSamples, Topology};
use crate::stores::{OWN_FOLDER, SERVED_FOLDER, Stores, open_encrypted};
use crate::{journal, log};

const SECOND: u64 = 1_000_000;
/// The time within which an audit record must be covered by an anchor (a signed tree head saved
/// outside the store), in simulated microseconds.
const ANCHOR_MICROS_MAX: i64 = 6_000_000;
static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The state that remains after a simulation ends.
pub(crate) struct RunArtifacts<'a> {
    pub(crate) plan: &'a RunPlan,
    pub(crate) world: &'a World,
    pub(crate) seen: &'a SharedSamples,
    pub(crate) ledger: &'a SharedLedger,
    pub(crate) stores: &'a Stores,
}

/// The check results of a run.
#[derive(Default)]
pub(crate) struct RunVerdict {
    pub(crate) violations: Vec<ReportedViolation>,
    pub(crate) unchecked: Vec<String>,
    pub(crate) figures: BTreeMap<String, u64>,
}

impl RunVerdict {
    /// Converts the checkers' results.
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

/// Installs a hook that records panics instead of printing them. Each panic is a violation.
pub(crate) fn record_panics() {
    std::panic::set_hook(Box::new(|info| {
        let place =
            info.location().map_or_else(String::new, |at| format!("{}:{}", at.file(), at.line()));
        let what = info.payload_as_str().unwrap_or("");
        PANICS.lock().unwrap_or_else(PoisonError::into_inner).push(format!("{place}: {what}"));
    }));
}

/// Reads the disks and checks all properties.
pub(crate) fn check_run(left: &RunArtifacts<'_>) -> RunVerdict {
    let durable = match recover_durable(left) {
        Ok(durable) => durable,
        Err(reason) => {
            let broken = ReportedViolation {
                property: "recovery".to_owned(),
                invariant: "ACK-1".to_owned(),
                detail: reason,
                at_ms: None,
            };
            return with_panics(RunVerdict { violations: vec![broken], ..RunVerdict::default() });
        }
    };
    let evidence = collect_evidence(left, durable);
    journal::show(&evidence);
    let mut verdict = RunVerdict::of(check_all(&evidence));
    run_hook_checks(left, &evidence, &mut verdict);
    if matches!(left.plan.topology, Topology::Part(_)) && !is_busy_after_healing(&evidence) {
        verdict.violations.push(ReportedViolation {
            property: "goodput-returns".to_owned(),
            invariant: "LIVE-1".to_owned(),
            detail: "no request succeeded after the faults healed".to_owned(),
            at_ms: None,
        });
    }
    verdict.violations.extend(left.seen.borrow().broken.iter().map(|detail| ReportedViolation {
        property: "seen-from-inside".to_owned(),
        invariant: "OWN-1".to_owned(),
        detail: detail.clone(),
        at_ms: None,
    }));
    add_panics(&mut verdict);
    verdict
}

/// Returns whether any operation succeeded after the faults ended. A component trial without one
/// proves nothing, even if all properties pass.
fn is_busy_after_healing(evidence: &Evidence) -> bool {
    evidence.history.iter().any(|operation| {
        matches!(operation.outcome, Outcome::Done(_))
            && operation.completed_at > Some(evidence.healed_at)
    })
}

/// Adds the violations that the scenario's hook reports.
fn run_hook_checks(left: &RunArtifacts<'_>, evidence: &Evidence, verdict: &mut RunVerdict) {
    let hook = left.plan.hook.as_ref().and_then(|part| scenario::hook(&part.name));
    let Some(hook) = hook else { return };
    let ledger = left.ledger.borrow();
    for detail in hook.check(&FinishedRun { notes: &ledger.notes, evidence }) {
        verdict.violations.push(ReportedViolation {
            property: hook.name().to_owned(),
            invariant: "of the scenario".to_owned(),
            detail,
            at_ms: None,
        });
    }
}

/// Adds the recorded panics to the results of a trial.
pub(crate) fn with_panics(mut verdict: RunVerdict) -> RunVerdict {
    add_panics(&mut verdict);
    verdict
}

fn add_panics(verdict: &mut RunVerdict) {
    for panic in PANICS.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
        verdict.violations.push(ReportedViolation {
            property: "panic".to_owned(),
            invariant: "LIVE-1".to_owned(),
            detail: panic,
            at_ms: None,
        });
    }
}

/// Reads the durable state from the disks or from the FoundationDB cluster.
fn recover_durable(left: &RunArtifacts<'_>) -> Result<Durable, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .map_err(|error| error.to_string())?;
    let _inside = runtime.enter();
    let rng = Arc::new(SeededRng::new(left.plan.seed));
    if let Some(cluster) = &left.stores.cluster {
        // End any outage and apply delayed commits first, because commits that no caller awaits any
        // more may still take effect.
        cluster.set_outage(false);
        cluster.deliver_late();
        let outside =
            node_store_fdb::Environment { clock: left.world.clock(), rng: Arc::clone(&rng) as _ };
        let opening = FdbStore::open_over(cluster.clients(), FdbConfig::default(), outside);
        let store = runtime.block_on(opening).map_err(|error| error.to_string())?;
        let opened = runtime.block_on(left.stores.open_cluster_store(store, rng));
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
        let opened = runtime.block_on(open_encrypted(rows, disk, rng));
        rows = opened.map_err(|error| format!("keys are lost: {error}"))?.port;
    }
    runtime.block_on(read(&*rows)).map_err(|error| error.to_string())
}

/// Reads the entire store, and runs the product's own audit report and inclusion proof on it.
async fn read(store: &dyn Store) -> Result<Durable, SubmitError> {
    let mut durable = read_durable(store).await?;
    let snapshot = store.begin().await?;
    let all = TrailRange { entity: None, from: Timestamp::MIN, to: Timestamp::MAX };
    let mut reported = 0;
    trail::visit(&*snapshot, all, usize::MAX, |_| reported += 1).await?;
    durable.reported = Some(reported);
    let longest = durable.audit.iter().max_by_key(|(_, log)| log.records.len());
    if let Some((shard, log)) = longest {
        let index = log.records.len() as u64 / 3;
        let proof = trail::prove(&*snapshot, shard.0, index).await?;
        if proof.is_some_and(|proof| !leads_to_head(&proof, index)) {
            durable.damage.push(
                "the inclusion proof of an audit record does not match the tree head".to_owned(),
            );
        }
    }
    Ok(durable)
}

fn leads_to_head(proof: &TrailProof, index: u64) -> bool {
    let head = &proof.head.head;
    verify_inclusion(&proof.leaf_hash, index, head.size, &proof.path, &head.root).is_ok()
}

/// Returns the principals whose audit records have no history entry: the on-call clinician, the
/// alert subscriber, the operator, hook clients and senders of malformed messages.
fn untracked_principals() -> Vec<String> {
    let systems = [GARBLED, "unknown", "HOOK", OFFICER].map(|system| format!("mllp:{system}"));
    let people = [CLERK, DUTY, FOLLOWER, MONITOR, OFFICER, OPERATOR, SNOOP, scenario::PRINCIPAL]
        .map(str::to_owned);
    people.into_iter().chain(systems).collect()
}

fn collect_evidence(left: &RunArtifacts<'_>, durable: Durable) -> Evidence {
    let seen = left.seen.borrow();
    let nodes = left.plan.topology.nodes();
    let id = |host: u8| seen.ids.get(&host).copied().unwrap_or_else(|| NodeId(u64::from(host)));
    let (commits, is_complete) = left.stores.take_commits();
    let is_served = left.plan.topology != Topology::Alone;
    let mut history = left.ledger.borrow().history();
    let sources = history.iter().map(|operation| &operation.source);
    let sound_sources = sources.filter(|source| is_sender(source)).cloned().collect();
    let reads = &left.ledger.borrow().reads;
    let read = read_operations(reads, &history, &durable);
    history.extend(read);
    history.extend(write_operations(&left.ledger.borrow().writes, &durable));
    // Timers may fire up to `drain_micros` of simulated time late. An accelerated wall clock
    // advances further in that time, so subtract the excess from the final wall time.
    let bounds = bounds(left.plan.topology);
    let ahead = u64::from(left.plan.wall_speed - 1) * bounds.drain_micros;
    let ahead = i64::try_from(ahead).unwrap_or(0);
    let wall = nodes.iter().filter_map(|host| left.world.wall_unix_micros(*host)).min();
    let ended_wall = Timestamp::from_unix_micros(wall.unwrap_or(0) - ahead);
    // A standalone node writes anchors to a file every few seconds of its own time.
    let is_alone = !is_served;
    let disk = left.world.disk(1).filter(|_| is_alone);
    let anchors =
        disk.and_then(|disk| read_anchors(&disk, "/data".as_ref(), &seen.audit_keys).ok());
    let anchors = anchors.unwrap_or_default();
    let anchored_after = i64::from(left.plan.wall_speed) * ANCHOR_MICROS_MAX;
    Evidence {
        history,
        samples: merge_samples(&seen.samples),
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
            // Exclude the audit records of logins, which clients repeat as needed.
            sources_apart: [SourceId::new("rpc")].into(),
            principals_apart: untracked_principals(),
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
            CollectedText { origin: "cluster".to_owned(), text: left.stores.dump_ciphertext() },
        ],
        canaries: vec![Phi::new(CANARY.to_owned())],
        bounds,
    }
}

/// Returns the bounds for a topology. Recovery is faster without elections and external clients.
fn bounds(topology: Topology) -> Bounds {
    let usual = Bounds {
        placement_micros: 15 * SECOND,
        rest_micros: 7 * SECOND,
        // Allow one move and some imbalance, because shards are placed by load and some clients are
        // still sending requests.
        moves_max: 1,
        spread_max: 2,
        drain_micros: 12 * SECOND,
        service_micros: 12 * SECOND,
        // The same as `service_micros`, because only a node that is serving delivers alerts.
        alert_micros: 12 * SECOND,
        // The throughput of a few hundred calls over a few seconds varies by about 10%.
        goodput_percent_min: 75,
        ..Bounds::default()
    };
    match topology {
        Topology::Part(_) => Bounds {
            rest_micros: 3 * SECOND,
            service_micros: 4 * SECOND,
            command_micros: 4 * SECOND,
            drain_micros: 7 * SECOND,
            // The threshold is low because, before healing, some clients send bursts that exceed
            // the capacity.
            goodput_percent_min: 30,
            ..usual
        },
        Topology::Alone | Topology::Served { .. } | Topology::Fdb { .. } => usual,
    }
}

fn fault(planned: &PlannedFault, id: impl Fn(u8) -> NodeId) -> sim_checks::InjectedFault {
    let all = planned.host == STORE_HOST;
    sim_checks::InjectedFault {
        label: planned.fault.class(),
        nodes: if all { BTreeSet::new() } else { [id(planned.host)].into() },
        from: planned.at_micros,
        until: Some(planned.at_micros + planned.for_micros),
        wipes_disk: false,
    }
}

/// Returns the effective time of each observation that clients reported.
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

fn to_read_state(read: &RecordedRead, times: &BTreeMap<ObservationId, Timestamp>) -> ReadState {
    let newest = read.newest.iter().filter_map(|(label, observation)| {
        let measure = Measure::ALL.iter().find(|measure| measure.label() == label)?;
        let id = ObservationId::new(observation.clone());
        let at = times.get(&id).copied().unwrap_or(Timestamp::MIN);
        Some((*measure, (at, id)))
    });
    ReadState { newest: newest.collect(), state_hash: None }
}

/// Converts application writes to operations, using the command ids from the audit log.
fn write_operations(writes: &[RecordedWrite], durable: &Durable) -> Vec<Operation> {
    let by_principal = by_principal(durable);
    let operation = |write: &RecordedWrite| {
        let record = by_principal.get(write.principal.as_str());
        let patient = EntityId::new(TenantId::new("default"), EntityKind::Patient, &write.patient);
        let unnamed = || CommandId::new(write.principal.clone());
        let outcome = match write.status {
            Some(200 | 201) => {
                Outcome::Done(ClientReply { is_repeated: true, ..ClientReply::default() })
            }
            // The only expected rejection is the reuse of an idempotency key for different content.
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

/// Returns one audit record per principal.
fn by_principal(durable: &Durable) -> BTreeMap<&str, &AuditDraft> {
    let records = durable.audit.values().flat_map(|log| &log.records);
    let records = records.filter(|(_, record)| !record.is_of_quarantine());
    records.map(|(_, record)| (record.principal.as_str(), record)).collect()
}

/// Converts reads to operations, using the command ids from the audit log.
fn read_operations(
    reads: &[RecordedRead],
    history: &[Operation],
    durable: &Durable,
) -> Vec<Operation> {
    let times = observed_at(history);
    let by_principal = by_principal(durable);
    let operation = |read: &RecordedRead| {
        let record = by_principal.get(read.principal.as_str());
        let unnamed = CommandId::new(format!("unrecorded-{}", read.principal));
        let patient = EntityId::new(TenantId::new("default"), EntityKind::Patient, &read.patient);
        let outcome = match read.status {
            Some(200) => {
                let seen = Some(to_read_state(read, &times));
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
