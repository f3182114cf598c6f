//! Attaches the web console to the HTTP interface of a node.

use std::sync::Arc;

use actors_runtime::secrets;
use axum::Router;
use chrono_tz::Tz;
use node_console::Settings;
use node_gateway::alert_feed;
use node_gateway::cluster_operations::ClusterOperations;
use node_gateway::context::Gateway;
use node_rest::Exposure;

/// The purpose label of the shared secret that protects session cookies on all nodes of a site.
const SESSION_SECRET_PURPOSE: &str = "console-1";
/// The site name used if none is configured.
const DEFAULT_SITE_NAME: &str = "Medulla";

/// Returns `api` with the console mounted at `/console/`.
pub(crate) fn attach(
    api: Router,
    gateway: &Gateway,
    exposure: Arc<Exposure>,
    cluster: Option<Arc<dyn ClusterOperations>>,
) -> Router {
    let site = &exposure.register.controller;
    let (clock, keeper) = (gateway.runtime.clone(), gateway.clone());
    let watched = gateway.clone();
    let settings = Settings {
        site: if site.is_empty() { DEFAULT_SITE_NAME.to_owned() } else { site.clone() },
        zone: zone(gateway),
        asks: gateway.security.is_some(),
        now: Arc::new(move || clock.now().unix_micros()),
        rng: Arc::clone(&gateway.rng),
        commits: Arc::new(move || alert_feed::watch_changed_entities(watched.clone())),
        happened: Arc::new(move || cluster.as_ref().map_or(0, |cluster| cluster.happened())),
        secret: Arc::new(move || {
            let keeper = keeper.clone();
            Box::pin(async move {
                secrets::shared(
                    &keeper.runtime,
                    &*keeper.rng,
                    &keeper.tenant,
                    SESSION_SECRET_PURPOSE,
                )
                .await
                .ok()
            })
        }),
    };
    node_console::attach(api, settings)
}

/// Returns the site's time zone if it is a named zone, and UTC otherwise.
fn zone(gateway: &Gateway) -> Tz {
    gateway.limits.zone().to_string().parse().unwrap_or(Tz::UTC)
}
