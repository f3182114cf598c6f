//! Limits on definitions.

/// Maximum size of a definition, in bytes.
pub(super) const DEFINITION_BYTES_MAX: usize = 32 * 1024;
/// Maximum length of a name, in characters.
pub(super) const NAME_CHARACTERS_MAX: usize = 60;
