//! Limits on search queries. A query that exceeds a limit is rejected.

/// Maximum number of parameters in a query.
pub const PARAMETERS_MAX: usize = 64;
/// Maximum number of comma-separated alternatives in a parameter.
pub const ALTERNATIVES_MAX: usize = 1_000;
/// Maximum length of a parameter value, in bytes.
pub const VALUE_BYTES_MAX: usize = 64 << 10;
/// Maximum length of a parameter name including its chain, in bytes.
pub const NAME_BYTES_MAX: usize = 512;
/// Maximum number of chain links in a condition.
pub const STEPS_MAX: usize = 8;
/// Maximum nesting depth of parentheses and brackets in a `_filter` or a full-text search.
pub const DEPTH_MAX: usize = 16;
/// Maximum number of comparisons in a `_filter`, or of words in a full-text search.
pub const COMPARISONS_MAX: usize = 256;
/// Maximum number of target types for a chain that does not specify a type.
pub const CHAIN_TYPES_MAX: usize = 8;
/// Maximum number of levels searched above or below a location, organisation or encounter.
pub const LEVELS_MAX: usize = 8;
/// Maximum number of `_sort` keys.
pub const SORT_KEYS_MAX: usize = 8;
/// Maximum number of `_include` and `_revinclude` parameters in a query.
pub const INCLUDES_MAX: usize = 32;
/// Maximum number of elements in `_elements`.
pub const ELEMENTS_MAX: usize = 64;
