//! The `$validate` operation (FHIR R4): validates a resource against the base specification and its
//! profiles without storing it. Profiles, value sets and code systems stored on this server are
//! used in addition to the standard ones. See
//! <https://hl7.org/fhir/R4/resource-operation-validate.html>.

mod stored_profiles;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use node_gateway::error::ApiError;
use node_repository::path::{key, parse_resource_type};
use node_repository::read::search::Searcher;
use node_repository::read::{audit_read_access, check_purpose, read};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_fhir::outcome::{IssueSeverity, issue, message};
use schema_fhir::{FhirError, Resource};
use schema_fhir_r4::fhirpath::KnownCodes;
use schema_fhir_r4::terminology::Terminology;
use schema_fhir_r4::validate::{Issue, Severity, Validation, validate};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};
use stored_profiles::StoredProfiles;

use crate::body::parse_operation_body;
use crate::respond::{HttpResult, base_url, check_accept, finish, json_response};
use crate::terminology::consult;

/// Returns the routes of the operation.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new().outcome("/fhir/{type}/$validate", post(validate_at_type)).outcome(
        "/fhir/{type}/{id}/$validate",
        get(validate_at_instance).post(validate_at_instance),
    )
}

async fn validate_at_type(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(check(&app, &head, body, &name, None)).await)
}

async fn validate_at_instance(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(check(&app, &head, body, &name, Some(&id))).await)
}

/// The input parameters of `$validate`.
#[derive(Default)]
struct ValidateParameters {
    resource: Option<Value>,
    mode: Option<String>,
    profile: Option<String>,
}

impl ValidateParameters {
    fn read(head: &RequestHead, body: Option<Value>) -> Result<Self, ApiError> {
        head.only(&["mode", "profile", "_format"])?;
        let text = |name: &str| head.parameter(name).map(str::to_owned);
        let mut wanted = Self { resource: None, mode: text("mode"), profile: text("profile") };
        let parameters = match body {
            Some(body) if body["resourceType"] == "Parameters" => body,
            other => return Ok(Self { resource: other, ..wanted }),
        };
        let invalid = |reason: &str| ApiError::new(ErrorCode::FhirStructure, reason);
        for one in parameters["parameter"].as_array().into_iter().flatten() {
            let value = one.as_object().into_iter().flatten();
            let value = value.filter(|(name, _)| name.starts_with("value"));
            let value = value.filter_map(|(_, value)| value.as_str()).map(str::to_owned).next();
            match one["name"].as_str() {
                Some("resource") => wanted.resource = Some(one["resource"].clone()),
                Some("mode") => wanted.mode = value,
                Some("profile") => wanted.profile = value,
                _ => {
                    return Err(invalid(
                        "unknown parameter: $validate accepts resource, mode and profile",
                    ));
                }
            }
        }
        Ok(wanted)
    }
}

async fn check(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
    name: &str,
    id: Option<&str>,
) -> HttpResult {
    check_accept(head)?;
    let resource_type = parse_resource_type(name)?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let operation = format!("fhir-validate {resource_type}");
    let place = gateway.directory(resource_type);
    check_purpose(gateway, caller, place.clone(), operation.as_str()).await?;
    let received = receive_small(app, &head.headers, body).await?;
    let body = (!received.bytes.is_empty()).then(|| parse_operation_body(head, &received.bytes));
    let wanted = ValidateParameters::read(head, body.transpose()?)?;
    let is_mode = |mode: &str| matches!(mode, "create" | "update" | "delete" | "profile");
    if wanted.mode.as_deref().is_some_and(|mode| !is_mode(mode)) {
        return Err(ApiError::bad_request("mode must be create, update, delete or profile"));
    }
    let resource = match (wanted.resource, id) {
        (Some(resource), _) => resource,
        (None, Some(id)) => read(gateway, caller, key(name, id)?, None).await?.resource,
        (None, None) => {
            let reason = "there is no resource to validate";
            return Err(ApiError::new(ErrorCode::FhirStructure, reason).with_status(400));
        }
    };
    audit_read_access(gateway, caller, place, operation.as_str()).await?;
    if wanted.mode.as_deref() == Some("delete") {
        let description = "the content of the resource does not prevent its deletion";
        let outcome = message(description, "informational", IssueSeverity::Information);
        return Ok(json_response(200, &outcome));
    }
    if resource["resourceType"] != resource_type {
        let reason = "resourceType does not match the type in the URL";
        let problem = FhirError::new(ErrorCode::FhirStructure, "resourceType", reason);
        return Ok(json_response(200, &schema_fhir::outcome::error_outcome(&[problem])));
    }
    let base_url = base_url(app, head);
    let user = node_repository::read::scopes::without_scopes(caller);
    let searcher = Searcher::new(gateway, &user, &base_url);
    let known = StoredProfiles::load(&searcher, &resource, wanted.profile.as_deref()).await?;
    let profile = wanted.profile;
    let outcome = consult(gateway, move |terminology| {
        Ok(validation_outcome(&resource, &known, profile.as_deref(), terminology))
    });
    let outcome = outcome.await?.map_err(|_| actors_runtime::SubmitError::EntityFailed)?;
    Ok(json_response(200, &outcome))
}

/// Validates a resource and returns all issues as an OperationOutcome.
fn validation_outcome(
    resource: &Value,
    known: &StoredProfiles,
    profile: Option<&str>,
    terminology: &dyn Terminology,
) -> Value {
    let codes = KnownCodes(terminology);
    let requested = profile.and_then(|url| known.profile(url));
    let options = Validation {
        codes: Some(&codes),
        definitions: Some(known),
        profiles: requested.into_iter().collect(),
        ..Validation::default()
    };
    let found = validate(resource, &options);
    let mut issues: Vec<Value> = found.iter().map(issue_to_json).collect();
    if let Some(url) = profile.filter(|_| requested.is_none()) {
        let words = format!("the profile is not known to this server: {url}");
        issues.push(json!({
            "severity": "error", "code": "not-found", "details": { "text": words },
        }));
    }
    if found.iter().all(|issue| issue.severity != Severity::Error) {
        // Also report problems that would prevent the resource from being stored.
        let problems = match Resource::from_value(resource.clone()) {
            Ok(resource) => resource.validate(),
            Err(problem) => vec![problem],
        };
        issues.extend(problems.iter().map(|problem| issue(problem, IssueSeverity::Error)));
    }
    if issues.is_empty() {
        return message("no problem was found", "informational", IssueSeverity::Information);
    }
    json!({ "resourceType": "OperationOutcome", "issue": issues })
}

fn issue_to_json(issue: &Issue) -> Value {
    json!({
        "severity": issue.severity.as_str(),
        "code": issue.code.as_str(),
        "details": { "text": issue.words },
        "diagnostics": issue.to_string(),
        "expression": [issue.expression],
    })
}
