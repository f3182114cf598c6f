//! Changes to a resource: JSON Patch (RFC 6902) and `FHIRPath` Patch. Both change everything or
//! nothing, and never the resource that they are given.

mod edit;
mod json;
mod path;
mod value;

use serde_json::Value;
use thiserror::Error;

/// Operations of one JSON Patch.
pub const OPERATIONS_MAX: usize = 10_000;
/// Operations of one `FHIRPath` Patch, each of which looks through the resource.
pub const EXPRESSIONS_MAX: usize = 1_000;
/// Values within each other, as readers of JSON allow them.
pub const DEPTH_MAX: usize = 127;
/// Values that one patch may copy within a resource; a long text counts as several.
pub const COPIES_MAX: usize = 250_000;

/// Why a patch was not applied.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("operation {}: {fault}", .operation + 1)]
pub struct PatchError {
    /// The operation that failed, counted from 0.
    pub operation: usize,
    /// What was wrong with it.
    pub fault: PatchFault,
}

/// What was wrong with an operation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PatchFault {
    /// The patch is none: something is missing or has another form.
    #[error("{0}")]
    Malformed(&'static str),
    /// The path is no expression, or it failed.
    #[error("the path: {0}")]
    Path(#[from] crate::fhirpath::PathError),
    /// There is nothing at the place that it names.
    #[error("there is nothing at its path")]
    NotFound,
    /// Its path names several places where one is needed.
    #[error("its path names several elements")]
    Several,
    /// The element exists and can be there only once.
    #[error("the element is there already")]
    Exists,
    /// The element cannot be at this place, or not with this type.
    #[error("the element cannot be there")]
    NotAllowed,
    /// A value that the patch tests for is another one.
    #[error("the value is not what the patch expects")]
    TestFailed,
    /// The patch is too large.
    #[error("the patch is too costly")]
    TooCostly,
}

impl PatchFault {
    /// Whether the patch itself is wrong, whatever the resource.
    #[must_use]
    pub fn is_malformed(&self) -> bool {
        matches!(self, Self::Malformed(_) | Self::Path(_) | Self::TooCostly)
    }
}

/// The resource as a JSON Patch changes it.
///
/// # Errors
/// When the patch is none, or an operation cannot be applied.
pub fn json_patch(resource: &Value, patch: &Value) -> Result<Value, PatchError> {
    json::apply(resource, patch)
}

/// The resource as a `FHIRPath` Patch changes it: a `Parameters` resource with operations.
///
/// # Errors
/// When the patch is none, or an operation cannot be applied.
pub fn fhirpath_patch(resource: &Value, parameters: &Value) -> Result<Value, PatchError> {
    path::apply(resource, parameters)
}

/// Applies operations one after the other.
fn each(
    resource: &Value,
    (operations, most): (&[Value], usize),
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
