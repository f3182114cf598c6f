//! Limits of exports, by name (LIM-1).

/// Queries of `_typeFilter` in one request.
pub(super) const FILTERS_MAX: usize = 64;
/// Elements that one request names.
pub(super) const ELEMENTS_MAX: usize = 256;
/// Patients that one request names.
pub(super) const PATIENTS_MAX: usize = 1_000;
/// Members of a Group.
pub(super) const MEMBERS_MAX: usize = 100_000;
/// Bytes of a row that says who is in a part.
pub(super) const PART_BYTES_MAX: usize = 60_000;
/// Resources from which on a file is followed by another one.
pub(super) const FILE_RESOURCES_MAX: u64 = 100_000;
/// Owners of resources that are counted in one turn.
pub(super) const TURN_OWNERS_MAX: usize = 256;
/// Owners that are counted together.
pub(super) const GROUP_OWNERS: usize = 32;
/// Groups of owners that are counted at the same time: the rest of the machine is for the wards.
pub(super) const GROUPS_AT_ONCE: usize = 2;
/// Patients that are held in memory to be listed in the audit log together.
pub(super) const NAMED_MAX: usize = 250_000;
/// Exports of an organisation that are prepared at the same time.
pub(super) const WORKING_MAX: usize = 4;
/// Microseconds that files are there for after they were prepared: a day.
pub(super) const KEPT_MICROS: i64 = 24 * 3_600 * schema_types::time::MICROS_PER_SECOND;
/// Milliseconds that commands which began before an export have to be stored.
pub(super) const SETTLE_MS: u64 = 1_000;
/// Resources that are rendered together.
pub(super) const RENDERED_TOGETHER: usize = 1_000;
/// Batches of resources that are rendered at the same time.
pub(super) const RENDERED_AT_ONCE: usize = 3;
