//! A device at a bedside: it measures one patient and then another, sends some of it late or twice,
//! falls silent now and then, and may have a wrong clock (DEV-1, DEV-3, DEV-4, DEV-5).

use actors_device::command::Command;
use schema_types::Decimal;
use schema_types::clinical::{Observation, ObservationStatus, Provenance};
use schema_types::device::SampleSummary;
use schema_types::ids::{EntityId, EntityKind, ObservationId, TenantId};
use schema_types::measure::Measure;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use sim_checks::{DeviceReading, ReportedValue};
use sim_world::fake::SeededRng;

use super::requests::observation;

/// Whom a device measures, one at a time; others speak for the first two as well.
const PATIENTS: [&str; 3] = ["p0", "p3", "bed"];
/// A batch is expected at least so often, minutes at most.
const INTERVAL_MINUTES_MAX: u64 = 10;
/// By how much the clock of a device may be behind or ahead, minutes.
const CLOCK_MINUTES_MAX: u64 = 300;

pub(super) struct Bedside {
    pub(super) device: EntityId,
    patient: Option<EntityId>,
    /// What was measured and is not sent yet.
    waiting: Vec<Observation>,
    last: Option<Command>,
    serial: u64,
    batches: u64,
    /// The device's clock minus that of the hospital.
    clock_offset_micros: i64,
}

fn entity(kind: EntityKind, key: &str) -> EntityId {
    EntityId::new(TenantId::new("default"), kind, key)
}

impl Bedside {
    /// A device, with its first commands.
    pub(super) fn new(rng: &SeededRng, name: &str) -> (Self, Command) {
        let device = entity(EntityKind::Device, name);
        let (patient, waiting, last) = (None, Vec::new(), None);
        let minutes = i64::try_from(1 + rng.below(INTERVAL_MINUTES_MAX)).unwrap_or(1);
        let interval = Command::SetInterval { interval_micros: minutes * MICROS_PER_MINUTE };
        let minutes = i64::try_from(rng.below(2 * CLOCK_MINUTES_MAX)).unwrap_or(0)
            - i64::try_from(CLOCK_MINUTES_MAX).unwrap_or(0);
        let clock_offset_micros = if rng.below(2) == 0 { 0 } else { minutes * MICROS_PER_MINUTE };
        let (serial, batches) = (0, 0);
        (Self { device, patient, waiting, last, serial, batches, clock_offset_micros }, interval)
    }

    /// The empty first batch of a device with a slow clock. Without it the first values count as a
    /// backlog until the runtime dates them again, and this trial has no runtime.
    pub(super) fn power_on(&mut self, now: Timestamp) -> Option<Command> {
        (self.clock_offset_micros < 0).then(|| self.send(now))
    }

    /// What the device is asked next, if anything, and what it has measured for that.
    pub(super) fn next(&mut self, rng: &SeededRng, now: Timestamp) -> Option<Command> {
        match rng.below(16) {
            0 => {
                self.patient = None;
                Some(Command::Dissociate { at: now })
            }
            1 | 2 => Some(self.change(rng, now)),
            // Nobody had answered, or so it seemed.
            3 => self.last.clone(),
            4..7 => None,
            _ => Some(self.send(now)),
        }
    }

    /// A value of just before now, if anybody wears the device: from now on it may be another one.
    pub(super) fn measure(&mut self, rng: &SeededRng, now: Timestamp) -> Option<DeviceReading> {
        let patient = self.patient.clone()?;
        let effective_at = now.plus_micros(-1);
        self.serial += 1;
        let observed = ReportedValue {
            observation: ObservationId::new(format!("{}-{}", self.device.key(), self.serial)),
            measure: Measure::HeartRate,
            value: Decimal::from(35 + rng.below(110)),
            effective_at,
        };
        let mut observation = observation(&observed, ObservationStatus::Final);
        observation.effective_at = effective_at.plus_micros(self.clock_offset_micros);
        self.waiting.push(observation);
        Some(DeviceReading { device: self.device.clone(), patient, effective_at, is_taken: true })
    }

    /// It is assigned to another patient.
    pub(super) fn change(&mut self, rng: &SeededRng, now: Timestamp) -> Command {
        let which = usize::try_from(rng.below(PATIENTS.len() as u64)).unwrap_or(0);
        let patient = entity(EntityKind::Patient, PATIENTS[which]);
        self.patient = Some(patient.clone());
        Command::Associate { patient, at: now }
    }

    fn send(&mut self, now: Timestamp) -> Command {
        let observations = std::mem::take(&mut self.waiting);
        self.batches += 1;
        let summary = SampleSummary {
            samples: u32::try_from(observations.len()).unwrap_or(u32::MAX),
            sequence: Some(self.batches),
            device_time: now.plus_micros(self.clock_offset_micros),
            received_at: now,
            stored_and_forwarded: false,
            battery_percent: None,
            provenance: Provenance::default(),
        };
        let batch = Command::RecordSamples { summary, observations };
        self.last = Some(batch.clone());
        batch
    }

    /// What it still has when everybody leaves.
    pub(super) fn end(&mut self, now: Timestamp) -> Command {
        self.send(now)
    }
}
