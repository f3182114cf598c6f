//! Handles notices from devices: association changes and inactivity of an associated device.

use actors_core::{Notice, RecordFormat};
use schema_types::Decimal;
use schema_types::ids::{EntityId, ObservationId};
use schema_types::patient::{AlertCondition, Link, PatientNotice, Severity};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, discharge, person};
use crate::event::Event;
use crate::limits::{DEVICES_MAX, OPEN_ALERTS_MAX};
use crate::resource_write::DeviceLink;

pub(super) fn on_association(
    draft: &mut PendingDecision<'_>,
    device: &EntityId,
    associated: bool,
    at: Timestamp,
) -> DecideResult {
    person::make_provisional(draft);
    let link = DeviceLink { device: device.clone(), associated, at };
    link_device(draft, &link)
}

/// Associates or dissociates a device. A dissociation dated before the current association started
/// is ignored.
pub(super) fn link_device(draft: &mut PendingDecision<'_>, link: &DeviceLink) -> DecideResult {
    let DeviceLink { device, associated, at } = link;
    let since = draft.devices().get(device).copied();
    match (associated, since) {
        (true, None) => {
            if draft.devices().len() >= DEVICES_MAX {
                return Err(CommandError::limit("too many devices"));
            }
            draft.emit(Event::DeviceAssociated { device: device.clone(), at: *at });
        }
        (false, Some(since)) if *at >= since => {
            draft.emit(Event::DeviceDissociated { device: device.clone(), at: *at });
            alerts::end(draft, &AlertCondition::DeviceSilent(device.clone()));
        }
        (true, Some(_)) | (false, Some(_) | None) => {}
    }
    Ok(())
}

pub(super) fn on_silence(
    draft: &mut PendingDecision<'_>,
    device: &EntityId,
    silent: bool,
    at: Timestamp,
) -> DecideResult {
    person::make_provisional(draft);
    if draft.merged_into().is_some() {
        forward_silence(draft, device, silent, at);
        return Ok(());
    }
    let condition = AlertCondition::DeviceSilent(device.clone());
    let is_new = !draft.alerts().contains_key(&condition);
    if silent && is_new && draft.alerts().len() >= OPEN_ALERTS_MAX {
        return Err(CommandError::limit("too many open alerts"));
    }
    let finding = AlertInput {
        condition,
        severity: silent.then_some(Severity::Warning),
        observed_at: at,
        trigger: Decimal::ZERO,
        observation: None,
    };
    alerts::evaluate_alert(draft, finding, ResultRecency::Newest);
    Ok(())
}

/// Forwards a device's inactivity to the surviving record, because a retired record raises no
/// alerts (PAT-7). The emitted event changes nothing; it exists because the forwarded `Notice` gets
/// its deduplication id from an event's sequence number (ONCE-1).
fn forward_silence(
    draft: &mut PendingDecision<'_>,
    device: &EntityId,
    silent: bool,
    at: Timestamp,
) {
    let since = draft.devices().get(device).copied().filter(|_| draft.form >= RecordFormat::Fourth);
    let (Some(since), Some((into, _))) = (since, draft.merged_into().cloned()) else { return };
    draft.emit(Event::DeviceAssociated { device: device.clone(), at: since });
    let notice = PatientNotice::DeviceSilence { device: device.clone(), silent, at };
    draft.send(&into, Notice::Patient(notice));
}

/// Updates device inactivity alerts after a merge or unmerge. A record that was just merged into
/// another forwards its alerts to that survivor. A survivor resolves the alerts for devices that no
/// longer belong to any of its merged records.
fn follow_merges(draft: &mut PendingDecision<'_>) {
    let mut silences = Vec::new();
    for alert in draft.alerts().values() {
        if let AlertCondition::DeviceSilent(device) = &alert.condition {
            silences.push((device.clone(), alert.observed_at));
        }
    }
    for (device, at) in silences {
        let contributes = |link: &Link| link.devices.contains_key(&device);
        let is_gone = draft.base.links.values().any(contributes)
            && !draft.links().values().any(contributes)
            && !draft.devices().contains_key(&device);
        if is_gone {
            alerts::end(draft, &AlertCondition::DeviceSilent(device));
        } else if draft.base.merged_into.is_none() {
            forward_silence(draft, &device, true, at);
        }
    }
}

/// Resolves the score and personal-limit alerts based on values that a device withdrew because they
/// belong to another patient. No normal result is required, because the patient never had the
/// condition.
pub(super) fn end_misattributed_alerts(
    draft: &mut PendingDecision<'_>,
    withdrawn: &[(ObservationId, Timestamp)],
) {
    let Some(earliest) = withdrawn.iter().map(|(_, at)| *at).min() else { return };
    let unfounded = draft.alerts().values().filter(|alert| match &alert.condition {
        AlertCondition::Score(model) => {
            let severity = draft.scores().get(model).and_then(actors_risk::alert_severity);
            alert.observed_at >= earliest && severity.is_none()
        }
        AlertCondition::PersonalLimit(_) => {
            withdrawn.iter().any(|(id, _)| alert.observation.as_ref() == Some(id))
        }
        AlertCondition::CriticalValue(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_) => false,
    });
    let unfounded: Vec<AlertCondition> = unfounded.map(|alert| alert.condition.clone()).collect();
    for condition in &unfounded {
        alerts::end(draft, condition);
    }
}

/// Updates device associations and alerts after a command has changed encounters, demographics or
/// merged records.
pub(super) fn reconcile_devices(draft: &mut PendingDecision<'_>) {
    let is_relevant = |event: &Event| {
        matches!(
            event,
            Event::MovementRecorded { .. }
                | Event::DemographicsStated { .. }
                | Event::DeviceAssociated { .. }
                | Event::PartsReceived { .. }
                | Event::LinkAdded { .. }
                | Event::LinkRemoved { .. }
        )
    };
    if draft.form < RecordFormat::Fourth || !draft.events().iter().any(is_relevant) {
        return;
    }
    follow_merges(draft);
    if draft.merged_into().is_none() {
        discharge::end_associations(draft);
    }
}
