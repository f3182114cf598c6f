//! JSON Patch (<https://www.rfc-editor.org/rfc/rfc6902>) and `FHIRPath` Patch. Both are atomic, and
//! return a new resource without modifying the input.

mod edit;
mod json;
mod path;
mod value;

use serde_json::Value;
use thiserror::Error;

/// Maximum number of operations in a JSON Patch.
pub const OPERATIONS_MAX: usize = 10_000;
/// Maximum number of operations in a `FHIRPath` Patch. Each operation traverses the resource.
pub const EXPRESSIONS_MAX: usize = 1_000;
/// Maximum nesting depth of the result, matching the limit of JSON parsers.
pub const DEPTH_MAX: usize = 127;
/// Maximum number of values that one patch may copy within a resource. A long string counts as
/// several values.
pub const COPIES_MAX: usize = 250_000;

/// An error in applying a patch.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("operation {}: {fault}", .operation + 1)]
pub struct PatchError {
    /// The 0-based index of the operation that failed.
    pub operation: usize,
    /// The reason for the failure.
    pub fault: PatchFault,
}

/// The reason that a patch operation failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PatchFault {
    /// The patch is malformed: a required part is missing or has the wrong format.
    #[error("{0}")]
    Malformed(&'static str),
    /// The path is not a valid expression, or its evaluation failed.
    #[error("invalid path: {0}")]
    Path(#[from] crate::fhirpath::PathError),
    /// No element exists at the path.
    #[error("no element exists at the path")]
    NotFound,
    /// The path matches several elements where one is required.
    #[error("the path matches more than one element")]
    Several,
    /// The element already exists and does not repeat.
    #[error("the element already exists")]
    Exists,
    /// The element is not allowed at this path, or not with this type.
    #[error("the element is not allowed at this path")]
    NotAllowed,
    /// A `test` operation found a different value.
    #[error("the value is not what the patch expects")]
    TestFailed,
    /// The patch is too large.
    #[error("the patch is too costly")]
    TooCostly,
}

impl PatchFault {
    /// Returns whether the patch is invalid regardless of the resource.
    #[must_use]
    pub fn is_malformed(&self) -> bool {
        matches!(self, Self::Malformed(_) | Self::Path(_) | Self::TooCostly)
    }
}

/// Applies a JSON Patch and returns the patched resource.
///
/// # Errors
/// Fails if the patch is malformed or an operation cannot be applied.
pub fn json_patch(resource: &Value, patch: &Value) -> Result<Value, PatchError> {
    json::apply(resource, patch)
}

/// Applies a `FHIRPath` Patch, given as a `Parameters` resource, and returns the patched resource.
///
/// # Errors
/// Fails if the patch is malformed or an operation cannot be applied.
pub fn fhirpath_patch(resource: &Value, parameters: &Value) -> Result<Value, PatchError> {
    path::apply(resource, parameters)
}

/// Applies the operations in order to a copy of the resource.
fn each(
    resource: &Value,
    operations: &[Value],
    most: usize,
    mut apply: impl FnMut(&mut Value, &Value) -> Result<(), PatchFault>,
) -> Result<Value, PatchError> {
    if operations.len() > most {
        return Err(PatchError { operation: most, fault: PatchFault::TooCostly });
    }
    let mut changed = resource.clone();
    for (operation, stated) in operations.iter().enumerate() {
        apply(&mut changed, stated).map_err(|fault| PatchError { operation, fault })?;
    }
    Ok(changed)
}
