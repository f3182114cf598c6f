//! Dispatches a FHIR write by method and path, whether it comes from an HTTP request or is replayed
//! from quarantine. Rejected content is quarantined.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use actors_core::RECORD_CONSENT;
use axum::response::Response;
use futures::FutureExt as _;
use node_gateway::dry_run::DryRunCommand;
use node_gateway::error::ApiError;
use node_gateway::traffic::{self, Arrival};
use node_repository::backoff::Backoff;
use node_repository::bundle::ProcessedBundle;
use node_repository::exchange::{Exchange, Prefer};
use node_repository::path::{key, parse_resource_type};
use node_repository::read::check_purpose_and;
use node_repository::rejection::{self, RequestTarget, kind, operand};
use node_repository::write::patch::{self, Patch};
use node_repository::write::scopes::{check_request, may_return};
use node_repository::write::{self, WriteResult, conditional, telemedicine};
use node_repository::{bundle, media_type};
use node_rest::app::App;
use node_rest::counters::Count;
use schema_fhir::bundle::if_match_version;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest, SourceId};

use crate::body::{RawWrite, read_body};
use crate::prefer::Preferences;
use crate::respond;

/// Processes a write request.
///
/// # Errors
/// Fails if the write is rejected. The error includes the quarantine item id if the input was
/// quarantined.
pub(crate) async fn process_write(
    app: &Arc<App>,
    sent: RawWrite,
    base_url: &str,
) -> Result<Response, ApiError> {
    let mut exchange = exchange(app, &sent, base_url);
    let result = match read_body(&mut exchange, &sent).await {
        Ok(()) => dispatch(&mut exchange, &sent).await,
        Err(error) => Err(error),
    };
    if result
        .as_ref()
        .is_ok_and(|response| response.headers().contains_key(respond::DUPLICATE_HEADER))
    {
        app.metrics.count(Count::Duplicate);
    }
    record_result(app, &exchange, &sent, result).await
}

/// Like [`process_write`] for a JSON Bundle, but returns the result of each entry instead of an
/// HTTP response.
pub(crate) async fn process_bundle(
    app: &Arc<App>,
    sent: &RawWrite,
    base_url: &str,
) -> Result<ProcessedBundle, ApiError> {
    let exchange = Exchange { backoff: Backoff::of_bundle(), ..exchange(app, sent, base_url) };
    let result = match authorise(&exchange, "POST", &["fhir"]).await {
        Ok(()) => bundle::process(&exchange).boxed().await,
        Err(error) => Err(error),
    };
    if result.as_ref().is_ok_and(|processed| processed.duplicate) {
        app.metrics.count(Count::Duplicate);
    }
    record_result(app, &exchange, sent, result).await
}

/// Counts an accepted write in the traffic statistics, or quarantines a rejected one.
async fn record_result<T>(
    app: &App,
    exchange: &Exchange,
    sent: &RawWrite,
    result: Result<T, ApiError>,
) -> Result<T, ApiError> {
    match result {
        Ok(response) => {
            let arrival = Arrival { kind: kind(&sent.target), ..Arrival::default() };
            traffic::record_client_arrival(
                &app.gateway,
                &sent.caller,
                exchange.source.as_str(),
                &arrival,
            );
            Ok(response)
        }
        Err(error) => {
            let target = RequestTarget::new(&sent.method, &sent.target).at(&exchange.base_url);
            let media_type = sent.media_type.as_deref().unwrap_or(media_type::FHIR_JSON);
            let gateway = &app.gateway;
            let kept = rejection::keep(
                gateway,
                &sent.caller,
                &exchange.source,
                &target,
                &sent.raw,
                media_type,
                error,
            )
            .await;
            if kept.quarantine.is_some() {
                app.metrics.count(Count::Quarantined);
            }
            Err(kept)
        }
    }
}

/// Replays a write from quarantine. If it is rejected again, it is not quarantined a second time.
///
/// # Errors
/// Fails if the write is rejected again. For a batch, returns the error of the first rejected
/// entry.
pub async fn replay(app: &Arc<App>, sent: RawWrite, base_url: &str) -> Result<(), ApiError> {
    let mut exchange = exchange(app, &sent, base_url);
    exchange.quarantines_rejected = false;
    read_body(&mut exchange, &sent).await?;
    dispatch(&mut exchange, &sent).await.map(|_| ())
}

/// Performs a dry run: returns the effects that a write would have on patients, without storing
/// anything.
///
/// # Errors
/// Returns the error with which the write would be rejected.
pub async fn dry_run_write(
    app: &Arc<App>,
    sent: &RawWrite,
    base_url: &str,
) -> Result<Vec<DryRunCommand>, ApiError> {
    let mut exchange = exchange(app, sent, base_url);
    read_body(&mut exchange, sent).await?;
    Box::pin(node_repository::dry_run::simulate_write(&exchange, &sent.method, &sent.target)).await
}

fn exchange(app: &Arc<App>, sent: &RawWrite, base_url: &str) -> Exchange {
    let gateway = app.gateway.clone();
    let mut content = format!("{} {}\n", sent.method, sent.target).into_bytes();
    content.extend_from_slice(&sent.raw);
    let command = sent.key.clone().unwrap_or_else(|| gateway.fresh_id());
    Exchange {
        source: SourceId::new(format!("fhir:{}", sent.caller.principal)),
        caller: sent.caller.clone(),
        key: sent.key.clone(),
        command,
        content: MessageDigest::of(&content),
        message: MessageDigest::of(&sent.raw),
        raw: sent.raw.clone(),
        body: sent.raw.clone(),
        received_at: gateway.runtime.now(),
        base_url: base_url.to_owned(),
        prefer: sent.prefer.as_deref().and_then(|text| Preferences::read(text).returns),
        limits: app.fhir_limits(),
        quarantines_rejected: true,
        backoff: Backoff::NONE,
        is_archived: AtomicBool::new(false),
        withholds_texts: AtomicBool::new(false),
        is_record: AtomicBool::new(false),
        subjects: Default::default(),
        gateway,
    }
}

/// Checks the scopes, policies and purpose of use, and that the source is not a test system.
async fn authorise(exchange: &Exchange, method: &str, parts: &[&str]) -> Result<(), ApiError> {
    let operation = format!("fhir-{} {}", method.to_lowercase(), operand(parts));
    let entity = exchange.gateway.directory(operand(parts));
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    check_request(exchange, method, parts).await?;
    let may = may_write(exchange, method, &entity, &operation)
        || (parts.len() == 1 && only_reads(&exchange.body));
    check_purpose_and(may, gateway, caller, entity, &operation).await?;
    node_gateway::test_data::check_source(gateway, &exchange.source).await?;
    Ok(())
}

async fn dispatch(exchange: &mut Exchange, sent: &RawWrite) -> Result<Response, ApiError> {
    let (path, query) = match sent.target.split_once('?') {
        Some((path, query)) => (path, query),
        None => (sent.target.as_str(), ""),
    };
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let is_conditional = parts.len() == 2 && !query.is_empty();
    if !is_conditional {
        respond::only_format_pairs(&node_gateway::query_string::pairs(query)?)?;
    }
    authorise(exchange, &sent.method, &parts).await?;
    let if_match = match &sent.if_match {
        Some(tag) => Some(if_match_version(tag, "If-Match")?),
        None => None,
    };
    if let ("POST", ["fhir"]) = (sent.method.as_str(), parts.as_slice()) {
        exchange.backoff = Backoff::of_bundle();
        // Boxed to erase the type; otherwise the futures that await this one exceed the compiler's
        // recursion limit.
        let processed = bundle::process(exchange).boxed().await?;
        return Ok(respond::bundle_response(&processed));
    }
    let written = if is_conditional {
        write_matches(exchange, sent, &parts, query, if_match).boxed().await?
    } else {
        write_one(exchange, sent, &parts, if_match).boxed().await?
    };
    let is_patch = sent.method == "PATCH" || parts.last() == Some(&"$attend");
    if is_patch && !may_return(exchange, &written).boxed().await {
        exchange.prefer = Some(Prefer::Minimal);
    }
    respond::written(exchange, written).await
}

/// Writes the resource identified by the request path.
async fn write_one(
    exchange: &Exchange,
    sent: &RawWrite,
    parts: &[&str],
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    match (sent.method.as_str(), parts) {
        ("POST", ["fhir", name]) => {
            let condition = sent.if_none_exist.as_deref();
            write::create(exchange, parse_resource_type(name)?, condition).await
        }
        ("PUT", ["fhir", name, id]) => {
            let id = key(name, id)?.id;
            write::update(exchange, parse_resource_type(name)?, id.as_str(), if_match).await
        }
        ("PATCH", ["fhir", name, id]) => {
            let patch = Patch::of_request(exchange, sent.media_type.as_deref())?;
            patch::patch(exchange, key(name, id)?, &patch, if_match).await
        }
        ("POST", ["fhir", "Encounter", id, "$attend"]) => {
            telemedicine::attend(exchange, &key("Encounter", id)?.id, if_match).await
        }
        ("DELETE", ["fhir", name, id]) => write::delete(exchange, key(name, id)?, if_match).await,
        ("PUT" | "PATCH" | "DELETE", ["fhir", name]) => {
            parse_resource_type(name)?;
            let reason = "specify the resource by its id, or by a condition such as ?identifier=";
            Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(400))
        }
        _ => {
            let reason = "the interaction is not supported";
            Err(ApiError::new(ErrorCode::FhirInteraction, reason))
        }
    }
}

/// Performs a conditional write on the resources that match the query.
async fn write_matches(
    exchange: &Exchange,
    sent: &RawWrite,
    parts: &[&str],
    query: &str,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let resource_type = parse_resource_type(parts.last().copied().unwrap_or_default())?;
    match sent.method.as_str() {
        // The condition belongs in `If-None-Exist`, but common clients put it in the query string.
        "POST" => write::create(exchange, resource_type, Some(query)).await,
        "PUT" => conditional::update(exchange, resource_type, query, if_match).await,
        "DELETE" => conditional::delete_matches(exchange, resource_type, query, if_match).await,
        _ => {
            let patch = Patch::of_request(exchange, sent.media_type.as_deref())?;
            conditional::patch_match(exchange, resource_type, query, &patch, if_match).await
        }
    }
}

/// Returns whether policies allow the caller to write resources of this type at all. The patient or
/// other entity that stores a resource authorises the individual write later. For a caller who may
/// only record consents, this is true for Consent and Bundle.
fn may_write(exchange: &Exchange, method: &str, entity: &EntityId, operation: &str) -> bool {
    let action = match method {
        "POST" => AuditAction::Create,
        "DELETE" => AuditAction::Delete,
        _ => AuditAction::Update,
    };
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    let holds_consents = ["Consent", "Bundle"].iter().any(|name| operation.ends_with(name));
    let somebody = gateway.patient("");
    gateway.is_allowed(caller, action, entity, operation)
        || holds_consents && gateway.is_allowed(caller, action, &somebody, RECORD_CONSENT)
}

/// Returns whether a Bundle has only GET entries, each of which is authorised as a read.
fn only_reads(body: &[u8]) -> bool {
    let Ok(bundle) = schema_budget::json::parse(body) else { return false };
    let entries = bundle["entry"].as_array().filter(|entries| !entries.is_empty());
    entries.is_some_and(|entries| entries.iter().all(|one| one["request"]["method"] == "GET"))
}
