//! Lints Cedar policies that parse but refer to names that do not exist. A `permit` policy with a
//! misspelt name allows nothing, and a `forbid` policy with one forbids nothing.

use std::collections::BTreeSet;
use std::str::FromStr;

use cedar_policy::{EntityUid, PolicySet, Schema, ValidationError, ValidationMode, Validator};

use crate::policy::{DESKS, PolicyError, describe_diagnostic, line_and_column};
use crate::site_names::{ROLES, format_role_list};

/// The Cedar schema of the entities and actions that policies may refer to.
const SCHEMA: &str = include_str!("../policies.cedarschema");
/// The maximum number of warnings reported (LIM-1).
const FINDINGS_MAX: usize = 100;

/// A probable mistake in a policy.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PolicyWarning {
    /// The 1-based line number, or 0 if the position is unknown.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
    /// A description of the problem, with possible corrections.
    pub text: String,
    /// Whether this is certainly an error. Otherwise it needs review.
    pub is_wrong: bool,
}

impl std::fmt::Display for PolicyWarning {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { line, column, text, .. } = self;
        write!(formatter, "line {line}, column {column}: {text}")
    }
}

/// Checks policies for unknown names. Returns the warnings in text order, or an empty list if there
/// are none.
///
/// # Errors
/// Returns a [`PolicyError`] if the text cannot be parsed as policies.
pub fn check(text: &str, roles: &BTreeSet<String>) -> Result<Vec<PolicyWarning>, PolicyError> {
    let policies = PolicySet::from_str(text).map_err(|error| PolicyError::at(text, &error))?;
    let schema = Schema::from_str(SCHEMA).map_err(|error| PolicyError::at(SCHEMA, &error))?;
    let result = Validator::new(schema).validate(&policies, ValidationMode::Strict);
    let finding = |(line, column, text), is_wrong| PolicyWarning { line, column, text, is_wrong };
    let errors = result.validation_errors();
    let mut findings: Vec<PolicyWarning> = errors
        .map(|error| finding(describe_diagnostic(text, error), is_unknown_name_error(error)))
        .collect();
    findings.extend(
        result.validation_warnings().map(|error| finding(describe_diagnostic(text, error), false)),
    );
    let named: BTreeSet<EntityUid> =
        policies.policies().flat_map(cedar_policy::Policy::entity_literals).collect();
    for one in named {
        let Some((problem, is_wrong)) = check_entity_name(&one, roles) else { continue };
        for (offset, _) in text.match_indices(&one.to_string()) {
            let (line, column) = line_and_column(text, offset);
            findings.push(finding((line, column, problem.clone()), is_wrong));
        }
    }
    findings.sort_unstable();
    findings.dedup();
    findings.truncate(FINDINGS_MAX);
    Ok(findings)
}

/// Returns whether an error is about an unknown name. The other validation errors are about types,
/// and a policy with such an error may still work as intended.
const fn is_unknown_name_error(error: &ValidationError) -> bool {
    matches!(
        error,
        ValidationError::UnrecognizedEntityType(_)
            | ValidationError::UnrecognizedActionId(_)
            | ValidationError::UnsafeAttributeAccess(_)
    )
}

fn groups<'a>() -> impl Iterator<Item = &'a str> {
    DESKS.iter().map(|(_, group)| *group).chain(crate::policy::DIRECTORY_GROUPS)
}

/// Checks the name of a role, desk (functional area, see `DESKS`) or group. Returns a message if it
/// is unknown, and whether that is certainly an error.
fn check_entity_name(one: &EntityUid, roles: &BTreeSet<String>) -> Option<(String, bool)> {
    let name = one.id().unescaped();
    let choice = |known: BTreeSet<&str>| known.into_iter().collect::<Vec<_>>().join(", ");
    match one.type_name().to_string().as_str() {
        "Role" if !ROLES.contains(&name) && !roles.contains(name) => {
            let known = format_role_list(
                &ROLES.iter().map(|&role| role.to_owned()).chain(roles.clone()).collect(),
            );
            Some((format!("{one} is not one of the known roles: {known}"), false))
        }
        "Desk" if DESKS.iter().all(|(desk, _)| *desk != name) => {
            let known = choice(DESKS.iter().map(|(desk, _)| *desk).collect());
            Some((format!("there is no {one}; desks are {known}"), true))
        }
        "Group" if groups().all(|group| group != name) => {
            let known = choice(groups().collect());
            Some((format!("there is no {one}; groups are {known}"), true))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DEFAULT_POLICIES, Policies};

    #[test]
    fn default_policies_have_no_warnings_and_name_the_known_roles() {
        assert_eq!(check(DEFAULT_POLICIES, &BTreeSet::new()), Ok(Vec::new()));
        let named = Policies::new(DEFAULT_POLICIES).unwrap().roles();
        assert_eq!(named.into_iter().collect::<Vec<_>>(), ROLES);
    }

    #[test]
    fn unknown_names_are_reported_with_their_position() {
        let permit = |scope: &str, condition: &str| {
            format!("// One.\npermit ({scope})\nwhen {{ {condition} }};\n")
        };
        let all = "principal, action, resource";
        let cells = [
            (permit(all, "principal.facilites.isEmpty()"), 3, "facilites", true),
            (permit(all, "resource.facility == \"H1\""), 3, "facility", true),
            (permit(all, "context.purpos == \"TREAT\""), 3, "purpos", true),
            (permit("principal, action == Action::\"raed\", resource", "true"), 2, "raed", true),
            (permit("principal, action, resource is Pateint", "true"), 2, "Pateint", true),
            (permit("principal in Rolle::\"system\", action, resource", "true"), 2, "Rolle", true),
            (permit("principal, action, resource == Desk::\"alert\"", "true"), 2, "alerts", true),
            (
                permit("principal in Role::\"clinican\", action, resource", "true"),
                2,
                "clinic",
                false,
            ),
        ];
        for (text, line, word, is_wrong) in cells {
            let found = check(&text, &BTreeSet::new()).unwrap();
            let meant = found.iter().find(|one| one.text.contains(word) && one.line == line);
            assert_eq!(meant.map(|one| one.is_wrong), Some(is_wrong), "{text}\n{found:?}");
            assert!(Policies::new(&text).is_ok(), "active policies remain usable: {text}");
        }
        let own = permit("principal in Role::\"doctor\", action, resource", "true");
        assert_eq!(check(&own, &["doctor".to_owned()].into()), Ok(Vec::new()));
    }

    #[test]
    fn parse_error_reports_its_position() {
        let error =
            check("permit (principal, action, resource);\npermit (principal", &BTreeSet::new());
        let error = error.unwrap_err().to_string();
        assert!(error.contains("line 2"), "{error}");
    }
}
