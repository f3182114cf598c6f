//! The simulated world: hosts that advance together in small time steps, the network between them,
//! and the scheduled faults.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use schema_env::Clock;

use crate::fault::{Fault, PlannedFault, disk_failure};
use crate::host::{Host, Program};
use crate::net::{Link, NetCounts, Profile, SimNet};
use crate::seed::Seed;
use crate::time::HostTime;
use crate::trace::Trace;

/// A slow host runs for one step and then pauses for the rest of this period, in microseconds.
const SLOW_MICROS: u64 = 16_000;
/// The delay before a supervisor restarts a process that exited, in microseconds.
const SUPERVISOR_MICROS: u64 = 500_000;

const CLEAR: Link = Link { is_cut: false, delay_micros: 0, bytes_per_second: 0 };
/// A link that drops all traffic.
const CUT: Link = Link { is_cut: true, ..CLEAR };

/// A temporary fault to undo when it expires.
#[derive(Debug, Clone, Copy)]
enum FaultEnd {
    Link { from: u8, to: u8 },
    DiskFull { host: u8 },
    DiskStall { host: u8 },
}

/// A simulated world.
pub struct World {
    seed: Seed,
    now_micros: Arc<AtomicU64>,
    /// The length of a step. It never exceeds the minimum network latency, so hosts can run a step
    /// one after another without any host observing the future.
    step_micros: u64,
    steps: u64,
    net: SimNet,
    hosts: BTreeMap<u8, Host>,
    trace: Arc<Trace>,
    faults: Vec<PlannedFault>,
    next_fault: usize,
    endings: Vec<(u64, FaultEnd)>,
    injected: BTreeMap<&'static str, u64>,
    is_healed: bool,
    /// The amount by which wall clocks run faster than simulated time, in parts per million.
    ahead_ppm: i64,
    is_spare: Box<dyn Fn(u8) -> bool>,
}

impl World {
    /// Creates a world without hosts. `faults` must be sorted by time.
    #[must_use]
    pub fn new(seed: Seed, profile: Profile, faults: Vec<PlannedFault>, trace: Arc<Trace>) -> Self {
        Self {
            seed,
            now_micros: Arc::new(AtomicU64::new(0)),
            step_micros: profile.latency_min_micros.max(1),
            steps: 0,
            net: SimNet::new(seed, profile, Arc::clone(&trace)),
            hosts: BTreeMap::new(),
            trace,
            faults,
            next_fault: 0,
            endings: Vec::new(),
            injected: BTreeMap::new(),
            is_healed: false,
            ahead_ppm: 0,
            is_spare: Box::new(|_| true),
        }
    }

    /// Allows a machine to be lost only if `is_spare` returns true for it at that moment.
    #[must_use]
    pub fn with_loss_condition(mut self, is_spare: impl Fn(u8) -> bool + 'static) -> Self {
        self.is_spare = Box::new(is_spare);
        self
    }

    /// Runs the wall clocks of all hosts at `speed` times simulated time, so that timers due in
    /// minutes fire in seconds. Must be called before hosts are added.
    #[must_use]
    pub fn with_wall_speed(mut self, speed: u32) -> Self {
        self.ahead_ppm = (i64::from(speed) - 1) * 1_000_000;
        self
    }

    /// Adds a host and starts its process at `boots_at_micros`.
    pub fn add(&mut self, number: u8, boots_at_micros: u64, program: impl Program) {
        let time = Arc::clone(&self.now_micros);
        let mut host = Host::new(number, self.seed, time, Box::new(program));
        host.boots_at_micros = Some(boots_at_micros);
        host.time.set_drift_ppm(self.ahead_ppm);
        self.hosts.insert(number, host);
    }

    /// Returns the simulated time, in microseconds.
    #[must_use]
    pub fn now_micros(&self) -> u64 {
        self.now_micros.load(Ordering::SeqCst)
    }

    /// Returns a clock without skew or drift.
    #[must_use]
    pub fn clock(&self) -> Arc<HostTime> {
        Arc::new(HostTime::new(Arc::clone(&self.now_micros)))
    }

    /// Returns whether a process is running on the host.
    #[must_use]
    pub fn is_running(&self, host: u8) -> bool {
        self.hosts.get(&host).is_some_and(Host::is_running)
    }

    /// Returns the number of process starts on the host.
    #[must_use]
    pub fn incarnation(&self, host: u8) -> u64 {
        self.hosts.get(&host).map_or(0, |host| host.incarnation)
    }

    /// Returns a host's disk.
    #[must_use]
    pub fn disk(&self, host: u8) -> Option<schema_env::fake::FakeDisk> {
        self.hosts.get(&host).map(|host| host.disk.clone())
    }

    /// Returns a host's wall-clock time, in microseconds since 1970.
    #[must_use]
    pub fn wall_unix_micros(&self, host: u8) -> Option<i64> {
        self.hosts.get(&host).map(|host| host.time.wall_unix_micros())
    }

    /// Returns the permanently lost hosts.
    pub fn lost(&self) -> impl Iterator<Item = u8> + '_ {
        self.hosts.values().filter(|host| host.is_lost).map(|host| host.number)
    }

    /// Returns the number of injected faults per class.
    #[must_use]
    pub const fn injected(&self) -> &BTreeMap<&'static str, u64> {
        &self.injected
    }

    /// Returns the network's traffic counters.
    #[must_use]
    pub fn net_counts(&self) -> NetCounts {
        self.net.counts()
    }

    /// Returns the number of streams that are still referenced or have segments in flight.
    #[must_use]
    pub fn net_streams(&self) -> usize {
        self.net.streams()
    }

    /// Runs the simulation up to a time, calling `look` after each step.
    pub fn run_until(&mut self, until_micros: u64, mut look: impl FnMut(&Self)) {
        while self.now_micros() < until_micros {
            self.step();
            look(self);
        }
    }

    fn step(&mut self) {
        let now = self.now_micros();
        let next = now + self.step_micros;
        self.steps += 1;
        self.expire_faults(now);
        self.inject(now);
        self.boot(now);
        self.net.deliver(now, next);
        let is_slow_turn = self.steps.is_multiple_of((SLOW_MICROS / self.step_micros).max(1));
        for host in self.hosts.values() {
            let is_paused = host.paused_until_micros > now;
            let is_waiting = host.slow_until_micros > now && !is_slow_turn;
            if !is_paused && !is_waiting {
                host.step(next);
            }
        }
        self.now_micros.store(next, Ordering::SeqCst);
        self.reap_ended_hosts(next);
    }

    /// Shuts down the hosts that lost power or whose process exited during the step.
    fn reap_ended_hosts(&mut self, now: u64) {
        for host in self.hosts.values_mut().filter(|host| host.is_running()) {
            let (silently, after) =
                match (host.disk.is_powered(), host.has_ended() || host.disk.is_halted()) {
                    (false, _) => (true, host.boots_at_micros.unwrap_or(now + SUPERVISOR_MICROS)),
                    (true, true) => {
                        (false, host.boots_at_micros.unwrap_or(now + SUPERVISOR_MICROS))
                    }
                    (true, false) => continue,
                };
            self.trace.note(now, Some(host.number), "ended", &[u64::from(silently)], || {
                if silently { "power lost".to_owned() } else { "process exited".to_owned() }
            });
            let is_left = !silently && host.is_left();
            host.end(&self.net, silently);
            host.boots_at_micros = (!is_left).then_some(after.max(now));
        }
    }

    fn boot(&mut self, now: u64) {
        for host in self.hosts.values_mut() {
            if host.is_running() || host.boots_at_micros.is_none_or(|at| at > now) {
                continue;
            }
            if host.incarnation > 0 {
                // Close the files that the previous process left open, however it ended.
                restart_disk(&host.disk);
            }
            host.boot(self.seed, &self.net);
            host.arm_storm_fault(now);
            let incarnation = host.incarnation;
            self.trace.note(now, Some(host.number), "boot", &[incarnation], || {
                format!("incarnation {incarnation}")
            });
        }
    }

    fn inject(&mut self, now: u64) {
        while let Some(planned) = self.faults.get(self.next_fault).copied() {
            if planned.at_micros > now || self.is_healed {
                break;
            }
            self.next_fault += 1;
            self.apply(now, planned);
        }
    }

    /// Injects a fault now.
    fn apply(&mut self, now: u64, planned: PlannedFault) {
        let PlannedFault { host: number, for_micros, fault, .. } = planned;
        let others: Vec<u8> = self.hosts.keys().copied().filter(|host| *host != number).collect();
        let Some(host) = self.hosts.get_mut(&number) else { return };
        let is_gone_already = !host.is_running() && planned.fault != Fault::MachineLost;
        let is_needed = planned.fault == Fault::MachineLost && !(self.is_spare)(number);
        if is_gone_already || host.is_lost || is_needed {
            return;
        }
        let class = fault.class();
        *self.injected.entry(class).or_default() += 1;
        self.trace.note(now, Some(number), "fault", &[for_micros], || describe(class, &planned));
        let until = now + for_micros;
        match fault {
            Fault::Kill => {
                host.disk.halt();
                host.end(&self.net, false);
                host.boots_at_micros = Some(until);
            }
            Fault::PowerCut => {
                host.disk.cut_power();
                host.end(&self.net, true);
                host.boots_at_micros = Some(until);
            }
            Fault::DiskWiped => {
                host.disk.cut_power();
                host.end(&self.net, true);
                host.disk.restart();
                host.disk.wipe();
                host.boots_at_micros = Some(until);
            }
            Fault::MachineLost => {
                host.disk.cut_power();
                host.end(&self.net, true);
                (host.is_lost, host.boots_at_micros) = (true, None);
            }
            Fault::PowerCutAtIo { after } => host.ending_at_io(until).cut_power_after(after),
            Fault::KillAtIo { after } => host.ending_at_io(until).halt_after(after),
            Fault::RestartStorm => host.begin_storm(&self.net, until, now),
            Fault::Restart => {
                host.boots_at_micros = Some(until);
                host.ask_to_stop();
            }
            Fault::Pause => host.paused_until_micros = until,
            Fault::Slow => host.slow_until_micros = until,
            Fault::ClockJump { milliseconds } => host.time.jump_micros(milliseconds * 1_000),
            Fault::ClockDrift { ppm } => host.time.set_drift_ppm(ppm),
            Fault::DiskError { operation, after } => {
                let (operation, failure) = disk_failure(operation);
                host.disk.inject(operation, after, failure);
            }
            Fault::DiskFull => {
                host.disk.set_capacity_bytes(Some(host.disk.used_bytes()));
                self.endings.push((until, FaultEnd::DiskFull { host: number }));
            }
            Fault::DiskStall { milliseconds } => {
                host.sync_micros.fetch_max(milliseconds * 1_000, Ordering::SeqCst);
                self.endings.push((until, FaultEnd::DiskStall { host: number }));
            }
            Fault::Isolate => others.iter().for_each(|other| self.cut(number, *other, until)),
            Fault::CutWith { other } => self.cut(number, other, until),
            Fault::CutTo { other } => self.links(number, &[other], CUT, until),
            Fault::Lag { milliseconds: ms } => {
                self.links(number, &others, Link { delay_micros: ms * 1_000, ..CLEAR }, until);
            }
            Fault::Clog { bytes_per_second } => {
                self.links(number, &others, Link { bytes_per_second, ..CLEAR }, until);
            }
            Fault::Reset { other } => self.net.reset_between(number, other),
        }
    }

    fn cut(&mut self, one: u8, other: u8, until: u64) {
        self.link(one, other, CUT, until);
        self.link(other, one, CUT, until);
    }

    fn links(&mut self, from: u8, others: &[u8], link: Link, until: u64) {
        others.iter().for_each(|other| self.link(from, *other, link, until));
    }

    fn link(&mut self, from: u8, to: u8, link: Link, until: u64) {
        self.net.set_link(from, to, link);
        self.endings.push((until, FaultEnd::Link { from, to }));
    }

    fn expire_faults(&mut self, now: u64) {
        let mut left = Vec::new();
        for (until, ending) in std::mem::take(&mut self.endings) {
            if until > now {
                left.push((until, ending));
                continue;
            }
            self.undo(ending);
        }
        self.endings = left;
    }

    fn undo(&self, ending: FaultEnd) {
        match ending {
            FaultEnd::Link { from, to } => self.net.set_link(from, to, Link::default()),
            FaultEnd::DiskFull { host } => {
                if let Some(host) = self.hosts.get(&host) {
                    host.disk.set_capacity_bytes(None);
                }
            }
            FaultEnd::DiskStall { host } => {
                if let Some(host) = self.hosts.get(&host) {
                    host.reset_sync_latency();
                }
            }
        }
    }

    /// Ends all faults: restores links, resumes hosts, frees disk space and injects no further
    /// faults.
    pub fn heal(&mut self) {
        let now = self.now_micros();
        self.is_healed = true;
        self.trace.note(now, None, "heal", &[], || "no more faults".to_owned());
        for (_, ending) in std::mem::take(&mut self.endings) {
            self.undo(ending);
        }
        self.net.heal();
        for host in self.hosts.values_mut() {
            host.end_storm();
            host.paused_until_micros = 0;
            host.slow_until_micros = 0;
            host.disk.clear_faults();
            // Restart without delay, including hosts whose process is still shutting down.
            host.boots_at_micros = host.boots_at_micros.map(|at| at.min(now));
        }
    }

    /// Permanently cuts the power of the given hosts, all at once.
    pub fn cut_power(&mut self, hosts: &[u8]) {
        let now = self.now_micros();
        self.trace.note(now, None, "cut_power", &[], || format!("{hosts:?}"));
        for host in hosts.iter().filter_map(|host| self.hosts.get(host)) {
            host.disk.cut_power();
        }
        for number in hosts {
            if let Some(host) = self.hosts.get_mut(number) {
                host.end(&self.net, true);
                host.boots_at_micros = None;
                host.disk.restart();
            }
        }
    }
}

fn restart_disk(disk: &schema_env::fake::FakeDisk) {
    if disk.is_powered() {
        disk.restart_process();
    } else {
        disk.restart();
    }
}

fn describe(class: &str, planned: &PlannedFault) -> String {
    format!("{class} for {} ms: {:?}", planned.for_micros / 1_000, planned.fault)
}
