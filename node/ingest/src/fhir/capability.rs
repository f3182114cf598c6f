//! `GET /fhir/metadata`: what this server can do.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use schema_fhir::capability::{ServerFacts, capability_statement};
use serde_json::{Value, json};

use super::patch::JSON_PATCH;
use super::respond::{base_url, check_accept, finish, json_response};
use super::{operations, smart, terminology};
use crate::http::app::App;
use crate::http::request::RequestHead;

pub(super) async fn get_metadata(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(check_accept(&asked).map(|()| {
        let base_url = base_url(&app, &asked);
        let facts = ServerFacts {
            software_version: &app.status.version,
            base_url: &base_url,
            description: "Medulla node",
            started_at: app.status.started_at,
        };
        let mut statement = as_served(capability_statement(&facts));
        crate::subscriptions::announce(&mut statement, &base_url);
        if let Some(rest) = statement.pointer_mut("/rest/0") {
            if app.status.exposure.is_protected {
                rest["security"] = smart::security(&base_url);
            }
            let has_apps = app.gateway.security.as_ref().is_some_and(|one| !one.apps().is_empty());
            if has_apps || !app.status.browser_apps.is_empty() {
                rest["security"]["cors"] = Value::Bool(true);
            }
        }
        json_response(200, &statement)
    }))
}

/// What this server does beyond what the parser of searches and bundles knows of.
fn as_served(mut statement: Value) -> Value {
    statement["format"] = json!(["application/fhir+json", "application/fhir+xml", "json", "xml"]);
    statement["patchFormat"] = json!([JSON_PATCH, "application/fhir+json", "application/fhir+xml"]);
    if let Some(all) = statement.pointer_mut("/rest/0/interaction").and_then(Value::as_array_mut) {
        all.push(json!({ "code": "history-system" }));
        all.push(json!({ "code": "search-system" }));
    }
    let resources = statement.pointer_mut("/rest/0/resource").and_then(Value::as_array_mut);
    for resource in resources.into_iter().flatten() {
        let supported = [
            ("readHistory", json!(true)),
            ("conditionalCreate", json!(true)),
            ("conditionalRead", json!("full-support")),
            ("conditionalUpdate", json!(true)),
            // Several only where the client says how many there may be.
            ("conditionalDelete", json!("single")),
        ];
        for (name, value) in supported {
            resource[name] = value;
        }
        if let Some(interactions) = resource["interaction"].as_array_mut() {
            let more = ["vread", "patch", "history-instance", "history-type"];
            interactions.extend(more.map(|code| json!({ "code": code })));
        }
        let name = resource["type"].as_str().unwrap_or_default().to_owned();
        resource["searchParam"] = search_parameters(&name);
        let of_terminology = terminology::announced(&name);
        if !of_terminology.is_empty() {
            resource["operation"] = of_terminology.into();
        }
    }
    operations::announce(&mut statement);
    statement
}

/// Every parameter by which a type can be searched, with the address of its definition.
fn search_parameters(resource_type: &str) -> Value {
    let known = schema_r4::search::parameters(resource_type).filter(|one| !one.url.is_empty());
    let known = known.filter(|one| !one.expression.is_empty());
    let shown = known.map(|one| {
        let kind = one.kind.as_str();
        json!({ "name": one.code, "definition": one.url, "type": kind })
    });
    Value::Array(shown.collect())
}
