//! Access control and audit helpers shared by all API routes: purpose-of-use checks, audit records
//! for accesses that no entity authorises, and commands with or without an idempotency key.

use std::sync::Arc;

use actors_runtime::{Attachments, HostedEntity, Outcome, SubmitError, Urgency};
use axum::body::Body;
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::page_token::Listing;
use node_repository::read::{audit_failed_read, read_origin};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use serde_json::Value;

use crate::app::App;
use crate::body::receive_small;
use crate::request::RequestHead;

/// Checks that the purpose of use permits reading data. A denial is audited against `entity`.
///
/// # Errors
///
/// Fails if the purpose of use is not accepted, no policy allows the access or the store fails.
pub async fn check_purpose(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    node_repository::read::check_purpose(&app.gateway, &head.caller, entity, operation).await
}

/// Audits a denial that was not decided by an entity.
pub async fn audit_denial(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    operation: &str,
    error: ApiError,
) -> ApiError {
    audit_failed_read(&app.gateway, &head.caller, entity, operation, error).await
}

/// Audits a read that reaches no entity actor, which would otherwise audit it. Call this before
/// returning the result (AUD-1).
///
/// # Errors
///
/// Fails if the audit record cannot be written.
pub async fn audit(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    audit_as(app, head, entity, AuditAction::Read, operation).await
}

/// Like `audit`, but for an action other than a read.
///
/// # Errors
///
/// Fails if the audit record cannot be written.
pub async fn audit_as(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    action: AuditAction,
    operation: &str,
) -> Result<(), ApiError> {
    let draft = audit_entry_for(app, head, entity, action, operation);
    Ok(app.gateway.audit_access_once(&head.caller, draft).await?)
}

/// Audits an action so that the record can also be found under the other entities that it affects.
///
/// # Errors
///
/// Fails if the audit record cannot be written.
pub async fn audit_touching(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    touched: &[EntityId],
    action: AuditAction,
    operation: &str,
) -> Result<(), ApiError> {
    let draft = audit_entry_for(app, head, entity, action, operation);
    Ok(app.gateway.runtime.record_touching(draft, touched).await?)
}

fn audit_entry_for(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    action: AuditAction,
    operation: &str,
) -> AuditDraft {
    let gateway = &app.gateway;
    let origin = Origin {
        source: SourceId::new("api"),
        command_id: CommandId::new(gateway.fresh_id()),
        content: MessageDigest::default(),
        message: None,
    };
    gateway.draft(&head.caller, &origin, entity, action, operation, AuditOutcome::Done)
}

/// Checks the purpose of use and audits the access.
///
/// # Errors
///
/// Fails if access is denied or the audit record cannot be written.
pub async fn admit(
    app: &App,
    head: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    check_purpose(app, head, entity.clone(), operation).await?;
    audit(app, head, entity, operation).await
}

/// Starts a `Disclosure` for a list of records, after checking the purpose of use. `desk` is the
/// entity under which the list is audited.
///
/// # Errors
///
/// Fails if the purpose of use is not accepted, no policy allows the access or the store fails.
pub async fn begin_list(
    app: &App,
    head: &RequestHead,
    desk: EntityId,
    operation: &str,
) -> Result<Disclosure, ApiError> {
    check_purpose(app, head, desk.clone(), operation).await?;
    Ok(Disclosure::new(&app.gateway, &head.caller, desk, operation))
}

/// The body of a write request, with the origin of the resulting command.
pub struct WriteBody {
    /// The parsed JSON body.
    pub body: Value,
    /// The body before parsing.
    pub raw: Bytes,
    /// The origin of the resulting command.
    pub origin: Origin,
    /// Whether an idempotency record is stored for the command (ONCE-1).
    pub once: bool,
    /// The priority that determines which commands are rejected first under overload (LIM-1).
    pub urgency: Urgency,
}

/// Reads a JSON request body. An empty body is treated as an empty object.
///
/// # Errors
///
/// Fails if the body cannot be received, exceeds a limit or is not JSON.
pub async fn read_write_body(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> Result<WriteBody, ApiError> {
    let received = receive_small(app, &head.headers, body).await?;
    let raw = received.bytes.clone();
    let body = if raw.is_empty() {
        Value::Object(serde_json::Map::new())
    } else {
        schema_budget::json::parse_unchecked(&raw)
            .map_err(|_| ApiError::bad_request("the body is not JSON"))?
    };
    let path = head.uri.path();
    let mut content = format!("{} {path}\n", head.method).into_bytes();
    content.extend_from_slice(&raw);
    let command = head.key.clone().unwrap_or_else(|| app.gateway.fresh_id());
    let origin = Origin {
        source: SourceId::new(format!("api:{}", head.caller.principal)),
        command_id: CommandId::new(command),
        content: MessageDigest::of(&content),
        message: None,
    };
    Ok(WriteBody { body, raw, origin, once: head.key.is_some(), urgency: Urgency::Routine })
}

impl WriteBody {
    /// Returns a required string field of the body.
    ///
    /// # Errors
    ///
    /// Returns a bad request error if the field is missing or is not a string.
    pub fn text(&self, name: &str) -> Result<&str, ApiError> {
        self.body.get(name).and_then(Value::as_str).ok_or_else(|| {
            ApiError::bad_request(format!("the body must have the string field {name}"))
        })
    }

    /// Returns an optional string field of the body, or an empty string.
    pub fn optional_text(&self, name: &str) -> &str {
        self.body.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// Returns an unsigned integer field of the body.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.body.get(name).and_then(Value::as_u64)
    }
}

/// The outcome of a command.
pub struct Submitted<R> {
    /// The reply from the first execution, or `None` if it is no longer available.
    pub reply: Option<R>,
    /// Whether the command is a duplicate of one that was already executed (ONCE-1).
    pub is_repeat: bool,
}

/// Sends a command to an entity.
///
/// # Errors
///
/// Fails if the entity rejects the command or the runtime cannot commit it.
pub async fn command<E: HostedEntity>(
    gateway: &Gateway,
    head: &RequestHead,
    posted: &WriteBody,
    entity: EntityId,
    command: E::Command,
) -> Result<Submitted<E::Reply>, ApiError> {
    let envelope = gateway.envelope(&head.caller, &posted.origin, entity, command);
    let archive = posted.origin.message.is_some().then(|| posted.raw.clone());
    let WriteBody { once, urgency, .. } = *posted;
    let attachments = Attachments { once, archive, urgency, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<E>(envelope, attachments).await?;
    let is_repeat = matches!(outcome, Outcome::Repeated { .. });
    Ok(Submitted { reply: outcome.into_reply(), is_repeat })
}

/// Returns the error for an entity reply that does not match the request.
///
/// # Errors
///
/// Always returns the error for an unknown outcome.
pub fn unexpected<T>() -> Result<T, ApiError> {
    Err(SubmitError::OutcomeUnknown.into())
}

/// Creates the page token that resumes a listing after a position. The token is opaque and is valid
/// on every node, but only for this query and caller.
///
/// # Errors
/// Fails if the secret cannot be read from the store.
pub async fn encode_page_token(
    app: &App,
    head: &RequestHead,
    place: &[u8],
) -> Result<String, ApiError> {
    listing(app, head).encode_token(place).await
}

/// Returns the position after which a listing resumes, as passed to [`encode_page_token`], or
/// `None` on the first page.
///
/// # Errors
/// Returns 400 if `after` is not a token that was issued to this caller for this query.
pub async fn decode_page_token(app: &App, head: &RequestHead) -> Result<Option<Vec<u8>>, ApiError> {
    match head.parameter("after") {
        None => Ok(None),
        Some(token) => listing(app, head).decode_token(token).await.map(Some),
    }
}

/// Returns the query and caller to which page tokens are bound.
pub fn listing<'a>(app: &'a App, head: &'a RequestHead) -> Listing<'a> {
    let RequestHead { uri, caller, pairs, .. } = head;
    Listing { gateway: &app.gateway, caller, what: uri.path(), pairs }
}

/// Returns the page token that resumes a listing after the row `next`, if there is one.
///
/// # Errors
///
/// Fails if the token cannot be encrypted because its secret is unavailable.
pub async fn next_page(
    app: &App,
    head: &RequestHead,
    next: Option<Bytes>,
) -> Result<Option<String>, ApiError> {
    match next {
        None => Ok(None),
        Some(key) => encode_page_token(app, head, &key).await.map(Some),
    }
}

/// Returns one page of a fully loaded list, or the entire list if no `limit` is requested. Items
/// are ordered by name and the token contains the name of the last item returned, so no item is
/// skipped or repeated when others are added or removed.
///
/// # Errors
///
/// Fails if `limit` or the page token is invalid, or the next token cannot be encrypted.
pub async fn page_of<T>(
    app: &App,
    head: &RequestHead,
    mut items: Vec<T>,
    name: impl Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>), ApiError> {
    let limit = head.limit(usize::MAX, usize::MAX)?;
    if let Some(place) = decode_page_token(app, head).await? {
        let is_shown = |item: &T| name(item).as_bytes() <= place.as_slice();
        let known = items.iter().position(|item| name(item).as_bytes() == place);
        let begin = known.map(|known| known + 1);
        let begin = begin.or_else(|| items.iter().position(|item| !is_shown(item)));
        items.drain(..begin.unwrap_or(items.len()));
    }
    let has_more = items.len() > limit;
    items.truncate(limit);
    let next = match items.last().filter(|_| has_more) {
        Some(last) => Some(encode_page_token(app, head, name(last).as_bytes()).await?),
        None => None,
    };
    Ok((items, next))
}

/// The key of the pseudo-facility under which session events are audited.
pub const SESSIONS: &str = "sessions";

/// Audits a session operation under the name of the user who performed or attempted it.
///
/// # Errors
///
/// Returns the error in `result`, or the store's error if the audit record cannot be written.
pub async fn record_session<T>(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
    result: Result<T, ApiError>,
) -> Result<T, ApiError> {
    let outcome = match &result {
        Ok(_) => AuditOutcome::Done,
        Err(error) => AuditOutcome::Denied(error.code),
    };
    let name: String = name.chars().take(64).collect();
    let caller = Caller::unproven(name, "HSYSADMIN").from(head.caller.client);
    let gateway = &app.gateway;
    let origin = read_origin(gateway);
    let draft = gateway.draft(
        &caller,
        &origin,
        gateway.facility(SESSIONS),
        AuditAction::Execute,
        operation,
        outcome,
    );
    gateway.runtime.record(draft, Vec::new()).await?;
    result
}
