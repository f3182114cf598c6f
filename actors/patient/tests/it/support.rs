//! A test harness of patient entities that deliver notices to each other. After every command it
//! checks the storage encodings, replay (DET-1), the state invariants and the current results.

use std::collections::{BTreeMap, VecDeque};

use actors_core::{
    AuditDescription, Context, Effect, Entity, IndexEntry, Notice, RecordFormat, Rejection,
};
use actors_patient::command::{ObservationReport, Reply};
use actors_patient::decide::{ReportPreview, preview_report};
use actors_patient::evolve::validate::validate;
use actors_patient::person::person_at;
use actors_patient::view::{Timeline, View, recompute_score};
use actors_patient::{Command, Event, Patient, State};
use schema_types::Decimal;
use schema_types::clinical::{
    Code, EncounterClass, Location, Movement, MovementKind, Observation, ObservationStatus,
    ObservationValue, Provenance, ResourceKey,
};
use schema_types::ids::{
    CommandId, EncounterId, EntityId, EntityKind, MessageDigest, ObservationId, PrincipalId,
    SourceId, TenantId,
};
use schema_types::measure::{LOINC_SYSTEM, Measure};
use schema_types::patient::DemographicsPatch;
use schema_types::score::{ScoreModel, ScoreResult};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, Timestamp};

pub(crate) fn tenant() -> TenantId {
    TenantId::new("t1")
}

pub(crate) fn patient(key: &str) -> EntityId {
    EntityId::new(tenant(), EntityKind::Patient, key)
}

pub(crate) fn device(key: &str) -> EntityId {
    EntityId::new(tenant(), EntityKind::Device, key)
}

/// Returns the time `minutes` after an arbitrary day in 2026.
pub(crate) fn minute(minutes: i64) -> Timestamp {
    Timestamp::from_unix_seconds(1_772_409_600).plus_micros(minutes * MICROS_PER_MINUTE)
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Record {
    pub(crate) state: State,
    pub(crate) journal: Vec<Event>,
}

/// The outcome of one command.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) events: Vec<Event>,
    pub(crate) effects: Vec<Effect>,
    pub(crate) reply: Reply,
    pub(crate) audit: AuditDescription,
}

impl Outcome {
    pub(crate) fn indexed(&self, entry: &IndexEntry) -> bool {
        self.effects.contains(&Effect::PutIndex(entry.clone()))
    }

    pub(crate) fn unindexed(&self, entry: &IndexEntry) -> bool {
        self.effects.contains(&Effect::ClearIndex(entry.clone()))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct World {
    pub(crate) records: BTreeMap<EntityId, Record>,
    pub(crate) now: Timestamp,
    pub(crate) purpose: &'static str,
    pub(crate) form: RecordFormat,
    /// The notices in transit between patients: sender, recipient and notice.
    pub(crate) outbox: VecDeque<(EntityId, EntityId, Notice)>,
}

impl World {
    pub(crate) fn new() -> Self {
        let (records, outbox) = (BTreeMap::new(), VecDeque::new());
        Self { records, now: minute(0), purpose: "TREAT", form: RecordFormat::NEWEST, outbox }
    }

    pub(crate) fn state(&self, id: &EntityId) -> State {
        self.records.get(id).map(|record| record.state.clone()).unwrap_or_default()
    }

    /// Runs one command, leaving its notices to patients in the outbox.
    pub(crate) fn step(&mut self, id: &EntityId, command: Command) -> Result<Outcome, Rejection> {
        let record = self.records.entry(id.clone()).or_default();
        let context = Context {
            entity: id,
            now: self.now,
            source: &SourceId::new("test"),
            command_id: &CommandId::new("c"),
            principal: &PrincipalId::new("nurse-1"),
            purpose: self.purpose,
            message: None,
            sequence: u64::try_from(record.journal.len()).unwrap(),
        };
        let again = Patient::decide_in_format(&record.state, &context, command.clone(), self.form);
        let mut preview = None;
        let is_report = matches!(command, Command::ApplyAdt(_) | Command::RecordObservations(_));
        if is_report && self.form == RecordFormat::NEWEST {
            preview = preview_report(record.state.clone(), &context, command.clone());
            assert_eq!(preview.is_some(), again.is_ok(), "the preview rejects the same reports");
        }
        let decision = Patient::decide_in_format(&record.state, &context, command, self.form)?;
        let again = again.expect("the same decision");
        assert_eq!((&again.events, &again.effects), (&decision.events, &decision.effects), "pure");
        for event in &decision.events {
            let stored = Patient::decode_event(&Patient::encode_event(event));
            assert_eq!(stored.as_ref(), Ok(event), "stored form of an event");
            Patient::evolve(&mut record.state, event);
            record.journal.push(event.clone());
        }
        check(record);
        if let Some(preview) = &preview {
            check_preview(preview, &record.state, &decision.events);
        }
        for effect in &decision.effects {
            if let Effect::Send { to, notice: notice @ Notice::Patient(_) } = effect {
                self.outbox.push_back((id.clone(), to.clone(), notice.clone()));
            }
        }
        let (events, effects) = (decision.events, decision.effects);
        Ok(Outcome { events, effects, reply: decision.reply, audit: decision.audit })
    }

    /// Runs one command and delivers all resulting notices in order.
    pub(crate) fn run(&mut self, id: &EntityId, command: Command) -> Outcome {
        let outcome = self.step(id, command).expect("accepted");
        self.deliver_all();
        outcome
    }

    pub(crate) fn refused(&mut self, id: &EntityId, command: Command) -> Rejection {
        let before = self.state(id);
        let rejection = self.step(id, command).expect_err("refused");
        assert_eq!(self.state(id), before);
        rejection
    }

    pub(crate) fn deliver_all(&mut self) {
        while !self.outbox.is_empty() {
            self.deliver(0);
        }
    }

    /// Delivers the oldest pending notice from the sender of the notice at `index` (ORD-1).
    pub(crate) fn deliver(&mut self, index: usize) {
        let sender = self.outbox[index].0.clone();
        let first = self.outbox.iter().position(|(from, ..)| *from == sender).unwrap_or(index);
        let (_, to, notice) = self.outbox.remove(first).expect("a notice");
        let command = Patient::notice_command(notice).expect("a notice to a patient");
        self.step(&to, command).expect("notices are accepted");
    }

    /// Reports values, first advancing the clock to their measurement time unless it is more than a
    /// day ahead.
    pub(crate) fn observe(&mut self, id: &EntityId, observations: Vec<Observation>) -> Outcome {
        let latest = self.now.plus_micros(MICROS_PER_DAY);
        let times = observations.iter().map(|observation| observation.effective_at);
        self.now = times.filter(|at| *at <= latest).fold(self.now, Timestamp::max);
        self.run(id, report(observations))
    }
}

impl Drop for World {
    /// DET-1: checks that replay reproduces the state of every record at the end of each test.
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        for Record { state, journal } in self.records.values() {
            let mut replayed = State::default();
            for event in journal {
                Patient::evolve(&mut replayed, event);
            }
            let (left, right) = (Patient::encode_state(&replayed), Patient::encode_state(state));
            assert_eq!(left, right, "DET-1");
        }
    }
}

/// Checks that the preview of a report agrees with the full decision.
fn check_preview(preview: &ReportPreview, state: &State, events: &[Event]) {
    assert_eq!(preview.demographics, state.demographics);
    assert_eq!(preview.encounters, state.encounters);
    assert_eq!(preview.marks, state.marks);
    let encounters = events.iter().filter_map(|event| match event {
        Event::MovementRecorded { encounter, .. } => Some(encounter.clone()),
        Event::ObservationRecorded { observation, .. } => observation.encounter.clone(),
        _ => None,
    });
    let mut affected: Vec<EncounterId> = Vec::new();
    for encounter in encounters.rev() {
        if !affected.contains(&encounter) {
            affected.insert(0, encounter);
        }
    }
    assert_eq!(preview.affected_encounters, affected);
}

/// Checks the invariants that apply after every command.
fn check(record: &Record) {
    assert_eq!(validate(&record.state), Ok(()));
    let bytes = Patient::encode_state(&record.state);
    assert_eq!(Patient::decode_state(&bytes).as_ref(), Ok(&record.state), "stored form of a state");
    for model in ScoreModel::ALL {
        let current = record.state.scores.get(model).copied();
        assert_eq!(current, expected_score(&record.state, *model), "PAT-5: {model:?}");
        let replayed = current.and_then(|result| recompute_score(&record.state, &result));
        assert_eq!(replayed.is_some(), current.is_some(), "found again: {model:?}");
    }
}

/// Computes a model's result from the stored values: present values if there are any, otherwise
/// future-dated values.
fn expected_score(state: &State, model: ScoreModel) -> Option<ScoreResult> {
    [Timeline::Present, Timeline::Future].into_iter().find_map(|timeline| {
        let view = View::of(state, timeline);
        let at = view.newest_trigger(model)?;
        let score = actors_risk::evaluate(model, &view, at, &person_at(&state.demographics, at));
        score.map(|score| score.result(timeline == Timeline::Future))
    })
}

pub(crate) fn report(observations: Vec<Observation>) -> Command {
    Command::RecordObservations(Box::new(ObservationReport {
        operation: "oru-r01".into(),
        patch: None,
        observations,
        provisional: true,
        labels: Vec::new(),
        visit: None,
        other_names: Default::default(),
    }))
}

pub(crate) fn provenance(position: &str) -> Provenance {
    Provenance {
        source: SourceId::new("LAB"),
        message: MessageDigest::of(position.as_bytes()),
        position: position.into(),
    }
}

/// Builds an observation from an id, a measure, a value in the measure's unit and a minute.
pub(crate) fn value(id: &str, measure: Measure, value: &str, minutes: i64) -> Observation {
    let value: Decimal = value.parse().unwrap();
    Observation {
        id: ObservationId::new(id),
        code: Code {
            system: LOINC_SYSTEM.into(),
            code: measure.loinc().unwrap_or_default().into(),
            display: measure.label().into(),
        },
        category: "vital-signs".into(),
        value: ObservationValue::Absent("see measured".into()),
        measured: Some((measure, value)),
        effective_at: minute(minutes),
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: provenance(id),
        issues: Vec::new(),
        details: Default::default(),
    }
}

/// Builds one set of NEWS2 vital signs. `heart_rate` and `respiratory_rate` control the total.
pub(crate) fn vitals(
    prefix: &str,
    minutes: i64,
    respiratory_rate: &str,
    heart_rate: &str,
) -> Vec<Observation> {
    [
        (Measure::RespiratoryRate, respiratory_rate),
        (Measure::OxygenSaturation, "97"),
        (Measure::InspiredOxygen, "21"),
        (Measure::SystolicPressure, "120"),
        (Measure::HeartRate, heart_rate),
        (Measure::Consciousness, "0"),
        (Measure::BodyTemperature, "37.0"),
    ]
    .into_iter()
    .map(|(measure, text)| value(&format!("{prefix}-{}", measure.label()), measure, text, minutes))
    .collect()
}

/// Parses an ADT event written as `kind@minute>ward`.
pub(crate) fn movement(text: &str, message_id: &str) -> Movement {
    let (head, ward) = text.split_once('>').unwrap_or((text, ""));
    let (label, time) = head.split_once('@').unwrap();
    let location = (!ward.is_empty()).then(|| Location {
        facility: format!("F{}", ward.len()),
        ward: ward.into(),
        room: "R1".into(),
        bed: "B1".into(),
    });
    Movement {
        kind: *MovementKind::ALL.iter().find(|kind| kind.label() == label).unwrap(),
        at: minute(time.parse().unwrap()),
        message_id: message_id.into(),
        class: EncounterClass::Inpatient,
        location,
        prior_location: None,
        provenance: provenance(message_id),
        stated_at: Default::default(),
        arrival: 0,
    }
}

pub(crate) fn adt(text: &str, message_id: &str) -> Command {
    Command::ApplyAdt(Box::new(actors_patient::command::AdtReport {
        operation: "adt-a01".into(),
        patch: DemographicsPatch::default(),
        stated_at: minute(0),
        movement: Some((EncounterId::new("V1"), movement(text, message_id))),
        registers: true,
        labels: Vec::new(),
        visit: None,
        former_visit: None,
        observations: Vec::new(),
    }))
}

pub(crate) fn key(resource_type: &str, id: &str) -> ResourceKey {
    ResourceKey { resource_type: resource_type.into(), id: id.into() }
}
