//! The entries that cursors return, and the direction of a scan.

/// The key order of a scan: ascending or descending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Forward,
    Backward,
}

/// A key with its value, or `None` for a tombstone.
pub(crate) type Entry<'a> = (&'a [u8], Option<&'a [u8]>);
