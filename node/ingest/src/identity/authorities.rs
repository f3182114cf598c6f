//! Assigning authorities and their aliases. Senders write a namespace, an OID or a URI, in any
//! case; which names mean the same authority is learned from fields that carry two of them, or
//! stated by operators. Pure data; [`super::Registry`] keeps it.

use std::collections::BTreeMap;

use schema_hl7::typed::AuthorityNames;

/// Prefixes of URIs that only say what kind of name follows.
const PREFIXES: [&str; 3] = ["urn:oid:", "urn:medulla:authority:", "oid:"];

/// What separates a facility from a name that only it has for an authority.
const WITHIN: char = '\u{1}';

/// The names of all authorities.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Authorities {
    /// A plain name, perhaps within a facility, and the name that stands for the authority.
    roots: BTreeMap<String, String>,
}

/// A name without what differs between spellings of it.
pub(crate) fn plain(name: &str) -> String {
    let text = match name.bytes().all(|byte| byte.is_ascii_graphic()) {
        true => name.to_ascii_lowercase(),
        false => name.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase(),
    };
    let bare = PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix));
    bare.unwrap_or(&text).trim_end_matches('/').to_owned()
}

impl Authorities {
    /// Adds a name as it is kept.
    pub(crate) fn insert(&mut self, name: String, root: String) {
        self.roots.insert(name, root);
    }

    pub(crate) fn len(&self) -> usize {
        self.roots.len()
    }

    fn root<'a>(&'a self, plain: &'a str) -> &'a str {
        self.roots.get(plain).map_or(plain, String::as_str)
    }

    /// What stands for the authority that a facility calls by this name.
    pub(crate) fn root_within(&self, name: &str, facility: &str) -> String {
        let name = plain(name);
        let local = self.roots.get(&format!("{}{WITHIN}{name}", plain(facility)));
        local.cloned().unwrap_or_else(|| self.root(&name).to_owned())
    }

    /// Whether two names are one authority's.
    pub(crate) fn are_same(&self, one: &str, other: &str) -> bool {
        let (one, other) = (plain(one), plain(other));
        one == other || self.root(&one) == self.root(&other)
    }

    /// One name for an authority, whatever it is called.
    pub(crate) fn one_name(&self, name: &str) -> String {
        self.root(&plain(name)).to_owned()
    }

    /// The URI by which FHIR names an authority, if one is known.
    pub(crate) fn uri(&self, name: &str) -> Option<String> {
        let name = plain(name);
        let root = self.root(&name);
        let is_oid = root.contains('.') && root.bytes().all(|b| b.is_ascii_digit() || b == b'.');
        match (is_oid, root.contains(':')) {
            (true, _) => Some(format!("urn:oid:{root}")),
            (false, true) => Some(root.to_owned()),
            (false, false) => None,
        }
    }

    /// What there is to remember of two names that a field gives to one authority: a name and what
    /// stands for it. Where another authority has the namespace already, it is the facility's own.
    pub(crate) fn learned(
        &self,
        names: &AuthorityNames,
        facility: &str,
    ) -> Option<(String, String)> {
        let (namespace, universal) = (plain(&names.namespace), plain(&names.universal));
        let root = self.root(&universal).to_owned();
        if self.root_within(&namespace, facility) == root {
            return None;
        }
        let is_free = !self.roots.contains_key(&namespace);
        let local = || format!("{}{WITHIN}{namespace}", plain(facility));
        Some((if is_free { namespace } else { local() }, root))
    }

    /// Whether a facility's namespace stands for another authority than the universal id with it.
    pub(crate) fn means_another(&self, names: &AuthorityNames, facility: &str) -> bool {
        let root = self.root_within(&names.namespace, facility);
        self.uri(&root).is_some() && !self.are_same(&root, &names.universal)
    }

    /// Every name that was learned or stated: the name, the facility whose own it is or nothing,
    /// and what stands for the authority.
    pub(crate) fn names(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.roots.iter().map(|(name, root)| {
            let (facility, name) = name.split_once(WITHIN).unwrap_or(("", name));
            (name, facility, root.as_str())
        })
    }

    /// What there is to keep when somebody states that two names are one authority's: a name and
    /// what stands for it. `None` when that is known, or when other names rest on the first one.
    pub(crate) fn stated(&self, name: &str, same_as: &str) -> Option<(String, String)> {
        let (name, same_as) = (plain(name), plain(same_as));
        let root = self.root(&same_as).to_owned();
        let is_root_of_others = self.roots.values().any(|other| *other == name);
        let is_known = self.root(&name) == root;
        (!is_known && !is_root_of_others).then_some((name, root))
    }

    /// The system under which an identifier is kept: as it was sent, unless the sender's facility
    /// calls another authority by that name than all others do.
    pub(crate) fn kept_system(&self, system: &str, facility: &str) -> String {
        let root = self.root_within(system, facility);
        if root == self.root(&plain(system)) { system.to_owned() } else { root }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(namespace: &str, universal: &str) -> AuthorityNames {
        AuthorityNames { namespace: namespace.to_owned(), universal: universal.to_owned() }
    }

    #[test]
    fn an_authority_is_one_under_all_its_names() {
        let mut known = Authorities::default();
        let (name, root) = known.learned(&names("NORTH", "1.2.276.0.76.3.1"), "NORTH").unwrap();
        known.insert(name, root);
        for other in ["north", " North ", "1.2.276.0.76.3.1", "urn:oid:1.2.276.0.76.3.1"] {
            assert!(known.are_same("NORTH", other), "{other}");
        }
        assert!(!known.are_same("NORTH", "SOUTH"));
        assert_eq!(known.uri("North").as_deref(), Some("urn:oid:1.2.276.0.76.3.1"));
        assert_eq!(known.uri("SOUTH"), None);
        assert_eq!(known.learned(&names("NORTH", "1.2.276.0.76.3.1"), "NORTH"), None);
    }

    #[test]
    fn two_hospitals_may_use_one_word_for_their_own_numbers() {
        let mut known = Authorities::default();
        for (universal, facility) in [("1.2.1", "EAST"), ("1.2.2", "WEST")] {
            let (name, root) = known.learned(&names("MRN", universal), facility).unwrap();
            known.insert(name, root);
        }
        assert_eq!(known.kept_system("MRN", "EAST"), "MRN");
        assert_eq!(known.kept_system("MRN", "WEST"), "1.2.2");
        assert!(known.are_same("MRN", "1.2.1"));
        assert!(!known.are_same("MRN", "1.2.2"));
    }
}
