//! Limits source files to 500 lines and 100 columns, for readability. Prose, data and generated
//! code are exempt.

use super::Finding;
use crate::repository::{Repository, is_generated};

const LINES_MAX: usize = 500;
const COLUMNS_MAX: usize = 100;
const EXTENSIONS: [&str; 4] = [".rs", ".capnp", ".sh", ".py"];
const SCRIPTS: [&str; 1] = [".ci/run"];

/// Files that may be longer, each with its reason.
const EXCEPTIONS: [(&str, &str); 2] = [
    ("schema/wire/schema/patient.capnp", MOVING_RENAMES),
    ("schema/wire/schema/rpc.capnp", MOVING_RENAMES),
];
const MOVING_RENAMES: &str = "moving a type to another file changes its name in generated clients";

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, reason) in EXCEPTIONS {
        if reason.is_empty() || !repository.files.contains_key(path) {
            findings.push(Finding::new(path, 0, "an exception needs a file and a reason"));
        }
    }
    for (path, text) in repository.texts().filter(|(path, _)| is_size_checked(path)) {
        let lines = text.lines().count();
        if lines > LINES_MAX {
            let message = format!("{lines} lines, at most {LINES_MAX}");
            findings.push(Finding::new(path, 0, message));
        }
        for (index, line) in text.lines().enumerate() {
            let columns = line.chars().count();
            if columns > COLUMNS_MAX {
                let message = format!("{columns} columns, at most {COLUMNS_MAX}");
                findings.push(Finding::new(path, index + 1, message));
            }
        }
    }
    findings
}

fn is_size_checked(path: &str) -> bool {
    let written = EXTENSIONS.iter().any(|end| path.ends_with(end)) || SCRIPTS.contains(&path);
    written && !is_generated(path) && !EXCEPTIONS.iter().any(|(excepted, _)| *excepted == path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_caught() {
        let long = "x\n".repeat(LINES_MAX + 1);
        let full = "x\n".repeat(LINES_MAX);
        let wide = "é".repeat(COLUMNS_MAX + 1);
        let filled = "é".repeat(COLUMNS_MAX);
        let cases = [
            ("a/src/b.rs", long.as_str(), 1),
            ("a/src/b.rs", full.as_str(), 0),
            ("a/schema/b.capnp", wide.as_str(), 1),
            (".ci/run", wide.as_str(), 1),
            ("a/src/b.rs", filled.as_str(), 0),
            ("a/src/gen/b_capnp.rs", wide.as_str(), 0),
            ("README.md", wide.as_str(), 0),
        ];
        for (path, text, expected) in cases {
            let mut files = EXCEPTIONS.map(|(exempt, _)| (exempt, long.as_str())).to_vec();
            files.push((path, text));
            assert_eq!(check(&Repository::in_memory(&files)).len(), expected, "{path}");
        }
        assert_eq!(check(&Repository::in_memory(&[])).len(), EXCEPTIONS.len(), "stale exceptions");
    }
}
