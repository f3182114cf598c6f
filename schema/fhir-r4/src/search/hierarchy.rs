//! Hierarchical reference searches (`:above` and `:below` on nested locations, encounters and
//! similar) and `_list`. These conditions follow references without an explicit chain in the query.

use super::condition::{Condition, Criterion, Modifier, QueryValue, Target};
use super::limits::{ALTERNATIVES_MAX, LEVELS_MAX};
use super::parameters::parameter;
use super::problem::{ProblemKind, SearchProblem};
use super::reader::{Read, Reader};
use super::reference::is_id;
use crate::definitions::SearchParameter;

/// Returns the hierarchical target type of a reference parameter, and the parameter that links its
/// instances to their parents.
fn parent_parameter(
    reader: &Reader<'_>,
    reference: &SearchParameter,
) -> Read<(&'static str, &'static SearchParameter)> {
    let whole = |of: &&'static str| {
        let whole = ["partof", "part-of"].into_iter().find_map(|name| parameter(of, name))?;
        whole.targets.contains(of).then_some((*of, whole))
    };
    let mut found = reference.targets.iter().filter_map(whole);
    match (found.next(), found.next()) {
        (Some(one), None) => Ok(one),
        _ => {
            let reason = ":above and :below require a reference to exactly one type that has a \
                part-of hierarchy";
            Err(reader.problem(ProblemKind::Modifier, reason))
        }
    }
}

const fn own(parameter: &'static SearchParameter, values: Vec<QueryValue>) -> Condition {
    Condition::Own(Criterion { parameter, modifier: Modifier::None, values })
}

/// Builds the `:below` condition: a reference to one of `values` or to one of their descendants.
pub(super) fn below(
    reader: &Reader<'_>,
    reference: &'static SearchParameter,
    values: Vec<QueryValue>,
) -> Read<Condition> {
    let (of, whole) = parent_parameter(reader, reference)?;
    let mut part = own(whole, values.clone());
    for _ in 1..LEVELS_MAX {
        let deeper = Target { reference: whole, types: vec![of], condition: Box::new(part) };
        part = Condition::Any(vec![own(whole, values.clone()), Condition::Chain(deeper)]);
    }
    let part = Target { reference, types: vec![of], condition: Box::new(part) };
    Ok(Condition::Any(vec![own(reference, values), Condition::Chain(part)]))
}

/// Builds the `:above` condition: a reference to one of `values` or to one of their ancestors.
pub(super) fn above(
    reader: &Reader<'_>,
    reference: &'static SearchParameter,
    values: Vec<QueryValue>,
) -> Read<Condition> {
    let (of, whole) = parent_parameter(reader, reference)?;
    let id = |value: &QueryValue| {
        let QueryValue::Reference(requested) = value else { return None };
        let code = Some(requested.id.clone());
        requested.url.is_empty().then_some(QueryValue::Token { system: None, code })
    };
    let ids: Option<Vec<QueryValue>> = values.iter().map(id).collect();
    let Some(ids) = ids else {
        return Err(SearchProblem::value(reader.name, "expected an id or Type/id"));
    };
    let is_one = own(reader.id_parameter()?, ids);
    let has_part = |condition: Condition| {
        Condition::Has(Target { reference: whole, types: vec![of], condition: Box::new(condition) })
    };
    let mut has = has_part(is_one.clone());
    for _ in 1..LEVELS_MAX {
        has = has_part(Condition::Any(vec![is_one.clone(), has]));
    }
    let target = Target { reference, types: vec![of], condition: Box::new(has) };
    Ok(Condition::Any(vec![own(reference, values), Condition::Chain(target)]))
}

/// Builds the `_list` condition: the resource is an item of one of the Lists with these ids.
pub(super) fn in_list(reader: &mut Reader<'_>, value: &str) -> Read<Condition> {
    let ids: Vec<&str> = value.split(',').collect();
    if ids.iter().any(|id| id.starts_with('$')) {
        let reason = "functional lists are not supported: use the id of a List";
        return Err(reader.problem(ProblemKind::NotSupported, reason));
    }
    if ids.len() > ALTERNATIVES_MAX || !ids.iter().all(|id| is_id(id)) {
        return Err(SearchProblem::value(reader.name, "expected the id of a List"));
    }
    let token = |id: &str| QueryValue::Token { system: None, code: Some(id.to_owned()) };
    let condition = own(reader.id_parameter()?, ids.into_iter().map(token).collect());
    let reference = reader.parameter(&["List"], "item")?;
    Ok(Condition::Has(Target { reference, types: vec!["List"], condition: Box::new(condition) }))
}
