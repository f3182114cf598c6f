//! The limits of the audit log, with their units.

/// Maximum length of an audit record, in bytes. With the 65 bytes of row overhead it fits within
/// the store's value limit.
pub const RECORD_BYTES_MAX: usize = 65_536;
/// Maximum number of findings in a report. Further findings are only counted.
pub const FINDINGS_MAX: usize = 100;
/// Maximum length of a finding's detail text, in bytes.
pub const FINDING_DETAIL_BYTES_MAX: usize = 200;
/// Maximum number of hashes in a frontier or an inclusion proof: one per level of a 64-bit tree.
pub const LEVELS_MAX: usize = 64;
/// Maximum number of hashes in any proof. A consistency proof has at most one more hash than there
/// are levels.
pub const PROOF_HASHES_MAX: usize = LEVELS_MAX + 1;
/// Maximum number of subtree hashes in a [`crate::SubtreeCache`] (about 6 MB).
pub const SUBTREES_CACHED_MAX: usize = 65_536;
/// The store's limit for one value, in bytes.
const VALUE_BYTES_MAX: usize = 100_000;

const _: () = assert!(RECORD_BYTES_MAX + ROW_OVERHEAD_BYTES <= VALUE_BYTES_MAX);

/// The bytes that a row adds to its record: format version, leaf hash and chain digest.
pub(crate) const ROW_OVERHEAD_BYTES: usize = 1 + 32 + 32;
