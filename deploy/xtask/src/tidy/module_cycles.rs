//! Checks that the top-level modules of a crate do not import each other in a cycle.
//!
//! A dependency is a path that starts at the crate root, written with `crate::` or `super::`. A
//! name that the root re-exports counts as the module that it comes from. Test code is exempt.

use std::collections::{BTreeMap, BTreeSet};

use super::Finding;
use crate::repository::{Line, Repository};

/// For each top-level module, the names at the crate root that it refers to.
type Graph = BTreeMap<String, BTreeSet<String>>;

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut crates: BTreeMap<&str, Graph> = BTreeMap::new();
    for (path, lines) in &repository.rust {
        let Some((folder, file)) = path.split_once("/src/") else { continue };
        if file.starts_with("bin/") || file.contains("_test") {
            continue;
        }
        let (graph, code) = (crates.entry(folder).or_default(), code_outside_tests(lines));
        if file == "lib.rs" || file == "main.rs" {
            add_imports_of_root(graph, &code);
            continue;
        }
        let up = "super::".repeat(file.split('/').count());
        let names = [names_after(&code, "crate::"), names_after(&code, &up)].concat();
        let module = first_word(file);
        let others = names.into_iter().filter(|name| *name != module).map(str::to_owned);
        graph.entry(module.to_owned()).or_default().extend(others);
    }
    let finding = |(folder, graph): (&&str, &Graph)| {
        let cycle = find_cycle(graph)?.join(" -> ");
        Some(Finding::new(folder, 0, format!("import cycle between modules: {cycle}")))
    };
    crates.iter().filter_map(finding).collect()
}

fn code_outside_tests(lines: &[Line]) -> String {
    let lines = lines.iter().filter(|line| !line.is_test);
    lines.map(|line| line.code.as_str()).collect::<Vec<_>>().join("\n")
}

/// Adds a graph node for each type or constant that the crate root imports, with an edge to the
/// module that it comes from.
fn add_imports_of_root(graph: &mut Graph, code: &str) {
    for import in code.split("use ").skip(1).filter_map(|rest| rest.split(';').next()) {
        let import = import.strip_prefix("crate::").unwrap_or(import);
        let words = import.split(|character| !is_word(character));
        for name in words.filter(|word| word.starts_with(char::is_uppercase)) {
            graph.entry(name.to_owned()).or_default().insert(first_word(import).to_owned());
        }
    }
}

/// Returns the first segment of each path that follows `prefix`, including those in a `{...}` list.
fn names_after<'a>(code: &'a str, prefix: &str) -> Vec<&'a str> {
    let mut names = Vec::new();
    for (start, _) in code.match_indices(prefix) {
        let rest = &code[start + prefix.len()..];
        if code[..start].ends_with(|character| character == ':' || is_word(character)) {
            continue;
        }
        names.push(first_word(rest));
        let mut depth = 0_usize;
        for (index, character) in rest.char_indices() {
            depth += usize::from(character == '{');
            depth = depth.saturating_sub(usize::from(character == '}'));
            if depth == 0 {
                break;
            }
            if depth == 1 && matches!(character, '{' | ',') {
                names.push(first_word(rest[index + 1..].trim_start()));
            }
        }
    }
    names
}

/// Returns the names along one cycle, with the first one repeated at the end.
fn find_cycle(graph: &Graph) -> Option<Vec<&str>> {
    let mut remaining: BTreeSet<&str> = graph.keys().map(String::as_str).collect();
    let next = |name: &str, remaining: &BTreeSet<&str>| {
        graph.get(name)?.iter().map(String::as_str).find(|other| remaining.contains(other))
    };
    // After all nodes without a successor are removed, every path leads into a cycle.
    while let Some(leaf) = remaining.iter().copied().find(|name| next(name, &remaining).is_none()) {
        remaining.remove(leaf);
    }
    let mut path = vec![*remaining.first()?];
    loop {
        let name = next(path.last()?, &remaining)?;
        let start = path.iter().position(|visited| *visited == name);
        path.push(name);
        if let Some(start) = start {
            return Some(path.split_off(start));
        }
    }
}

fn first_word(text: &str) -> &str {
    text.split(|character| !is_word(character)).next().unwrap_or_default()
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a crate in which module `a` imports `b`, with one more file.
    fn findings(file: &str, code: &str) -> Vec<Finding> {
        check(&Repository::in_memory(&[
            ("node/x/src/lib.rs", "pub use a::{Exported, other};"),
            ("node/x/src/a.rs", "use crate::b::B;"),
            ("node/x/src/c.rs", "use crate::a::A;"),
            (&format!("node/x/src/{file}"), code),
        ]))
    }

    #[test]
    fn cycles_are_reported() {
        for (file, code) in [
            ("b.rs", "use crate::a::A;"),
            ("b.rs", "use crate::{\n    d::{self, e},\n    a,\n};"),
            ("b.rs", "fn f() { super::a::g() }"),
            ("b/inner.rs", "use super::super::a;"),
            ("b.rs", "use crate::Exported;"),
            ("b.rs", "use crate::c;"),
        ] {
            assert_eq!(findings(file, code).len(), 1, "{file}: {code}");
        }
        assert!(findings("b.rs", "use crate::c;")[0].message.ends_with("a -> b -> c -> a"));
    }

    #[test]
    fn other_references_are_allowed() {
        for (file, code) in [
            ("b.rs", "use crate::b::inner; // crate::a"),
            ("b/inner.rs", "use super::a;"),
            ("b.rs", "use crate::d::{a, c};"),
            ("b.rs", "use other_crate::a;"),
            ("b.rs", "#[cfg(test)]\nmod tests {\n    use crate::a;\n}"),
        ] {
            assert_eq!(findings(file, code), [], "{file}: {code}");
        }
    }
}
