//! `GET /api/v1/alerts/watch`: streams alert changes, and optionally score changes, as server-sent
//! events.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use node_auth::{Identity, Security};
use node_gateway::alert_feed::{self, FeedEvent, FeedPosition, Watch};
use node_gateway::error::ApiError;
use node_gateway::limits::{RETRY_AFTER_MS, WATCH_INTERVAL_MS};
use node_rest::access::{begin_list, listing};
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_api::alert::{Lagged, ScoreChanged, WatchFailed, WatchProblem};
use schema_api::view::Score;
use schema_types::error_code::ErrorCode;
use serde::Serialize;

use super::conversions::{alert, score};

const LAST_EVENT_ID: &str = "last-event-id";
const NO_ID: &str = "Last-Event-ID is not the id of an event that was sent to you on this stream; \
    omit it to start a new stream";

/// Handles the request for an alert stream.
pub(crate) async fn get_watch(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    watch(&app, &head).await.unwrap_or_else(ApiError::into_json)
}

async fn watch(app: &Arc<App>, head: &RequestHead) -> Result<Response, ApiError> {
    head.only(&["scores"])?;
    let scores = match head.parameter("scores") {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(ApiError::bad_request("scores must be true or false")),
    };
    let place = Arc::clone(&app.watchers).try_acquire_owned();
    let place = place.map_err(|_| ApiError::overloaded("watchers", RETRY_AFTER_MS))?;
    // Opening the stream discloses no patient, so this audit record lists none. Each patient's
    // actor authorises and audits the events that are streamed later.
    let disclosure = begin_list(app, head, app.gateway.facility("alerts"), "watch-alerts").await?;
    disclosure.release(()).await?.into_inner();
    let living = head.identity.clone().zip(app.gateway.security.clone());
    let after = resume_position(app, head).await?;
    let wanted = Watch { caller: head.caller.clone(), scores, after };
    let changes = alert_feed::watch(app.gateway.clone(), wanted);
    // The stream owns `place`, the semaphore permit that limits concurrent watchers, so the permit
    // is released when the client disconnects.
    let state = (changes, place, living, EventIds::new(app, head));
    let events = futures::stream::unfold(state, |(mut changes, place, living, mut marks)| {
        Box::pin(async move {
            let change = tokio::select! {
                change = changes.recv() => change?,
                () = wait_for_session_end(living.as_ref()) => return None,
            };
            let event = marks.event_with_id(&change).await;
            Some((Ok::<Event, Infallible>(event), (changes, place, living, marks)))
        })
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response())
}

/// Returns the position from which a reconnecting client resumes (`Last-Event-ID`).
async fn resume_position(app: &App, head: &RequestHead) -> Result<Option<FeedPosition>, ApiError> {
    let Some(id) = head.header(LAST_EVENT_ID).filter(|id| !id.is_empty()) else {
        return Ok(None);
    };
    let no_id = || ApiError::bad_request(NO_ID);
    let place = listing(app, head)
        .decode_token(id)
        .await
        .map_err(|error| if error.code == ErrorCode::BadRequest { no_id() } else { error })?;
    FeedPosition::read(&place).map(Some).ok_or_else(no_id)
}

/// Assigns IDs to events.
struct EventIds {
    app: Arc<App>,
    asked: RequestHead,
    id: String,
}

impl EventIds {
    fn new(app: &Arc<App>, asked: &RequestHead) -> Self {
        // Until a new ID is issued, a client that reconnects resumes from its previous position.
        let id = asked.header(LAST_EVENT_ID).unwrap_or_default().to_owned();
        Self { app: Arc::clone(app), asked: asked.clone(), id }
    }

    /// Converts a change to an event with an ID. A change that only advances the cursor becomes an
    /// event without data; clients still store its ID.
    async fn event_with_id(&mut self, change: &FeedEvent) -> Event {
        if let FeedEvent::Reached(mark) = change
            && let Ok(id) =
                listing(&self.app, &self.asked).encode_token(&mark.to_token_bytes()).await
        {
            self.id = id;
        }
        event(change).id(&self.id)
    }
}

/// Resolves when the caller's session has expired or has been revoked.
async fn wait_for_session_end(living: Option<&(Arc<Identity>, Arc<Security>)>) {
    let Some((identity, security)) = living else { return std::future::pending().await };
    while security.check_still_valid(identity).is_ok() {
        tokio::time::sleep(Duration::from_millis(WATCH_INTERVAL_MS)).await;
    }
}

fn event(change: &FeedEvent) -> Event {
    match change {
        FeedEvent::Alert(patient, one) => data(&alert(patient, one)),
        FeedEvent::Score(patient, one) => {
            let patient = Some(patient.key().to_owned());
            data(&ScoreChanged { score: Score { patient, ..score(one) } })
        }
        FeedEvent::Reached(_) => Event::default(),
        FeedEvent::Lagged => data(&Lagged { lagged: true }).event("lagged"),
        FeedEvent::Failed(error) => {
            let (code, message) = (error.code().as_str().to_owned(), error.to_string());
            data(&WatchFailed { error: WatchProblem { code, message } }).event("error")
        }
    }
}

fn data(value: &impl Serialize) -> Event {
    // Serialising strings and numbers cannot fail.
    Event::default().data(serde_json::to_string(value).unwrap_or_default())
}
