//! The plan of a run. It is generated from a seed and can be saved and replayed.

use serde::{Deserialize, Serialize};
use sim_world::Seed;
use sim_world::fake::SeededRng;
use sim_world::fault::{self, Fault, FaultParameters, PlannedFault};
use sim_world::net::Profile;

use crate::hooks::HookConfig;
use crate::setup::{ComponentTrial, NodeSettings, STORE_HOST, Topology};

/// One second in microseconds.
pub(crate) const SECOND: u64 = 1_000_000;
/// The first host number used for clients.
pub(crate) const CLIENT_HOST: u8 = 20;
/// The wall clock speed in runs where timers should fire within seconds: one minute per simulated
/// second.
const WALL_SPEED: u32 = 60;
/// Fault classes that require a disk.
const DISK_FAULT_CLASSES: [&str; 6] =
    ["power_cut_at_io", "kill_at_io", "restart_storm", "disk_error", "disk_full", "disk_stall"];
/// The time allowed for alerts to arrive after the last client request, in seconds.
pub(crate) const ALERT_SECONDS: u64 = 15;
/// The time allowed for all other in-flight work, in seconds.
const DRAIN_SECONDS: u64 = 8;
/// The time allowed after healing for a cluster to converge and demonstrate stability, in seconds.
const REST_SECONDS: u64 = 24;

/// The phases of a run, in simulated microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Timetable {
    /// The time at which clients start working.
    pub(crate) work_micros: u64,
    /// The time at which faults start.
    pub(crate) faults_micros: u64,
    /// The time at which faults end.
    pub(crate) heal_micros: u64,
    /// The time after which clients start no new work.
    pub(crate) last_micros: u64,
    /// The time at which the run ends.
    pub(crate) end_micros: u64,
}

/// All parameters of a run. Generated from a seed, and can be saved and replayed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunPlan {
    pub(crate) seed: u64,
    pub(crate) topology: Topology,
    pub(crate) shards: u16,
    pub(crate) senders: u32,
    pub(crate) readers: u32,
    pub(crate) patients: u64,
    /// Whether an on-call clinician watches the alerts.
    pub(crate) has_duty: bool,
    /// Whether records are merged and unmerged.
    pub(crate) has_twins: bool,
    /// Whether an application writes with its own idempotency keys.
    pub(crate) has_application: bool,
    /// Whether a system reports over the actor RPC API.
    #[serde(default)]
    pub(crate) has_caller: bool,
    /// Whether a system subscribes to alerts over the actor RPC API.
    #[serde(default)]
    pub(crate) has_follower: bool,
    /// Whether a clerk repairs rejected messages.
    #[serde(default)]
    pub(crate) has_clerk: bool,
    /// Whether a privacy officer restricts records and has them erased.
    #[serde(default)]
    pub(crate) has_officer: bool,
    /// Whether devices measure patients.
    #[serde(default)]
    pub(crate) has_monitors: bool,
    /// Whether audit records go to a repository.
    #[serde(default)]
    pub(crate) has_repository: bool,
    /// Whether an operator moves shards and drains nodes.
    pub(crate) has_operator: bool,
    pub(crate) hook: Option<HookConfig>,
    pub(crate) idle_seconds_max: u64,
    pub(crate) snapshot_interval_events: u32,
    /// The node's request deadline, in milliseconds.
    pub(crate) deadline_ms: u64,
    /// Whether the embedded store is encrypted.
    #[serde(default)]
    pub(crate) is_sealed: bool,
    /// Whether some limits are set lower than in production.
    #[serde(default)]
    pub(crate) is_squeezed: bool,
    /// The speed of wall clocks relative to simulated time, so that timers fire during the run.
    pub(crate) wall_speed: u32,
    pub(crate) network: Profile,
    pub(crate) times: Timetable,
    pub(crate) faults: Vec<PlannedFault>,
}

/// The parts of a plan that are set explicitly rather than generated from the seed.
#[derive(Debug, Default)]
pub(crate) struct PlanOverrides {
    pub(crate) topology: Option<Topology>,
    /// The duration of the fault phase, in seconds.
    pub(crate) fault_seconds: Option<u64>,
    /// Fault classes to exclude.
    pub(crate) without: Vec<&'static str>,
}

/// Chooses the topology. Trials of a single component are favoured because they are cheap and most
/// bugs lie within one component.
fn topology(rng: &SeededRng) -> Topology {
    match rng.below(32) {
        0..4 => Topology::Alone,
        4..7 => Topology::Served { nodes: 3 },
        7 => Topology::Fdb { nodes: 3 },
        8..14 => Topology::Part(ComponentTrial::Shards),
        14..18 => Topology::Part(ComponentTrial::Ward),
        18..21 => Topology::Part(ComponentTrial::Plan),
        21..25 => Topology::Part(ComponentTrial::Store),
        25..28 => Topology::Part(ComponentTrial::Remote),
        _ => Topology::Part(ComponentTrial::Raft),
    }
}

/// Returns a seed's network profile in the absence of faults. Most have the latency of two sites in
/// one city.
fn network(seed: u64) -> Profile {
    let rng = Seed(seed).stream("network");
    Profile {
        // This is also the simulation step, so lower latency costs more CPU time.
        latency_min_micros: [2_000, 4_000, 4_000, 8_000, 8_000, 8_000]
            [usize::try_from(rng.below(6)).unwrap_or(0)],
        latency_spread_micros: rng.below(4_000),
        tail_permille: rng.below(30),
        tail_max_micros: rng.below(300_000),
        loss_permille: rng.below(2) * rng.below(20),
    }
}

fn has_lowered_limits(seed: u64) -> bool {
    Seed(seed).stream("limits").below(2) == 0
}

impl RunPlan {
    /// Generates the plan of a seed.
    pub(crate) fn draw(seed: u64) -> Self {
        Self::draw_with_overrides(seed, &PlanOverrides::default())
    }

    /// Generates the plan of a seed, subject to the overrides.
    pub(crate) fn draw_with_overrides(seed: u64, wanted: &PlanOverrides) -> Self {
        let rng = Seed(seed).stream("plan");
        let drawn = topology(&rng);
        let topology = wanted.topology.unwrap_or(drawn);
        if let Topology::Part(part) = topology {
            return Self::draw_trial(seed, part, wanted);
        }
        let is_alone = topology == Topology::Alone;
        let work = if is_alone { SECOND / 2 } else { 6 * SECOND };
        let fault_seconds = 6 + rng.below(8);
        let heal = work + wanted.fault_seconds.unwrap_or(fault_seconds) * SECOND;
        // Occasionally clients run long enough to show that throughput has recovered.
        let last = if rng.below(5) == 0 { 20 * SECOND } else { 6 * SECOND };
        let has_duty = rng.below(2) == 0;
        let waits = if has_duty { ALERT_SECONDS } else { DRAIN_SECONDS } * SECOND;
        let rests = if is_alone { 0 } else { REST_SECONDS * SECOND };
        let wall_speed = if rng.below(3) == 0 { WALL_SPEED } else { 1 };
        let times = Timetable {
            work_micros: work,
            faults_micros: work + if last > 6 * SECOND { 3 * SECOND } else { SECOND },
            heal_micros: heal,
            last_micros: heal + last,
            end_micros: heal + (last + waits).max(rests),
        };
        let mut without = wanted.without.clone();
        if wall_speed > 1 {
            without.extend(["clock_jump", "clock_drift"]);
        }
        let (mut hosts, mut peers) = (topology.nodes(), topology.nodes());
        if !is_alone {
            // Faults also hit the store, but less often than the nodes.
            hosts.extend_from_within(..);
            hosts.push(STORE_HOST);
            peers.push(STORE_HOST);
        } else {
            peers.push(CLIENT_HOST);
        }
        let hostility = FaultParameters {
            hosts,
            peers,
            between_micros: (times.faults_micros, times.heal_micros.saturating_sub(SECOND / 2)),
            faults: 22,
            without,
        };
        Self {
            seed,
            topology,
            shards: if is_alone { 4 } else { 6 },
            senders: 2 + u32::try_from(rng.below(3)).unwrap_or(0),
            readers: 1,
            patients: 4 + rng.below(8),
            has_duty,
            has_twins: rng.below(2) == 0,
            has_application: rng.below(2) == 0,
            has_caller: Seed(seed).stream("caller").below(2) == 0,
            // No subscriber runs if limits are lowered and wall clocks run at 60 times normal
            // speed, because it could not keep up with the alerts.
            has_follower: Seed(seed).stream("follower").below(2) == 0
                && (wall_speed == 1 || !has_lowered_limits(seed)),
            has_clerk: Seed(seed).stream("clerk").below(2) == 0,
            has_officer: Seed(seed).stream("officer").below(2) == 0,
            has_monitors: Seed(seed).stream("monitors").below(2) == 0,
            has_repository: Seed(seed).stream("repository").below(3) == 0,
            has_operator: !is_alone && rng.below(2) == 0,
            hook: None,
            idle_seconds_max: 1 + rng.below(8),
            snapshot_interval_events: 4 + u32::try_from(rng.below(40)).unwrap_or(0),
            deadline_ms: [2_000, 30_000][usize::try_from(rng.below(2)).unwrap_or(0)],
            is_sealed: Seed(seed).stream("sealed").below(2) == 0,
            is_squeezed: has_lowered_limits(seed),
            wall_speed,
            network: network(seed),
            times,
            faults: faults_of_hospital(&hostility, seed, topology, work),
        }
    }

    /// Generates the plan of a component trial, with many faults in a short time.
    fn draw_trial(seed: u64, part: ComponentTrial, wanted: &PlanOverrides) -> Self {
        let topology = Topology::Part(part);
        let rng = Seed(seed).stream("trial");
        // The ward trial has no machines that can fail, and uses its own clock.
        let has_machines = !topology.nodes().is_empty();
        let fault_seconds = wanted.fault_seconds.unwrap_or(4 + rng.below(6));
        // Raft must elect a leader first.
        let begins = if part == ComponentTrial::Raft { 9 } else { 1 };
        let heal_micros = if has_machines { (begins + fault_seconds) * SECOND } else { 0 };
        let end_micros = if has_machines { heal_micros + 8 * SECOND } else { 0 };
        let (mut hosts, mut without) = (topology.nodes(), wanted.without.clone());
        let mut peers = topology.nodes();
        if part == ComponentTrial::Remote {
            hosts.extend([STORE_HOST; 3]);
            peers.push(STORE_HOST);
        }
        if topology.is_on_fdb() {
            // These nodes have no disk, and faults hit the store less often than the nodes.
            hosts.extend_from_within(..);
            hosts.push(STORE_HOST);
            without.extend(DISK_FAULT_CLASSES);
        }
        let wall_speed =
            if part == ComponentTrial::Shards && rng.below(4) > 0 { WALL_SPEED } else { 1 };
        if wall_speed > 1 {
            without.extend(["clock_jump", "clock_drift"]);
        }
        let hostility = FaultParameters {
            hosts,
            peers,
            between_micros: (SECOND, heal_micros.saturating_sub(SECOND / 2)),
            faults: 32,
            without,
        };
        Self {
            seed,
            topology,
            shards: 0,
            senders: 0,
            readers: 0,
            patients: 4 + rng.below(30),
            has_duty: false,
            has_twins: false,
            has_application: false,
            has_caller: false,
            has_follower: false,
            has_clerk: false,
            has_officer: false,
            has_monitors: false,
            has_repository: false,
            has_operator: false,
            hook: None,
            idle_seconds_max: 1 + rng.below(4),
            snapshot_interval_events: 4 + u32::try_from(rng.below(40)).unwrap_or(0),
            deadline_ms: 3_000,
            is_sealed: false,
            is_squeezed: has_lowered_limits(seed),
            wall_speed,
            network: network(seed),
            times: Timetable {
                work_micros: 0,
                faults_micros: SECOND,
                heal_micros,
                last_micros: heal_micros + 5 * SECOND,
                end_micros,
            },
            faults: with_wiped_disk(fault::draw(Seed(seed), &hostility), seed, part, heal_micros),
        }
    }

    /// The shards and settings of its nodes.
    pub(crate) const fn settings(&self) -> NodeSettings {
        NodeSettings {
            topology: self.topology,
            shards: self.shards,
            idle_seconds_max: self.idle_seconds_max,
            deadline_ms: self.deadline_ms,
            has_repository: self.has_repository,
            snapshot_interval_events: self.snapshot_interval_events,
        }
    }
}

fn faults_of_hospital(
    hostility: &FaultParameters,
    seed: u64,
    topology: Topology,
    work_micros: u64,
) -> Vec<PlannedFault> {
    let drawn = fault::draw(Seed(seed), hostility);
    let faults = with_early_jump(drawn, hostility, seed, work_micros);
    with_lost_machine(faults, hostility, seed, topology)
}

/// May add a clock jump before any other fault, so that nothing else can explain its effects.
fn with_early_jump(
    mut faults: Vec<PlannedFault>,
    hostility: &FaultParameters,
    seed: u64,
    work_micros: u64,
) -> Vec<PlannedFault> {
    let rng = Seed(seed).stream("early-jump");
    let may_jump = !hostility.without.contains(&"clock_jump") && !faults.is_empty();
    if may_jump && rng.below(2) == 0 {
        let place = usize::try_from(rng.below(hostility.hosts.len() as u64)).unwrap_or(0);
        let host = hostility.hosts[place];
        let milliseconds = i64::try_from(rng.below(20_000)).unwrap_or(0) - 10_000;
        let fault = Fault::ClockJump { milliseconds };
        let at_micros = work_micros + rng.below(SECOND / 2);
        faults.insert(0, PlannedFault { at_micros, host, for_micros: 0, fault });
    }
    faults
}

/// May lose one of several nodes permanently. The others must continue without it (LIVE-1).
fn with_lost_machine(
    mut faults: Vec<PlannedFault>,
    hostility: &FaultParameters,
    seed: u64,
    topology: Topology,
) -> Vec<PlannedFault> {
    let rng = Seed(seed).stream("lost-machine");
    let nodes = topology.nodes();
    let may_be = nodes.len() > 2 && !hostility.without.contains(&"machine_lost");
    if may_be && rng.below(3) == 0 {
        let host = nodes[usize::try_from(rng.below(nodes.len() as u64)).unwrap_or(0)];
        let at_micros = hostility.between_micros.1 - rng.below(2 * SECOND);
        faults.push(PlannedFault { at_micros, host, for_micros: 0, fault: Fault::MachineLost });
        faults.sort_by_key(|planned| planned.at_micros);
    }
    faults
}

/// May wipe the disk of one of the three replicas.
fn with_wiped_disk(
    mut faults: Vec<PlannedFault>,
    seed: u64,
    part: ComponentTrial,
    heal_micros: u64,
) -> Vec<PlannedFault> {
    let rng = Seed(seed).stream("wiped-disk");
    if part == ComponentTrial::Raft && rng.below(2) == 0 {
        let at_micros = heal_micros / 2 + rng.below(heal_micros / 2);
        let host = 1 + u8::try_from(rng.below(3)).unwrap_or(0);
        faults.push(PlannedFault { at_micros, host, for_micros: SECOND, fault: Fault::DiskWiped });
        faults.sort_by_key(|planned| planned.at_micros);
    }
    faults
}
