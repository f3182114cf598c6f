//! The operators' and clinicians' API under `/api/v1`: patients, alerts, quarantine, facilities,
//! devices, audit and the node itself. Every access needs a purpose of use and is audited (AUD-1).

mod accounts;
mod alerts;
mod audit;
mod audit_event;
mod bedside;
mod breach;
mod calls;
mod claims;
mod cluster;
mod conversions;
mod copy;
mod corrections;
mod devices;
mod disclosures;
mod dry_run_result;
mod duplicates;
mod emergencies;
mod explain;
mod facilities;
mod feeds;
mod files;
mod forecast;
mod governance;
mod home;
pub(crate) mod load;
mod me;
mod original;
mod overlays;
mod past;
mod patients;
mod quarantine;
mod query;
mod receivers;
mod reconcile;
mod register;
mod repairs;
mod report;
mod review;
mod sources;
mod step_requests;
mod summary;
mod timeline;
mod timeline_text;
pub(crate) mod unusual;
mod view;
mod waiting;
mod ward;
mod watch;
mod work_queue_counts;

use std::sync::Arc;

use alerts::AlertAction;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use node_gateway::error::ApiError;
use node_rest::Routes;
use node_rest::app::App;
use schema_types::error_code::ErrorCode;

/// Returns the routes under `/api/v1`.
pub fn routes() -> Routes<Arc<App>> {
    Routes::new().merge(patient_routes()).merge(other_routes())
}

fn patient_routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/api/v1/patients", get(patients::get_list))
        .route("/api/v1/patients/duplicates", get(duplicates::get_list))
        .outcome("/api/v1/patients/duplicates/join", post(duplicates::post_join))
        .outcome("/api/v1/patients/duplicates/refuse", post(duplicates::post_refuse))
        .route("/api/v1/patients/{id}", get(view::get_patient))
        .route("/api/v1/patients/{id}/timeline", get(timeline::get_timeline))
        .route("/api/v1/patients/{id}/explain", get(explain::get_explain))
        .route("/api/v1/patients/{id}/scores", get(bedside::get_scores))
        .route("/api/v1/patients/{id}/home", get(home::get_home))
        .route("/api/v1/patients/{id}/copy", get(copy::get_copy))
        .route("/api/v1/patients/{id}/waiting", get(waiting::get_waiting))
        .route("/api/v1/patients/{id}/messages/{digest}", get(original::get_original))
        .outcome("/api/v1/patients/{id}/merge", post(patients::post_merge))
        .outcome("/api/v1/patients/{id}/unmerge", post(patients::post_unmerge))
        .outcome("/api/v1/patients/{id}/erase", post(patients::post_erase))
        .outcome("/api/v1/patients/{id}/oxygen-scale", post(patients::post_oxygen_scale))
        .route("/api/v1/corrections", get(corrections::get_list))
        .outcome("/api/v1/corrections/move", post(corrections::post_move))
        .outcome("/api/v1/corrections/retract", post(corrections::post_retract))
        .outcome("/api/v1/corrections/split", post(corrections::post_split))
        .outcome("/api/v1/corrections/{correction}/revert", post(corrections::post_revert))
        .route("/api/v1/overlays", get(overlays::get_list))
        .route("/api/v1/alerts", get(alerts::get_list))
        .route("/api/v1/alerts/watch", get(watch::get_watch))
        .restricted("/api/v1/alerts/load", get(calls::get_load))
        .outcome(
            "/api/v1/alerts/{patient}/{alert}/acknowledge",
            alerts::post(AlertAction::Acknowledge),
        )
        .outcome("/api/v1/alerts/{patient}/{alert}/resolve", alerts::post(AlertAction::Resolve))
        .outcome("/api/v1/alerts/{patient}/{alert}/mute", alerts::post(AlertAction::Mute))
        .outcome("/api/v1/alerts/{patient}/{alert}/unmute", alerts::post(AlertAction::Unmute))
        .outcome("/api/v1/alerts/{patient}/{alert}/call", alerts::post(AlertAction::Call))
}

fn other_routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/api/v1/query", get(query::get_query).post(query::post_query))
        .operational("/api/v1/query/columns", get(query::get_columns))
        .restricted("/api/v1/quarantine", get(quarantine::get_list))
        .restricted("/api/v1/quarantine/{item}", get(quarantine::get_item))
        .outcome("/api/v1/quarantine/{item}/replay", post(quarantine::post_replay))
        .restricted("/api/v1/quarantine/{item}/try", post(repairs::post_try))
        .outcome("/api/v1/quarantine/{item}/repair", post(repairs::post_repair))
        .outcome("/api/v1/quarantine/{item}/alike", post(repairs::post_alike))
        .outcome("/api/v1/quarantine/{item}/discard", post(repairs::post_discard))
        .operational("/api/v1/sources", get(sources::get_list))
        .restricted("/api/v1/sources/try", post(sources::post_try))
        .operational(
            "/api/v1/sources/{source}",
            get(sources::get_source).post(sources::post_source),
        )
        .outcome("/api/v1/files", post(files::post_file))
        .route("/api/v1/claims/unpaid", get(claims::get_unpaid))
        .restricted("/api/v1/receivers", get(receivers::get_list))
        .outcome("/api/v1/receivers/{receiver}/{message}/send", post(receivers::post_send))
        .outcome("/api/v1/receivers/{receiver}/{message}/discard", post(receivers::post_discard))
        .outcome("/api/v1/receivers/{receiver}/remove", post(receivers::post_remove))
        .operational("/api/v1/authorities", post(sources::post_authority))
        .operational("/api/v1/facilities", get(facilities::get_list))
        .route("/api/v1/facilities/{facility}/census", get(facilities::get_census))
        .route("/api/v1/facilities/{facility}/census-series", get(facilities::get_census_series))
        .route("/api/v1/facilities/{facility}/beds", get(facilities::get_beds))
        .outcome("/api/v1/facilities/{facility}/beds", post(facilities::post_beds))
        .route("/api/v1/facilities/{facility}/forecast", get(forecast::get_forecast))
        .route("/api/v1/facilities/{facility}/wards/{ward}", get(ward::get_ward))
        .operational(
            "/api/v1/facilities/{facility}/call-lists",
            get(calls::get_lists).post(calls::post_list),
        )
        .operational("/api/v1/feeds", post(feeds::post_report))
        .route("/api/v1/devices/{device}", get(devices::get_device))
        .outcome("/api/v1/devices/{device}/associate", post(devices::post_associate))
        .outcome("/api/v1/devices/{device}/dissociate", post(devices::post_dissociate))
        .outcome("/api/v1/devices/{device}/interval", post(devices::post_interval))
        .outcome("/api/v1/devices/{device}/samples", post(devices::post_samples))
        .route("/api/v1/devices/{device}/strip", get(devices::get_strip))
        .restricted("/api/v1/audit/verify", get(audit::get_verify))
        .restricted("/api/v1/audit/records", get(report::get_report))
        .restricted("/api/v1/audit/records/{shard}/{index}", get(audit::get_record))
        .restricted("/api/v1/audit/patients/{id}", get(audit::get_patient))
        .restricted(
            "/api/v1/audit/patients/{id}/disclosures",
            get(disclosures::get_disclosures).post(disclosures::post_disclosure),
        )
        .restricted("/api/v1/audit/export", get(audit_event::get_export))
        .restricted("/api/v1/audit/inventory", get(register::get_inventory))
        .restricted("/api/v1/audit/processing", get(register::get_processing))
        .restricted("/api/v1/audit/review", get(review::get_review))
        .restricted("/api/v1/audit/emergencies", get(emergencies::get_emergencies))
        .restricted("/api/v1/audit/unusual", get(unusual::get_unusual))
        .outcome("/api/v1/audit/review/{emergency}", post(review::post_review))
        .restricted("/api/v1/audit/principals/{principal}", get(breach::get_principal))
        .merge(account_routes())
        .merge(cluster_routes())
}

fn account_routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/api/v1/accounts", get(accounts::get_list))
        .operational("/api/v1/accounts/{account}", post(accounts::post_account))
        .operational("/api/v1/accounts/{account}/lock", post(accounts::post_lock))
        .operational("/api/v1/accounts/{account}/end-sessions", post(accounts::post_end))
        .operational("/api/v1/accounts/{account}/second-factor", post(accounts::post_factor))
        .operational("/api/v1/accounts/{account}/remove", post(accounts::post_remove))
        .operational("/api/v1/me", get(me::get_me))
        .operational("/api/v1/me/purposes", get(me::get_purposes))
        .operational("/api/v1/me/password", post(me::post_password))
        .operational("/api/v1/me/second-factor", post(me::post_factor))
        .operational("/api/v1/me/leave", post(me::post_leave))
        .operational("/api/v1/waiting", get(work_queue_counts::get_waiting))
}

fn cluster_routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/api/v1/openapi.json", get(describe))
        .operational("/api/v1/control", get(cluster::get_control))
        .operational("/api/v1/control/hold-upgrade", post(cluster::post_hold_upgrade))
        .operational("/api/v1/control/finish-upgrade", post(cluster::post_finish_upgrade))
        .operational("/api/v1/reconcile", get(reconcile::get_status).post(reconcile::post_start))
        .operational("/api/v1/policies", get(governance::get_policies))
        .operational("/api/v1/policies/{policy}", post(governance::post_policy))
        .operational("/api/v1/policies/{policy}/try", post(governance::post_trial))
        .operational("/api/v1/tenants", get(governance::get_tenants))
        .operational("/api/v1/tenants/{tenant}", post(governance::post_tenant))
        .operational("/api/v1/nodes", get(cluster::get_nodes).post(cluster::post_node))
        .operational("/api/v1/nodes/{node}/drain", post(cluster::post_drain))
        .operational("/api/v1/nodes/{node}/resume", post(cluster::post_resume))
        .operational("/api/v1/nodes/{node}/leave", post(cluster::post_leave))
        .operational("/api/v1/shards", get(cluster::get_shards))
        .operational("/api/v1/shards/{shard}", get(cluster::get_shard))
        .operational("/api/v1/shards/{shard}/move", post(cluster::post_move))
        .operational("/api/v1/shards/{shard}/cancel", post(cluster::post_cancel))
        .operational("/api/v1/shards/{shard}/split", post(cluster::post_split))
        .operational("/api/v1/shards/{shard}/merge", post(cluster::post_merge))
}

/// Paths that are served only by a node with a data lake.
const LAKE_PATHS: [&str; 3] = ["/api/v1/sql", "/api/v1/sql/tables", "/api/v1/day"];

/// Returns the error that explains why a documented path is unavailable on this node, or `None` for
/// any other path.
pub fn missing_feature(path: &str) -> Option<ApiError> {
    let reason = "this node has no analytics store (a lake) for historical queries: to enable it, \
        set write = \"always\" in the [lake] section of the configuration";
    LAKE_PATHS.contains(&path).then(|| ApiError::new(ErrorCode::NotAvailable, reason))
}

/// `GET /api/v1/openapi.json`.
async fn describe() -> Response {
    ([(header::CONTENT_TYPE, "application/json")], schema_api::OPENAPI).into_response()
}
