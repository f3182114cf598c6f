//! Maintains the current (latest) result of each model. Results from future-dated values never
//! displace results from other ("present") values (PAT-4). A result is dropped when one of its
//! inputs is removed, so that no result depends on a withdrawn value (PAT-5). A result's inputs are
//! determined by recomputing it from the stored values.

use std::collections::BTreeMap;

use schema_types::clinical::Observation;
use schema_types::history::IncomingValue;
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::{Demographics, Link};
use schema_types::score::{ScoreModel, ScoreResult, Scores};
use schema_types::time::Timestamp;

use super::measures::has_same_content;
use crate::event::Event;
use crate::state::State;
use crate::view::{Timeline, View, replay};

/// Makes `result` the current result, unless a newer result or a present result takes precedence.
pub(crate) fn record(scores: &mut Scores, result: &ScoreResult) {
    let replaces = match scores.get(&result.model) {
        None => true,
        Some(current) if result.future_dated != current.future_dated => current.future_dated,
        Some(current) => result.as_of >= current.as_of,
    };
    if replaces {
        scores.insert(*result);
    }
}

/// The data that score results depend on, as it is before an event is folded.
#[derive(Clone, Copy)]
pub(crate) struct ScoreBasis<'a> {
    pub(crate) present: View<'a>,
    pub(crate) future: View<'a>,
    pub(crate) links: &'a BTreeMap<EntityId, Link>,
    pub(crate) demographics: &'a Demographics,
    pub(crate) scores: &'a Scores,
}

/// Returns the stored values that sort after the new observation because their source's clock was
/// ahead. They must be moved before the new observation.
pub(crate) fn overtaken<'a>(
    view: &View<'a>,
    observation: &Observation,
    recorded_at: Timestamp,
    future_dated: bool,
) -> Vec<(Measure, &'a MeasuredValue)> {
    let Some((measure, _)) = observation.measured else { return Vec::new() };
    let effective_at = observation.effective_at;
    let newcomer = IncomingValue {
        effective_at,
        recorded_at,
        clock_ahead_micros: observation.details.stated_at.micros_since(recorded_at).max(0),
        observation: &observation.id,
        future_dated,
    };
    let later = view.own(measure).iter().rev().take_while(|one| one.effective_at >= effective_at);
    later.filter(|one| newcomer.overtakes(one)).map(|one| (measure, one)).collect()
}

impl<'a> ScoreBasis<'a> {
    pub(crate) const fn of(state: &'a State) -> Self {
        Self {
            present: View::of(state, Timeline::Present),
            future: View::of(state, Timeline::Future),
            links: &state.links,
            demographics: &state.demographics,
            scores: &state.scores,
        }
    }

    /// Returns the models whose results the event invalidates: results that used a removed value,
    /// or that have the same time as one. The time matters because a result is dated by the latest
    /// value of any measure that its model reads, even if that value was not scored.
    pub(crate) fn invalidated_by(&self, event: &Event) -> Vec<ScoreModel> {
        if self.scores.is_empty() {
            return Vec::new();
        }
        let gone = self.values_removed_by(event);
        if gone.is_empty() {
            return Vec::new();
        }
        let falls = |result: &&ScoreResult| self.depends_on_removed(result, &gone);
        self.scores.values().filter(falls).map(|result| result.model).collect()
    }

    pub(crate) fn values_removed_by(&self, event: &Event) -> Vec<(Measure, &'a MeasuredValue)> {
        match event {
            Event::ObservationRecorded { observation, recorded_at, future_dated, .. } => {
                let corrected = self.present.find_own(&observation.id);
                let overtaken = overtaken(&self.present, observation, *recorded_at, *future_dated);
                corrected.into_iter().chain(overtaken).collect()
            }
            Event::ContributionReceived { from, measure, value } => {
                let series = self.links.get(from).and_then(|l| l.contributions.get(measure));
                let held = series.into_iter().flatten();
                let earlier = held.filter(|one| one.observation == value.observation);
                let other = earlier.filter(|one| !has_same_content(one, value));
                other.map(|one| (*measure, one)).collect()
            }
            Event::LinkRemoved { other, .. } => {
                let series = self.links.get(other).into_iter().flat_map(|l| &l.contributions);
                series.flat_map(|(measure, all)| all.iter().map(|one| (*measure, one))).collect()
            }
            Event::DemographicsStated { .. }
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
            | Event::DeviceDissociated { .. }
            | Event::LinkAdded { .. } => Vec::new(),
        }
    }

    fn depends_on_removed(&self, result: &ScoreResult, gone: &[(Measure, &MeasuredValue)]) -> bool {
        if gone.iter().any(|(_, value)| result.as_of == value.effective_at) {
            return true;
        }
        let view = if result.future_dated { &self.future } else { &self.present };
        let Some(again) = replay(view, self.demographics, result) else {
            // The result's inputs cannot be determined, so assume that it is affected.
            return true;
        };
        again.inputs().any(|input| {
            gone.iter().any(|(measure, value)| {
                input.measure == *measure && input.value.observation == value.observation
            })
        })
    }
}
