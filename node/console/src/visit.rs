//! The context of one console request: user, purpose of use, URL and time.

use std::sync::Arc;

use actors_runtime::PageView;
use axum::http::HeaderMap;
use chrono::DateTime;
use maud::{Markup, html};
use schema_api::account::{MyPurpose, MyPurposes};

use crate::address::{address, pairs};
use crate::api::Api;
use crate::saved_queries::{QueryLanguage, SavedQuery};
use crate::session::{ActionNotice, BrowserSession, purpose};
use crate::shell::Shell;
use crate::words::Now;

/// The context of one console request.
pub(crate) struct Visit {
    pub(crate) shell: Arc<Shell>,
    pub(crate) api: Api,
    /// The audit scope of this page view, which counts as one access to each record shown.
    pub(crate) view: Arc<PageView>,
    /// The user's purposes of use and the work areas (groups of API endpoints) that each allows.
    /// Empty until `with_permissions` is called.
    pub(crate) mine: Vec<MyPurpose>,
    pub(crate) session: Option<BrowserSession>,
    /// The outcome of the previous action.
    pub(crate) notice: Option<ActionNotice>,
    pub(crate) now: Now,
    /// The user's saved queries in the language of this page.
    pub(crate) saved_queries: Vec<SavedQuery>,
    /// The URL path without the `/console/` prefix.
    pub(crate) path: String,
    /// Decoded parameters, in order.
    pub(crate) pairs: Vec<(String, String)>,
}

impl Visit {
    /// Builds the context of a request. Returns `None` if the user must sign in.
    pub(crate) async fn of(
        shell: &Arc<Shell>,
        headers: &HeaderMap,
        mut extensions: axum::http::Extensions,
        address: &str,
    ) -> Option<Self> {
        let session = BrowserSession::of(&shell.settings, headers).await;
        if session.is_none() && shell.settings.asks {
            return None;
        }
        let token = session.as_ref().map(|session| session.token().to_owned());
        let purpose = purpose(headers);
        let (path, query) = address.split_once('?').unwrap_or((address, ""));
        let path = path.trim_start_matches("/console").trim_matches('/').to_owned();
        let at = DateTime::from_timestamp_micros((shell.settings.now)());
        let view = Arc::<PageView>::default();
        extensions.insert(Arc::clone(&view));
        let router = shell.api.clone();
        Some(Self {
            view,
            api: Api { router, extensions, token, purpose, desks: None },
            mine: Vec::new(),
            session,
            notice: ActionNotice::of(headers),
            saved_queries: SavedQuery::of(headers, QueryLanguage::of_page(&path)),
            now: Now { at: at.unwrap_or_default(), zone: shell.settings.zone },
            path,
            pairs: pairs(query),
            shell: Arc::clone(shell),
        })
    }

    /// Loads the user's permitted purposes and work areas from the node.
    pub(crate) async fn with_permissions(mut self) -> Self {
        let mine = self.api.get::<MyPurposes>("/api/v1/me/purposes").await;
        if let Ok(MyPurposes { purposes }) = mine {
            let current = purposes.iter().find(|one| one.purpose == self.api.purpose);
            let desks = current.map(|one| one.desks.clone()).unwrap_or_default();
            (self.api.desks, self.mine) = (Some(Arc::new(desks)), purposes);
        }
        self
    }

    /// Makes this request part of an earlier page view, for auditing.
    pub(crate) fn with_page_view(mut self, view: Arc<PageView>) -> Self {
        self.api.extensions.insert(Arc::clone(&view));
        self.view = view;
        self
    }

    /// Returns a URL parameter. An empty value counts as absent.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        let found = self.pairs.iter().find(|(known, value)| known == name && !value.is_empty());
        found.map(|(_, value)| value.as_str())
    }

    /// Returns the current URL.
    pub(crate) fn address(&self) -> String {
        address(&self.path, &self.pairs)
    }

    /// Returns the current URL with one parameter replaced. An empty value removes it.
    pub(crate) fn with(&self, name: &str, value: &str) -> String {
        let mut pairs: Vec<(String, String)> =
            self.pairs.iter().filter(|(known, _)| known != name).cloned().collect();
        if !value.is_empty() {
            pairs.push((name.to_owned(), value.to_owned()));
        }
        address(&self.path, &pairs)
    }

    /// Returns the current URL without the given parameters.
    pub(crate) fn without(&self, names: &[&str]) -> String {
        let retained = self.pairs.iter().filter(|(known, _)| !names.contains(&known.as_str()));
        address(&self.path, &retained.cloned().collect::<Vec<_>>())
    }

    /// Renders the hidden field that contains the CSRF token.
    pub(crate) fn csrf_field(&self) -> Markup {
        let proof = self.session.as_ref().map(BrowserSession::csrf_token).unwrap_or_default();
        html! { input type="hidden" name="proof" value=(proof); }
    }
}
