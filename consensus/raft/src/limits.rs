//! Limits and sizes of the control plane's log, network and batching, and the relations between
//! them (LIM-1). Operator-configurable settings are in `config`.

/// Maximum size of an encoded command, in bytes. Larger commands fail with `TooLarge`.
pub const COMMAND_BYTES_MAX: usize = 64 << 10;
/// Maximum number of commands in one Raft entry.
pub const BATCH_COMMANDS_MAX: usize = 1_024;
/// Maximum total size of the commands in one Raft entry, in bytes.
pub const BATCH_BYTES_MAX: usize = 512 << 10;
/// Maximum number of queued proposals on one node. Further proposals fail with `Overloaded`.
pub const PROPOSALS_MAX: usize = 4_096;
/// Maximum number of calls (proposals, reads and queries) in progress on one node. An equal number
/// of calls can wait in a queue; further calls fail with `Overloaded`.
pub const CALLS_MAX: usize = 8_192;
/// The retry delay returned with `Overloaded`, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 20;
/// The delay before a proposal retries to find the leader, in milliseconds.
pub const LEADER_RETRY_PAUSE_MS: u64 = 25;

/// Maximum total size of the entries in one replication message, in bytes. A larger entry is sent
/// on its own.
pub const APPEND_BYTES_MAX: usize = 1 << 20;
/// Maximum number of entries in one replication message.
pub const APPEND_ENTRIES_MAX: u64 = 256;
/// Maximum size of a network frame, in bytes. A larger frame closes the connection.
pub const FRAME_BYTES_MAX: usize = 4 << 20;
/// The size of a snapshot chunk on the network, in bytes.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 << 10;
/// Maximum size of a snapshot, in bytes. A state machine must keep its state below this size.
pub const SNAPSHOT_BYTES_MAX: usize = 256 << 20;
/// The timeout for sending and processing one snapshot chunk, in milliseconds.
pub const SNAPSHOT_CHUNK_TIMEOUT_MS: u64 = 10_000;

/// Maximum number of requests processed concurrently per connection.
pub const CONNECTION_REQUESTS_MAX: usize = 1_024;
/// Maximum number of requests queued for the connection to a peer.
pub const PEER_QUEUE_MAX: usize = 1_024;
/// Maximum number of requests sent to a peer that are awaiting a response.
pub const PEER_PENDING_MAX: usize = 4_096;
/// Maximum number of concurrent inbound connections.
pub const CONNECTIONS_MAX: usize = 64;
/// The timeout for connecting and completing the handshake, in milliseconds.
pub const HELLO_TIMEOUT_MS: u64 = 2_000;
/// The initial backoff after a failed connection attempt, in milliseconds. It doubles up to the
/// maximum.
pub const RECONNECT_PAUSE_MS: u64 = 50;
/// Maximum backoff between connection attempts, in milliseconds.
pub const RECONNECT_PAUSE_MS_MAX: u64 = 1_000;
/// A connection with outstanding requests is closed if it receives nothing for this many
/// milliseconds.
pub const SILENCE_MS_MAX: u64 = 2_000;
/// The delay after the transport fails to accept a connection, in milliseconds.
pub const ACCEPT_RETRY_PAUSE_MS: u64 = 100;

/// The alignment of log blocks, in bytes, which ensures that no write touches a page containing an
/// acknowledged block.
pub const BLOCK_ALIGNMENT_BYTES: usize = 4_096;
/// Maximum total size of the log entries cached in memory, in bytes.
pub const LOG_CACHE_BYTES_MAX: usize = 16 << 20;
/// Maximum number of jobs queued for a disk thread.
pub const DISK_JOBS_MAX: usize = 16;
/// Maximum number of node ids that the cluster records permanently.
pub const KNOWN_NODES_MAX: usize = 65_536;
/// Maximum number of voters.
pub const VOTERS_MAX: usize = 5;
/// Maximum number of members (voters and learners).
pub const MEMBERS_MAX: usize = 128;
/// Maximum lag, in entries, of a learner that is being promoted to voter.
pub const PROMOTION_LAG_ENTRIES_MAX: u64 = 64;
/// The interval at which a node checks for unfinished membership changes and checks its log size,
/// in milliseconds.
pub const MAINTENANCE_INTERVAL_MS: u64 = 500;

const _: () = assert!(COMMAND_BYTES_MAX < BATCH_BYTES_MAX);
const _: () = assert!(BATCH_BYTES_MAX < APPEND_BYTES_MAX);
const _: () = assert!(APPEND_BYTES_MAX + BATCH_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(SNAPSHOT_CHUNK_BYTES < FRAME_BYTES_MAX);
const _: () = assert!(BATCH_COMMANDS_MAX <= PROPOSALS_MAX && PROPOSALS_MAX <= CALLS_MAX);
const _: () = assert!(RECONNECT_PAUSE_MS <= RECONNECT_PAUSE_MS_MAX);
