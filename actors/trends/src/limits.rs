//! Limits of this crate (LIM-1).

/// Maximum number of values in a series (eleven years of hourly values).
pub const VALUES_MAX: usize = 100_000;

/// Maximum number of recent values used to fit a forecast (five years of daily values). Older
/// values cost time and add little information about the next weeks.
pub const TRAINING_VALUES_MAX: usize = 2_000;

/// Minimum number of non-missing values for a forecast. With fewer, the random variation cannot be
/// estimated.
pub const NON_MISSING_VALUES_MIN: usize = 8;

/// Maximum forecast horizon in steps (one year of daily values).
pub const HORIZON_MAX: usize = 366;

/// Maximum total number of steps in the backtest forecasts of one method. Bounds the running time
/// for long horizons.
pub(crate) const BACKTEST_STEPS_MAX: usize = 5_200;

/// Maximum number of inpatient stays used to forecast one ward (ten years of a busy ward).
pub const STAYS_MAX: usize = 200_000;

/// Minimum number of completed stays required to forecast a ward.
pub const STAYS_ENDED_MIN: usize = 20;

/// Minimum history required to forecast a ward, in hours (one week).
pub const STAYS_HOURS_MIN: i64 = 168;

/// Maximum horizon of a bed forecast, in hours (eight weeks).
pub const BEDS_HOURS_MAX: usize = 1_344;

/// Maximum size of an input file, in bytes.
pub const FILE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum number of areas, and therefore series, in one file.
pub const SERIES_MAX: usize = 10_000;

const _: () = assert!(TRAINING_VALUES_MAX <= VALUES_MAX);
