//! The history interaction for a resource, a type or the whole system (FHIR R4, section 3.1.0.13).
//! Versions are returned latest first and paged by time. Access is authorised and audited for each
//! owner in the result. See <https://hl7.org/fhir/R4/http.html#history>.

pub mod entries;
mod parameters;
mod timeline;

use entries::{HistoryPage, bundle};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::page_token::Listing;
use parameters::HistoryParameters;
use schema_types::clinical::ResourceKey;
use serde_json::Value;

use super::scopes::{READ, SEARCH, Scopes};
use crate::path::{key, parse_resource_type};

/// The scope of a history request.
pub enum HistoryScope {
    /// All resources.
    All,
    /// All resources of one type.
    Type(&'static str),
    /// One resource.
    Resource(ResourceKey),
}

impl HistoryScope {
    /// Parses a history URL in a bundle entry into its scope and query string.
    pub(crate) fn from_url(url: &str) -> Option<(Self, &str)> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
        let of = match parts.as_slice() {
            ["_history"] => Self::All,
            [name, "_history"] => Self::Type(parse_resource_type(name).ok()?),
            [name, id, "_history"] => Self::Resource(key(name, id).ok()?),
            _ => return None,
        };
        Some((of, query))
    }

    /// Returns the path relative to the FHIR base URL.
    fn path(&self) -> String {
        match self {
            Self::All => "_history".to_owned(),
            Self::Type(name) => format!("{name}/_history"),
            Self::Resource(ResourceKey { resource_type, id }) => {
                format!("{resource_type}/{id}/_history")
            }
        }
    }
}

/// Returns one page of a history as a Bundle.
///
/// # Errors
/// Fails with 400 for an unsupported parameter, and with 404 for a resource that never existed.
pub async fn history(
    gateway: &Gateway,
    caller: &Caller,
    base_url: &str,
    of: &HistoryScope,
    pairs: &[(String, String)],
    is_lenient: bool,
) -> Result<Value, ApiError> {
    let question = HistoryParameters::read(pairs, is_lenient)?;
    let what = of.path();
    let listing = Listing { gateway, caller, what: &what, pairs: &question.stated };
    let after = match &question.after {
        Some(token) => Some(parameters::decode_cursor(&listing.decode_token(token).await?)?),
        None => None,
    };
    let scopes = Scopes::of(gateway, caller);
    let page: HistoryPage = match of {
        HistoryScope::Resource(key) => {
            scopes.require(&key.resource_type, READ).await?;
            timeline::of_resource(gateway, caller, key.clone(), &question, after).await?
        }
        HistoryScope::Type(name) => {
            scopes.require(name, SEARCH).await?;
            timeline::of_types(gateway, caller, &[name], &question, after).await?
        }
        HistoryScope::All => {
            let names = scopes.require_types(&[], SEARCH).await?;
            timeline::of_types(gateway, caller, &names, &question, after).await?
        }
    };
    let next = match page.next {
        Some(place) => Some(listing.encode_token(&parameters::encode_cursor(place)).await?),
        None => None,
    };
    Ok(bundle(&format!("{base_url}/{what}"), base_url, pairs, next, page))
}
