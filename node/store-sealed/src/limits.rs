//! Limits of a sealed store.

/// How often the key of one record can be destroyed while a generation of keys lasts.
pub const INCARNATIONS_MAX: u8 = u8::MAX;
/// Generations of keys at once: the one that is written with, and older ones until nothing is
/// sealed with them.
pub const GENERATIONS_MAX: usize = 8;
/// Keys of those who were written lately, ready for use. One takes about 1 kB.
pub const KEYS_READY_MAX: usize = 32_768;
/// Bytes by which a sealed value is longer than the value and the texts of its key.
pub const OVERHEAD_BYTES_MAX: usize = 40;
/// Bytes of sealed rows that lie together in memory. The memory allocator gives much larger pieces
/// back to the system each time, and takes them again.
pub const SHEET_BYTES: usize = 32_768;
/// Rows that a change of keys rewrites in one commit.
pub const RESEAL_ROWS: usize = 256;
/// Starts that a keyring remembers, the newest ones. An older one is drawn again with a chance of
/// one in 2^48.
pub const STARTS_MAX: usize = 65_536;
/// Times that a change of a shared keyring is tried again because other nodes were faster.
pub const TRIES_MAX: usize = 64;
/// Versions of a shared store of which it is remembered when keys had changed last.
pub const NEWS_VERSIONS_MAX: usize = 16;
