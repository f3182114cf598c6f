//! Converts FHIR resources to table rows.
//!
//! | module | purpose |
//! |---|---|
//! | `view` | `ViewDefinition`s of SQL on FHIR |
//! | `omop` | the OMOP common data model |

pub mod omop;
pub mod view;
