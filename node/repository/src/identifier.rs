//! Patient lookup by business identifier. All identifier resolution in the FHIR interface goes
//! through this module, which handles the alternative names of an assigning authority.

use std::collections::BTreeSet;

use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity::{self, Authorities};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::Identifier;

/// The prefix of an OID written as a URI.
const OID: &str = "urn:oid:";

/// Returns the patients that have an identifier. If `system` is `None`, any assigning authority
/// matches.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn patients(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    system: Option<&str>,
    value: &str,
) -> Result<BTreeSet<EntityId>, SubmitError> {
    let known = identity::knowledge(gateway).await?;
    let is_of =
        |assigner: &str| system.is_none_or(|system| known.authorities.are_same(system, assigner));
    let rows = query::by_identifier_with_system(snapshot, &gateway.tenant, value).await?;
    let named = rows.into_iter().filter(|(assigner, _)| is_of(assigner)).map(|(_, entity)| entity);
    Ok(named.filter(|entity| entity.kind() == EntityKind::Patient).collect())
}

/// Replaces each assigning authority with its URI, as FHIR expects, if the URI is known.
pub fn name_by_uri(known: &Authorities, identifiers: &mut [Identifier]) {
    for identifier in identifiers {
        if let Some(uri) = known.uri(&identifier.system) {
            identifier.system = uri;
        }
    }
}

/// Returns the equivalent forms of an identifier system: `urn:oid:1.2.3` and `1.2.3` are the same.
pub(crate) fn spellings(system: &str) -> Vec<String> {
    let is_oid = |text: &str| {
        let mut arcs = text.split('.');
        text.contains('.')
            && arcs.all(|arc| !arc.is_empty() && arc.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let plain = system.strip_prefix(OID).unwrap_or(system);
    if is_oid(plain) {
        vec![plain.to_owned(), format!("{OID}{plain}")]
    } else {
        vec![system.to_owned()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_oid_has_two_spellings() {
        let both = ["1.2.3", "urn:oid:1.2.3"];
        assert_eq!(spellings("1.2.3"), both);
        assert_eq!(spellings("urn:oid:1.2.3"), both);
        for other in ["", "OWN", "http://a/1.2.3", "42", "1..2", "urn:oid:x"] {
            assert_eq!(spellings(other), [other], "{other}");
        }
    }
}
