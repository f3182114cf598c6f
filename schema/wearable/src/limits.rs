//! Limits (LIM-1).

/// The maximum number of resources per `Part` (a group of resources that are stored together),
/// small enough for one transaction to store without delaying others.
pub(crate) const PART_DRAFTS_MAX: usize = 400;
/// The maximum number of skipped items listed per `Part`. Further items are only counted.
pub(crate) const LEFT_MAX: usize = 100;
/// The maximum number of users per file.
pub(crate) const USERS_MAX: usize = 10_000;
/// The maximum number of values per kind, device and day that are stored individually. More are
/// aggregated into a series.
pub(crate) const SINGLE_VALUES_A_DAY_MAX: usize = 6;
/// The maximum number of points in a series: one per minute for 25 hours.
pub(crate) const SERIES_POINTS_MAX: i64 = 25 * 60;
/// The maximum element nesting depth in an Apple Health export.
pub(crate) const XML_DEPTH_MAX: usize = 16;
/// The maximum size of an export's prolog, which contains the skipped DTD.
pub(crate) const PROLOG_BYTES_MAX: usize = 1 << 20;
/// The maximum size of one record in an export, including its children.
pub(crate) const RECORD_BYTES_MAX: usize = 8 << 20;
/// The size from which a chunk of a split Apple Health export ends at the next day boundary.
pub(crate) const EXPORT_PART_BYTES: usize = 2 << 20;
/// The size at which a chunk of a split Apple Health export ends, even within a day.
pub(crate) const EXPORT_PART_BYTES_MAX: usize = 16 << 20;
/// The maximum number of columns in a table.
pub(crate) const COLUMNS_MAX: usize = 512;
/// The maximum nesting depth of readings in one message.
pub(crate) const READING_DEPTH_MAX: usize = 4;
/// The maximum number of observations in a batch of readings that are stored together.
pub(crate) const BATCH_OBSERVATIONS_MAX: usize = 256;
/// The maximum number of measurements per reading.
pub(crate) const MEASUREMENTS_MAX: usize = 256;
/// The maximum number of rows of a daily Fitbit table that are converted at once.
pub(crate) const DAY_ROWS_MAX: usize = 200;
/// Estimated bytes of a row of a table in memory.
pub(crate) const ROW_MEMORY_BYTES: usize = 192;
/// Estimated bytes of one value in a series.
pub(crate) const SAMPLE_MEMORY_BYTES: usize = 112;
/// Estimated bytes of a record or data point, most of which become a value in a series.
pub(crate) const POINT_MEMORY_BYTES: usize = 1_536;
/// Estimated memory in bytes for one XML attribute of an Apple Health export. An element counts as
/// two attributes.
pub(crate) const ELEMENT_MEMORY_BYTES: usize = 96;
/// Estimated bytes of a measurement of a device message as an Observation.
pub(crate) const MEASUREMENT_MEMORY_BYTES: usize = 2_048;
/// The maximum length in bytes of a device or patient name in a message. Every reading has a copy.
pub(crate) const NAME_BYTES_MAX: usize = 512;
