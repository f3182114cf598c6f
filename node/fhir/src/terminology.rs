//! FHIR terminology operations: value set expansion, and code lookup, validation and translation.
//! They use both the standard definitions and those stored on this server. See
//! <https://hl7.org/fhir/R4/terminology-service.html>.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::routing::get;
use node_gateway::context::Gateway;
use node_gateway::definitions::StoredDefinitions;
use node_gateway::error::ApiError;
use node_repository::media_type::is_json;
use node_repository::read::{audit_failed_read, audit_read_access, check_purpose};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_fhir::FhirError;
use schema_fhir::primitive::is_id;
use schema_fhir::time::render_instant;
use schema_fhir_r4::terminology::{
    Arguments, Operation, Standard, Terminology, TerminologyError, TerminologyErrorKind,
};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::respond::{HttpResult, check_accept, finish, json_response};

pub(crate) use node_repository::terminology::consult;

/// Returns the routes of each operation at type and instance level, for GET and POST.
pub(crate) fn routes() -> Routes<Arc<App>> {
    let mut routes = Routes::new();
    for operation in Operation::ALL {
        let of_type = move |app: State<Arc<App>>, asked: RequestHead, body: Body| async move {
            finish(Box::pin(answer(&app, &asked, operation, None, body)).await)
        };
        let of_one = move |State(app): State<Arc<App>>,
                           Path(id): Path<String>,
                           asked: RequestHead,
                           body: Body| async move {
            finish(Box::pin(answer(&app, &asked, operation, Some(id), body)).await)
        };
        let (of, code) = (operation.resource_type(), operation.code());
        routes = routes
            .operational(&format!("/fhir/{of}/${code}"), get(of_type).post(of_type))
            .operational(&format!("/fhir/{of}/{{id}}/${code}"), get(of_one).post(of_one));
    }
    routes
}

/// Returns the CapabilityStatement entries for the terminology operations on a resource type, if
/// any.
pub(crate) fn capability_operations(resource_type: &str) -> Vec<Value> {
    let of_type = |one: &Operation| one.resource_type() == resource_type;
    let announced = Operation::ALL.into_iter().filter(of_type).map(|operation| {
        let code = operation.code();
        let definition = format!("http://hl7.org/fhir/OperationDefinition/{resource_type}-{code}");
        json!({ "name": code, "definition": definition })
    });
    announced.collect()
}

async fn answer(
    app: &Arc<App>,
    head: &RequestHead,
    operation: Operation,
    id: Option<String>,
    body: Body,
) -> HttpResult {
    check_accept(head)?;
    let arguments = arguments(app, head, operation, body).await?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let directory = gateway.directory(operation.resource_type());
    let name = format!("fhir-{} {}", operation.code(), operation.resource_type());
    check_purpose(gateway, caller, directory.clone(), name.as_str()).await?;
    let timestamp = render_instant(gateway.runtime.now());
    let result = match add_instance_definition(app, operation, id, arguments).await {
        Ok(arguments) => {
            let answer =
                move |terms: &dyn Terminology| operation.execute(terms, &arguments, &timestamp);
            consult(gateway, answer).await.and_then(|answer| answer.map_err(terminology_error))
        }
        Err(error) => Err(error),
    };
    match result {
        Ok(answer) => {
            audit_read_access(gateway, caller, directory, name.as_str()).await?;
            Ok(json_response(200, &answer))
        }
        Err(error) => Err(audit_failed_read(gateway, caller, directory, &name, error).await),
    }
}

/// Collects the parameters from the query string and the body. Unknown parameters are rejected
/// unless the client prefers lenient handling.
async fn arguments(
    app: &Arc<App>,
    head: &RequestHead,
    operation: Operation,
    body: Body,
) -> Result<Arguments, ApiError> {
    let (formats, pairs): (Vec<_>, Vec<_>) =
        head.pairs.iter().cloned().partition(|(name, _)| name == "_format");
    crate::respond::only_format_pairs(&formats)?;
    let received = receive_small(app, &head.headers, body).await?;
    let mut arguments = if received.bytes.is_empty() {
        Arguments::default()
    } else {
        if !is_json(head.header("content-type").unwrap_or_default()) {
            let reason = "the body must be a Parameters resource in JSON";
            return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
        }
        let body = schema_budget::json::parse_unchecked(&received.bytes);
        let body =
            body.map_err(|_| ApiError::new(ErrorCode::FhirSyntax, "the body is not JSON"))?;
        of_body(operation, body)?
    };
    for (name, value) in pairs {
        arguments.add(&name, value.into());
    }
    let prefer = head.header("prefer").unwrap_or_default();
    if prefer.split([',', ';']).any(|part| part.trim() == "handling=lenient") {
        arguments.keep(operation.parameters());
    }
    let language = head.header("accept-language").filter(|language| !language.is_empty());
    let is_requested = arguments.has("displayLanguage");
    if let Some(language) = language.filter(|_| !is_requested)
        && operation.parameters().contains(&"displayLanguage")
    {
        arguments.add("displayLanguage", language.into());
    }
    Ok(arguments)
}

/// Parses a body that is either a `Parameters` resource or the resource that the operation applies
/// to.
fn of_body(operation: Operation, body: Value) -> Result<Arguments, ApiError> {
    let of = operation.resource_type();
    if body["resourceType"] != of {
        return Arguments::from_parameters(&body).map_err(terminology_error);
    }
    let mut arguments = Arguments::default();
    arguments.add(definition_parameter(operation), body);
    Ok(arguments)
}

/// Returns the name of the parameter that contains the definition an operation applies to.
fn definition_parameter(operation: Operation) -> &'static str {
    match operation.resource_type() {
        "ValueSet" => "valueSet",
        "CodeSystem" => "codeSystem",
        _ => "conceptMap",
    }
}

/// Adds the definition identified by the id in the URL to the arguments.
async fn add_instance_definition(
    app: &Arc<App>,
    operation: Operation,
    id: Option<String>,
    mut arguments: Arguments,
) -> Result<Arguments, ApiError> {
    let Some(id) = id else { return Ok(arguments) };
    let of = operation.resource_type();
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    let found = if is_id(&id) { by_id(&app.gateway, of, &id).await? } else { None };
    let definition = found.ok_or_else(missing)?;
    if operation.parameters().contains(&definition_parameter(operation)) {
        arguments.add(definition_parameter(operation), definition);
        return Ok(arguments);
    }
    // The remaining operations identify a code system by its canonical URL.
    for (name, member) in [("system", "url"), ("version", "version")] {
        if let Some(text) = definition[member].as_str() {
            arguments.add(name, text.into());
        }
    }
    Ok(arguments)
}

/// Returns the definition with an id: a stored one if it exists, otherwise a standard one.
async fn by_id(gateway: &Gateway, of: &'static str, id: &str) -> Result<Option<Value>, ApiError> {
    if let Some(stored) = gateway.shared.get::<StoredDefinitions>().read(gateway, of, id).await? {
        return Ok(Some(stored.resource.clone()));
    }
    let Some(url) = Standard.url_of(of, id) else { return Ok(None) };
    let definition = match of {
        "CodeSystem" => Standard.code_system(url),
        "ValueSet" => Standard.value_set(url),
        _ => Standard.concept_map(url),
    };
    let mut definition = definition.cloned();
    if let Some(definition) = &mut definition {
        definition["resourceType"] = of.into();
    }
    Ok(definition)
}

/// Converts a terminology error to a FHIR API error.
fn terminology_error(refusal: TerminologyError) -> ApiError {
    let (code, status) = match refusal.kind {
        TerminologyErrorKind::Invalid => (ErrorCode::BadRequest, 400),
        TerminologyErrorKind::NotFound => (ErrorCode::FhirNotFound, 404),
        TerminologyErrorKind::TooCostly => (ErrorCode::EntityLimit, 422),
        TerminologyErrorKind::NotSupported => (ErrorCode::FhirSearchParameter, 400),
    };
    let issue_type = refusal.kind.issue_code();
    let problem = FhirError::new(code, "", refusal.details);
    problem.with_issue_type(issue_type).with_status(status).into()
}
