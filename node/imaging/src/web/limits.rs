//! Limits of DICOMweb (LIM-1).

/// Bytes of objects that are on their way in at once, over all requests.
pub const STORED_BYTES_IN_FLIGHT_MAX: usize = 1024 * 1024 * 1024;
/// Bytes that one permit for them stands for.
pub const BUDGET_UNIT_BYTES: usize = 4 * 1024;
/// Bytes of one part of a request.
pub const PART_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Bytes of the headers of a part.
pub const PART_HEAD_BYTES_MAX: usize = 16 * 1024;
/// Parts of a request that describes objects in JSON.
pub const DESCRIBED_PARTS_MAX: usize = 10_000;
/// Ratio of the bulk data that such descriptions reference to the size of their request.
pub const BULK_USES_MAX: usize = 4;
/// Milliseconds without anything of a request that is not yet whole.
pub const BODY_PAUSE_MS_MAX: u64 = 30_000;
/// Objects of one request that are stored side by side.
pub const STORED_AT_ONCE_MAX: usize = 8;
/// Matches of one question.
pub const MATCHES_MAX: usize = 5_000;
/// Frames that one request may name.
pub const FRAMES_ASKED_MAX: usize = 10_000;
/// Bytes of a file that are read to tell what it says.
pub const HEAD_BYTES: u64 = 128 * 1024;
/// Bytes of a retrieval up to which all of its files are verified before the response starts. Of a
/// larger one only the end of each file is.
pub const VERIFIED_AHEAD_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Files that are read side by side for one answer.
pub const READ_AT_ONCE_MAX: usize = 8;
/// Bytes of a value that is told with the others; a longer one is fetched apart.
pub const INLINE_BYTES_MAX: usize = 2 * 1024;
/// Bytes of files that are kept open, because viewers ask frame by frame.
pub const OPEN_FILES_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Milliseconds that a file is kept open.
pub const OPEN_FILE_MS_MAX: u64 = 60_000;
/// Studies that are open in viewers at once; looks into further ones are recorded one by one.
pub const OPEN_STUDIES_MAX: usize = 10_000;
/// Milliseconds after which a look into an open study is another access.
pub const OPEN_STUDY_MS_MAX: u64 = 600_000;
/// Frames that are decoded at once.
pub const DECODED_AT_ONCE_MAX: usize = 4;
/// Letters of a UID (PS3.5, 9.1).
pub const UID_LENGTH_MAX: usize = 64;
/// Media types that a client may name.
pub const WANTED_MAX: usize = 64;
