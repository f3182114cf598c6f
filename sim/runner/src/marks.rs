//! Coverage marks: the rare branches that a sweep must reach, embedded from `marks.toml` at compile
//! time.

use std::collections::BTreeMap;

use serde::Deserialize;

/// A branch that must be reached.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequiredMark {
    pub(crate) name: String,
    pub(crate) reason: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    mark: Vec<RequiredMark>,
}

/// Returns all required marks, in file order.
///
/// # Errors
/// Fails if the file is malformed.
pub(crate) fn required() -> anyhow::Result<Vec<RequiredMark>> {
    Ok(toml::from_str::<File>(include_str!("../marks.toml"))?.mark)
}

/// Returns the required marks that were never reached.
pub(crate) fn unseen(
    required: Vec<RequiredMark>,
    seen: &BTreeMap<String, u64>,
) -> Vec<RequiredMark> {
    let is_unseen = |one: &RequiredMark| seen.get(&one.name).is_none_or(|count| *count == 0);
    required.into_iter().filter(is_unseen).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_file_parses_and_each_entry_has_a_reason() {
        let required = required().unwrap();
        assert!(!required.is_empty());
        assert!(required.iter().all(|one| !one.name.is_empty() && !one.reason.is_empty()));
    }

    #[test]
    fn only_a_count_above_zero_is_seen() {
        let of = |name: &str| RequiredMark { name: name.to_owned(), reason: "rare".to_owned() };
        let seen = BTreeMap::from([("a".to_owned(), 2), ("b".to_owned(), 0)]);
        let left = unseen(vec![of("a"), of("b"), of("c")], &seen);
        assert_eq!(left, [of("b"), of("c")]);
    }
}
