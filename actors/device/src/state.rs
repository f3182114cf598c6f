//! The device state and the queries that decisions run on it. Events are folded in `evolve`.

pub mod gaps;

use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use crate::limits::{CLOCK_STEP_MICROS, GAPS_MAX, PAST_ASSOCIATIONS_MAX, SILENCE_INTERVALS};

pub use schema_types::device::DeviceState as State;

/// Returns the patient associated with the device at `at`, on the hospital's clock. An association
/// includes its start and excludes its end, so samples never reach the wrong patient (DEV-1).
#[must_use]
pub fn associated_patient_at(state: &State, at: Timestamp) -> Option<&EntityId> {
    if let Some((patient, since)) = &state.association
        && at >= *since
    {
        return Some(patient);
    }
    let past = state.past_associations.iter();
    past.rev().find(|(_, from, to)| at >= *from && at < *to).map(|(patient, _, _)| patient)
}

/// Returns the time of the latest association change. A new association cannot start or end before
/// it without backdating.
#[must_use]
pub fn association_floor(state: &State) -> Timestamp {
    match &state.association {
        Some((_, since)) => *since,
        None => state.past_associations.last().map_or(Timestamp::MIN, |(_, _, to)| *to),
    }
}

/// Returns whether a delayed value without a timestamp can be attributed with certainty. That is
/// the case if the association has not changed since `not_before`, the earliest possible
/// measurement time. If `not_before` is `None`, the device must never have been associated with
/// another patient (DEV-10).
#[must_use]
pub fn is_owner_certain(state: &State, not_before: Option<Timestamp>) -> bool {
    let current = state.association.as_ref().map(|(patient, _)| patient);
    match not_before {
        Some(not_before) => association_floor(state) <= not_before,
        None => state.past_associations.iter().all(|(patient, _, _)| Some(patient) == current),
    }
}

/// Returns when the device becomes inactive if nothing arrives after `received_at`, or `None` if no
/// interval is set.
#[must_use]
pub fn silence_due(interval_micros: i64, received_at: Timestamp) -> Option<Timestamp> {
    let tolerated = interval_micros.saturating_mul(SILENCE_INTERVALS);
    (interval_micros > 0).then(|| received_at.plus_micros(tolerated))
}

/// Returns the device's last activity time after a batch is received at `received_at`. The result
/// is never earlier than the recorded last activity or start of inactivity, even if the receiving
/// node's clock is behind. A recorded time far ahead of `received_at` is ignored, because it came
/// from a wrong clock and would mask the next inactivity.
#[must_use]
pub fn last_activity_at(state: &State, received_at: Timestamp) -> Timestamp {
    let known = [state.last_received_at, state.silent_since].into_iter().flatten();
    let known = known.filter(|time| time.micros_since(received_at) <= CLOCK_STEP_MICROS);
    known.fold(received_at, Timestamp::max)
}

/// Checks the state invariants listed in the README.
///
/// # Errors
/// Returns a description of the first violated invariant. It contains no patient data.
pub fn validate(state: &State) -> Result<(), &'static str> {
    let past = &state.past_associations;
    if past.iter().any(|(_, from, to)| from > to) {
        return Err("DEV-1: an association ends before it begins");
    }
    if past.windows(2).any(|pair| matches!(pair, [one, next] if next.1 < one.2)) {
        return Err("DEV-1: two associations overlap");
    }
    let last_end = past.last().map_or(Timestamp::MIN, |(_, _, to)| *to);
    if state.association.as_ref().is_some_and(|(_, since)| *since < last_end) {
        return Err("DEV-1: the association overlaps the one before");
    }
    if !gaps::are_ordered(&state.gaps, state.last_sequence) {
        return Err("DEV-2: gaps overlap or reach past the newest batch");
    }
    if state.gaps.len() > GAPS_MAX || past.len() > PAST_ASSOCIATIONS_MAX {
        return Err("DEV-7: a history is longer than its limit");
    }
    Ok(())
}
