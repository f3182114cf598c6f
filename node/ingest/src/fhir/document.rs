//! `Composition/$document` (FHIR R4): a composition with everything that it refers to, as one
//! Bundle that can be signed, sent and read alone.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::exchange::derived_id;
use super::path::key;
use super::read::read;
use super::respond::{FHIR_JSON, HttpResult, base_url, check_accept, finish, json_response};
use super::take::{RawWrite, take};
use crate::error::ApiError;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::json::time;

/// Resources of one document (LIM-1).
const ENTRIES_MAX: usize = 2_000;
/// How far references are followed: what the composition names, what that names, and who made it.
const STEPS: usize = 3;

/// The path of the operation.
pub(super) fn routes() -> Routes<Arc<App>> {
    let both = get(get_document).post(get_document);
    Routes::new()
        .route("/fhir/Composition/$document", get(get_named).post(get_named))
        .route("/fhir/Composition/{id}/$document", both)
}

async fn get_named(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    let Some(id) = asked.parameter("id").map(str::to_owned) else {
        return ApiError::bad_request("id says which Composition is meant").into_fhir();
    };
    let mut asked = asked;
    asked.pairs.retain(|(name, _)| name != "id");
    finish(Box::pin(document(&app, &asked, &id)).await)
}

async fn get_document(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(document(&app, &asked, &id)).await)
}

async fn document(app: &Arc<App>, asked: &RequestHead, id: &str) -> HttpResult {
    check_accept(asked)?;
    asked.only(&["persist", "graph", "_format"])?;
    if asked.parameter("graph").is_some() {
        let reason = "graph is not supported: a document has what its composition refers to";
        return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
    }
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let base = base_url(app, asked);
    let first = key("Composition", id)?;
    let composition = read(gateway, caller, first.clone(), None).await?.resource;
    let mut seen = BTreeSet::from([first]);
    let mut waiting: VecDeque<(ResourceKey, usize)> = VecDeque::new();
    let mut entries = Vec::new();
    let mut add = |resource: Value, step: usize, waiting: &mut VecDeque<_>| {
        let mut named = Vec::new();
        references(&resource, &mut named);
        let fresh = named.into_iter().filter(|key| step < STEPS && seen.insert(key.clone()));
        waiting.extend(fresh.map(|key| (key, step + 1)));
        let part = |name: &str| resource[name].as_str().unwrap_or_default();
        let url = format!("{base}/{}/{}", part("resourceType"), part("id"));
        entries.push(json!({ "fullUrl": url, "resource": resource }));
        entries.len()
    };
    add(composition, 0, &mut waiting);
    while let Some((key, step)) = waiting.pop_front() {
        let found = match Box::pin(read(gateway, caller, key, None)).await {
            Ok(found) => found.resource,
            // A reference may lead to what is gone, and to what who asks may not see.
            Err(error) if matches!(error.status, 403 | 404 | 410) => continue,
            Err(error) => return Err(error),
        };
        if add(found, step, &mut waiting) > ENTRIES_MAX {
            return Err(super::search::too_many());
        }
    }
    let fresh = gateway.fresh_id();
    let name = derived_id(&[fresh.as_bytes()]);
    let bundle = json!({
        "resourceType": "Bundle",
        "identifier": { "system": "urn:ietf:rfc:3986", "value": format!("urn:uuid:{name}") },
        "type": "document",
        "timestamp": time(gateway.runtime.now()),
        "entry": entries,
    });
    match asked.parameter("persist") {
        Some("true") => {
            let sent = RawWrite {
                method: "POST".to_owned(),
                target: "/fhir/Bundle".to_owned(),
                media_type: Some(FHIR_JSON.to_owned()),
                if_match: None,
                if_none_exist: None,
                prefer: Some("return=representation".to_owned()),
                key: asked.key.clone(),
                caller: caller.clone(),
                raw: bundle.to_string().into(),
                is_cut: false,
            };
            Box::pin(take(app, sent, &base)).await
        }
        Some("false") | None => Ok(json_response(200, &bundle)),
        Some(_) => Err(ApiError::bad_request("persist is true or false")),
    }
}

/// What a resource refers to on this server. Nested as deeply as a resource may be.
pub(super) fn references(value: &Value, found: &mut Vec<ResourceKey>) {
    match value {
        Value::Object(fields) => {
            let stated = fields.get("reference").filter(|stated| stated.is_string());
            let reference = stated.and_then(|_| Reference::from_value(value));
            let key = reference.map(Reference::kept_here).and_then(|reference| {
                let resource_type = reference.resource_type()?.to_owned();
                Some(ResourceKey { resource_type, id: reference.id()?.to_owned() })
            });
            found.extend(key);
            fields.values().for_each(|inner| references(inner, found));
        }
        Value::Array(items) => items.iter().for_each(|inner| references(inner, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
