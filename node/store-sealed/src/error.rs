//! Errors from opening an encrypted store. No message contains a key of any kind.

use actors_store::{CommitError, ReadError};
use schema_env::DiskError;

/// An error from a root key operation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RootError {
    /// The root key is missing, although data was wrapped with it.
    #[error("the root key {name} is missing: specify the key for this store with --root-key")]
    Missing {
        /// The name of the file or service.
        name: String,
    },
    /// The data was wrapped with a different key, or is corrupt.
    #[error(
        "the root key {name} does not match the keyring: specify the correct key with --root-key"
    )]
    Foreign {
        /// The name of the file or service.
        name: String,
    },
    /// The file is not a root key.
    #[error("the root key {name} is corrupt")]
    Damaged {
        /// The name of the file.
        name: String,
    },
    /// The key service returned an error or an unexpected response.
    #[error("the key service failed: {reason}")]
    Service {
        /// A description of the failure.
        reason: String,
    },
    /// A file could not be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// An error from opening an encrypted store or destroying a key.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    /// A root key operation failed.
    #[error(transparent)]
    Root(#[from] RootError),
    /// Accessing a file next to the store failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The store is encrypted and its keyring is missing, so nothing can be read.
    #[error("the store is encrypted, and its keyring is missing")]
    KeyringMissing,
    /// The keyring cannot be decoded.
    #[error("the keyring is corrupt")]
    KeyringDamaged,
    /// The keyring belongs to another store.
    #[error("the keyring belongs to another store")]
    KeyringForeign,
    /// The store already contains plaintext data.
    #[error("the store contains unencrypted data")]
    Plain,
    /// Another node enabled encryption for the store concurrently.
    #[error("the store has been encrypted by another node")]
    Sealed,
    /// Earlier key rotations are unfinished, and the limit on key generations is reached.
    #[error("too many generations of keys")]
    GenerationsFull,
    /// A read from the underlying store failed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A commit to the underlying store failed.
    #[error(transparent)]
    Commit(#[from] CommitError),
}
