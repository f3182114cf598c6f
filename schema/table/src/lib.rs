//! Tables (CSV, TSV) as FHIR resources, by a mapping that people write: each row gives the
//! resources of the mapping, with the cells in their places.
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
//! Doubled braces stand for themselves, as in the unit `{{score}}`. What a cell leaves empty is
//! left out of the resource. A cell that cannot be read leaves its row out, with its place; the
//! others count.

mod cell;
mod mapping;
mod read;
mod rows;
mod template;

pub use mapping::{Mapping, MappingError};
pub use read::{read, read_parts};

/// Columns of a table (LIM-1).
pub const COLUMNS_MAX: usize = 2_000;
/// Resources that one row can give (LIM-1).
pub const TEMPLATES_MAX: usize = 100;
