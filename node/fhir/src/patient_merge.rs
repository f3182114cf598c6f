//! `Patient/$merge` (FHIR R6, applied to R4 resources) and its inverse, `Patient/$unmerge`. They
//! merge two records of the same person and separate them again, using the same logic as the native
//! API.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::post;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_repository::identifier;
use node_repository::path::key;
use node_repository::read::read;
use node_rest::Routes;
use node_rest::access::read_write_body;
use node_rest::app::App;
use node_rest::merge::merge_from_body;
use node_rest::request::RequestHead;
use schema_fhir::Reference;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use crate::respond::{HttpResult, check_accept, finish, json_response, only_format};

/// Returns the routes of the operations.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/Patient/$merge", post(post_merge))
        .outcome("/fhir/Patient/$unmerge", post(post_unmerge))
}

async fn post_merge(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(merge_or_unmerge(&app, &head, body, true)).await)
}

async fn post_unmerge(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(merge_or_unmerge(&app, &head, body, false)).await)
}

/// Identifies one of the two patients in a request, by id, by identifiers or both.
#[derive(Default)]
struct PatientSelector {
    id: Option<String>,
    identifiers: Vec<(String, String)>,
}

impl PatientSelector {
    fn set_reference(&mut self, value: &Value) -> Result<(), ApiError> {
        let reference = Reference::from_value(value).map(Reference::into_local_reference);
        let id = reference.filter(|one| one.resource_type() == Some("Patient"));
        let id = id.and_then(|one| one.id().map(str::to_owned));
        self.id =
            Some(id.ok_or_else(|| {
                invalid("a patient must be specified as a Reference to a Patient")
            })?);
        Ok(())
    }

    fn add_identifier(&mut self, value: &Value) -> Result<(), ApiError> {
        let part = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
        let (system, value) = (part("system"), part("value"));
        if value.is_empty() {
            return Err(invalid("an identifier has no value"));
        }
        self.identifiers.push((system, value));
        Ok(())
    }

    /// Returns the id of the single patient that the selector identifies.
    async fn resolve(self, gateway: &Gateway, role: &str) -> Result<String, ApiError> {
        let mut meant: Option<BTreeSet<EntityId>> = None;
        let snapshot = gateway.runtime.snapshot().await?;
        for (system, value) in &self.identifiers {
            let system = Some(system.as_str()).filter(|system| !system.is_empty());
            let carriers = identifier::patients(gateway, &*snapshot, system, value).await?;
            meant = Some(match meant {
                Some(meant) => meant.intersection(&carriers).cloned().collect(),
                None => carriers,
            });
        }
        let is_it = |id: &String, meant: &BTreeSet<EntityId>| meant.contains(&gateway.patient(id));
        let refused = |code, reason: &str| ApiError::new(code, format!("{role}: {reason}"));
        match (self.id, meant) {
            (Some(id), None) => Ok(id),
            (Some(id), Some(meant)) if is_it(&id, &meant) => Ok(id),
            (Some(_), Some(_)) => {
                let reason = "the reference and the identifiers refer to different patients";
                Err(refused(ErrorCode::PatientMismatch, reason))
            }
            (None, Some(meant)) => match (meant.len(), meant.first()) {
                (1, Some(only)) => Ok(only.key().to_owned()),
                (0, _) => {
                    Err(refused(ErrorCode::PatientUnknown, "no patient has these identifiers"))
                }
                _ => Err(refused(
                    ErrorCode::PatientAmbiguous,
                    "several patients have these identifiers",
                )),
            },
            (None, None) => Err(invalid("source-patient and target-patient are required")),
        }
    }
}

fn invalid(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::FhirStructure, reason).with_status(400)
}

/// The input parameters: the record to retire, the surviving record, and whether this is only a
/// preview.
struct MergeParameters {
    source: PatientSelector,
    target: PatientSelector,
    is_preview: bool,
}

impl MergeParameters {
    fn read(body: &Value) -> Result<Self, ApiError> {
        if body["resourceType"] != "Parameters" {
            return Err(invalid("the body is not a Parameters resource"));
        }
        let (source, target) = (PatientSelector::default(), PatientSelector::default());
        let mut wanted = Self { source, target, is_preview: false };
        for one in body["parameter"].as_array().into_iter().flatten() {
            match one["name"].as_str().unwrap_or_default() {
                "source-patient" => wanted.source.set_reference(&one["valueReference"])?,
                "target-patient" => wanted.target.set_reference(&one["valueReference"])?,
                "source-patient-identifier" => {
                    wanted.source.add_identifier(&one["valueIdentifier"])?
                }
                "target-patient-identifier" => {
                    wanted.target.add_identifier(&one["valueIdentifier"])?
                }
                "preview" => {
                    let stated = one["valueBoolean"].as_bool();
                    wanted.is_preview =
                        stated.ok_or_else(|| invalid("preview requires a valueBoolean"))?;
                }
                "result-patient" => {
                    let reason = "result-patient is not supported: update the target by PUT";
                    return Err(invalid(reason));
                }
                _ => return Err(invalid("unknown parameter for this operation")),
            }
        }
        Ok(wanted)
    }
}

async fn merge_or_unmerge(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
    joins: bool,
) -> HttpResult {
    check_accept(head)?;
    only_format(head)?;
    let mut posted = read_write_body(app, head, body).await?;
    let gateway = &app.gateway;
    let MergeParameters { source, target, is_preview } = MergeParameters::read(&posted.body)?;
    let source = source.resolve(gateway, "source-patient").await?;
    let target = target.resolve(gateway, "target-patient").await?;
    let input = std::mem::replace(&mut posted.body, json!({ "retired": source }));
    let words = match (is_preview, joins) {
        (true, _) => "nothing was changed: this is a preview",
        (false, true) => "the source was merged into the target",
        (false, false) => "the source is a separate record again",
    };
    if is_preview {
        // Both patients must exist and be readable by the caller.
        read(gateway, &head.caller, key("Patient", &source)?, None).await?;
    } else {
        Box::pin(merge_from_body(app, head, &posted, &target, joins)).await?;
    }
    let result = read(gateway, &head.caller, key("Patient", &target)?, None).await?.resource;
    let outcome = message(words, "informational", IssueSeverity::Information);
    let answer = json!({
        "resourceType": "Parameters",
        "parameter": [
            { "name": "input", "resource": input },
            { "name": "outcome", "resource": outcome },
            { "name": "result", "resource": result },
        ],
    });
    Ok(json_response(200, &answer))
}
