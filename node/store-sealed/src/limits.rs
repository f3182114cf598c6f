//! Limits of an encrypted store.

/// The maximum number of times that a record's key can be destroyed within one key generation.
pub const INCARNATIONS_MAX: u8 = u8::MAX;
/// The maximum number of concurrent key generations: the one used for writes, plus older ones that
/// still encrypt some rows.
pub const GENERATIONS_MAX: usize = 8;
/// The maximum number of cached encryption keys of recently written entities and tenants. Each
/// takes about 1 kB.
pub const KEYS_CACHED_MAX: usize = 32_768;
/// The maximum size by which an encrypted value exceeds the plaintext value plus the strings of its
/// key, in bytes.
pub const OVERHEAD_BYTES_MAX: usize = 40;
/// The size of a buffer shared by encrypted rows, in bytes. The allocator would return much larger
/// buffers to the OS and request them again each time.
pub const ROW_BUFFER_BYTES: usize = 32_768;
/// The number of rows that a key rotation re-encrypts in one commit.
pub const RESEAL_ROWS: usize = 256;
/// The number of most recent nonce prefixes that a keyring remembers. An older prefix is chosen
/// again with a probability of one in 2^48.
pub const NONCE_PREFIXES_MAX: usize = 65_536;
/// The maximum number of attempts to change a shared keyring when other nodes win the race.
pub const TRIES_MAX: usize = 64;
/// The number of versions of a shared store for which the last key change is cached.
pub const KEY_CHANGE_VERSIONS_MAX: usize = 16;
