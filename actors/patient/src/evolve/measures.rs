//! The histories of recognised measures: ordered, with one entry per observation, and bounded
//! separately for present and future-dated values (PAT-3). Values dropped from a history remain in
//! the journal.

use schema_types::clinical::{FactOrigin, Observation, ObservationStatus};
use schema_types::history::Series;
use schema_types::measure::Measure;
use schema_types::patient::ReferenceStanding;
use schema_types::patient::{MeasuredValue, Statement};
use schema_types::time::Timestamp;

use crate::limits::{HISTORY_MICROS_MAX, HISTORY_VALUES_MAX};
use crate::state::State;
use crate::view::WITHDRAWN_AT;

/// Returns whether two values are of the same kind and so are shown and counted together. Present,
/// future-dated and withdrawn values are separate kinds.
fn is_comparable(one: &MeasuredValue, other: &MeasuredValue) -> bool {
    let is_withdrawn = |value: &MeasuredValue| value.effective_at == WITHDRAWN_AT;
    one.future_dated == other.future_dated && is_withdrawn(one) == is_withdrawn(other)
}

pub(super) fn evolve_observation_recorded(
    state: &mut State,
    observation: &Observation,
    recorded_at: Timestamp,
    future_dated: bool,
) {
    state.observations_total = state.observations_total.saturating_add(1);
    state.measures.remove(&observation.id);
    if let Some((measure, value)) = measured_value(observation, recorded_at, future_dated) {
        state.measures.insert(measure, value, |series, index| {
            if index.has_future_dated() {
                enforce_history_limits(series, |gone| index.forget(gone));
            } else if let Some(newest) = series.back() {
                // No value is future-dated, and a record's own series never contains withdrawn
                // values, so one limit applies to the entire series.
                for _ in 0..surplus(&*series, newest, series.len()) {
                    series.pop_front().iter().for_each(|gone| index.forget(gone));
                }
            }
        });
    }
}

/// Returns the value that an observation adds to a history, if any.
pub(crate) fn measured_value(
    observation: &Observation,
    recorded_at: Timestamp,
    future_dated: bool,
) -> Option<(Measure, MeasuredValue)> {
    let (measure, value) = observation.measured?;
    if observation.status == ObservationStatus::Withdrawn {
        return None;
    }
    let value = MeasuredValue {
        value,
        effective_at: observation.effective_at,
        recorded_at,
        observation: observation.id.clone(),
        future_dated,
        provenance: FactOrigin::from(&observation.provenance),
        statement: Statement {
            at: observation.details.stated_at,
            bound: observation.details.bound,
            status: observation.status,
            abnormality: observation.details.abnormality(),
        },
        usual: ReferenceStanding::of(observation).map(Box::new),
    };
    Some((measure, value))
}

/// Returns whether two versions of an observation have the same value, bound and time.
pub(crate) fn has_same_content(one: &MeasuredValue, other: &MeasuredValue) -> bool {
    (one.value, one.statement.bound, one.effective_at, one.future_dated)
        == (other.value, other.statement.bound, other.effective_at, other.future_dated)
}

/// Drops the values that exceed the history limits, separately for each kind of value. The latest
/// value of each kind is retained.
pub(crate) fn enforce_history_limits(series: &mut Series, mut gone: impl FnMut(&MeasuredValue)) {
    let mut kinds: Vec<MeasuredValue> = Vec::new();
    for value in series.iter() {
        if !kinds.iter().any(|kind| is_comparable(kind, value)) {
            kinds.push(value.clone());
        }
    }
    for kind in kinds {
        let of_kind: Vec<&MeasuredValue> =
            series.iter().filter(|one| is_comparable(one, &kind)).collect();
        let Some(newest) = of_kind.last() else { continue };
        let mut surplus = surplus(of_kind.iter().copied(), newest, of_kind.len());
        series.retain(|one| {
            let leaves = surplus > 0 && is_comparable(one, &kind);
            if leaves {
                surplus -= 1;
                gone(one);
            }
            !leaves
        });
    }
}

/// Returns how many of the oldest values exceed the history limits. `values` are of one kind,
/// oldest first, and `count` includes `newest`.
pub(crate) fn surplus<'a>(
    values: impl IntoIterator<Item = &'a MeasuredValue>,
    newest: &MeasuredValue,
    count: usize,
) -> usize {
    let oldest_kept = newest.effective_at.plus_micros(-HISTORY_MICROS_MAX);
    let old = values.into_iter().take_while(|one| one.effective_at < oldest_kept).count();
    old.max(count.saturating_sub(HISTORY_VALUES_MAX))
}
