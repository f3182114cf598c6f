//! The FHIR R4 interface: handlers that read the request, call one interaction and put its result
//! into HTTP. Meaning of resources is in `schema-fhir`, decisions are in the entities.

mod address;
pub(crate) mod answer_form;
pub(crate) mod backoff;
mod body;
mod bulk;
pub(crate) mod bundle;
mod bundle_batch;
mod bundle_conditions;
mod bundle_entries;
pub(crate) mod bundle_ids;
mod bundle_names;
mod capability;
mod checking;
pub(crate) mod claim;
mod conditional;
mod conditional_write;
pub(crate) mod derived;
mod device_values;
mod document;
pub(crate) mod everything;
pub(crate) mod exchange;
mod follow_up;
mod foreign_resources;
pub(crate) mod found;
mod graphql;
pub(crate) mod guard;
mod history;
pub(crate) mod identified;
mod importing;
pub(crate) mod index;
mod jobs;
mod kept_labels;
mod last_observations;
pub(crate) mod later;
pub(crate) mod linked;
mod matching;
mod merging;
pub(crate) mod older;
mod operations;
mod patch;
mod path;
mod patient_write;
pub(crate) mod person_news;
mod place;
mod plan;
mod prefer;
pub(crate) mod read;
mod reading;
mod record_pages;
mod recorded;
pub(crate) mod refile;
pub(crate) mod refuse;
mod rehearse;
pub(crate) mod renewed_snapshot;
pub(crate) mod respond;
pub(crate) mod scopes;
pub(crate) mod search;
mod searching;
pub(crate) mod smart;
mod store;
pub(crate) mod stored;
mod take;
mod telemedicine;
mod terminology;
mod versions;
mod whole_search;
pub(crate) mod whom;
mod worn;
pub(crate) mod write;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::{get, post, put};
use respond::{base_url, check_accept, finish};
use searching::{get_search, get_search_all};

use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::{self, BodyError, RequestHead};

pub(crate) use bulk::erasure::erase as erase_from_exports;
pub use importing::ImportFolder;
pub use older::{follow_older_writers, search_index_rows};
pub(crate) use take::{RawWrite, rehearse, replay, take};

/// The paths under `/fhir`.
pub(crate) fn routes() -> Routes<Arc<App>> {
    let changes = || put(put_update).patch(patch_resource).delete(delete_resource);
    Routes::new()
        .route("/fhir", get(get_search_all))
        .outcome("/fhir", post(post_bundle))
        .route("/fhir/", get(get_search_all))
        .outcome("/fhir/", post(post_bundle))
        .operational("/fhir/metadata", get(capability::get_metadata))
        .operational("/fhir/.well-known/smart-configuration", get(smart::get_configuration))
        .route("/fhir/{type}", get(get_search))
        .outcome("/fhir/{type}", changes().post(post_create))
        .route("/fhir/{type}/{id}", get(reading::get_read))
        .outcome("/fhir/{type}/{id}", changes())
        .route("/fhir/{type}/{id}/_history/{version}", get(reading::get_version))
        .route("/fhir/Patient/$match", post(matching::post_match))
        .outcome("/fhir/Encounter/{id}/$attend", post(post_create))
        .merge(searching::routes())
        .merge(history::routes())
        .merge(later::routes())
        .merge(terminology::routes())
        .merge(operations::routes())
        .merge(crate::subscriptions::routes())
}

async fn post_bundle(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    write(&app, &asked, body).await
}

async fn post_create(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    write(&app, &asked, body).await
}

async fn put_update(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    write(&app, &asked, body).await
}

async fn patch_resource(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    write(&app, &asked, body).await
}

async fn delete_resource(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    write(&app, &asked, Body::empty()).await
}

/// Every write takes the same way, so that a replay from quarantine can take it too.
async fn write(app: &Arc<App>, asked: &RequestHead, body: Body) -> Response {
    if let Err(error) = check_accept(asked) {
        return error.into_fhir();
    }
    let base_url = base_url(app, asked);
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = request::receive(app, &asked.headers, body, bytes_max).await;
    let (received, is_cut) = match received {
        Ok(received) => (received, false),
        Err(BodyError::TooLarge(prefix)) => (prefix.into(), true),
        Err(BodyError::Failed(error)) => return error.into_fhir(),
    };
    let sent = RawWrite {
        method: asked.method.as_str().to_owned(),
        target: asked.uri.path_and_query().map_or("/", |target| target.as_str()).to_owned(),
        media_type: asked.header("content-type").map(str::to_owned),
        if_match: asked.header("if-match").map(str::to_owned),
        if_none_exist: asked.header("if-none-exist").map(str::to_owned),
        prefer: prefer::header(&asked.headers),
        key: asked.key.clone(),
        caller: asked.caller.clone(),
        raw: received.bytes.clone(),
        is_cut,
    };
    let answered = Box::pin(take(app, sent, &base_url)).await;
    drop(received);
    finish(answered)
}
