//! Generates the tables of search parameters and compartments.

use std::collections::BTreeSet;
use std::fmt::Write;

use anyhow::Result;
use serde_json::Value;

use super::{Definitions, collapse_whitespace, list_at, text_at};

/// Generates one line per resource type and search parameter: type, code, kind, expression,
/// targets, composite components and URL. For a parameter shared by several types, each line
/// contains only the part of the expression for that type.
pub(super) fn parameters(definitions: &Definitions) -> Result<String> {
    let mut lines = BTreeSet::new();
    for parameter in definitions.all("SearchParameter") {
        let expression = collapse_whitespace(text_at(parameter, "expression"));
        let targets = string_items(list_at(parameter, "target")).join("|");
        let parts = list_at(parameter, "component").iter().map(|part| {
            let code = text_at(part, "definition").rsplit('/').next().unwrap_or_default();
            format!("{code}={}", collapse_whitespace(text_at(part, "expression")))
        });
        let parts = parts.collect::<Vec<_>>().join(";");
        let url = text_at(parameter, "url");
        let (code, kind) = (text_at(parameter, "code"), text_at(parameter, "type"));
        for base in string_items(list_at(parameter, "base")) {
            let own = expression_for_type(&expression, base);
            let columns = [base, code, kind, &own, &targets, &parts, url];
            lines.insert(columns.join("\t"));
        }
    }
    let mut text = String::new();
    for line in lines {
        writeln!(text, "{line}")?;
    }
    Ok(text)
}

fn string_items(values: &[Value]) -> Vec<&str> {
    values.iter().filter_map(Value::as_str).collect()
}

/// Returns the alternatives of a FHIRPath union that apply to the given type.
fn expression_for_type(expression: &str, base: &str) -> String {
    let alternatives = alternatives(expression);
    let own = alternatives.iter().filter(|part| leading_type_name(part) == base);
    let own: Vec<&str> = own.map(|part| part.trim()).collect();
    if own.is_empty() { expression.to_owned() } else { own.join(" | ") }
}

/// Returns the type name that an expression starts with.
fn leading_type_name(part: &str) -> &str {
    let part = part.trim().trim_start_matches('(');
    part.split(|letter: char| !letter.is_ascii_alphanumeric()).next().unwrap_or_default()
}

/// Splits an expression at each `|` that is outside parentheses.
fn alternatives(expression: &str) -> Vec<&str> {
    let (mut depth, mut begin, mut found) = (0_usize, 0, Vec::new());
    for (at, letter) in expression.char_indices() {
        match letter {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            '|' if depth == 0 => {
                found.push(&expression[begin..at]);
                begin = at + 1;
            }
            _ => {}
        }
    }
    found.push(&expression[begin..]);
    found
}

/// Generates one line per compartment and resource type: the compartment, the type and the search
/// parameters that define membership.
pub(super) fn compartments(definitions: &Definitions) -> Result<String> {
    let mut text = String::new();
    for compartment in definitions.all("CompartmentDefinition") {
        for resource in list_at(compartment, "resource") {
            let parameters = string_items(list_at(resource, "param")).join(",");
            if !parameters.is_empty() {
                let (of, code) = (text_at(compartment, "code"), text_at(resource, "code"));
                writeln!(text, "{of}\t{code}\t{parameters}")?;
            }
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_parameter_keeps_only_the_expression_for_each_type() {
        let all = "Flag.period | (Observation.effective as dateTime) | List.date";
        assert_eq!(expression_for_type(all, "List"), "List.date");
        assert_eq!(expression_for_type(all, "Observation"), "(Observation.effective as dateTime)");
        assert_eq!(expression_for_type("Resource.id", "Patient"), "Resource.id");
    }
}
