//! The view of a patient's values that models read: the record's own values and those of merged
//! records. A view has either the future-dated values or all others (the two "timelines"), so that
//! they are never scored together (PAT-4).

use std::collections::BTreeMap;

use actors_risk::{Evaluation, History};
use schema_types::history::{Measures, Series, value_order};
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::Link;
use schema_types::patient::MeasuredValue;
use schema_types::score::{Score, ScoreInput, ScoreModel, ScoreResult};
use schema_types::time::Timestamp;

use crate::person::person_at;
use crate::state::State;

/// Selects which values a view includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timeline {
    /// Values that were not future-dated on arrival.
    Present,
    /// Values that were dated in the future on arrival.
    Future,
}

/// The changes that a pending decision has made to a measure's values.
#[derive(Debug)]
pub(crate) enum SeriesChange {
    /// One value was appended, and the oldest values may have been dropped.
    Appended {
        /// The number of values dropped.
        left: usize,
        /// The appended value.
        value: MeasuredValue,
    },
    /// Any other change, given as the complete new series.
    Replaced(Series),
}

/// Values in oldest-first order, stored as up to three slices.
#[derive(Clone, Copy, Default)]
pub(crate) struct Values<'a> {
    runs: [&'a [MeasuredValue]; 3],
}

impl<'a> Values<'a> {
    fn of(series: &'a Series, left: usize, joined: &'a [MeasuredValue]) -> Self {
        let (older, newer) = series.as_slices();
        let left_of_older = left.min(older.len());
        let left_of_newer = (left - left_of_older).min(newer.len());
        Self { runs: [&older[left_of_older..], &newer[left_of_newer..], joined] }
    }

    pub(crate) fn iter(self) -> impl DoubleEndedIterator<Item = &'a MeasuredValue> {
        let [older, newer, joined] = self.runs;
        older.iter().chain(newer).chain(joined)
    }
}

/// The values on one timeline: the record's own values combined with the contributions of retired
/// records.
#[derive(Clone, Copy)]
pub struct View<'a> {
    /// The values before the pending decision.
    base: &'a Measures,
    /// The measures that the pending decision has changed.
    changed: &'a [(Measure, SeriesChange)],
    links: &'a BTreeMap<EntityId, Link>,
    timeline: Timeline,
}

impl<'a> View<'a> {
    /// Creates a view of a state.
    #[must_use]
    pub const fn of(state: &'a State, timeline: Timeline) -> Self {
        Self { base: &state.measures, changed: &[], links: &state.links, timeline }
    }

    /// Creates a view of a state with pending changes to some measures.
    pub(crate) const fn of_changed(
        base: &'a State,
        changed: &'a [(Measure, SeriesChange)],
        links: &'a BTreeMap<EntityId, Link>,
        timeline: Timeline,
    ) -> Self {
        Self { base: &base.measures, changed, links, timeline }
    }

    /// Returns this record's own values of a measure on both timelines, oldest first.
    #[must_use]
    pub(crate) fn own(&self, measure: Measure) -> Values<'a> {
        let base = || self.base.get(&measure);
        match self.changed.iter().find(|(changed, _)| *changed == measure) {
            None => base().map(|series| Values::of(series, 0, &[])).unwrap_or_default(),
            Some((_, SeriesChange::Replaced(series))) => Values::of(series, 0, &[]),
            Some((_, SeriesChange::Appended { left, value })) => {
                let joined = std::slice::from_ref(value);
                base().map_or(Values { runs: [joined, &[], &[]] }, |series| {
                    Values::of(series, *left, joined)
                })
            }
        }
    }

    /// Returns the measure and value of an observation, if it is stored in this record.
    pub(crate) fn find_own(
        &self,
        id: &schema_types::ids::ObservationId,
    ) -> Option<(Measure, &'a MeasuredValue)> {
        let find = |measure: Measure, values: Values<'a>| {
            let value = values.iter().rfind(|value| value.observation == *id);
            value.map(|value| (measure, value))
        };
        let found = self.changed.iter().find_map(|(one, _)| find(*one, self.own(*one)));
        found.or_else(|| {
            let (measure, _) = self.base.find(id)?;
            find(measure, self.own(measure))
        })
    }

    /// Returns one series per source record, oldest value first: this record's own, and one for
    /// each record merged into it.
    fn sources(
        &self,
        measure: Measure,
    ) -> impl Iterator<Item = (Option<&'a EntityId>, Values<'a>)> + use<'a> {
        let contributed = self.links.iter().filter_map(move |(from, link)| {
            let series = link.contributions.get(&measure)?;
            Some((Some(from), Values::of(series, 0, &[])))
        });
        std::iter::once((None, self.own(measure))).chain(contributed)
    }

    fn shows(&self, value: &MeasuredValue) -> bool {
        value.future_dated == matches!(self.timeline, Timeline::Future)
            && value.effective_at != WITHDRAWN_AT
    }

    /// Returns the latest value of a measure at or before `as_of`.
    #[must_use]
    pub fn newest_value(&self, measure: Measure, as_of: Timestamp) -> Option<&'a MeasuredValue> {
        let newest = |values: Values<'a>| {
            values.iter().rfind(|value| value.effective_at <= as_of && self.shows(value))
        };
        if self.links.is_empty() {
            return newest(self.own(measure));
        }
        let found = self.sources(measure).filter_map(|(_, values)| newest(values));
        found.max_by(|one, other| value_order(one).cmp(&value_order(other)))
    }

    /// Returns the time of the latest value that a model reads.
    #[must_use]
    pub fn newest_trigger(&self, model: ScoreModel) -> Option<Timestamp> {
        let newest = |measure: &Measure| self.newest_value(*measure, Timestamp::MAX);
        actors_risk::depends_on(model)
            .iter()
            .filter_map(newest)
            .map(|value| value.effective_at)
            .max()
    }

    /// Returns whether any input of the score is a value on this timeline.
    #[must_use]
    pub fn is_input_of(&self, score: &Score) -> bool {
        let mut inputs = score.parts.iter().flat_map(|part| &part.inputs);
        inputs.any(|input| self.find(input).is_some())
    }

    /// Returns the value used as a score input, and the record that contributed it.
    #[must_use]
    pub fn find(&self, input: &ScoreInput) -> Option<(Option<&'a EntityId>, &'a MeasuredValue)> {
        let is_it = |value: &&MeasuredValue| {
            value.effective_at == input.observed_at
                && value.observation == input.observation
                && self.shows(value)
        };
        self.sources(input.measure)
            .find_map(|(from, values)| values.iter().rfind(is_it).map(|value| (from, value)))
    }
}

impl History for View<'_> {
    fn newest(&self, measure: Measure, as_of: Timestamp) -> Option<&MeasuredValue> {
        self.newest_value(measure, as_of)
    }

    fn between(
        &self,
        measure: Measure,
        from: Timestamp,
        to: Timestamp,
    ) -> Box<dyn Iterator<Item = &MeasuredValue> + '_> {
        let mut values: Vec<&MeasuredValue> = self
            .sources(measure)
            .flat_map(|(_, values)| values.iter())
            .filter(|value| from < value.effective_at && value.effective_at <= to)
            .filter(|value| self.shows(value))
            .collect();
        values.sort_by(|one, other| value_order(one).cmp(&value_order(other)));
        Box::new(values.into_iter())
    }
}

/// A view that caches the latest value of each measure, because models share most of their inputs.
pub(crate) struct CachedView<'a> {
    view: View<'a>,
    values: [Option<&'a MeasuredValue>; Measure::COUNT],
}

impl<'a> CachedView<'a> {
    pub(crate) fn of(view: View<'a>) -> Self {
        let mut values = [None; Measure::COUNT];
        if view.links.is_empty() {
            let changed = view.changed.iter().map(|(measure, _)| measure);
            for measure in view.base.keys().chain(changed) {
                values[measure.index()] = view.newest_value(*measure, Timestamp::MAX);
            }
        } else {
            for (place, measure) in values.iter_mut().zip(Measure::ALL) {
                *place = view.newest_value(*measure, Timestamp::MAX);
            }
        }
        Self { view, values }
    }

    /// Returns the time of the latest value that a model reads.
    pub(crate) fn trigger(&self, model: ScoreModel) -> Option<Timestamp> {
        let newest = |measure: &Measure| self.values[measure.index()];
        let reads = actors_risk::depends_on(model).iter().filter_map(newest);
        reads.map(|value| value.effective_at).max()
    }
}

impl History for CachedView<'_> {
    fn newest(&self, measure: Measure, as_of: Timestamp) -> Option<&MeasuredValue> {
        let newest = self.values[measure.index()]?;
        if newest.effective_at <= as_of {
            return Some(newest);
        }
        self.view.newest_value(measure, as_of)
    }

    fn between(
        &self,
        measure: Measure,
        from: Timestamp,
        to: Timestamp,
    ) -> Box<dyn Iterator<Item = &MeasuredValue> + '_> {
        self.view.between(measure, from, to)
    }
}

/// Recomputes a model's current result, with its components (`parts`), from the stored values using
/// the model version that produced it. Returns `None` if that version is not built in, or if the
/// recomputed result differs. After a completed command, the result never differs (PAT-5).
#[must_use]
pub fn recompute_score(state: &State, result: &ScoreResult) -> Option<Score> {
    let timeline = if result.future_dated { Timeline::Future } else { Timeline::Present };
    let view = View::of(state, timeline);
    let again = replay(&view, &state.demographics, result)?;
    (again.result(result.future_dated) == *result).then(|| again.to_score())
}

/// Evaluates the model version that produced `result` on a view, at the result's instant.
pub(crate) fn replay<'a>(
    view: &'a View<'_>,
    demographics: &schema_types::patient::Demographics,
    result: &ScoreResult,
) -> Option<Evaluation<'a>> {
    let person = person_at(demographics, result.as_of);
    actors_risk::evaluate_version(result.model, result.model_version, view, result.as_of, &person)
        .ok()?
}

/// Converts a result that cannot be recomputed into a score with no components (`parts`).
#[must_use]
pub fn without_parts(result: &ScoreResult) -> Score {
    Score {
        model: result.model,
        model_version: result.model_version,
        as_of: result.as_of,
        minimum: result.minimum,
        maximum: result.maximum,
        band: result.band,
        parts: Vec::new(),
    }
}

/// The sentinel effective time for a value that was copied from a merged record and then withdrawn
/// there. Such a tombstone is not shown in any history, but overrides older copies of the value
/// that arrive later.
pub(crate) const WITHDRAWN_AT: Timestamp = Timestamp::MIN;
