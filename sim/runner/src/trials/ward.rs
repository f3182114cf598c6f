//! Tests patient, device and facility entities without a node: their decisions, messages and
//! timers. Simulated days take milliseconds. The result is checked by the same checkers as a full
//! run, covering scores, alerts, merged records and the census (PAT-2, PAT-5, PAT-8), and devices
//! (DEV-1, DEV-5).

use std::collections::{BTreeMap, VecDeque};

use actors_core::{Context, Decision, Effect, Entity, Notice};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::keys::{EntityOwned, TimerKey};
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId};
use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};
use sim_checks::{
    ClientId, ClientReply, DeviceReading, Durable, Events, Evidence, Findings, JournalRow,
    Operation, Outcome, PROPERTIES, StoredSnapshot,
};
use sim_world::Seed;
use sim_world::fake::SeededRng;
use sim_world::time::WORLD_BEGINS_UNIX_MICROS;

use super::TrialChecker;
use super::bedside::Bedside;
use super::requests::{PatientRequest, RequestGenerator};
use crate::evidence::RunVerdict;
use crate::journal;
use crate::plan::RunPlan;

/// The properties that can be checked without a node.
const CHECKED_PROPERTIES: [&str; 11] = [
    "critical-is-alerted",
    "alerts-by-the-rules",
    "critical-alert-stands",
    "joined-records-agree",
    "census-right",
    "devices-speak-for-their-patient",
    "last-word-on-the-person",
    "last-word-on-a-value",
    "scores-right",
    "labelled-is-withheld",
    "state-is-the-fold",
];
/// The number of steps in a trial, not counting waits.
const STEPS: u64 = 500;
/// One in this many steps is preceded by a value whose clock may be wrong.
const CLOCK_SKEW_ONE_IN: u64 = 40;
/// The time that passes after the last step, long enough for every escalation to fire.
const LAST_MINUTES: i64 = 200;

pub(super) fn begin(plan: &RunPlan) -> TrialChecker {
    let seed = plan.seed;
    Box::new(move |_| {
        let lived = std::panic::catch_unwind(|| TrialWard::new(Seed(seed)).run_to_end());
        // The panic hook has already recorded the panic's message.
        lived.map_or_else(|_| RunVerdict::default(), |evidence| check_ward(&evidence))
    })
}

fn check_ward(evidence: &Evidence) -> RunVerdict {
    journal::show(evidence);
    let mut findings = Findings::default();
    for property in PROPERTIES.iter().filter(|property| CHECKED_PROPERTIES.contains(&property.name))
    {
        findings.extend((property.check)(evidence));
    }
    RunVerdict::of(findings)
}

/// An entity with its journal.
struct WardEntity<E: Entity> {
    state: E::State,
    sequence: u64,
    rows: Vec<JournalRow>,
}

impl<E: Entity> Default for WardEntity<E> {
    fn default() -> Self {
        Self { state: E::State::default(), sequence: 0, rows: Vec::new() }
    }
}

type WardEntities<E> = BTreeMap<EntityId, WardEntity<E>>;

/// An entity type that the ward trial can host.
trait HostedEntity: Entity {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self>;
    fn events(events: Vec<Self::Event>) -> Events;
}

impl HostedEntity for Patient {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self> {
        &mut ward.patients
    }

    fn events(events: Vec<Self::Event>) -> Events {
        Events::Patient(events)
    }
}

impl HostedEntity for Device {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self> {
        &mut ward.devices
    }

    fn events(events: Vec<Self::Event>) -> Events {
        Events::Device(events)
    }
}

impl HostedEntity for Facility {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self> {
        &mut ward.facilities
    }

    fn events(events: Vec<Self::Event>) -> Events {
        Events::Facility(events)
    }
}

struct TrialWard {
    rng: SeededRng,
    now: Timestamp,
    patients: WardEntities<Patient>,
    devices: WardEntities<Device>,
    facilities: WardEntities<Facility>,
    timers: BTreeMap<(EntityId, String), Timestamp>,
    /// Pending messages between entities, in order per sender (ORD-1).
    post: BTreeMap<EntityId, VecDeque<(EntityId, Notice)>>,
    commands: u64,
    history: Vec<Operation>,
    measured: Vec<DeviceReading>,
}

impl TrialWard {
    fn new(seed: Seed) -> Self {
        Self {
            rng: seed.stream("ward"),
            now: Timestamp::from_unix_micros(WORLD_BEGINS_UNIX_MICROS),
            patients: WardEntities::new(),
            devices: WardEntities::new(),
            facilities: WardEntities::new(),
            timers: BTreeMap::new(),
            post: BTreeMap::new(),
            commands: 0,
            history: Vec::new(),
            measured: Vec::new(),
        }
    }

    fn run_to_end(mut self) -> Evidence {
        let patients = 1 + usize::try_from(self.rng.below(5)).unwrap_or(0);
        let mut asker = RequestGenerator::new("w", patients, true);
        let (mut bedside, interval) = Bedside::new(&self.rng, "monitor");
        self.execute_command::<Device>(&bedside.device, "ward", interval);
        if let Some(heartbeat) = bedside.power_on(self.now) {
            self.execute_command::<Device>(&bedside.device, "ward", heartbeat);
        }
        let (mut spare, interval) = Bedside::new(&self.rng, "spare");
        let (spare_at, is_set_up_last) = (self.rng.below(2 * STEPS), self.rng.below(2) == 0);
        if !is_set_up_last {
            self.execute_command::<Device>(&spare.device, "ward", interval.clone());
        }
        for step in 0..STEPS {
            if step == spare_at {
                // Assign the spare device to a patient. It never sends anything.
                let worn = spare.change(&self.rng, self.now);
                self.execute_command::<Device>(&spare.device, "ward", worn);
                if is_set_up_last {
                    self.execute_command::<Device>(&spare.device, "ward", interval.clone());
                }
            }
            if self.rng.below(CLOCK_SKEW_ONE_IN) == 0 {
                let ask = asker.possibly_future_dated(&self.rng, self.now);
                self.submit_request(&mut asker, ask);
            }
            if let Some(ask) = asker.next(&self.rng, self.now) {
                self.submit_request(&mut asker, ask);
            }
            self.measure(&mut bedside);
            if self.rng.below(3) > 0 {
                self.deliver_one();
            }
            let micros = match self.rng.below(20) {
                0 => 12 * 60 * MICROS_PER_MINUTE,
                1..5 => 10 * MICROS_PER_MINUTE,
                _ => 20 * MICROS_PER_SECOND,
            };
            let passed = self.rng.below(micros.unsigned_abs());
            self.wait(i64::try_from(passed).unwrap_or(0));
        }
        let rest = bedside.end(self.now);
        self.execute_command::<Device>(&bedside.device, "ward", rest);
        self.deliver_all();
        // Unmerge records, to check their state once they are separate again.
        for ask in asker.unmerge_requests(&self.rng, self.now) {
            self.submit_request(&mut asker, ask);
        }
        self.deliver_all();
        self.wait(LAST_MINUTES * MICROS_PER_MINUTE);
        self.deliver_all();
        if self.rng.below(2) == 0 {
            let worn = bedside.change(&self.rng, self.now);
            self.execute_command::<Device>(&bedside.device, "ward", worn);
            self.deliver_all();
        }
        self.into_evidence()
    }

    fn measure(&mut self, bedside: &mut Bedside) {
        if self.rng.below(2) == 0 {
            return;
        }
        self.measured.extend(bedside.measure(&self.rng, self.now));
        if let Some(command) = bedside.next(&self.rng, self.now) {
            self.execute_command::<Device>(&bedside.device, "ward", command);
        }
    }

    fn submit_request(
        &mut self,
        asker: &mut RequestGenerator,
        PatientRequest { patient, command, kind }: PatientRequest,
    ) {
        let Some(reply) = self.execute_command::<Patient>(&patient, "ward", command) else {
            return;
        };
        asker.remember_alerts(&patient, &reply);
        let at = self.commands;
        self.history.push(Operation {
            client: ClientId(1),
            source: SourceId::new("ward"),
            command_id: CommandId::new(format!("c{at}")),
            entity: patient,
            others: Vec::new(),
            kind,
            order: None,
            invoked_at: at,
            completed_at: Some(at),
            outcome: Outcome::Done(ClientReply::default()),
        });
    }

    /// Executes a command on an entity. Returns `None` if it is rejected.
    fn execute_command<E: HostedEntity>(
        &mut self,
        entity: &EntityId,
        source: &str,
        command: E::Command,
    ) -> Option<E::Reply> {
        self.commands += 1;
        // Advance the clock, because copies of a value are distinguished by their send time.
        self.now = self.now.plus_micros(1);
        let source = SourceId::new(source);
        let command_id = CommandId::new(format!("c{}", self.commands));
        let mut kept = E::shelf(self).remove(entity).unwrap_or_default();
        let context = Context {
            entity,
            now: self.now,
            source: &source,
            command_id: &command_id,
            principal: &PrincipalId::new("nurse"),
            purpose: "TREAT",
            message: None,
            sequence: kept.sequence,
        };
        let decided = E::decide(&kept.state, &context, command);
        let mut answer = None;
        if let Ok(Decision { events, effects, reply, .. }) = decided {
            answer = Some(reply);
            self.apply_effects(entity, effects);
            let events: Vec<E::Event> = events.iter().map(round_trip_event::<E>).collect();
            for event in &events {
                E::evolve(&mut kept.state, event);
            }
            if !events.is_empty() {
                let (first_sequence, recorded_at) = (kept.sequence + 1, self.now);
                kept.sequence += events.len() as u64;
                let events = E::events(events);
                kept.rows.push(JournalRow {
                    first_sequence,
                    recorded_at,
                    source,
                    command_id,
                    message: None,
                    events,
                });
            }
        }
        if self.rng.below(16) == 0 {
            kept.state = round_trip_state::<E>(&kept.state);
        }
        E::shelf(self).insert(entity.clone(), kept);
        answer
    }

    fn apply_effects(&mut self, entity: &EntityId, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send { to, notice } => {
                    self.post.entry(entity.clone()).or_default().push_back((to, notice));
                }
                Effect::SetTimer { name, due } => {
                    self.timers.insert((entity.clone(), name), due);
                }
                Effect::CancelTimer { name } => {
                    self.timers.remove(&(entity.clone(), name));
                }
                Effect::PutResource { .. }
                | Effect::PutIndex(_)
                | Effect::ClearIndex(_)
                | Effect::Erase => {}
            }
        }
    }

    /// Advances time, firing timers as they become due.
    fn wait(&mut self, micros: i64) {
        let until = self.now.plus_micros(micros);
        loop {
            let next = self.timers.iter().min_by_key(|(_, due)| **due);
            let Some((place, due)) = next.filter(|(_, due)| **due <= until) else { break };
            let (place, due) = (place.clone(), *due);
            self.timers.remove(&place);
            self.now = self.now.max(due);
            let (of, name) = place;
            match of.kind() {
                EntityKind::Patient => self.fire::<Patient>(&of, &name, due),
                EntityKind::Facility => self.fire::<Facility>(&of, &name, due),
                EntityKind::Device => self.fire::<Device>(&of, &name, due),
            }
        }
        self.now = until;
    }

    fn fire<E: HostedEntity>(&mut self, entity: &EntityId, name: &str, due: Timestamp) {
        if let Some(command) = E::timer_command(name, due) {
            self.execute_command::<E>(entity, "timer", command);
        }
    }

    /// Delivers one pending `Notice` from one entity to another. Returns `false` if there is none.
    fn deliver_one(&mut self) -> bool {
        let senders = self.post.len() as u64;
        if senders == 0 {
            return false;
        }
        let at = usize::try_from(self.rng.below(senders)).unwrap_or(0);
        let Some(sender) = self.post.keys().nth(at).cloned() else { return false };
        let Some(queue) = self.post.get_mut(&sender) else { return false };
        let next = queue.pop_front();
        if queue.is_empty() {
            self.post.remove(&sender);
        }
        let Some((to, notice)) = next else { return true };
        match to.kind() {
            EntityKind::Patient => self.deliver_notice::<Patient>(&to, notice),
            EntityKind::Facility => self.deliver_notice::<Facility>(&to, notice),
            EntityKind::Device => self.deliver_notice::<Device>(&to, notice),
        }
        true
    }

    fn deliver_notice<E: HostedEntity>(&mut self, to: &EntityId, notice: Notice) {
        if let Some(command) = E::notice_command(notice) {
            self.execute_command::<E>(to, "outbox", command);
        }
    }

    fn deliver_all(&mut self) {
        while self.deliver_one() {}
    }

    fn into_evidence(self) -> Evidence {
        let timer = |((entity, name), due): ((EntityId, String), Timestamp)| TimerKey {
            shard: 0,
            due_unix_micros: due.unix_micros(),
            entity: EntityOwned {
                hash: entity.hash(),
                tenant: entity.tenant().as_str().to_owned(),
                kind: 0,
                key: entity.key().to_owned(),
            },
            name,
        };
        let timers = self.timers.into_iter().map(timer).collect();
        let mut durable = Durable { timers, ..Durable::default() };
        add_to_durable(&mut durable, self.patients);
        add_to_durable(&mut durable, self.devices);
        add_to_durable(&mut durable, self.facilities);
        Evidence {
            history: self.history,
            measured: self.measured,
            ended_at: u64::MAX,
            ended_wall: self.now,
            durable,
            ..Evidence::default()
        }
    }
}

/// Returns an event after a round trip through its storage encoding.
#[expect(clippy::expect_used, reason = "an event that cannot be decoded is a violation")]
fn round_trip_event<E: Entity>(event: &E::Event) -> E::Event {
    E::decode_event(&E::encode_event(event)).expect("an encoded event must decode")
}

/// Returns an entity's state after a round trip through its storage encoding, as when the entity is
/// evicted from memory and reloaded.
#[expect(clippy::expect_used, reason = "a state that cannot be decoded is a violation")]
fn round_trip_state<E: Entity>(state: &E::State) -> E::State {
    E::decode_state(&E::encode_state(state)).expect("an encoded state must decode")
}

fn add_to_durable<E: HostedEntity>(durable: &mut Durable, shelf: WardEntities<E>) {
    for (entity, WardEntity { state, sequence, rows }) in shelf {
        if sequence > 0 {
            let hash = MessageDigest::of(&E::encode_state(&state)).0;
            let snapshot = StoredSnapshot { sequence, state_hash: hash, found_hash: hash };
            durable.snapshots.insert(entity.clone(), snapshot);
        }
        durable.journals.insert(entity, rows);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ward_trials_pass_and_produce_many_rows() {
        for seed in 0..8 {
            let evidence = TrialWard::new(Seed(seed)).run_to_end();
            let rows: usize = evidence.durable.journals.values().map(Vec::len).sum();
            assert!(rows > 100, "{rows} rows");
            assert_eq!(check_ward(&evidence).violations, [], "seed {seed}");
        }
    }
}
