//! The limits of the codec (LIM-1). Sizes are in bytes unless the name specifies another unit.

/// Maximum size of a message. Gateways pass the same limit to the frame decoder.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum number of segments in a message.
pub const SEGMENTS_MAX: usize = 50_000;
/// Maximum number of fields in a segment. The longest standard segment has fewer than 100.
pub const FIELDS_PER_SEGMENT_MAX: usize = 1_000;
/// Number of bytes of an oversize frame that are retained for quarantine.
pub const OVERSIZE_KEPT_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of blank lines or spaces that one formatting escape (`\.sp99\`) may produce.
pub const ESCAPE_REPEAT_MAX: usize = 100;
/// Maximum number of messages accepted from one file.
pub const BATCH_MESSAGES_MAX: usize = 1_000_000;
/// Maximum length of a line between messages that is treated as a heading.
pub const TITLE_BYTES_MAX: usize = 200;
/// Maximum length of a control id (MSH-10). The standard has allowed 199 characters since version
/// 2.7.
pub const CONTROL_ID_BYTES_MAX: usize = 199;
/// Maximum number of warnings per message. Further problems are reported only after the sender has
/// fixed the earlier ones.
pub const WARNINGS_MAX: usize = 20;
/// Maximum number of characters in the notes on one result.
pub const NOTE_CHARACTERS_MAX: usize = 8_000;
/// Maximum time by which an event may be in the future because of clock skew, in microseconds.
pub const CLOCK_AHEAD_MICROS_MAX: i64 = 2 * schema_types::time::MICROS_PER_MINUTE;
/// Maximum number of warnings listed in an acknowledgement. One additional entry reports that there
/// were more.
pub const ACK_WARNINGS_MAX: usize = 20;
/// Maximum length of the acknowledgement text in MSA-3, in characters. Versions before 2.5 allow
/// 80.
pub const ACK_TEXT_CHARACTERS_MAX: usize = 80;
/// Maximum time by which a birth may be in the future because of time zone differences, in
/// microseconds.
pub const FUTURE_TOLERANCE_MICROS_MAX: i64 = schema_types::time::MICROS_PER_DAY;

const _: () = assert!(OVERSIZE_KEPT_BYTES_MAX < MESSAGE_BYTES_MAX);
