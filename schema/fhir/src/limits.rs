//! The limits of this crate. Each has a name and a unit (LIM-1).

/// Largest single resource, in bytes.
pub const RESOURCE_BYTES_MAX: usize = 16 << 20;
/// Largest Bundle, in bytes.
pub const BUNDLE_BYTES_MAX: usize = 64 << 20;
/// Deepest nesting of JSON arrays and objects.
pub const JSON_DEPTH_MAX: usize = 64;
/// The maximum number of entries in one Bundle.
pub const BUNDLE_ENTRIES_MAX: usize = 20_000;
/// The maximum number of problems reported for one resource.
pub const ISSUES_MAX: usize = 20;
/// The maximum number of issues listed in one OperationOutcome. A final issue gives the number
/// omitted.
pub const OUTCOME_ISSUES_MAX: usize = 1_000;
/// Longest string value, in bytes (FHIR R4: 1 MB). `base64Binary` and narrative are exempt.
pub const STRING_BYTES_MAX: usize = 1 << 20;
/// Longest path shown in an error, in bytes.
pub const PATH_BYTES_MAX: usize = 256;
/// The maximum page size of a search.
pub const PAGE_COUNT_MAX: u64 = 1000;
/// The default page size of a search.
pub const PAGE_COUNT_DEFAULT: u64 = 50;

const _: () = assert!(RESOURCE_BYTES_MAX <= BUNDLE_BYTES_MAX);
const _: () = assert!(PAGE_COUNT_DEFAULT <= PAGE_COUNT_MAX);
// serde_json itself stops at 128 levels, so the parse that precedes our check cannot overflow.
const _: () = assert!(JSON_DEPTH_MAX < 128);

/// The limits for parsing one input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FhirLimits {
    /// Largest resource other than a Bundle, in bytes.
    pub resource_bytes_max: usize,
    /// Largest Bundle, in bytes.
    pub bundle_bytes_max: usize,
    /// Deepest nesting of JSON arrays and objects, capped at [`JSON_DEPTH_MAX`].
    pub depth_max: usize,
    /// The maximum number of entries in one Bundle.
    pub bundle_entries_max: usize,
}

impl Default for FhirLimits {
    fn default() -> Self {
        Self {
            resource_bytes_max: RESOURCE_BYTES_MAX,
            bundle_bytes_max: BUNDLE_BYTES_MAX,
            depth_max: JSON_DEPTH_MAX,
            bundle_entries_max: BUNDLE_ENTRIES_MAX,
        }
    }
}
