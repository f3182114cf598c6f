//! Table-driven structural validation of FHIR R4: elements, cardinality, primitive formats,
//! required codes, choices and primitive extensions. It does not check terminology beyond required
//! code sets, profiles, slicing, or the elements of types that the tables do not define, which are
//! preserved unchanged.

use schema_types::error_code::ErrorCode;
use serde_json::{Map, Value};

use crate::error::FhirError;
use crate::invariants;
use crate::limits::ISSUES_MAX;
use crate::narrative::{NOT_A_NARRATIVE, is_narrative};
use crate::path::ElementPath;
use crate::problems::ProblemList;
use crate::tables::{Element, ElementKind, Tables, TypeDefinition, resource_type};

/// Returns the structural errors of a resource of a known type.
pub(crate) fn resource(known: &'static str, value: &Value) -> Vec<FhirError> {
    let mut report = ProblemList { tables: Tables::get(), problems: Vec::new() };
    check_resource(&mut report, known, value, &ElementPath::root(known));
    report.problems
}

/// Returns the structural errors of a resource within a Bundle.
pub(crate) fn nested_resource(value: &Value, path: &ElementPath<'_>) -> Vec<FhirError> {
    let mut report = ProblemList { tables: Tables::get(), problems: Vec::new() };
    check_nested_resource(&mut report, value, path);
    report.problems
}

/// Returns the structural errors of an object whose type is known and is not a resource.
pub(crate) fn part(type_name: &str, value: &Value, path: &ElementPath<'_>) -> Vec<FhirError> {
    let mut report = ProblemList { tables: Tables::get(), problems: Vec::new() };
    match (report.tables.index(type_name), value.as_object()) {
        (Some(index), Some(map)) => check_object(&mut report, index, map, path),
        (_, _) => report.add(path, "structure", "not a JSON object"),
    }
    report.problems
}

fn check_resource(
    report: &mut ProblemList,
    known: &'static str,
    value: &Value,
    path: &ElementPath<'_>,
) {
    let Some(map) = value.as_object() else {
        report.add(path, "structure", "not a JSON object");
        return;
    };
    match report.tables.index(known) {
        Some(index) => check_object(report, index, map, path),
        None => check_untyped_resource(report, map, path),
    }
}

fn check_nested_resource(report: &mut ProblemList, value: &Value, path: &ElementPath<'_>) {
    let name = value.get("resourceType").and_then(Value::as_str);
    match (name, name.and_then(resource_type)) {
        (_, Some(known)) => check_resource(report, known, value, path),
        (None, None) => report.add(path, "required", "resourceType is missing"),
        (Some(_), None) => {
            let reason = "resourceType is not a type of FHIR R4";
            if report.problems.len() < ISSUES_MAX {
                let error = FhirError::new(ErrorCode::FhirResourceType, &path.to_string(), reason);
                report.problems.push(error.with_status(422));
            }
        }
    }
}

fn check_object(
    report: &mut ProblemList,
    index: usize,
    map: &Map<String, Value>,
    path: &ElementPath<'_>,
) {
    let definition = &report.tables.types[index];
    if map.is_empty() {
        report.add(path, "structure", "empty object");
        return;
    }
    let is_resource = definition.elements.contains_key("implicitRules");
    let mut seen: Vec<Option<&str>> = vec![None; definition.groups.len()];
    for (name, value) in map {
        if report.is_full() {
            return;
        }
        if name == "resourceType" && is_resource {
            continue;
        }
        let place = path.child(name);
        let plain = name.strip_prefix('_').unwrap_or(name);
        let Some(element) = definition.elements.get(plain) else {
            report.add(&place, "structure", "unknown element");
            continue;
        };
        match seen[element.group] {
            Some(other) if other != plain => {
                report.add(&place, "structure", "more than one variant of a choice");
            }
            Some(_) | None => seen[element.group] = Some(plain),
        }
        if plain.len() < name.len() {
            let companion = PrimitiveExtension { element, value, plain: map.get(plain) };
            primitive_extension(report, &companion, &place);
        } else {
            check_property(report, element, value, &place, map.get(&format!("_{name}")));
        }
    }
    for (group, seen) in definition.groups.iter().zip(&seen) {
        if group.required && seen.is_none() {
            report.add(&path.child(group.name), "required", "required element is missing");
        }
    }
    invariants::check(report, definition.name, map, path);
}

fn check_property(
    report: &mut ProblemList,
    element: &Element,
    value: &Value,
    path: &ElementPath<'_>,
    companion: Option<&Value>,
) {
    let Some(items) = value.as_array() else {
        if element.many {
            report.add(path, "structure", "not a JSON array");
        } else {
            check_single_value(report, element, value, path);
        }
        return;
    };
    if !element.many {
        report.add(path, "structure", "JSON array for an element that occurs once");
        return;
    }
    if items.is_empty() {
        report.add(path, "structure", "empty array");
    }
    for (index, item) in items.iter().enumerate() {
        let place = path.item(index);
        let extended = companion.and_then(|list| list.get(index)).is_some_and(Value::is_object);
        let is_primitive = matches!(element.kind, ElementKind::Primitive(_));
        if !(item.is_null() && is_primitive && extended) {
            check_single_value(report, element, item, &place);
        }
    }
}

fn check_single_value(
    report: &mut ProblemList,
    element: &Element,
    value: &Value,
    path: &ElementPath<'_>,
) {
    if value.is_null() {
        report.add(path, "structure", "null");
        return;
    }
    match element.kind {
        ElementKind::Primitive(primitive) => {
            if let Some(problem) = primitive.problem(value) {
                report.add(path, "value", problem);
            } else if let (Some(set), Some(code)) = (element.codes, value.as_str())
                && !report.tables.has_code(set, code)
            {
                report.add(path, "code-invalid", &format!("code is not in {set}"));
            }
        }
        ElementKind::Complex(index) => match value.as_object() {
            Some(map) => check_object(report, index, map, path),
            None => report.add(path, "structure", "not a JSON object"),
        },
        ElementKind::Resource => check_nested_resource(report, value, path),
    }
}

struct PrimitiveExtension<'a> {
    element: &'a Element,
    value: &'a Value,
    plain: Option<&'a Value>,
}

/// Validates a property such as `_birthDate`, which contains the id and extensions of a primitive.
fn primitive_extension(
    report: &mut ProblemList,
    companion: &PrimitiveExtension<'_>,
    path: &ElementPath<'_>,
) {
    if !matches!(companion.element.kind, ElementKind::Primitive(_)) {
        report.add(path, "structure", "unknown element");
        return;
    }
    if !companion.element.many {
        extension_holder(report, companion.value, path);
        return;
    }
    let Some(items) = companion.value.as_array() else {
        report.add(path, "structure", "not a JSON array");
        return;
    };
    let plain_length = companion.plain.and_then(Value::as_array).map(Vec::len);
    if items.is_empty() || plain_length.is_some_and(|length| length != items.len()) {
        report.add(path, "structure", "does not match the array it extends");
    }
    for (index, item) in items.iter().enumerate() {
        if !item.is_null() {
            extension_holder(report, item, &path.item(index));
        }
    }
}

fn extension_holder(report: &mut ProblemList, value: &Value, path: &ElementPath<'_>) {
    let Some(map) = value.as_object().filter(|map| !map.is_empty()) else {
        report.add(path, "structure", "not an object with id or extension");
        return;
    };
    for (name, value) in map {
        let place = path.child(name);
        match name.as_str() {
            "id" if value.as_str().is_some_and(|id| !id.is_empty()) => {}
            "extension" => typed_list(report, "Extension", value, &place),
            _ => report.add(&place, "structure", "unknown element"),
        }
    }
}

fn typed_list(report: &mut ProblemList, type_name: &str, value: &Value, path: &ElementPath<'_>) {
    let Some(index) = report.tables.index(type_name) else { return };
    let element = Element { kind: ElementKind::Complex(index), many: true, group: 0, codes: None };
    check_property(report, &element, value, path, None);
}

/// Applies the base rules to a resource type that the tables do not define.
fn check_untyped_resource(
    report: &mut ProblemList,
    map: &Map<String, Value>,
    path: &ElementPath<'_>,
) {
    let tables = report.tables;
    let base = tables.index("Patient").map(|index| &tables.types[index]);
    for (name, value) in map {
        let place = path.child(name);
        let known = base.and_then(|base: &TypeDefinition| base.elements.get(name));
        match (name.as_str(), known) {
            ("resourceType", _) => {}
            (
                "id" | "meta" | "implicitRules" | "language" | "text" | "contained" | "extension"
                | "modifierExtension",
                Some(element),
            ) => check_property(report, element, value, &place, None),
            _ => check_untyped_value(report, name, value, &place),
        }
    }
}

/// Applies the generic rules: no empty objects, arrays or strings, no nulls outside arrays of
/// primitives, and valid extensions.
fn check_untyped_value(
    report: &mut ProblemList,
    name: &str,
    value: &Value,
    path: &ElementPath<'_>,
) {
    if report.is_full() {
        return;
    }
    match value {
        Value::Null => report.add(path, "structure", "null"),
        Value::Bool(_) | Value::Number(_) => {}
        Value::String(text) => {
            if text.is_empty() {
                report.add(path, "value", "empty string");
            } else if name == "div" && !is_narrative(text) {
                report.add(path, "value", NOT_A_NARRATIVE);
            }
        }
        Value::Array(items) => {
            if items.is_empty() {
                report.add(path, "structure", "empty array");
            }
            if name == "extension" || name == "modifierExtension" {
                typed_list(report, "Extension", value, path);
                return;
            }
            for (index, item) in items.iter().enumerate() {
                if !item.is_null() {
                    check_untyped_value(report, name, item, &path.item(index));
                }
            }
        }
        Value::Object(map) => {
            if map.is_empty() {
                report.add(path, "structure", "empty object");
            }
            // Among the types that the tables do not define, only Parameters.parameter.resource
            // contains a nested resource.
            if name == "resource" && map.contains_key("resourceType") {
                check_nested_resource(report, value, path);
                return;
            }
            for (inner, value) in map {
                check_untyped_value(report, inner, value, &path.child(inner));
            }
        }
    }
}
