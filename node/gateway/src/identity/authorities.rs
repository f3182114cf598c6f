//! Assigning authorities and their aliases. Senders write a namespace, an OID or a URI, in any
//! letter case. Aliases are learned from fields that contain two names, or configured by operators.
//! This module contains only data; [`super::Registry`] caches it.

use std::collections::BTreeMap;

use schema_hl7::typed::AuthorityNames;

/// URI prefixes that only indicate the kind of name that follows.
const PREFIXES: [&str; 3] = ["urn:oid:", "urn:medulla:authority:", "oid:"];

/// The separator between a facility and an authority name that is local to that facility.
const WITHIN: char = '\u{1}';

/// The aliases of all assigning authorities.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Authorities {
    /// Maps a normalised name, optionally scoped to a facility, to the authority's canonical name.
    roots: BTreeMap<String, String>,
}

/// Normalises an authority name by removing differences in case, whitespace, prefix and trailing
/// slashes.
pub(crate) fn normalise_name(name: &str) -> String {
    let text = match name.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => name.to_ascii_lowercase(),
        false => name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase(),
    };
    let bare = PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix));
    bare.unwrap_or(&text).trim_end_matches('/').to_owned()
}

impl Authorities {
    /// Adds an alias as read from the store: the normalised `name` and its canonical name `root`.
    pub fn insert(&mut self, name: String, root: String) {
        self.roots.insert(name, root);
    }

    /// Returns the number of aliases that are mapped to a canonical name.
    pub fn name_count(&self) -> usize {
        self.roots.len()
    }

    fn root<'a>(&'a self, plain: &'a str) -> &'a str {
        self.roots.get(plain).map_or(plain, String::as_str)
    }

    /// Returns the canonical name of the authority that a facility refers to by `name`.
    pub fn root_within(&self, name: &str, facility: &str) -> String {
        let name = normalise_name(name);
        let local = self.roots.get(&format!("{}{WITHIN}{name}", normalise_name(facility)));
        local.cloned().unwrap_or_else(|| self.root(&name).to_owned())
    }

    /// Returns whether two names denote the same authority.
    pub fn are_same(&self, one: &str, other: &str) -> bool {
        let (one, other) = (normalise_name(one), normalise_name(other));
        one == other || self.root(&one) == self.root(&other)
    }

    /// Returns the canonical name for any alias of an authority.
    pub fn canonical_name(&self, name: &str) -> String {
        self.root(&normalise_name(name)).to_owned()
    }

    /// Returns the FHIR system URI of an authority, if it has one.
    pub fn uri(&self, name: &str) -> Option<String> {
        let name = normalise_name(name);
        let root = self.root(&name);
        let is_oid = root.contains('.') && root.bytes().all(|b| b.is_ascii_digit() || b == b'.');
        match (is_oid, root.contains(':')) {
            (true, _) => Some(format!("urn:oid:{root}")),
            (false, true) => Some(root.to_owned()),
            (false, false) => None,
        }
    }

    /// Returns the new alias and canonical name, if any, implied by a field that has both a
    /// namespace and a universal id. If another authority already uses the namespace, the alias is
    /// scoped to the facility.
    pub fn discovered_alias(
        &self,
        names: &AuthorityNames,
        facility: &str,
    ) -> Option<(String, String)> {
        let (namespace, universal) =
            (normalise_name(&names.namespace), normalise_name(&names.universal));
        let root = self.root(&universal).to_owned();
        if self.root_within(&namespace, facility) == root {
            return None;
        }
        let is_free = !self.roots.contains_key(&namespace);
        let local = || format!("{}{WITHIN}{namespace}", normalise_name(facility));
        Some((if is_free { namespace } else { local() }, root))
    }

    /// Returns whether a facility's namespace denotes a different authority than the universal id
    /// sent with it.
    pub fn means_another(&self, names: &AuthorityNames, facility: &str) -> bool {
        let root = self.root_within(&names.namespace, facility);
        self.uri(&root).is_some() && !self.are_same(&root, &names.universal)
    }

    /// Returns every learned or configured alias as the name, the facility it is scoped to (or an
    /// empty string), and the canonical name.
    pub fn names(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.roots.iter().map(|(name, root)| {
            let (facility, name) = name.split_once(WITHIN).unwrap_or(("", name));
            (name, facility, root.as_str())
        })
    }

    /// Returns the alias and canonical name to store when an operator declares two names
    /// equivalent. Returns `None` if they already are, or if `name` is the canonical name of other
    /// aliases.
    pub fn declared_alias(&self, name: &str, same_as: &str) -> Option<(String, String)> {
        let (name, same_as) = (normalise_name(name), normalise_name(same_as));
        let root = self.root(&same_as).to_owned();
        let is_root_of_others = self.roots.values().any(|other| *other == name);
        let is_known = self.root(&name) == root;
        (!is_known && !is_root_of_others).then_some((name, root))
    }

    /// Returns the system under which an identifier is stored. This is the system as sent, unless
    /// the sender's facility uses that name for a different authority than other facilities do.
    pub fn stored_system(&self, system: &str, facility: &str) -> String {
        let root = self.root_within(system, facility);
        if root == self.root(&normalise_name(system)) { system.to_owned() } else { root }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(namespace: &str, universal: &str) -> AuthorityNames {
        AuthorityNames { namespace: namespace.to_owned(), universal: universal.to_owned() }
    }

    #[test]
    fn all_aliases_denote_the_same_authority() {
        let mut known = Authorities::default();
        let (name, root) =
            known.discovered_alias(&names("NORTH", "1.2.276.0.76.3.1"), "NORTH").unwrap();
        known.insert(name, root);
        for other in ["north", " North ", "1.2.276.0.76.3.1", "urn:oid:1.2.276.0.76.3.1"] {
            assert!(known.are_same("NORTH", other), "{other}");
        }
        assert!(!known.are_same("NORTH", "SOUTH"));
        assert_eq!(known.uri("North").as_deref(), Some("urn:oid:1.2.276.0.76.3.1"));
        assert_eq!(known.uri("SOUTH"), None);
        assert_eq!(known.discovered_alias(&names("NORTH", "1.2.276.0.76.3.1"), "NORTH"), None);
    }

    #[test]
    fn two_hospitals_may_use_the_same_namespace() {
        let mut known = Authorities::default();
        for (universal, facility) in [("1.2.1", "EAST"), ("1.2.2", "WEST")] {
            let (name, root) = known.discovered_alias(&names("MRN", universal), facility).unwrap();
            known.insert(name, root);
        }
        assert_eq!(known.stored_system("MRN", "EAST"), "MRN");
        assert_eq!(known.stored_system("MRN", "WEST"), "1.2.2");
        assert!(known.are_same("MRN", "1.2.1"));
        assert!(!known.are_same("MRN", "1.2.2"));
    }
}
