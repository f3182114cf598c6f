//! Builds the searchset Bundle: matches, included resources, warnings about ignored parameters, and
//! paging links.

use std::sync::Arc;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema_fhir::outcome::{IssueSeverity, message};
use schema_fhir_r4::search::{Query, SearchProblem};
use schema_fhir_r4::subset::subset;
use serde_json::{Map, Value, json};

use super::{FoundMatch, Searcher};
use crate::stored;

/// The characters to percent-encode: all except unreserved characters and the separators common in
/// FHIR queries.
const QUERY_ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b':')
    .remove(b'/')
    .remove(b'|')
    .remove(b',');

/// The data needed to build the Bundle's links.
pub(super) struct Links {
    /// The path relative to the FHIR base URL.
    pub(super) path: String,
    /// The token of the next page.
    pub(super) next: Option<String>,
}

/// Builds the Bundle for one page of results.
pub(super) fn bundle(
    searcher: &Searcher<'_>,
    query: &Query,
    total: Option<u64>,
    links: Links,
    matches: &[Arc<FoundMatch>],
    included: &[Arc<FoundMatch>],
) -> Value {
    let mut link = vec![bundle_link("self", searcher.base_url, &links, query, None)];
    let next = links.next.as_deref();
    link.extend(next.map(|_| bundle_link("next", searcher.base_url, &links, query, next)));
    let mut bundle = json!({ "resourceType": "Bundle", "type": "searchset" });
    let match_entries = matches.iter().map(|one| entry(searcher, query, one, "match"));
    let along = included.iter().map(|one| entry(searcher, query, one, "include"));
    let warning = (!query.ignored.is_empty()).then(|| outcome(&query.ignored));
    let entries: Vec<Value> = match_entries.chain(along).chain(warning).collect();
    if let Some(map) = bundle.as_object_mut() {
        if let Some(total) = total {
            map.insert("total".to_owned(), Value::from(total));
        }
        map.insert("link".to_owned(), Value::Array(link));
        if !entries.is_empty() {
            map.insert("entry".to_owned(), Value::Array(entries));
        }
    }
    bundle
}

fn entry(searcher: &Searcher<'_>, query: &Query, found: &FoundMatch, mode: &str) -> Value {
    let resource = stored::for_purpose(found.resource.clone(), &searcher.caller.purpose);
    // `Patient.name` applies only to Patients, and `name` to all types.
    let elements = query.elements.iter().filter_map(|element| match element.split_once('.') {
        Some((of, element)) => (of == found.indexed.resource_type).then(|| element.to_owned()),
        None => Some(element.clone()),
    });
    let resource = subset(resource, query.summary, &elements.collect::<Vec<_>>());
    let part = |name: &str| resource.get(name).and_then(Value::as_str).unwrap_or_default();
    let url = format!("{}/{}/{}", searcher.base_url, part("resourceType"), part("id"));
    let mut entry = Map::new();
    entry.insert("fullUrl".to_owned(), Value::from(url));
    entry.insert("resource".to_owned(), resource);
    entry.insert("search".to_owned(), json!({ "mode": mode }));
    Value::Object(entry)
}

/// Adds the warning that the result may be incomplete (LOSS-1).
pub(super) fn warn_of_reindexing(bundle: &mut Value) {
    let text = "the search index is being completed after an upgrade; some matches may be missing";
    warn(bundle, text);
}

/// Adds a warning that explains why the result is incomplete.
pub(super) fn warn(bundle: &mut Value, text: &str) {
    let outcome = message(text, "incomplete", IssueSeverity::Warning);
    let entry = json!({ "resource": outcome, "search": { "mode": "outcome" } });
    match bundle.get_mut("entry").and_then(Value::as_array_mut) {
        Some(entries) => entries.push(entry),
        None => bundle["entry"] = json!([entry]),
    }
}

/// Builds the OperationOutcome entry that lists the parameters a lenient search ignored.
fn outcome(ignored: &[SearchProblem]) -> Value {
    let issue = |problem: &SearchProblem| {
        let words = format!("{problem}; it was ignored");
        json!({ "severity": "warning", "code": "not-supported", "diagnostics": words })
    };
    let issues: Vec<Value> = ignored.iter().map(issue).collect();
    let outcome = json!({ "resourceType": "OperationOutcome", "issue": issues });
    json!({ "resource": outcome, "search": { "mode": "outcome" } })
}

fn bundle_link(
    relation: &str,
    base: &str,
    links: &Links,
    query: &Query,
    next: Option<&str>,
) -> Value {
    let is_place = |name: &str| name == "_offset" || name == "_after";
    let parameters = query.applied.iter().filter(|(name, _)| next.is_none() || !is_place(name));
    let mut pairs: Vec<String> =
        parameters.map(|(name, value)| format!("{}={}", encode(name), encode(value))).collect();
    pairs.extend(next.map(|token| format!("_after={token}")));
    let mut url = format!("{base}{}", links.path);
    if !pairs.is_empty() {
        url = format!("{url}?{}", pairs.join("&"));
    }
    json!({ "relation": relation, "url": url })
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, QUERY_ENCODE_SET).to_string()
}
