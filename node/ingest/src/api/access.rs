//! Access control and audit that all paths of the API share: purpose of use, records of accesses
//! that no entity authorises, and commands with or without an idempotency key.

use std::sync::Arc;

use actors_runtime::{Attachments, HostedEntity, Outcome, SubmitError, Urgency};
use axum::body::Body;
use bytes::Bytes;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use serde_json::Value;

use crate::disclosure::Disclosure;
use crate::error::ApiError;
use crate::fhir::read::{question, refused};
use crate::gateway::{Caller, Gateway, Origin};
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};
use crate::pages::Listing;

/// The purpose of use must be one for which data may be read; a refusal is audited at `entity`.
pub(crate) async fn check_purpose(
    app: &App,
    asked: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    crate::fhir::read::check_purpose(&app.gateway, &asked.caller, (entity, operation)).await
}

/// Records a refusal that no entity judged.
pub(crate) async fn audit_refusal(
    app: &App,
    asked: &RequestHead,
    (entity, operation): (EntityId, &str),
    error: ApiError,
) -> ApiError {
    refused(&app.gateway, &asked.caller, (entity, operation), error).await
}

/// Records an access that no entity judges, before its result is shown (AUD-1).
pub(crate) async fn audit(
    app: &App,
    asked: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    audit_as(app, asked, entity, (AuditAction::Read, operation)).await
}

/// The same for what is more than a look.
pub(crate) async fn audit_as(
    app: &App,
    asked: &RequestHead,
    entity: EntityId,
    what: (AuditAction, &str),
) -> Result<(), ApiError> {
    let draft = draft(app, asked, entity, what);
    Ok(app.gateway.record_look(&asked.caller, draft).await?)
}

/// Records a step that is found by others too that it is about.
pub(crate) async fn audit_touching(
    app: &App,
    asked: &RequestHead,
    (entity, touched): (EntityId, &[EntityId]),
    what: (AuditAction, &str),
) -> Result<(), ApiError> {
    let draft = draft(app, asked, entity, what);
    Ok(app.gateway.runtime.record_touching(draft, touched).await?)
}

fn draft(
    app: &App,
    asked: &RequestHead,
    entity: EntityId,
    (action, operation): (AuditAction, &str),
) -> AuditDraft {
    let gateway = &app.gateway;
    let origin = Origin {
        source: SourceId::new("api"),
        command_id: CommandId::new(gateway.fresh_id()),
        content: MessageDigest::default(),
        message: None,
    };
    let what = (action, operation, AuditOutcome::Done);
    gateway.draft(&asked.caller, &origin, entity, what)
}

/// Checks the purpose and records the access.
pub(crate) async fn admit(
    app: &App,
    asked: &RequestHead,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    check_purpose(app, asked, entity.clone(), operation).await?;
    audit(app, asked, entity, operation).await
}

/// Checks the purpose and the desk of a list, and begins its disclosure.
pub(crate) async fn begin_list(
    app: &App,
    asked: &RequestHead,
    desk: EntityId,
    operation: &str,
) -> Result<Disclosure, ApiError> {
    check_purpose(app, asked, desk.clone(), operation).await?;
    Ok(Disclosure::new(&app.gateway, &asked.caller, (desk, operation)))
}

/// The body of a write with the origin that it gives to its command.
pub(crate) struct WriteBody {
    pub(crate) body: Value,
    pub(crate) raw: Bytes,
    pub(crate) origin: Origin,
    /// Whether the command is remembered (ONCE-1).
    pub(crate) once: bool,
    /// Who is refused first when the node is full (LIM-1).
    pub(crate) urgency: Urgency,
}

/// Reads a JSON body; an empty one is an empty object.
pub(crate) async fn posted(
    app: &Arc<App>,
    asked: &RequestHead,
    body: Body,
) -> Result<WriteBody, ApiError> {
    let received = receive_small(app, &asked.headers, body).await?;
    let raw = received.bytes.clone();
    let body = if raw.is_empty() {
        Value::Object(serde_json::Map::new())
    } else {
        schema_budget::json::parse_unchecked(&raw)
            .map_err(|_| ApiError::bad_request("the body is not JSON"))?
    };
    let path = asked.uri.path();
    let mut content = format!("{} {path}\n", asked.method).into_bytes();
    content.extend_from_slice(&raw);
    let command = asked.key.clone().unwrap_or_else(|| app.gateway.fresh_id());
    let origin = Origin {
        source: SourceId::new(format!("api:{}", asked.caller.principal)),
        command_id: CommandId::new(command),
        content: MessageDigest::of(&content),
        message: None,
    };
    Ok(WriteBody { body, raw, origin, once: asked.key.is_some(), urgency: Urgency::Routine })
}

impl WriteBody {
    /// A text in the body.
    pub(crate) fn text(&self, name: &str) -> Result<&str, ApiError> {
        self.body
            .get(name)
            .and_then(Value::as_str)
            .ok_or_else(|| ApiError::bad_request(format!("the body must have the text {name}")))
    }

    /// A text in the body that may be left out.
    pub(crate) fn optional_text(&self, name: &str) -> &str {
        self.body.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// A whole number in the body.
    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.body.get(name).and_then(Value::as_u64)
    }
}

/// The outcome of a command.
pub(crate) struct Submitted<R> {
    /// As it was answered the first time; `None` when that can no longer be told.
    pub(crate) reply: Option<R>,
    /// Whether it was done before (ONCE-1).
    pub(crate) is_repeat: bool,
}

/// Sends a command to an entity.
pub(crate) async fn command<E: HostedEntity>(
    gateway: &Gateway,
    asked: &RequestHead,
    posted: &WriteBody,
    entity: EntityId,
    command: E::Command,
) -> Result<Submitted<E::Reply>, ApiError> {
    let envelope = gateway.envelope(&asked.caller, &posted.origin, entity, command);
    let archive = posted.origin.message.is_some().then(|| posted.raw.clone());
    let WriteBody { once, urgency, .. } = *posted;
    let attachments = Attachments { once, archive, urgency, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<E>(envelope, attachments).await?;
    let is_repeat = matches!(outcome, Outcome::Repeated { .. });
    Ok(Submitted { reply: outcome.into_reply(), is_repeat })
}

/// An entity answered something else than it was asked.
pub(crate) fn unexpected<T>() -> Result<T, ApiError> {
    Err(SubmitError::OutcomeUnknown.into())
}

/// The token with which a listing goes on behind a place: opaque, and good for this question of
/// this caller alone, at every node.
///
/// # Errors
/// When the store does not give the secret.
pub(crate) async fn seal_page(
    app: &App,
    asked: &RequestHead,
    place: &[u8],
) -> Result<String, ApiError> {
    listing(app, asked).text(place).await
}

/// The place behind which a listing goes on: what [`seal_page`] was given. `None` on the first
/// page.
///
/// # Errors
/// 400 when `after` is not a token that this caller was given for this question.
pub(crate) async fn open_page(app: &App, asked: &RequestHead) -> Result<Option<Vec<u8>>, ApiError> {
    match asked.parameter("after") {
        None => Ok(None),
        Some(token) => listing(app, asked).place(token).await.map(Some),
    }
}

/// What the tokens of a question are bound to.
pub(super) fn listing<'a>(app: &'a App, asked: &'a RequestHead) -> Listing<'a> {
    let RequestHead { uri, caller, pairs, .. } = asked;
    Listing { gateway: &app.gateway, caller, what: uri.path(), pairs }
}

/// The token of a listing that goes on behind a row, if it does.
pub(crate) async fn next_page(
    app: &App,
    asked: &RequestHead,
    next: Option<Bytes>,
) -> Result<Option<String>, ApiError> {
    match next {
        None => Ok(None),
        Some(key) => seal_page(app, asked, &key).await.map(Some),
    }
}

/// A page of a list that is read whole; all of it when no `limit` is asked for. Items stand in the
/// order of their names, and the token has the name of the last one shown: nothing is left out or
/// shown twice when others come and go.
pub(crate) async fn page_of<T>(
    app: &App,
    asked: &RequestHead,
    mut items: Vec<T>,
    name: impl Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>), ApiError> {
    let limit = asked.limit(usize::MAX, usize::MAX)?;
    if let Some(place) = open_page(app, asked).await? {
        let is_shown = |item: &T| name(item).as_bytes() <= place.as_slice();
        let known = items.iter().position(|item| name(item).as_bytes() == place);
        let begin = known.map(|known| known + 1);
        let begin = begin.or_else(|| items.iter().position(|item| !is_shown(item)));
        items.drain(..begin.unwrap_or(items.len()));
    }
    let has_more = items.len() > limit;
    items.truncate(limit);
    let next = match items.last().filter(|_| has_more) {
        Some(last) => Some(seal_page(app, asked, name(last).as_bytes()).await?),
        None => None,
    };
    Ok((items, next))
}

/// Where sessions are on record.
pub(crate) const SESSIONS: &str = "sessions";

/// Records a step with a session under the name of who did it, or tried.
pub(crate) async fn record_session<T>(
    app: &App,
    asked: &RequestHead,
    (name, operation): (&str, &str),
    result: Result<T, ApiError>,
) -> Result<T, ApiError> {
    let outcome = match &result {
        Ok(_) => AuditOutcome::Done,
        Err(error) => AuditOutcome::Denied(error.code),
    };
    let name: String = name.chars().take(64).collect();
    let caller = Caller::unproven(name, "HSYSADMIN").from(asked.caller.client);
    let gateway = &app.gateway;
    let what = (AuditAction::Execute, operation, outcome);
    let origin = question(gateway);
    let draft = gateway.draft(&caller, &origin, gateway.facility(SESSIONS), what);
    gateway.runtime.record(draft, Vec::new()).await?;
    result
}
