//! A stored row of the log: the record, its leaf hash and the chain digest. The two digests are
//! deliberately redundant: together with a signed head they reveal whether the record, the leaf
//! hash or the chain digest was altered.

use crate::chain::Chain;
use crate::cursor::Cursor;
use crate::error::AuditError;
use crate::hash::{Hash, leaf_hash};
use crate::limits::{RECORD_BYTES_MAX, ROW_OVERHEAD_BYTES};

const FORMAT: u8 = 1;

/// A row of the log. Its index and shard are in the store's key, not in the row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeafRow {
    /// The audit record, exactly the bytes that were hashed.
    pub record: Vec<u8>,
    /// The RFC 9162 leaf hash of the record, stored so that an altered record is detectable from
    /// its row alone.
    pub leaf_hash: Hash,
    /// The chain digest after this row; see [`Chain`].
    pub chain: Hash,
}

impl LeafRow {
    /// Creates the row for `record`, continuing the chain from `before`.
    ///
    /// # Errors
    /// Returns [`AuditError::RecordTooLarge`] if the record exceeds [`RECORD_BYTES_MAX`].
    pub fn new(record: Vec<u8>, before: &Chain) -> Result<Self, AuditError> {
        if record.len() > RECORD_BYTES_MAX {
            return Err(AuditError::RecordTooLarge { bytes: record.len() });
        }
        let leaf_hash = leaf_hash(&record);
        let chain = *before.next(&leaf_hash).digest();
        Ok(Self { record, leaf_hash, chain })
    }

    /// Encodes the row as: format version byte, leaf hash, chain digest, record.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(ROW_OVERHEAD_BYTES + self.record.len());
        bytes.push(FORMAT);
        bytes.extend_from_slice(&self.leaf_hash);
        bytes.extend_from_slice(&self.chain);
        bytes.extend_from_slice(&self.record);
        bytes
    }

    /// Decodes the output of [`Self::encode`]. The digests are not checked; the verifier does that.
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if the row is too short, too long or has an unknown format
    /// version.
    pub fn decode(bytes: &[u8]) -> Result<Self, AuditError> {
        let view = RowView::of(bytes)?;
        if !view.is_well_formed() {
            return Err(AuditError::Malformed { what: "leaf row" });
        }
        Ok(Self { record: view.record.to_vec(), leaf_hash: view.leaf_hash, chain: view.chain })
    }
}

/// A record with its leaf hash and encoded row, prepared before its index in the log is assigned.
/// The producer of the record does the hashing, so the appender only fills in the chain digest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreparedLeaf {
    row: Vec<u8>,
    pub(crate) leaf_hash: Hash,
}

impl PreparedLeaf {
    /// Hashes `record` and lays out its row.
    ///
    /// # Errors
    /// Returns [`AuditError::RecordTooLarge`] if the record exceeds [`RECORD_BYTES_MAX`].
    pub fn new(record: &[u8]) -> Result<Self, AuditError> {
        if record.len() > RECORD_BYTES_MAX {
            return Err(AuditError::RecordTooLarge { bytes: record.len() });
        }
        let leaf_hash = leaf_hash(record);
        let mut row = Vec::with_capacity(ROW_OVERHEAD_BYTES + record.len());
        row.push(FORMAT);
        row.extend_from_slice(&leaf_hash);
        row.extend_from_slice(&[0; 32]);
        row.extend_from_slice(record);
        Ok(Self { row, leaf_hash })
    }

    /// Returns the record.
    #[must_use]
    pub fn record(&self) -> &[u8] {
        &self.row[ROW_OVERHEAD_BYTES..]
    }

    /// Returns the length of the row in bytes.
    #[must_use]
    pub const fn row_bytes(&self) -> usize {
        self.row.len()
    }

    /// Completes the row by continuing the chain from `before`. Returns the row in
    /// [`LeafRow::encode`]'s format and the new chain digest.
    pub(crate) fn into_chained_row(mut self, before: &Chain) -> (Vec<u8>, Chain) {
        let chain = before.next(&self.leaf_hash);
        self.row[ROW_OVERHEAD_BYTES - 32..ROW_OVERHEAD_BYTES].copy_from_slice(chain.digest());
        (self.row, chain)
    }
}

/// A leniently parsed row, so that the verifier can use the readable parts of a corrupt row.
pub(crate) struct RowView<'a> {
    format: u8,
    pub(crate) leaf_hash: Hash,
    pub(crate) chain: Hash,
    pub(crate) record: &'a [u8],
}

impl<'a> RowView<'a> {
    pub(crate) fn of(bytes: &'a [u8]) -> Result<Self, AuditError> {
        let mut cursor = Cursor::new(bytes, "leaf row");
        let [format] = cursor.take()?;
        let leaf_hash = cursor.take()?;
        let chain = cursor.take()?;
        Ok(Self { format, leaf_hash, chain, record: cursor.rest() })
    }

    pub(crate) const fn is_well_formed(&self) -> bool {
        self.format == FORMAT && self.record.len() <= RECORD_BYTES_MAX
    }
}
