//! Signed tree heads. A head records the root of a shard's log at a given size and is signed with a
//! key kept outside the store (AUD-2). Signatures are Ed25519 over a fixed, domain-separated
//! encoding.

use std::fmt;

use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use sha2::{Digest, Sha256};

use crate::cursor::Cursor;
use crate::error::AuditError;
use crate::hash::{Hash, empty_root, leaf_hash, node_hash};
use crate::proof::root_from_proof;

const FORMAT: u8 = 1;
const FORMAT_BATCH_SIGNED: u8 = 2;
const SIGNING_DOMAIN: &[u8] = b"medulla/audit/tree-head/1\0";
const BATCH_SIGNING_DOMAIN: &[u8] = b"medulla/audit/tree-heads-together/1\0";
const KEY_ID_DOMAIN: &[u8] = b"medulla/audit/key-id/1\0";
const HEAD_BYTES: usize = 1 + 2 + 8 + 32 + 8 + 8;

/// The identifier of a signing key: the first eight bytes of a digest of the public key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub [u8; 8]);

impl KeyId {
    /// Computes the id of a public key.
    #[must_use]
    pub fn of(public: &[u8; 32]) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(KEY_ID_DOMAIN);
        hasher.update(public);
        let digest: Hash = hasher.finalize().into();
        let mut id = [0; 8];
        id.copy_from_slice(&digest[..8]);
        Self(id)
    }
}

/// The state of a shard's log at a given size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeHead {
    /// The shard that owns the log.
    pub shard: ShardId,
    /// The number of records in the log.
    pub size: u64,
    /// The root of the Merkle tree over the records.
    pub root: Hash,
    /// The time the head was created, according to the node's clock.
    pub at: Timestamp,
    /// The id of the signing key.
    pub key_id: KeyId,
}

impl TreeHead {
    fn encode(&self) -> [u8; HEAD_BYTES] {
        let mut bytes = [FORMAT; HEAD_BYTES];
        bytes[1..3].copy_from_slice(&self.shard.0.to_be_bytes());
        bytes[3..11].copy_from_slice(&self.size.to_be_bytes());
        bytes[11..43].copy_from_slice(&self.root);
        bytes[43..51].copy_from_slice(&self.at.unix_micros().to_be_bytes());
        bytes[51..].copy_from_slice(&self.key_id.0);
        bytes
    }

    fn signed_message(&self) -> Vec<u8> {
        [SIGNING_DOMAIN, self.encode().as_slice()].concat()
    }
}

/// The position of a head in a batch of heads that share one signature. The signature covers the
/// root of a Merkle tree (RFC 9162 section 2.1.1) whose leaves are the heads.
#[derive(Debug, Clone, PartialEq, Eq)]
struct BatchInclusion {
    index: u16,
    count: u16,
    /// Inclusion proof, nearest sibling first.
    siblings: Vec<Hash>,
}

/// A tree head with its signature, as stored under `ah/{shard}/{size}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedTreeHead {
    /// The head that was signed.
    pub head: TreeHead,
    /// The Ed25519 signature over the domain-separated encoding of the head or, for a batch, over
    /// the Merkle root of the heads in the batch.
    pub signature: [u8; 64],
    /// `None` if the head was signed individually.
    together: Option<BatchInclusion>,
}

impl SignedTreeHead {
    /// The length in bytes of [`Self::encode`]'s output for an individually signed head.
    pub const ENCODED_UNBATCHED_BYTES: usize = HEAD_BYTES + 64;

    /// Encodes the head as: format version, shard, size, root, time in microseconds, key id,
    /// signature. A head signed in a batch is followed by its index, the batch size and the
    /// inclusion proof. Numbers are big-endian.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Self::ENCODED_UNBATCHED_BYTES);
        bytes.extend_from_slice(&self.head.encode());
        bytes.extend_from_slice(&self.signature);
        if let Some(together) = &self.together {
            bytes[0] = FORMAT_BATCH_SIGNED;
            bytes.extend_from_slice(&together.index.to_be_bytes());
            bytes.extend_from_slice(&together.count.to_be_bytes());
            bytes.extend(together.siblings.iter().flatten());
        }
        bytes
    }

    /// Decodes the output of [`Self::encode`] without checking the signature.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if the length or format version is wrong.
    pub fn decode(bytes: &[u8]) -> Result<Self, AuditError> {
        match Self::decode_first(bytes)? {
            (signed, []) => Ok(signed),
            (_, _) => Err(AuditError::Malformed { what: "tree head" }),
        }
    }

    /// Decodes a head from the start of `bytes` and returns it with the remaining bytes.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if `bytes` does not start with a valid head.
    pub fn decode_first(bytes: &[u8]) -> Result<(Self, &[u8]), AuditError> {
        let mut cursor = Cursor::new(bytes, "tree head");
        let [format] = cursor.take()?;
        if format != FORMAT && format != FORMAT_BATCH_SIGNED {
            return Err(AuditError::Malformed { what: "tree head" });
        }
        let head = TreeHead {
            shard: ShardId(u16::from_be_bytes(cursor.take()?)),
            size: u64::from_be_bytes(cursor.take()?),
            root: cursor.take()?,
            at: Timestamp::from_unix_micros(i64::from_be_bytes(cursor.take()?)),
            key_id: KeyId(cursor.take()?),
        };
        let signature = cursor.take()?;
        let together = match format {
            FORMAT => None,
            _ => Some(BatchInclusion::decode(&mut cursor)?),
        };
        Ok((Self { head, signature, together }, cursor.rest()))
    }

    /// Checks the signature against a public key.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if `public` is not a valid key, [`AuditError::KeyUnknown`]
    /// if the head has a different key id, or [`AuditError::Signature`] if the signature is
    /// invalid.
    pub fn verify(&self, public: &[u8; 32]) -> Result<(), AuditError> {
        let key = VerifyingKey::from_bytes(public)
            .map_err(|_invalid| AuditError::Malformed { what: "public key" })?;
        if self.head.key_id != KeyId::of(public) {
            return Err(AuditError::KeyUnknown);
        }
        self.verify_with(&key)
    }

    pub(crate) fn verify_with(&self, key: &VerifyingKey) -> Result<(), AuditError> {
        let message = match &self.together {
            None => self.head.signed_message(),
            Some(together) => together.signed_message(&self.head)?,
        };
        key.verify_strict(&message, &Signature::from_bytes(&self.signature))
            .map_err(|_invalid| AuditError::Signature)
    }
}

impl BatchInclusion {
    fn decode(cursor: &mut Cursor<'_>) -> Result<Self, AuditError> {
        let index = u16::from_be_bytes(cursor.take()?);
        let count = u16::from_be_bytes(cursor.take()?);
        if index >= count {
            return Err(AuditError::Malformed { what: "tree head" });
        }
        let mut siblings = Vec::new();
        for _ in 0..proof_hashes(index, count) {
            siblings.push(cursor.take()?);
        }
        Ok(Self { index, count, siblings })
    }

    fn signed_message(&self, head: &TreeHead) -> Result<Vec<u8>, AuditError> {
        let leaf = leaf_hash(&head.signed_message());
        let (index, count) = (u64::from(self.index), u64::from(self.count));
        let root = root_from_proof(&leaf, index, count, &self.siblings)
            .map_err(|_unfit| AuditError::Signature)?;
        Ok(batch_signed_message(self.count, &root))
    }
}

fn batch_signed_message(count: u16, root: &Hash) -> Vec<u8> {
    [BATCH_SIGNING_DOMAIN, count.to_be_bytes().as_slice(), root.as_slice()].concat()
}

/// Returns the number of hashes in a leaf's inclusion proof: one for each level at which there is a
/// sibling.
fn proof_hashes(index: u16, count: u16) -> usize {
    let (mut node, mut last, mut hashes) = (index, count.saturating_sub(1), 0);
    while last > 0 {
        hashes += usize::from(node < last || node % 2 == 1);
        node /= 2;
        last /= 2;
    }
    hashes
}

/// Builds the levels of the Merkle tree over `leaves`, leaf level first. A node without a sibling
/// is promoted unchanged, which yields the tree defined by RFC 9162.
fn levels(leaves: Vec<Hash>) -> Vec<Vec<Hash>> {
    let mut levels = vec![leaves];
    while let Some(below) = levels.last().filter(|level| level.len() > 1) {
        let pair = |pair: &[Hash]| match pair {
            [left, right, ..] => node_hash(left, right),
            [alone] => *alone,
            [] => empty_root(),
        };
        let above = below.chunks(2).map(pair).collect();
        levels.push(above);
    }
    levels
}

/// A signer for tree heads. The secret key is zeroed on drop and never printed.
pub struct HeadSigner {
    key: SigningKey,
    key_id: KeyId,
}

impl HeadSigner {
    /// Creates a signer from a 32-byte Ed25519 secret key. The caller must zero its own copy.
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        let key = SigningKey::from_bytes(secret);
        let key_id = KeyId::of(key.verifying_key().as_bytes());
        Self { key, key_id }
    }

    /// Returns the public key.
    #[must_use]
    pub fn public(&self) -> [u8; 32] {
        self.key.verifying_key().to_bytes()
    }

    /// Returns the key id.
    #[must_use]
    pub const fn key_id(&self) -> KeyId {
        self.key_id
    }

    /// Sets the head's `key_id` to this signer's key id and signs the head.
    #[must_use]
    pub fn sign(&self, head: TreeHead) -> SignedTreeHead {
        let head = TreeHead { key_id: self.key_id, ..head };
        let signature = self.key.sign(&head.signed_message()).to_bytes();
        SignedTreeHead { head, signature, together: None }
    }

    /// Signs a batch of up to 65,535 heads with one signature, setting each `key_id` to this
    /// signer's key id. Signing each head separately would be slow: a signature costs as much as a
    /// hundred hashes, and a batch of commands touches many shards, each with its own head.
    #[must_use]
    pub fn sign_batch(&self, heads: Vec<TreeHead>) -> Vec<SignedTreeHead> {
        let (Ok(count), true) = (u16::try_from(heads.len()), heads.len() > 1) else {
            return heads.into_iter().map(|head| self.sign(head)).collect();
        };
        let heads = heads.into_iter().map(|head| TreeHead { key_id: self.key_id, ..head });
        let heads: Vec<TreeHead> = heads.collect();
        let levels = levels(heads.iter().map(|head| leaf_hash(&head.signed_message())).collect());
        let root = levels.last().and_then(|top| top.first()).copied().unwrap_or_else(empty_root);
        let signature = self.key.sign(&batch_signed_message(count, &root)).to_bytes();
        let sign = |(index, head): (u16, TreeHead)| {
            let place = usize::from(index);
            let sibling =
                |(level, nodes): (usize, &Vec<Hash>)| nodes.get((place >> level) ^ 1).copied();
            let siblings = levels.iter().enumerate().filter_map(sibling).collect();
            let together = Some(BatchInclusion { index, count, siblings });
            SignedTreeHead { head, signature, together }
        };
        (0..count).zip(heads).map(sign).collect()
    }
}

impl fmt::Debug for HeadSigner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("HeadSigner").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}
