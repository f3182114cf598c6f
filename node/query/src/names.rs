//! Looks up entity kinds and columns by name, and suggests the closest name for an unknown one.

use schema_types::ids::EntityKind;
use schema_types::live::{Column, columns};
use strsim::levenshtein;

const KINDS: [(&str, EntityKind); 3] = [
    ("patients", EntityKind::Patient),
    ("devices", EntityKind::Device),
    ("facilities", EntityKind::Facility),
];
/// The maximum edit distance of a suggestion.
const DISTANCE_MAX: usize = 4;

/// Returns the entity kind named in a `from` clause.
pub(crate) fn kind(name: &str) -> Option<EntityKind> {
    let name = name.to_ascii_lowercase();
    KINDS.iter().find(|(known, _)| *known == name).map(|(_, kind)| *kind)
}

/// Looks up a column by name or alias, ignoring case.
pub(crate) fn column(kind: EntityKind, name: &str) -> Option<&'static Column> {
    let name = name.to_ascii_lowercase();
    let is_it = |column: &&Column| column.name == name || column.aliases.contains(&name.as_str());
    columns(kind).iter().find(is_it)
}

/// Returns whether `name` is an entity kind or a column of any kind.
pub(crate) fn is_known(name: &str) -> bool {
    KINDS.iter().any(|(known, kind)| *known == name || column(*kind, name).is_some())
}

/// Returns the column name closest to an unknown name.
pub(crate) fn nearest_column(kind: EntityKind, name: &str) -> Option<&'static str> {
    let names = columns(kind).iter().flat_map(|one| one.aliases.iter().chain([&one.name]));
    nearest(name, names.copied())
}

/// Returns the candidate closest to `name`, if any is close enough.
pub(crate) fn nearest(
    name: &str,
    words: impl Iterator<Item = &'static str>,
) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    words
        .map(|word| (levenshtein(&name, word), !word.starts_with(&name), word))
        .filter(|(distance, _, word)| *distance <= DISTANCE_MAX.min(word.len() / 2))
        .min()
        .map(|(_, _, word)| word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_lookup_ignores_case() {
        assert_eq!(column(EntityKind::Patient, "SPO2").unwrap().name, "oxygen_saturation");
        assert_eq!(kind("Patients"), Some(EntityKind::Patient));
        assert_eq!(column(EntityKind::Device, "heart_rate"), None);
    }

    #[test]
    fn the_nearest_name_is_found() {
        let cases = [
            ("hart_rate", Some("heart_rate")),
            ("news", Some("news2")),
            ("lactat", Some("lactate")),
            ("wardd", Some("ward")),
            ("completely_different", None),
        ];
        for (name, expected) in cases {
            assert_eq!(nearest_column(EntityKind::Patient, name), expected, "{name}");
        }
    }
}
