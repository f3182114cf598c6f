//! Encryption at rest: an implementation of the store interface that wraps any other and encrypts
//! everything it stores (KEY-1).
//!
//! A row's value is encrypted with AES-256-GCM under the encryption key of the row's subject: the
//! entity (such as a patient) that it describes, or else the tenant or the store. The strings in
//! the row's key are replaced by keyed digests, and the strings themselves are stored in the
//! encrypted value. Numbers, shards, hashes and tenant names are unchanged, so key ranges are
//! preserved.
//!
//! Patient keys are leaves of one key tree (`tree`), so they are derived instead of stored or
//! looked up. Any key can be destroyed (crypto-shredding): the keyring then can no longer derive
//! it. A row whose key is destroyed is effectively deleted, in this store and in every copy of it.
//!
//! The keyring contains all keys, wrapped by a root key. It is stored in a file next to a
//! single-process store, and in rows of a store that nodes share. In a shared store any node may
//! erase a record or rotate the keys, and from that commit on no other node reads or writes with
//! the former keys.
//!
//! Shard ownership and the store's own metadata are not encrypted. Decision 021 describes what an
//! attacker with access to the disk can still learn.

mod aead;
mod blinding;
mod encrypt_commit;
mod error;
mod key_change_cache;
mod keyring;
mod keyring_storage;
mod keys;
pub mod limits;
mod marker;
mod nonces;
mod root;
mod rotation;
mod sealer;
mod secret;
mod shared;
mod snapshot;
mod store;
mod subject;
mod tree;

pub use error::{RootError, SealError};
pub use keyring::{keyring_generation, open_keyring};
pub use keyring_storage::KEYRING_FILE;
pub use marker::EncryptionState;
pub use root::{FileRoot, RootFuture, RootKey};
pub use rotation::RotationSummary;
pub use secret::Secret;
pub use shared::Copies;
pub use snapshot::OfflineInspection;
pub use store::{KeyringLocation, SealedStore, SealingEnvironment, condition, mark_as_plaintext};
