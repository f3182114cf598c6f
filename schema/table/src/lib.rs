//! Converts tables (CSV, TSV) to FHIR resources using a user-written mapping. Each row produces the
//! mapping's resources, with cell values substituted for the placeholders.
//!
//! ```toml
//! dates = "day first"
//!
//! [codes.sex]
//! m = "male"
//! w = "female"
//!
//! [[resource]]
//! resourceType = "Patient"
//! identifier = [{ system = "urn:oid:1.2.276.0.76.3.1.7", value = "{Number}" }]
//! name = [{ family = "{Name}", given = ["{First name}"] }]
//! gender = "{Sex | sex}"
//! birthDate = "{Born | date}"
//!
//! [[resource]]
//! when = "{Pulse}"
//! resourceType = "Observation"
//! status = "final"
//! code.coding = [{ system = "http://loinc.org", code = "8867-4" }]
//! subject.reference = "Patient"
//! effectiveDateTime = "{Day + Time | time}"
//! valueQuantity.value = "{Pulse | number}"
//! valueQuantity.system = "http://unitsofmeasure.org"
//! valueQuantity.code = "/min"
//! ```
//!
//! Doubled braces are literal, as in the unit `{{score}}`. Elements whose cells are empty are
//! omitted from the resource. A row with an invalid cell is skipped and reported with its position,
//! and the other rows are still processed.

mod cell;
mod mapping;
mod read;
mod rows;
mod template;

pub use mapping::{Mapping, MappingError};
pub use read::{read, read_parts};

/// Maximum number of columns in a table (LIM-1).
pub const COLUMNS_MAX: usize = 2_000;
/// Maximum number of resources that one row can produce (LIM-1).
pub const TEMPLATES_MAX: usize = 100;
