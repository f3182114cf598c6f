//! Checks `deploy/contracts.md`, which lists the third-party behaviour that the product relies on.
//! Each row must link to the upstream documentation and name existing tests. The developer who
//! upgrades a dependency must check that its documentation still promises the behaviour.

use super::regulation::tests;
use super::{Finding, table_cells};
use crate::repository::Repository;

const TABLE: &str = "deploy/contracts.md";
/// The minimum number of rows, which guards against rows being removed.
const ROWS_MIN: usize = 25;

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let Some(text) = repository.text(TABLE) else {
        return vec![Finding::new(TABLE, 0, "the table is missing")];
    };
    let tests = tests(repository);
    let (mut findings, mut rows) = (Vec::new(), 0);
    for (index, line) in text.lines().enumerate() {
        let cells = table_cells(line);
        if cells.is_empty() || cells[0] == "of" || cells[0].starts_with("---") {
            continue;
        }
        rows += 1;
        let mut tell = |message: String| findings.push(Finding::new(TABLE, index + 1, message));
        let [of, _, source, noticed_by] = cells[..] else {
            tell("a row has four cells".to_owned());
            continue;
        };
        if !source.contains("](https://") {
            tell(format!("{of}: no link to the upstream documentation"));
        }
        let named: Vec<&str> = noticed_by.split('`').skip(1).step_by(2).collect();
        if named.is_empty() {
            tell(format!("{of}: no test is listed"));
        }
        for test in named.iter().filter(|test| !tests.contains(**test)) {
            tell(format!("{of}: there is no test {test}"));
        }
    }
    if rows < ROWS_MIN {
        findings.push(Finding::new(TABLE, 0, format!("{rows} rows, at least {ROWS_MIN}")));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(row: &str) -> Vec<String> {
        let good = "| x | y | [z](https://z.example/) | `it_holds` |\n";
        let table = format!(
            "| of | rely | text | test |\n|---|---|---|---|\n{}{row}",
            good.repeat(ROWS_MIN)
        );
        let test = "//! Doc.\n#[cfg(test)]\nmod tests {\n    fn it_holds() {}\n}\n";
        let files = [(TABLE, table.as_str()), ("node/x/src/lib.rs", test)];
        check(&Repository::in_memory(&files)).into_iter().map(|one| one.message).collect()
    }

    #[test]
    fn canaries_are_caught() {
        assert_eq!(findings(""), Vec::<String>::new());
        assert_eq!(
            findings("| a | b | c | `it_holds` |"),
            ["a: no link to the upstream documentation"]
        );
        assert_eq!(findings("| a | b | [c](https://c.example) | |"), ["a: no test is listed"]);
        let row = "| a | b | [c](https://c.example) | `no_such` |";
        assert_eq!(findings(row), ["a: there is no test no_such"]);
        assert_eq!(findings("| a | b |"), ["a row has four cells"]);
        assert_eq!(check(&Repository::in_memory(&[("README.md", "")])).len(), 1);
    }
}
