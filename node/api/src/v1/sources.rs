//! Source systems and assigning authorities: their settings, and dry runs of messages. Every change
//! is audited (AUD-1).

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_store::Mutation;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_fhir::write::dry_run_write as dry_run_fhir;
use node_gateway::context::Origin;
use node_gateway::error::ApiError;
use node_gateway::identity::{
    self, Authorities, SOURCES_MAX, SourceRecord, authority_row, patch_profile, source_rows,
};
use node_gateway::json::instant;
use node_gateway::traffic::SourceTraffic;
use node_hl7::message::dry_run::dry_run_hl7;
use node_repository::rejection::RequestTarget;
use node_rest::access::{admit, check_purpose, page_of, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::source::{Authority, AuthoritySet, Profile, Rehearsal, Source, SourceList};
use schema_table::Mapping;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use schema_types::source::SourceProfile;
use serde_json::Value;

use super::dry_run_result::{fhir_dry_run_to_api, hl7_dry_run_to_api};
use super::quarantine::rebuild_request;

const SOURCES_AUDIT_KEY: &str = "sources";
/// Maximum length of a source name or an assigning authority name, in bytes.
const NAME_BYTES_MAX: usize = 500;
/// Maximum size of a table mapping, in bytes.
const MAPPING_BYTES_MAX: usize = 64 * 1024;
/// The longest inactivity timeout that can be configured: four weeks.
const SILENT_AFTER_MINUTES_MAX: u32 = 40_320;

/// `GET /api/v1/sources`.
pub(crate) async fn get_list(State(app): AppState, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<SourceList> {
    head.only(&["after", "limit"])?;
    admit(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "list-sources").await?;
    let known = identity::knowledge(&app.gateway).await?;
    let comes = SourceTraffic::now(&app.gateway).await?;
    let names = known.sources.keys().map(String::as_str).chain(comes.sources());
    let names: BTreeSet<String> = names.map(str::to_owned).collect();
    let (names, next) = page_of(app, head, names.into_iter().collect(), String::clone).await?;
    let mut sources = Vec::with_capacity(names.len());
    for name in names {
        let record = known.sources.get(&name).cloned().unwrap_or_default();
        sources.push(source_to_api(&name, &record, &comes).await?);
    }
    let (authorities, traffic) = (authorities(&known.authorities), comes.traffic());
    Ok(SourceList { sources, authorities, traffic, next })
}

async fn source_to_api(
    name: &str,
    record: &SourceRecord,
    comes: &SourceTraffic,
) -> ApiResult<Source> {
    let (application, facility) = name.split_once('|').unwrap_or((name, ""));
    Ok(Source {
        name: name.to_owned(),
        application: application.to_owned(),
        facility: facility.to_owned(),
        first_heard_at: record.first_heard_at.map(instant),
        clock_ahead_minutes: record.clock_ahead_minutes,
        revision: record.revision,
        changed_at: record.changed_at.map(instant),
        changed_by: record.changed_by.clone(),
        profile: profile(record.profile.clone()),
        silent_after_minutes: record.silent_after_minutes,
        table: record.table.clone(),
        arrivals: comes.of(name, record.silent_after_minutes).await?,
    })
}

fn profile(profile: SourceProfile) -> Profile {
    let SourceProfile { time_zone, character_set, authorities, numbers, units, .. } = profile;
    let SourceProfile { reports_only, is_test, .. } = profile;
    Profile { time_zone, character_set, authorities, numbers, units, reports_only, is_test }
}

fn authorities(known: &Authorities) -> Vec<Authority> {
    let to_api = |(name, facility, root): (&str, &str, &str)| Authority {
        name: name.to_owned(),
        facility: facility.to_owned(),
        same_as: root.to_owned(),
        system: known.uri(root),
    };
    known.names().map(to_api).collect()
}

/// `GET /api/v1/sources/{name}`.
pub(crate) async fn get_source(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(one(&app, &head, &name).await)
}

async fn one(app: &App, head: &RequestHead, name: &str) -> ApiResult<Source> {
    head.only(&[])?;
    admit(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "show-source").await?;
    let known = identity::knowledge(&app.gateway).await?;
    let comes = SourceTraffic::now(&app.gateway).await?;
    match known.sources.get(name) {
        Some(record) => source_to_api(name, record, &comes).await,
        None if comes.has(name) => source_to_api(name, &SourceRecord::default(), &comes).await,
        None => Err(unknown()),
    }
}

fn unknown() -> ApiError {
    let reason = "this source has not sent anything and is not configured: source names have the \
        form APPLICATION|FACILITY, as in MSH-3 and MSH-4";
    ApiError::new(ErrorCode::BadRequest, reason).with_status(404)
}

/// `POST /api/v1/sources/{name}`: `{"profile": {"time_zone": "Europe/Berlin"}}`. Omitted fields are
/// unchanged, and null resets a field.
pub(crate) async fn post_source(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(set(&app, &head, &name, body)).await)
}

async fn set(app: &Arc<App>, head: &RequestHead, name: &str, body: Body) -> ApiResult<Source> {
    let posted = read_write_body(app, head, body).await?;
    check_name(name)?;
    check_purpose(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "set-source").await?;
    identity::invalidate_source_catalog(&app.gateway);
    let known = identity::knowledge(&app.gateway).await?;
    let before = known.sources.get(name).cloned().unwrap_or_default();
    if !known.sources.contains_key(name) && known.sources.len() >= SOURCES_MAX {
        return Err(ApiError::new(ErrorCode::EntityLimit, "there are too many sources"));
    }
    let silence = posted.body.get("silent_after_minutes");
    let none = Value::Object(serde_json::Map::new());
    let table = match posted.body.get("table") {
        None => before.table.clone(),
        Some(stated) => mapping(stated)?,
    };
    let is_other = silence.is_some() || posted.body.get("table").is_some();
    let usual = if is_other { &none } else { &Value::Null };
    let change = posted.body.get("profile").unwrap_or(usual);
    let profile = patch_profile(&before.profile, change).map_err(ApiError::bad_request)?;
    let silent_after_minutes = match silence {
        None => before.silent_after_minutes,
        Some(stated) => minutes(stated)?,
    };
    let record = SourceRecord {
        profile,
        silent_after_minutes,
        table,
        revision: before.revision + 1,
        changed_by: head.caller.principal.as_str().to_owned(),
        changed_at: Some(app.gateway.runtime.now()),
        ..before
    };
    let rows = source_rows(&app.gateway.tenant, name, &record);
    write(app, head, &format!("set-source {name:.200}"), posted.origin, rows).await?;
    source_to_api(name, &record, &SourceTraffic::now(&app.gateway).await?).await
}

/// Validates a table mapping and returns its text, or an empty string if there is none.
fn mapping(stated: &Value) -> Result<String, ApiError> {
    let text = stated.as_str().unwrap_or_default();
    if stated.is_null() || text.trim().is_empty() {
        return Ok(String::new());
    }
    if text.len() > MAPPING_BYTES_MAX {
        let reason = format!("a mapping must be at most {MAPPING_BYTES_MAX} bytes");
        return Err(ApiError::bad_request(reason));
    }
    let read = Mapping::parse(text);
    read.map_err(|error| ApiError::bad_request(format!("table: {error}")))?;
    Ok(text.to_owned())
}

/// Parses the number of minutes after which a source counts as inactive. Null selects the default
/// rule.
fn minutes(stated: &Value) -> Result<Option<u32>, ApiError> {
    if stated.is_null() {
        return Ok(None);
    }
    let minutes = stated.as_u64().and_then(|minutes| u32::try_from(minutes).ok());
    let minutes = minutes.filter(|minutes| *minutes <= SILENT_AFTER_MINUTES_MAX);
    minutes.map(Some).ok_or_else(|| {
        ApiError::bad_request(format!(
            "silent_after_minutes must be an integer up to {SILENT_AFTER_MINUTES_MAX}; 0 means \
             never"
        ))
    })
}

fn check_name(name: &str) -> Result<(), ApiError> {
    if name.trim().is_empty() || name.len() > NAME_BYTES_MAX {
        return Err(ApiError::bad_request("the name is empty or too long"));
    }
    Ok(())
}

/// Writes rows atomically with the audit record of the change.
async fn write(
    app: &App,
    head: &RequestHead,
    operation: &str,
    origin: Origin,
    rows: Vec<Mutation>,
) -> Result<(), ApiError> {
    let gateway = &app.gateway;
    let draft = gateway.draft(
        &head.caller,
        &origin,
        gateway.facility(SOURCES_AUDIT_KEY),
        AuditAction::Execute,
        operation,
        AuditOutcome::Done,
    );
    gateway.runtime.record(draft, rows).await?;
    identity::invalidate_source_catalog(gateway);
    Ok(())
}

/// `POST /api/v1/authorities`: `{"name": "NORTH", "same_as": "urn:oid:1.2.276.0.76"}`.
pub(crate) async fn post_authority(
    State(app): AppState,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(set_authority_alias(&app, &head, body)).await)
}

async fn set_authority_alias(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> ApiResult<AuthoritySet> {
    let posted = read_write_body(app, head, body).await?;
    let (name, same_as) = (posted.text("name")?.to_owned(), posted.text("same_as")?.to_owned());
    check_name(&name)?;
    check_name(&same_as)?;
    check_purpose(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "set-authority").await?;
    let known = identity::knowledge(&app.gateway).await?;
    let stated = known.authorities.declared_alias(&name, &same_as);
    let (name, root) = stated.ok_or_else(|| {
        ApiError::bad_request(
            "both names already refer to the same assigning authority, or other \
            names are mapped to one of them",
        )
    })?;
    let rows = vec![authority_row(&app.gateway.tenant, &name, &root)];
    write(app, head, &format!("set-authority {name:.200}"), posted.origin, rows).await?;
    Ok(AuthoritySet { name, same_as: root })
}

/// `POST /api/v1/sources/try`: a dry run of an HL7 v2 or FHIR message. The `profile` query
/// parameter overrides the sender's own profile.
pub(crate) async fn post_try(State(app): AppState, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(dry_run_message(&app, &head, body)).await)
}

async fn dry_run_message(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<Rehearsal> {
    head.only(&["profile"])?;
    let received = receive_small(app, &head.headers, body).await?;
    admit(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "try-message").await?;
    let profile = match head.parameter("profile") {
        None => None,
        Some(text) => {
            let change: Value = schema_budget::json::parse(text.as_bytes())
                .map_err(|_| ApiError::bad_request("profile is not JSON"))?;
            Some(patch_profile(&SourceProfile::default(), &change).map_err(ApiError::bad_request)?)
        }
    };
    if let Some(target) = fhir_request_target(&received.bytes) {
        let (sent, base_url) = rebuild_request(app, head, target, received.bytes.clone());
        let source = SourceId::new(format!("fhir:{}", head.caller.principal));
        let acts = dry_run_fhir(app, &sent, &base_url).await;
        return fhir_dry_run_to_api(app, head, &source, acts).await;
    }
    let dry_run = dry_run_hl7(&app.gateway, &head.caller, &received.bytes, profile).await;
    hl7_dry_run_to_api(app, head, &dry_run).await
}

/// Returns the endpoint to which a client would send a FHIR resource, or `None` if the content is
/// not a JSON object.
fn fhir_request_target(bytes: &[u8]) -> Option<RequestTarget> {
    let text = bytes.trim_ascii_start();
    if !text.starts_with(b"{") {
        return None;
    }
    let value: Value = schema_budget::json::parse(text).unwrap_or_default();
    let member = |name| value.get(name).and_then(Value::as_str);
    Some(match (member("resourceType"), member("id")) {
        (Some("Bundle") | None, _) => RequestTarget::new("POST", "/fhir"),
        (Some(kind), None) => RequestTarget::new("POST", &format!("/fhir/{kind}")),
        (Some(kind), Some(id)) => RequestTarget::new("PUT", &format!("/fhir/{kind}/{id}")),
    })
}
