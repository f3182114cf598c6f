//! Limits of DICOMweb (LIM-1).

/// Maximum total size of the instances being uploaded across all requests, in bytes.
pub const STORED_BYTES_IN_FLIGHT_MAX: usize = 1024 * 1024 * 1024;
/// Number of bytes that one permit of the upload budget represents.
pub const BUDGET_UNIT_BYTES: usize = 4 * 1024;
/// Maximum size of one part of a request, in bytes.
pub const PART_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Maximum size of the headers of a part, in bytes.
pub const PART_HEAD_BYTES_MAX: usize = 16 * 1024;
/// Maximum number of parts in a request that describes instances with JSON metadata.
pub const DESCRIBED_PARTS_MAX: usize = 10_000;
/// Maximum total size of the bulk data that JSON metadata references, as a multiple of the size of
/// the request. Bulk data counts once for each reference.
pub const BULK_USES_MAX: usize = 4;
/// Idle timeout while reading a request body, in milliseconds.
pub const BODY_IDLE_MS_MAX: u64 = 30_000;
/// Maximum number of instances of one request that are stored concurrently.
pub const STORED_AT_ONCE_MAX: usize = 8;
/// Maximum number of matches for one query.
pub const MATCHES_MAX: usize = 5_000;
/// Maximum number of frames in one request.
pub const FRAMES_REQUESTED_MAX: usize = 10_000;
/// Number of bytes of a file that are initially read to obtain its metadata.
pub const HEAD_BYTES: u64 = 128 * 1024;
/// Maximum size, in bytes, of a retrieval whose files are fully verified before the response
/// starts. For a larger retrieval, only the end of each file is verified.
pub const VERIFIED_AHEAD_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Maximum number of files that are read concurrently for one response.
pub const READ_AT_ONCE_MAX: usize = 8;
/// Maximum size of a value that is inlined in metadata, in bytes. A longer value is fetched
/// separately as bulk data.
pub const INLINE_BYTES_MAX: usize = 2 * 1024;
/// Maximum total size of cached files, in bytes. Files are cached because viewers request one frame
/// at a time.
pub const OPEN_FILES_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Time for which a file is cached, in milliseconds.
pub const OPEN_FILE_MS_MAX: u64 = 60_000;
/// Maximum number of studies tracked as open in viewers. Beyond this limit, each request for an
/// untracked study gets its own audit record.
pub const OPEN_STUDIES_MAX: usize = 10_000;
/// Time after which a request for an open study is audited as a new access, in milliseconds.
pub const OPEN_STUDY_MS_MAX: u64 = 600_000;
/// Maximum number of frames that are decoded concurrently.
pub const DECODED_AT_ONCE_MAX: usize = 4;
/// Maximum number of media ranges that a client may specify.
pub const MEDIA_RANGES_MAX: usize = 64;
