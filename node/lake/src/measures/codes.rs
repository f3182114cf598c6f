//! Code sets, and the SQL condition that matches a code against a set.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Serialize;

const TEXT: &str = include_str!("../../measures/codes.txt");
/// The pseudo-system for matching display text instead of codes.
const WORDS: &str = "words";
/// The only system whose codes are also sent without the dot.
const ICD_10: &str = "icd-10";

/// The short name of each code system, with the URIs that identify it in resources.
const SYSTEMS: [(&str, &[&str]); 9] = [
    (
        ICD_10,
        &[
            "http://hl7.org/fhir/sid/icd-10-cm",
            "http://hl7.org/fhir/sid/icd-10",
            "http://fhir.de/CodeSystem/bfarm/icd-10-gm",
        ],
    ),
    ("snomed", &["http://snomed.info/sct"]),
    ("loinc", &["http://loinc.org"]),
    ("rxnorm", &["http://www.nlm.nih.gov/research/umls/rxnorm"]),
    ("atc", &["http://www.whocc.no/atc", "http://fhir.de/CodeSystem/bfarm/atc"]),
    ("cvx", &["http://hl7.org/fhir/sid/cvx"]),
    ("cpt", &["http://www.ama-assn.org/go/cpt"]),
    (
        "hcpcs",
        &[
            "https://www.cms.gov/Medicare/Coding/HCPCSReleaseCodeSets",
            "http://terminology.hl7.org/CodeSystem/HCPCS-all-codes",
        ],
    ),
    (
        "icd-10-pcs",
        &["http://hl7.org/fhir/sid/icd-10-pcs", "http://www.cms.gov/Medicare/Coding/ICD10"],
    ),
];

/// A set of codes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CodeSet {
    /// The human-readable title.
    pub title: String,
    /// Codes by the short name of their system. Entries under `words` are substrings of the display
    /// text. A code that ends with `*` matches by prefix.
    pub codes: BTreeMap<String, Vec<String>>,
}

static SETS: LazyLock<BTreeMap<String, CodeSet>> = LazyLock::new(|| read(TEXT));

/// Returns all code sets by name.
#[must_use]
pub fn code_sets() -> &'static BTreeMap<String, CodeSet> {
    &SETS
}

fn read(text: &str) -> BTreeMap<String, CodeSet> {
    let mut sets: BTreeMap<String, CodeSet> = BTreeMap::new();
    let mut open = String::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(codes) = line.strip_prefix("  ") {
            let mut words = codes.split(' ').filter(|word| !word.is_empty()).map(str::to_owned);
            if let Some((set, system)) = sets.get_mut(&open).zip(words.next()) {
                set.codes.entry(system).or_default().extend(words);
            }
        } else if let Some((name, title)) = line.split_once(": ") {
            name.clone_into(&mut open);
            let set = CodeSet { title: title.to_owned(), codes: BTreeMap::new() };
            sets.insert(open.clone(), set);
        }
    }
    sets
}

/// Quotes text as an SQL string literal.
pub(super) fn sql_literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn any_of<'t>(column: &str, values: impl Iterator<Item = &'t str>) -> Option<String> {
    let values: Vec<String> = values.map(sql_literal).collect();
    (!values.is_empty()).then(|| format!("{column} IN ({})", values.join(", ")))
}

impl CodeSet {
    /// Returns the SQL condition that matches the `system`, `code` and `display` columns of a table
    /// against the set.
    pub(super) fn condition(&self, table: Option<&str>) -> String {
        let column = |name: &str| table.map_or(name.to_owned(), |table| format!("{table}.{name}"));
        let mut found = Vec::new();
        for (system, codes) in &self.codes {
            if system == WORDS {
                let text = format!("lower({})", column("display"));
                found.extend(
                    codes
                        .iter()
                        .map(|word| format!("{text} LIKE {}", sql_literal(&format!("%{word}%")))),
                );
                continue;
            }
            let mut all = codes.clone();
            if system == ICD_10 {
                all.extend(
                    codes
                        .iter()
                        .filter(|code| code.contains('.'))
                        .map(|code| code.replace('.', "")),
                );
            }
            let begins = all.iter().filter_map(|code| code.strip_suffix('*'));
            let begins = begins.map(|code| {
                format!("{} LIKE {}", column("code"), sql_literal(&format!("{code}%")))
            });
            let whole = all.iter().filter(|code| !code.ends_with('*')).map(String::as_str);
            let codes: Vec<String> =
                any_of(&column("code"), whole).into_iter().chain(begins).collect();
            let known = SYSTEMS.iter().find(|(name, _)| name == system);
            let addresses = known.map_or(&[][..], |(_, addresses)| *addresses);
            if let Some(systems) = any_of(&column("system"), addresses.iter().copied()) {
                found.push(format!("({systems} AND ({}))", codes.join(" OR ")));
            }
        }
        format!("({})", found.join(" OR "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_set_has_codes_of_known_systems() {
        assert!(code_sets().len() > 40);
        for (name, set) in code_sets() {
            assert!(!set.codes.is_empty(), "{name}");
            for (system, codes) in &set.codes {
                let is_known = system == WORDS || SYSTEMS.iter().any(|(known, _)| known == system);
                assert!(is_known && !codes.is_empty(), "{name}: {system}");
                let mut once = codes.clone();
                once.sort();
                once.dedup();
                assert_eq!(once.len(), codes.len(), "{name}: {system} has a code twice");
                let is_word = |code: &String| code.chars().all(|sign| !sign.is_uppercase());
                assert!(
                    system != WORDS || codes.iter().all(is_word),
                    "{name}: words must be lowercase"
                );
            }
        }
    }

    #[test]
    fn set_matches_exact_codes_prefixes_and_display_text() {
        let text = "# said\nx: What\n  icd-10 E11* Z94.0\n  words o'statin\n";
        let sets = read(text);
        let systems = "d.system IN ('http://hl7.org/fhir/sid/icd-10-cm', \
                       'http://hl7.org/fhir/sid/icd-10', \
                       'http://fhir.de/CodeSystem/bfarm/icd-10-gm')";
        let codes = "(d.code IN ('Z94.0', 'Z940') OR d.code LIKE 'E11%')";
        let expected = format!("(({systems} AND {codes}) OR lower(d.display) LIKE '%o''statin%')");
        assert_eq!(sets["x"].condition(Some("d")), expected);
    }
}
