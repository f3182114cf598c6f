//! DELETE of a study, a series or an instance, and the extensions that list and revert deletions
//! and rejections.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use chrono::{DateTime, SecondsFormat};
use node_rest::RequestHead;
use serde_json::{Value, json};

use super::Web;
use super::responses::{finish, single_part_response};
use super::retrieve::{PathUids, selection};
use crate::archive::RejectedInstance;

pub(super) async fn delete(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    let deleted = async {
        request.only(&[])?;
        web.archive.delete(&request.caller, &selection(&place)).await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    };
    finish(Box::pin(deleted).await)
}

pub(super) async fn restore(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    let restored = async {
        request.only(&["note"])?;
        let (caller, selection) = (&request.caller, selection(&place));
        let count = match request.pairs.iter().find(|(name, _)| name == "note") {
            Some((_, note)) => web.archive.restore_rejected(caller, &selection, note).await?,
            None => web.archive.restore(caller, &selection).await?,
        };
        Ok(single_part_response("application/json", json!({ "restored": count }).to_string()))
    };
    finish(Box::pin(restored).await)
}

pub(super) async fn rejected(
    State(web): State<Arc<Web>>,
    Path(place): Path<PathUids>,
    request: RequestHead,
) -> Response {
    let listed = async {
        request.only(&[])?;
        let rejected = web.archive.rejected(&request.caller, &selection(&place)).await?;
        let items: Vec<Value> = rejected.iter().map(to_json).collect();
        Ok(single_part_response("application/json", Value::from(items).to_string()))
    };
    finish(Box::pin(listed).await)
}

fn to_json(RejectedInstance { series, instance, reason, note, at }: &RejectedInstance) -> Value {
    let at = DateTime::from_timestamp_micros(*at).unwrap_or_default();
    let at = at.to_rfc3339_opts(SecondsFormat::Secs, true);
    json!({ "series": series, "instance": instance, "reason": reason, "note": note, "at": at })
}
