//! Limits (LIM-1).

/// Resources of one part: what a transaction stores without making others wait.
pub(crate) const PART_DRAFTS_MAX: usize = 400;
/// What is left out of a part is named one by one up to here; then it is counted.
pub(crate) const LEFT_MAX: usize = 100;
/// Users of one file.
pub(crate) const USERS_MAX: usize = 10_000;
/// Values of one kind that a device measures in a day and that stand alone. More are a curve.
pub(crate) const SINGLE_VALUES_A_DAY_MAX: usize = 6;
/// Places of a curve, one a minute for a day and an hour.
pub(crate) const CURVE_PLACES_MAX: i64 = 25 * 60;
/// Members and items within each other in an export of Apple Health.
pub(crate) const XML_DEPTH_MAX: usize = 16;
/// What stands before the content of an export: its rules, which are skipped.
pub(crate) const PROLOG_BYTES_MAX: usize = 1 << 20;
/// One record of an export with what belongs to it.
pub(crate) const RECORD_BYTES_MAX: usize = 8 << 20;
/// From this size on a part of an export ends with the day.
pub(crate) const EXPORT_PART_BYTES: usize = 2 << 20;
/// At this size a part of an export ends.
pub(crate) const EXPORT_PART_BYTES_MAX: usize = 16 << 20;
/// Columns of a table.
pub(crate) const COLUMNS_MAX: usize = 512;
/// Levels of readings within readings in one message.
pub(crate) const READING_DEPTH_MAX: usize = 4;
/// Observations of the readings that are stored together.
pub(crate) const BATCH_OBSERVATIONS_MAX: usize = 256;
/// Measurements of one reading.
pub(crate) const MEASUREMENTS_MAX: usize = 256;
/// Rows of a Fitbit table of days that are converted at once.
pub(crate) const DAY_ROWS_MAX: usize = 200;
/// Estimated bytes of a row of a table in memory.
pub(crate) const ROW_MEMORY_BYTES: usize = 192;
/// Estimated bytes of one value of a curve.
pub(crate) const SAMPLE_MEMORY_BYTES: usize = 112;
/// Estimated bytes of a record or data point, most of which become a value of a curve.
pub(crate) const POINT_MEMORY_BYTES: usize = 1_536;
/// Estimated bytes of an attribute of an export; an element counts as two.
pub(crate) const ELEMENT_MEMORY_BYTES: usize = 96;
/// Estimated bytes of a measurement of a device message as an Observation.
pub(crate) const MEASUREMENT_MEMORY_BYTES: usize = 2_048;
/// Bytes of the name of a device or patient in a message; every reading has a copy.
pub(crate) const NAME_BYTES_MAX: usize = 512;
