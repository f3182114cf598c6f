//! The ISO code systems for currencies and countries, which FHIR references but does not include.

use serde_json::{Value, json};

/// One currency per line: its code, `-` if it is withdrawn, and its name.
const CURRENCIES: &str = include_str!("currencies.txt");
/// One country per line: its two-letter, three-letter and numeric codes, and its name.
const COUNTRIES: &str = include_str!("countries.txt");

/// Returns the ISO 4217 and ISO 3166 code systems as resources, with their URLs.
pub(super) fn code_systems() -> [(&'static str, Value); 2] {
    let code_system = |url: &'static str, title: &str, concepts: Vec<Value>| {
        let resource = json!({
            "url": url,
            "name": title.replace(' ', ""),
            "title": title,
            "caseSensitive": true,
            "content": "complete",
            "concept": concepts,
        });
        (url, resource)
    };
    let currencies = CURRENCIES.lines().filter_map(currency).collect();
    let countries = COUNTRIES.lines().flat_map(country).collect();
    [
        code_system("urn:iso:std:iso:4217", "ISO 4217 currencies", currencies),
        code_system("urn:iso:std:iso:3166", "ISO 3166 countries", countries),
    ]
}

fn currency(line: &str) -> Option<Value> {
    let mut parts = line.splitn(3, ' ');
    let (code, state, name) = (parts.next()?, parts.next()?, parts.next()?);
    let mut concept = json!({"code": code, "display": name});
    if state == "-" {
        concept["property"] = json!([{"code": "inactive", "valueBoolean": true}]);
    }
    Some(concept)
}

fn country(line: &str) -> Vec<Value> {
    let mut parts = line.splitn(4, ' ');
    let codes: Vec<&str> = parts.by_ref().take(3).collect();
    let name = parts.next().unwrap_or_default();
    codes.into_iter().map(|code| json!({"code": code, "display": name})).collect()
}
