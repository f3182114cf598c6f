//! Server-sent events for an open page: the full state first, then the fragments that changed, with
//! a heartbeat every two seconds.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use tokio::sync::watch;
use tokio::time::Interval;

use crate::address::{pairs, safe_redirect_target};
use crate::limits::LIVE_HEARTBEAT_MS;
use crate::open_pages::PageWatcher;
use crate::shell::Shell;
use crate::shell::state::PageState;

/// `GET /console/live?at=ADDRESS&view=NAME`.
pub(crate) async fn stream(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let query = pairs(request.uri().query().unwrap_or_default());
    let parameter = |wanted| query.iter().find(|(name, _)| name == wanted).map(|(_, value)| value);
    let watcher = PageWatcher {
        shell: Arc::clone(&shell),
        headers: request.headers().clone(),
        extensions: crate::shell::origin(request.extensions()),
        address: parameter("at")
            .map_or_else(|| "/console/".to_owned(), |at| safe_redirect_target(at)),
    };
    let Some(visit) = watcher.visit().await else {
        // The session may have ended while the page was hidden. The browser is then sent an `ended`
        // event when it reconnects.
        let ended = futures::stream::iter([Ok::<Event, Infallible>(signal_event("ended"))]);
        return Sse::new(ended).into_response();
    };
    let view = parameter("view").and_then(|name| shell.views.claim_page(name, &visit));
    let listener = PageListener {
        latest: shell.open_pages.subscribe_to_page(watcher, &visit, view),
        sent: PageState::default(),
        beat: tokio::time::interval(Duration::from_millis(LIVE_HEARTBEAT_MS)),
        is_over: false,
    };
    let events = futures::stream::unfold(listener, |mut listener| async {
        listener.next().await.map(|event| (Ok::<Event, Infallible>(event), listener))
    });
    Sse::new(events).into_response()
}

/// The event stream of one browser.
struct PageListener {
    latest: watch::Receiver<PageState>,
    /// The state last sent to the browser.
    sent: PageState,
    beat: Interval,
    is_over: bool,
}

impl PageListener {
    async fn next(&mut self) -> Option<Event> {
        if self.is_over {
            return None;
        }
        loop {
            tokio::select! {
                changed = self.latest.changed() => {
                    let latest = self.latest.borrow_and_update().clone();
                    if changed.is_err() || latest.has_ended {
                        self.is_over = true;
                        return Some(signal_event("ended"));
                    }
                    let event = self.diff_event(&latest);
                    self.sent = latest;
                    if event.is_some() {
                        return event;
                    }
                }
                _ = self.beat.tick() => {
                    // Omit the heartbeat if the last refresh failed, so that the page shows that it
                    // is not live.
                    if self.latest.borrow().is_fresh {
                        return Some(signal_event("beat"));
                    }
                }
            }
        }
    }

    /// Returns an event with the fragments that differ from the browser's copy.
    fn diff_event(&self, latest: &PageState) -> Option<Event> {
        if self.sent.number > 0 && self.sent.number + 1 == latest.number {
            // This diff was serialised once for all listeners.
            return Some(event(&latest.news));
        }
        if self.sent.number == latest.number {
            return None;
        }
        let differs = |(id, part): &(&String, &String)| self.sent.parts.get(*id) != Some(*part);
        let fresh: BTreeMap<&String, &String> = latest.parts.iter().filter(differs).collect();
        Some(event(&serde_json::to_string(&fresh).unwrap_or_default()))
    }
}

/// Builds an event that carries only its name. It has placeholder data because browsers ignore
/// events without data.
fn signal_event(name: &str) -> Event {
    Event::default().event(name).data("-")
}

fn event(data: &str) -> Event {
    Event::default().event("parts").data(data)
}
