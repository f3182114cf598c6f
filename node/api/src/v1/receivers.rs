//! Outbound HL7 v2 receivers: their status, and the handling of messages that they rejected. Every
//! action is audited (AUD-1); an action on a message is audited in the trail of its patient.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_outbound::hl7::{
    AsideAction, ReceiverStatus, SetAsideMessage, act, aside, remove, states,
};
use node_repository::subscription::rows::{MessageKind, ReceiverRejection};
use node_rest::access::{admit, check_purpose, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::receiver::{MessageRefusal, Receiver, ReceiverList, ReceiverStep, RefusedMessage};
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;

const SOURCES_AUDIT_KEY: &str = "sources";

/// `GET /api/v1/receivers`.
pub(crate) async fn get_list(State(app): AppState, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<ReceiverList> {
    head.only(&[])?;
    admit(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "list-receivers").await?;
    let mut receivers = Vec::new();
    for status in states(&app.gateway).await? {
        let refused = aside(&app.gateway, &status.name).await?;
        receivers.push(receiver_to_api(status, refused));
    }
    Ok(ReceiverList { receivers })
}

fn receiver_to_api(status: ReceiverStatus, refused: Vec<SetAsideMessage>) -> Receiver {
    Receiver {
        name: status.name,
        address: status.address,
        state: status.state.to_owned(),
        waiting: status.waiting,
        lost: status.lost,
        withheld: status.withheld,
        accepted_at: status.accepted_at.map(instant),
        refusal: status.refused.map(rejection_to_api),
        error: status.error,
        again_at: status.again_at.map(instant),
        refused: refused.into_iter().map(message).collect(),
    }
}

fn rejection_to_api(refused: ReceiverRejection) -> MessageRefusal {
    let ReceiverRejection { number, times, at, code, reason } = refused;
    let at = Some(instant(Timestamp::from_unix_micros(at)));
    MessageRefusal { number, at, times, answer: code, reason }
}

fn message(message: SetAsideMessage) -> RefusedMessage {
    let kind = match message.kind {
        MessageKind::Relay => "adt",
        MessageKind::Results => "results",
        MessageKind::Scores => "scores",
    };
    RefusedMessage {
        kind: kind.to_owned(),
        happened_at: Some(instant(message.happened_at)),
        refusal: rejection_to_api(message.refused),
        released: message.is_released,
    }
}

/// `POST /api/v1/receivers/{receiver}/{number}/send`: resends the message.
pub(crate) async fn post_send(
    State(app): AppState,
    Path((name, number)): Path<(String, String)>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(
        Box::pin(decide(&app, &head, name.as_str(), number.as_str(), AsideAction::Send, body))
            .await,
    )
}

/// `POST /api/v1/receivers/{receiver}/{number}/discard`: discards the message without delivering
/// it.
pub(crate) async fn post_discard(
    State(app): AppState,
    Path((name, number)): Path<(String, String)>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(
        Box::pin(decide(&app, &head, name.as_str(), number.as_str(), AsideAction::Discard, body))
            .await,
    )
}

async fn decide(
    app: &Arc<App>,
    head: &RequestHead,
    name: &str,
    number: &str,
    action: AsideAction,
    body: Body,
) -> ApiResult<ReceiverStep> {
    head.only(&[])?;
    read_write_body(app, head, body).await?;
    check_purpose(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "set-receiver").await?;
    let unknown = || {
        let reason = "this receiver has no rejected message with this number";
        ApiError::new(ErrorCode::BadRequest, reason).with_status(404)
    };
    let number: u64 = number.parse().map_err(|_| unknown())?;
    let done = act(&app.gateway, &head.caller, name, number, action).await?;
    done.ok_or_else(unknown)?;
    Ok(ReceiverStep { receiver: name.to_owned(), number: Some(number) })
}

/// `POST /api/v1/receivers/{receiver}/remove`: removes a receiver that is no longer configured on
/// any node.
pub(crate) async fn post_remove(
    State(app): AppState,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(remove_receiver(&app, &head, &name, body)).await)
}

async fn remove_receiver(
    app: &Arc<App>,
    head: &RequestHead,
    name: &str,
    body: Body,
) -> ApiResult<ReceiverStep> {
    head.only(&[])?;
    read_write_body(app, head, body).await?;
    check_purpose(app, head, app.gateway.facility(SOURCES_AUDIT_KEY), "set-receiver").await?;
    let done = remove(&app.gateway, &head.caller, name).await?;
    done.ok_or_else(|| {
        let reason = "there is no such receiver, or it is still in this node's configuration";
        ApiError::new(ErrorCode::BadRequest, reason).with_status(404)
    })?;
    Ok(ReceiverStep { receiver: name.to_owned(), number: None })
}
