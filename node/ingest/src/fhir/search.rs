//! Search over everything that is stored, whatever interface it came by. A query is read, the way
//! that finds the fewest resources is taken, each of them is looked at, and whoever keeps what is
//! shown has the look audited (AUD-1).

mod access;
mod asked;
pub(crate) mod audit_log;
mod criteria;
mod gather;
mod include;
mod judge;
mod library;
mod lookup;
mod records;
mod scoped;
mod searchset;
mod sorted;
mod stream;
mod units;
mod ways;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use schema_fhir::FhirError;
use schema_r4::definitions::compartment;
use schema_r4::search::{
    Condition, Criterion, Handling, Modifier, Query, ReferenceValue, Summary, Wanted, parameter,
};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::read::{check_purpose, disclose_nobody};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::pages::Listing;

pub(crate) use access::{all_rows, ask_patient, retired_into, shown};
pub(crate) use criteria::Criteria;
pub(crate) use library::{FoundMatch, Library};

/// Who searches, and under which URL the answer's links stand.
pub(crate) struct Searcher<'a> {
    pub(crate) gateway: &'a Gateway,
    pub(crate) caller: &'a Caller,
    pub(crate) base_url: &'a str,
    /// What becomes of parameters that there are not.
    pub(crate) handling: Handling,
    /// Whether the Bundle goes to a client, which can tell a warning from a match.
    pub(super) takes_warnings: bool,
    /// For the condition of a write: the client, whose scopes apply instead of those of `caller`.
    pub(super) writer: Option<&'a Caller>,
    /// Who was asked for which type, and so recorded the access.
    asked: Mutex<BTreeSet<(EntityId, String)>>,
}

impl<'a> Searcher<'a> {
    pub(crate) const fn new(gateway: &'a Gateway, caller: &'a Caller, base_url: &'a str) -> Self {
        let asked = Mutex::new(BTreeSet::new());
        let (handling, writer) = (Handling::Strict, None);
        Self { gateway, caller, base_url, handling, takes_warnings: false, writer, asked }
    }

    /// Notes that an entity was asked, and so recorded the access.
    pub(crate) fn asked(&self, owner: &EntityId, resource_type: &str) {
        let mut asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        asked.insert((owner.clone(), resource_type.to_owned()));
    }

    fn was_asked(&self, owner: &EntityId, resource_type: &str) -> bool {
        let asked = self.asked.lock().unwrap_or_else(PoisonError::into_inner);
        asked.contains(&(owner.clone(), resource_type.to_owned()))
    }

    pub(super) fn asked_nobody(&self) -> bool {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }
}

pub(crate) fn too_many() -> ApiError {
    let reason = "the search would look at too many records; narrow it";
    FhirError::new(ErrorCode::EntityLimit, "", reason).with_issue_type("too-costly").into()
}

/// What is searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// One type.
    Type(&'a str),
    /// All types, or those that the query names.
    All,
    /// What is about one resource, of one type or of all.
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

    /// The path of the links.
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
/// `MED-FHIR-004` for anything that is not supported; nothing is ever ignored.
pub(crate) async fn search(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
) -> Result<Value, ApiError> {
    search_in(searcher, Scope::Type(resource_type), pairs).await
}

/// Searches resources.
///
/// # Errors
/// As [`search`].
pub(crate) async fn search_in(
    searcher: &Searcher<'_>,
    scope: Scope<'_>,
    pairs: &[(String, String)],
) -> Result<Value, ApiError> {
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    let name = scope.searched().unwrap_or("Bundle");
    let operation = format!("fhir-search {name}");
    let place = (gateway.directory(name), operation.as_str());
    let mut query = asked::parse(searcher, scope.searched(), pairs).await?;
    let mut library = Library::open(searcher).await?;
    Box::pin(library.check_scopes(scope, &mut query)).await?;
    let log_reader = Box::pin(audit_log::Reader::of_search(searcher, scope)).await?;
    match &log_reader {
        Some(reader) => reader.check(gateway, caller).await?,
        None => check_purpose(gateway, caller, place.clone()).await?,
    }
    asked::name_people(&library, &mut query).await?;
    library.dates = asked::dates(&query);
    let is_text = |(name, _): &(String, String)| matches!(name.as_str(), "_text" | "_content");
    library.reads_texts = query.applied.iter().any(is_text);
    if let Scope::Compartment(of, id, _) = scope {
        within(&mut query, of, id);
        if of == "Patient" {
            // A patient includes the records that are merged with it.
            asked::name_people(&library, &mut query).await?;
        }
    }
    library.narrow_types(&mut query).await?;
    if let Some(reader) = &log_reader
        && let Some(bundle) = Box::pin(audit_log::search(&library, (scope, &query), reader)).await?
    {
        return Ok(bundle);
    }
    let mut found = answer(&library, scope, &query).await;
    if let Ok(bundle) = &mut found
        && searcher.takes_warnings
    {
        audit_log::warn_if_omitted(bundle, scope, &query);
    }
    if searcher.asked_nobody() {
        // That nobody was found is an answer too.
        disclose_nobody(gateway, caller, place).await?;
    }
    found
}

async fn answer(library: &Library<'_>, scope: Scope<'_>, query: &Query) -> Result<Value, ApiError> {
    let searcher = library.searcher;
    let is_of_page = |name: &str| matches!(name, "_after" | "_count" | "_offset");
    let asked = query.applied.iter().filter(|(name, _)| !is_of_page(name)).cloned();
    let (asked, what) = (asked.collect::<Vec<_>>(), format!("fhir-search {}", scope.path()));
    let Searcher { gateway, caller, .. } = searcher;
    let listing = Listing { gateway, caller, what: &what, pairs: &asked };
    let after = match &query.after {
        Some(token) => Some(listing.place(token).await?),
        None => None,
    };
    let page = Box::pin(library.page(query, after)).await?;
    let next = match &page.next {
        Some(place) => Some(listing.text(place).await?),
        None => None,
    };
    let matches = shown(searcher, page.matches).await?;
    let included = Box::pin(library.included(&query.includes, &matches)).await?;
    let included = shown(searcher, included).await?;
    let is_counted = query.summary == Summary::Count;
    let links = searchset::Links { path: scope.path(), next: next.filter(|_| !is_counted) };
    let mut bundle = searchset::bundle(searcher, query, (page.total, links), (&matches, &included));
    if library.is_reindexing && searcher.takes_warnings {
        searchset::warn_of_reindexing(&mut bundle);
    }
    Ok(bundle)
}

/// Ids of the live resources of a type that a query finds; at most `matches_max`.
///
/// # Errors
/// As [`search`], and when more match.
pub(crate) async fn matches(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
    matches_max: usize,
) -> Result<Vec<String>, ApiError> {
    let found = found(searcher, resource_type, pairs, matches_max).await?;
    Ok(found.iter().map(|one| one.indexed.id.clone()).collect())
}

/// The live resources of a type that a query finds; at most `matches_max`. Nothing of them may be
/// told before [`shown`] let it through.
///
/// # Errors
/// As [`search`], and when more match.
pub(crate) async fn found(
    searcher: &Searcher<'_>,
    resource_type: &str,
    pairs: &[(String, String)],
    matches_max: usize,
) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
    let mut query = asked::parse(searcher, Some(resource_type), pairs).await?;
    let library = Library::open(searcher).await?;
    Box::pin(library.check_scopes(Scope::Type(resource_type), &mut query)).await?;
    asked::name_people(&library, &mut query).await?;
    Box::pin(library.all(&query.types, &query, matches_max)).await
}

/// A person as a Patient, if who asks may see them; the look is audited.
///
/// # Errors
/// When the store cannot be read, or the record refuses.
pub(crate) async fn show_person(
    searcher: &Searcher<'_>,
    id: &str,
) -> Result<Option<Value>, ApiError> {
    let library = Library::open(searcher).await?;
    let found = library.named("Patient", id).await?;
    let found = shown(searcher, found.into_iter().collect()).await?;
    Ok(found.first().map(|one| one.resource.clone()))
}

/// Asks besides that a resource is about another one.
fn within(query: &mut Query, of: &str, id: &str) {
    let to = ResourceKey { resource_type: of.to_owned(), id: id.to_owned() };
    query.types.retain(|kind| !compartment(of, kind).is_empty() || *kind == of);
    if query.types.is_empty() {
        let all = schema_r4::definitions::resource_types().iter();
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

/// What asks for a reference to a resource.
fn reference_to(key: &ResourceKey) -> Wanted {
    let ResourceKey { resource_type, id } = key.clone();
    Wanted::Reference(ReferenceValue { resource_type, id, ..ReferenceValue::default() })
}
