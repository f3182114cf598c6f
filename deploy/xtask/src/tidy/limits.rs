//! Checks that every value in `deploy/docs/reference/limits.md` equals the constant that its row
//! links to (LIM-1).

use super::{Finding, table_cells};
use crate::repository::Repository;

const PAGE: &str = "deploy/docs/reference/limits.md";
const UNITS: [(&str, u64); 3] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let Some(text) = repository.text(PAGE) else {
        return vec![Finding::new(PAGE, 0, "the page of limits is missing")];
    };
    let mut findings = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let [limit, value, _, _] = table_cells(line)[..] else { continue };
        if limit == "limit" || limit.starts_with("---") {
            continue;
        }
        if let Err(message) = compare(repository, value) {
            findings.push(Finding::new(PAGE, index + 1, message));
        }
    }
    findings
}

/// Checks a cell of the form `[16 MiB](../path/limits.rs "NAME")`.
fn compare(repository: &Repository, cell: &str) -> Result<(), String> {
    let link = cell.strip_prefix('[').and_then(|link| {
        let (value, target) = link.strip_suffix("\")")?.split_once("](")?;
        Some((value, target.split_once(" \"")?))
    });
    let (value, (path, name)) = link.ok_or("write the value as [16 MiB](path \"CONSTANT\")")?;
    let path = path.trim_start_matches("../");
    let source = repository.text(path).ok_or_else(|| format!("there is no file {path}"))?;
    let actual =
        constant(source, name).ok_or_else(|| format!("{path} has no numeric constant {name}"))?;
    match number(value) == Some(actual) {
        true => Ok(()),
        false => Err(format!("{name} is {actual}, not {value}")),
    }
}

/// Parses a value such as `20,000`, `16 MiB` or `30,000 ms`.
fn number(value: &str) -> Option<u64> {
    let (digits, unit) = value.split_once(' ').unwrap_or((value, ""));
    let factor = UNITS.iter().find(|(name, _)| *name == unit).map_or(1, |(_, factor)| *factor);
    digits.replace(',', "").parse::<u64>().ok()?.checked_mul(factor)
}

/// Evaluates a constant that is a product of literals, optionally shifted.
fn constant(source: &str, name: &str) -> Option<u64> {
    let (_, definition) = source.split_once(&format!("const {name}: "))?;
    let (expression, _) = definition.split_once('=')?.1.split_once(';')?;
    let (product, shift) = expression.split_once("<<").unwrap_or((expression, "0"));
    let mut factors = product.split('*').map(|factor| factor.trim().replace('_', "").parse().ok());
    let product = factors.try_fold(1_u64, |product, factor| product.checked_mul(factor?))?;
    product.checked_shl(shift.trim().parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_caught() {
        let findings = |value: &str| {
            let page =
                format!("| limit | value | a | b |\n|---|--:|---|---|\n| size | {value} | a | b |");
            let source = "const A: usize = 2 * 1_024 << 10;\npub const B: u32 = 20_000;";
            check(&Repository::in_memory(&[(PAGE, &page), ("schema/a.rs", source)])).len()
        };
        assert_eq!(findings(r#"[2 MiB](../schema/a.rs "A")"#), 0);
        assert_eq!(findings(r#"[20,000](../schema/a.rs "B")"#), 0);
        let wrong = [
            r#"[2 KiB](../schema/a.rs "A")"#,
            r#"[2 MiB](../schema/a.rs "C")"#,
            r#"[2 MiB](../node/a.rs "A")"#,
            "2 MiB",
        ];
        for value in wrong {
            assert_eq!(findings(value), 1, "{value}");
        }
    }
}
