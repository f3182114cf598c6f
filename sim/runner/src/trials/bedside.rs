//! A bedside device. It measures one patient after another, sends some readings late or twice,
//! occasionally stops sending, and may have a wrong clock (DEV-1, DEV-3, DEV-4, DEV-5).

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

/// The patients that a device measures, one at a time. Other sources also report on the first two.
const PATIENTS: [&str; 3] = ["p0", "p3", "bed"];
/// Maximum expected interval between batches, in minutes.
const INTERVAL_MINUTES_MAX: u64 = 10;
/// Maximum skew of a device's clock in either direction, in minutes.
const CLOCK_MINUTES_MAX: u64 = 300;

pub(super) struct Bedside {
    pub(super) device: EntityId,
    patient: Option<EntityId>,
    /// Readings that have not been sent yet.
    waiting: Vec<Observation>,
    last: Option<Command>,
    serial: u64,
    batches: u64,
    /// The device's clock minus the hospital's clock.
    clock_offset_micros: i64,
}

fn entity(kind: EntityKind, key: &str) -> EntityId {
    EntityId::new(TenantId::new("default"), kind, key)
}

impl Bedside {
    /// Creates a device and returns it with its first command.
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

    /// Returns an empty first batch if the device's clock is slow. Without this batch, the first
    /// values would count as a backlog until the runtime corrects their times, and this trial has
    /// no runtime.
    pub(super) fn power_on(&mut self, now: Timestamp) -> Option<Command> {
        (self.clock_offset_micros < 0).then(|| self.send(now))
    }

    /// Returns the device's next command, if any, which may carry its pending readings.
    pub(super) fn next(&mut self, rng: &SeededRng, now: Timestamp) -> Option<Command> {
        match rng.below(16) {
            0 => {
                self.patient = None;
                Some(Command::Dissociate { at: now })
            }
            1 | 2 => Some(self.change(rng, now)),
            // Resend the last batch, as if its response had been lost.
            3 => self.last.clone(),
            4..7 => None,
            _ => Some(self.send(now)),
        }
    }

    /// Takes a reading if the device has a patient. It is dated just before `now`, because the
    /// patient may change at `now`.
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

    /// Assigns the device to a random patient.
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

    /// Sends the remaining readings at the end of the trial.
    pub(super) fn end(&mut self, now: Timestamp) -> Command {
        self.send(now)
    }
}
