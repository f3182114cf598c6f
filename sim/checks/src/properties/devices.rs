//! Devices: what one measured is once at whom it measured, and at nobody else (DEV-1, DEV-4); when
//! it falls silent, whom it measures has an alert until it speaks again (DEV-5).

use std::collections::{BTreeMap, BTreeSet};

use actors_core::Entity;
use actors_device::Device;
use actors_device::state::measured_at;
use schema_types::device::{DeviceEvent, DeviceState};
use schema_types::ids::{EntityId, ObservationId};
use schema_types::patient::{AlertCondition, PatientEvent};
use schema_types::time::Timestamp;

use crate::durable::{Events, JournalRow};
use crate::evidence::{DeviceReading, Evidence};
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "devices-speak-for-their-patient";
/// What it enforces.
pub const INVARIANT: &str = "DEV-1";
const INVARIANT_OF_SILENCE: &str = "DEV-5";
/// A device is silent after so many intervals.
const SILENCE_INTERVALS: i64 = 3;

/// Checks it.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    judge.figure("measured", u64::try_from(evidence.measured.len()).unwrap_or(u64::MAX));
    if !evidence.durable.outbox.is_empty() {
        judge.skip("patients have not heard from their devices yet");
        return judge.done();
    }
    check_values(&mut judge, evidence);
    check_silence(&mut judge, evidence);
    judge.done()
}

/// Who has what a device measured at an instant, and under which names.
type MeasuredAt<'a> =
    BTreeMap<(&'a EntityId, Timestamp), BTreeSet<(&'a EntityId, &'a ObservationId)>>;

fn held(evidence: &Evidence) -> MeasuredAt<'_> {
    let mut held = MeasuredAt::new();
    for (patient, rows) in &evidence.durable.journals {
        for event in rows.iter().flat_map(JournalRow::patient_events) {
            if let PatientEvent::ObservationRecorded { observation, .. } = event
                && let Some(device) = &observation.device
            {
                let place = held.entry((device, observation.effective_at)).or_default();
                place.insert((patient, &observation.id));
            }
        }
    }
    held
}

fn check_values(judge: &mut PropertyFindings, evidence: &Evidence) {
    let held = held(evidence);
    for DeviceReading { device, patient, effective_at, is_taken } in &evidence.measured {
        let holders = held.get(&(device, *effective_at));
        let all = || holders.into_iter().flatten();
        if let Some((other, _)) = all().find(|(holder, _)| *holder != patient) {
            let detail = format!("{other:?} has what {device:?} measured of {patient:?}");
            judge.violate(INVARIANT, None, detail);
        }
        let count = all().filter(|(holder, _)| *holder == patient).count();
        if count > 1 {
            let detail = format!("{patient:?} has a value of {device:?} {count} times");
            judge.violate("ONCE-1", None, detail);
        }
        if count == 0 && *is_taken && !follows_discharge(evidence, device, *effective_at) {
            let detail = format!("{patient:?} lacks a value that {device:?} was told is taken");
            judge.violate("DEV-4", None, detail);
        }
    }
}

/// Whether a notice of a discharge or death had ended the device's association by a time (DEV-9).
fn follows_discharge(evidence: &Evidence, device: &EntityId, at: Timestamp) -> bool {
    let mut state = DeviceState::default();
    let mut is_ended_by_notice = false;
    for row in evidence.durable.journals.get(device).into_iter().flatten() {
        let Events::Device(events) = &row.events else { continue };
        let was_associated = measured_at(&state, at).is_some();
        events.iter().for_each(|event| Device::evolve(&mut state, event));
        if was_associated != measured_at(&state, at).is_some() {
            is_ended_by_notice = was_associated && row.source.as_str().starts_with("outbox:");
        }
    }
    is_ended_by_notice
}

fn check_silence(judge: &mut PropertyFindings, evidence: &Evidence) {
    let devices: BTreeMap<&EntityId, (DeviceState, Timestamp)> = (evidence.durable.journals.iter())
        .filter_map(|(device, rows)| Some((device, folded(rows)?)))
        .collect();
    let alerts = open_alerts(evidence);
    for (device, (state, awaited_since)) in &devices {
        let Some((patient, _)) = &state.association else { continue };
        let is_told = alerts.get(&(patient, device)).copied();
        if state.silent_since.is_some() && is_told.is_none() {
            let detail = format!("{patient:?} is not told that {device:?} is silent");
            judge.violate(INVARIANT_OF_SILENCE, None, detail);
        }
        if is_overdue(state, *awaited_since, evidence) {
            let detail = format!("{device:?} has said nothing for long, and nobody noticed");
            judge.violate(INVARIANT_OF_SILENCE, None, detail);
        }
    }
    for (patient, device) in alerts.iter().filter(|(_, is_open)| **is_open).map(|(who, _)| who) {
        let state = devices.get(device);
        let is_silent = state.is_some_and(|(state, _)| {
            state.silent_since.is_some()
                && state.association.as_ref().is_some_and(|(measured, _)| measured == *patient)
        });
        if !is_silent {
            let detail = format!("{patient:?} is still told of a silence of {device:?}");
            judge.violate(INVARIANT_OF_SILENCE, None, detail);
        }
    }
}

/// A device, and when it was last given to somebody or told how often to speak.
fn folded(rows: &[JournalRow]) -> Option<(DeviceState, Timestamp)> {
    let mut folded = None;
    for row in rows {
        let Events::Device(events) = &row.events else { return None };
        let (state, awaited_since) =
            folded.get_or_insert_with(|| (DeviceState::default(), row.recorded_at));
        for event in events {
            Device::evolve(state, event);
            if matches!(event, DeviceEvent::Associated { .. } | DeviceEvent::IntervalSet { .. }) {
                *awaited_since = row.recorded_at;
            }
        }
    }
    folded
}

/// Whether three intervals are long over, by the clocks of those who fire timers: since it was last
/// heard, or since somebody got it when it never was.
fn is_overdue(state: &DeviceState, awaited_since: Timestamp, evidence: &Evidence) -> bool {
    let drain = i64::try_from(evidence.bounds.drain_micros).unwrap_or(i64::MAX);
    let tolerated = state.interval_micros.saturating_mul(SILENCE_INTERVALS);
    let since = state.last_received_at.unwrap_or(awaited_since);
    let is_over = since.plus_micros(tolerated.saturating_add(drain)) < evidence.ended_wall;
    state.interval_micros > 0 && state.silent_since.is_none() && is_over
}

/// Alerts about silent devices, and whether they are open. Those that a person ended are neither
/// open nor missed: whatever else ends one is told by the device, and the alert is forgotten.
fn open_alerts(evidence: &Evidence) -> BTreeMap<(&EntityId, &EntityId), bool> {
    let mut alerts = BTreeMap::new();
    for (patient, rows) in &evidence.durable.journals {
        for row in rows {
            let is_by_person = !row.source.as_str().starts_with("outbox:");
            for event in row.patient_events() {
                if let PatientEvent::AlertRaised { alert } = event
                    && let AlertCondition::DeviceSilent(device) = &alert.condition
                {
                    alerts.insert((patient, device), true);
                } else if let PatientEvent::AlertResolved { condition, .. } = event
                    && let AlertCondition::DeviceSilent(device) = condition
                {
                    if is_by_person {
                        alerts.insert((patient, device), false);
                    } else {
                        alerts.remove(&(patient, device));
                    }
                }
            }
        }
    }
    alerts
}

#[cfg(test)]
mod tests {
    use schema_types::ids::{CommandId, EntityKind, SourceId, TenantId};
    use schema_types::time::MICROS_PER_SECOND;

    use super::*;
    use crate::testing::{expect_violation, right_run, silent};

    fn device() -> EntityId {
        EntityId::new(TenantId::new("t"), EntityKind::Device, "monitor")
    }

    /// A run in which a device measured one of the values.
    fn run() -> Evidence {
        let mut run = right_run();
        run.durable.outbox.clear();
        let mut journals = run.durable.journals.iter_mut();
        let (patient, effective_at) = journals
            .find_map(|(patient, rows)| {
                let mut events = rows.iter_mut().flat_map(|row| match &mut row.events {
                    Events::Patient(events) => &mut events[..],
                    Events::Device(_) | Events::Facility(_) => &mut [],
                });
                events.find_map(|event| {
                    let PatientEvent::ObservationRecorded { observation, .. } = event else {
                        return None;
                    };
                    observation.device = Some(device());
                    Some((patient.clone(), observation.effective_at))
                })
            })
            .unwrap();
        run.measured =
            vec![DeviceReading { device: device(), patient, effective_at, is_taken: true }];
        run
    }

    #[test]
    fn a_value_at_somebody_else_and_a_lost_one_are_found() {
        let mut run = run();
        silent(check(&run));
        let patient = run.measured[0].patient.clone();
        run.measured[0].patient = device();
        expect_violation(&check(&run), INVARIANT, "measured of");
        run.measured[0].patient = patient;
        run.measured[0].effective_at = Timestamp::MAX;
        expect_violation(&check(&run), "DEV-4", "lacks a value");
    }

    /// A run in which somebody got a device that never said a word.
    fn run_with_mute_device(given_at: impl Fn(&Evidence) -> Timestamp) -> Evidence {
        use schema_types::device::DeviceEvent::{Associated, IntervalSet};
        let mut run = run();
        let (patient, at) = (run.measured[0].patient.clone(), given_at(&run));
        let row = JournalRow {
            first_sequence: 1,
            recorded_at: at,
            source: SourceId::new("test"),
            command_id: CommandId::new("1"),
            message: None,
            events: Events::Device(vec![
                IntervalSet { interval_micros: MICROS_PER_SECOND },
                Associated { patient, at },
            ]),
        };
        run.durable.journals.insert(device(), vec![row]);
        run
    }

    #[test]
    fn a_silence_of_which_nobody_hears_is_found_dev_5() {
        let mut run = run_with_mute_device(|run| run.ended_wall);
        silent(check(&run));
        let rows = run.durable.journals.get_mut(&device()).unwrap();
        let Events::Device(events) = &mut rows[0].events else { panic!() };
        events.push(DeviceEvent::WentSilent { at: run.ended_wall });
        expect_violation(&check(&run), INVARIANT_OF_SILENCE, "is not told");
    }

    #[test]
    fn a_device_that_never_spoke_is_missed_dev_5() {
        let run = run_with_mute_device(|_| Timestamp::from_unix_seconds(7));
        expect_violation(&check(&run), INVARIANT_OF_SILENCE, "nobody noticed");
    }
}
