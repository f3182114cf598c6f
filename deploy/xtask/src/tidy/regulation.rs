//! Checks `deploy/docs/reference/regulation.md`, which maps each regulatory requirement to its
//! evidence. Every row that is not `planned` must name existing tests. Whether a test really
//! demonstrates the requirement is left to code review.

use std::collections::BTreeSet;

use super::{Finding, table_cells};
use crate::repository::Repository;

const REGISTER: &str = "deploy/docs/reference/regulation.md";
const STATES: [&str; 3] = ["shown", "partly", "planned"];
/// The minimum number of rows, which guards against rows being removed.
const ROWS_MIN: usize = 30;

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let Some(text) = repository.text(REGISTER) else {
        return vec![Finding::new(REGISTER, 0, "the register is missing")];
    };
    let tests = tests(repository);
    let (mut findings, mut rows) = (Vec::new(), 0);
    for (index, line) in text.lines().enumerate() {
        let cells = table_cells(line);
        let [rule, _, state, shown_by] = cells[..] else { continue };
        if rule == "rule" || rule.starts_with("---") {
            continue;
        }
        rows += 1;
        let mut tell = |message: String| findings.push(Finding::new(REGISTER, index + 1, message));
        if !STATES.contains(&state) {
            tell(format!("{rule}: the state must be shown, partly or planned"));
            continue;
        }
        let named: Vec<&str> = shown_by.split('`').skip(1).step_by(2).collect();
        if named.is_empty() && state != "planned" {
            tell(format!("{rule}: no test shows it"));
        }
        for test in named.iter().filter(|test| !tests.contains(**test)) {
            tell(format!("{rule}: there is no test {test}"));
        }
    }
    if rows < ROWS_MIN {
        findings.push(Finding::new(REGISTER, 0, format!("{rows} rules, at least {ROWS_MIN}")));
    }
    findings
}

/// Returns the names of all test functions and test helpers.
pub(super) fn tests(repository: &Repository) -> BTreeSet<&str> {
    let lines = repository.rust.values().flatten().filter(|line| line.is_test);
    let names = lines.filter_map(|line| {
        let (_, name) = line.code.split_once("fn ")?;
        name.split(['(', '<']).next()
    });
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(rows: &str) -> Vec<String> {
        let filler = "| r | what | planned | |\n".repeat(ROWS_MIN);
        let register =
            format!("| rule | what | state | shown by |\n|---|---|---|---|\n{filler}{rows}");
        let test = "//! Doc.\n#[cfg(test)]\nmod tests {\n    fn it_holds() {}\n}\n";
        let files = [(REGISTER, register.as_str()), ("node/x/src/lib.rs", test)];
        check(&Repository::in_memory(&files)).into_iter().map(|one| one.message).collect()
    }

    #[test]
    fn canaries_are_caught() {
        assert_eq!(findings("| a | b | shown | `it_holds` |"), Vec::<String>::new());
        assert_eq!(findings("| a | b | shown | |"), ["a: no test shows it"]);
        assert_eq!(findings("| a | b | shown | `no_such` |"), ["a: there is no test no_such"]);
        assert_eq!(findings("| a | b | done | `it_holds` |").len(), 1);
        assert_eq!(check(&Repository::in_memory(&[("README.md", "")])).len(), 1);
    }
}
