//! How NEWS2 went in the last hours. Results come in as they are found. Those that may rest on a
//! value that was taken back go, and all of them when records are joined or parted: an empty hour
//! says less than a wrong one.

use schema_types::clinical::ObservationStatus;
use schema_types::measure::Measure;
use schema_types::patient::{MeasuredValue, Trend};
use schema_types::score::{ScoreModel, ScoreResult};
use schema_types::time::Timestamp;

use super::scores::Ground;
use crate::event::{Event, LinkRole};
use crate::state::State;
use crate::view::{Timeline, View};

/// Before the event is folded.
pub(super) fn forget(state: &mut State, event: &Event) {
    if state.trend.is_empty() {
        return;
    }
    match event {
        Event::LinkAdded { role: LinkRole::Survivor, .. } => state.trend = Trend::default(),
        Event::LinkRemoved { other, .. } if state.links.contains_key(other) => {
            state.trend = Trend::default();
        }
        Event::ObservationRecorded { .. } | Event::ContributionReceived { .. } => {
            let ground = Ground::of(state);
            let gone = ground.taken_away_by(event).into_iter();
            let counted = gone.filter(|(measure, value)| counts((*measure, value), event));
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

/// Whether NEWS2 reads a value that goes, and the event does not say the same again.
fn counts((measure, value): (Measure, &MeasuredValue), event: &Event) -> bool {
    let is_said_again = matches!(event, Event::ObservationRecorded { observation, .. }
        if observation.id == value.observation
            && observation.status != ObservationStatus::Withdrawn
            && observation.measured == Some((measure, value.value))
            && observation.effective_at == value.effective_at);
    actors_risk::depends_on(ScoreModel::News2).contains(&measure) && !is_said_again
}

/// From when until when results may rest on a value: until the next one of its measure, or as long
/// as it is valid.
fn span(state: &State, measure: Measure, value: &MeasuredValue) -> (Timestamp, Timestamp) {
    let from = value.effective_at;
    let until = from.plus_micros(measure.validity_micros().saturating_add(1));
    let view = View::of(state, Timeline::Present);
    let next = view.own(measure).iter().map(|other| other.effective_at).find(|at| *at > from);
    (from, next.map_or(until, |next| next.min(until)))
}

/// After the event was folded.
pub(super) fn note(state: &mut State, event: &Event) {
    if let Event::ScoresRecorded { results } = event {
        results.iter().for_each(|result| take(&mut state.trend, result));
    }
    if let Some(current) = state.scores.get(&ScoreModel::News2) {
        take(&mut state.trend, current);
    }
}

fn take(trend: &mut Trend, result: &ScoreResult) {
    if result.model == ScoreModel::News2 && !result.future_dated {
        trend.note(result.as_of, result.minimum);
    }
}
