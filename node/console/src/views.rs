//! Tracks pages that have been sent but whose event stream has not connected yet. A page and its
//! stream together count as one access to each record shown (AUD-1).

use std::sync::{Arc, PoisonError};

use actors_runtime::PageView;

use crate::limits::VIEWS_MAX;
use crate::shell::state::{SentPage, Views};
use crate::visit::Visit;

pub(crate) fn owner_key(visit: &Visit) -> (Option<String>, &'static str) {
    (visit.api.token.clone(), visit.api.purpose)
}

impl Views {
    /// Registers a page and returns the ID with which its event stream claims it.
    pub(crate) fn register_page(&self, visit: &Visit) -> String {
        let mut bytes = [0; 12];
        visit.shell.settings.rng.fill(&mut bytes);
        let name = hex::encode(bytes);
        let sent =
            SentPage { name: name.clone(), whose: owner_key(visit), view: Arc::clone(&visit.view) };
        let mut pages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pages.push_back(sent);
        if pages.len() > VIEWS_MAX {
            pages.pop_front();
        }
        name
    }

    /// Removes and returns the page with this ID, if it was rendered for the same session and
    /// purpose.
    pub(crate) fn claim_page(&self, name: &str, visit: &Visit) -> Option<Arc<PageView>> {
        let mut pages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_it = |sent: &SentPage| sent.name == name && sent.whose == owner_key(visit);
        let place = pages.iter().position(is_it)?;
        pages.remove(place).map(|sent| sent.view)
    }
}
