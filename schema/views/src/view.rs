//! SQL on FHIR `ViewDefinition`s (<https://sql-on-fhir.org>): columns defined by `FHIRPath`
//! expressions over one resource type.
//!
//! [`View::read`] validates a definition and parses its paths once; [`View::rows`] then produces
//! the rows of each resource. Storing the rows and choosing storage types for the columns are left
//! to the caller.
//!
//! Keys (`getResourceKey()`, `getReferenceKey()`) are resource ids:
//! `subject.getReferenceKey(Patient)` in one view equals `getResourceKey()` in another. For a
//! reference that can target several types, specify the intended type.

mod built_in;
mod cell;
mod constant;
mod error;
mod keys;
mod kind;
mod limits;
mod member;
mod read;
mod run;
mod select;
mod shape;
mod tokens;

use schema_fhir_r4::fhirpath::{Item, Path};
use serde_json::Value;

pub use built_in::built_in;
pub use error::{ViewError, ViewFault};
pub use kind::ColumnKind;

/// The values of a row, in the order of the columns.
pub type Row = Vec<Value>;

/// A column of the rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// The name, which is also a valid SQL identifier.
    pub name: Box<str>,
    /// The type of the values.
    pub kind: ColumnKind,
    /// Whether each value is an array of such values.
    pub is_collection: bool,
}

/// A parsed view definition, which is cheap to run over many resources.
#[derive(Debug, Clone)]
pub struct View {
    name: Option<Box<str>>,
    resource: &'static str,
    columns: Vec<Column>,
    constants: Vec<(Box<str>, Item<'static>)>,
    filters: Vec<Expression>,
    root: select::Select,
    warnings: Vec<ViewError>,
}

impl View {
    /// Parses and validates a definition.
    ///
    /// # Errors
    /// Fails if the definition is invalid. The error gives the location of the fault.
    pub fn read(definition: &Value) -> Result<Self, ViewError> {
        read::view(definition)
    }

    /// Its name, when it has one.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// The resource type that the view applies to.
    #[must_use]
    pub fn resource(&self) -> &'static str {
        self.resource
    }

    /// The columns in their order.
    #[must_use]
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Warnings about paths to elements that do not exist in FHIR R4. The specification allows such
    /// paths, but they yield nothing, which is rarely intended.
    #[must_use]
    pub fn warnings(&self) -> &[ViewError] {
        &self.warnings
    }

    /// Returns the rows of one resource. The result is empty if the resource has another type or
    /// `where` excludes it.
    ///
    /// # Errors
    /// Fails if a value does not fit its column, a path fails or there are too many rows. The error
    /// gives the location in the definition and never includes a value.
    pub fn rows(&self, resource: &Value) -> Result<Vec<Row>, ViewError> {
        run::rows(self, resource)
    }
}

/// A path of the definition.
#[derive(Debug, Clone)]
struct Expression {
    path: Path,
    /// The location in the definition.
    place: Box<str>,
    /// Whether the path uses `%rowIndex`.
    has_index: bool,
    /// The offset and length, in bytes, of each insertion made when the path was rewritten.
    added: Vec<(usize, usize)>,
}
