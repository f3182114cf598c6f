//! Conversions of patient events.

use schema_types::clinical::{Movement, Observation, Provenance};
use schema_types::ids::{EncounterId, EntityId, PrincipalId};
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::{
    AlertCondition, DemographicsPatch, LinkRole, PatientEvent, Registration,
};
use schema_types::time::Timestamp;

use super::alert::{
    read_alert, read_condition, read_severity, severity, write_alert, write_condition,
};
use super::calls::{read_handled, write_handled};
use super::correction::{read_correction_recorded, write_correction_recorded};
use super::measured::{
    read_measured_value, read_result, read_score, write_measured_value, write_result, write_score,
};
use super::monitoring::{read_plan_stated, write_plan_stated};
use super::parts::{Parts, read_parts, write_parts};
use super::person::{read_patch, read_registration, registration, write_patch};
use super::privacy::{read_marks, write_marks};
use crate::common::clinical::{
    read_movement, read_observation, read_resource_meta, write_movement, write_observation,
    write_resource_meta,
};
use crate::common::{
    mirrored_enum, put_list, read_decimal, read_entity, read_list, read_measure, read_provenance,
    read_text, write_decimal, write_entity, write_provenance,
};
use crate::error::WireError;
use crate::patient_capnp as wire;

mirrored_enum!(strict link_role, read_link_role, LinkRole, wire::LinkRole, "link role",
    [Survivor, Retired]);

#[expect(clippy::too_many_lines, reason = "a table with an arm for each event")]
pub(super) fn write_event(builder: wire::patient_event::Builder<'_>, event: &PatientEvent) {
    use PatientEvent as Event;
    match event {
        Event::DemographicsStated { registration, patch, stated_at } => {
            write_demographics_stated(
                builder.init_demographics_stated(),
                *registration,
                patch,
                *stated_at,
            );
        }
        Event::MovementRecorded { encounter, movement } => {
            write_movement_recorded(builder.init_movement_recorded(), encounter, movement);
        }
        Event::ObservationRecorded { observation, recorded_at, future_dated, as_resource } => {
            let mut recorded = builder.init_observation_recorded();
            recorded.set_is_future_dated(*future_dated);
            recorded.set_is_resource(*as_resource);
            write_recorded_observation(recorded, observation, *recorded_at);
        }
        Event::ScoreRecorded { score } => write_score(builder.init_score_recorded(), score),
        Event::ScoresRecorded { results } => {
            let mut recorded = builder.init_scores_recorded();
            put_list!(recorded.init_results, results, write_result);
        }
        Event::AlertRaised { alert } => write_alert(builder.init_alert_raised(), alert),
        Event::AlertSuppressed { condition, at, trigger } => {
            let change = write_change(builder.init_alert_suppressed(), condition, *at);
            write_decimal(change.init_trigger(), trigger);
        }
        Event::AlertSeverityChanged { condition, severity: urgency, at, trigger } => {
            let mut change = write_change(builder.init_alert_severity_changed(), condition, *at);
            change.set_severity(severity(*urgency));
            write_decimal(change.init_trigger(), trigger);
        }
        Event::AlertCalmed { condition, at } => {
            write_change(builder.init_alert_calmed(), condition, *at);
        }
        Event::AlertAcknowledged { condition, by, at } => {
            let mut change = write_change(builder.init_alert_acknowledged(), condition, *at);
            change.set_by(by.as_str());
        }
        Event::AlertEscalated { condition, at } => {
            write_change(builder.init_alert_escalated(), condition, *at);
        }
        Event::AlertHandled { condition, by, at, how } => {
            write_handled(builder.init_alert_handled(), condition, by.as_ref(), *at, how);
        }
        Event::AlertResolved { condition, at } => {
            write_change(builder.init_alert_resolved(), condition, *at);
        }
        Event::ResourceStored { meta } => {
            write_resource_meta(builder.init_resource_stored(), meta);
        }
        Event::DeviceAssociated { device, at } => {
            write_device_change(builder.init_device_associated(), (device, at));
        }
        Event::DeviceDissociated { device, at } => {
            write_device_change(builder.init_device_dissociated(), (device, at));
        }
        Event::LinkAdded { other, role, at, provenance } => {
            write_link_added(builder.init_link_added(), other, *role, *at, provenance);
        }
        Event::LinkRemoved { other, at } => {
            write_record_and_time(builder.init_link_removed(), other, *at);
        }
        Event::ContributionReceived { from, measure, value } => {
            write_contribution(builder.init_contribution_received(), from, *measure, value);
        }
        Event::ResourceMarked { resource, marks } => {
            write_marks(builder.init_resource_marked(), (resource, marks));
        }
        Event::PartsReceived { from, stays, devices, plans } => {
            let parts = builder.init_parts_received();
            write_parts(parts, from, stays, devices.as_ref(), plans.as_ref());
        }
        Event::CorrectionRecorded { correction, identity } => {
            let recorded = builder.init_correction_recorded();
            write_correction_recorded(recorded, correction, identity.as_deref());
        }
        Event::MonitoringStated { resource, plan, at } => {
            write_plan_stated(builder.init_monitoring_stated(), resource, plan, *at);
        }
    }
}

fn write_link_added(
    mut builder: wire::link_added::Builder<'_>,
    other: &EntityId,
    role: LinkRole,
    at: Timestamp,
    provenance: &Provenance,
) {
    write_entity(builder.reborrow().init_other(), other);
    builder.set_role(link_role(role));
    builder.set_at_unix_micros(at.unix_micros());
    write_provenance(builder.init_provenance(), provenance);
}

fn write_demographics_stated(
    mut stated: wire::demographics_stated::Builder<'_>,
    known: Registration,
    patch: &DemographicsPatch,
    stated_at: Timestamp,
) {
    stated.set_registration(registration(known));
    write_patch(stated.reborrow().init_patch(), patch);
    stated.set_stated_at_unix_micros(stated_at.unix_micros());
}

pub(super) fn write_movement_recorded(
    mut builder: wire::movement_recorded::Builder<'_>,
    encounter: &EncounterId,
    movement: &Movement,
) {
    builder.set_encounter(encounter.as_str());
    write_movement(builder.init_movement(), movement);
}

fn write_contribution(
    mut builder: wire::contribution::Builder<'_>,
    from: &EntityId,
    measure: Measure,
    value: &MeasuredValue,
) {
    write_entity(builder.reborrow().init_from(), from);
    builder.set_measure(measure.number());
    write_measured_value(builder.init_value(), value);
}

fn write_recorded_observation(
    mut builder: wire::observation_recorded::Builder<'_>,
    observation: &Observation,
    recorded_at: Timestamp,
) {
    write_observation(builder.reborrow().init_observation(), observation);
    builder.set_recorded_at_unix_micros(recorded_at.unix_micros());
}

fn write_change<'a>(
    mut builder: wire::alert_change::Builder<'a>,
    condition: &AlertCondition,
    at: Timestamp,
) -> wire::alert_change::Builder<'a> {
    write_condition(builder.reborrow().init_condition(), condition);
    builder.set_at_unix_micros(at.unix_micros());
    builder
}

fn read_change(
    reader: wire::alert_change::Reader<'_>,
) -> Result<(AlertCondition, Timestamp), WireError> {
    let at = Timestamp::from_unix_micros(reader.get_at_unix_micros());
    Ok((read_condition(reader.get_condition())?, at))
}

/// Writes a device and a time, used both as event content and as an entry of the device map.
pub(super) fn write_device_change(
    mut builder: wire::device_change::Builder<'_>,
    (device, at): (&EntityId, &Timestamp),
) {
    write_entity(builder.reborrow().init_device(), device);
    builder.set_at_unix_micros(at.unix_micros());
}

pub(super) fn read_device_change(
    reader: wire::device_change::Reader<'_>,
) -> Result<(EntityId, Timestamp), WireError> {
    let at = Timestamp::from_unix_micros(reader.get_at_unix_micros());
    Ok((read_entity(reader.get_device())?, at))
}

pub(super) fn write_record_and_time(
    mut builder: wire::record_and_time::Builder<'_>,
    other: &EntityId,
    at: Timestamp,
) {
    write_entity(builder.reborrow().init_other(), other);
    builder.set_at_unix_micros(at.unix_micros());
}

pub(super) fn read_record_and_time(
    reader: wire::record_and_time::Reader<'_>,
) -> Result<(EntityId, Timestamp), WireError> {
    let at = Timestamp::from_unix_micros(reader.get_at_unix_micros());
    Ok((read_entity(reader.get_other())?, at))
}

#[expect(clippy::too_many_lines, reason = "a table with an arm for each event")]
pub(super) fn read_event(
    reader: wire::patient_event::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    use PatientEvent as Event;
    use wire::patient_event::Which;
    Ok(match reader.which().map_err(WireError::not_in_schema("patient event"))? {
        Which::Unset(()) => return Err(WireError::Unset("patient event")),
        Which::DemographicsStated(stated) => read_demographics_stated(stated?)?,
        Which::MovementRecorded(recorded) => read_movement_recorded(recorded?)?,
        Which::ObservationRecorded(recorded) => read_observation_recorded(recorded?)?,
        Which::ScoreRecorded(score) => Event::ScoreRecorded { score: read_score(score?)? },
        Which::ScoresRecorded(recorded) => {
            Event::ScoresRecorded { results: read_list(recorded?.get_results(), read_result)? }
        }
        Which::AlertRaised(alert) => Event::AlertRaised { alert: read_alert(alert?)? },
        Which::AlertSuppressed(change) => {
            let change = change?;
            let (condition, at) = read_change(change)?;
            let trigger = read_decimal(change.get_trigger())?;
            Event::AlertSuppressed { condition, at, trigger }
        }
        Which::AlertSeverityChanged(change) => {
            let change = change?;
            let (condition, at) = read_change(change)?;
            let severity = read_severity(change.get_severity())?;
            let trigger = read_decimal(change.get_trigger())?;
            Event::AlertSeverityChanged { condition, severity, at, trigger }
        }
        Which::AlertCalmed(change) => {
            let (condition, at) = read_change(change?)?;
            Event::AlertCalmed { condition, at }
        }
        Which::AlertAcknowledged(change) => {
            let change = change?;
            let (condition, at) = read_change(change)?;
            let by = PrincipalId::new(read_text(change.get_by())?);
            Event::AlertAcknowledged { condition, by, at }
        }
        Which::AlertEscalated(change) => {
            let (condition, at) = read_change(change?)?;
            Event::AlertEscalated { condition, at }
        }
        Which::AlertResolved(change) => {
            let (condition, at) = read_change(change?)?;
            Event::AlertResolved { condition, at }
        }
        Which::AlertHandled(handled) => read_handled(handled?)?,
        Which::ResourceStored(meta) => Event::ResourceStored { meta: read_resource_meta(meta?)? },
        Which::DeviceAssociated(change) => {
            let (device, at) = read_device_change(change?)?;
            Event::DeviceAssociated { device, at }
        }
        Which::DeviceDissociated(change) => {
            let (device, at) = read_device_change(change?)?;
            Event::DeviceDissociated { device, at }
        }
        Which::LinkAdded(added) => read_link_added(added?)?,
        Which::LinkRemoved(removed) => {
            let (other, at) = read_record_and_time(removed?)?;
            Event::LinkRemoved { other, at }
        }
        Which::ContributionReceived(received) => read_contribution_received(received?)?,
        Which::PartsReceived(parts) => {
            let Parts { from, stays, devices, plans } = read_parts(parts?)?;
            Event::PartsReceived { from, stays, devices, plans }
        }
        Which::CorrectionRecorded(recorded) => read_correction_recorded(recorded?)?,
        Which::MonitoringStated(stated) => {
            let (resource, plan, at) = read_plan_stated(stated?)?;
            Event::MonitoringStated { resource, plan, at }
        }
        Which::ResourceMarked(marked) => {
            let (resource, marks) = read_marks(marked?)?;
            Event::ResourceMarked { resource, marks }
        }
    })
}

pub(super) fn read_resource_event(
    reader: wire::patient_event::Reader<'_>,
) -> Result<Option<(Observation, Timestamp)>, WireError> {
    if !reader.has_observation_recorded() {
        return Ok(None);
    }
    let wire::patient_event::Which::ObservationRecorded(recorded) =
        reader.which().map_err(WireError::not_in_schema("patient event"))?
    else {
        return Ok(None);
    };
    let recorded = recorded?;
    if !recorded.get_is_resource() {
        return Ok(None);
    }
    let at = Timestamp::from_unix_micros(recorded.get_recorded_at_unix_micros());
    Ok(Some((read_observation(recorded.get_observation()?)?, at)))
}

fn read_demographics_stated(
    reader: wire::demographics_stated::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    Ok(PatientEvent::DemographicsStated {
        registration: read_registration(reader.get_registration())?,
        patch: read_patch(reader.get_patch()?)?,
        stated_at: Timestamp::from_unix_micros(reader.get_stated_at_unix_micros()),
    })
}

fn read_movement_recorded(
    reader: wire::movement_recorded::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    Ok(PatientEvent::MovementRecorded {
        encounter: EncounterId::new(read_text(reader.get_encounter())?),
        movement: read_movement(reader.get_movement()?)?,
    })
}

fn read_observation_recorded(
    reader: wire::observation_recorded::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    Ok(PatientEvent::ObservationRecorded {
        observation: Box::new(read_observation(reader.get_observation()?)?),
        recorded_at: Timestamp::from_unix_micros(reader.get_recorded_at_unix_micros()),
        future_dated: reader.get_is_future_dated(),
        as_resource: reader.get_is_resource(),
    })
}

fn read_link_added(reader: wire::link_added::Reader<'_>) -> Result<PatientEvent, WireError> {
    Ok(PatientEvent::LinkAdded {
        other: read_entity(reader.get_other())?,
        role: read_link_role(reader.get_role())?,
        at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
        provenance: read_provenance(reader.get_provenance())?,
    })
}

fn read_contribution_received(
    reader: wire::contribution::Reader<'_>,
) -> Result<PatientEvent, WireError> {
    Ok(PatientEvent::ContributionReceived {
        from: read_entity(reader.get_from())?,
        measure: read_measure(reader.get_measure())?,
        value: read_measured_value(reader.get_value()?)?,
    })
}
