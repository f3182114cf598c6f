//! Evaluates search parameters against a single resource, for the filter of a SMART scope. They
//! have the same meaning as in a search, except that a chain also sees resources that the caller
//! may not read.

use std::sync::Arc;

use actors_core::Authority;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::identity::SourceCatalog;
use schema_fhir_r4::search::Condition;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::loader::{FoundMatch, SearchLoader, index_of};
use super::units::convert_to_search_units;
use super::{Searcher, normalise};

/// Conditions that must all be met. The methods return boxed futures because they are mutually
/// recursive with search.
pub(crate) struct Criteria {
    conditions: Vec<Condition>,
    reads_texts: bool,
    known: Arc<SourceCatalog>,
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
            let mut query = normalise::parse(&searcher, Some(resource_type), pairs).await?;
            let library = SearchLoader::open(&searcher).await?;
            normalise::resolve_patient_names(&library, &mut query).await?;
            let reads_texts = pairs.iter().any(|(name, _)| name == "_text" || name == "_content");
            let known = Arc::clone(&library.authorities);
            Ok(Self { conditions: query.conditions, reads_texts, known })
        }
        .boxed()
    }

    /// Returns whether a resource meets the conditions. The resource does not have to be stored.
    pub(crate) fn matches<'a>(
        &'a self,
        gateway: &'a Gateway,
        owner: &'a EntityId,
        resource: &'a Value,
    ) -> BoxFuture<'a, Result<bool, ApiError>> {
        async move {
            let indexed = index_of(resource, owner, "", self.reads_texts, &self.known);
            let mut others = Vec::new();
            for condition in &self.conditions {
                let Condition::Own(criterion) = condition else {
                    others.push(condition);
                    continue;
                };
                if !criterion.holds(
                    convert_to_search_units(criterion, &indexed).as_ref().unwrap_or(&indexed),
                ) {
                    return Ok(false);
                }
            }
            if others.is_empty() {
                return Ok(true);
            }
            let node = node();
            let searcher = Searcher::new(gateway, &node, "");
            let library = SearchLoader::open(&searcher).await?;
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
