//! Retry policy with exponential backoff.

use std::time::Duration;

/// Maximum number of retries after the first attempt.
pub(crate) const RETRIES_MAX: u32 = 10;
const FIRST_WAIT_MS: u64 = 50;
const WAIT_MS_MAX: u64 = 5_000;

/// Returns the delay before the next attempt: the one that the server requested, or else a delay
/// that doubles each time. Returns `None` when the retries are exhausted. `tried` starts at 0.
pub(crate) fn wait_before(tried: u32, retry_after: Option<Duration>) -> Option<Duration> {
    if tried >= RETRIES_MAX {
        return None;
    }
    let doubled = FIRST_WAIT_MS.saturating_mul(1 << tried.min(16));
    let wanted = retry_after.unwrap_or(Duration::from_millis(doubled));
    Some(wanted.min(Duration::from_millis(WAIT_MS_MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_and_is_bounded() {
        assert_eq!(wait_before(0, None), Some(Duration::from_millis(50)));
        assert_eq!(wait_before(3, None), Some(Duration::from_millis(400)));
        assert_eq!(wait_before(9, None), Some(Duration::from_millis(5_000)));
        assert_eq!(wait_before(10, None), None);
        let retry_after = Some(Duration::from_secs(1));
        assert_eq!(wait_before(0, retry_after), retry_after);
        assert_eq!(wait_before(0, Some(Duration::from_secs(60))), Some(Duration::from_secs(5)));
    }
}
