//! The hash chain over the leaf hashes of one shard. The chain is unkeyed, so an attacker can
//! recompute it. It locates the start of a naive modification, and forces a careful attacker to
//! rewrite every later row.

use schema_types::ids::ShardId;
use sha2::{Digest, Sha256};

use crate::hash::{Hash, tagged_pair};

const GENESIS_DOMAIN: &[u8] = b"medulla/audit/chain/1\0";
const LINK_PREFIX: u8 = 2;

/// The chain digest before or after a row: the SHA-256 of the byte `0x02`, the previous digest and
/// the leaf hash. The chain is seeded with the shard number, so rows from another shard do not
/// verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Chain(Hash);

impl Chain {
    /// Returns the digest that precedes the first row of a shard.
    #[must_use]
    pub fn genesis(shard: ShardId) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(GENESIS_DOMAIN);
        hasher.update(shard.0.to_be_bytes());
        Self(hasher.finalize().into())
    }

    /// Resumes the chain from a stored digest, for example the digest of the last row.
    #[must_use]
    pub const fn from_digest(digest: Hash) -> Self {
        Self(digest)
    }

    /// Returns the chain digest after a row with the given leaf hash.
    #[must_use]
    pub fn next(&self, leaf_hash: &Hash) -> Self {
        Self(tagged_pair(LINK_PREFIX, &self.0, leaf_hash))
    }

    /// Returns the digest.
    #[must_use]
    pub const fn digest(&self) -> &Hash {
        &self.0
    }
}
