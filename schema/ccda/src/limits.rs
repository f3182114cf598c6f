//! Resource limits for converting one document.

/// The maximum size of a document in bytes (LIM-1).
pub const DOCUMENT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The maximum number of elements in a document (LIM-1).
pub const ELEMENTS_MAX: usize = 500_000;
/// The maximum number of attributes of one element (LIM-1).
pub const ATTRIBUTES_MAX: usize = 64;
/// The maximum nesting depth of elements (LIM-1).
pub const DEPTH_MAX: usize = 100;
/// The maximum nesting depth of clinical statements (LIM-1).
pub const STATEMENT_DEPTH_MAX: usize = 12;
/// The maximum amount of narrative, in nodes and characters, that the entries of one document may
/// copy by reference (LIM-1).
pub const NARRATIVE_COPIED_MAX: usize = 16 * 1024 * 1024;
/// The maximum number of conversion faults that are listed (LIM-1).
pub const FAULTS_MAX: usize = 1_000;
