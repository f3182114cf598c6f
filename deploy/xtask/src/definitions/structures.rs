//! Generates the tables of types, with their elements, and of invariants.

use std::collections::BTreeSet;
use std::fmt::Write;

use anyhow::{Context, Result};
use serde_json::Value;

use super::{Definitions, collapse_whitespace, list_at, text_at};

const STRUCTURE: &str = "http://hl7.org/fhir/StructureDefinition/";
/// The invariants that apply to every element.
const UNIVERSAL: [&str; 2] = ["ele-1", "ext-1"];

/// Returns the definitions of types, excluding profiles, logical models and examples.
fn types(definitions: &Definitions) -> impl Iterator<Item = &Value> {
    definitions.all("StructureDefinition").filter(|definition| {
        text_at(definition, "kind") != "logical"
            && text_at(definition, "derivation") != "constraint"
    })
}

/// Generates one block per type: a `name kind base` line, then one line per element in the
/// standard's order, with the columns name, types, cardinality, flags, binding and invariants.
pub(super) fn structures(definitions: &Definitions) -> Result<String> {
    let mut text = String::new();
    for definition in types(definitions) {
        let name = text_at(definition, "type");
        let base = text_at(definition, "baseDefinition").trim_start_matches(STRUCTURE);
        let kind = text_at(definition, "kind").trim_end_matches("-type");
        let elements = definition.pointer("/snapshot/element").and_then(Value::as_array);
        let elements = elements.with_context(|| format!("{name} has no elements"))?;
        let is_parent = |path: &str| {
            let inner = format!("{path}.");
            elements.iter().any(|element| text_at(element, "path").starts_with(&inner))
        };
        let parents = elements.iter().map(|element| text_at(element, "path"));
        for path in parents.filter(|path| is_parent(path)) {
            if path == name {
                let base = if base.is_empty() { "-" } else { base };
                writeln!(text, "{name} {kind} {base}")?;
            } else {
                let element = elements.iter().find(|element| text_at(element, "path") == path);
                let code = element.and_then(|element| element.pointer("/type/0/code"));
                let base = code.and_then(Value::as_str).unwrap_or("BackboneElement");
                writeln!(text, "{path} backbone {base}")?;
            }
            for element in elements {
                let own = text_at(element, "path");
                let Some((parent, short)) = own.rsplit_once('.') else { continue };
                let defined_in = element.pointer("/base/path").and_then(Value::as_str);
                let is_inherited = defined_in.is_some_and(|of| of != own);
                // Skip elements of other parents and inherited elements. Also skip the elements of
                // primitive types, because in JSON the value of a primitive is not a separate
                // element.
                if parent != path || is_inherited || kind == "primitive" {
                    continue;
                }
                writeln!(text, "{}", line(element, short, is_parent(own))?)?;
            }
            text.push('\n');
        }
        if !is_parent(name) {
            writeln!(text, "{name} {kind} {}\n", if base.is_empty() { "-" } else { base })?;
        }
    }
    Ok(text)
}

fn line(element: &Value, name: &str, is_parent: bool) -> Result<String> {
    let path = text_at(element, "path");
    let types = match text_at(element, "contentReference") {
        "" if is_parent => path.to_owned(),
        "" => {
            list_at(element, "type").iter().map(format_element_type).collect::<Vec<_>>().join(",")
        }
        reference => reference.rsplit('#').next().unwrap_or_default().to_owned(),
    };
    let low = element.get("min").and_then(Value::as_u64).context("an element has no minimum")?;
    let mut flags = String::new();
    for (member, flag) in [("isSummary", 's'), ("isModifier", 'm')] {
        if element.get(member) == Some(&Value::Bool(true)) {
            flags.push(flag);
        }
    }
    let binding = element.get("binding").map_or_else(String::new, |binding| {
        let set = text_at(binding, "valueSet");
        let set = set.split('|').next().unwrap_or_default();
        format!("{} {set}", text_at(binding, "strength"))
    });
    let keys = list_at(element, "constraint").iter().map(|one| text_at(one, "key"));
    let keys: BTreeSet<&str> = keys.filter(|key| !UNIVERSAL.contains(key)).collect();
    let keys = keys.into_iter().collect::<Vec<_>>().join(",");
    let high = text_at(element, "max");
    let columns = [name, &types, &format!("{low}..{high}"), &flags, &binding, &keys];
    Ok(columns.join("\t").trim_end().to_owned())
}

fn format_element_type(stated: &Value) -> String {
    let code = match text_at(stated, "code") {
        // FHIRPath system types are only used for element and resource ids, which are strings.
        system if system.contains("fhirpath") => "string",
        code => code,
    };
    let targets = list_at(stated, "targetProfile").iter().filter_map(Value::as_str);
    let targets: Vec<&str> = targets.map(|url| url.trim_start_matches(STRUCTURE)).collect();
    if targets.is_empty() { code.to_owned() } else { format!("{code}({})", targets.join("|")) }
}

/// Generates one line per invariant: path, key, severity, expression and description.
pub(super) fn invariants(definitions: &Definitions) -> Result<String> {
    let mut text = String::new();
    let mut seen = BTreeSet::new();
    for definition in types(definitions) {
        let elements = definition.pointer("/snapshot/element").and_then(Value::as_array);
        for element in elements.into_iter().flatten() {
            for one in list_at(element, "constraint") {
                let key = text_at(one, "key");
                let source = text_at(one, "source").trim_start_matches(STRUCTURE);
                let path = text_at(element, "path");
                let is_inherited = !source.is_empty() && source != text_at(definition, "type");
                if is_inherited || !seen.insert((path.to_owned(), key.to_owned())) {
                    continue;
                }
                let expression = collapse_whitespace(text_at(one, "expression"));
                let words = collapse_whitespace(text_at(one, "human"));
                let severity = text_at(one, "severity");
                writeln!(text, "{path}\t{key}\t{severity}\t{expression}\t{words}")?;
            }
        }
    }
    Ok(text)
}
