//! Errors of the audit log. The verifier does not use them: it reports findings instead of failing.

use schema_types::error_code::ErrorCode;

/// The reason an audit value was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AuditError {
    /// The stored or received bytes are not in the expected format.
    #[error("malformed {what}")]
    Malformed {
        /// The kind of value: `frontier`, `leaf row`, `tree head` or `public key`.
        what: &'static str,
    },
    /// The record is longer than [`crate::limits::RECORD_BYTES_MAX`].
    #[error("audit record of {bytes} bytes is longer than the limit")]
    RecordTooLarge {
        /// Length of the record, in bytes.
        bytes: usize,
    },
    /// The head was not signed by this key, or was altered after signing.
    #[error("signature of the tree head does not verify")]
    Signature,
    /// The head's key id does not match the key used to verify it.
    #[error("tree head was signed with another key")]
    KeyUnknown,
    /// The requested index or size is outside the tree.
    #[error("index or size {value} is outside the tree of {size} leaves")]
    OutOfRange {
        /// The requested index or size.
        value: u64,
        /// The number of leaves in the tree.
        size: u64,
    },
    /// The source of leaf hashes has no hash at an index below its size.
    #[error("leaf hash {index} is missing")]
    LeafMissing {
        /// The missing index.
        index: u64,
    },
    /// A proof does not produce the expected root.
    #[error("proof does not verify")]
    Proof,
}

impl AuditError {
    /// Returns the stable error code reported to users.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Malformed { .. } | Self::LeafMissing { .. } => ErrorCode::DataDamaged,
            Self::RecordTooLarge { .. } | Self::OutOfRange { .. } => ErrorCode::BadRequest,
            Self::Signature | Self::KeyUnknown | Self::Proof => ErrorCode::AuditBroken,
        }
    }
}
