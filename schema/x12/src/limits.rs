//! What is read at most (LIM-1).

/// Bytes of a file. A batch of 5,000 claims has about ten million.
pub const FILE_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Bytes of a segment. The longest that the guides allow has some 2,000.
pub const SEGMENT_BYTES_MAX: usize = 64 * 1024;

/// Segments of one claim, member or payment. A claim of 999 lines has about 20,000.
pub const OWN_SEGMENTS_MAX: usize = 50_000;

/// Service lines of one claim; each becomes several kilobytes in memory.
pub const SERVICE_LINES_MAX: usize = 999;

/// Segments above a claim, member or payment: sender, receiver, provider, subscriber. Each keeps a
/// copy of them.
pub const SHARED_SEGMENTS_MAX: usize = 400;

/// Faults that an answer names of one transaction.
pub const FAULTS_MAX: usize = 100;
