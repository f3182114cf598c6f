//! Normalised names of a person.

use std::collections::BTreeSet;

use actors_core::NameKind;
use schema_types::letters::plain;
use schema_types::patient::Demographics;
use schema_types::phi::Phi;

/// Returns a person's normalised family and given names.
#[must_use]
pub fn names(demographics: &Demographics) -> BTreeSet<(NameKind, String)> {
    let Some(name) = demographics.name.value.as_ref().map(Phi::expose) else {
        return BTreeSet::new();
    };
    let given = name.given.iter().map(|name| (NameKind::Given, plain(name)));
    let all = given.chain([(NameKind::Family, plain(&name.family))]);
    all.filter(|(_, name)| !name.is_empty()).collect()
}
