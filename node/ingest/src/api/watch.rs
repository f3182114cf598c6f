//! `GET /api/v1/alerts/watch`: changes of alerts, and of scores if wanted, as server-sent events.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use node_auth::{Identity, Security};
use schema_api::alert::{Lagged, ScoreChanged, WatchFailed, WatchProblem};
use schema_api::view::Score;
use schema_types::error_code::ErrorCode;
use serde::Serialize;

use super::access::{begin_list, listing};
use super::shown::{alert, score};
use crate::error::ApiError;
use crate::feed::{self, FeedEvent, FeedPosition, Watch};
use crate::http::app::App;
use crate::http::limits::{RETRY_AFTER_MS, WATCH_INTERVAL_MS};
use crate::http::request::RequestHead;

const LAST_EVENT_ID: &str = "last-event-id";
const NO_ID: &str = "Last-Event-ID is not the id of an event that you were sent here; leave it out \
                     to begin anew";

/// The handler.
pub(crate) async fn get_watch(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    watch(&app, &asked).await.unwrap_or_else(ApiError::into_json)
}

async fn watch(app: &Arc<App>, asked: &RequestHead) -> Result<Response, ApiError> {
    asked.only(&["scores"])?;
    let scores = match asked.parameter("scores") {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(ApiError::bad_request("scores is true or false")),
    };
    let place = Arc::clone(&app.watchers).try_acquire_owned();
    let place = place.map_err(|_| ApiError::overloaded("watchers", RETRY_AFTER_MS))?;
    // The stream begins empty; each patient decides and records its own events.
    let disclosure = begin_list(app, asked, app.gateway.facility("alerts"), "watch-alerts").await?;
    disclosure.release(()).await?.into_inner();
    let living = asked.identity.clone().zip(app.gateway.security.clone());
    let after = came_back(app, asked).await?;
    let wanted = Watch { caller: asked.caller.clone(), scores, after };
    let changes = feed::watch(app.gateway.clone(), wanted);
    // The place is given back when the client is gone and the stream with it.
    let state = (changes, place, living, EventIds::new(app, asked));
    let events = futures::stream::unfold(state, |(mut changes, place, living, mut marks)| {
        Box::pin(async move {
            let change = tokio::select! {
                change = changes.recv() => change?,
                () = ended(living.as_ref()) => return None,
            };
            let event = marks.put_on(&change).await;
            Some((Ok::<Event, Infallible>(event), (changes, place, living, marks)))
        })
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response())
}

/// Up to where a client was told that comes back: browsers send the id of the last event.
async fn came_back(app: &App, asked: &RequestHead) -> Result<Option<FeedPosition>, ApiError> {
    let Some(id) = asked.header(LAST_EVENT_ID).filter(|id| !id.is_empty()) else {
        return Ok(None);
    };
    let no_id = || ApiError::bad_request(NO_ID);
    let place = listing(app, asked)
        .place(id)
        .await
        .map_err(|error| if error.code == ErrorCode::BadRequest { no_id() } else { error })?;
    FeedPosition::read(&place).map(Some).ok_or_else(no_id)
}

/// Gives events their ids.
struct EventIds {
    app: Arc<App>,
    asked: RequestHead,
    id: String,
}

impl EventIds {
    fn new(app: &Arc<App>, asked: &RequestHead) -> Self {
        // Until there is another one, a client that comes back stands where it stood.
        let id = asked.header(LAST_EVENT_ID).unwrap_or_default().to_owned();
        Self { app: Arc::clone(app), asked: asked.clone(), id }
    }

    /// The event of a change. A mark alone is an event without data: clients keep its id.
    async fn put_on(&mut self, change: &FeedEvent) -> Event {
        if let FeedEvent::Reached(mark) = change
            && let Ok(id) = listing(&self.app, &self.asked).text(&mark.written()).await
        {
            self.id = id;
        }
        event(change).id(&self.id)
    }
}

/// Resolves when who watches may not go on: the session expired or was ended.
async fn ended(living: Option<&(Arc<Identity>, Arc<Security>)>) {
    let Some((identity, security)) = living else { return std::future::pending().await };
    while security.check_living(identity).is_ok() {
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
    // Texts and numbers always have a form.
    Event::default().data(serde_json::to_string(value).unwrap_or_default())
}
