//! Maintains the NEWS2 trend of the last hours. Results are added as they are computed. Results
//! that may depend on a withdrawn value are removed, and the entire trend is cleared on a merge or
//! unmerge, because a missing hour is less misleading than a wrong one.

use schema_types::clinical::ObservationStatus;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::Trend;
use schema_types::score::{ScoreModel, ScoreResult};
use schema_types::time::Timestamp;

use super::scores::ScoreBasis;
use crate::event::{Event, LinkRole};
use crate::state::State;
use crate::view::{Timeline, View};

/// Removes the trend entries that the event invalidates. Called before the event is folded.
pub(super) fn drop_invalidated(state: &mut State, event: &Event) {
    if state.trend.is_empty() {
        return;
    }
    match event {
        Event::LinkAdded { role: LinkRole::Survivor, .. } => state.trend = Trend::default(),
        Event::LinkRemoved { other, .. } if state.links.contains_key(other) => {
            state.trend = Trend::default();
        }
        Event::ObservationRecorded { .. } | Event::ContributionReceived { .. } => {
            let basis = ScoreBasis::of(state);
            let gone = basis.values_removed_by(event).into_iter();
            let counted = gone.filter(|(measure, value)| affects_trend(*measure, value, event));
            let spans: Vec<_> =
                counted.map(|(measure, value)| span(state, measure, value)).collect();
            for (from, until) in spans {
                state.trend.forget(from, until);
            }
        }
        Event::LinkAdded { .. }
        | Event::LinkRemoved { .. }
        | Event::DemographicsStated { .. }
        | Event::MovementRecorded { .. }
        | Event::ScoreRecorded { .. }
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
        | Event::ResourceMarked { .. }
        | Event::MonitoringStated { .. }
        | Event::CorrectionRecorded { .. }
        | Event::PartsReceived { .. }
        | Event::DeviceAssociated { .. }
        | Event::DeviceDissociated { .. } => {}
    }
}

/// Returns whether a removed value affects the trend: NEWS2 uses its measure, and the event does
/// not record the same value again.
fn affects_trend(measure: Measure, value: &MeasuredValue, event: &Event) -> bool {
    let is_restated = matches!(event, Event::ObservationRecorded { observation, .. }
        if observation.id == value.observation
            && observation.status != ObservationStatus::Withdrawn
            && observation.measured == Some((measure, value.value))
            && observation.effective_at == value.effective_at);
    actors_risk::depends_on(ScoreModel::News2).contains(&measure) && !is_restated
}

/// Returns the interval in which results may depend on a value: until the measure's next value or
/// the end of the value's validity, whichever is earlier.
fn span(state: &State, measure: Measure, value: &MeasuredValue) -> (Timestamp, Timestamp) {
    let from = value.effective_at;
    let until = from.plus_micros(measure.validity_micros().saturating_add(1));
    let view = View::of(state, Timeline::Present);
    let next = view.own(measure).iter().map(|other| other.effective_at).find(|at| *at > from);
    (from, next.map_or(until, |next| next.min(until)))
}

/// Adds new NEWS2 results to the trend. Called after the event is folded.
pub(super) fn update_trend(state: &mut State, event: &Event) {
    if let Event::ScoresRecorded { results } = event {
        results.iter().for_each(|result| add_to_trend(&mut state.trend, result));
    }
    if let Some(current) = state.scores.get(&ScoreModel::News2) {
        add_to_trend(&mut state.trend, current);
    }
}

fn add_to_trend(trend: &mut Trend, result: &ScoreResult) {
    if result.model == ScoreModel::News2 && !result.future_dated {
        trend.note(result.as_of, result.minimum);
    }
}
