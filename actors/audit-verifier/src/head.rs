//! Signed tree heads: the root of the log at a given size. One signature may cover the heads of
//! many shards, in which case it signs the root of a Merkle tree whose leaves are those heads.

use ed25519_dalek::{Signature, VerifyingKey};

use crate::tree::{Hash, digest, leaf, node};

const FORMAT_SINGLE: u8 = 1;
const FORMAT_BATCH: u8 = 2;
/// Length of the signed fields: format version, shard, size, root, time and key id.
const SIGNED_BYTES: usize = 1 + 2 + 8 + 32 + 8 + 8;
const SIGNATURE_BYTES: usize = 64;

pub(crate) struct Head {
    pub(crate) shard: u16,
    pub(crate) size: u64,
    pub(crate) root: Hash,
}

impl Head {
    /// Parses a head, returning `None` unless it was signed by one of `keys`.
    pub(crate) fn read(bytes: &[u8], keys: &[VerifyingKey]) -> Option<Self> {
        let (signed, rest) = bytes.split_at_checked(SIGNED_BYTES)?;
        let (signature, together) = rest.split_at_checked(SIGNATURE_BYTES)?;
        let is_named = |key: &&VerifyingKey| {
            let id = digest(&[b"medulla/audit/key-id/1\0", key.as_bytes()]);
            signed.get(51..) == id.get(..8)
        };
        let key = keys.iter().find(is_named)?;
        // The signed encoding always uses format version 1, even for a head signed in a batch.
        let alone =
            [&b"medulla/audit/tree-head/1\0"[..], &[FORMAT_SINGLE], signed.get(1..)?].concat();
        let message = match (signed.first()?, together) {
            (&FORMAT_SINGLE, []) => alone,
            (&FORMAT_BATCH, [a, b, c, d, siblings @ ..]) => {
                let (index, count) = (u16::from_be_bytes([*a, *b]), u16::from_be_bytes([*c, *d]));
                let root = root_from_proof(leaf(&alone), index, count, siblings)?;
                [&b"medulla/audit/tree-heads-together/1\0"[..], &count.to_be_bytes()[..], &root]
                    .concat()
            }
            _ => return None,
        };
        key.verify_strict(&message, &Signature::from_slice(signature).ok()?).ok()?;
        let number = |from: usize, to: usize| {
            let digits = signed.get(from..to)?.iter();
            Some(digits.fold(0, |number: u64, byte| number << 8 | u64::from(*byte)))
        };
        let root = signed.get(11..43)?.try_into().ok()?;
        Some(Self { shard: u16::try_from(number(1, 3)?).ok()?, size: number(3, 11)?, root })
    }
}

/// Computes the root implied by an inclusion proof (RFC 9162 section 2.1.3.2).
fn root_from_proof(leaf: Hash, index: u16, count: u16, siblings: &[u8]) -> Option<Hash> {
    let (mut place, mut last, mut root) = (index, count.checked_sub(1)?, leaf);
    let (mut siblings, rest) = {
        let (whole, rest) = siblings.as_chunks::<32>();
        (whole.iter(), rest)
    };
    if index >= count || !rest.is_empty() {
        return None;
    }
    while last > 0 {
        if place % 2 == 1 {
            root = node(siblings.next()?, &root);
        } else if place < last {
            root = node(&root, siblings.next()?);
        }
        (place, last) = (place / 2, last / 2);
    }
    siblings.next().is_none().then_some(root)
}
