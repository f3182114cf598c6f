//! What files and messages of other formats amount to: FHIR resources, each with its place in the
//! file. A format has a crate that reads it and knows nothing of actors; the node gives the drafts
//! their ids, finds the persons, and stores them as it stores what comes as FHIR.
//!
//! Converters never panic, have named limits, and say where something is wrong without quoting it
//! (PHI-1).

mod build;
pub mod delimited;
mod draft;
mod format;
mod part_list;
mod reading;
mod systems;

pub use build::{
    attachment, coding, concept, identifier, json_without_gaps, period, quantity, text_concept,
};
pub use draft::{Draft, DraftName, LeftOut, Part, Refusal, link, linked};
pub use format::Format;
pub use part_list::{PartList, Parts};
pub use reading::{Moment, Reading};
pub use systems::{oid_system, system_oid};

/// Resources of one part (LIM-1): what one transaction takes.
pub const PART_RESOURCES_MAX: usize = 5_000;
