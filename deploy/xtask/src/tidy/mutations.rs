//! Checks the planted bugs used for mutation testing. Every patch must apply to the source, and the
//! source itself must contain no planted bug. The catalogue and the patches must list the same
//! bugs, each once and in the file that the catalogue specifies. Held-out bugs (see `HELD_OUT`)
//! have separate catalogue files. The usefulness of a bug is left to code review.

use std::collections::BTreeMap;

use super::Finding;
use crate::planted;
use crate::repository::{Line, Repository};

const CATALOGUE: &str = "sim/runner/mutations/";
const MACRO: &str = "planted!(\"";
/// The catalogue's `area` values for held-out bugs: the simulator's developers did not read them
/// before the detection rate was measured.
const HELD_OUT: [&str; 7] = ["unseen", "third", "fourth", "fifth", "sixth", "seventh", "eighth"];
const REQUIRED_KEYS: [&str; 7] = ["id", "area", "invariant", "file", "bug", "reveals", "source"];

/// A catalogue entry: its location and its unparsed key-value pairs.
struct Entry<'a> {
    path: &'a str,
    line: usize,
    values: BTreeMap<&'a str, &'a str>,
}

impl Entry<'_> {
    /// Returns the value of `key` without quotes, or an empty string if the key is missing.
    fn unquoted_value(&self, key: &str) -> &str {
        self.values.get(key).map_or("", |value| value.trim_matches('"'))
    }

    fn finding(&self, message: impl Into<String>) -> Finding {
        Finding::new(self.path, self.line, message)
    }
}

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    let patched = apply_patches(repository, &mut findings);
    let mut planted = ids(&patched);
    for (path, places) in bugs_in_source(repository) {
        findings.extend(
            places.map(|line| Finding::new(path, line, "planted bug in the unpatched source")),
        );
    }
    let mut ids: BTreeMap<&str, usize> = BTreeMap::new();
    for (path, text) in repository.texts().filter(|(path, _)| is_catalogue(path)) {
        let entries = entries(path, text);
        findings.extend(entries.iter().flat_map(format_findings));
        for entry in entries {
            let id = entry.values.get("id").map_or("", |id| id.trim_matches('"'));
            let places = planted.remove(id).unwrap_or_default();
            if places.len() != 1 && !ids.contains_key(id) {
                findings.push(entry.finding(format!("{id} is planted {} times", places.len())));
            }
            if places.iter().any(|(file, _)| *file != entry.unquoted_value("file")) {
                findings.push(entry.finding(format!("{id} is planted in another file")));
            }
            *ids.entry(id).or_default() += 1;
        }
    }
    for (id, _) in ids.iter().filter(|(_, count)| **count > 1) {
        findings.push(Finding::new(CATALOGUE, 0, format!("{id} has more than one entry")));
    }
    for (id, places) in planted {
        let message = format!("planted bug {id} is not in {CATALOGUE}");
        let unknown = places.iter().map(|(path, line)| Finding::new(path, *line, message.clone()));
        findings.extend(unknown);
    }
    findings
}

fn is_catalogue(path: &str) -> bool {
    path.starts_with(CATALOGUE) && path.ends_with(".toml")
}

fn entries<'a>(path: &'a str, text: &'a str) -> Vec<Entry<'a>> {
    let mut entries: Vec<Entry<'a>> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if line.trim() == "[[mutation]]" {
            entries.push(Entry { path, line: index + 1, values: BTreeMap::new() });
        } else if let (Some((key, value)), Some(entry)) = (line.split_once('='), entries.last_mut())
        {
            entry.values.insert(key.trim(), value.trim());
        }
    }
    entries
}

fn format_findings(entry: &Entry<'_>) -> Vec<Finding> {
    let mut faults = Vec::new();
    for word in REQUIRED_KEYS.iter().filter(|word| entry.unquoted_value(word).is_empty()) {
        faults.push(entry.finding(format!("the entry has no `{word}`")));
    }
    let wanted = if HELD_OUT.contains(&entry.unquoted_value("area")) { "true" } else { "false" };
    if entry.unquoted_value("held_out") != wanted {
        faults.push(entry.finding(format!("`held_out` must be {wanted} in this area")));
    }
    let name = entry.path.trim_start_matches(CATALOGUE).trim_end_matches(".toml");
    if name.split_once('-').is_none_or(|(_, area)| area != entry.unquoted_value("area")) {
        faults.push(entry.finding("`area` does not match the file name"));
    }
    faults
}

/// Applies each patch and returns the path and patched text of its target file.
fn apply_patches<'a>(
    repository: &'a Repository,
    findings: &mut Vec<Finding>,
) -> Vec<(&'a str, String)> {
    let mut patched = Vec::new();
    for (name, patch) in repository.texts() {
        let Some(path) = planted::target(name) else { continue };
        match planted::apply_patch(repository.text(path).unwrap_or_default(), patch) {
            Ok(text) => patched.push((path, text)),
            Err(error) => {
                let what = format!(
                    "{error}: merge it with `cargo xtask planted edit`, then store it with `save`"
                );
                findings.push(Finding::new(name, 0, what));
            }
        }
    }
    patched
}

/// Returns the locations of each bug id in the patched files.
fn ids<'a>(patched: &'a [(&'a str, String)]) -> BTreeMap<&'a str, Vec<(&'a str, usize)>> {
    let mut found: BTreeMap<&str, Vec<(&str, usize)>> = BTreeMap::new();
    for (path, text) in patched.iter().filter(|(path, _)| path.ends_with(".rs")) {
        for (index, line) in text.lines().enumerate() {
            for (_, after) in line.match_indices(MACRO).map(|(at, _)| line.split_at(at)) {
                let id = after[MACRO.len()..].split('"').next().unwrap_or_default();
                found.entry(id).or_default().push((path, index + 1));
            }
        }
    }
    found
}

/// Returns the lines of the unpatched source that contain planted bugs.
fn bugs_in_source(
    repository: &Repository,
) -> impl Iterator<Item = (&str, impl Iterator<Item = usize>)> {
    repository.rust.iter().map(|(path, lines)| {
        let has_bug = |line: &&Line| !line.is_test && line.code.contains("planted!(");
        let lines = lines.iter().enumerate().filter(move |(_, line)| has_bug(line));
        (path.as_str(), lines.map(|(index, _)| index + 1))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "fn f() -> bool {\n    g(\"x\")\n}\n";

    fn entry(id: &str, held_out: bool) -> String {
        format!(
            "[[mutation]]\nid = \"{id}\"\narea = \"log\"\ninvariant = \"ACK-1\"\n\
             file = \"a/src/b.rs\"\nbug = \"a = b\"\nreveals = \"x\"\n\
             source = \"y\"\nheld_out = {held_out}\n"
        )
    }

    /// Returns a patch that plants the bug `one` the given number of times.
    fn patch(times: usize) -> String {
        let bugs = format!(" && true{}", " && schema_env::planted!(\"one\")".repeat(times));
        let planted = SOURCE.replace("g(\"x\")", &format!("g(\"x\"){bugs}"));
        diffy::create_patch(SOURCE, &planted).to_string()
    }

    fn count_in(source: &str, patch: &str, file: &str, catalogue: &str) -> usize {
        let patch_file = format!("{}a/src/b.rs.patch", planted::PATCHES);
        let files = [("a/src/b.rs", source), (&*patch_file, patch), (file, catalogue)];
        check(&Repository::in_memory(&files)).len()
    }

    fn count(times: usize, catalogue: &str) -> usize {
        count_in(SOURCE, &patch(times), "sim/runner/mutations/02-log.toml", catalogue)
    }

    #[test]
    fn canaries_are_caught() {
        let one = entry("one", false);
        assert_eq!(count(1, &one), 0);
        assert_eq!(count(1, ""), 1, "a bug without an entry");
        assert_eq!(count(0, &one), 1, "an entry without a bug");
        assert_eq!(count(2, &one), 1, "planted twice");
        assert_eq!(count(1, &one.repeat(2)), 1, "two entries");
        assert_eq!(count(1, &entry("one", true)), 1, "held out in the wrong area");
        assert_eq!(count(1, &one.replace("\"log\"", "\"raft\"")), 1, "another area");
        assert_eq!(count(1, &one.replace("a/src/b.rs", "a/src/c.rs")), 1, "another file");
        assert_eq!(count(1, &one.replace("source = \"y\"\n", "")), 1, "no source");
    }

    #[test]
    fn stale_patch_and_bug_in_the_source_are_caught() {
        let changed = SOURCE.replace("g(", "h(");
        assert_eq!(count_in(&changed, &patch(1), "sim/runner/mutations/02-log.toml", ""), 1);
        let with_bug = format!("{SOURCE}fn h() -> bool {{ schema_env::planted!(\"two\") }}\n");
        assert_eq!(
            count_in(&with_bug, &patch(0), "sim/runner/mutations/02-log.toml", ""),
            2,
            "and no entry for it"
        );
    }

    #[test]
    fn one_area_is_held_out() {
        let unseen = |held_out| entry("one", held_out).replace("\"log\"", "\"unseen\"");
        let faults = |catalogue: String| {
            count_in(SOURCE, &patch(1), "sim/runner/mutations/17-unseen.toml", &catalogue)
        };
        assert_eq!((faults(unseen(true)), faults(unseen(false))), (0, 1));
    }
}
