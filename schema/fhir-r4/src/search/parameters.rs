//! The supported search parameters: the official ones, those of US Core, and this server's legacy
//! aliases.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use crate::definitions::{self, SearchComponent, SearchKind, SearchParameter};

/// Additional parameters. The columns are resource type, name, kind, expression, URL and, for a
/// composite, its components. An expression `=name` defines an alias for an official parameter.
/// Parameters without a URL are not published. An entry replaces any official parameter of the same
/// name, for cases where the official expression is missing or never matches.
const EXTRA_PARAMETERS: &str = include_str!("parameters.txt");

/// The parameter combinations that US Core requires or recommends, by resource type.
const US_CORE_COMBINATIONS: &[(&str, &[&[&str]])] = &[
    ("AllergyIntolerance", &[&["patient", "clinical-status"]]),
    (
        "CarePlan",
        &[
            &["patient", "category"],
            &["patient", "category", "date"],
            &["patient", "category", "status"],
            &["patient", "category", "status", "date"],
        ],
    ),
    ("CareTeam", &[&["patient", "status"], &["patient", "role"]]),
    (
        "Condition",
        &[
            &["patient", "category"],
            &["patient", "category", "clinical-status"],
            &["patient", "category", "encounter"],
            &["patient", "clinical-status"],
            &["patient", "code"],
            &["patient", "onset-date"],
            &["patient", "abatement-date"],
            &["patient", "asserted-date"],
            &["patient", "recorded-date"],
            &["patient", "_lastUpdated"],
        ],
    ),
    ("Device", &[&["patient", "type"], &["patient", "status"]]),
    (
        "DiagnosticReport",
        &[
            &["patient", "category"],
            &["patient", "category", "date"],
            &["patient", "category", "_lastUpdated"],
            &["patient", "code"],
            &["patient", "code", "date"],
            &["patient", "status"],
        ],
    ),
    (
        "DocumentReference",
        &[
            &["patient", "category"],
            &["patient", "category", "date"],
            &["patient", "type"],
            &["patient", "type", "period"],
            &["patient", "status"],
        ],
    ),
    (
        "Encounter",
        &[
            &["patient", "date"],
            &["patient", "class"],
            &["patient", "discharge-disposition"],
            &["patient", "location"],
            &["patient", "status"],
            &["patient", "type"],
            &["patient", "_lastUpdated"],
        ],
    ),
    ("FamilyMemberHistory", &[&["patient", "code"]]),
    (
        "Goal",
        &[
            &["patient", "description"],
            &["patient", "lifecycle-status"],
            &["patient", "target-date"],
        ],
    ),
    ("Immunization", &[&["patient", "date"], &["patient", "status"]]),
    ("MedicationDispense", &[&["patient", "status"], &["patient", "status", "type"]]),
    (
        "MedicationRequest",
        &[
            &["patient", "intent"],
            &["patient", "intent", "status"],
            &["patient", "intent", "authoredon"],
            &["patient", "intent", "encounter"],
        ],
    ),
    (
        "Observation",
        &[
            &["patient", "category"],
            &["patient", "category", "date"],
            &["patient", "category", "status"],
            &["patient", "category", "_lastUpdated"],
            &["patient", "code"],
            &["patient", "code", "date"],
        ],
    ),
    ("Patient", &[&["birthdate", "name"], &["birthdate", "family"], &["death-date", "family"]]),
    ("Procedure", &[&["patient", "date"], &["patient", "code", "date"], &["patient", "status"]]),
    (
        "QuestionnaireResponse",
        &[&["patient", "authored"], &["patient", "questionnaire"], &["patient", "status"]],
    ),
    ("RelatedPerson", &[&["patient", "name"]]),
    (
        "ServiceRequest",
        &[
            &["patient", "category"],
            &["patient", "category", "authored"],
            &["patient", "code"],
            &["patient", "code", "authored"],
            &["patient", "status"],
        ],
    ),
];

/// Additional parameters by resource type, and aliases for official parameters.
#[derive(Default)]
struct ExtraParameters {
    parameters: BTreeMap<&'static str, Vec<SearchParameter>>,
    names: BTreeMap<(&'static str, &'static str), &'static str>,
}

fn extra_parameter_table() -> &'static ExtraParameters {
    static TABLE: OnceLock<ExtraParameters> = OnceLock::new();
    TABLE.get_or_init(|| {
        let mut more = ExtraParameters::default();
        for line in EXTRA_PARAMETERS.lines() {
            let columns: Vec<&str> = line.split('\t').collect();
            let [of, code, named, expression, url, ref parts @ ..] = columns[..] else { continue };
            if let Some(official) = expression.strip_prefix('=') {
                more.names.insert((of, code), official);
                continue;
            }
            let parts = parts.iter().flat_map(|parts| parts.split(';')).filter_map(|part| {
                let (named, expression) = part.split_once('=')?;
                Some(SearchComponent { kind: kind(named), expression })
            });
            let (kind, targets, parts) = (kind(named), Vec::new(), parts.collect());
            let parameter = SearchParameter { of, code, kind, expression, targets, parts, url };
            more.parameters.entry(of).or_default().push(parameter);
        }
        more
    })
}

fn kind(name: &str) -> SearchKind {
    match name {
        "date" => SearchKind::Date,
        "string" => SearchKind::String,
        "reference" => SearchKind::Reference,
        "composite" => SearchKind::Composite,
        _ => SearchKind::Token,
    }
}

fn extra_parameters_of(resource_type: &str) -> &'static [SearchParameter] {
    extra_parameter_table().parameters.get(resource_type).map_or(&[], Vec::as_slice)
}

/// Looks up a search parameter of a resource type by name: an official parameter, a US Core
/// parameter or an alias.
#[must_use]
pub fn parameter(resource_type: &str, name: &str) -> Option<&'static SearchParameter> {
    if let Some(found) = extra_parameters_of(resource_type).iter().find(|one| one.code == name) {
        return Some(found);
    }
    let official = extra_parameter_table()
        .names
        .iter()
        .find(|((of, other), _)| *of == resource_type && *other == name);
    let name = official.map_or(name, |(_, official)| official);
    definitions::search_parameter(resource_type, name)
}

/// Returns every search parameter of a resource type once. Those without a URL exist only for
/// compatibility and must not be advertised.
pub fn parameters(resource_type: &str) -> impl Iterator<Item = &'static SearchParameter> {
    let added = extra_parameters_of(resource_type);
    let is_replaced = |code: &str| added.iter().any(|one| one.code == code);
    let official = definitions::search_parameters(resource_type);
    official.filter(move |one| !is_replaced(one.code)).chain(added)
}

/// Returns the US Core parameter combinations for a resource type.
#[must_use]
pub fn parameter_combinations(resource_type: &str) -> &'static [&'static [&'static str]] {
    US_CORE_COMBINATIONS
        .iter()
        .find(|(of, _)| *of == resource_type)
        .map_or(&[], |(_, together)| together)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aliases_and_us_core_parameters_are_found() {
        let code = |of, name| parameter(of, name).map(|found| found.code);
        assert_eq!(code("Encounter", "code"), Some("type"));
        assert_eq!(code("Patient", "race"), Some("race"));
        assert_eq!(code("Claim", "date"), Some("date"));
        assert_eq!(code("Observation", "race"), None);
        let of_patient: Vec<&str> = parameters("Patient").map(|one| one.code).collect();
        assert_eq!(of_patient.iter().filter(|code| **code == "mothersMaidenName").count(), 1);
        assert!(of_patient.contains(&"_id") && of_patient.contains(&"family"));
    }

    #[test]
    fn aliases_and_combinations_refer_to_existing_parameters() {
        for ((of, name), official) in &extra_parameter_table().names {
            assert!(definitions::search_parameter(of, official).is_some(), "{of} {name}");
        }
        for (of, together) in US_CORE_COMBINATIONS {
            for name in together.iter().copied().flatten() {
                assert!(parameter(of, name).is_some(), "{of} {name}");
            }
        }
    }
}
