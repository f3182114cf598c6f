//! The store port over any other adapter, with everything encrypted that the other keeps (KEY-1).
//!
//! A row's value is sealed with AES-256-GCM under the key of whom it is about; the texts in its key
//! are replaced by keyed digests, and the texts themselves lie in the sealed value. Numbers,
//! shards, hashes and the names of tenants stay, so that ranges of rows are where they were.
//!
//! Keys of patients are leaves of one tree (`tree`), so none has to be looked up or stored, and
//! any can be destroyed: what the keyring keeps from then on cannot make it again. A row whose key
//! is destroyed is not there any more, in this store and in every copy of it.
//!
//! The keyring has all keys, wrapped by a root key. It lies in a file beside a store that one
//! process has alone, and in rows of a store that nodes share: then each of them may erase a record
//! or change the keys, and the others neither read nor write with former keys from that commit on.
//!
//! Not sealed: who owns which shard, and facts about the store itself. What somebody with the disk
//! still learns is in decision 021.

mod aead;
mod draft;
mod error;
mod keyring;
mod keyring_storage;
mod keys;
pub mod limits;
mod nonces;
mod place;
mod recent_news;
mod root;
mod rotation;
mod sealer;
mod secret;
mod shared;
mod snapshot;
mod store;
mod tree;

pub use error::{RootError, SealError};
pub use keyring::{keyring_generation, open_keyring};
pub use keyring_storage::KEYRING_FILE;
pub use root::{FileRoot, RootFuture, RootKey};
pub use rotation::Rotated;
pub use secret::Secret;
pub use shared::Copies;
pub use snapshot::Inspected;
pub use store::{
    KeyringIn, SealedStore, SealingEnvironment, StoreCondition, condition, stay_plain,
};
