//! Search parameter definitions by resource type, and compartment definitions.

use std::collections::BTreeMap;
use std::sync::OnceLock;

const PARAMETERS: &str = include_str!("../../definitions/search-parameters.txt");
const COMPARTMENTS: &str = include_str!("../../definitions/compartments.txt");

/// How the values of a search parameter are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SearchKind {
    /// A number, compared at its precision.
    Number,
    /// A date or period, compared at its precision.
    Date,
    /// A string, matched by prefix.
    String,
    /// A code or identifier.
    Token,
    /// A reference to another resource.
    Reference,
    /// A combination of several parameters.
    Composite,
    /// A number with a unit.
    Quantity,
    /// A URI.
    Uri,
    /// A parameter with its own matching rules.
    Special,
}

impl SearchKind {
    /// Returns the code from the value set `search-param-type`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::Date => "date",
            Self::String => "string",
            Self::Token => "token",
            Self::Reference => "reference",
            Self::Composite => "composite",
            Self::Quantity => "quantity",
            Self::Uri => "uri",
            Self::Special => "special",
        }
    }
}

/// A component of a composite parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SearchComponent {
    /// The component's search type.
    pub kind: SearchKind,
    /// The component's expression, relative to the result of the parameter's expression.
    pub expression: &'static str,
}

/// A search parameter of a resource type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchParameter {
    /// The resource type that the parameter applies to, or `Resource` or `DomainResource` for
    /// common parameters.
    pub of: &'static str,
    /// The parameter's name in a query.
    pub code: &'static str,
    /// The parameter's search type.
    pub kind: SearchKind,
    /// The `FHIRPath` expression that selects the values. Empty for parameters with their own
    /// matching rules.
    pub expression: &'static str,
    /// The allowed target types of a reference parameter.
    pub targets: Vec<&'static str>,
    /// The components of a composite parameter.
    pub parts: Vec<SearchComponent>,
    /// The canonical URL of the definition.
    pub url: &'static str,
}

/// A two-level map: by resource type and parameter code, or by compartment and resource type.
type ByNames<T> = BTreeMap<&'static str, BTreeMap<&'static str, T>>;

struct Tables {
    parameters: ByNames<SearchParameter>,
    compartments: ByNames<Vec<&'static str>>,
}

fn tables() -> &'static Tables {
    static TABLES: OnceLock<Tables> = OnceLock::new();
    TABLES.get_or_init(read)
}

/// Looks up a search parameter of a resource type, including the parameters common to all types.
#[must_use]
pub fn search_parameter(resource_type: &str, code: &str) -> Option<&'static SearchParameter> {
    let of_type = |of: &str| tables().parameters.get(of)?.get(code);
    of_type(resource_type).or_else(|| of_type("DomainResource")).or_else(|| of_type("Resource"))
}

/// Returns the search parameters of a resource type, including those common to all types.
pub fn search_parameters(resource_type: &str) -> impl Iterator<Item = &'static SearchParameter> {
    let of_types = [resource_type, "DomainResource", "Resource"];
    let of_types = of_types.into_iter().filter_map(|of| tables().parameters.get(of));
    of_types.flat_map(BTreeMap::values)
}

/// Returns the parameters that assign a resource type to a compartment (`Patient`, `Encounter`,
/// ...). The result is empty if the type is never in that compartment.
#[must_use]
pub fn compartment(of: &str, resource_type: &str) -> &'static [&'static str] {
    let types = tables().compartments.get(of);
    types.and_then(|types| types.get(resource_type)).map_or(&[], Vec::as_slice)
}

/// Returns whether a resource type defines a compartment: the set of resources related to one of
/// its instances.
#[must_use]
pub fn has_compartment(resource_type: &str) -> bool {
    tables().compartments.contains_key(resource_type)
}

fn kind(name: &str) -> SearchKind {
    match name {
        "number" => SearchKind::Number,
        "date" => SearchKind::Date,
        "string" => SearchKind::String,
        "token" => SearchKind::Token,
        "reference" => SearchKind::Reference,
        "composite" => SearchKind::Composite,
        "quantity" => SearchKind::Quantity,
        "uri" => SearchKind::Uri,
        _ => SearchKind::Special,
    }
}

fn read() -> Tables {
    let lines = || PARAMETERS.lines().map(|line| line.split('\t').collect::<Vec<&'static str>>());
    // A composite refers to its components by the last segment of their URLs.
    let by_url: BTreeMap<&str, SearchKind> = lines()
        .filter_map(|columns| {
            let name = columns.get(6)?.rsplit('/').next()?;
            Some((name, kind(columns.get(2)?)))
        })
        .collect();
    let mut parameters: ByNames<SearchParameter> = BTreeMap::new();
    for columns in lines() {
        let [of, code, stated, expression, targets, parts, url] = columns[..] else { continue };
        let part = |text: &'static str| {
            let (name, expression) = text.split_once('=')?;
            Some(SearchComponent { kind: *by_url.get(name)?, expression })
        };
        let parameter = SearchParameter {
            of,
            code,
            kind: kind(stated),
            expression,
            targets: targets.split('|').filter(|target| !target.is_empty()).collect(),
            parts: parts.split(';').filter_map(part).collect(),
            url,
        };
        parameters.entry(of).or_default().insert(code, parameter);
    }
    let mut compartments: ByNames<Vec<&'static str>> = BTreeMap::new();
    for line in COMPARTMENTS.lines() {
        let mut columns = line.split('\t');
        if let (Some(of), Some(kind), Some(by)) = (columns.next(), columns.next(), columns.next()) {
            compartments.entry(of).or_default().insert(kind, by.split(',').collect());
        }
    }
    Tables { parameters, compartments }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_found_by_type_and_name() {
        let code = search_parameter("Observation", "code").unwrap();
        assert_eq!((code.kind, code.expression), (SearchKind::Token, "Observation.code"));
        assert_eq!(search_parameter("Observation", "_id").unwrap().of, "Resource");
        assert_eq!(search_parameter("Observation", "birthdate"), None);
        assert_eq!(compartment("Patient", "Observation"), ["subject", "performer"]);
        assert_eq!(compartment("Patient", "Location"), [""; 0]);
    }

    #[test]
    fn every_composite_has_its_parts_and_every_other_an_expression() {
        let all: Vec<_> = tables().parameters.values().flat_map(BTreeMap::values).collect();
        assert!(all.len() > 1_690, "{}", all.len());
        for parameter in all {
            let is_composite = parameter.kind == SearchKind::Composite;
            let name = format!("{} {}", parameter.of, parameter.code);
            assert_eq!(parameter.parts.len() >= 2, is_composite, "{name}");
            let has_rules_of_its_own =
                ["_content", "_filter", "_query", "_text", "age", "birthOrderBoolean"]
                    .contains(&parameter.code);
            assert_eq!(parameter.expression.is_empty(), has_rules_of_its_own, "{name}");
        }
    }
}
