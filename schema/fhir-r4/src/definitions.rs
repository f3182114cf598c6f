//! The official FHIR R4 (4.0.1) definitions, parsed once from the tables bundled with this crate.

mod searches;
mod structures;

pub use searches::{
    SearchComponent, SearchKind, SearchParameter, compartment, has_compartment, search_parameter,
    search_parameters,
};
pub use structures::{
    Binding, Element, ElementType, Invariant, Strength, TypeDefinition, TypeKind, invariant,
    invariants_of, resource_types, type_definition,
};

/// The base URL of the standard's structure definitions.
pub const STRUCTURE_URL: &str = "http://hl7.org/fhir/StructureDefinition/";
