//! Named limits of the models that are not rows of a published table.

use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE};

/// The minimum age, in completed years, for the adult models. NEWS2 excludes patients under 16 (RCP
/// 2017), and the same limit is applied to the other adult models.
pub const ADULT_AGE_YEARS_MIN: u32 = 16;

/// The maximum age of a baseline creatinine value, in microseconds, inclusive.
pub const BASELINE_MICROS_MAX: i64 = 7 * MICROS_PER_DAY;

/// The maximum age of a creatinine value used for the 0.3 mg/dL rule, in microseconds, inclusive.
pub const RISE_MICROS_MAX: i64 = 48 * MICROS_PER_HOUR;

/// The longest interval between hourly urine volumes that is not treated as a gap, in microseconds:
/// one hour plus an allowance for late charting on the ward.
pub const URINE_GAP_MICROS_MAX: i64 = 75 * MICROS_PER_MINUTE;

/// The number of decimal places at which creatinine in mg/dL is compared. Molar values are
/// converted beforehand: 353.6 umol/L becomes 3.999 92 mg/dL and 26.5 umol/L becomes 0.299 77,
/// which the guideline equates with 4.0 and 0.3. Laboratories report to 0.01 mg/dL or 0.1 umol/L
/// (0.0011 mg/dL), so rounding loses no reported precision.
pub const CREATININE_DECIMALS: u32 = 3;

/// The number of decimal places in the stored and displayed shock index. Bands use the exact ratio.
pub const SHOCK_INDEX_DECIMALS: u32 = 2;

const _: () = assert!(RISE_MICROS_MAX < BASELINE_MICROS_MAX);
const _: () = assert!(URINE_GAP_MICROS_MAX > MICROS_PER_HOUR);
