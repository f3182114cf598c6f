//! Validation of numbers from callers. Cap'n Proto returns 0 for an unset field, and any number is
//! a valid timestamp, so implausible values are rejected with the field name and expected unit. The
//! unit is never guessed.

use schema_types::time::Timestamp;

use crate::failure::Failure;

/// Microseconds since the epoch at the end of 1799.
const EARLIEST_MICROS: i64 = -5_364_662_400_000_000;
/// Microseconds since the epoch at the beginning of 2200.
const LATEST_MICROS: i64 = 7_258_118_400_000_000;
/// The upper bound for a timestamp in seconds up to the year 2099. Read as microseconds, such a
/// value falls in the first 69 minutes of 1970.
const SECONDS_MAX: u64 = 4_102_444_800;
/// The same bound in milliseconds. Read as microseconds, such a value falls in the first 48 days of
/// 1970.
const MILLIS_MAX: u64 = SECONDS_MAX * 1_000;

/// Parses a required timestamp.
///
/// # Errors
/// Returns `MED-NODE-013` if the value is missing or is implausible as microseconds.
pub(crate) fn time(name: &str, micros: i64) -> Result<Timestamp, Failure> {
    let wrong = |what: &str| {
        let message = format!("{name} {what}: expected microseconds since 1970-01-01T00:00:00Z");
        Err(Failure { message: message.into(), ..Failure::bad_request("") })
    };
    match micros.unsigned_abs() {
        0 => wrong("is missing"),
        size if size < SECONDS_MAX => wrong("looks like seconds"),
        size if size < MILLIS_MAX => wrong("looks like milliseconds"),
        _ if micros > LATEST_MICROS => wrong("is later than the year 2199 and may be nanoseconds"),
        _ if micros < EARLIEST_MICROS => wrong("is before the year 1800"),
        _ => Ok(Timestamp::from_unix_micros(micros)),
    }
}

/// Parses an optional timestamp.
///
/// # Errors
/// Same as [`time`].
pub(crate) fn optional_time(name: &str, micros: i64) -> Result<Option<Timestamp>, Failure> {
    if micros == 0 { Ok(None) } else { time(name, micros).map(Some) }
}

/// Parses an interval bound. Zero, `i64::MIN` and `i64::MAX` all mean unbounded.
///
/// # Errors
/// Same as [`time`].
pub(crate) fn bound(name: &str, micros: i64) -> Result<Option<Timestamp>, Failure> {
    if matches!(micros, i64::MIN | i64::MAX) { Ok(None) } else { optional_time(name, micros) }
}

#[cfg(test)]
mod tests {
    use schema_types::error_code::ErrorCode;

    use super::*;

    /// 2026-11-23T00:00:00Z in seconds.
    const NOW: i64 = 1_795_392_000;

    #[test]
    fn a_time_in_another_unit_is_rejected_with_the_field_name() {
        let wrong = [
            (0, "is missing"),
            (NOW, "looks like seconds"),
            (-NOW, "looks like seconds"),
            (NOW * 1_000, "looks like milliseconds"),
            (NOW * 10_000_000, "later than the year 2199"),
            (NOW * 1_000_000_000, "nanoseconds"),
            (i64::MIN, "before the year 1800"),
        ];
        for (micros, words) in wrong {
            let failure = time("effectiveAtUnixMicros", micros).unwrap_err();
            assert_eq!(failure.code, ErrorCode::BadRequest);
            let message = &failure.message;
            assert!(message.starts_with("effectiveAtUnixMicros"), "{message}");
            assert!(message.contains(words) && message.contains("microseconds"), "{message}");
        }
    }

    #[test]
    fn plausible_times_are_accepted_unchanged() {
        let born_1901 = -2_177_452_800_000_000;
        let march_1970 = 5_097_600_000_000;
        for micros in [born_1901, march_1970, NOW * 1_000_000, NOW * 1_000_000 + 1] {
            assert_eq!(time("at", micros), Ok(Timestamp::from_unix_micros(micros)));
        }
        assert_eq!(optional_time("at", 0), Ok(None));
        assert_eq!(bound("to", i64::MAX), Ok(None));
        assert!(bound("to", NOW).is_err());
    }
}
