//! Limits on message values that become store keys (LIM-1). An oversized key would fail the entire
//! transaction, including the commands of other callers.

/// The maximum size of `MSH-3|MSH-4` in bytes. The standard allows 227 characters for each field.
pub const SOURCE_BYTES_MAX: usize = 512;
/// The maximum size in bytes of an identifier and its assigning authority, which together form an
/// index key.
pub const IDENTIFIER_BYTES_MAX: usize = 1_024;
/// The maximum number of attempts for a message that conflicts with concurrent messages with the
/// same control id.
pub const INTAKE_ATTEMPTS_MAX: usize = 8;
/// The maximum length of MSH-10 in acknowledgements. HL7 versions before 2.7 allow 20 characters.
pub const REPLY_CONTROL_ID_CHARACTERS_MAX: usize = 20;

const _: () = assert!(
    SOURCE_BYTES_MAX + schema_hl7::limits::CONTROL_ID_BYTES_MAX + IDENTIFIER_BYTES_MAX
        < actors_store::limits::KEY_BYTES_MAX / 2
);
