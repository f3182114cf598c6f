//! `_typeFilter`: search queries, of which a resource must match at least one for its type.

use std::collections::{BTreeMap, BTreeSet};

use node_gateway::error::ApiError;
use node_gateway::query_string;
use schema_fhir_r4::search::{Condition, Handling, Modifier, Query, Summary, index};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

/// The queries, by resource type.
#[derive(Default)]
pub(super) struct Filters(BTreeMap<&'static str, Vec<Vec<Condition>>>);

/// Splits a parameter into queries. Commas separate queries but also occur within values, so a
/// comma starts a new query only if a resource type and `?` follow it.
pub(super) fn split(text: &str) -> Vec<String> {
    let begins_query = |rest: &str| {
        let name = rest.split('?').next().unwrap_or_default();
        name.len() < rest.len() && schema_fhir::tables::resource_type(name).is_some()
    };
    let mut queries: Vec<String> = Vec::new();
    for part in text.split(',') {
        match queries.last_mut().filter(|_| !begins_query(part)) {
            Some(query) => {
                query.push(',');
                query.push_str(part);
            }
            None => queries.push(part.to_owned()),
        }
    }
    queries
}

/// Parses queries such as `Observation?code=8867-4`.
pub(super) fn read(queries: &[String]) -> Result<Filters, ApiError> {
    let mut filters = Filters::default();
    for text in queries {
        let refused = |reason: String| {
            ApiError::new(ErrorCode::FhirSearchParameter, format!("_typeFilter: {reason}"))
        };
        let Some((of, conditions)) = text.split_once('?') else {
            return Err(refused(
                "expected a resource type, followed by ? and search parameters".to_owned(),
            ));
        };
        let of = node_repository::path::parse_resource_type(of)?;
        // A query from a URL is already decoded, but one from a body may not be.
        let pairs = query_string::pairs(&conditions.replace(' ', "+"))?;
        let query = Query::parse(Some(of), &pairs, Handling::Strict);
        let query = query.map_err(|problem| refused(problem.to_string()))?;
        let has_more = !query.sort.is_empty()
            || !query.includes.is_empty()
            || !query.elements.is_empty()
            || query.count.is_some()
            || query.total.is_some()
            || query.summary != Summary::False;
        if has_more {
            return Err(refused("only search conditions are allowed".to_owned()));
        }
        if !query.conditions.iter().all(is_local) {
            let reason = "chains and value sets are not supported here";
            return Err(refused(reason.to_owned()));
        }
        filters.0.entry(of).or_default().push(query.conditions);
    }
    Ok(filters)
}

/// Returns whether a condition can be evaluated on the resource alone.
fn is_local(condition: &Condition) -> bool {
    match condition {
        Condition::Own(criterion) => match criterion.modifier {
            Modifier::In | Modifier::NotIn | Modifier::Above | Modifier::Below => false,
            Modifier::None
            | Modifier::Missing(_)
            | Modifier::Exact
            | Modifier::Contains
            | Modifier::Text
            | Modifier::Not
            | Modifier::OfType
            | Modifier::Identifier
            | Modifier::Other
            | Modifier::Ends
            | Modifier::Ordered(_) => true,
        },
        Condition::Chain(_) | Condition::Has(_) => false,
        Condition::All(all) | Condition::Any(all) => all.iter().all(is_local),
        Condition::Not(other) => is_local(other),
    }
}

impl Filters {
    /// Returns the resource types that have queries.
    pub(super) fn types(&self) -> BTreeSet<&'static str> {
        self.0.keys().copied().collect()
    }

    /// Returns whether there are no filters, so that the type alone selects a resource.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether there is a filter for a resource type.
    pub(super) fn has(&self, resource_type: &str) -> bool {
        self.0.contains_key(resource_type)
    }

    /// Returns whether a resource matches one of the queries for its type, or there are none.
    pub(super) fn matches_resource(&self, resource_type: &str, resource: &Value) -> bool {
        let Some(queries) = self.0.get(resource_type) else { return true };
        let resource = index(resource);
        let mut nowhere = |_: &Condition, _: &_| false;
        queries.iter().any(|all| all.iter().all(|one| one.holds(&resource, &mut nowhere)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_comma_separates_queries_and_values() {
        let text = "Observation?code=a,b&status=final,Condition?code=c";
        assert_eq!(split(text), ["Observation?code=a,b&status=final", "Condition?code=c"]);
    }

    #[test]
    fn resource_must_match_one_query_of_its_type() {
        let queries = ["Observation?status=final&code=x", "Observation?status=amended"];
        let filters = read(&queries.map(str::to_owned)).unwrap_or_else(|_| panic!("understood"));
        let holds = |status: &str| {
            let resource = json!({
                "resourceType": "Observation", "status": status,
                "code": { "coding": [{ "code": "x" }] },
            });
            filters.matches_resource("Observation", &resource)
        };
        assert_eq!(["final", "amended", "preliminary"].map(holds), [true, true, false]);
        assert!(filters.matches_resource("Condition", &json!({ "resourceType": "Condition" })));
    }

    #[test]
    fn filters_that_need_other_resources_are_rejected() {
        for query in [
            "Observation?subject.name=x",
            "Observation?code:in=http://x",
            "Observation?_sort=date",
            "Observation?_include=Observation:subject",
            "Observation?nothing=1",
            "Observation",
        ] {
            assert!(read(&[query.to_owned()]).is_err(), "{query}");
        }
    }
}
