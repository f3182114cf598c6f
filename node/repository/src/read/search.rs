//! FHIR search over all stored data, regardless of the interface it was received through. A search
//! parses the query, chooses the most selective index, checks each candidate against the query, and
//! has the owner of each returned resource audit the access (AUD-1). See
//! <https://hl7.org/fhir/R4/search.html>.

mod access;
mod access_paths;
pub(crate) mod audit_log;
pub mod complete;
mod criteria;
mod evaluate;
mod include;
mod loader;
mod lookup;
mod normalise;
mod paging;
mod records;
mod scoped;
mod searchset;
mod sort_cursor;
mod stream;
mod units;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::page_token::Listing;
use schema_fhir::FhirError;
use schema_fhir_r4::definitions::compartment;
use schema_fhir_r4::search::{
    Condition, Criterion, Handling, Modifier, Query, QueryValue, ReferenceValue, Summary, parameter,
};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::{audit_empty_result, check_purpose};

pub(crate) use access::all_rows;
pub use access::{authorise_matches, list_patient_resources, retired_into};
pub(crate) use criteria::Criteria;
pub use loader::FoundMatch;
pub(crate) use loader::SearchLoader;

/// The context of a search: the caller and the base URL for links in the response.
pub struct Searcher<'a> {
    /// The gateway of the tenant.
    pub gateway: &'a Gateway,
    /// The caller who sent the request.
    pub caller: &'a Caller,
    /// The FHIR base URL for links.
    pub base_url: &'a str,
    /// How unknown parameters are handled.
    pub handling: Handling,
    /// Whether the Bundle is sent to a client, which can distinguish warning entries from matches.
    pub takes_warnings: bool,
    /// For the condition of a write, the writing client. Its scopes apply instead of those of
    /// `caller`.
    pub writer: Option<&'a Caller>,
    /// The owners and resource types for which the access has already been checked and audited.
    asked: Mutex<BTreeSet<(EntityId, String)>>,
}

impl<'a> Searcher<'a> {
    /// Creates a search context with strict parameter handling.
    pub const fn new(gateway: &'a Gateway, caller: &'a Caller, base_url: &'a str) -> Self {
        let asked = Mutex::new(BTreeSet::new());
        let (handling, writer) = (Handling::Strict, None);
        Self { gateway, caller, base_url, handling, takes_warnings: false, writer, asked }
    }

    /// Records that an owner has checked and audited access to a resource type.
    pub fn asked(&self, owner: &EntityId, resource_type: &str) {
        let mut asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        asked.insert((owner.clone(), resource_type.to_owned()));
    }

    fn was_audited(&self, owner: &EntityId, resource_type: &str) -> bool {
        let asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        asked.contains(&(owner.clone(), resource_type.to_owned()))
    }

    /// Returns whether the search has not yet made an audited read of any entity.
    pub fn has_no_audited_owner(&self) -> bool {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }
}

/// Returns the `too-costly` error for a search that would scan too many records.
pub fn too_many() -> ApiError {
    let reason = "the search would scan too many records; narrow it";
    FhirError::new(ErrorCode::EntityLimit, "", reason).with_issue_type("too-costly").into()
}

/// The scope of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope<'a> {
    /// One type.
    Type(&'a str),
    /// All types, or those listed in the query.
    All,
    /// A compartment: its type and id, and optionally the one resource type to search in it.
    Compartment(&'a str, &'a str, Option<&'a str>),
}

impl Scope<'_> {
    fn searched(&self) -> Option<&str> {
        match self {
            Scope::Type(of) => Some(of),
            Scope::All => None,
            Scope::Compartment(_, _, of) => *of,
        }
    }

    /// Returns the path used in the Bundle's links.
    fn path(&self) -> String {
        match self {
            Scope::Type(of) => format!("/{of}"),
            Scope::All => String::new(),
            Scope::Compartment(of, id, inner) => format!("/{of}/{id}/{}", inner.unwrap_or("*")),
        }
    }
}

/// Searches resources of one type.
///
/// # Errors
/// Returns `MED-FHIR-004` for any unsupported parameter. Parameters are never silently ignored.
pub async fn search(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
) -> Result<Value, ApiError> {
    search_in(searcher, Scope::Type(resource_type), pairs).await
}

/// Searches resources in the given scope.
///
/// # Errors
/// See [`search`].
pub async fn search_in(
    searcher: &Searcher<'_>,
    scope: Scope<'_>,
    pairs: &[(String, String)],
) -> Result<Value, ApiError> {
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    let name = scope.searched().unwrap_or("Bundle");
    let operation = format!("fhir-search {name}");
    let place = gateway.directory(name);
    let mut query = normalise::parse(searcher, scope.searched(), pairs).await?;
    let mut library = SearchLoader::open(searcher).await?;
    Box::pin(library.check_scopes(scope, &mut query)).await?;
    let log_reader = Box::pin(audit_log::Reader::of_search(searcher, scope)).await?;
    match &log_reader {
        Some(reader) => reader.check(gateway, caller).await?,
        None => check_purpose(gateway, caller, place.clone(), operation.as_str()).await?,
    }
    normalise::resolve_patient_names(&library, &mut query).await?;
    library.dates = normalise::dates(&query);
    let is_text = |(name, _): &(String, String)| matches!(name.as_str(), "_text" | "_content");
    library.reads_texts = query.applied.iter().any(is_text);
    if let Scope::Compartment(of, id, _) = scope {
        restrict_to_compartment(&mut query, of, id);
        if of == "Patient" {
            // Expand each patient in the query to include the records merged into it.
            normalise::resolve_patient_names(&library, &mut query).await?;
        }
    }
    library.narrow_types(&mut query).await?;
    if let Some(reader) = &log_reader
        && let Some(bundle) = Box::pin(audit_log::search(&library, scope, &query, reader)).await?
    {
        return Ok(bundle);
    }
    let mut found = answer(&library, scope, &query).await;
    if let Ok(bundle) = &mut found
        && searcher.takes_warnings
    {
        audit_log::warn_if_omitted(bundle, scope, &query);
    }
    if searcher.has_no_audited_owner() {
        // An empty result also discloses information, so it is audited.
        audit_empty_result(gateway, caller, place, operation.as_str()).await?;
    }
    found
}

async fn answer(
    library: &SearchLoader<'_>,
    scope: Scope<'_>,
    query: &Query,
) -> Result<Value, ApiError> {
    let searcher = library.searcher;
    let is_of_page = |name: &str| matches!(name, "_after" | "_count" | "_offset");
    let asked = query.applied.iter().filter(|(name, _)| !is_of_page(name)).cloned();
    let (asked, what) = (asked.collect::<Vec<_>>(), format!("fhir-search {}", scope.path()));
    let Searcher { gateway, caller, .. } = searcher;
    let listing = Listing { gateway, caller, what: &what, pairs: &asked };
    let after = match &query.after {
        Some(token) => Some(listing.decode_token(token).await?),
        None => None,
    };
    let page = Box::pin(library.page(query, after)).await?;
    let next = match &page.next {
        Some(place) => Some(listing.encode_token(place).await?),
        None => None,
    };
    let matches = authorise_matches(searcher, page.matches).await?;
    let included = Box::pin(library.included(&query.includes, &matches)).await?;
    let included = authorise_matches(searcher, included).await?;
    let is_counted = query.summary == Summary::Count;
    let links = searchset::Links { path: scope.path(), next: next.filter(|_| !is_counted) };
    let mut bundle = searchset::bundle(searcher, query, page.total, links, &matches, &included);
    if library.is_reindexing && searcher.takes_warnings {
        searchset::warn_of_reindexing(&mut bundle);
    }
    Ok(bundle)
}

/// Returns the ids of the non-deleted resources of a type that match a query.
///
/// # Errors
/// Fails like [`search`], and if more than `matches_max` resources match.
pub(crate) async fn matches(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
    matches_max: usize,
) -> Result<Vec<String>, ApiError> {
    let found = find_matching(searcher, resource_type, pairs, matches_max).await?;
    Ok(found.iter().map(|one| one.indexed.id.clone()).collect())
}

/// Returns the non-deleted resources of a type that match a query. They must pass through
/// [`authorise_matches`] before any of their content is disclosed.
///
/// # Errors
/// Fails like [`search`], and if more than `matches_max` resources match.
pub async fn find_matching(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
    matches_max: usize,
) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
    let mut query = normalise::parse(searcher, Some(resource_type), pairs).await?;
    let library = SearchLoader::open(searcher).await?;
    Box::pin(library.check_scopes(Scope::Type(resource_type), &mut query)).await?;
    normalise::resolve_patient_names(&library, &mut query).await?;
    Box::pin(library.all(&query.types, &query, matches_max)).await
}

/// Returns a Patient resource if the caller may read it, and audits the access.
///
/// # Errors
/// Fails if the store cannot be read or the patient record rejects the read.
pub async fn read_visible_patient(
    searcher: &Searcher<'_>,
    id: &str,
) -> Result<Option<Value>, ApiError> {
    let library = SearchLoader::open(searcher).await?;
    let found = library.named("Patient", id).await?;
    let found = authorise_matches(searcher, found.into_iter().collect()).await?;
    Ok(found.first().map(|one| one.resource.clone()))
}

/// Restricts a query to the compartment of a resource.
fn restrict_to_compartment(query: &mut Query, of: &str, id: &str) {
    let to = ResourceKey { resource_type: of.to_owned(), id: id.to_owned() };
    query.types.retain(|kind| !compartment(of, kind).is_empty() || *kind == of);
    if query.types.is_empty() {
        let all = schema_fhir_r4::definitions::resource_types().iter();
        query.types = all.filter(|kind| !compartment(of, kind).is_empty()).copied().collect();
    }
    let mut about = Vec::new();
    for kind in &query.types {
        for code in compartment(of, kind) {
            let Some(parameter) = parameter(kind, code) else { continue };
            let is_known = |one: &Condition| {
                let Condition::Own(known) = one else { return false };
                known.parameter.code == parameter.code
            };
            if !about.iter().any(is_known) {
                let values = vec![reference_to(&to)];
                about.push(Condition::Own(Criterion {
                    parameter,
                    modifier: Modifier::None,
                    values,
                }));
            }
        }
    }
    query.conditions.push(Condition::Any(about));
}

/// Returns the search value that matches references to a resource.
fn reference_to(key: &ResourceKey) -> QueryValue {
    let ResourceKey { resource_type, id } = key.clone();
    QueryValue::Reference(ReferenceValue { resource_type, id, ..ReferenceValue::default() })
}
