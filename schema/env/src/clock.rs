//! An injectable clock. Calendar time and time zones are handled elsewhere. No safety argument may
//! depend on the wall or monotonic reading (TIME-1).

/// A source of time. A call takes tens of nanoseconds.
pub trait Clock: Send + Sync + 'static {
    /// Returns the wall time in microseconds since 1970-01-01T00:00:00Z. It can jump in either
    /// direction.
    fn wall_unix_micros(&self) -> i64;

    /// Returns the microseconds since a fixed point in this process. The value never decreases.
    fn monotonic_micros(&self) -> u64;
}
