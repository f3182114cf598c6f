//! DICOMweb (PS3.18) under `/dicom-web`: stores, searches and retrieves images over HTTP. Requests
//! are authenticated, authorised and audited as in the rest of the API.
//!
//! | module | purpose |
//! |---|---|
//! | `store` | STOW-RS: stores instances |
//! | `search` | QIDO-RS: searches for studies, series and instances |
//! | `retrieve`, `frames`, `pictures` | WADO-RS: instances, metadata, frames, rendered images |
//! | `reject` | DELETE, and listing and restoring what was deleted or rejected |
//! | `by_uri` | WADO-URI: the older retrieval interface |
//! | `accept`, `multipart`, `responses`, `partial` | content negotiation and message bodies |
//! | `files`, `decode_pool` | file cache and concurrency limit for pixel decoding |
//! | `open_studies` | audits a viewer's requests for one study as a single access |

mod accept;
mod by_uri;
mod decode_pool;
mod files;
mod frames;
pub mod limits;
mod multipart;
mod open_studies;
mod partial;
mod pictures;
mod reject;
mod responses;
mod retrieve;
mod search;
mod store;

use std::sync::Arc;

use axum::response::Response;
use axum::routing::{delete, get, post};
use decode_pool::DecodePool;
use files::OpenFiles;
use limits::{BUDGET_UNIT_BYTES, STORED_BYTES_IN_FLIGHT_MAX};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_rest::{ExtraRoutes, OwnUrl, RouteTable, Routes};
use open_studies::OpenStudies;
use schema_types::error_code::ErrorCode;
use tokio::sync::Semaphore;

use crate::archive::Archive;

/// State shared by all DICOMweb handlers of a tenant.
pub(crate) struct Web {
    archive: Archive,
    own_url: OwnUrl,
    looks: Arc<OpenStudies>,
    files: Arc<OpenFiles>,
    turns: DecodePool,
    /// Memory budget for instances that are being uploaded (LIM-1).
    room: Arc<Semaphore>,
}

/// Returns the DICOMweb routes for an archive, to be added to a node's router.
#[must_use]
pub fn paths(archive: Archive) -> ExtraRoutes {
    let (looks, files) = (Arc::<OpenStudies>::default(), Arc::<OpenFiles>::default());
    let turns = DecodePool::new(archive.gateway().offload);
    let room = Arc::new(Semaphore::new(STORED_BYTES_IN_FLIGHT_MAX / BUDGET_UNIT_BYTES));
    Arc::new(move |gateway: &Gateway, own_url: OwnUrl| {
        routes().with_state(Arc::new(Web {
            archive: archive.of_tenant(&gateway.tenant),
            own_url,
            looks: Arc::clone(&looks),
            files: Arc::clone(&files),
            turns: turns.clone(),
            room: Arc::clone(&room),
        }))
    })
}

/// Returns the table of DICOMweb routes.
#[must_use]
pub fn route_table() -> RouteTable {
    routes().into_table()
}

fn routes() -> Routes<Arc<Web>> {
    const STUDY: &str = "/dicom-web/studies/{study}";
    const SERIES: &str = "/dicom-web/studies/{study}/series/{series}";
    const INSTANCE: &str = "/dicom-web/studies/{study}/series/{series}/instances/{instance}";
    let within = |place: &str, rest: &str| format!("{place}/{rest}");
    let mut routes = Routes::new()
        .route("/dicom-web/studies", get(search::studies))
        .outcome("/dicom-web/studies", post(store::store))
        .route("/dicom-web/series", get(search::series))
        .route("/dicom-web/instances", get(search::instances))
        .outcome(STUDY, post(store::store))
        .route(&within(STUDY, "series"), get(search::series))
        .route(&within(STUDY, "instances"), get(search::instances))
        .route(&within(SERIES, "instances"), get(search::instances))
        .route(&within(INSTANCE, "frames/{frames}"), get(frames::frames))
        .route(&within(INSTANCE, "frames/{frames}/rendered"), get(pictures::rendered))
        .route(&within(INSTANCE, "frames/{frames}/thumbnail"), get(pictures::thumbnail))
        .route(&within(INSTANCE, "rendered"), get(pictures::rendered))
        .route(&within(INSTANCE, "bulkdata/{*path}"), get(frames::bulk_data))
        .route("/dicom-web/wado", get(by_uri::by_uri));
    for place in [STUDY, SERIES, INSTANCE] {
        routes = routes
            .route(place, get(retrieve::objects))
            .outcome(place, delete(reject::delete))
            .route(&within(place, "metadata"), get(retrieve::metadata))
            .route(&within(place, "rejected"), get(reject::rejected))
            .outcome(&within(place, "restore"), post(reject::restore))
            .route(&within(place, "thumbnail"), get(pictures::thumbnail));
    }
    routes.unknown_method(unknown_method)
}

fn unknown_method() -> Response {
    let reason = "this method is not allowed for this path";
    ApiError::new(ErrorCode::BadRequest, reason).with_status(405).into_json()
}
