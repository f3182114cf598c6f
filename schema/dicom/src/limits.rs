//! Limits on reading a data set (LIM-1).

/// The maximum nesting depth of sequences.
pub const DEPTH_MAX: usize = 64;
/// The maximum nesting depth of sequences whose attributes are indexed.
pub const KEPT_DEPTH_MAX: usize = 3;
/// The maximum number of items that are indexed per sequence.
pub const INDEXED_ITEMS_MAX: usize = 64;
/// The maximum size of an indexed value, in bytes.
pub const VALUE_BYTES_MAX: usize = 4_096;
/// The maximum total size of an object's indexed attributes in bytes, excluding identifiers and
/// demographics.
pub const ATTRIBUTES_BYTES_MAX: usize = 32_768;
/// The maximum number of bytes that are inflated to read the attributes before the pixel data of a
/// deflated data set.
pub const INFLATED_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// The maximum ratio of inflated to received bytes that is held in memory while a file is received.
pub const INFLATION_RATIO_MAX: u64 = 16;
/// The number of bytes that may be inflated while a file is received, however small it is.
pub const INFLATED_BYTES_MIN: u64 = 1024 * 1024;
/// The maximum size of a deflated data set after inflation, in bytes.
pub const INFLATED_DATA_SET_BYTES_MAX: u64 = 2_000_000_000;
/// The maximum number of instances that an ImagingStudy lists individually. Larger studies have
/// only counts.
pub const NAMED_INSTANCES_MAX: usize = 2_000;

const _: () = assert!(KEPT_DEPTH_MAX < DEPTH_MAX);
const _: () = assert!(VALUE_BYTES_MAX < ATTRIBUTES_BYTES_MAX);
