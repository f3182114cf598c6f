//! Validation of resources against the standard and profiles
//! (<https://hl7.org/fhir/R4/validation.html>): structure, value formats, cardinality, bindings,
//! references and invariants.

mod binding;
mod issue;
mod primitive;
mod profile;
mod reference;
mod rules;
mod slicing;
mod structure;

use serde_json::Value;

use crate::fhirpath::{Codes, DateTime, Resolver};

pub use issue::{Issue, IssueCode, Severity};

/// Maximum number of issues in one validation result.
pub const ISSUES_MAX: usize = 1_000;

/// Finds definitions that are not part of the standard.
pub trait Definitions {
    /// Returns the `StructureDefinition` with this canonical URL, which may include a version.
    fn structure(&self, url: &str) -> Option<&Value>;
}

/// The options and additional definitions for validation.
#[derive(Clone, Default)]
pub struct Validation<'a> {
    /// The terminology provider. Without one, codes are not checked.
    pub codes: Option<&'a dyn Codes>,
    /// The profile provider. Without one, the profiles in `meta.profile` are not checked.
    pub definitions: Option<&'a dyn Definitions>,
    /// `StructureDefinition` resources that the resource must conform to.
    pub profiles: Vec<&'a Value>,
    /// The reference resolver, for invariants that use `resolve()`.
    pub resolver: Option<&'a dyn Resolver>,
    /// The current time, for invariants that use it.
    pub now: Option<DateTime>,
}

impl std::fmt::Debug for Validation<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Validation").field("profiles", &self.profiles.len()).finish_non_exhaustive()
    }
}

/// Validates a resource and returns its issues in element order. Issues contain paths and
/// definitions, but never values.
#[must_use]
pub fn validate(resource: &Value, options: &Validation<'_>) -> Vec<Issue> {
    let mut walk = structure::Walk::new(resource, options);
    walk.resource(resource);
    walk.check_requested_profiles(resource);
    walk.finish()
}
