//! Keeps open pages up to date. Browsers that show the same page with the same session and purpose
//! of use share one entry, which is rendered again when its content changes. Pages that are not
//! open are not rendered. Different users never share an entry, because one of them may be denied
//! access to a record.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actors_runtime::PageView;
use axum::http::{Extensions, HeaderMap};
use schema_types::ids::EntityId;
use tokio::sync::{broadcast, watch};
use tokio::time::Instant;

use crate::frame::{UpdateTrigger, live_counts};
use crate::limits::{
    CLUSTER_POLL_MS, LIVE_HEARTBEAT_MS, LIVE_REFRESH_MS_MAX, LIVE_REFRESH_MS_MIN, LIVE_VIEW_MS,
};
use crate::shell::Shell;
use crate::shell::state::{ChangedPatients, OpenPages, PageKey, PageState};
use crate::visit::Visit;

/// The request data of the user who has a page open.
pub(crate) struct PageWatcher {
    pub(crate) shell: Arc<Shell>,
    pub(crate) headers: HeaderMap,
    pub(crate) extensions: Extensions,
    pub(crate) address: String,
}

/// The outcome of waiting: refresh the page, or stop because it was closed or the session ended.
enum Wake {
    Look,
    Left,
    Ended,
}

impl PageWatcher {
    pub(crate) async fn visit(&self) -> Option<Visit> {
        Visit::of(&self.shell, &self.headers, self.extensions.clone(), &self.address).await
    }

    /// Renders the page again whenever its content changes, until it has no subscribers.
    async fn refresh_loop(
        self,
        key: PageKey,
        publisher: watch::Sender<PageState>,
        mut view: Arc<PageView>,
    ) {
        let open_pages = &self.shell.open_pages;
        let mut changes = open_pages.changes(&self.shell);
        let mut started_at = Instant::now();
        let mut follows = UpdateTrigger::Everybody;
        loop {
            if started_at.elapsed() >= Duration::from_millis(LIVE_VIEW_MS) {
                // A page that stays open for `LIVE_VIEW_MS` is audited as a new access.
                (view, started_at) = (Arc::default(), Instant::now());
            }
            let next = match self.refresh_page(&publisher, &view).await {
                Some(found) => {
                    follows = found.unwrap_or(follows);
                    self.wait(follows, &view, &mut changes, &key, &publisher).await
                }
                None => Wake::Ended,
            };
            match next {
                Wake::Look => {}
                Wake::Left => return,
                Wake::Ended => {
                    open_pages.close(&key);
                    publisher.send_modify(|page_state| page_state.has_ended = true);
                    return;
                }
            }
        }
    }

    /// Renders the page. Returns `None` if the session has ended, and `Some(None)` if rendering
    /// failed and may succeed at the next refresh.
    async fn refresh_page(
        &self,
        publisher: &watch::Sender<PageState>,
        view: &Arc<PageView>,
    ) -> Option<Option<UpdateTrigger>> {
        let place = self.shell.open_pages.render_permits.acquire().await;
        let visit = self.visit().await?.with_page_view(Arc::clone(view)).with_permissions().await;
        let page = visit.page().await;
        let counts = live_counts(&visit).await;
        drop(place);
        match page {
            Ok(page) => {
                publish_parts(publisher, parts_of(&(page.main.into_string() + &counts)));
                Some(Some(page.follows))
            }
            Err(failure) if failure.is_unauthenticated() => None,
            Err(_) => {
                publisher.send_if_modified(|page_state| std::mem::take(&mut page_state.is_fresh));
                Some(None)
            }
        }
    }

    /// Waits until the next refresh is due.
    async fn wait(
        &self,
        follows: UpdateTrigger,
        view: &Arc<PageView>,
        changes: &mut broadcast::Receiver<ChangedPatients>,
        key: &PageKey,
        publisher: &watch::Sender<PageState>,
    ) -> Wake {
        let checked_at = Instant::now();
        let happened = (self.shell.settings.happened)();
        let pause = Duration::from_millis(LIVE_REFRESH_MS_MIN);
        let quiet = match follows {
            UpdateTrigger::Platform => Duration::from_millis(LIVE_HEARTBEAT_MS),
            UpdateTrigger::Everybody | UpdateTrigger::Patients | UpdateTrigger::Nothing => {
                Duration::from_millis(LIVE_REFRESH_MS_MAX)
            }
        };
        let mut is_due = false;
        let mut beat = Instant::now() + Duration::from_millis(LIVE_HEARTBEAT_MS);
        loop {
            is_due |=
                follows == UpdateTrigger::Everybody && (self.shell.settings.happened)() != happened;
            if is_due && checked_at.elapsed() >= pause || checked_at.elapsed() >= quiet {
                return if self.shell.open_pages.remove_if_unused(key, publisher) {
                    Wake::Left
                } else {
                    Wake::Look
                };
            }
            let until = if is_due { checked_at + pause } else { checked_at + quiet };
            let until = until.min(Instant::now() + Duration::from_millis(CLUSTER_POLL_MS));
            tokio::select! {
                () = tokio::time::sleep_until(until.min(beat)) => {}
                touched = changes.recv() => is_due |= match touched {
                    Ok(Some(touched)) => follows.is_triggered_by(&touched, view),
                    Ok(None) | Err(broadcast::error::RecvError::Lagged(_)) => true,
                    Err(broadcast::error::RecvError::Closed) => {
                        *changes = self.shell.open_pages.changes(&self.shell);
                        true
                    }
                },
            }
            if Instant::now() >= beat {
                if self.shell.open_pages.remove_if_unused(key, publisher) {
                    return Wake::Left;
                }
                if self.has_session_ended().await {
                    return Wake::Ended;
                }
                beat = Instant::now() + Duration::from_millis(LIVE_HEARTBEAT_MS);
            }
        }
    }

    /// Whether the session has expired or been revoked.
    async fn has_session_ended(&self) -> bool {
        match self.visit().await {
            Some(visit) if visit.session.is_some() => !visit.api.is_session_valid().await,
            Some(_) => false,
            None => true,
        }
    }
}

impl UpdateTrigger {
    fn is_triggered_by(self, touched: &BTreeMap<EntityId, u64>, view: &PageView) -> bool {
        match self {
            Self::Everybody => !touched.is_empty(),
            Self::Patients => touched.keys().any(|entity| view.shows(entity)),
            Self::Platform | Self::Nothing => false,
        }
    }
}

fn publish_parts(publisher: &watch::Sender<PageState>, parts: BTreeMap<String, String>) {
    publisher.send_if_modified(|page_state| {
        let was_fresh = std::mem::replace(&mut page_state.is_fresh, true);
        let differs = |(id, part): &(&String, &String)| page_state.parts.get(*id) != Some(*part);
        let fresh: BTreeMap<&String, &String> = parts.iter().filter(differs).collect();
        if fresh.is_empty() && page_state.number > 0 {
            return !was_fresh;
        }
        page_state.news = serde_json::to_string(&fresh).unwrap_or_default().into();
        page_state.number += 1;
        page_state.parts = Arc::new(parts);
        true
    });
}

/// Extracts the individually replaceable fragments of a page (`parts::part`). Fragments are never
/// nested.
fn parts_of(page: &str) -> BTreeMap<String, String> {
    const BEGIN: &str = "<div class=\"part\" id=\"";
    const END: &str = "</div><!--part-->";
    let mut parts = BTreeMap::new();
    let mut rest = page;
    while let Some(begin) = rest.find(BEGIN) {
        rest = &rest[begin..];
        let Some(end) = rest.find(END) else { break };
        let part = &rest[..end];
        let id: String = part[BEGIN.len()..].chars().take_while(|c| *c != '"').collect();
        parts.insert(id, format!("{part}</div>"));
        rest = &rest[end + END.len()..];
    }
    parts
}

impl OpenPages {
    /// Subscribes to a page, and starts its refresh task if this is the first subscriber.
    pub(crate) fn subscribe_to_page(
        &self,
        watcher: PageWatcher,
        visit: &Visit,
        view: Option<Arc<PageView>>,
    ) -> watch::Receiver<PageState> {
        let token = visit.api.token.clone().unwrap_or_default();
        let key = (token, visit.api.purpose, watcher.address.clone());
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(publisher) = open.get(&key) {
            let mut page_state = publisher.subscribe();
            // A later subscriber receives the current state immediately.
            page_state.mark_changed();
            return page_state;
        }
        let (publisher, page_state) = watch::channel(PageState::default());
        open.insert(key.clone(), publisher.clone());
        let view = view.unwrap_or_default();
        tokio::spawn(watcher.refresh_loop(key, publisher, view));
        page_state
    }

    /// Removes the page if it has no subscribers, and returns whether it did.
    fn remove_if_unused(&self, key: &PageKey, publisher: &watch::Sender<PageState>) -> bool {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let is_empty = publisher.receiver_count() == 0;
        if is_empty {
            open.remove(key);
        }
        is_empty
    }

    fn close(&self, key: &PageKey) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(key);
    }

    /// Subscribes to the cluster's commits. One task reads them for all open pages.
    fn changes(&self, shell: &Arc<Shell>) -> broadcast::Receiver<ChangedPatients> {
        let mut touched = self.touched.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = &*touched {
            return sender.subscribe();
        }
        let (sender, receiver) = broadcast::channel(64);
        *touched = Some(sender.clone());
        let shell = Arc::clone(shell);
        tokio::spawn(async move {
            let mut commits = (shell.settings.commits)();
            while let Some(some) = commits.recv().await {
                let _is_heard = sender.send(some.map(Arc::new)).is_ok();
                let slot = &shell.open_pages.touched;
                let mut touched = slot.lock().unwrap_or_else(PoisonError::into_inner);
                if sender.receiver_count() == 0 {
                    *touched = None;
                    return;
                }
            }
            *shell.open_pages.touched.lock().unwrap_or_else(PoisonError::into_inner) = None;
        });
        receiver
    }
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;
    use crate::parts::part;

    #[test]
    fn fragments_are_extracted_intact() {
        let page = html! {
            p { "outside" }
            (part("one", html! { div { "1" } }))
            (part("two", html! { "</div><!--part--> is text" }))
        };
        let found = parts_of(&page.into_string());
        assert_eq!(found.keys().collect::<Vec<_>>(), ["one", "two"]);
        assert_eq!(found["one"], "<div class=\"part\" id=\"one\"><div>1</div></div>");
        assert!(found["two"].contains("&lt;/div&gt;&lt;!--part--&gt; is text"));
    }

    #[test]
    fn only_changed_fragments_are_sent() {
        let (publisher, mut page_state) = watch::channel(PageState::default());
        let parts =
            |two: &str| BTreeMap::from([("a".into(), "1".into()), ("b".into(), two.into())]);
        publish_parts(&publisher, parts("2"));
        assert_eq!(&*page_state.borrow_and_update().news, r#"{"a":"1","b":"2"}"#);
        publish_parts(&publisher, parts("2"));
        assert!(!page_state.has_changed().unwrap());
        publish_parts(&publisher, parts("3"));
        let page_state = page_state.borrow_and_update();
        assert_eq!((page_state.number, &*page_state.news), (2, r#"{"b":"3"}"#));
    }
}
