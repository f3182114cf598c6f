//! Estimates a device's clock offset (DEV-3). The offset observed in a live batch is the true
//! offset minus the transmission delay, which is never negative. The estimate therefore rises
//! immediately for a batch with less delay and otherwise falls slowly. Store-and-forward batches do
//! not affect it.
//!
//! A batch that lags far behind the estimate is treated as a backlog and keeps its timestamps. If
//! later batches lag by the same amount, this confirms that the clock was set back.

use schema_types::clinical::Observation;
use schema_types::device::{ClockStep, SampleSummary};
use schema_types::time::Timestamp;

use crate::limits::{
    BACKLOG_MICROS_MAX, CLOCK_DECAY_DIVISOR, CLOCK_STEP_MICROS, GATEWAY_DELAY_MICROS_MAX,
    INITIAL_CONFIRMATION_MICROS, LIVE_DELAY_MICROS_MAX, STEP_CONFIRMATION_MICROS,
    STEP_DRIFT_DIVISOR,
};
use crate::state::{State, associated_patient_at};

/// The clock estimate after a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockAssessment {
    /// The device clock minus the hospital clock after the batch, in microseconds.
    pub offset_micros: i64,
    /// A suspected backward jump of the device clock (a clock step) that is not yet confirmed.
    pub pending: Option<ClockStep>,
    /// The clock step that the batch confirms. Values received since the step were dated too early.
    pub confirmed: Option<ClockStep>,
}

/// Returns whether a batch had no timestamp and was given its arrival time, which needs no
/// correction.
#[must_use]
pub fn is_dated_by_arrival(summary: &SampleSummary) -> bool {
    summary.device_time == summary.received_at
}

/// Distinguishes a live batch from a backlog and from a clock that was set back.
#[must_use]
pub fn assess(
    state: &State,
    summary: &SampleSummary,
    observations: &[Observation],
) -> ClockAssessment {
    let estimate = state.clock_offset_micros;
    let settled = |offset_micros| ClockAssessment { offset_micros, pending: None, confirmed: None };
    let seen = summary.device_time.micros_since(summary.received_at);
    if summary.stored_and_forwarded {
        return ClockAssessment {
            pending: state.clock_step,
            ..settled(offset_after(state, summary))
        };
    }
    if is_dated_by_arrival(summary) {
        return settled(estimate);
    }
    if seen >= estimate.saturating_sub(LIVE_DELAY_MICROS_MAX) {
        return settled(offset_after(state, summary));
    }
    if is_certain_clock_error(state, summary, seen) {
        return settled(seen);
    }
    let dated = to_hospital_time(summary.device_time, estimate);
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
        // A constant lag can also be a backlog from the previous patient that is replayed in real
        // time. The shorter confirmation time is therefore used only if correcting the timestamps
        // would not move values out of a patient's association period.
        let is_harmless = open.is_initial && !changes_patient(state, dated, summary.received_at);
        let needed =
            if is_harmless { INITIAL_CONFIRMATION_MICROS } else { STEP_CONFIRMATION_MICROS };
        if elapsed >= needed && drift(&open) <= elapsed / STEP_DRIFT_DIVISOR {
            return ClockAssessment {
                confirmed: Some(open),
                ..settled(seen.max(open.offset_micros))
            };
        }
        step = open;
    }
    for observation in observations {
        let at = to_hospital_time(observation.effective_at, estimate);
        (step.earliest, step.latest) = (step.earliest.min(at), step.latest.max(at));
    }
    ClockAssessment { pending: Some(step), ..settled(estimate) }
}

/// Returns whether a batch's lag must be a clock error and cannot be a backlog.
fn is_certain_clock_error(state: &State, summary: &SampleSummary, seen: i64) -> bool {
    let dated = to_hospital_time(summary.device_time, state.clock_offset_micros);
    let was_never_set = summary.received_at.micros_since(dated) > BACKLOG_MICROS_MAX
        && associated_patient_at(state, dated).is_none();
    // A timestamp that matches the arrival time normally means that the device clock was corrected.
    // Old buffered data from a clock that runs ahead can match by coincidence, but earlier batches
    // of that backlog would have left a clock step pending, so require that none is.
    let was_set_right =
        seen.saturating_abs() <= LIVE_DELAY_MICROS_MAX && state.clock_step.is_none();
    let is_first_heartbeat = state.last_received_at.is_none() && summary.samples == 0;
    was_never_set || was_set_right || is_first_heartbeat
}

/// Returns the device clock minus the hospital clock, in microseconds, after a batch that is not a
/// backlog.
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

/// Returns whether redating a value from `from` to `to` would take it away from the patient who was
/// associated with the device at `from`.
fn changes_patient(state: &State, from: Timestamp, to: Timestamp) -> bool {
    associated_patient_at(state, from)
        .is_some_and(|patient| associated_patient_at(state, to) != Some(patient))
}

/// Returns the time of a measurement on the hospital's clock. A short constant lag may be gateway
/// delay rather than a slow clock, so such a lag is not corrected if the correction would remove
/// the value from a patient's record (ID-1).
#[must_use]
pub fn measured_time(state: &State, stated: Timestamp, offset_micros: i64) -> Timestamp {
    let at = to_hospital_time(stated, offset_micros);
    let lag_micros = offset_micros.saturating_neg();
    let may_be_delay = LIVE_DELAY_MICROS_MAX < lag_micros && lag_micros <= GATEWAY_DELAY_MICROS_MAX;
    if may_be_delay && changes_patient(state, stated, at) { stated } else { at }
}

/// Converts a time on the device's clock to the hospital's clock.
#[must_use]
pub const fn to_hospital_time(device_time: Timestamp, offset_micros: i64) -> Timestamp {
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
    fn dev_3_offset_follows_the_batch_with_the_least_delay() {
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
        assert_eq!(to_hospital_time(Timestamp::MAX, i64::MIN), Timestamp::MAX);
    }
}
