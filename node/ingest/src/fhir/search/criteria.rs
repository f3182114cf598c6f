//! Search parameters as a test of a single resource, for the filter of a SMART scope. They mean
//! what they mean in a search, except that a chain also sees resources that the caller may not.

use std::sync::Arc;

use actors_core::Authority;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use schema_r4::search::Condition;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::library::{FoundMatch, Library, index_of};
use super::units::as_asked;
use super::{Searcher, asked};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::identity::Knowledge;

/// Conditions that must all hold. The futures are boxed because a search uses them, and they use a
/// search.
pub(crate) struct Criteria {
    conditions: Vec<Condition>,
    reads_texts: bool,
    known: Arc<Knowledge>,
}

fn node() -> Caller {
    Caller { authority: Authority::Internal, ..Caller::unproven("fhir", "TREAT") }
}

impl Criteria {
    /// Parses decoded names and values, and resolves value sets and patients.
    pub(crate) fn parse<'a>(
        gateway: &'a Gateway,
        resource_type: &'a str,
        pairs: &'a [(String, String)],
    ) -> BoxFuture<'a, Result<Self, ApiError>> {
        async move {
            let node = node();
            let searcher = Searcher::new(gateway, &node, "");
            let mut query = asked::parse(&searcher, Some(resource_type), pairs).await?;
            let library = Library::open(&searcher).await?;
            asked::name_people(&library, &mut query).await?;
            let reads_texts = pairs.iter().any(|(name, _)| name == "_text" || name == "_content");
            let known = Arc::clone(&library.authorities);
            Ok(Self { conditions: query.conditions, reads_texts, known })
        }
        .boxed()
    }

    /// Whether a resource, stored or not, meets the conditions.
    pub(crate) fn matches<'a>(
        &'a self,
        gateway: &'a Gateway,
        owner: &'a EntityId,
        resource: &'a Value,
    ) -> BoxFuture<'a, Result<bool, ApiError>> {
        async move {
            let indexed = index_of((resource, owner), ("", self.reads_texts), &self.known);
            let mut others = Vec::new();
            for condition in &self.conditions {
                let Condition::Own(criterion) = condition else {
                    others.push(condition);
                    continue;
                };
                if !criterion.holds(as_asked(criterion, &indexed).as_ref().unwrap_or(&indexed)) {
                    return Ok(false);
                }
            }
            if others.is_empty() {
                return Ok(true);
            }
            let node = node();
            let searcher = Searcher::new(gateway, &node, "");
            let library = Library::open(&searcher).await?;
            let found = Arc::new(FoundMatch::unversioned(resource, indexed, owner));
            for condition in others {
                if !library.holds(condition, &found).await? {
                    return Ok(false);
                }
            }
            Ok(true)
        }
        .boxed()
    }
}
