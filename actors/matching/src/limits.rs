//! The limits of this crate, each with its unit (LIM-1).

/// Maximum number of characters compared per word. Longer words are truncated.
pub const WORD_CHARS_MAX: usize = 40;
/// Maximum number of characters compared per address.
pub const ADDRESS_CHARS_MAX: usize = 200;
/// Maximum number of given names compared per person.
pub const GIVEN_NAMES_MAX: usize = 6;
/// Maximum number of identifiers, and of telephone numbers, compared per person.
pub const NUMBERS_MAX: usize = 32;
/// Maximum number of blocking keys per person.
pub const BLOCKING_KEYS_MAX: usize = 32;
/// Maximum number of identifiers per person used for blocking keys.
pub const NUMBERS_KEYED_MAX: usize = 8;
/// Maximum number of telephone numbers per person used for blocking keys.
pub const PHONES_KEYED_MAX: usize = 4;
/// Maximum number of records in a group of duplicates. No person has more records than this, so
/// larger groups are not formed.
pub const GROUP_RECORDS_MAX: usize = 64;
/// Maximum number of former names and aliases compared per person.
pub const OTHER_NAMES_MAX: usize = 32;
