//! Appends records to a shard's audit log, advancing the Merkle frontier and the hash chain
//! together.

use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::chain::Chain;
use crate::cursor::Cursor;
use crate::error::AuditError;
use crate::frontier::Frontier;
use crate::hash::leaf_hash;
use crate::head::{KeyId, TreeHead};
use crate::row::{LeafRow, PreparedLeaf};

const FORMAT: u8 = 1;

/// The append state of one shard's log. A committer clones it, appends a batch to the clone, and
/// keeps the clone only if the commit succeeds (AUD-1: an audit record and the change it describes
/// are committed atomically).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Appender {
    shard: ShardId,
    frontier: Frontier,
    chain: Chain,
}

impl Appender {
    /// Creates the appender for an empty log.
    #[must_use]
    pub fn new(shard: ShardId) -> Self {
        Self { shard, frontier: Frontier::new(), chain: Chain::genesis(shard) }
    }

    /// Returns the index of the next record, which is also the number of records.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.frontier.size()
    }

    /// Appends a record and returns its index and the row to store at that index. Costs about three
    /// hashes.
    ///
    /// # Errors
    /// Returns [`AuditError::RecordTooLarge`] if the record exceeds the size limit; nothing is
    /// appended.
    pub fn append(&mut self, record: Vec<u8>) -> Result<(u64, LeafRow), AuditError> {
        let row = LeafRow::new(record, &self.chain)?;
        self.chain = Chain::from_digest(row.chain);
        Ok((self.frontier.append_hash(row.leaf_hash), row))
    }

    /// Appends a record that is already hashed and returns its index and the encoded row. Costs two
    /// hashes.
    #[must_use]
    pub fn append_prepared(&mut self, leaf: PreparedLeaf) -> (u64, Vec<u8>) {
        let leaf_hash = leaf.leaf_hash;
        let (row, chain) = leaf.into_chained_row(&self.chain);
        self.chain = chain;
        (self.frontier.append_hash(leaf_hash), row)
    }

    /// Advances past a row read from the store, for example one written after the last stored
    /// appender state.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if the row's digests do not match its record or do not
    /// continue this log.
    pub fn follow(&mut self, row: &LeafRow) -> Result<u64, AuditError> {
        let chain = self.chain.next(&row.leaf_hash);
        if row.leaf_hash != leaf_hash(&row.record) || *chain.digest() != row.chain {
            return Err(AuditError::Malformed { what: "leaf row" });
        }
        self.chain = chain;
        Ok(self.frontier.append_hash(row.leaf_hash))
    }

    /// Returns the unsigned tree head for the current log.
    #[must_use]
    pub fn head(&self, at: Timestamp, key_id: KeyId) -> TreeHead {
        TreeHead { shard: self.shard, size: self.size(), root: self.frontier.root(), at, key_id }
    }

    /// Returns the Merkle frontier, from which the root is computed.
    #[must_use]
    pub const fn frontier(&self) -> &Frontier {
        &self.frontier
    }

    /// Encodes the state as: format version byte, shard, chain digest, frontier.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![FORMAT];
        bytes.extend_from_slice(&self.shard.0.to_be_bytes());
        bytes.extend_from_slice(self.chain.digest());
        bytes.extend(self.frontier.encode());
        bytes
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if the bytes are invalid or an empty log does not have its
    /// shard's initial digest. The caller must compare the root with the last signed head before
    /// trusting the result.
    pub fn decode(bytes: &[u8]) -> Result<Self, AuditError> {
        let mut cursor = Cursor::new(bytes, "log end");
        cursor.expect_byte(FORMAT)?;
        let shard = ShardId(u16::from_be_bytes(cursor.take()?));
        let chain = Chain::from_digest(cursor.take()?);
        let frontier = Frontier::decode(cursor.rest())?;
        if frontier.size() == 0 && chain != Chain::genesis(shard) {
            return Err(AuditError::Malformed { what: "log end" });
        }
        Ok(Self { shard, frontier, chain })
    }
}
