//! What HL7 v2 messages other than movements and results amount to in FHIR, by maps that are data:
//! a site can overlay them.
//!
//! | module | what it does |
//! |---|---|
//! | `maps`, `read` | the maps, embedded and of a site, from TOML |
//! | `rule`, `element` | what a map says of one element, and where in the resource it stands |
//! | `scope`, `make` | which segments belong to a resource, and the resource itself |
//! | `convert`, `timing`, `documents`, [`datatypes`] | data types |
//! | [`words`] | what the caller knows beside the message |
//!
//! The maps are written after those of HL7's v2-to-FHIR project, `../maps/README.md`. Nothing here
//! panics, whatever the message; warnings name places and show no content (PHI-1).

mod convert;
pub mod datatypes;
mod documents;
mod element;
pub mod limits;
mod make;
mod mapped;
mod maps;
mod read;
mod rule;
mod scope;
mod timing;
pub mod words;

pub use mapped::{Action, Mapped, MappedResource};
pub use maps::{MapError, Maps};
pub use words::{PlainWords, Words};
