//! The limits of the control plane, with their units (LIM-1).

/// Maximum number of nodes that have not left.
pub const NODES_MAX: usize = 128;
/// Maximum number of removed nodes that remain listed. Older records are deleted, but their ids are
/// never reused.
pub const NODES_LEFT_MAX: usize = 256;
/// Maximum number of shards at any one time.
pub const SHARDS_MAX: usize = 16_384;
/// Maximum number of shard ids over the lifetime of a cluster (the full range of the id type).
pub const SHARD_IDS_MAX: u32 = 65_536;
/// Maximum number of shards that differ from the initial equal-sized layout when a cluster is
/// formed on an existing store. They must fit in one proposal.
pub const SHARDS_TAKEN_OVER_MAX: usize = 1_536;
/// Maximum number of features that a node can report.
pub const FEATURES_MAX: usize = 256;
/// Maximum number of tenants.
pub const TENANTS_MAX: usize = 10_000;
/// Maximum number of policies.
pub const POLICIES_MAX: usize = 1_024;
/// Maximum size of a policy, in bytes.
pub const POLICY_BYTES_MAX: usize = 24_576;
/// Maximum total size of all policies, in bytes.
pub const POLICIES_BYTES_MAX: usize = 16 << 20;
/// Maximum size of a tenant's settings, in bytes.
pub const TENANT_SETTINGS_BYTES_MAX: usize = 1_024;
/// Maximum length of the name of a node, zone, version, tenant or policy, in bytes.
pub const NAME_BYTES_MAX: usize = 64;
/// Maximum length of an address, in bytes.
pub const ADDRESS_BYTES_MAX: usize = 256;
/// Maximum size of a signed tree head of an audit log, in bytes.
pub const AUDIT_HEAD_BYTES_MAX: usize = 1_024;
/// Maximum size of an encoded proposal, in bytes: the largest policy in hexadecimal, plus the
/// envelope.
pub const PROPOSAL_BYTES_MAX: usize = 2 * POLICY_BYTES_MAX + 12_288;
/// Maximum number of nodes listed in one rejection.
pub const NODES_LISTED_MAX: usize = 8;
/// Minimum lease duration, in milliseconds.
pub const LEASE_MS_MIN: u64 = 200;
/// Maximum lease duration, in milliseconds.
pub const LEASE_MS_MAX: u64 = 600_000;
/// Minimum timeout of a hand-off step, in milliseconds.
pub const STEP_TIMEOUT_MS_MIN: u64 = 200;
/// Maximum timeout of a hand-off step, in milliseconds.
pub const STEP_TIMEOUT_MS_MAX: u64 = 600_000;
/// Minimum number of times that an observer must have renewed its own lease, while another node's
/// lease was unchanged, for its observation to be accepted.
pub const OBSERVER_RENEWALS_MIN: u32 = 2;
/// Number of its own renewals that an observer waits for before reporting an expired lease: one
/// before a possible store stall, one when the store resumes, and one more so that all other nodes
/// have had time to renew.
pub const OBSERVER_RENEWALS_TO_REPORT: u32 = 3;
/// Maximum epoch that a cluster can start from or adopt from the store. The limit exists because
/// commit generation numbers use the upper half of a 64-bit value.
pub const EPOCH_TAKEN_OVER_MAX: u64 = 1 << 31;

/// Maximum size of a command in the Raft log, in bytes (`consensus/raft`).
const LOG_COMMAND_BYTES_MAX: usize = 64 << 10;

const _: () = assert!(PROPOSAL_BYTES_MAX <= LOG_COMMAND_BYTES_MAX);
const _: () = assert!(SHARDS_MAX <= SHARD_IDS_MAX as usize);
const _: () = assert!(POLICY_BYTES_MAX <= POLICIES_BYTES_MAX);
const _: () = assert!(OBSERVER_RENEWALS_MIN <= OBSERVER_RENEWALS_TO_REPORT);
const _: () = assert!(LEASE_MS_MIN < LEASE_MS_MAX && STEP_TIMEOUT_MS_MIN < STEP_TIMEOUT_MS_MAX);
/// Maximum encoded size of one entry of `ExistingShardLayout` in a proposal, in bytes.
const TAKEN_OVER_BYTES_MAX: usize = 30;
const _: () = assert!(SHARDS_TAKEN_OVER_MAX * TAKEN_OVER_BYTES_MAX + 8_192 <= PROPOSAL_BYTES_MAX);
