//! The estimate of a device's clock error (DEV-3). A live batch shows the clock offset minus its
//! delay on the way, and a delay is never negative; so the estimate rises at once to a batch with
//! less delay and falls slowly otherwise. Batches that were stored on the device show nothing.
//!
//! A batch far behind the estimate is a backlog, and keeps its timestamps, until later batches
//! stay behind by the same amount. That confirms a clock that was set back.

use schema_types::clinical::Observation;
use schema_types::device::{ClockStep, SampleSummary};
use schema_types::time::Timestamp;

use crate::limits::{
    BACKLOG_MICROS_MAX, CLOCK_DECAY_DIVISOR, CLOCK_STEP_MICROS, GATEWAY_DELAY_MICROS_MAX,
    INITIAL_CONFIRMATION_MICROS, LIVE_DELAY_MICROS_MAX, STEP_CONFIRMATION_MICROS,
    STEP_DRIFT_DIVISOR,
};
use crate::state::{State, measured_at};

/// The clock estimate after a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assessment {
    /// Device clock minus hospital clock after the batch, microseconds.
    pub offset_micros: i64,
    /// The unconfirmed step after the batch.
    pub pending: Option<ClockStep>,
    /// The step that the batch confirms: the values since then were dated too early.
    pub confirmed: Option<ClockStep>,
}

/// Whether a batch had no timestamp and got the time of its arrival, which needs no correction.
#[must_use]
pub fn is_dated_by_arrival(summary: &SampleSummary) -> bool {
    summary.device_time == summary.received_at
}

/// Distinguishes a live batch from a backlog and from a clock that was set back.
#[must_use]
pub fn assess(state: &State, summary: &SampleSummary, observations: &[Observation]) -> Assessment {
    let estimate = state.clock_offset_micros;
    let settled = |offset_micros| Assessment { offset_micros, pending: None, confirmed: None };
    let seen = summary.device_time.micros_since(summary.received_at);
    if summary.stored_and_forwarded {
        return Assessment { pending: state.clock_step, ..settled(offset_after(state, summary)) };
    }
    if is_dated_by_arrival(summary) {
        return settled(estimate);
    }
    if seen >= estimate.saturating_sub(LIVE_DELAY_MICROS_MAX) {
        return settled(offset_after(state, summary));
    }
    if is_clock_evident(state, summary, seen) {
        return settled(seen);
    }
    let dated = corrected(summary.device_time, estimate);
    let mut step = ClockStep {
        offset_micros: seen,
        since: summary.received_at,
        earliest: dated,
        latest: dated,
        is_initial: state.last_received_at.is_none(),
    };
    let drift = |step: &ClockStep| seen.saturating_sub(step.offset_micros).saturating_abs();
    if let Some(open) = state.clock_step.filter(|open| drift(open) <= LIVE_DELAY_MICROS_MAX) {
        let elapsed = summary.received_at.micros_since(open.since);
        // A backlog of the former patient that is sent at its own pace has a constant lag too.
        let is_harmless = open.is_initial && !changes_patient(state, dated, summary.received_at);
        let needed =
            if is_harmless { INITIAL_CONFIRMATION_MICROS } else { STEP_CONFIRMATION_MICROS };
        if elapsed >= needed && drift(&open) <= elapsed / STEP_DRIFT_DIVISOR {
            return Assessment { confirmed: Some(open), ..settled(seen.max(open.offset_micros)) };
        }
        step = open;
    }
    for observation in observations {
        let at = corrected(observation.effective_at, estimate);
        (step.earliest, step.latest) = (step.earliest.min(at), step.latest.max(at));
    }
    Assessment { pending: Some(step), ..settled(estimate) }
}

/// Whether a batch that is behind the estimate cannot be a backlog.
fn is_clock_evident(state: &State, summary: &SampleSummary, seen: i64) -> bool {
    let dated = corrected(summary.device_time, state.clock_offset_micros);
    let was_never_set = summary.received_at.micros_since(dated) > BACKLOG_MICROS_MAX
        && measured_at(state, dated).is_none();
    // The backlog of a fast clock passes through the right time too, but then a step is pending.
    let was_set_right =
        seen.saturating_abs() <= LIVE_DELAY_MICROS_MAX && state.clock_step.is_none();
    let is_first_heartbeat = state.last_received_at.is_none() && summary.samples == 0;
    was_never_set || was_set_right || is_first_heartbeat
}

/// Device clock minus hospital clock after a batch that is known not to be a backlog, microseconds.
#[must_use]
pub fn offset_after(state: &State, summary: &SampleSummary) -> i64 {
    let estimate = state.clock_offset_micros;
    if summary.stored_and_forwarded {
        return estimate;
    }
    let seen = summary.device_time.micros_since(summary.received_at);
    let is_first = state.last_received_at.is_none();
    let was_set_back = seen < estimate.saturating_sub(CLOCK_STEP_MICROS);
    if is_first || was_set_back || seen >= estimate {
        return seen;
    }
    estimate - (estimate - seen) / CLOCK_DECAY_DIVISOR
}

/// Whether dating a value at `to` instead of `from` takes it away from a patient.
fn changes_patient(state: &State, from: Timestamp, to: Timestamp) -> bool {
    measured_at(state, from).is_some_and(|patient| measured_at(state, to) != Some(patient))
}

/// The time of a measurement on the hospital's clock. A short constant lag may be the delay of a
/// gateway instead of a slow clock, so it never takes a value away from a patient (ID-1).
#[must_use]
pub fn measured_time(state: &State, stated: Timestamp, offset_micros: i64) -> Timestamp {
    let at = corrected(stated, offset_micros);
    let lag_micros = offset_micros.saturating_neg();
    let may_be_delay = LIVE_DELAY_MICROS_MAX < lag_micros && lag_micros <= GATEWAY_DELAY_MICROS_MAX;
    if may_be_delay && changes_patient(state, stated, at) { stated } else { at }
}

/// A time of the device's clock on the hospital's clock.
#[must_use]
pub const fn corrected(device_time: Timestamp, offset_micros: i64) -> Timestamp {
    device_time.plus_micros(offset_micros.saturating_neg())
}

#[cfg(test)]
mod tests {
    use schema_types::clinical::Provenance;

    use super::*;

    fn live(state: &State, device_seconds: i64, received_seconds: i64) -> i64 {
        let summary = SampleSummary {
            samples: 1,
            sequence: None,
            device_time: Timestamp::from_unix_seconds(device_seconds),
            received_at: Timestamp::from_unix_seconds(received_seconds),
            stored_and_forwarded: false,
            battery_percent: None,
            provenance: Provenance::default(),
        };
        let late = SampleSummary { stored_and_forwarded: true, ..summary.clone() };
        assert_eq!(offset_after(state, &late), state.clock_offset_micros, "stored: no news");
        offset_after(state, &summary)
    }

    #[test]
    fn dev_3_offset_follows_the_least_delay() {
        let known = |seconds: i64| State {
            clock_offset_micros: seconds * 1_000_000,
            last_received_at: Some(Timestamp::from_unix_seconds(0)),
            ..State::default()
        };
        assert_eq!(live(&State::default(), 90, 100), -10_000_000, "the first batch is believed");
        assert_eq!(live(&known(-10), 197, 200), -3_000_000, "less delay is believed at once");
        assert_eq!(live(&known(0), 192, 200), -1_000_000, "more delay moves it by an eighth");
        assert_eq!(live(&known(7_200), 7_300, 7_200), 100_000_000, "the clock was set back");
        assert_eq!(live(&known(0), 7_300, 100), 7_200_000_000, "the clock was set forward");
    }

    #[test]
    fn extremes_saturate() {
        let summary = SampleSummary {
            samples: 1,
            sequence: None,
            device_time: Timestamp::MIN,
            received_at: Timestamp::MAX,
            stored_and_forwarded: false,
            battery_percent: None,
            provenance: Provenance::default(),
        };
        let state = State {
            clock_offset_micros: i64::MIN,
            last_received_at: Some(Timestamp::MIN),
            ..State::default()
        };
        assert_eq!(offset_after(&state, &summary), i64::MIN);
        assert_eq!(corrected(Timestamp::MAX, i64::MIN), Timestamp::MAX);
    }
}
