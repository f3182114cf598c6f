//! Limits the size of a clean build of `medulla`: the number of third-party crates and of generated
//! lines. `cargo xtask build-budget` measures the build time. Also checks that crates left
//! unoptimised in the release profile are optimised in the distributed packages.

use super::Finding;
use crate::repository::{Repository, is_generated};

/// The maximum number of third-party crates in the default build of `medulla`.
const CRATES_MAX: usize = 400;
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
    let manifest = repository.text("Cargo.toml").unwrap_or_default();
    let optimised = packages(manifest, "[profile.dist.package]", "3");
    for name in packages(manifest, "[profile.release.package]", "0") {
        if !optimised.contains(&name) {
            let message = format!("{name} is not optimised in the dist profile either");
            findings.push(Finding::new("Cargo.toml", 0, message));
        }
    }
    findings
}

/// Returns the crates that `table` in the root manifest compiles at optimisation level `level`.
fn packages<'a>(manifest: &'a str, table: &str, level: &str) -> Vec<&'a str> {
    let lines = manifest.lines().skip_while(|line| *line != table).skip(1);
    let lines = lines.take_while(|line| !line.starts_with('['));
    let levels = lines.filter_map(|line| line.split_once(".opt-level = "));
    levels.filter(|(_, stated)| *stated == level).map(|(name, _)| name).collect()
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
        let release = "[profile.release.package]\na.opt-level = 0\nb.opt-level = 3\n";
        let dist = "[profile.dist.package]\na.opt-level = 3\n";
        for (text, expected) in [(release, 1), (&format!("{release}\n{dist}"), 0)] {
            let repository = Repository::in_memory(&[("Cargo.toml", text)]);
            assert_eq!(check(&repository).len(), expected, "{text}");
        }
    }
}
