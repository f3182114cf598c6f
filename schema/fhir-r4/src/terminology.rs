//! FHIR terminology services (<https://hl7.org/fhir/R4/terminology-service.html>): code systems,
//! value sets, concept maps and the operations on them.
//!
//! | module | purpose |
//! |---|---|
//! | `standard` | the terminology bundled with the standard, parsed on demand |
//! | `concepts` | the concepts of a code system with their hierarchy and properties |
//! | `grammars`, `iso` | external code systems: units, languages, countries |
//! | `layered` | stored or request-supplied definitions that override others |
//! | `set`, `filter`, `members` | value sets and membership tests |
//! | `operation`, `arguments` | operation dispatch and input parameters |
//! | `expand`, `validate`, `lookup`, `translate` | one or two operations each |

mod arguments;
mod concepts;
mod context;
mod effort;
mod expand;
mod filter;
mod grammars;
mod iso;
mod language;
mod layered;
mod lookup;
mod members;
mod operation;
mod refusal;
mod set;
mod standard;
mod translate;
mod validate;

use std::sync::Arc;

use serde_json::Value;

pub use arguments::Arguments;
pub use concepts::{Concept, Concepts, Extent};
pub use layered::Layered;
pub use lookup::{codes_above, codes_below};
pub use members::{Membership, codes_of, is_member};
pub use operation::Operation;
pub use refusal::{TerminologyError, TerminologyErrorKind};
pub use standard::Standard;

/// Looks up terminology resources by canonical URL, optionally with a version: `url|version`. An
/// implementation with its own resources prefers them to the standard's.
pub trait Terminology {
    /// Returns the `CodeSystem` with this URL.
    fn code_system(&self, url: &str) -> Option<&Value>;

    /// Returns the concepts of the `CodeSystem` with this URL. Implementations may cache them.
    fn concepts(&self, url: &str) -> Option<Arc<Concepts<'_>>> {
        self.code_system(url).map(|system| Arc::new(Concepts::new(system)))
    }

    /// Returns the `ValueSet` with this URL.
    fn value_set(&self, url: &str) -> Option<&Value>;

    /// Returns the `ConceptMap` with this URL.
    fn concept_map(&self, url: &str) -> Option<&Value>;

    /// Returns every `ConceptMap`, for translations that do not specify one.
    fn concept_maps(&self) -> Vec<&Value>;
}
