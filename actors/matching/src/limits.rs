//! The limits of this crate, each with its unit (LIM-1).

/// Letters of one word that are compared, in characters. What is longer is compared by its start.
pub const WORD_CHARS_MAX: usize = 40;
/// Letters of one address that are compared, in characters.
pub const ADDRESS_CHARS_MAX: usize = 200;
/// Given names of one person that are compared.
pub const GIVEN_NAMES_MAX: usize = 6;
/// Numbers of one person, and telephones, that are compared.
pub const NUMBERS_MAX: usize = 32;
/// Blocking keys of one person.
pub const BLOCKING_KEYS_MAX: usize = 32;
/// Numbers of one person that make keys.
pub const NUMBERS_KEYED_MAX: usize = 8;
/// Telephones of one person that make keys.
pub const PHONES_KEYED_MAX: usize = 4;
/// Records of one group: a larger one is cut, since no person has so many.
pub const GROUP_RECORDS_MAX: usize = 64;
/// Former names and aliases of one person that are compared.
pub const OTHER_NAMES_MAX: usize = 32;
