//! Converts HL7 v2 messages other than ADT events and results to FHIR. The maps are data files,
//! which a site can override.
//!
//! | module | purpose |
//! |---|---|
//! | `maps`, `read` | built-in and site maps, loaded from TOML |
//! | `rule`, `element` | the mapping rule for an element, and its position in the resource |
//! | `scope`, `builder` | selecting the segments of a resource, and building the resource |
//! | `convert`, `timing`, `documents`, [`datatypes`] | data types |
//! | `site_context` | context that the caller supplies in addition to the message |
//!
//! The maps follow those of HL7's v2-to-FHIR project; see `deploy/docs/guides/hl7-mappings.md`.
//! No message causes a panic. Warnings give positions and never include message content (PHI-1).

mod builder;
mod convert;
pub mod datatypes;
mod documents;
mod element;
pub mod limits;
mod mapped;
mod maps;
mod read;
mod rule;
mod scope;
pub mod site_context;
mod timing;

pub use mapped::{Action, Mapped, MappedResource};
pub use maps::{MapError, Maps};
pub use site_context::{BasicSiteResolver, SiteResolver};
