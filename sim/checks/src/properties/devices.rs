//! Each device reading is stored exactly once, for the patient who was measured and no other
//! (DEV-1, DEV-4). When a device stops sending, its patient has an alert until it resumes (DEV-5).

use std::collections::{BTreeMap, BTreeSet};

use actors_core::Entity;
use actors_device::Device;
use actors_device::state::associated_patient_at;
use schema_types::device::{DeviceEvent, DeviceState};
use schema_types::ids::{EntityId, ObservationId};
use schema_types::patient::{AlertCondition, PatientEvent};
use schema_types::time::Timestamp;

use crate::evidence::{DeviceReading, Evidence};
use crate::findings::{Findings, PropertyFindings};
use crate::stored_rows::{Events, JournalRow};

/// The property's name.
pub const NAME: &str = "devices-speak-for-their-patient";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "DEV-1";
const INACTIVITY_INVARIANT: &str = "DEV-5";
/// The number of missed intervals after which a device is considered inactive.
const SILENCE_INTERVALS: i64 = 3;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    judge.figure("measured", u64::try_from(evidence.measured.len()).unwrap_or(u64::MAX));
    if !evidence.durable.outbox.is_empty() {
        judge.skip("device messages have not been delivered to patients yet");
        return judge.done();
    }
    check_values(&mut judge, evidence);
    check_silence(&mut judge, evidence);
    judge.done()
}

/// The patients and observation ids under which each reading is stored, by device and time.
type MeasuredAt<'a> =
    BTreeMap<(&'a EntityId, Timestamp), BTreeSet<(&'a EntityId, &'a ObservationId)>>;

fn stored_readings(evidence: &Evidence) -> MeasuredAt<'_> {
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
    let held = stored_readings(evidence);
    for DeviceReading { device, patient, effective_at, is_taken } in &evidence.measured {
        let holders = held.get(&(device, *effective_at));
        let all = || holders.into_iter().flatten();
        if let Some((other, _)) = all().find(|(holder, _)| *holder != patient) {
            let detail =
                format!("{other:?} has a reading that {device:?} measured for {patient:?}");
            judge.violate(INVARIANT, None, detail);
        }
        let count = all().filter(|(holder, _)| *holder == patient).count();
        if count > 1 {
            let detail = format!("{patient:?} has a value of {device:?} {count} times");
            judge.violate("ONCE-1", None, detail);
        }
        if count == 0 && *is_taken && !follows_discharge(evidence, device, *effective_at) {
            let detail = format!("{patient:?} lacks a value that was acknowledged to {device:?}");
            judge.violate("DEV-4", None, detail);
        }
    }
}

/// Returns whether a discharge or death notice had ended the device's association by the given time
/// (DEV-9).
fn follows_discharge(evidence: &Evidence, device: &EntityId, at: Timestamp) -> bool {
    let mut state = DeviceState::default();
    let mut is_ended_by_notice = false;
    for row in evidence.durable.journals.get(device).into_iter().flatten() {
        let Events::Device(events) = &row.events else { continue };
        let was_associated = associated_patient_at(&state, at).is_some();
        events.iter().for_each(|event| Device::evolve(&mut state, event));
        if was_associated != associated_patient_at(&state, at).is_some() {
            is_ended_by_notice = was_associated && row.source.as_str().starts_with("outbox:");
        }
    }
    is_ended_by_notice
}

fn check_silence(judge: &mut PropertyFindings, evidence: &Evidence) {
    let devices: BTreeMap<&EntityId, (DeviceState, Timestamp)> = (evidence.durable.journals.iter())
        .filter_map(|(device, rows)| Some((device, replay_device(rows)?)))
        .collect();
    let alerts = open_alerts(evidence);
    for (device, (state, awaited_since)) in &devices {
        let Some((patient, _)) = &state.association else { continue };
        let is_alerted = alerts.get(&(patient, device)).copied();
        if state.silent_since.is_some() && is_alerted.is_none() {
            let detail = format!("{patient:?} has no alert that {device:?} is inactive");
            judge.violate(INACTIVITY_INVARIANT, None, detail);
        }
        if is_overdue(state, *awaited_since, evidence) {
            let detail = format!("{device:?} is overdue but was not marked as inactive");
            judge.violate(INACTIVITY_INVARIANT, None, detail);
        }
    }
    for (patient, device) in alerts.iter().filter(|(_, is_open)| **is_open).map(|(who, _)| who) {
        let state = devices.get(device);
        let is_silent = state.is_some_and(|(state, _)| {
            state.silent_since.is_some()
                && state.association.as_ref().is_some_and(|(measured, _)| measured == *patient)
        });
        if !is_silent {
            let detail = format!("{patient:?} has a stale inactivity alert for {device:?}");
            judge.violate(INACTIVITY_INVARIANT, None, detail);
        }
    }
}

/// Returns a device's state, and the time at which it was last associated with a patient or had its
/// interval set.
fn replay_device(rows: &[JournalRow]) -> Option<(DeviceState, Timestamp)> {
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

/// Returns whether a device that is not yet marked as inactive has been silent for well over three
/// intervals, by the clocks of the nodes that fire timers. Time counts from its last message, or
/// from its association if it has never sent one.
fn is_overdue(state: &DeviceState, awaited_since: Timestamp, evidence: &Evidence) -> bool {
    let drain = i64::try_from(evidence.bounds.drain_micros).unwrap_or(i64::MAX);
    let tolerated = state.interval_micros.saturating_mul(SILENCE_INTERVALS);
    let since = state.last_received_at.unwrap_or(awaited_since);
    let is_over = since.plus_micros(tolerated.saturating_add(drain)) < evidence.ended_wall;
    state.interval_micros > 0 && state.silent_since.is_none() && is_over
}

/// Returns the device inactivity alerts and whether each is open. An alert resolved by a user is
/// listed as closed and does not count as missing. An alert resolved by a message from the device
/// is removed.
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
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn device() -> EntityId {
        EntityId::new(TenantId::new("t"), EntityKind::Device, "monitor")
    }

    /// Builds a run in which one of the values came from a device.
    fn run() -> Evidence {
        let mut run = valid_run();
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
    fn misattributed_and_lost_readings_are_found() {
        let mut run = run();
        assert_no_violations(check(&run));
        let patient = run.measured[0].patient.clone();
        run.measured[0].patient = device();
        expect_violation(&check(&run), INVARIANT, "measured for");
        run.measured[0].patient = patient;
        run.measured[0].effective_at = Timestamp::MAX;
        expect_violation(&check(&run), "DEV-4", "lacks a value");
    }

    /// Builds a run in which a patient is assigned a device that never sends anything.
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
    fn inactive_device_without_an_alert_is_found_dev_5() {
        let mut run = run_with_mute_device(|run| run.ended_wall);
        assert_no_violations(check(&run));
        let rows = run.durable.journals.get_mut(&device()).unwrap();
        let Events::Device(events) = &mut rows[0].events else { panic!() };
        events.push(DeviceEvent::WentSilent { at: run.ended_wall });
        expect_violation(&check(&run), INACTIVITY_INVARIANT, "has no alert");
    }

    #[test]
    fn device_that_never_sent_must_be_flagged_dev_5() {
        let run = run_with_mute_device(|_| Timestamp::from_unix_seconds(7));
        expect_violation(&check(&run), INACTIVITY_INVARIANT, "is overdue");
    }
}
