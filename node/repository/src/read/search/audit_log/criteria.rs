//! Resolves the patients and principals in an audit log search. Auditors may not read patient
//! records, so identifiers and merges are resolved here without an access check on the patient.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::query::by_identifier_with_system;
use node_gateway::error::ApiError;
use schema_fhir::FhirError;
use schema_fhir_r4::search::{Condition, Criterion, Modifier, Query, QueryValue, Target};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityKind;

use crate::patient_reference;
use crate::read::search::{SearchLoader, reference_to, too_many};
use crate::read::trail::Trail;

/// Maximum number of patient records that one search may refer to (LIM-1).
const NAMED_RECORDS_MAX: usize = 256;

/// Replaces chained patient identifier parameters with references, and adds the records merged into
/// each patient. Returns the keys of all records that the query then refers to. If the caller is a
/// patient with the records `own`, identifiers of other patients are treated as unknown.
///
/// # Errors
/// Fails with 400 for other chains and for `_has`, because they would match only through resources
/// that the caller may read.
pub(super) async fn resolve_patients(
    library: &SearchLoader<'_>,
    query: &mut Query,
    own: Option<&BTreeSet<String>>,
) -> Result<BTreeSet<String>, ApiError> {
    let gateway = library.searcher.gateway;
    let mut names = BTreeSet::new();
    for condition in &mut query.conditions {
        resolve_chains(library, own, condition).await?;
        condition.visit(&mut |criterion| {
            names.extend(criterion.values.iter().filter_map(|one| patient_of(criterion, one)));
        });
    }
    let (mut keys_by_name, mut named) = (BTreeMap::new(), BTreeSet::new());
    for name in names {
        let patient =
            patient_reference::resolve_patient_id_in(gateway, &library.snapshot, &name).await?;
        let records = Trail::of(gateway, &patient).await?.records;
        let keys: Vec<String> = records.iter().map(|record| record.key().to_owned()).collect();
        named.extend(keys.iter().cloned());
        keys_by_name.insert(name, keys);
        if named.len() > NAMED_RECORDS_MAX {
            return Err(too_many());
        }
    }
    for condition in &mut query.conditions {
        condition.visit(&mut |criterion| {
            let names = criterion.values.iter().filter_map(|one| patient_of(criterion, one));
            let keys = names.filter_map(|name| keys_by_name.get(&name)).flatten();
            let keys: BTreeSet<&String> = keys.collect();
            let by_identifier = criterion.modifier == Modifier::Identifier;
            let system = criterion.values.iter().find_map(|one| {
                let QueryValue::Token { system, .. } = one else { return None };
                system.clone()
            });
            criterion.values.extend(keys.into_iter().map(|key| match by_identifier {
                true => QueryValue::Token { system: system.clone(), code: Some(key.clone()) },
                false => reference(key),
            }));
        });
    }
    Ok(named)
}

fn reference(key: &str) -> QueryValue {
    reference_to(&ResourceKey { resource_type: "Patient".to_owned(), id: key.to_owned() })
}

async fn resolve_chains(
    library: &SearchLoader<'_>,
    own: Option<&BTreeSet<String>>,
    condition: &mut Condition,
) -> Result<(), ApiError> {
    match condition {
        Condition::Own(_) => {}
        Condition::Chain(target) => {
            let mut criterion = chain_as_references(library, target).await?;
            if let Some(own) = own {
                let is_own =
                    |one: &_| matches!(one, QueryValue::Reference(to) if own.contains(&to.id));
                criterion.values.retain(is_own);
            }
            *condition = Condition::Own(criterion);
        }
        Condition::Has(_) => return Err(unsupported("_has")),
        Condition::All(all) | Condition::Any(all) => {
            for one in all {
                Box::pin(resolve_chains(library, own, one)).await?;
            }
        }
        Condition::Not(other) => Box::pin(resolve_chains(library, own, other)).await?,
    }
    Ok(())
}

async fn chain_as_references(
    library: &SearchLoader<'_>,
    chain: &Target,
) -> Result<Criterion, ApiError> {
    let rejection = || unsupported(chain.reference.code);
    let Condition::Own(inner) = &*chain.condition else { return Err(rejection()) };
    if chain.types != ["Patient"] || inner.modifier != Modifier::None {
        return Err(rejection());
    }
    let (gateway, authorities) = (library.searcher.gateway, &library.authorities.authorities);
    let mut values = Vec::new();
    for wanted in &inner.values {
        let QueryValue::Token { system, code: Some(code) } = wanted else {
            return Err(rejection());
        };
        match inner.parameter.code {
            "_id" => values.push(reference(code)),
            "identifier" => {
                for (stored, entity) in
                    by_identifier_with_system(&library.snapshot, &gateway.tenant, code).await?
                {
                    // Account and member numbers are indexed as `authority#TYPE`.
                    let untyped = stored.rsplit_once('#').map_or(&*stored, |(name, _)| name);
                    let is_of_system = system.as_ref().is_none_or(|system| {
                        [&*stored, untyped].iter().any(|one| authorities.are_same(system, one))
                    });
                    if is_of_system && entity.kind() == EntityKind::Patient {
                        values.push(reference(entity.key()));
                    }
                }
            }
            _ => return Err(rejection()),
        }
    }
    Ok(Criterion { parameter: chain.reference, modifier: Modifier::None, values })
}

fn unsupported(parameter: &str) -> ApiError {
    let reason = "the audit log supports no _has, and no chains except patient.identifier=VALUE \
                  and patient._id=ID";
    let error = FhirError::new(ErrorCode::FhirSearchParameter, parameter, reason);
    error.with_status(400).with_issue_type("not-supported").into()
}

/// Finds the first criterion that every match must meet and whose search values can all be
/// converted by the function `name`. Returns the converted values.
pub(super) fn required(
    query: &Query,
    name: fn(&Criterion, &QueryValue) -> Option<String>,
) -> Option<BTreeSet<String>> {
    query.conditions.iter().find_map(|condition| {
        // A compartment is represented as a disjunction of parameters.
        let only = if let Condition::Any(any) = condition
            && let [only] = &any[..]
        {
            only
        } else {
            condition
        };
        let Condition::Own(criterion) = only else { return None };
        let names = criterion.values.iter().map(|one| name(criterion, one));
        names.collect::<Option<_>>().filter(|_| !matches!(criterion.modifier, Modifier::Missing(_)))
    })
}

/// Returns the patient key in a search value. Patients are the only audit entities that have an id.
pub(super) fn patient_of(criterion: &Criterion, wanted: &QueryValue) -> Option<String> {
    let code = criterion.parameter.code;
    if let (Modifier::Identifier, QueryValue::Token { code: key, .. }) =
        (&criterion.modifier, wanted)
    {
        return key.clone().filter(|_| code == "patient");
    }
    let QueryValue::Reference(to) = wanted else { return None };
    let is_patient = matches!(code, "patient" | "entity")
        && matches!(to.resource_type.as_str(), "Patient" | "")
        && to.url.is_empty();
    (is_patient && criterion.modifier == Modifier::None && !to.id.is_empty()).then(|| to.id.clone())
}

/// Returns the principal or source in a search value.
pub(super) fn agent_of(criterion: &Criterion, wanted: &QueryValue) -> Option<String> {
    if criterion.parameter.code != "agent" {
        return None;
    }
    if let (Modifier::None, QueryValue::Reference(to)) = (&criterion.modifier, wanted) {
        // Names such as `ISSUER#sub` and `mllp:LAB|NORTH` are parsed as URLs.
        let name = if to.url.is_empty() { &to.id } else { &to.url };
        let separator = if to.version.is_empty() { "" } else { "|" };
        return Some(format!("{name}{separator}{}", to.version));
    }
    let (Modifier::Identifier, QueryValue::Token { code, .. }) = (&criterion.modifier, wanted)
    else {
        return None;
    };
    code.clone()
}
