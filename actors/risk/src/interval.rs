//! Observation frequency: the longest intervals allowed by NEWS2 chart 4 (RCP 2017).

use schema_types::score::Band;
use schema_types::time::{MICROS_PER_HOUR, MICROS_PER_MINUTE};

/// Returns the maximum interval between observations for a NEWS2 band, in microseconds. `None`
/// means that there is no result yet, and the first observations are due within an hour.
///
/// For a score of 7 or more the chart requires continuous monitoring. Half an hour without a value
/// indicates that the patient is not being monitored.
#[must_use]
pub const fn observation_interval_micros(band: Option<Band>) -> i64 {
    match band {
        Some(Band::High) => 30 * MICROS_PER_MINUTE,
        Some(Band::Medium | Band::LowMedium) | None => MICROS_PER_HOUR,
        Some(Band::Low) => 6 * MICROS_PER_HOUR,
        Some(Band::Normal) => 12 * MICROS_PER_HOUR,
    }
}
