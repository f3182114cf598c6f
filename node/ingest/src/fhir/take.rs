//! Processes one write by method and path, whether it comes as a request or is replayed from
//! quarantine. Refused content goes into quarantine.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use actors_core::RECORD_CONSENT;
use axum::response::Response;
use bytes::Bytes;
use futures::FutureExt as _;
use schema_fhir::bundle::if_match_version;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest, SourceId};

use super::backoff::Backoff;
use super::body::read_body;
use super::exchange::{Exchange, Prefer};
use super::patch::{self, Patch};
use super::path::{key, known_type};
use super::prefer::Preferences;
use super::read::check_purpose_and;
use super::refuse::{self, RequestTarget};
use super::respond;
use super::scopes::writes::{check_request, may_return};
use super::write::WriteResult;
use super::{bundle, conditional_write, telemedicine, write};
use crate::arrivals::{self, Arrival};
use crate::error::ApiError;
use crate::gateway::Caller;
use crate::http::app::App;
use crate::http::metrics::Count;
use crate::rehearsal::RehearsedCommand;

/// A write as it was sent.
#[derive(Clone)]
pub(crate) struct RawWrite {
    pub(crate) method: String,
    /// Path and query.
    pub(crate) target: String,
    pub(crate) media_type: Option<String>,
    pub(crate) if_match: Option<String>,
    pub(crate) if_none_exist: Option<String>,
    pub(crate) prefer: Option<String>,
    pub(crate) key: Option<String>,
    pub(crate) caller: Caller,
    pub(crate) raw: Bytes,
    /// Whether only the beginning of a body is here that was larger than the limit.
    pub(crate) is_cut: bool,
}

/// Takes a write.
///
/// # Errors
/// Why it was refused; with the quarantined item when it is kept.
pub(crate) async fn take(
    app: &Arc<App>,
    sent: RawWrite,
    base_url: &str,
) -> Result<Response, ApiError> {
    let mut exchange = exchange(app, &sent, base_url);
    let result = match read_body(&mut exchange, &sent).await {
        Ok(()) => dispatch(&mut exchange, &sent).await,
        Err(error) => Err(error),
    };
    match result {
        Ok(response) => {
            if response.headers().contains_key(respond::DUPLICATE_HEADER) {
                app.metrics.count(Count::Duplicate);
            }
            let came = Arrival { kind: kind(&sent.target), ..Arrival::default() };
            arrivals::note_client(&app.gateway, &sent.caller, exchange.source.as_str(), &came);
            Ok(response)
        }
        Err(error) => {
            let entrance = RequestTarget::new(&sent.method, &sent.target).at(base_url);
            let media_type = sent.media_type.as_deref().unwrap_or(respond::FHIR_JSON);
            let gateway = &app.gateway;
            let place = (&exchange.source, &entrance);
            let kept =
                refuse::keep(gateway, &sent.caller, place, (&sent.raw, media_type), error).await;
            if kept.quarantine.is_some() {
                app.metrics.count(Count::Quarantined);
            }
            Err(kept)
        }
    }
}

/// Takes a write from quarantine again. What is refused is not kept a second time.
///
/// # Errors
/// Why it was refused again; of a batch the first refused entry.
pub(crate) async fn replay(app: &Arc<App>, sent: RawWrite, base_url: &str) -> Result<(), ApiError> {
    let mut exchange = exchange(app, &sent, base_url);
    exchange.keeps_refused = false;
    read_body(&mut exchange, &sent).await?;
    dispatch(&mut exchange, &sent).await.map(|_| ())
}

/// What a write would do to patients, before anything counts.
///
/// # Errors
/// Why it would be refused.
pub(crate) async fn rehearse(
    app: &Arc<App>,
    sent: &RawWrite,
    base_url: &str,
) -> Result<Vec<RehearsedCommand>, ApiError> {
    let mut exchange = exchange(app, sent, base_url);
    read_body(&mut exchange, sent).await?;
    Box::pin(super::rehearse::rehearse(&exchange, (&sent.method, &sent.target))).await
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
        keeps_refused: true,
        patience: Backoff::NONE,
        is_archived: AtomicBool::new(false),
        withholds_texts: AtomicBool::new(false),
        is_record: AtomicBool::new(false),
        subjects: Default::default(),
        gateway,
    }
}

async fn dispatch(exchange: &mut Exchange, sent: &RawWrite) -> Result<Response, ApiError> {
    let (path, query) = match sent.target.split_once('?') {
        Some((path, query)) => (path, query),
        None => (sent.target.as_str(), ""),
    };
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let is_conditional = parts.len() == 2 && !query.is_empty();
    if !is_conditional {
        respond::only_format_pairs(&crate::http::request::pairs(query)?)?;
    }
    let operation = format!("fhir-{} {}", sent.method.to_lowercase(), operand(&parts));
    let entity = exchange.gateway.directory(operand(&parts));
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    check_request(exchange, &sent.method, &parts).await?;
    let may = may_write(exchange, &sent.method, (&entity, &operation))
        || (parts.len() == 1 && only_reads(&exchange.body));
    check_purpose_and(may, gateway, caller, (entity, &operation)).await?;
    crate::test_data::check_source(gateway, &exchange.source).await?;
    let if_match = match &sent.if_match {
        Some(tag) => Some(if_match_version(tag, "If-Match")?),
        None => None,
    };
    if let ("POST", ["fhir"]) = (sent.method.as_str(), parts.as_slice()) {
        exchange.patience = Backoff::of_bundle();
        // Type-erased, or the futures that await this exceed the compiler's recursion limit.
        let processed = bundle::process(exchange).boxed().await?;
        return Ok(respond::bundle_response(&processed));
    }
    let written = if is_conditional {
        write_matches(exchange, sent, (&parts, query), if_match).boxed().await?
    } else {
        write_one(exchange, sent, &parts, if_match).boxed().await?
    };
    let is_patch = sent.method == "PATCH" || parts.last() == Some(&"$attend");
    if is_patch && !may_return(exchange, &written).boxed().await {
        exchange.prefer = Some(Prefer::Minimal);
    }
    respond::written(exchange, written).await
}

/// Writes the resource that the path names.
async fn write_one(
    exchange: &Exchange,
    sent: &RawWrite,
    parts: &[&str],
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    match (sent.method.as_str(), parts) {
        ("POST", ["fhir", name]) => {
            let condition = sent.if_none_exist.as_deref();
            write::create(exchange, known_type(name)?, condition).await
        }
        ("PUT", ["fhir", name, id]) => {
            let id = key(name, id)?.id;
            write::update(exchange, (known_type(name)?, id.as_str()), if_match).await
        }
        ("PATCH", ["fhir", name, id]) => {
            let patch = Patch::of_request(exchange, sent.media_type.as_deref())?;
            patch::patch(exchange, key(name, id)?, (&patch, if_match)).await
        }
        ("POST", ["fhir", "Encounter", id, "$attend"]) => {
            telemedicine::attend(exchange, &key("Encounter", id)?.id, if_match).await
        }
        ("DELETE", ["fhir", name, id]) => write::delete(exchange, key(name, id)?, if_match).await,
        ("PUT" | "PATCH" | "DELETE", ["fhir", name]) => {
            known_type(name)?;
            let reason = "name a resource by its id, or by a condition such as ?identifier=";
            Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(400))
        }
        _ => {
            let reason = "the interaction is not supported";
            Err(ApiError::new(ErrorCode::FhirInteraction, reason))
        }
    }
}

/// Writes what a condition finds.
async fn write_matches(
    exchange: &Exchange,
    sent: &RawWrite,
    (parts, query): (&[&str], &str),
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let condition = (known_type(parts.last().copied().unwrap_or_default())?, query);
    match sent.method.as_str() {
        // The condition belongs into a header; common clients write it here.
        "POST" => write::create(exchange, condition.0, Some(query)).await,
        "PUT" => conditional_write::update(exchange, condition, if_match).await,
        "DELETE" => conditional_write::delete_matches(exchange, condition, if_match).await,
        _ => {
            let patch = Patch::of_request(exchange, sent.media_type.as_deref())?;
            conditional_write::patch_match(exchange, condition, (&patch, if_match)).await
        }
    }
}

/// Whether policies let somebody write anything of the kind; each entity judges what is its own.
/// Who records what patients decided may do nothing else.
fn may_write(exchange: &Exchange, method: &str, (entity, operation): (&EntityId, &str)) -> bool {
    let action = match method {
        "POST" => AuditAction::Create,
        "DELETE" => AuditAction::Delete,
        _ => AuditAction::Update,
    };
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    let holds_consents = ["Consent", "Bundle"].iter().any(|name| operation.ends_with(name));
    let somebody = gateway.patient("");
    gateway.is_allowed(caller, action, (entity, operation))
        || holds_consents && gateway.is_allowed(caller, action, (&somebody, RECORD_CONSENT))
}

/// Whether a Bundle has only GET entries, each of which is judged as a read.
fn only_reads(body: &[u8]) -> bool {
    let Ok(bundle) = schema_budget::json::parse(body) else { return false };
    let entries = bundle["entry"].as_array().filter(|entries| !entries.is_empty());
    entries.is_some_and(|entries| entries.iter().all(|one| one["request"]["method"] == "GET"))
}

/// The type that the path of a write names.
pub(super) fn kind(target: &str) -> &'static str {
    let path = target.split('?').next().unwrap_or_default();
    if path.starts_with("/api/v1/devices/") {
        return "Observation";
    }
    operand(&path.trim_matches('/').split('/').collect::<Vec<_>>())
}

/// The type that a path names, for the audit log.
fn operand(parts: &[&str]) -> &'static str {
    let name = parts.get(1).copied().unwrap_or("Bundle");
    schema_fhir::tables::resource_type(name).unwrap_or("Bundle")
}
