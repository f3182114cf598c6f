//! The FHIR R4 REST interface (<https://hl7.org/fhir/R4/http.html>). Each handler parses the
//! request, calls one interaction and converts its result to an HTTP response. Resource semantics
//! are in `schema-fhir`, and writes are accepted or rejected by the entities (the patient, device
//! and other actors).

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::{get, post, put};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::BodyError;
use node_rest::request::RequestHead;

use crate::respond::{base_url, check_accept, finish};
use crate::search::{get_search, get_search_all};
use crate::{patient_match, respond_async};

pub(crate) use crate::body::RawWrite;
pub(crate) use crate::write::process_write;

/// Returns the routes under `/fhir`.
pub fn routes() -> Routes<Arc<App>> {
    let changes = || put(put_update).patch(patch_resource).delete(delete_resource);
    Routes::new()
        .route("/fhir", get(get_search_all))
        .outcome("/fhir", post(post_bundle))
        .route("/fhir/", get(get_search_all))
        .outcome("/fhir/", post(post_bundle))
        .operational("/fhir/metadata", get(crate::capability::get_metadata))
        .operational("/fhir/.well-known/smart-configuration", get(crate::smart::get_configuration))
        .route("/fhir/{type}", get(get_search))
        .outcome("/fhir/{type}", changes().post(post_create))
        .route("/fhir/{type}/{id}", get(crate::read::get_read))
        .outcome("/fhir/{type}/{id}", changes())
        .route("/fhir/{type}/{id}/_history/{version}", get(crate::read::get_version))
        .route("/fhir/Patient/$match", post(patient_match::post_match))
        .outcome("/fhir/Encounter/{id}/$attend", post(post_create))
        .merge(crate::search::routes())
        .merge(crate::history::routes())
        .merge(respond_async::routes())
        .merge(crate::terminology::routes())
        .merge(crate::operations::routes())
        .merge(crate::subscription_operations::routes())
}

async fn post_bundle(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    write(&app, &head, body).await
}

async fn post_create(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    write(&app, &head, body).await
}

async fn put_update(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    write(&app, &head, body).await
}

async fn patch_resource(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    write(&app, &head, body).await
}

async fn delete_resource(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    write(&app, &head, Body::empty()).await
}

/// Handles any write. All writes share one code path, so that a replay from quarantine can use it
/// too.
async fn write(app: &Arc<App>, head: &RequestHead, body: Body) -> Response {
    if let Err(error) = check_accept(head) {
        return error.into_fhir();
    }
    let base_url = base_url(app, head);
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = node_rest::body::receive(app, &head.headers, body, bytes_max).await;
    let (received, is_cut) = match received {
        Ok(received) => (received, false),
        Err(BodyError::TooLarge(prefix)) => (prefix.into(), true),
        Err(BodyError::Failed(error)) => return error.into_fhir(),
    };
    let sent = RawWrite {
        method: head.method.as_str().to_owned(),
        target: head.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned(),
        media_type: head.header("content-type").map(str::to_owned),
        if_match: head.header("if-match").map(str::to_owned),
        if_none_exist: head.header("if-none-exist").map(str::to_owned),
        prefer: crate::prefer::header(&head.headers),
        key: head.key.clone(),
        caller: head.caller.clone(),
        raw: received.bytes.clone(),
        is_cut,
    };
    let result = Box::pin(process_write(app, sent, &base_url)).await;
    drop(received);
    finish(result)
}
