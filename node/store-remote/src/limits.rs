//! Limits and timeouts of the remote store, and the relations between them (LIM-1). The limits of
//! the store interface (keys, values, transactions, the version window) are in
//! `actors_store::limits`, and operator settings are in [`config`](crate::config).

use actors_store::limits::{
    KEY_BYTES_MAX, LANES_MAX, TRANSACTION_BYTES_MAX, TRANSACTION_WINDOW_MICROS_MAX, VALUE_BYTES_MAX,
};

/// The maximum frame size, in bytes. A larger frame closes the connection.
pub const FRAME_BYTES_MAX: usize = 32 << 20;
/// The maximum frame size before the greeting is complete, in bytes.
pub const GREETING_BYTES_MAX: usize = 2 << 10;
/// The maximum total number of mutations and conflict ranges in a commit. FoundationDB has no such
/// limit, but it is needed to bound frame size and memory.
pub const ITEMS_MAX: usize = 1 << 20;
/// The estimated memory overhead of a mutation or range, excluding its keys and values, in bytes.
pub const ITEM_MEMORY_BYTES: usize = 96;
/// The maximum encoding overhead of a mutation or range, excluding its keys and values, in bytes.
pub const ITEM_FRAME_BYTES_MAX: usize = 13;
/// The maximum length of a transmitted error message, in bytes. Longer messages are truncated.
pub const REASON_BYTES_MAX: usize = 1 << 10;
/// The maximum size of a range page in bytes, which may be exceeded by one item. A page that
/// reaches it ends early and reports that more rows follow.
pub const PAGE_BYTES_MAX: usize = 4 << 20;
/// The maximum number of items that the server reads from its store at once while building a page.
pub const PAGE_PART_ITEMS_MAX: usize = 512;
/// The increment by which a read buffer grows, in bytes. The buffer grows only as data arrives, so
/// a length announced in a frame header causes no allocation.
pub const READ_BUFFER_BYTES: usize = 64 << 10;
/// Capacity that an emptied write buffer keeps, in bytes.
pub const WRITE_BUFFER_KEPT_BYTES: usize = 1 << 20;

/// The maximum number of reads in flight per client. Further reads wait.
pub const READS_IN_FLIGHT_MAX: usize = 1_024;
/// The maximum number of reads that the server processes concurrently for one session. Further
/// requests stay in the socket.
pub const READS_AT_ONCE_MAX: usize = 64;
/// The maximum size of queued replies, in bytes. Beyond it, the server stops reading requests.
pub const REPLIES_WAITING_BYTES_MAX: usize = 8 << 20;
/// The maximum number of clients whose incarnations (process start counts) the server tracks.
/// Further clients are rejected.
pub const CLIENTS_MAX: usize = 1_024;
/// The retry delay suggested to callers during overload, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 10;
/// How long the server keeps a snapshot, in milliseconds. It is the version window plus slack for
/// the store's own clock, so that `TooOld` comes from the store.
pub const SNAPSHOT_MS_MAX: u64 = TRANSACTION_WINDOW_MICROS_MAX / 1_000 + 1_000;
/// The backoff after a failed accept, in milliseconds.
pub const ACCEPT_BACKOFF_MS: u64 = 5;

const _: () =
    assert!(TRANSACTION_BYTES_MAX + ITEMS_MAX * ITEM_FRAME_BYTES_MAX + 1_024 <= FRAME_BYTES_MAX);
const _: () = assert!(PAGE_BYTES_MAX + KEY_BYTES_MAX + VALUE_BYTES_MAX + 1_024 <= FRAME_BYTES_MAX);
const _: () = assert!(PAGE_BYTES_MAX <= REPLIES_WAITING_BYTES_MAX);
const _: () = assert!(REASON_BYTES_MAX < GREETING_BYTES_MAX);
const _: () = assert!(READS_AT_ONCE_MAX <= READS_IN_FLIGHT_MAX);
const _: () = assert!(CLIENTS_MAX <= LANES_MAX);
