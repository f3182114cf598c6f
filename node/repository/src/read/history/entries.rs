//! Builds the Bundle for a history page. Each version is one entry; a deletion has no resource.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema_fhir::etag;
use schema_fhir::time::render_instant;
use schema_types::clinical::ResourceKey;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::parameters::{AFTER, HistoryCursor};

/// The characters that are percent-encoded in a query string.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A version to include in the response.
pub(super) struct HistoryEntry {
    pub(super) key: ResourceKey,
    pub(super) version: u64,
    pub(super) updated_at: Timestamp,
    /// The resource, or `None` for a deletion.
    pub(super) resource: Option<Value>,
}

/// One page of a history.
#[derive(Default)]
pub struct HistoryPage {
    pub(super) entries: Vec<HistoryEntry>,
    /// The number of entries across all pages, if known.
    pub(super) total: Option<usize>,
    /// The cursor for the next page.
    pub(super) next: Option<HistoryCursor>,
}

/// Builds the history Bundle for one page.
pub fn bundle(
    url: &str,
    base_url: &str,
    pairs: &[(String, String)],
    next: Option<String>,
    page: HistoryPage,
) -> Value {
    let link = |relation: &str, pairs: &[(String, String)]| {
        let sign = if pairs.is_empty() { "" } else { "?" };
        json!({ "relation": relation, "url": format!("{url}{sign}{}", encode_query(pairs)) })
    };
    let mut links = vec![link("self", pairs)];
    if let Some(next) = next {
        let mut onward: Vec<(String, String)> =
            pairs.iter().filter(|(name, _)| name != AFTER).cloned().collect();
        onward.push((AFTER.to_owned(), next));
        links.push(link("next", &onward));
    }
    let mut bundle = json!({ "resourceType": "Bundle", "type": "history", "link": links });
    if let Some(total) = page.total {
        bundle["total"] = Value::from(total);
    }
    if !page.entries.is_empty() {
        let entries = page.entries.into_iter().map(|one| entry(base_url, one));
        bundle["entry"] = Value::Array(entries.collect());
    }
    bundle
}

fn entry(base_url: &str, history_entry: HistoryEntry) -> Value {
    let HistoryEntry { key: ResourceKey { resource_type, id }, version, updated_at, resource } =
        history_entry;
    let (method, status) = match (&resource, version) {
        (None, _) => ("DELETE", "204 No Content"),
        (Some(_), 1) => ("POST", "201 Created"),
        (Some(_), _) => ("PUT", "200 OK"),
    };
    let url =
        if method == "POST" { resource_type.clone() } else { format!("{resource_type}/{id}") };
    let mut entry = json!({ "fullUrl": format!("{base_url}/{resource_type}/{id}") });
    if let Some(resource) = resource {
        entry["resource"] = resource;
    }
    entry["request"] = json!({ "method": method, "url": url });
    entry["response"] = json!({
        "status": status,
        "etag": etag::render(version),
        "lastModified": render_instant(updated_at),
    });
    entry
}

fn encode_query(pairs: &[(String, String)]) -> String {
    let plain = |text: &str| utf8_percent_encode(text, ENCODED).to_string();
    let pairs = pairs.iter().map(|(name, value)| format!("{}={}", plain(name), plain(value)));
    pairs.collect::<Vec<_>>().join("&")
}
