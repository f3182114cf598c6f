//! The common output of all format converters: drafts (FHIR resources without ids), each with its
//! position in the source file. Each format has its own converter crate, which is independent of
//! the actors. The node assigns ids to the drafts, identifies the patients, and stores the drafts
//! in the same way as FHIR input.
//!
//! Converters never panic, have named limits, and report the position of a fault without quoting
//! the input (PHI-1).

mod build;
pub mod delimited;
mod draft;
mod format;
mod part_list;
mod reading;
mod systems;

pub use build::{
    attachment, coding, concept, identifier, period, quantity, strip_empty_json, text_concept,
};
pub use draft::{Draft, DraftName, Part, Refusal, SkippedItem, link, parse_draft_link};
pub use format::Format;
pub use part_list::{PartList, Parts};
pub use reading::{ConversionContext, Moment};
pub use systems::{oid_system, system_oid};

/// The maximum number of resources in one `Part`, which must fit in one transaction (LIM-1).
pub const PART_RESOURCES_MAX: usize = 5_000;
