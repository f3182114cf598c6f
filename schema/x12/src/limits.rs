//! Input size limits (LIM-1).

/// Maximum file size in bytes. A batch of 5,000 claims is about 10 MB.
pub const FILE_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Maximum segment size in bytes. The longest segment that the implementation guides allow is about
/// 2,000 bytes.
pub const SEGMENT_BYTES_MAX: usize = 64 * 1024;

/// Maximum number of segments in one claim, member or payment. A claim of 999 lines has about
/// 20,000.
pub const OWN_SEGMENTS_MAX: usize = 50_000;

/// Maximum number of service lines in one claim. Each line uses several kilobytes of memory.
pub const SERVICE_LINES_MAX: usize = 999;

/// Maximum number of segments in the loops that enclose a claim, member or payment (sender,
/// receiver, provider, subscriber). The `Part` for each claim, member or payment stores a copy of
/// these segments.
pub const SHARED_SEGMENTS_MAX: usize = 400;

/// Maximum number of errors that an acknowledgement reports for one transaction.
pub const FAULTS_MAX: usize = 100;
