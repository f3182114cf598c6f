//! Fetches all pages of a search for operations that need the complete result. Exceeding the limit
//! is an error; results are never silently truncated.

use node_gateway::error::ApiError;
use node_gateway::query_string;
use serde_json::Value;

use super::{Searcher, search, too_many};

/// Returns the entries of a searchset Bundle whose search mode is `match`.
pub fn matches(bundle: &Value) -> impl Iterator<Item = &Value> {
    let entries = bundle["entry"].as_array().into_iter().flatten();
    entries.filter(|entry| entry["search"]["mode"] == "match")
}

/// Returns the token of the next page, if there is one.
///
/// # Errors
/// Fails if the query string of the `next` link is invalid.
pub fn next_page(bundle: &Value) -> Result<Option<String>, ApiError> {
    let mut links = bundle["link"].as_array().into_iter().flatten();
    let next = links.find(|link| link["relation"] == "next");
    let Some((_, query)) = next.and_then(|link| link["url"].as_str()?.split_once('?')) else {
        return Ok(None);
    };
    let after = query_string::pairs(query)?.into_iter().find(|(name, _)| name == "_after");
    Ok(after.map(|(_, token)| token))
}

/// Returns all matching resources.
///
/// # Errors
/// Fails if the search fails, and with a too-costly error if there are more than `most` matches.
pub async fn all(
    searcher: &Searcher<'_>,
    resource_type: &str,
    mut pairs: Vec<(String, String)>,
    most: usize,
) -> Result<Vec<Value>, ApiError> {
    pairs.push(("_count".to_owned(), "1000".to_owned()));
    let mut found = Vec::new();
    loop {
        let bundle = Box::pin(search(searcher, resource_type, &pairs)).await?;
        found.extend(matches(&bundle).map(|entry| entry["resource"].clone()));
        let Some(next) = next_page(&bundle)? else { return Ok(found) };
        if found.len() >= most {
            return Err(too_many());
        }
        pairs.retain(|(name, _)| name != "_after");
        pairs.push(("_after".to_owned(), next));
    }
}
