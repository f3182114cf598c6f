//! Limits and timeouts of the adapter, and the relations between them (LIM-1). The limits of the
//! store interface (keys, values, transactions, the version window) are in `actors_store::limits`,
//! and operator settings are in [`config`](crate::config).

use actors_store::limits::{KEY_BYTES_MAX, RANGE_ITEMS_MAX, VALUE_BYTES_MAX};

/// The length of the prefix of every application key. With the `raw_access` option, a FoundationDB
/// client accepts keys that exceed 10,000 bytes by exactly this much (space for a tenant prefix),
/// so the longest application key fits.
pub const PREFIX_BYTES: usize = 8;
/// The maximum length of a key in FoundationDB, in bytes.
pub const CLUSTER_KEY_BYTES_MAX: usize = KEY_BYTES_MAX + PREFIX_BYTES;
/// The length of the offset appended to a versionstamped key or value when it is sent to the
/// cluster. Their maximum length is this much less than that of plain keys and values.
pub const STAMP_OFFSET_BYTES: usize = 4;
/// The maximum length of a store name, in characters.
pub const NAME_CHARACTERS_MAX: usize = 100;
/// The maximum number of database handles.
pub const DATABASES_MAX: usize = 64;

/// The maximum number of concurrent read version requests. Further snapshots share the next
/// request.
pub const READ_VERSIONS_IN_FLIGHT_MAX: usize = 4;
/// The maximum number of snapshots waiting for a read version. Further ones fail.
pub const BEGINS_WAITING_MAX: usize = 65_536;
/// The maximum number of reads in flight. Further reads wait.
pub const READS_IN_FLIGHT_MAX: usize = 1_024;
/// The maximum number of commits in flight to the cluster. Further commits wait.
pub const COMMITS_IN_FLIGHT_MAX: usize = 1_024;
/// The maximum size of a range page in bytes, which may be exceeded by one cluster response. A page
/// that reaches it ends early and reports that more rows follow.
pub const PAGE_BYTES_MAX: usize = 4 << 20;
/// The approximate size requested for one cluster response to a range read, in bytes.
pub const PAGE_PART_BYTES: usize = 80_000;

/// The maximum age of a cached version that a commit without reads uses instead of requesting a new
/// one, in microseconds.
pub const RECENT_VERSION_MICROS_MAX: u64 = 1_000_000;
/// The initial retry backoff, in milliseconds. It doubles after each attempt.
pub const BACKOFF_MS_MIN: u64 = 4;
/// The maximum retry backoff, in milliseconds. Each delay is random, between half the backoff and
/// the full backoff.
pub const BACKOFF_MS_MAX: u64 = 500;
/// How long the client library may overrun its own timeout before the call is abandoned, in
/// milliseconds.
pub const CLIENT_GRACE_MS: u64 = 1_000;
/// The retry delay suggested to callers during overload, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 20;

/// The maximum number of marker keys that one cleanup pass examines. A marker key records that a
/// commit took effect (see `attempt`).
pub const SWEEP_KEYS_MAX: usize = 10_000;
/// The age in versions at which a process's marker counts as abandoned. At about a million versions
/// per second, this is one week.
pub const MARKER_VERSIONS_MAX: i64 = 604_800_000_000;
/// The age of a commit, in versions, after which a missing marker no longer proves that the commit
/// had no effect. It is well below the age at which markers are removed.
pub const PROOF_VERSIONS_MAX: i64 = MARKER_VERSIONS_MAX / 2;

const _: () = assert!(VALUE_BYTES_MAX > STAMP_OFFSET_BYTES);
const _: () = assert!(BACKOFF_MS_MIN <= BACKOFF_MS_MAX);
const _: () = assert!(SWEEP_KEYS_MAX <= RANGE_ITEMS_MAX);
const _: () = assert!(PAGE_PART_BYTES <= PAGE_BYTES_MAX);
