//! `Patient/$merge` (FHIR R6, for R4 resources) and the way back, `Patient/$unmerge`: two records
//! of one person become one, and can be told apart again. The decision is the same as in the API.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::post;
use schema_fhir::Reference;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::identified;
use super::path::key;
use super::read::read;
use super::respond::{HttpResult, check_accept, finish, json_response, only_format};
use crate::api::access::posted;
use crate::api::join_posted;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::RequestHead;

/// The paths of the operations.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/Patient/$merge", post(post_merge))
        .outcome("/fhir/Patient/$unmerge", post(post_unmerge))
}

async fn post_merge(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    finish(Box::pin(join(&app, &asked, body, true)).await)
}

async fn post_unmerge(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    finish(Box::pin(join(&app, &asked, body, false)).await)
}

/// How a request names one of the two patients.
#[derive(Default)]
struct Named {
    id: Option<String>,
    identifiers: Vec<(String, String)>,
}

impl Named {
    fn refer(&mut self, value: &Value) -> Result<(), ApiError> {
        let reference = Reference::from_value(value).map(Reference::kept_here);
        let id = reference.filter(|one| one.resource_type() == Some("Patient"));
        let id = id.and_then(|one| one.id().map(str::to_owned));
        self.id =
            Some(id.ok_or_else(|| invalid("a patient is given as a Reference to a Patient"))?);
        Ok(())
    }

    fn identify(&mut self, value: &Value) -> Result<(), ApiError> {
        let part = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
        let (system, value) = (part("system"), part("value"));
        if value.is_empty() {
            return Err(invalid("an identifier has no value"));
        }
        self.identifiers.push((system, value));
        Ok(())
    }

    /// The id of the one patient who is meant.
    async fn resolve(self, gateway: &Gateway, role: &str) -> Result<String, ApiError> {
        let mut meant: Option<BTreeSet<EntityId>> = None;
        let snapshot = gateway.runtime.snapshot().await?;
        for (system, value) in &self.identifiers {
            let system = Some(system.as_str()).filter(|system| !system.is_empty());
            let carriers = identified::patients(gateway, &*snapshot, (system, value)).await?;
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
                let reason = "the reference and the identifiers mean different patients";
                Err(refused(ErrorCode::PatientMismatch, reason))
            }
            (None, Some(meant)) => match (meant.len(), meant.first()) {
                (1, Some(only)) => Ok(only.key().to_owned()),
                (0, _) => Err(refused(ErrorCode::PatientUnknown, "nobody has these identifiers")),
                _ => Err(refused(ErrorCode::PatientAmbiguous, "several have these identifiers")),
            },
            (None, None) => Err(invalid("source-patient and target-patient are needed")),
        }
    }
}

fn invalid(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::FhirStructure, reason).with_status(400)
}

/// The record that is retired, the one that survives, and whether this is only a preview.
struct Wanted {
    source: Named,
    target: Named,
    is_preview: bool,
}

impl Wanted {
    fn read(body: &Value) -> Result<Self, ApiError> {
        if body["resourceType"] != "Parameters" {
            return Err(invalid("the body is not a Parameters resource"));
        }
        let (source, target) = (Named::default(), Named::default());
        let mut wanted = Self { source, target, is_preview: false };
        for one in body["parameter"].as_array().into_iter().flatten() {
            match one["name"].as_str().unwrap_or_default() {
                "source-patient" => wanted.source.refer(&one["valueReference"])?,
                "target-patient" => wanted.target.refer(&one["valueReference"])?,
                "source-patient-identifier" => wanted.source.identify(&one["valueIdentifier"])?,
                "target-patient-identifier" => wanted.target.identify(&one["valueIdentifier"])?,
                "preview" => {
                    let stated = one["valueBoolean"].as_bool();
                    wanted.is_preview =
                        stated.ok_or_else(|| invalid("preview has a valueBoolean"))?;
                }
                "result-patient" => {
                    let reason = "result-patient is not supported: update the target by PUT";
                    return Err(invalid(reason));
                }
                _ => return Err(invalid("a parameter is not one of the operation")),
            }
        }
        Ok(wanted)
    }
}

async fn join(app: &Arc<App>, asked: &RequestHead, body: Body, joins: bool) -> HttpResult {
    check_accept(asked)?;
    only_format(asked)?;
    let mut posted = posted(app, asked, body).await?;
    let gateway = &app.gateway;
    let Wanted { source, target, is_preview } = Wanted::read(&posted.body)?;
    let source = source.resolve(gateway, "source-patient").await?;
    let target = target.resolve(gateway, "target-patient").await?;
    let input = std::mem::replace(&mut posted.body, json!({ "retired": source }));
    let words = match (is_preview, joins) {
        (true, _) => "nothing was changed: this is a preview",
        (false, true) => "the source was merged into the target",
        (false, false) => "the source is a record of its own again",
    };
    if is_preview {
        // Both have to be there, and to be seen by who asks.
        read(gateway, &asked.caller, key("Patient", &source)?, None).await?;
    } else {
        Box::pin(join_posted(app, asked, &posted, (&target, joins))).await?;
    }
    let result = read(gateway, &asked.caller, key("Patient", &target)?, None).await?.resource;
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
