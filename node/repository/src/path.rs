//! Parses the resource type and id in a request path and checks that they are valid in FHIR R4.

use node_gateway::error::ApiError;
use schema_fhir::primitive::is_id;
use schema_fhir::tables::resource_type;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

/// Returns the static name of a resource type in a path.
///
/// # Errors
///
/// Returns `FhirResourceType` if FHIR R4 has no such type.
pub fn parse_resource_type(name: &str) -> Result<&'static str, ApiError> {
    resource_type(name).ok_or_else(|| {
        ApiError::new(ErrorCode::FhirResourceType, "the resource type is unknown to FHIR R4")
    })
}

/// Returns the resource key for a type and id in a path.
///
/// # Errors
///
/// Returns `FhirResourceType` for an unknown type and `FhirNotFound` for a malformed id.
pub fn key(name: &str, id: &str) -> Result<ResourceKey, ApiError> {
    let resource_type = parse_resource_type(name)?.to_owned();
    if !is_id(id) {
        return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource"));
    }
    Ok(ResourceKey { resource_type, id: id.to_owned() })
}
