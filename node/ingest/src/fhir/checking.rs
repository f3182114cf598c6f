//! `$validate` (FHIR R4): whether a resource is what the standard and its profiles ask for, without
//! storing it. Profiles, value sets and code systems that are stored here count besides those of
//! the standard.

mod known;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use known::Known;
use schema_fhir::outcome::{IssueSeverity, issue, message};
use schema_fhir::{FhirError, Resource};
use schema_r4::fhirpath::KnownCodes;
use schema_r4::terminology::Terminology;
use schema_r4::validate::{Issue, Severity, Validation, validate};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::body::posted;
use super::path::{key, known_type};
use super::read::{accessed, check_purpose, read};
use super::respond::{HttpResult, base_url, check_accept, finish, json_response};
use super::search::Searcher;
use super::terminology::consult;
use crate::error::ApiError;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};

/// The paths of the operation.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/{type}/$validate", post(check_type))
        .outcome("/fhir/{type}/{id}/$validate", get(check_one).post(check_one))
}

async fn check_type(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(check(&app, &asked, body, (&name, None))).await)
}

async fn check_one(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(check(&app, &asked, body, (&name, Some(&id)))).await)
}

/// What is to be checked.
#[derive(Default)]
struct Wanted {
    resource: Option<Value>,
    mode: Option<String>,
    profile: Option<String>,
}

impl Wanted {
    fn read(asked: &RequestHead, body: Option<Value>) -> Result<Self, ApiError> {
        asked.only(&["mode", "profile", "_format"])?;
        let text = |name: &str| asked.parameter(name).map(str::to_owned);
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
                _ => return Err(invalid("$validate has resource, mode and profile")),
            }
        }
        Ok(wanted)
    }
}

async fn check(
    app: &Arc<App>,
    asked: &RequestHead,
    body: Body,
    (name, id): (&str, Option<&str>),
) -> HttpResult {
    check_accept(asked)?;
    let resource_type = known_type(name)?;
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let operation = format!("fhir-validate {resource_type}");
    let place = (gateway.directory(resource_type), operation.as_str());
    check_purpose(gateway, caller, place.clone()).await?;
    let received = receive_small(app, &asked.headers, body).await?;
    let body = (!received.bytes.is_empty()).then(|| posted(asked, &received.bytes));
    let wanted = Wanted::read(asked, body.transpose()?)?;
    let is_mode = |mode: &str| matches!(mode, "create" | "update" | "delete" | "profile");
    if wanted.mode.as_deref().is_some_and(|mode| !is_mode(mode)) {
        return Err(ApiError::bad_request("mode is create, update, delete or profile"));
    }
    let resource = match (wanted.resource, id) {
        (Some(resource), _) => resource,
        (None, Some(id)) => read(gateway, caller, key(name, id)?, None).await?.resource,
        (None, None) => {
            let reason = "there is no resource to validate";
            return Err(ApiError::new(ErrorCode::FhirStructure, reason).with_status(400));
        }
    };
    accessed(gateway, caller, place).await?;
    if wanted.mode.as_deref() == Some("delete") {
        let words = "it can be deleted as far as its content says";
        let outcome = message(words, "informational", IssueSeverity::Information);
        return Ok(json_response(200, &outcome));
    }
    if resource["resourceType"] != resource_type {
        let reason = "resourceType is not that of the URL";
        let problem = FhirError::new(ErrorCode::FhirStructure, "resourceType", reason);
        return Ok(json_response(200, &schema_fhir::outcome::refusal(&[problem])));
    }
    let base_url = base_url(app, asked);
    let user = super::scopes::without_scopes(caller);
    let searcher = Searcher::new(gateway, &user, &base_url);
    let known = Known::load(&searcher, &resource, wanted.profile.as_deref()).await?;
    let profile = wanted.profile;
    let outcome = consult(gateway, move |terminology| {
        Ok(judge(&resource, (&known, profile.as_deref()), terminology))
    });
    let outcome = outcome.await?.map_err(|_| actors_runtime::SubmitError::EntityFailed)?;
    Ok(json_response(200, &outcome))
}

/// Everything that is wrong with a resource, as an OperationOutcome.
fn judge(
    resource: &Value,
    (known, profile): (&Known, Option<&str>),
    terminology: &dyn Terminology,
) -> Value {
    let codes = KnownCodes(terminology);
    let asked = profile.and_then(|url| known.profile(url));
    let options = Validation {
        codes: Some(&codes),
        definitions: Some(known),
        profiles: asked.into_iter().collect(),
        ..Validation::default()
    };
    let found = validate(resource, &options);
    let mut issues: Vec<Value> = found.iter().map(shown).collect();
    if let Some(url) = profile.filter(|_| asked.is_none()) {
        let words = format!("the profile is not known here: {url}");
        issues.push(json!({
            "severity": "error", "code": "not-found", "details": { "text": words },
        }));
    }
    if found.iter().all(|issue| issue.severity != Severity::Error) {
        // What would keep it from being stored is told too.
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

fn shown(issue: &Issue) -> Value {
    json!({
        "severity": issue.severity.as_str(),
        "code": issue.code.as_str(),
        "details": { "text": issue.words },
        "diagnostics": issue.to_string(),
        "expression": [issue.expression],
    })
}
