//! Parses an export request from URL parameters or a Parameters resource. An unsupported parameter
//! is rejected, unless the client requests lenient handling.

use node_gateway::error::ApiError;
use node_gateway::json::parse_time;
use node_repository::path::parse_resource_type;
use schema_fhir::extract::FactPaths;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::filters;
use super::limits::{ELEMENTS_MAX, FILTERS_MAX, PATIENTS_MAX};

/// The accepted names of the only supported format, NDJSON.
const FORMATS: [&str; 3] = ["application/fhir+ndjson", "application/ndjson", "ndjson"];

/// The level of an export, which determines whose resources are exported.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq)]
pub(super) enum ExportScope {
    /// All resources, including those that belong to no patient.
    System,
    /// The resources of all patients.
    Patients,
    /// The resources of the members of one version of a Group.
    Group { id: String, version: u64 },
}

/// The parameters of an export.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ExportRequest {
    pub(super) scope: ExportScope,
    /// The request URL as the client sent it, for the manifest.
    pub(super) url: String,
    /// The resource types to export. Empty means all.
    pub(super) types: Vec<String>,
    /// Export only resources that changed after this time.
    pub(super) since: Option<i64>,
    /// The patients to export. Empty means all patients in the scope.
    pub(super) patients: Vec<String>,
    /// `_typeFilter` queries, each prefixed with its resource type. A resource must match one of
    /// them.
    pub(super) filters: Vec<String>,
    /// The requested elements, optionally prefixed with a resource type. Empty means all.
    pub(super) elements: Vec<String>,
}

impl ExportRequest {
    /// Parses the parameters of a request.
    pub(super) fn read(
        scope: ExportScope,
        url: String,
        pairs: &[(String, String)],
        is_lenient: bool,
    ) -> Result<Self, ApiError> {
        let (types, patients, filters, elements) = Default::default();
        let mut request = Self { scope, url, types, since: None, patients, filters, elements };
        for (name, value) in pairs {
            match request.apply_parameter(name, value) {
                Err(error) if error.code == ErrorCode::FhirSearchParameter && is_lenient => {}
                taken => taken?,
            }
        }
        request.check()?;
        Ok(request)
    }

    fn apply_parameter(&mut self, name: &str, value: &str) -> Result<(), ApiError> {
        match name {
            "_type" => {
                for of in value.split(',').map(str::trim).filter(|of| !of.is_empty()) {
                    let of = parse_resource_type(of)?.to_owned();
                    if !self.types.contains(&of) {
                        self.types.push(of);
                    }
                }
            }
            "_since" => self.since = Some(parse_time("_since", value)?.unix_micros()),
            "_outputFormat" | "_format" => {
                let plain = value.replace(' ', "+");
                let is_known = FORMATS.contains(&plain.as_str())
                    || (name == "_format" && node_repository::media_type::is_json(value));
                if !is_known {
                    let reason = "the only supported output format is application/fhir+ndjson";
                    return Err(ApiError::new(ErrorCode::FhirMediaType, reason).with_status(400));
                }
            }
            "_typeFilter" => self.filters.extend(filters::split(value)),
            "_elements" => {
                self.elements.extend(value.split(',').map(|one| one.trim().to_owned()));
            }
            "patient" => {
                let id = value.rsplit('/').next().unwrap_or_default();
                self.patients.push(id.to_owned());
            }
            "includeAssociatedData" | "organizeOutputBy" | "allowPartialManifests" | "_until" => {
                return Err(unsupported(name));
            }
            _ => return Err(unsupported("one of the parameters")),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), ApiError> {
        let too_many = |name: &str| ApiError::bad_request(format!("{name}: too many values"));
        if self.filters.len() > FILTERS_MAX {
            return Err(too_many("_typeFilter"));
        }
        if self.elements.len() > ELEMENTS_MAX {
            return Err(too_many("_elements"));
        }
        if self.patients.len() > PATIENTS_MAX {
            return Err(too_many("patient"));
        }
        if self.scope == ExportScope::System && !self.patients.is_empty() {
            return Err(unsupported("patient"));
        }
        for of in filters::read(&self.filters)?.types() {
            if !self.types.is_empty() && !self.types.iter().any(|known| known == of) {
                let reason =
                    "_typeFilter: a query is for a resource type that is not listed in _type";
                return Err(ApiError::bad_request(reason));
            }
        }
        Ok(())
    }

    /// Returns whether resources of a type are requested.
    pub(super) fn wants(&self, resource_type: &str) -> bool {
        self.types.is_empty() || self.types.iter().any(|known| known == resource_type)
    }

    /// Returns whether a change at this time satisfies `_since`.
    pub(super) fn is_since(&self, changed_at: Timestamp) -> bool {
        self.since.is_none_or(|since| changed_at.unix_micros() > since)
    }

    /// Returns the explicitly requested types that belong to no patient. They are exported in full,
    /// so that references to them resolve.
    pub(super) fn supporting_types(&self) -> Vec<&str> {
        let types = self.types.iter().map(String::as_str);
        let is_nobodys = |of: &&str| !FactPaths::of(of).has_patient() && *of != "Patient";
        types.filter(is_nobodys).collect()
    }
}

fn unsupported(name: &str) -> ApiError {
    let reason = format!("{name} is not supported by this export");
    ApiError::new(ErrorCode::FhirSearchParameter, reason)
}

/// Converts a Parameters resource to name-value pairs, as in a URL query.
pub(crate) fn pairs_of(body: &Value) -> Result<Vec<(String, String)>, ApiError> {
    let invalid = |reason: &str| ApiError::new(ErrorCode::FhirStructure, reason);
    if body["resourceType"] != "Parameters" {
        return Err(invalid("the body is not a Parameters resource"));
    }
    let mut pairs = Vec::new();
    for one in body["parameter"].as_array().into_iter().flatten() {
        let name = one["name"].as_str().ok_or_else(|| invalid("a parameter has no name"))?;
        let fields = one.as_object().into_iter().flatten();
        let value = fields.filter(|(field, _)| field.starts_with("value")).map(|(_, value)| value);
        let text = value.into_iter().find_map(|value| match value {
            Value::String(text) => Some(text.clone()),
            Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
            Value::Object(fields) => fields.get("reference")?.as_str().map(str::to_owned),
            Value::Null | Value::Array(_) => None,
        });
        let text = text.ok_or_else(|| invalid("a parameter has no value of a supported type"))?;
        pairs.push((name.to_owned(), text));
    }
    Ok(pairs)
}
