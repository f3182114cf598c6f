//! Which patient an input is about (ID-1): identifiers are resolved to candidate records, whatever
//! name their assigning authority goes by, and `actors_matching::identity` decides. Authorities and
//! sources are stored for all nodes, and read through [`Registry`].

mod authorities;
mod candidates;
mod named;
mod registry;
mod resolve;
mod resource;
mod source;
mod suspects;

pub(crate) use authorities::Authorities;
pub use named::{NameMatch, SEVERAL, patient_named};
pub(crate) use registry::authority_row;
pub use registry::{Knowledge, Registry};
pub(crate) use resolve::{Description, PatientResolver, ResolvedPatient};
pub(crate) use resource::DescribedPatient;
pub(crate) use source::{SourceRecord, changed, source_rows};
pub(crate) use suspects::{suspect_rows, suspects};

/// Records with one identifier that are compared (LIM-1). An identifier that more records carry is
/// a placeholder.
pub const CANDIDATES_MAX: usize = 16;
/// Merged records of one patient that are compared (LIM-1).
pub const MERGED_RECORDS_MAX: usize = 64;
/// Names of authorities that are remembered (LIM-1); further ones are only what they are called.
pub const AUTHORITY_NAMES_MAX: usize = 20_000;
/// Sources that are remembered (LIM-1); further ones have the site's settings.
pub const SOURCES_MAX: usize = 10_000;
/// Microseconds after which what other nodes have learned is looked at again.
pub const REFRESH_MICROS: i64 = 2 * schema_types::time::MICROS_PER_SECOND;
