//! Project-specific lints over files and packages. Each check is one function in its own file, with
//! a canary test that proves that the check can fail. All checks run in `cargo test` and `cargo
//! xtask tidy`. Rules that clippy or rustc can enforce are not repeated here.

mod bans;
mod build_size;
mod contracts;
mod crate_graph;
mod dependencies;
mod entity_parts;
mod error_codes;
mod file_sizes;
mod fuzz_targets;
mod golden_bytes;
mod imports;
mod invariants;
mod layers;
mod limits;
mod links;
mod members;
mod module_cycles;
mod module_docs;
mod mutations;
mod readme;
mod regulation;
mod walks;

use std::fmt;
use std::path::Path;

use anyhow::{Result, bail};

use crate::repository::Repository;

/// A rule violation and its location.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Finding {
    /// The file or directory, relative to the root.
    pub(crate) path: String,
    /// The 1-based line number, or 0 if the finding applies to the entire file.
    pub(crate) line: usize,
    pub(crate) message: String,
}

impl Finding {
    fn new(path: &str, line: usize, message: impl Into<String>) -> Self {
        Self { path: path.to_owned(), line, message: message.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, line, message } = self;
        match line {
            0 => write!(formatter, "{path}: {message}"),
            line => write!(formatter, "{path}:{line}: {message}"),
        }
    }
}

type Check = fn(&Repository) -> Vec<Finding>;

const CHECKS: &[(&str, Check)] = &[
    ("crate graph", crate_graph::check),
    ("layers", layers::check),
    ("module cycles", module_cycles::check),
    ("members", members::check),
    ("dependencies", dependencies::check),
    ("build size", build_size::check),
    ("module docs", module_docs::check),
    ("imports", imports::check),
    ("file sizes", file_sizes::check),
    ("invariants", invariants::check),
    ("error codes", error_codes::check),
    ("entity parts", entity_parts::check),
    ("bans", bans::check),
    ("readme", readme::check),
    ("fuzz targets", fuzz_targets::check),
    ("golden bytes", golden_bytes::check),
    ("mutations", mutations::check),
    ("regulation", regulation::check),
    ("contracts", contracts::check),
    ("walks", walks::check),
    ("limits", limits::check),
    ("links", links::check),
];

/// Runs all checks and prints their findings.
///
/// # Errors
/// Fails if any rule is violated or the repository cannot be read.
pub(crate) fn run(root: &Path) -> Result<()> {
    let repository = Repository::read(root)?;
    let mut total = 0;
    for (name, check) in CHECKS {
        let mut findings = check(&repository);
        findings.sort();
        findings.dedup();
        total += findings.len();
        println!("tidy {name}: {}", describe_count(findings.len()));
        for finding in findings {
            println!("  {finding}");
        }
    }
    if repository.golden_before.is_none() {
        println!("tidy golden bytes: comparison skipped, git has no earlier commit");
    }
    if total > 0 {
        bail!("tidy: {}", describe_count(total));
    }
    Ok(())
}

fn describe_count(findings: usize) -> String {
    match findings {
        0 => "clean".to_owned(),
        1 => "1 finding".to_owned(),
        more => format!("{more} findings"),
    }
}

/// Returns the cells of a Markdown table row, or an empty list if the line is not a row.
fn table_cells(line: &str) -> Vec<&str> {
    let Some(inner) = line.trim().strip_prefix('|') else { return Vec::new() };
    inner.trim_end_matches('|').split('|').map(str::trim).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_repository_is_tidy() {
        let repository = Repository::read(&crate::repository::root()).unwrap();
        let mut told = Vec::new();
        for (name, check) in CHECKS {
            told.extend(check(&repository).into_iter().map(|finding| format!("{name}: {finding}")));
        }
        assert!(told.is_empty(), "{} findings\n{}", told.len(), told.join("\n"));
    }

    #[test]
    fn a_finding_displays_its_location() {
        assert_eq!(Finding::new("a.rs", 3, "bad").to_string(), "a.rs:3: bad");
        assert_eq!(Finding::new("a.rs", 0, "bad").to_string(), "a.rs: bad");
    }

    #[test]
    fn table_rows_split_into_cells() {
        assert_eq!(table_cells("| `PAT-1` | text |"), ["`PAT-1`", "text"]);
        assert!(table_cells("no row").is_empty());
    }
}
