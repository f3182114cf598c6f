//! Generates patient requests for trials: values at the boundaries of every scoring table,
//! including late, corrected and withdrawn ones; bed changes; alert handling; and merges and
//! unmerges.

use std::collections::VecDeque;

use actors_patient::command::{AdtReport, Command, ObservationReport, Reply};
use schema_types::Decimal;
use schema_types::clinical::{
    Code, EncounterClass, Location, Movement, MovementKind, Observation, ObservationStatus,
    ObservationValue, Provenance,
};
use schema_types::ids::{AlertId, EncounterId, EntityId, EntityKind, ObservationId, TenantId};
use schema_types::measure::Measure;
use schema_types::patient::{DemographicsPatch, FieldUpdate};
use schema_types::phi::Phi;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, Timestamp};
use sim_checks::{OperationKind, ReportedValue};
use sim_world::fake::SeededRng;

/// Each measure's range of generated values and its healthy value, in tenths of its unit. The
/// ranges cover all thresholds of the scoring tables.
const VALUES: &[(Measure, i64, i64, i64)] = &[
    (Measure::RespiratoryRate, 60, 320, 160),
    (Measure::OxygenSaturation, 820, 1_000, 980),
    (Measure::SystolicPressure, 650, 2_300, 1_250),
    (Measure::HeartRate, 360, 1_420, 700),
    (Measure::BodyTemperature, 340, 412, 370),
    (Measure::Consciousness, 0, 40, 0),
    (Measure::GlasgowComaScale, 80, 150, 150),
    (Measure::OxygenFlow, 0, 60, 0),
    (Measure::InspiredOxygen, 200, 400, 210),
    (Measure::OxygenScale, 10, 20, 10),
    (Measure::WhiteCells, 30, 135, 70),
    (Measure::Bands, 0, 140, 20),
    (Measure::ArterialCarbonDioxide, 300, 340, 330),
    (Measure::Creatinine, 6, 45, 9),
    (Measure::BodyWeight, 480, 1_100, 700),
    (Measure::Potassium, 23, 68, 42),
    (Measure::Lactate, 5, 50, 10),
];
/// Measures that have only integer values.
const INTEGER_MEASURES: [Measure; 6] = [
    Measure::RespiratoryRate,
    Measure::OxygenSaturation,
    Measure::HeartRate,
    Measure::Consciousness,
    Measure::GlasgowComaScale,
    Measure::OxygenScale,
];
const WARDS: u64 = 3;
/// The number of records that are merged and unmerged.
const TWINS: usize = 3;
/// The number of patients whose results are sent in pairs.
const COUPLED: usize = 6;
/// One in this many reports has a security label.
const LABELLED_ONE_IN: u64 = 12;
/// One in this many reports is a urine output chart.
const CHARTED_ONE_IN: u64 = 40;
/// Maximum number of observations remembered for correction, and of alerts remembered for handling.
const KNOWN_MAX: usize = 64;

/// A request to a patient entity, with its description for the checkers.
pub(super) struct PatientRequest {
    pub(super) patient: EntityId,
    pub(super) command: Command,
    pub(super) kind: OperationKind,
}

/// Generates requests, remembering earlier ones.
pub(super) struct RequestGenerator {
    /// The prefix of all generated ids.
    name: String,
    patients: Vec<EntityId>,
    twins: Vec<EntityId>,
    /// Whether results are corrected and withdrawn. If so, the latest value cannot be derived from
    /// the requests alone.
    corrects: bool,
    known: Vec<(EntityId, ReportedValue)>,
    alerts: Vec<(EntityId, AlertId)>,
    waiting: VecDeque<PatientRequest>,
    serial: u64,
    /// A patient that temporarily replaces the random choice.
    preferred: Option<EntityId>,
}

fn pick<'a, T>(rng: &SeededRng, from: &'a [T]) -> Option<&'a T> {
    from.get(usize::try_from(rng.below(from.len().max(1) as u64)).unwrap_or(0))
}

fn patients(prefix: &str, count: usize) -> Vec<EntityId> {
    let names = (0..count).map(|number| format!("{prefix}{number}"));
    names.map(|key| EntityId::new(TenantId::new("default"), EntityKind::Patient, &key)).collect()
}

impl RequestGenerator {
    pub(super) fn new(name: &str, count: usize, corrects: bool) -> Self {
        Self {
            name: name.to_owned(),
            patients: patients("p", count),
            twins: patients("twin", TWINS),
            corrects,
            known: Vec::new(),
            alerts: Vec::new(),
            waiting: VecDeque::new(),
            serial: 0,
            preferred: None,
        }
    }

    /// Returns a random patient whose state depends only on the requests.
    pub(super) fn random_patient(&self, rng: &SeededRng) -> Option<&EntityId> {
        pick(rng, &self.patients)
    }

    /// Returns the first patient that satisfies a predicate.
    pub(super) fn find_patient(&self, is_meant: impl Fn(&EntityId) -> bool) -> Option<EntityId> {
        self.patients.iter().find(|one| is_meant(one)).cloned()
    }

    /// Generates new results for a patient.
    pub(super) fn results(
        &mut self,
        rng: &SeededRng,
        now: Timestamp,
        patient: EntityId,
    ) -> PatientRequest {
        self.serial += 1;
        self.observe(rng, now, patient)
    }

    /// Directs all following requests to one patient.
    pub(super) fn prefer_one(&mut self, rng: &SeededRng) {
        let first = self.patients.first().filter(|_| rng.below(2) == 0);
        self.preferred = first.or_else(|| self.random_patient(rng)).cloned();
    }

    /// Returns to choosing patients at random.
    pub(super) fn prefer_none(&mut self) {
        self.preferred = None;
    }

    /// Generates results for two patients that no other request uses, ordered by id.
    pub(super) fn pair(&mut self, rng: &SeededRng, now: Timestamp) -> Vec<PatientRequest> {
        self.serial += 1;
        let couples = patients("couple", COUPLED);
        let first = usize::try_from(rng.below(COUPLED as u64)).unwrap_or(0);
        let second =
            (first + 1 + usize::try_from(rng.below(COUPLED as u64 - 1)).unwrap_or(0)) % COUPLED;
        let mut pair = [couples[first].clone(), couples[second].clone()];
        pair.sort();
        let mut asks = Vec::new();
        for patient in pair {
            asks.push(self.observe(rng, now, patient));
            // Give each value a unique id.
            self.serial += 1;
        }
        asks
    }

    /// Generates unmerge requests for a random subset of the record pairs.
    pub(super) fn unmerge_requests(&self, rng: &SeededRng, at: Timestamp) -> Vec<PatientRequest> {
        let pairs =
            self.twins.iter().flat_map(|one| self.twins.iter().map(move |other| (one, other)));
        let parted = pairs.filter(|(one, other)| one != other && rng.below(2) == 0);
        let ask = |(survivor, retired): (&EntityId, &EntityId)| PatientRequest {
            patient: survivor.clone(),
            command: Command::Unmerge { retired: retired.clone(), at },
            kind: OperationKind::Change,
        };
        parted.map(ask).collect()
    }

    /// Generates the next request.
    pub(super) fn next(&mut self, rng: &SeededRng, now: Timestamp) -> Option<PatientRequest> {
        if let Some(ask) = self.waiting.pop_front() {
            return Some(ask);
        }
        self.serial += 1;
        let of_twins = rng.below(4) == 0 && self.preferred.is_none();
        let drawn = pick(rng, if of_twins { &self.twins } else { &self.patients })?;
        let patient = self.preferred.as_ref().unwrap_or(drawn).clone();
        match rng.below(20) {
            0..13 => Some(self.observe(rng, now, patient)),
            13..15 => self.alert_request(rng, now),
            15 | 16 if of_twins => self.merge_or_unmerge(rng, now, patient),
            _ => self.move_patient(rng, now, patient),
        }
    }

    /// Remembers the alerts in a reply.
    pub(super) fn remember_alerts(&mut self, patient: &EntityId, reply: &Reply) {
        let Reply::Done(changes) = reply else { return };
        let alerts = changes.alerts.iter().map(|alert| (patient.clone(), alert.id.clone()));
        self.alerts.extend(alerts);
        self.alerts.drain(..self.alerts.len().saturating_sub(KNOWN_MAX));
    }

    fn observe(&mut self, rng: &SeededRng, now: Timestamp, patient: EntityId) -> PatientRequest {
        let corrected = self.correct(rng, &patient);
        let (observed, status) =
            corrected.unwrap_or_else(|| (self.measure(rng, now), ObservationStatus::Final));
        if self.corrects {
            self.known.extend(observed.iter().map(|one| (patient.clone(), one.clone())));
            self.known.drain(..self.known.len().saturating_sub(KNOWN_MAX));
        }
        // Some results have a security label that restricts access (42 CFR Part 2).
        let is_labelled = self.corrects && rng.below(LABELLED_ONE_IN) == 0;
        let labels = if is_labelled { vec!["ETH".to_owned()] } else { Vec::new() };
        let report = ObservationReport {
            operation: "oru-r01".to_owned(),
            patch: birth_date_patch(&patient).map(|patch| (patch, now)),
            observations: observed.iter().map(|one| observation(one, status)).collect(),
            provisional: true,
            labels,
            visit: None,
            other_names: Default::default(),
        };
        let command = Command::RecordObservations(Box::new(report));
        PatientRequest { patient, command, kind: OperationKind::Observe(observed) }
    }

    /// Generates a critical value for a patient with no other data. It is dated either now or, as
    /// if by a wrong clock, two days ahead.
    pub(super) fn possibly_future_dated(
        &mut self,
        rng: &SeededRng,
        now: Timestamp,
    ) -> PatientRequest {
        self.serial += 1;
        let days = if rng.below(2) == 0 { 2 } else { 0 };
        let observed = ReportedValue {
            observation: ObservationId::new(format!("{}-{}-d", self.name, self.serial)),
            measure: Measure::Potassium,
            value: Decimal::from(8),
            effective_at: now.plus_micros(days * MICROS_PER_DAY),
        };
        let report = ObservationReport {
            operation: "oru-r01".to_owned(),
            patch: None,
            observations: vec![observation(&observed, ObservationStatus::Final)],
            provisional: true,
            labels: Vec::new(),
            visit: None,
            other_names: Default::default(),
        };
        let patient = patients("doubtful", 1).remove(0);
        let command = Command::RecordObservations(Box::new(report));
        PatientRequest { patient, command, kind: OperationKind::Observe(vec![observed]) }
    }

    /// Generates hourly urine volumes up to now as one report. They may indicate kidney failure,
    /// and one hour may be missing.
    fn urine_chart(&self, rng: &SeededRng, now: Timestamp) -> Vec<ReportedValue> {
        let hours = signed(5 + rng.below(22));
        let most = [1, 20, 40, 120][usize::try_from(rng.below(4)).unwrap_or(0)];
        let missing = signed(rng.below(60));
        let volume = |hour: i64| ReportedValue {
            observation: ObservationId::new(format!("{}-{}-u{hour}", self.name, self.serial)),
            measure: Measure::UrineOutput,
            value: Decimal::from(rng.below(most)),
            effective_at: now.plus_micros(-hour * MICROS_PER_HOUR),
        };
        (0..hours).rev().filter(|hour| *hour != missing).map(volume).collect()
    }

    /// Generates values dated now, some hours ago or some days ago.
    fn measure(&self, rng: &SeededRng, now: Timestamp) -> Vec<ReportedValue> {
        if rng.below(CHARTED_ONE_IN) == 0 {
            return self.urine_chart(rng, now);
        }
        let is_healthy = rng.below(3) == 0;
        let late = match rng.below(10) {
            0 => signed(rng.below(9)) * MICROS_PER_DAY,
            1 | 2 => signed(rng.below(900)) * MICROS_PER_MINUTE,
            _ => 0,
        };
        let effective_at = now.plus_micros(-late);
        let kinds = VALUES.len() as u64;
        let first = rng.below(kinds);
        let count = if rng.below(3) == 0 { kinds } else { 1 + rng.below(5) };
        let one = |place| {
            let index = usize::try_from((first + place) % kinds).unwrap_or(0);
            let (measure, least, most, healthy) = VALUES[index];
            let value = value(rng, measure, least, most, is_healthy.then_some(healthy));
            let observation = ObservationId::new(format!("{}-{}-{index}", self.name, self.serial));
            ReportedValue { observation, measure, value, effective_at }
        };
        (0..count).map(one).collect()
    }

    /// Generates a correction or withdrawal of an earlier value, or withdraws all remembered values
    /// of the patient.
    fn correct(
        &self,
        rng: &SeededRng,
        patient: &EntityId,
    ) -> Option<(Vec<ReportedValue>, ObservationStatus)> {
        // A correction in one of two merged records must apply to both (PAT-8).
        let one_in = if self.twins.contains(patient) { 2 } else { 8 };
        if !self.corrects || rng.below(one_in) > 0 {
            return None;
        }
        let own = self.known.iter().filter(|(of, _)| of == patient);
        let own: Vec<&ReportedValue> = own.map(|(_, observed)| observed).collect();
        if !own.is_empty() && rng.below(12) == 0 {
            // Withdraw all remembered results, as if they had belonged to another patient.
            return Some((own.into_iter().cloned().collect(), ObservationStatus::Withdrawn));
        }
        let earlier = *pick(rng, &own)?;
        let (_, least, most, _) = VALUES.iter().find(|(of, ..)| *of == earlier.measure)?;
        if rng.below(6) == 0 {
            // Correct only the time of the reading.
            let minutes = signed(1 + rng.below(300));
            let effective_at = earlier.effective_at.plus_micros(-minutes * MICROS_PER_MINUTE);
            let corrected = ReportedValue { effective_at, ..earlier.clone() };
            return Some((vec![corrected], ObservationStatus::Final));
        }
        let value = value(rng, earlier.measure, *least, *most, None);
        let is_withdrawn = rng.below(3) == 0;
        let status =
            if is_withdrawn { ObservationStatus::Withdrawn } else { ObservationStatus::Final };
        Some((vec![ReportedValue { value, ..earlier.clone() }], status))
    }

    /// Generates a request that handles an alert, such as acknowledging or resolving it.
    fn alert_request(&self, rng: &SeededRng, now: Timestamp) -> Option<PatientRequest> {
        let (patient, alert) = pick(rng, &self.alerts)?.clone();
        let command = match rng.below(6) {
            0 | 1 => Command::ResolveAlert { alert },
            2 => {
                let until = now.plus_micros(signed(1 + rng.below(120)) * MICROS_PER_MINUTE);
                Command::MuteAlert { alert, until, reason: Phi::new("known".to_owned()) }
            }
            3 => Command::CallTeam { alert },
            _ => Command::AcknowledgeAlert { alert },
        };
        Some(PatientRequest { patient, command, kind: OperationKind::Change })
    }

    fn merge_or_unmerge(
        &mut self,
        rng: &SeededRng,
        at: Timestamp,
        survivor: EntityId,
    ) -> Option<PatientRequest> {
        let place = usize::try_from(rng.below(TWINS as u64)).unwrap_or(0);
        if rng.below(4) == 0 {
            // Use a new record that has no values.
            let name = format!("{}-twin{}", self.name, self.serial);
            self.twins[place] = patients(&name, 1).remove(0);
        }
        let retired = self.twins[place].clone();
        let change = |patient: &EntityId, command| PatientRequest {
            patient: patient.clone(),
            command,
            kind: OperationKind::Change,
        };
        if rng.below(2) == 0 {
            return Some(change(&survivor, Command::Unmerge { retired, at }));
        }
        let merge = |retired: &EntityId| Command::Merge {
            retired: retired.clone(),
            at,
            provenance: Provenance::default(),
        };
        // Register both records before merging them.
        self.waiting.push_back(change(&retired, registration(at, None)));
        self.waiting.push_back(change(&survivor, merge(&retired)));
        if rng.below(3) == 0 {
            // Also request the merge in the opposite direction.
            self.waiting.push_back(change(&retired, merge(&survivor)));
        }
        Some(change(&survivor, registration(at, None)))
    }

    fn move_patient(
        &self,
        rng: &SeededRng,
        now: Timestamp,
        patient: EntityId,
    ) -> Option<PatientRequest> {
        let kind = *pick(rng, MovementKind::ALL)?;
        let late = signed(rng.below(3) * rng.below(60)) * MICROS_PER_MINUTE;
        let location = Location {
            facility: if rng.below(8) == 0 { "G" } else { "H" }.to_owned(),
            ward: format!("W{}", rng.below(WARDS)),
            ..Location::default()
        };
        let movement = Movement {
            kind,
            at: now.plus_micros(-late),
            message_id: format!("{}-{}", self.name, self.serial),
            class: EncounterClass::Inpatient,
            location: Some(location),
            prior_location: None,
            provenance: Provenance::default(),
            stated_at: Default::default(),
            arrival: 0,
        };
        let encounter = EncounterId::new(format!("v{}-{}", patient.key(), rng.below(2)));
        let command = registration(movement.at, Some((encounter.clone(), movement.clone())));
        let kind = OperationKind::Move { encounter, movement: Box::new(movement) };
        Some(PatientRequest { patient, command, kind })
    }
}

/// Birth dates of the numbered patients. In January 2026, one turns 16 within days, one does so in
/// summer, one has only a birth year, and the others count as adults.
const BIRTHS: [Option<&str>; 5] =
    [None, Some("2010-06-15"), Some("2010-01-04"), Some("1950-02-03"), Some("2010")];

/// Returns the demographics sent with every report for a patient, which never change.
fn birth_date_patch(patient: &EntityId) -> Option<DemographicsPatch> {
    let number: usize = patient.key().strip_prefix('p')?.parse().ok()?;
    let birth_date = FieldUpdate::Set(Phi::new((*BIRTHS.get(number)?)?.to_owned()));
    Some(DemographicsPatch { birth_date, ..DemographicsPatch::default() })
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(0)
}

/// Returns `healthy` if given, or else a random value between two bounds. All inputs are in tenths
/// of the unit.
fn value(
    rng: &SeededRng,
    measure: Measure,
    least: i64,
    most: i64,
    healthy: Option<i64>,
) -> Decimal {
    let spread = u64::try_from(most - least + 1).unwrap_or(1);
    let tenths = healthy.unwrap_or_else(|| least + i64::try_from(rng.below(spread)).unwrap_or(0));
    let is_whole = INTEGER_MEASURES.contains(&measure) || rng.below(2) == 0;
    Decimal::new(if is_whole { (tenths / 10 * 10).max(least) } else { tenths }, 1)
}

pub(super) fn observation(observed: &ReportedValue, status: ObservationStatus) -> Observation {
    Observation {
        id: observed.observation.clone(),
        code: Code::default(),
        category: String::new(),
        value: ObservationValue::Absent(String::new()),
        measured: Some((observed.measure, observed.value)),
        effective_at: observed.effective_at,
        status,
        device: None,
        encounter: None,
        provenance: Provenance::default(),
        issues: Vec::new(),
        details: Default::default(),
    }
}

/// Builds a registration whose demographics have the source timestamp `stated_at`, which may be in
/// the past.
fn registration(stated_at: Timestamp, movement: Option<(EncounterId, Movement)>) -> Command {
    let phone = FieldUpdate::Set(Phi::new(format!("{}", stated_at.unix_micros())));
    Command::ApplyAdt(Box::new(AdtReport {
        operation: "adt".to_owned(),
        patch: DemographicsPatch { phone, ..DemographicsPatch::default() },
        stated_at,
        movement,
        registers: true,
        labels: Vec::new(),
        visit: None,
        former_visit: None,
        observations: Vec::new(),
    }))
}
