//! Limits the size of a clean build of `medulla`: the number of third-party crates and of generated
//! lines. `cargo xtask build-budget` measures the build time.

use super::Finding;
use crate::repository::{Repository, is_generated};

/// The maximum number of third-party crates in the default build of `medulla`.
const CRATES_MAX: usize = 404;
/// The maximum number of lines under `src/gen/`.
const GENERATED_LINES_MAX: usize = 112_000;

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let generated = repository.texts().filter(|(path, _)| is_generated(path));
    let lines: usize = generated.map(|(_, text)| text.lines().count()).sum();
    let crates = repository.shipped.len();
    let mut findings = Vec::new();
    if crates > CRATES_MAX {
        let message = format!("{crates} third-party crates, at most {CRATES_MAX}");
        findings.push(Finding::new("node/medulla/Cargo.toml", 0, message));
    }
    if lines > GENERATED_LINES_MAX {
        let message = format!("{lines} lines of generated code, at most {GENERATED_LINES_MAX}");
        findings.push(Finding::new("schema/wire/src/gen", 0, message));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_caught() {
        let text = "line\n".repeat(GENERATED_LINES_MAX);
        let path = "schema/wire/src/gen/a_capnp.rs";
        let mut repository = Repository::in_memory(&[(path, &text)]);
        repository.shipped = (0..CRATES_MAX).map(|number| number.to_string()).collect();
        assert_eq!(check(&repository), []);
        repository.shipped.insert("one more".to_owned());
        assert_eq!(check(&repository).len(), 1);
        let text = format!("{text}one more");
        assert_eq!(check(&Repository::in_memory(&[(path, &text)])).len(), 1);
    }
}
