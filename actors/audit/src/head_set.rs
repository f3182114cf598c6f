//! The tree heads that a log is verified against: stored heads with a valid signature, and anchors,
//! which are heads that the caller obtained outside the store (consensus state, another cluster,
//! paper).

use std::collections::BTreeMap;

use ed25519_dalek::VerifyingKey;
use schema_types::ids::ShardId;

use crate::error::AuditError;
use crate::hash::Hash;
use crate::head::{KeyId, SignedTreeHead};
use crate::limits::FINDINGS_MAX;
use crate::report::{FindingKind, Findings};

/// A head that the verifier may rely on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TrustedHead {
    pub(crate) size: u64,
    pub(crate) root: Hash,
    pub(crate) is_anchor: bool,
}

/// The trusted heads of one shard (48 bytes of memory each), and the findings about the rejected
/// heads.
#[derive(Debug, Clone)]
pub struct HeadSet {
    pub(crate) shard: ShardId,
    keys: BTreeMap<KeyId, VerifyingKey>,
    pub(crate) heads: Vec<TrustedHead>,
    pub(crate) findings: Findings,
}

impl HeadSet {
    /// Creates an empty set. A stored head is trusted if it is signed with one of `public_keys`,
    /// which must come from outside the store.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if a public key is invalid.
    pub fn new(shard: ShardId, public_keys: &[[u8; 32]]) -> Result<Self, AuditError> {
        let mut keys = BTreeMap::new();
        for public in public_keys {
            let key = VerifyingKey::from_bytes(public)
                .map_err(|_invalid| AuditError::Malformed { what: "public key" })?;
            keys.insert(KeyId::of(public), key);
        }
        Ok(Self { shard, keys, heads: Vec::new(), findings: Findings::new(FINDINGS_MAX / 2) })
    }

    /// Adds a stored head, given the size in its row key and its encoded bytes (see
    /// [`SignedTreeHead::encode`]). A head that cannot be trusted is reported as a finding.
    pub fn add_stored(&mut self, size_in_key: u64, bytes: &[u8]) {
        let Ok(signed) = SignedTreeHead::decode(bytes) else {
            let detail = "stored head cannot be decoded";
            return self.findings.add(FindingKind::HeadMalformed, size_in_key, detail);
        };
        let head = &signed.head;
        let Some(key) = self.keys.get(&head.key_id) else {
            let detail = "stored head was signed with a key that is not trusted";
            return self.findings.add(FindingKind::HeadKeyUnknown, size_in_key, detail);
        };
        if signed.verify_with(key).is_err() {
            let detail = "signature of the stored head does not verify";
            return self.findings.add(FindingKind::HeadSignature, size_in_key, detail);
        }
        if head.shard != self.shard {
            let detail = format!("stored head belongs to shard {}", head.shard.0);
            return self.findings.add(FindingKind::HeadShard, size_in_key, detail);
        }
        if head.size != size_in_key {
            let detail = format!("head of size {} is stored under a different size", head.size);
            self.findings.add(FindingKind::HeadPlace, size_in_key, detail);
        }
        self.heads.push(TrustedHead { size: head.size, root: head.root, is_anchor: false });
    }

    /// Adds an anchor: a head that the caller trusts because it comes from outside the store being
    /// verified. Only an anchor can reveal that the entire shard was replaced by an older copy.
    pub fn add_anchor(&mut self, size: u64, root: Hash) {
        self.heads.push(TrustedHead { size, root, is_anchor: true });
    }
}
