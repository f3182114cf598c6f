//! Limits on the output generated from one message (LIM-1).

/// The maximum number of resources per person in one message.
pub const RESOURCES_MAX: usize = 2_000;
/// The maximum number of list items generated from segments or repetitions.
pub const ITEMS_MAX: usize = 500;
/// The maximum size of a map file, in bytes.
pub const MAP_BYTES_MAX: usize = 1024 * 1024;
