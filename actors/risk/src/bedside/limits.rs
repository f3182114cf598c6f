//! The patient age limits of each score, and the maximum ages of the values it uses.

use schema_types::time::MICROS_PER_DAY;

/// Months per year.
pub(super) const MONTHS_PER_YEAR: u32 = 12;

/// Minimum age, in completed years, for scores derived from adults. Phoenix covers younger
/// patients.
pub(super) const ADULT_YEARS_MIN: u32 = 18;

/// Minimum age for the MELD scores, in completed years. OPTN policy 9 uses PELD for younger
/// patients.
pub(super) const MELD_YEARS_MIN: u32 = 12;

/// The age, in completed years, from which NEWS2 replaces the paediatric score.
pub(super) const PEWS_YEARS_END: u32 = crate::limits::ADULT_AGE_YEARS_MIN;

/// Maximum age of a value for SOFA, SOFA-2 and Phoenix, which describe one day, and for CURB-65,
/// which describes the day of arrival.
pub(super) const DAY_MICROS_MAX: i64 = MICROS_PER_DAY;

/// Maximum age of a value for MELD: one week, the shortest interval after which OPTN policy 9
/// requires new values.
pub(super) const MELD_MICROS_MAX: i64 = 7 * MICROS_PER_DAY;

/// Maximum age of an observation for PEWS, equal to the validity of manually charted vital signs.
pub(super) const PEWS_MICROS_MAX: i64 = MICROS_PER_DAY / 2;

/// Maximum age of an encounter's last value if the length of stay is unknown.
pub(super) const STAY_MICROS_MAX: i64 = 7 * MICROS_PER_DAY;

const _: () = assert!(MELD_YEARS_MIN < ADULT_YEARS_MIN);
