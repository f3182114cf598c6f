//! Folds events into the state. Pure and total (DET-1): every event leaves a valid state, which
//! debug builds check with `validate`. The submodules handle the individual parts of the state.

mod alerts;
mod corrections;
mod demographics;
mod encounters;
mod links;
pub(crate) mod measures;
pub(crate) mod monitoring;
pub(crate) mod scores;
mod trend;
pub mod validate;

use crate::event::{Event, LinkRole};
use crate::evolve::validate::validate;
use crate::state::State;
use crate::view::{Timeline, View};

pub(crate) use demographics::apply_patch;
pub use encounters::encounter_resource;
pub(crate) use encounters::{FHIR_ENCOUNTER_PREFIX, build_encounter, is_rewritable, position_of};
pub(crate) use scores::ScoreBasis;

/// The number of observations between full state checks in builds with debug assertions.
const OBSERVATIONS_BETWEEN_CHECKS: u64 = 64;

/// Folds one event into the state (DET-1).
pub fn evolve(state: &mut State, event: &Event) {
    trend::drop_invalidated(state, event);
    for model in ScoreBasis::of(state).invalidated_by(event) {
        state.scores.remove(model);
    }
    match event {
        Event::ScoreRecorded { score } => {
            let is_future = View::of(state, Timeline::Future).is_input_of(score);
            scores::record(&mut state.scores, &score.result(is_future));
        }
        Event::ObservationRecorded { observation, recorded_at, future_dated, .. } => {
            measures::evolve_observation_recorded(state, observation, *recorded_at, *future_dated);
            monitoring::record_expected_result(state, observation);
        }
        Event::CorrectionRecorded { .. } => {
            evolve_part(state, event);
            corrections::drop_empty_encounters(state);
        }
        Event::ResourceMarked { resource, marks } if marks.is_empty() => {
            state.marks.remove(resource);
        }
        Event::DemographicsStated { .. }
        | Event::MovementRecorded { .. }
        | Event::ScoresRecorded { .. }
        | Event::AlertRaised { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertSeverityChanged { .. }
        | Event::AlertCalmed { .. }
        | Event::AlertAcknowledged { .. }
        | Event::AlertEscalated { .. }
        | Event::AlertHandled { .. }
        | Event::AlertResolved { .. }
        | Event::ResourceStored { .. }
        | Event::DeviceAssociated { .. }
        | Event::DeviceDissociated { .. }
        | Event::LinkAdded { .. }
        | Event::LinkRemoved { .. }
        | Event::ContributionReceived { .. }
        | Event::PartsReceived { .. }
        | Event::MonitoringStated { .. }
        | Event::ResourceMarked { .. } => evolve_part(state, event),
    }
    trend::update_trend(state, event);
    // Validation reads the entire state, so a long record is not checked after every observation.
    debug_assert!(
        !state.observations_total.is_multiple_of(OBSERVATIONS_BETWEEN_CHECKS)
            || validate(state).is_ok(),
        "{:?}",
        validate(state)
    );
}

/// Folds an event that reads and changes only its own fields of the state, such as the alerts. The
/// other fields may be empty, because a `PendingDecision` copies only the fields that it changes.
/// Measured values, and the scores they invalidate, are not handled here; see [`evolve`].
pub(crate) fn evolve_part(state: &mut State, event: &Event) {
    match event {
        Event::DemographicsStated { registration, patch, stated_at } => {
            demographics::evolve_demographics_stated(state, *registration, patch, *stated_at);
        }
        Event::MovementRecorded { encounter, movement } => {
            encounters::evolve_movement_recorded(state, encounter, movement);
        }
        Event::ObservationRecorded { .. } | Event::ScoreRecorded { .. } => {}
        Event::ScoresRecorded { results } => {
            results.iter().for_each(|result| scores::record(&mut state.scores, result));
        }
        Event::AlertRaised { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertSeverityChanged { .. }
        | Event::AlertCalmed { .. }
        | Event::AlertAcknowledged { .. }
        | Event::AlertEscalated { .. }
        | Event::AlertHandled { .. }
        | Event::AlertResolved { .. } => alerts::evolve_alert(state, event),
        Event::ResourceStored { meta } => {
            state.resources.insert(meta.key.clone(), meta.clone());
        }
        Event::DeviceAssociated { device, at } => {
            state.devices.insert(device.clone(), *at);
        }
        Event::DeviceDissociated { device, .. } => {
            state.devices.remove(device);
        }
        Event::LinkAdded { other, role, at, provenance } => match role {
            LinkRole::Survivor => links::evolve_survivor(state, other, *at, provenance),
            LinkRole::Retired => state.merged_into = Some((other.clone(), *at)),
        },
        Event::LinkRemoved { other, .. } => links::evolve_link_removed(state, other),
        Event::PartsReceived { from, stays, devices, plans } => {
            links::evolve_parts_received(state, from, stays, devices.as_ref());
            monitoring::evolve_merged_plans(state, from, plans.as_ref());
        }
        Event::ContributionReceived { from, measure, value } => {
            links::evolve_contribution_received(state, from, *measure, value);
        }
        Event::ResourceMarked { resource, marks } => {
            state.marks.insert(resource.clone(), marks.clone());
        }
        Event::CorrectionRecorded { correction, identity } => {
            corrections::evolve_correction_recorded(state, correction, identity.as_deref());
        }
        Event::MonitoringStated { resource, plan, at } => {
            monitoring::evolve_monitoring_stated(state, resource, plan, *at);
        }
    }
}
