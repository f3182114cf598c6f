//! Why a sealed store does not open. No text here holds a key of any kind.

use actors_store::{CommitError, ReadError};
use node_env::DiskError;

/// Why the root key did not do its work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RootError {
    /// There is none, though something was wrapped with one.
    #[error("the root key {name} is missing: name the one that opens this store with --root-key")]
    Missing {
        /// Which file or service.
        name: String,
    },
    /// It is not the key that wrapped this, or what was wrapped is damaged.
    #[error("the root key {name} does not fit the keyring: name the right one with --root-key")]
    Foreign {
        /// Which file or service.
        name: String,
    },
    /// The file is not a root key.
    #[error("the root key {name} is damaged")]
    Damaged {
        /// Which file.
        name: String,
    },
    /// The service did not answer as it should.
    #[error("the key service failed: {reason}")]
    Service {
        /// What happened.
        reason: String,
    },
    /// A file could not be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// Why a sealed store does not open, or a key was not destroyed.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    /// The root key.
    #[error(transparent)]
    Root(#[from] RootError),
    /// A file beside the store.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The store is sealed and its keyring is not there: without it nothing can be read.
    #[error("the store is sealed, and its keyring is missing")]
    KeyringMissing,
    /// The keyring does not decode.
    #[error("the keyring is damaged")]
    KeyringDamaged,
    /// The keyring is that of another store.
    #[error("the keyring is not the one of this store")]
    KeyringForeign,
    /// Something is stored already, in plain text.
    #[error("the store holds plain text")]
    Plain,
    /// Another node has sealed the store meanwhile.
    #[error("the store is sealed by another node")]
    Sealed,
    /// A change of keys is not finished, and there is no room for another.
    #[error("too many generations of keys")]
    GenerationsFull,
    /// The store below.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The store below.
    #[error(transparent)]
    Commit(#[from] CommitError),
}
