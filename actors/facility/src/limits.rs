//! Per-facility limits (LIM-1). A command that exceeds a limit is rejected with `EntityLimit`.
//! Ended encounters are evicted from the live state well before the limits are reached, and remain
//! in the journal.

/// Maximum number of encounters in the live state, both active and ended but not yet evicted.
pub const LIVE_ENCOUNTERS_MAX: usize = 100_000;

/// The number of encounters at which eviction starts, earliest ended first. This is more than a
/// year of data for a hospital with 33 000 admissions a year.
pub const EVICT_AT_ENCOUNTERS: usize = 50_000;

/// The total number of ADT events at which eviction starts.
pub const EVICT_AT_ADT_EVENTS: usize = 250_000;

/// Maximum number of encounters evicted at once.
pub const EVICTION_BATCH_MAX: usize = 10_000;

/// The number of new encounters between eviction scans; a power of two. Each scan folds every
/// encounter.
pub const EVICTION_SCAN_INTERVAL: usize = 256;

/// Maximum number of ADT events across all encounters. At about 300 bytes each, they fit within the
/// maximum stored record size.
pub const MOVEMENTS_MAX: usize = 500_000;

/// Maximum number of ADT events per encounter.
pub const ADT_EVENTS_PER_ENCOUNTER_MAX: usize = 2_048;

/// Maximum number of beds whose status has been set.
pub const BEDS_MAX: usize = 20_000;

/// Maximum length in bytes of a facility, ward, room or bed name, or of a message id.
pub const NAME_BYTES_MAX: usize = 256;

/// Maximum number of FHIR resources per facility or directory, including deleted resources.
pub const RESOURCES_MAX: usize = 100_000;

/// Maximum number of writes per command.
pub const WRITES_PER_COMMAND_MAX: usize = 10_000;

/// Maximum number of instants in a census series: the hours in a leap year.
pub const SERIES_POINTS_MAX: usize = 8_784;

const _: () = assert!(WRITES_PER_COMMAND_MAX <= RESOURCES_MAX);
const _: () = assert!(ADT_EVENTS_PER_ENCOUNTER_MAX <= MOVEMENTS_MAX);
const _: () =
    assert!(EVICT_AT_ENCOUNTERS < LIVE_ENCOUNTERS_MAX && EVICT_AT_ADT_EVENTS < MOVEMENTS_MAX);
const _: () = assert!(EVICTION_SCAN_INTERVAL < EVICTION_BATCH_MAX);
const _: () =
    assert!(MOVEMENTS_MAX * 300 + RESOURCES_MAX * 500 < schema_wire::limits::RECORD_BYTES_MAX);
