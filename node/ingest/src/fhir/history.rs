//! History of a resource, a type and everything (FHIR R4, section 3.1.0.13): the newest version
//! first, in pages that go on by time. Access is judged and on record for each owner that is shown.

mod entries;
mod question;
mod timeline;

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use entries::{HistoryPage, bundle};
use question::HistoryQuestion;
use schema_types::clinical::ResourceKey;
use serde_json::Value;

use super::path::{key, known_type};
use super::prefer::Preferences;
use super::respond::{HttpResult, base_url, check_accept, finish, json_response};
use super::scopes::{READ, SEARCH, Scopes};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::pages::Listing;

/// The paths of histories.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/_history", get(get_all))
        .route("/fhir/{type}/_history", get(get_type))
        .route("/fhir/{type}/{id}/_history", get(get_resource))
}

/// Of what the history is.
pub(super) enum HistoryOf {
    All,
    Type(&'static str),
    Resource(ResourceKey),
}

impl HistoryOf {
    /// The history that a URL in a bundle asks for, with its query.
    pub(super) fn from_url(url: &str) -> Option<(Self, &str)> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
        let of = match parts.as_slice() {
            ["_history"] => Self::All,
            [name, "_history"] => Self::Type(known_type(name).ok()?),
            [name, id, "_history"] => Self::Resource(key(name, id).ok()?),
            _ => return None,
        };
        Some((of, query))
    }

    /// The path below the address of the interface.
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

async fn get_all(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(answer(&app, &asked, Ok(HistoryOf::All)).await)
}

async fn get_type(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(answer(&app, &asked, known_type(&name).map(HistoryOf::Type)).await)
}

async fn get_resource(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    asked: RequestHead,
) -> Response {
    finish(answer(&app, &asked, key(&name, &id).map(HistoryOf::Resource)).await)
}

async fn answer(
    app: &Arc<App>,
    asked: &RequestHead,
    of: Result<HistoryOf, ApiError>,
) -> HttpResult {
    check_accept(asked)?;
    let is_lenient = Preferences::of(&asked.headers).is_lenient;
    let who = (&app.gateway, &asked.caller);
    let base_url = base_url(app, asked);
    let bundle = Box::pin(history(who, &base_url, &of?, (&asked.pairs, is_lenient))).await?;
    Ok(json_response(200, &bundle))
}

/// A page of a history as a Bundle.
///
/// # Errors
/// 400 for a parameter that histories do not have, 404 for a resource that never was.
pub(super) async fn history(
    (gateway, caller): (&Gateway, &Caller),
    base_url: &str,
    of: &HistoryOf,
    (pairs, is_lenient): (&[(String, String)], bool),
) -> Result<Value, ApiError> {
    let question = HistoryQuestion::read(pairs, is_lenient)?;
    let what = of.path();
    let listing = Listing { gateway, caller, what: &what, pairs: &question.stated };
    let after = match &question.after {
        Some(token) => Some(question::place(&listing.place(token).await?)?),
        None => None,
    };
    let scopes = Scopes::of(gateway, caller);
    let page: HistoryPage = match of {
        HistoryOf::Resource(key) => {
            scopes.require(&key.resource_type, READ).await?;
            timeline::of_resource((gateway, caller), key.clone(), &question, after).await?
        }
        HistoryOf::Type(name) => {
            scopes.require(name, SEARCH).await?;
            timeline::of_types((gateway, caller), &[name], &question, after).await?
        }
        HistoryOf::All => {
            let names = scopes.require_types(&[], SEARCH).await?;
            timeline::of_types((gateway, caller), &names, &question, after).await?
        }
    };
    let next = match page.next {
        Some(place) => Some(listing.text(&question::place_bytes(place)).await?),
        None => None,
    };
    Ok(bundle(&format!("{base_url}/{what}"), base_url, (pairs, next), page))
}
