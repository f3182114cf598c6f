//! DICOMweb (PS3.18) under `/dicom-web`: images stored, found and shown over HTTP. Callers are let
//! in, judged and recorded as everywhere else.
//!
//! | module | what it does |
//! |---|---|
//! | `store` | STOW-RS: takes objects |
//! | `search` | QIDO-RS: finds studies, series and objects |
//! | `retrieve`, `frames`, `pictures` | WADO-RS: objects, what is said in them, pixels, previews |
//! | `reject` | DELETE, and listing and restoring what was deleted or rejected |
//! | `by_uri` | WADO-URI: the older form of the same |
//! | `accept`, `multipart`, `answer` | what clients want, and the form that they get it in |
//! | `files`, `turns` | files that are kept open, and work on their pixels |
//! | `looks` | a study that a viewer has open is one access |

mod accept;
mod answer;
mod by_uri;
mod files;
mod frames;
pub mod limits;
mod looks;
mod multipart;
mod partial;
mod pictures;
mod reject;
mod retrieve;
mod search;
mod store;
mod turns;

use std::sync::Arc;

use axum::response::Response;
use axum::routing::{delete, get, post};
use files::OpenFiles;
use limits::{BUDGET_UNIT_BYTES, STORED_BYTES_IN_FLIGHT_MAX};
use looks::OpenStudies;
use node_ingest::error::ApiError;
use node_ingest::gateway::Gateway;
use node_ingest::http::{MorePaths, OwnUrl, RouteTable, Routes};
use schema_types::error_code::ErrorCode;
use tokio::sync::Semaphore;
use turns::Turns;

use crate::archive::Archive;

/// Shared by all handlers of an organisation.
pub(crate) struct Web {
    archive: Archive,
    own_url: OwnUrl,
    looks: Arc<OpenStudies>,
    files: Arc<OpenFiles>,
    turns: Turns,
    /// Bytes of objects that are on their way in (LIM-1).
    room: Arc<Semaphore>,
}

/// The paths of DICOMweb over an archive, for the router of a node.
#[must_use]
pub fn paths(archive: Archive) -> MorePaths {
    let (looks, files) = (Arc::<OpenStudies>::default(), Arc::<OpenFiles>::default());
    let turns = Turns::new(archive.gateway().offload);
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

/// The routes of DICOMweb.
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
    let reason = "this path does not take the method";
    ApiError::new(ErrorCode::BadRequest, reason).with_status(405).into_json()
}
