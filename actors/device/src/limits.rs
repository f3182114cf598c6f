//! Limits of one device (LIM-1). Past a limit a command is refused with `EntityLimit`, except
//! where a limit says that it forgets.

use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// Open gaps remembered; past it the oldest gap is forgotten, and a batch that fills it later
/// counts as a repeat. Its observations are forwarded all the same.
pub const GAPS_MAX: usize = 256;

/// Past associations remembered; past it the oldest is forgotten, and samples from that time are
/// kept with the device instead of being forwarded.
pub const PAST_ASSOCIATIONS_MAX: usize = 256;

/// Current FHIR resources of one device, deleted ones included.
pub const RESOURCES_MAX: usize = 10_000;

/// Observations in one batch.
pub const OBSERVATIONS_PER_BATCH_MAX: usize = 2_000;

/// Writes in one command.
pub const WRITES_PER_COMMAND_MAX: usize = 1_000;

/// Longest expected interval between batches, microseconds.
pub const INTERVAL_MICROS_MAX: i64 = 7 * MICROS_PER_DAY;

/// A device is silent when this many intervals pass without a batch.
pub const SILENCE_INTERVALS: i64 = 3;

/// The largest difference between the clocks of two nodes that is tolerated, microseconds.
pub const CLOCK_STEP_MICROS: i64 = 5 * MICROS_PER_MINUTE;

/// The longest delay of a live batch that is attributed to the network, microseconds. A batch that
/// is further behind the estimated clock is a backlog, or shows a clock that was set back.
pub const LIVE_DELAY_MICROS_MAX: i64 = 5 * MICROS_PER_SECOND;

/// The longest constant lag that may be the delay of a gateway instead of a slow clock,
/// microseconds.
pub const GATEWAY_DELAY_MICROS_MAX: i64 = MICROS_PER_MINUTE;

/// How long batches must stay behind by the same amount to confirm that the clock was set back,
/// microseconds.
pub const STEP_CONFIRMATION_MICROS: i64 = MICROS_PER_MINUTE;

/// The same for the first batches of a device, which contradict no estimate, unless their
/// timestamps lie in another patient's association.
pub const INITIAL_CONFIRMATION_MICROS: i64 = MICROS_PER_SECOND;

/// A lag counts as constant if it changes by at most one part in this many of the time that passes.
/// A backlog catches up faster.
pub const STEP_DRIFT_DIVISOR: i64 = 4;

/// The age above which a timestamp outside all associations shows a clock that was never set, not
/// a backlog; microseconds.
pub const BACKLOG_MICROS_MAX: i64 = 30 * MICROS_PER_DAY;

/// How long after its samples were taken a live batch may come again; microseconds.
pub const REPEAT_MICROS_MAX: i64 = 60 * MICROS_PER_MINUTE;

/// How slowly the clock offset follows batches with more delay: by one part in this many.
pub const CLOCK_DECAY_DIVISOR: i64 = 8;

/// Full charge, percent; a report above it is not believed.
pub const BATTERY_PERCENT_MAX: u8 = 100;

const _: () = assert!(INTERVAL_MICROS_MAX <= i64::MAX / SILENCE_INTERVALS);
const _: () = assert!(CLOCK_DECAY_DIVISOR > 1);
const _: () = assert!(GAPS_MAX > 0 && PAST_ASSOCIATIONS_MAX > 0);
