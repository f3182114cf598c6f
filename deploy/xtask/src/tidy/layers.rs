//! Checks the layering of `actors/runtime`: a module may use only modules of its own layer and of
//! lower layers. The crate's documentation describes each layer.

use super::Finding;
use crate::repository::Repository;

const CRATE: &str = "actors/runtime/src/";

/// The layers, lowest first. Layers in the same row must not use each other.
const LAYERS: [&[&str]; 10] = [
    &["limits"],
    &["config", "error", "metrics"],
    &["rows"],
    &["commit"],
    &["entity"],
    &["cluster"],
    &["deliver"],
    &["read"],
    &["runtime"],
    &["lib"],
];

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, lines) in &repository.rust {
        let Some(module) = path.strip_prefix(CRATE).filter(|module| !module.contains("_test"))
        else {
            continue;
        };
        let room = module.split(['/', '.']).next().unwrap_or(module);
        let Some(floor) = layer_index(room) else {
            let message =
                format!("the layer `{room}` is not listed in deploy/xtask/src/tidy/layers.rs");
            findings.push(Finding::new(path, 0, message));
            continue;
        };
        for (number, line) in lines.iter().enumerate().filter(|(_, line)| !line.is_test) {
            for used in line.code.split("crate::").skip(1).map(first_word) {
                let message = match layer_index(used) {
                    Some(below) if below < floor || used == room => continue,
                    Some(_) => format!("`{room}` uses `{used}`, which is not below it"),
                    None => format!("`crate::{used}`: import it through its layer"),
                };
                findings.push(Finding::new(path, number + 1, message));
            }
        }
    }
    findings
}

fn layer_index(room: &str) -> Option<usize> {
    LAYERS.iter().position(|floor| floor.contains(&room))
}

fn first_word(path: &str) -> &str {
    let end = path.find(|one: char| !one.is_alphanumeric() && one != '_');
    &path[..end.unwrap_or(path.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(module: &str, code: &str) -> usize {
        let path = format!("{CRATE}{module}");
        check(&Repository::in_memory(&[(&path, code)])).len()
    }

    #[test]
    fn canaries_are_caught() {
        let cases = [
            ("commit/committer.rs", "use crate::entity::actor::EntityActor;"),
            ("commit.rs", "use crate::runtime::Runtime;"),
            ("rows/live/fill.rs", "fn fill(runtime: &crate::runtime::Runtime) {}"),
            ("entity/decide.rs", "use crate::Runtime;"),
            ("entity/decide.rs", "use crate::{SubmitError, trail};"),
            ("error.rs", "use crate::metrics::Metrics;"),
            ("attic/dust.rs", ""),
        ];
        for (module, code) in cases {
            assert_eq!(findings(module, code), 1, "{module}: {code} went through");
        }
    }

    #[test]
    fn lower_layers_may_be_used() {
        let cases = [
            ("commit/committer.rs", "use crate::commit::unit::Unit;\nuse crate::rows::blob;"),
            ("runtime/commands.rs", "use crate::entity::command::Outcome; // crate::Runtime"),
            ("entity/actor.rs", "#[cfg(test)]\nmod tests {\n    use crate::Runtime;\n}"),
            ("runtime_test/world.rs", "use crate::Runtime;"),
            ("lib.rs", "pub use crate::runtime::Runtime;"),
        ];
        for (module, code) in cases {
            assert_eq!(findings(module, code), 0, "{module}: {code}");
        }
    }
}
