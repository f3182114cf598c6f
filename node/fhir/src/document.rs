//! `Composition/$document` (FHIR R4): returns a Composition and the resources it references as one
//! self-contained Bundle that can be signed and sent. See
//! <https://hl7.org/fhir/R4/composition-operation-document.html>.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use node_gateway::error::ApiError;
use node_gateway::ids::derived_id;
use node_gateway::json::time;
use node_repository::linked::mentions::references;
use node_repository::media_type::FHIR_JSON;
use node_repository::path::key;
use node_repository::read::read;
use node_rest::Routes;
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::body::RawWrite;
use crate::respond::{HttpResult, base_url, check_accept, finish, json_response};
use crate::write::process_write;

/// Maximum number of resources in a document (LIM-1).
const ENTRIES_MAX: usize = 2_000;
/// Maximum depth to which references are followed: the resources that the Composition references,
/// the resources that those reference, and their authors.
const REFERENCE_DEPTH_MAX: usize = 3;

/// Returns the routes of the operation.
pub(crate) fn routes() -> Routes<Arc<App>> {
    let both = get(get_document).post(get_document);
    Routes::new()
        .route(
            "/fhir/Composition/$document",
            get(get_document_by_parameter).post(get_document_by_parameter),
        )
        .route("/fhir/Composition/{id}/$document", both)
}

async fn get_document_by_parameter(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    let Some(id) = head.parameter("id").map(str::to_owned) else {
        return ApiError::bad_request(
            "the id parameter is required and must identify a Composition",
        )
        .into_fhir();
    };
    let mut head = head;
    head.pairs.retain(|(name, _)| name != "id");
    finish(Box::pin(document(&app, &head, &id)).await)
}

async fn get_document(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(document(&app, &head, &id)).await)
}

async fn document(app: &Arc<App>, head: &RequestHead, id: &str) -> HttpResult {
    check_accept(head)?;
    head.only(&["persist", "graph", "_format"])?;
    if head.parameter("graph").is_some() {
        let reason = "graph is not supported: a document contains the resources that its \
            Composition references";
        return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
    }
    let (gateway, caller) = (&app.gateway, &head.caller);
    let base = base_url(app, head);
    let first = key("Composition", id)?;
    let composition = read(gateway, caller, first.clone(), None).await?.resource;
    let mut seen = BTreeSet::from([first]);
    let mut waiting: VecDeque<(ResourceKey, usize)> = VecDeque::new();
    let mut entries = Vec::new();
    let mut add = |resource: Value, step: usize, waiting: &mut VecDeque<_>| {
        let mut named = Vec::new();
        references(&resource, &mut named);
        let fresh =
            named.into_iter().filter(|key| step < REFERENCE_DEPTH_MAX && seen.insert(key.clone()));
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
            // Skip referenced resources that no longer exist or that the caller may not read.
            Err(error) if matches!(error.status, 403 | 404 | 410) => continue,
            Err(error) => return Err(error),
        };
        if add(found, step, &mut waiting) > ENTRIES_MAX {
            return Err(node_repository::read::search::too_many());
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
    match head.parameter("persist") {
        Some("true") => {
            let sent = RawWrite {
                method: "POST".to_owned(),
                target: "/fhir/Bundle".to_owned(),
                media_type: Some(FHIR_JSON.to_owned()),
                if_match: None,
                if_none_exist: None,
                prefer: Some("return=representation".to_owned()),
                key: head.key.clone(),
                caller: caller.clone(),
                raw: bundle.to_string().into(),
                is_cut: false,
            };
            Box::pin(process_write(app, sent, &base)).await
        }
        Some("false") | None => Ok(json_response(200, &bundle)),
        Some(_) => Err(ApiError::bad_request("persist must be true or false")),
    }
}
