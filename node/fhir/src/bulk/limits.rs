//! Limits of bulk exports (LIM-1). An owner is an entity that stores resources, such as a patient
//! or a device.

/// Maximum number of `_typeFilter` queries in one request.
pub(super) const FILTERS_MAX: usize = 64;
/// Maximum number of elements in one request.
pub(super) const ELEMENTS_MAX: usize = 256;
/// Maximum number of patients in one request.
pub(super) const PATIENTS_MAX: usize = 1_000;
/// Maximum number of members of a Group.
pub(super) const MEMBERS_MAX: usize = 100_000;
/// Maximum size in bytes of a row that stores one part of an export's owner list.
pub(super) const PART_BYTES_MAX: usize = 60_000;
/// Number of resources in a file at which a new file is started.
pub(super) const FILE_RESOURCES_MAX: u64 = 100_000;
/// Maximum number of owners whose resources are counted in one iteration.
pub(super) const ITERATION_OWNERS_MAX: usize = 256;
/// Number of owners that are counted in one task.
pub(super) const GROUP_OWNERS: usize = 32;
/// Number of groups of owners that are counted concurrently. It is low to leave capacity for
/// clinical work.
pub(super) const GROUPS_AT_ONCE: usize = 2;
/// Maximum number of patients that are buffered to be listed in one audit record.
pub(super) const AUDITED_PATIENTS_MAX: usize = 250_000;
/// Maximum number of exports per tenant that are prepared concurrently.
pub(super) const WORKING_MAX: usize = 4;
/// Retention time of the files after preparation, in microseconds: one day.
pub(super) const RETENTION_MICROS: i64 = 24 * 3_600 * schema_types::time::MICROS_PER_SECOND;
/// Time allowed for commands that started before an export to be committed, in milliseconds.
pub(super) const SETTLE_MS: u64 = 1_000;
/// Number of resources in one rendering batch.
pub(super) const RENDER_BATCH_RESOURCES: usize = 1_000;
/// Number of batches that are rendered concurrently.
pub(super) const RENDERED_AT_ONCE: usize = 3;
