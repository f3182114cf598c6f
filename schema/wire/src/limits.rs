//! Limits on the size of stored records and on the work that a decoder may do per input byte
//! (LIM-1).

/// The maximum size of a record before packing, in bytes. A larger record is rejected on writing,
/// so that everything written can be read back.
pub const RECORD_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Bytes of one Cap'n Proto word.
pub(crate) const WORD_BYTES: usize = 8;

/// Largest record before packing, in words.
pub(crate) const RECORD_WORDS_MAX: usize = RECORD_BYTES_MAX / WORD_BYTES;

/// The maximum number of words that one packed byte can represent: two bytes encode a run of 256
/// zero words.
pub(crate) const WORDS_PER_PACKED_BYTE_MAX: usize = 128;

/// The number of words that a decoder may traverse in addition to twice the message size. List
/// elements that contain only defaults occupy no space, but each still decodes to a value.
pub(crate) const TRAVERSAL_SLACK_WORDS_MAX: usize = 65_536;

/// The maximum nesting depth of structs and lists. The deepest record has 12 levels.
pub(crate) const NESTING_MAX: i32 = 32;

const _: () = assert!(RECORD_BYTES_MAX.is_multiple_of(WORD_BYTES));
const _: () = assert!(TRAVERSAL_SLACK_WORDS_MAX < RECORD_WORDS_MAX);
