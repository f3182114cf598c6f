//! Subscription filters: search conditions that can be evaluated from the changed resource alone.

use node_gateway::query_string::pairs;
use schema_fhir_r4::definitions::SearchKind;
use schema_fhir_r4::search::{
    Condition, Criterion, Handling, IndexedResource, Modifier, Query, Summary,
};

/// The conditions on resources of one type.
#[derive(Clone)]
pub struct Filter {
    pub resource_type: &'static str,
    conditions: Vec<Condition>,
}

impl Filter {
    /// Parses search criteria of the form `Type?name=value&...`. `base` is this server's URL, which
    /// references may contain.
    ///
    /// # Errors
    /// Returns a message, without the search values, if the criteria cannot be evaluated.
    pub fn read(criteria: &str, base: &str) -> Result<Self, String> {
        let (name, query) = criteria.split_once('?').unwrap_or((criteria, ""));
        let name = name.strip_prefix(base).unwrap_or(name).trim_start_matches('/');
        Self::of(name, query, base)
    }

    /// Parses a topic filter: search criteria (`Type?name=value`), `name=value` for the topic's
    /// resource types, or `Type.name=value`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Filter::read`].
    pub(crate) fn of_topic(text: &str, types: &[&str], base: &str) -> Result<Vec<Self>, String> {
        let value_at = text.find('=').unwrap_or(text.len());
        let name = text.get(..value_at).unwrap_or_default();
        if name.contains('?') || (value_at == text.len() && !text.is_empty()) {
            return Ok(vec![Self::read(text, base)?]);
        }
        let begins_with_type = name.chars().next().is_some_and(|first| first.is_ascii_uppercase());
        if let Some((of, _)) = name.split_once('.').filter(|_| begins_with_type) {
            let query = text.get(of.len() + 1..).unwrap_or_default();
            return Ok(vec![Self::of(of, query, base)?]);
        }
        if types.is_empty() {
            let reason = "a filter for this topic must specify the resource type, as in \
                Observation?code=...";
            return Err(reason.to_owned());
        }
        types.iter().map(|of| Self::of(of, text, base)).collect()
    }

    fn of(name: &str, query: &str, base: &str) -> Result<Self, String> {
        let pairs = pairs(query).map_err(|error| error.message)?;
        let read = Query::parse(Some(name), &pairs, Handling::Strict).map_err(|problem| {
            let of = if problem.parameter.is_empty() { "" } else { ": " };
            format!("{}{of}{}", problem.parameter, problem.reason)
        })?;
        let is_about_answers = !read.sort.is_empty()
            || read.count.is_some()
            || read.offset > 0
            || read.after.is_some()
            || read.total.is_some()
            || read.summary != Summary::default()
            || !read.elements.is_empty()
            || !read.includes.is_empty();
        if is_about_answers {
            let reason = "a filter may contain only conditions; results cannot be sorted, counted \
                or included";
            return Err(reason.to_owned());
        }
        read.conditions.iter().try_for_each(check_self_contained)?;
        let resource_type = read.types.first().copied().unwrap_or_default();
        let conditions =
            read.conditions.into_iter().map(|one| relative_to_base(one, base)).collect();
        Ok(Self { resource_type, conditions })
    }

    /// Returns whether a resource of the filter's type matches.
    pub fn is_met_by(&self, resource: &IndexedResource) -> bool {
        self.conditions.iter().all(|condition| condition.holds(resource, &mut |_, _| false))
    }
}

/// Rejects conditions that depend on other resources or on terminology.
fn check_self_contained(condition: &Condition) -> Result<(), String> {
    match condition {
        Condition::Own(criterion) => check_criterion_self_contained(criterion),
        Condition::Chain(_) | Condition::Has(_) => {
            let reason = "conditions on other resources (chains and _has) are not supported in a \
                subscription";
            Err(reason.to_owned())
        }
        Condition::All(all) | Condition::Any(all) => all.iter().try_for_each(check_self_contained),
        Condition::Not(other) => check_self_contained(other),
    }
}

fn check_criterion_self_contained(criterion: &Criterion) -> Result<(), String> {
    let parameter = criterion.parameter;
    let is_token = parameter.kind == SearchKind::Token;
    let needs_terms = match criterion.modifier {
        Modifier::In | Modifier::NotIn => true,
        Modifier::Above | Modifier::Below => is_token,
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
        | Modifier::Ordered(_) => false,
    };
    if needs_terms || parameter.expression.is_empty() {
        return Err(format!("{} cannot be evaluated from the resource alone", parameter.code));
    }
    Ok(())
}

/// Makes absolute references to this server equivalent to relative ones.
fn relative_to_base(condition: Condition, base: &str) -> Condition {
    let mut condition = condition;
    condition.visit(&mut |criterion| {
        for wanted in &mut criterion.values {
            if let schema_fhir_r4::search::QueryValue::Reference(reference) = wanted {
                *reference = reference.clone().relative_to_server(base);
            }
        }
    });
    condition
}
