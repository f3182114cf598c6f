//! Faults as data. The list is generated from the seed before the run, and can be saved, shrunk and
//! replayed.

use schema_env::DiskOperation;
use schema_env::fake::{Fault as DiskFailure, SeededRng};
use serde::{Deserialize, Serialize};

use crate::seed::Seed;

/// A fault at one host or between two hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "fault", rename_all = "snake_case")]
pub enum Fault {
    /// The process is killed (kill -9). The kernel survives and retains written data.
    Kill,
    /// The power fails. Unsynced data may be lost, torn or retained.
    PowerCut,
    /// The power fails during the `after`-th mutating disk operation from now.
    PowerCutAtIo {
        /// The 1-based index of the operation.
        after: u64,
    },
    /// The process is killed during the `after`-th mutating disk operation from now.
    KillAtIo {
        /// The 1-based index of the operation.
        after: u64,
    },
    /// The process is killed, and killed again soon after each restart.
    RestartStorm,
    /// The process is stopped gracefully and then restarted.
    Restart,
    /// The process is paused (SIGSTOP). On resuming, it sees its clock jump by the entire pause.
    Pause,
    /// The process gets only a small share of CPU time.
    Slow,
    /// The host is partitioned from all others.
    Isolate,
    /// Traffic from the host to another is dropped. The reverse direction still works.
    CutTo {
        /// The other host.
        other: u8,
    },
    /// Traffic between the host and another is dropped in both directions.
    CutWith {
        /// The other host.
        other: u8,
    },
    /// All traffic from the host is delayed.
    Lag {
        /// The additional latency in milliseconds.
        milliseconds: u64,
    },
    /// The host's outgoing bandwidth is limited.
    Clog {
        /// The bandwidth in bytes per second.
        bytes_per_second: u64,
    },
    /// All streams between the host and another are reset.
    Reset {
        /// The other host.
        other: u8,
    },
    /// The wall clock jumps.
    ClockJump {
        /// The size of the jump in milliseconds, positive or negative.
        milliseconds: i64,
    },
    /// The wall clock runs fast or slow.
    ClockDrift {
        /// The drift in parts per million.
        ppm: i64,
    },
    /// One disk operation fails (EIO).
    DiskError {
        /// The operation: 0 for read, 1 for write, 2 for sync.
        operation: u8,
        /// The number of operations that succeed first.
        after: u64,
    },
    /// The disk is full for a while.
    DiskFull,
    /// The power fails, and the disk is replaced with an empty one.
    DiskWiped,
    /// The machine is lost permanently and not replaced.
    MachineLost,
    /// The disk responds slowly for a while.
    DiskStall {
        /// The duration of each sync in milliseconds.
        milliseconds: u64,
    },
}

/// A fault with its host and time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFault {
    /// The start time, in simulated microseconds.
    pub at_micros: u64,
    /// The affected host.
    pub host: u8,
    /// The duration of the fault or of the host's downtime, in microseconds. 0 for faults that end
    /// on their own.
    pub for_micros: u64,
    /// The kind of fault.
    #[serde(flatten)]
    pub fault: Fault,
}

impl Fault {
    /// Returns the name of the fault's class, as counted by sweeps.
    #[must_use]
    pub const fn class(&self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::PowerCut => "power_cut",
            Self::PowerCutAtIo { .. } => "power_cut_at_io",
            Self::KillAtIo { .. } => "kill_at_io",
            Self::RestartStorm => "restart_storm",
            Self::Restart => "restart",
            Self::Pause => "pause",
            Self::Slow => "slow",
            Self::Isolate => "isolate",
            Self::CutTo { .. } => "cut_one_way",
            Self::CutWith { .. } => "cut_both_ways",
            Self::Lag { .. } => "lag",
            Self::Clog { .. } => "clog",
            Self::Reset { .. } => "reset",
            Self::ClockJump { .. } => "clock_jump",
            Self::ClockDrift { .. } => "clock_drift",
            Self::DiskError { .. } => "disk_error",
            Self::DiskFull => "disk_full",
            Self::DiskWiped => "disk_wiped",
            Self::MachineLost => "machine_lost",
            Self::DiskStall { .. } => "disk_stall",
        }
    }
}

/// All fault classes. The randomly generated ones come first, in the order in which swarm testing
/// enables or disables them. The last two are survivable only with other nodes, so a plan must add
/// them explicitly.
pub const CLASSES: [&str; 21] = [
    "kill",
    "power_cut",
    "power_cut_at_io",
    "kill_at_io",
    "restart_storm",
    "restart",
    "pause",
    "slow",
    "isolate",
    "cut_one_way",
    "cut_both_ways",
    "lag",
    "clog",
    "reset",
    "clock_jump",
    "clock_drift",
    "disk_error",
    "disk_full",
    "disk_stall",
    "disk_wiped",
    "machine_lost",
];
/// The number of randomly generated classes.
const DRAWN: usize = CLASSES.len() - 2;

/// The parameters for generating a list of faults.
#[derive(Debug, Clone)]
pub struct FaultParameters {
    /// Hosts that faults may hit.
    pub hosts: Vec<u8>,
    /// Hosts between which links exist.
    pub peers: Vec<u8>,
    /// The earliest and latest fault times, in simulated microseconds.
    pub between_micros: (u64, u64),
    /// The average number of faults.
    pub faults: u64,
    /// Fault classes to exclude.
    pub without: Vec<&'static str>,
}

/// Generates the list of faults for a seed. Each class is enabled or disabled for the entire run
/// (swarm testing, Groce et al. 2012).
#[must_use]
pub fn draw(seed: Seed, hostility: &FaultParameters) -> Vec<PlannedFault> {
    let rng = seed.stream("faults");
    let mut classes: Vec<&str> =
        CLASSES[..DRAWN].iter().copied().filter(|_| rng.below(2) == 0).collect();
    classes.retain(|class| !hostility.without.contains(class));
    if classes.is_empty() || hostility.hosts.is_empty() {
        return Vec::new();
    }
    let count = hostility.faults / 2 + rng.below(hostility.faults + 1);
    let mut planned: Vec<PlannedFault> =
        (0..count).map(|_| draw_one_fault(&rng, &classes, hostility)).collect();
    planned.sort_by_key(|planned| planned.at_micros);
    planned
}

fn pick<T: Copy>(rng: &SeededRng, from: &[T]) -> T {
    let at = usize::try_from(rng.below(from.len() as u64)).unwrap_or(0);
    from[at]
}

fn draw_one_fault(rng: &SeededRng, classes: &[&str], hostility: &FaultParameters) -> PlannedFault {
    let (first, last) = hostility.between_micros;
    let at_micros = first + rng.below(last.saturating_sub(first) + 1);
    let host = pick(rng, &hostility.hosts);
    let others: Vec<u8> = hostility.peers.iter().copied().filter(|peer| *peer != host).collect();
    let other = if others.is_empty() { host } else { pick(rng, &others) };
    let for_micros = 100_000 + rng.below(30) * rng.below(100) * 2_000;
    let milliseconds = 1 + rng.below(400);
    let signed = i64::try_from(rng.below(60_000)).unwrap_or(0) - 30_000;
    let fault = match pick(rng, classes) {
        "kill" => Fault::Kill,
        "power_cut" => Fault::PowerCut,
        "power_cut_at_io" => Fault::PowerCutAtIo { after: 1 + rng.below(40) },
        "kill_at_io" => Fault::KillAtIo { after: 1 + rng.below(40) },
        "restart_storm" => Fault::RestartStorm,
        "restart" => Fault::Restart,
        "pause" => Fault::Pause,
        "slow" => Fault::Slow,
        "isolate" => Fault::Isolate,
        "cut_one_way" => Fault::CutTo { other },
        "cut_both_ways" => Fault::CutWith { other },
        "lag" => Fault::Lag { milliseconds },
        "clog" => Fault::Clog { bytes_per_second: 2_000 + rng.below(100_000) },
        "reset" => Fault::Reset { other },
        "clock_jump" => Fault::ClockJump { milliseconds: signed },
        "clock_drift" => Fault::ClockDrift { ppm: signed },
        "disk_error" => {
            let operation = u8::try_from(rng.below(3)).unwrap_or(0);
            Fault::DiskError { operation, after: rng.below(20) }
        }
        "disk_full" => Fault::DiskFull,
        _ => Fault::DiskStall { milliseconds: 1 + milliseconds / 4 },
    };
    PlannedFault { at_micros, host, for_micros, fault }
}

/// Returns the disk operation and failure for a [`Fault::DiskError`].
#[must_use]
pub const fn disk_failure(operation: u8) -> (DiskOperation, DiskFailure) {
    match operation {
        0 => (DiskOperation::Read, DiskFailure::Io),
        1 => (DiskOperation::Write, DiskFailure::Io),
        _ => (DiskOperation::SyncData, DiskFailure::Io),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hostility() -> FaultParameters {
        FaultParameters {
            hosts: vec![1, 2, 3],
            peers: vec![1, 2, 3, 9],
            between_micros: (1_000, 9_000_000),
            faults: 20,
            without: vec!["disk_full"],
        }
    }

    #[test]
    fn fault_lists_are_deterministic_and_honour_exclusions() {
        let all: Vec<PlannedFault> =
            (0..200).flat_map(|seed| draw(Seed(seed), &hostility())).collect();
        let again: Vec<PlannedFault> =
            (0..200).flat_map(|seed| draw(Seed(seed), &hostility())).collect();
        assert_eq!(all, again);
        assert!(all.iter().all(|planned| (1_000..=9_000_000).contains(&planned.at_micros)));
        let seen = |class: &str| all.iter().any(|planned| planned.fault.class() == class);
        let missing: Vec<_> = CLASSES.into_iter().filter(|class| !seen(class)).collect();
        assert_eq!(missing, ["disk_full", "disk_wiped", "machine_lost"]);
    }

    #[test]
    fn fault_list_round_trips_through_json() {
        let list = draw(Seed(3), &hostility());
        assert!(!list.is_empty());
        let written = serde_json::to_string(&list).unwrap();
        assert_eq!(serde_json::from_str::<Vec<PlannedFault>>(&written).unwrap(), list);
    }
}
