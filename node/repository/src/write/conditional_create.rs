//! Makes concurrent conditional creates produce a single resource. The request that creates the
//! resource also writes a claim row in the same commit, under a key that every competing request
//! derives from the condition.
//!
//! The claims for one condition are numbered. If a condition matches nothing although claims exist,
//! the resource was deleted, changed or erased. A new create then claims the next number, so an old
//! claim never blocks it. A claim contains only a digest, so it does not have to be removed with
//! the resource.

use std::collections::BTreeSet;

use actors_matching::identity::PatientIdentifier;
use actors_patient::limits::IDENTIFIERS_MAX;
use actors_runtime::{Precondition, SubmitError};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::query_string::pairs;
use node_gateway::resource_index;
use schema_types::ids::MessageDigest;
use schema_types::patient::Identifier;
use serde_json::Value;

use crate::identifier;

/// Maximum number of attempts for a write that conflicts with concurrent requests.
pub const CONFLICT_ATTEMPTS_MAX: usize = 32;

/// Returns whether the request lost a race with another request, in which case it had no effect and
/// can be retried.
pub(crate) fn is_lost_race(error: &SubmitError) -> bool {
    *error == SubmitError::Precondition || error.should_resubmit()
}

/// The claim row and precondition to add to the commit that creates a resource.
#[derive(Debug, Clone)]
pub struct CreateClaim {
    /// The mutation that writes the claim row.
    pub row: Mutation,
    /// The precondition that detects a concurrent claim.
    pub precondition: Precondition,
}

/// The claims that a request has already made. A request must not make the same claim twice.
#[derive(Debug, Default)]
pub struct UsedClaims(BTreeSet<Bytes>);

impl UsedClaims {
    /// Adds the claim and returns whether this is its first use.
    pub fn insert(&mut self, claim: &CreateClaim) -> bool {
        let (Precondition::Absent(key) | Precondition::Present(key)) = &claim.precondition;
        self.0.insert(key.clone())
    }
}

/// Builds the claim for a condition that matched nothing in `snapshot`.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn claim(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    condition: &str,
    resource: &Value,
) -> Result<CreateClaim, ApiError> {
    let mut stated = pairs(condition)?;
    let tokens = stated.iter().filter(|(name, _)| name == "identifier");
    let named = tokens.map(|(_, token)| canonical_identifier(token, resource)).min();
    let name = named.unwrap_or_else(|| {
        stated.sort();
        // The length prefix keeps the encoding of different conditions distinct.
        stated.iter().map(|(name, value)| format!("{}?{name}={value}\n", value.len())).collect()
    });
    Ok(next_claim(gateway, snapshot, resource_type, &name).await?)
}

/// Builds the claims with which a new patient record reserves its record numbers. If two inputs
/// create a record for the same number concurrently, through any interface, one of them fails and
/// repeats patient matching (ID-1).
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn number_claims(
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
        // The assigning authority is omitted because it can have several names.
        let name = format!("number\n{value}");
        claims.push(next_claim(gateway, snapshot, "Patient", &name).await?);
    }
    Ok(claims)
}

async fn next_claim(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    name: &str,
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

/// Returns the canonical form of a condition's identifier, using the system from the resource if
/// the resource has that identifier.
fn canonical_identifier(token: &str, resource: &Value) -> String {
    let (system, value) = match token.split_once('|') {
        Some((system, value)) => (Some(system), value),
        None => (None, token),
    };
    let is_same = |stated: &str| {
        system.is_none_or(|system| identifier::spellings(system).iter().any(|one| one == stated))
    };
    let mut carried = resource_index::identifiers(resource).into_iter();
    let carried = carried.find(|(stated, number)| *number == value && is_same(stated));
    let system = carried.map_or(system.unwrap_or_default(), |(stated, _)| stated);
    let spelling = identifier::spellings(system).into_iter().next().unwrap_or_default();
    format!("{}\n{value}{spelling}", value.len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn equivalent_identifiers_have_the_same_canonical_form() {
        let body = json!({ "identifier": [{ "system": "urn:oid:1.2", "value": "5" }] });
        let name = canonical_identifier("1.2|5", &body);
        assert_eq!(name, canonical_identifier("urn:oid:1.2|5", &body));
        assert_eq!(name, canonical_identifier("5", &body));
        for other in ["urn:x|5", "1.2|6", "|5"] {
            assert_ne!(name, canonical_identifier(other, &body), "{other}");
        }
        assert_ne!(
            canonical_identifier("a|12", &Value::Null),
            canonical_identifier("2a|1", &Value::Null)
        );
    }
}
