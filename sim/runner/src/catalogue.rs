//! The catalogue of planted bugs: deliberate defects that the simulator must detect. It is embedded
//! from `mutations/` at compile time.

use serde::Deserialize;

/// One planted bug.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Mutation {
    pub(crate) id: String,
    pub(crate) area: String,
    pub(crate) invariant: String,
    pub(crate) held_out: bool,
    #[serde(default)]
    pub(crate) maybe_equivalent: Option<String>,
}

#[derive(Deserialize)]
struct File {
    mutation: Vec<Mutation>,
}

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        const FILES: &[&str] = &[$(include_str!(concat!("../mutations/", $name, ".toml"))),*];
    };
}

files!(
    "01-fencing",
    "02-log",
    "03-fsync",
    "04-once",
    "05-outbox",
    "06-timers",
    "07-hand-off",
    "08-audit",
    "09-merge",
    "10-scores",
    "11-alerts",
    "12-raft",
    "13-routing",
    "14-passivation",
    "15-order-limits-time",
    "16-mixed",
    "17-unseen",
    "18-third",
    "19-fourth",
    "20-fifth",
    "21-sixth",
    "22-seventh",
    "23-eighth",
);

/// Returns all planted bugs, in file order.
///
/// # Errors
/// Fails if a file does not have the format described in the directory's README.
pub(crate) fn all() -> anyhow::Result<Vec<Mutation>> {
    let mut all = Vec::new();
    for file in FILES {
        all.extend(toml::from_str::<File>(file)?.mutation);
    }
    Ok(all)
}

/// Returns the bugs with the given ids, or all bugs if `ids` is empty.
///
/// # Errors
/// Fails if an id is not in the catalogue, since a bug that was never planted cannot be found.
pub(crate) fn select_by_ids(ids: &[String]) -> anyhow::Result<Vec<Mutation>> {
    let all = all()?;
    if let Some(unknown) = ids.iter().find(|id| all.iter().all(|one| one.id != **id)) {
        anyhow::bail!("the catalogue has no bug named {unknown}");
    }
    Ok(all.into_iter().filter(|one| ids.is_empty() || ids.contains(&one.id)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_bug_id_is_an_error() {
        let named = |id: &str| select_by_ids(&[id.to_owned()]);
        assert_eq!(named("fence-not-compared").unwrap().len(), 1);
        assert!(named("no-such-bug").is_err());
    }

    #[test]
    fn the_catalogue_is_large_and_some_of_it_is_held_out() {
        let all = all().unwrap();
        let held_out = all.iter().filter(|mutation| mutation.held_out).count();
        assert!(all.len() >= 60);
        assert!(held_out >= 20, "{held_out} of {}", all.len());
    }
}
