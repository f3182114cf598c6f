//! Checks module style and import order. A module is a file next to its directory, not a `mod.rs`.
//! Imports are grouped as standard library, other crates, this crate and re-exports, with an empty
//! line between groups. rustfmt sorts within a group.

use super::Finding;
use crate::repository::{Line, Repository};

/// The import groups, in the required order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Standard,
    Others,
    Own,
    Exported,
}

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, lines) in &repository.rust {
        if path.ends_with("/mod.rs") {
            findings.push(Finding::new(
                path,
                0,
                "use a file next to the module's directory instead of mod.rs",
            ));
        }
        let misplaced = misplaced_imports(lines).into_iter();
        findings.extend(misplaced.map(|(line, message)| Finding::new(path, line, message)));
    }
    findings
}

/// Returns the line number and message of each import that violates the order.
fn misplaced_imports(lines: &[Line]) -> Vec<(usize, &'static str)> {
    let mut found = Vec::new();
    let mut before: Option<Group> = None;
    let (mut is_inside, mut is_apart) = (false, false);
    for (index, line) in lines.iter().enumerate() {
        let code = line.code.trim_end();
        if is_inside {
            is_inside = !code.ends_with(';');
            continue;
        }
        let Some(group) = group(code) else {
            is_apart |= code.is_empty() && line.comment.is_empty();
            // Attributes and comments belong to the next item.
            if !code.is_empty() && !code.starts_with("#[") {
                before = None;
            }
            continue;
        };
        match before {
            Some(last) if group < last => {
                found.push((index + 1, "this import belongs in an earlier group"))
            }
            Some(last) if group != last && !is_apart => {
                found.push((index + 1, "an empty line is missing before this import"));
            }
            Some(_) | None => {}
        }
        (before, is_apart, is_inside) = (Some(group), false, !code.ends_with(';'));
    }
    found
}

/// Returns the group of a top-level import.
fn group(code: &str) -> Option<Group> {
    let Some(path) = code.strip_prefix("use ") else {
        let is_exported = code.starts_with("pub") && code.contains(" use ");
        return is_exported.then_some(Group::Exported);
    };
    let root = path.split([':', ';', ' ']).next()?;
    Some(match root {
        "std" | "core" | "alloc" => Group::Standard,
        "crate" | "super" | "self" => Group::Own,
        _ => Group::Others,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(path: &str, text: &str) -> usize {
        check(&Repository::in_memory(&[(path, text)])).len()
    }

    #[test]
    fn canaries_are_caught() {
        let right = "use std::fmt;\n\nuse bytes::{\n    Bytes,\n};\nuse serde::Serialize;\n\n\
                     use crate::a;\n\npub use b::B;\n";
        assert_eq!(count("a/b/src/c.rs", right), 0);
        assert_eq!(count("a/b/src/c/mod.rs", right), 1, "two styles of modules");
        for wrong in [
            "use crate::a;\n\nuse std::fmt;\n",
            "use bytes::Bytes;\nuse crate::a;\n",
            "use std::fmt;\nuse bytes::Bytes;\n",
            "pub use b::B;\n\nuse bytes::Bytes;\n",
        ] {
            assert_eq!(count("a/b/src/c.rs", wrong), 1, "{wrong}");
        }
    }
}
