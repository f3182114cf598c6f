//! Limits of what is read out of a data set (LIM-1).

/// Levels of sequences in sequences that are followed.
pub const DEPTH_MAX: usize = 64;
/// Levels of sequences whose attributes are kept.
pub const KEPT_DEPTH_MAX: usize = 3;
/// Items of one sequence that are kept.
pub const KEPT_ITEMS_MAX: usize = 64;
/// Bytes of one value by which an object is found.
pub const VALUE_BYTES_MAX: usize = 4_096;
/// Bytes of the indexed attributes of one object, apart from identifiers and demographics.
pub const ATTRIBUTES_BYTES_MAX: usize = 32_768;
/// Bytes that are unpacked of a deflated data set, to read the attributes before its pixels.
pub const INFLATED_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Ratio of inflated to received bytes that is held in memory while a file is received.
pub const INFLATION_RATIO_MAX: u64 = 16;
/// Bytes that may be inflated while a file is received, however small it is.
pub const INFLATED_BYTES_MIN: u64 = 1024 * 1024;
/// Bytes of a deflated data set after inflation.
pub const INFLATED_DATA_SET_BYTES_MAX: u64 = 2_000_000_000;
/// Instances of a study that its ImagingStudy names one by one; beyond them it only counts.
pub const NAMED_INSTANCES_MAX: usize = 2_000;

const _: () = assert!(KEPT_DEPTH_MAX < DEPTH_MAX);
const _: () = assert!(VALUE_BYTES_MAX < ATTRIBUTES_BYTES_MAX);
