//! Patients, devices and hospitals alone, without a node around them: their decisions, what they
//! tell each other and their timers, over days that take milliseconds. What is left is judged by
//! the same checkers as a whole run: scores, alerts, joined records, the census (PAT-2, PAT-5,
//! PAT-8) and devices (DEV-1, DEV-5).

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

use super::TrialJudge;
use super::bedside::Bedside;
use super::requests::{PatientRequest, RequestGenerator};
use crate::evidence::Judgement;
use crate::journal;
use crate::plan::RunPlan;

/// What can be said without a node.
const JUDGED: [&str; 11] = [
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
/// What somebody on a ward does until the trial is over, besides waiting.
const STEPS: u64 = 500;
/// Before one step in so many a value comes of which nobody knows whether its clock is right.
const DOUBTFUL_ONE_IN: u64 = 40;
/// After the last step so much time passes that every escalation has come.
const LAST_MINUTES: i64 = 200;

pub(super) fn begin(plan: &RunPlan) -> TrialJudge {
    let seed = plan.seed;
    Box::new(move |_| {
        let lived = std::panic::catch_unwind(|| TrialWard::new(Seed(seed)).live());
        // What a panic says is noted where all panics are.
        lived.map_or_else(|_| Judgement::default(), |evidence| judge(&evidence))
    })
}

fn judge(evidence: &Evidence) -> Judgement {
    journal::show(evidence);
    let mut findings = Findings::default();
    for property in PROPERTIES.iter().filter(|property| JUDGED.contains(&property.name)) {
        findings.extend((property.check)(evidence));
    }
    Judgement::of(findings)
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

/// A kind of entity that lives on a ward.
trait Inhabitant: Entity {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self>;
    fn events(events: Vec<Self::Event>) -> Events;
}

impl Inhabitant for Patient {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self> {
        &mut ward.patients
    }

    fn events(events: Vec<Self::Event>) -> Events {
        Events::Patient(events)
    }
}

impl Inhabitant for Device {
    fn shelf(ward: &mut TrialWard) -> &mut WardEntities<Self> {
        &mut ward.devices
    }

    fn events(events: Vec<Self::Event>) -> Events {
        Events::Device(events)
    }
}

impl Inhabitant for Facility {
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
    /// What entities tell each other, in the order of each sender (ORD-1).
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

    fn live(mut self) -> Evidence {
        let patients = 1 + usize::try_from(self.rng.below(5)).unwrap_or(0);
        let mut asker = RequestGenerator::new("w", patients, true);
        let (mut bedside, interval) = Bedside::new(&self.rng, "monitor");
        self.ask::<Device>(&bedside.device, "ward", interval);
        if let Some(heartbeat) = bedside.power_on(self.now) {
            self.ask::<Device>(&bedside.device, "ward", heartbeat);
        }
        let (mut spare, interval) = Bedside::new(&self.rng, "spare");
        let (spare_at, is_set_up_last) = (self.rng.below(2 * STEPS), self.rng.below(2) == 0);
        if !is_set_up_last {
            self.ask::<Device>(&spare.device, "ward", interval.clone());
        }
        for step in 0..STEPS {
            if step == spare_at {
                // Somebody gets it, and it never says a word.
                let worn = spare.change(&self.rng, self.now);
                self.ask::<Device>(&spare.device, "ward", worn);
                if is_set_up_last {
                    self.ask::<Device>(&spare.device, "ward", interval.clone());
                }
            }
            if self.rng.below(DOUBTFUL_ONE_IN) == 0 {
                let ask = asker.doubtful(&self.rng, self.now);
                self.answer(&mut asker, ask);
            }
            if let Some(ask) = asker.next(&self.rng, self.now) {
                self.answer(&mut asker, ask);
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
        self.ask::<Device>(&bedside.device, "ward", rest);
        self.deliver_all();
        // What they say of themselves when the others have left.
        for ask in asker.part(&self.rng, self.now) {
            self.answer(&mut asker, ask);
        }
        self.deliver_all();
        self.wait(LAST_MINUTES * MICROS_PER_MINUTE);
        self.deliver_all();
        if self.rng.below(2) == 0 {
            let worn = bedside.change(&self.rng, self.now);
            self.ask::<Device>(&bedside.device, "ward", worn);
            self.deliver_all();
        }
        self.left()
    }

    fn measure(&mut self, bedside: &mut Bedside) {
        if self.rng.below(2) == 0 {
            return;
        }
        self.measured.extend(bedside.measure(&self.rng, self.now));
        if let Some(command) = bedside.next(&self.rng, self.now) {
            self.ask::<Device>(&bedside.device, "ward", command);
        }
    }

    fn answer(
        &mut self,
        asker: &mut RequestGenerator,
        PatientRequest { patient, command, kind }: PatientRequest,
    ) {
        let Some(reply) = self.ask::<Patient>(&patient, "ward", command) else { return };
        asker.note_reply(&patient, &reply);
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

    /// Asks an entity; nothing when it refuses.
    fn ask<E: Inhabitant>(
        &mut self,
        entity: &EntityId,
        source: &str,
        command: E::Command,
    ) -> Option<E::Reply> {
        self.commands += 1;
        // Copies of a value are told apart by when they were sent.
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
            self.take_effects(entity, effects);
            let events: Vec<E::Event> = events.iter().map(stored::<E>).collect();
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
            kept.state = slept::<E>(&kept.state);
        }
        E::shelf(self).insert(entity.clone(), kept);
        answer
    }

    fn take_effects(&mut self, entity: &EntityId, effects: Vec<Effect>) {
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

    /// Lets time pass, and timers fire when they are due.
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

    fn fire<E: Inhabitant>(&mut self, entity: &EntityId, name: &str, due: Timestamp) {
        if let Some(command) = E::timer_command(name, due) {
            self.ask::<E>(entity, "timer", command);
        }
    }

    /// Delivers one notice of an entity; `false` when none is pending.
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
            EntityKind::Patient => self.tell::<Patient>(&to, notice),
            EntityKind::Facility => self.tell::<Facility>(&to, notice),
            EntityKind::Device => self.tell::<Device>(&to, notice),
        }
        true
    }

    fn tell<E: Inhabitant>(&mut self, to: &EntityId, notice: Notice) {
        if let Some(command) = E::notice_command(notice) {
            self.ask::<E>(to, "outbox", command);
        }
    }

    fn deliver_all(&mut self) {
        while self.deliver_one() {}
    }

    fn left(self) -> Evidence {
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
        put_down(&mut durable, self.patients);
        put_down(&mut durable, self.devices);
        put_down(&mut durable, self.facilities);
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

/// What is read of an event that was written.
#[expect(clippy::expect_used, reason = "an event that cannot be read again is a finding")]
fn stored<E: Entity>(event: &E::Event) -> E::Event {
    E::decode_event(&E::encode_event(event)).expect("an event that was written")
}

/// The state of an entity that was passivated and loaded again.
#[expect(clippy::expect_used, reason = "a state that cannot be read again is a finding")]
fn slept<E: Entity>(state: &E::State) -> E::State {
    E::decode_state(&E::encode_state(state)).expect("a state that was written")
}

fn put_down<E: Inhabitant>(durable: &mut Durable, shelf: WardEntities<E>) {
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
    fn wards_are_right_and_busy() {
        for seed in 0..8 {
            let evidence = TrialWard::new(Seed(seed)).live();
            let rows: usize = evidence.durable.journals.values().map(Vec::len).sum();
            assert!(rows > 100, "{rows} rows");
            assert_eq!(judge(&evidence).violations, [], "seed {seed}");
        }
    }
}
