//! The operations of a terminology server: value sets are expanded, codes are looked up, checked
//! and translated, over the definitions of the standard and those that are stored here.

mod consult;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::routing::get;
use schema_fhir::FhirError;
use schema_fhir::primitive::is_id;
use schema_fhir::time::render_instant;
use schema_r4::terminology::{Arguments, Operation, Refusal, RefusalKind, Standard, Terminology};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::read::{accessed, check_purpose, refused};
use super::respond::{HttpResult, check_accept, finish, is_json, json_response};
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};

pub(crate) use consult::consult;

/// Each operation on its type and on one resource of it, by GET and by POST.
pub(super) fn routes() -> Routes<Arc<App>> {
    let mut routes = Routes::new();
    for operation in Operation::ALL {
        let of_type = move |app: State<Arc<App>>, asked: RequestHead, body: Body| async move {
            finish(Box::pin(answer(&app, &asked, (operation, None), body)).await)
        };
        let of_one = move |State(app): State<Arc<App>>,
                           Path(id): Path<String>,
                           asked: RequestHead,
                           body: Body| async move {
            finish(Box::pin(answer(&app, &asked, (operation, Some(id)), body)).await)
        };
        let (of, code) = (operation.resource_type(), operation.code());
        routes = routes
            .operational(&format!("/fhir/{of}/${code}"), get(of_type).post(of_type))
            .operational(&format!("/fhir/{of}/{{id}}/${code}"), get(of_one).post(of_one));
    }
    routes
}

/// What the capability statement says of the operations on a type; none: nothing.
pub(super) fn announced(resource_type: &str) -> Vec<Value> {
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
    asked: &RequestHead,
    (operation, id): (Operation, Option<String>),
    body: Body,
) -> HttpResult {
    check_accept(asked)?;
    let arguments = arguments(app, asked, operation, body).await?;
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let directory = gateway.directory(operation.resource_type());
    let name = format!("fhir-{} {}", operation.code(), operation.resource_type());
    let place = (directory, name.as_str());
    check_purpose(gateway, caller, place.clone()).await?;
    let timestamp = render_instant(gateway.runtime.now());
    let answered = match named(app, operation, id, arguments).await {
        Ok(arguments) => {
            let answer =
                move |terms: &dyn Terminology| operation.answer(terms, &arguments, &timestamp);
            consult(gateway, answer).await.and_then(|answer| answer.map_err(in_words))
        }
        Err(error) => Err(error),
    };
    match answered {
        Ok(answer) => {
            accessed(gateway, caller, place).await?;
            Ok(json_response(200, &answer))
        }
        Err(error) => Err(refused(gateway, caller, place, error).await),
    }
}

/// The parameters of the query and of the body. What an operation does not know is refused, unless
/// the client wants it to be ignored.
async fn arguments(
    app: &Arc<App>,
    asked: &RequestHead,
    operation: Operation,
    body: Body,
) -> Result<Arguments, ApiError> {
    let (formats, pairs): (Vec<_>, Vec<_>) =
        asked.pairs.iter().cloned().partition(|(name, _)| name == "_format");
    super::respond::only_format_pairs(&formats)?;
    let received = receive_small(app, &asked.headers, body).await?;
    let mut arguments = if received.bytes.is_empty() {
        Arguments::default()
    } else {
        if !is_json(asked.header("content-type").unwrap_or_default()) {
            let reason = "parameters are posted as a Parameters resource in JSON";
            return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
        }
        let body = schema_budget::json::parse_unchecked(&received.bytes);
        let body = body.map_err(|_| ApiError::new(ErrorCode::FhirSyntax, "the body is no JSON"))?;
        of_body(operation, body)?
    };
    for (name, value) in pairs {
        arguments.add(&name, value.into());
    }
    let prefer = asked.header("prefer").unwrap_or_default();
    if prefer.split([',', ';']).any(|part| part.trim() == "handling=lenient") {
        arguments.keep(operation.parameters());
    }
    let language = asked.header("accept-language").filter(|language| !language.is_empty());
    let is_asked = arguments.has("displayLanguage");
    if let Some(language) = language.filter(|_| !is_asked)
        && operation.parameters().contains(&"displayLanguage")
    {
        arguments.add("displayLanguage", language.into());
    }
    Ok(arguments)
}

/// A `Parameters` resource, or the one resource that the operation is about.
fn of_body(operation: Operation, body: Value) -> Result<Arguments, ApiError> {
    let of = operation.resource_type();
    if body["resourceType"] != of {
        return Arguments::from_parameters(&body).map_err(in_words);
    }
    let mut arguments = Arguments::default();
    arguments.add(sent_as(operation), body);
    Ok(arguments)
}

/// The parameter that holds the definition which an operation is about.
fn sent_as(operation: Operation) -> &'static str {
    match operation.resource_type() {
        "ValueSet" => "valueSet",
        "CodeSystem" => "codeSystem",
        _ => "conceptMap",
    }
}

/// Adds the definition that the address names by its id.
async fn named(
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
    if operation.parameters().contains(&sent_as(operation)) {
        arguments.add(sent_as(operation), definition);
        return Ok(arguments);
    }
    // These are asked about a code system by its address.
    for (name, member) in [("system", "url"), ("version", "version")] {
        if let Some(text) = definition[member].as_str() {
            arguments.add(name, text.into());
        }
    }
    Ok(arguments)
}

/// The definition with an id: a stored one, or one of the standard.
async fn by_id(gateway: &Gateway, of: &'static str, id: &str) -> Result<Option<Value>, ApiError> {
    if let Some(stored) = gateway.registry.definitions.read(gateway, of, id).await? {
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

/// A refusal of the terminology as the FHIR interface says it.
fn in_words(refusal: Refusal) -> ApiError {
    let (code, status) = match refusal.kind {
        RefusalKind::Invalid => (ErrorCode::BadRequest, 400),
        RefusalKind::NotFound => (ErrorCode::FhirNotFound, 404),
        RefusalKind::TooCostly => (ErrorCode::EntityLimit, 422),
        RefusalKind::NotSupported => (ErrorCode::FhirSearchParameter, 400),
    };
    let issue_type = refusal.kind.issue_code();
    let problem = FhirError::new(code, "", refusal.details);
    problem.with_issue_type(issue_type).with_status(status).into()
}
