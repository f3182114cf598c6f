//! Converts between FHIR R4 (4.0.1) JSON and the domain types of `schema-types`. See
//! <https://hl7.org/fhir/R4/json.html>.
//!
//! A resource is parsed once, validated against tables, and retained in full with its original
//! order and decimals. The values that entities need are then extracted from it. See [`resource`],
//! [`extract`](mod@extract), [`bundle`], [`outcome`], [`capability`], [`questionnaire`] and
//! [`render`]. This crate performs no I/O, reads no clock and assigns no ids. Other FHIR versions,
//! XML, FHIRPath and terminology are deliberately out of scope.

pub mod bundle;
pub mod capability;
mod entries;
pub mod error;
pub mod etag;
pub mod extract;
mod fuzzing;
mod invariants;
mod json;
pub mod limits;
mod narrative;
pub mod outcome;
mod path;
mod patient_references;
pub mod primitive;
mod problems;
pub mod questionnaire;
pub mod reference;
pub mod render;
pub mod resource;
pub mod server;
pub mod tables;
pub mod time;
mod validate;
pub mod visit;

pub use bundle::BundlePlan;
pub use entries::{check_entries, entry_texts};
pub use error::FhirError;
pub use extract::{ExtractContext, FhirFacts, extract};
#[doc(hidden)]
pub use fuzzing::fuzz_entry;
pub use limits::FhirLimits;
pub use reference::Reference;
pub use resource::Resource;
