//! Converts FHIR resources (patients, results and vaccinations) to HL7 v2 segments for query
//! responses and outbound messages. Applies the maps of HL7's v2-to-FHIR project in reverse.

mod coded;
mod encounter;
mod person;
mod results;
mod vaccinations;

pub use coded::timestamp_to_hl7;
pub use encounter::write_pv1;
pub use person::{identifiers, pid};
pub use results::{ResultsWriter, category_of, effective};
pub(crate) use vaccinations::vaccination;
