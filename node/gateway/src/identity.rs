//! Patient identity resolution (ID-1). Identifiers are resolved to candidate records under any
//! alias of their assigning authority, and `actors_matching::identity` makes the decision.
//! Authorities and source systems are stored for all nodes and read through [`Registry`].

mod authorities;
mod candidates;
mod lookup;
mod registry;
mod resolve;
mod resource;
mod source;
mod suspects;

pub use authorities::Authorities;
pub use lookup::{AMBIGUOUS_IDENTIFIER, NameMatch, resolve_patient_name};
pub use registry::{SourceCatalog, authority_row, invalidate_source_catalog, knowledge};
pub use resolve::{Description, PatientResolver, ResolvedPatient};
pub use resource::DescribedPatient;
pub use source::{SourceRecord, patch_profile, source_rows};
pub use suspects::suspect_rows;
pub(crate) use suspects::suspects;

/// The maximum number of records compared for one identifier (LIM-1). An identifier shared by more
/// records is treated as a placeholder.
pub const CANDIDATES_MAX: usize = 16;
/// The maximum number of merged records of one patient that are compared (LIM-1).
pub const MERGED_RECORDS_MAX: usize = 64;
/// The maximum number of stored assigning authority aliases (LIM-1). Further names are used as
/// given, without aliasing.
pub const AUTHORITY_NAMES_MAX: usize = 20_000;
/// The maximum number of stored source systems (LIM-1). Further sources use the site's settings.
pub const SOURCES_MAX: usize = 10_000;
/// The interval in microseconds after which the cache is refreshed to pick up changes from other
/// nodes.
pub const REFRESH_MICROS: i64 = 2 * schema_types::time::MICROS_PER_SECOND;
