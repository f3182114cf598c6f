//! Per-device limits (LIM-1). A command that exceeds a limit is rejected with `EntityLimit`, unless
//! the limit is documented as discarding old entries.

use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// Maximum number of tracked gaps in the batch sequence numbers. Beyond this the oldest gap is
/// discarded, and a batch that later fills it is treated as a duplicate. Its observations are still
/// forwarded.
pub const GAPS_MAX: usize = 256;

/// Maximum number of past associations. Beyond this the oldest is discarded, and samples from its
/// period are stored with the device instead of being forwarded.
pub const PAST_ASSOCIATIONS_MAX: usize = 256;

/// Maximum number of FHIR resources per device, including deleted resources.
pub const RESOURCES_MAX: usize = 10_000;

/// Maximum number of observations per batch.
pub const OBSERVATIONS_PER_BATCH_MAX: usize = 2_000;

/// Maximum number of writes per command.
pub const WRITES_PER_COMMAND_MAX: usize = 1_000;

/// Maximum expected interval between batches, in microseconds.
pub const INTERVAL_MICROS_MAX: i64 = 7 * MICROS_PER_DAY;

/// A device is considered inactive after this many intervals without a batch.
pub const SILENCE_INTERVALS: i64 = 3;

/// Maximum tolerated clock skew between two nodes, in microseconds.
pub const CLOCK_STEP_MICROS: i64 = 5 * MICROS_PER_MINUTE;

/// Maximum delay of a live batch that is attributed to the network, in microseconds. A batch that
/// lags further behind the estimated clock is a backlog or indicates that the clock was set back.
pub const LIVE_DELAY_MICROS_MAX: i64 = 5 * MICROS_PER_SECOND;

/// Maximum constant lag that may be gateway delay rather than a slow clock, in microseconds.
pub const GATEWAY_DELAY_MICROS_MAX: i64 = MICROS_PER_MINUTE;

/// How long batches must lag by a constant amount to confirm that the clock was set back, in
/// microseconds.
pub const STEP_CONFIRMATION_MICROS: i64 = MICROS_PER_MINUTE;

/// The time needed to confirm a lag in a device's first batches, in microseconds. It is shorter
/// than `STEP_CONFIRMATION_MICROS` because there is no earlier estimate to contradict. Not used if
/// the batches' timestamps fall within another patient's association.
pub const INITIAL_CONFIRMATION_MICROS: i64 = MICROS_PER_SECOND;

/// A lag is considered constant if it changes by at most the elapsed time divided by this value. A
/// backlog catches up faster than that.
pub const STEP_DRIFT_DIVISOR: i64 = 4;

/// A timestamp older than this, in microseconds, and outside all associations indicates a clock
/// that was never set rather than a backlog.
pub const BACKLOG_MICROS_MAX: i64 = 30 * MICROS_PER_DAY;

/// Maximum time after its samples were taken that a live batch may be retransmitted, in
/// microseconds.
pub const REPEAT_MICROS_MAX: i64 = 60 * MICROS_PER_MINUTE;

/// The smoothing divisor for lowering the clock offset estimate. If a batch shows a lower offset
/// than the estimate, the estimate falls by the difference divided by this value.
pub const CLOCK_DECAY_DIVISOR: i64 = 8;

/// The battery level at full charge, in percent. Higher reported values are ignored.
pub const BATTERY_PERCENT_MAX: u8 = 100;

const _: () = assert!(INTERVAL_MICROS_MAX <= i64::MAX / SILENCE_INTERVALS);
const _: () = assert!(CLOCK_DECAY_DIVISOR > 1);
const _: () = assert!(GAPS_MAX > 0 && PAST_ASSOCIATIONS_MAX > 0);
