//! Checks that CI runs every command in the README and the runbooks: each page with commands must
//! belong to a walkthrough, and its `walk:` directives must parse. `cargo xtask walk` checks that
//! the commands work.

use super::Finding;
use crate::repository::Repository;
use crate::walk::{WALKS, page::Page};

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let needs_walk = |path: &&str| {
        // The CI step `packages` checks the installation page.
        *path != "deploy/docs/operations/install.md"
            && (["README.md", "deploy/docs/tutorial.md"].contains(path)
                || (path.starts_with("deploy/docs/operations/") && path.ends_with(".md")))
    };
    let mut findings = Vec::new();
    for path in repository.files.keys().map(String::as_str).filter(needs_walk) {
        match Page::read(path, repository.text(path).unwrap_or_default()) {
            Err(problem) => findings.push(Finding::new(path, 0, format!("{problem:#}"))),
            Ok(page) => {
                let is_walked = WALKS.iter().any(|(_, walked)| *walked == path);
                if page.blocks_run() > 0 && !is_walked {
                    let message =
                        "no walkthrough runs these commands: add the page to xtask/src/walk.rs";
                    findings.push(Finding::new(path, 0, message));
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_caught() {
        let findings =
            |path: &str, text: &str| check(&Repository::in_memory(&[(path, text)])).len();
        let page = "deploy/docs/operations/a.md";
        assert_eq!(findings(page, "```text\n$ medulla\n```\n"), 0);
        assert_eq!(findings(page, "```sh\nmedulla\n```\n"), 1, "no walk has it");
        assert_eq!(findings("deploy/docs/tutorial.md", "```sh\nmedulla\n```\n"), 0);
        assert_eq!(findings("README.md", "<!-- walk: jump, x -->\n```sh\nmedulla\n```\n"), 1);
        assert_eq!(findings("node/a.md", "```sh\nmedulla\n```\n"), 0, "for developers");
    }
}
