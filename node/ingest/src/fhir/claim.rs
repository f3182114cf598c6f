//! A conditional create has one result however many callers race: who creates says so in the same
//! commit, under a name that all of them find from the condition.
//!
//! Claims are numbered. A condition that finds nothing although there are claims is about a
//! resource that was deleted, changed or erased: the next number is free then, and no claim is ever
//! in the way. A claim holds a digest and nothing else, so none has to go with the resource.

use std::collections::BTreeSet;

use actors_matching::identity::PatientIdentifier;
use actors_patient::limits::IDENTIFIERS_MAX;
use actors_runtime::{Precondition, SubmitError};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::MessageDigest;
use schema_types::patient::Identifier;
use serde_json::Value;

use super::identified;
use super::index;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::request::pairs;

/// How often something is tried again that another request was faster with.
pub(crate) const RACES_MAX: usize = 32;

/// Whether another request was faster, so that this one had no effect and can be tried again.
pub(crate) fn is_raced(error: &SubmitError) -> bool {
    *error == SubmitError::Precondition || error.was_given_back()
}

/// What goes into the commit that creates a resource.
#[derive(Debug, Clone)]
pub(crate) struct CreateClaim {
    pub(crate) row: Mutation,
    pub(crate) precondition: Precondition,
}

/// The claims that were already made by one request, which must not make one twice.
#[derive(Debug, Default)]
pub(crate) struct MadeClaims(BTreeSet<Bytes>);

impl MadeClaims {
    /// Whether this is the first use of the claim.
    pub(crate) fn insert(&mut self, claim: &CreateClaim) -> bool {
        let (Precondition::Absent(key) | Precondition::Present(key)) = &claim.precondition;
        self.0.insert(key.clone())
    }
}

/// The claim on a condition that found nothing in `snapshot`.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn claim(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, condition): (&str, &str),
    resource: &Value,
) -> Result<CreateClaim, ApiError> {
    let mut stated = pairs(condition)?;
    let tokens = stated.iter().filter(|(name, _)| name == "identifier");
    let named = tokens.map(|(_, token)| identity(token, resource)).min();
    let name = named.unwrap_or_else(|| {
        stated.sort();
        // A length first: no other condition begins so.
        stated.iter().map(|(name, value)| format!("{}?{name}={value}\n", value.len())).collect()
    });
    Ok(next_claim(gateway, snapshot, (resource_type, &name)).await?)
}

/// The claims of a new patient record on its record numbers. Of two inputs that create a record for
/// one number at the same time, by whatever interface, one fails and makes the identity decision
/// again (ID-1).
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn number_claims(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    identifiers: &[Identifier],
) -> Result<Vec<CreateClaim>, SubmitError> {
    let parsed = identifiers.iter().take(IDENTIFIERS_MAX).filter_map(|one| {
        let parsed = PatientIdentifier::new(one, String::new());
        (!parsed.is_placeholder()).then(|| (parsed.kind().is_record_number(), one.value.expose()))
    });
    let values: BTreeSet<(bool, &String)> = parsed.collect();
    let has_record_number = values.iter().any(|(is_record_number, _)| *is_record_number);
    let mut claims = Vec::new();
    for (_, value) in values.into_iter().filter(|(is_number, _)| *is_number == has_record_number) {
        // Without the authority, which has several names.
        let name = format!("number\n{value}");
        claims.push(next_claim(gateway, snapshot, ("Patient", &name)).await?);
    }
    Ok(claims)
}

async fn next_claim(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, name): (&str, &str),
) -> Result<CreateClaim, SubmitError> {
    let digest = MessageDigest::of(name.as_bytes());
    let claims =
        || keys::index("fhir-claim", gateway.tenant.as_str()).text(resource_type).bytes(&digest.0);
    let prefix = claims().finish();
    let newest = RangeQuery::backward(KeyRange::prefix(&prefix), 1).read(snapshot).await?;
    let number = match newest.first() {
        Some((key, _)) => {
            let last = TupleReader::new(&key[prefix.len()..]).unsigned();
            last.map_err(|_| SubmitError::Damaged { place: "fhir claim".to_owned() })? + 1
        }
        None => 0,
    };
    let key = claims().unsigned(number).finish();
    let precondition = Precondition::Absent(key.clone());
    Ok(CreateClaim { row: Mutation::set(key, Bytes::new()), precondition })
}

/// A condition's identifier in one spelling: that of the resource when it carries it.
fn identity(token: &str, resource: &Value) -> String {
    let (system, value) = match token.split_once('|') {
        Some((system, value)) => (Some(system), value),
        None => (None, token),
    };
    let is_same = |stated: &str| {
        system.is_none_or(|system| identified::spellings(system).iter().any(|one| one == stated))
    };
    let mut carried = index::identifiers(resource).into_iter();
    let carried = carried.find(|(stated, number)| *number == value && is_same(stated));
    let system = carried.map_or(system.unwrap_or_default(), |(stated, _)| stated);
    let spelling = identified::spellings(system).into_iter().next().unwrap_or_default();
    format!("{}\n{value}{spelling}", value.len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn callers_who_mean_the_same_agree_on_a_name() {
        let body = json!({ "identifier": [{ "system": "urn:oid:1.2", "value": "5" }] });
        let name = identity("1.2|5", &body);
        assert_eq!(name, identity("urn:oid:1.2|5", &body));
        assert_eq!(name, identity("5", &body));
        for other in ["urn:x|5", "1.2|6", "|5"] {
            assert_ne!(name, identity(other, &body), "{other}");
        }
        assert_ne!(identity("a|12", &Value::Null), identity("2a|1", &Value::Null));
    }
}
