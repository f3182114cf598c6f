//! Warns about policies that parse but cannot do what they were written for: names that do not
//! exist. A misspelt permission allows nobody, and a misspelt prohibition forbids nothing.

use std::collections::BTreeSet;
use std::str::FromStr;

use cedar_policy::{EntityUid, PolicySet, Schema, ValidationError, ValidationMode, Validator};
use miette::Diagnostic;

use crate::policy::{DESKS, PolicyError};
use crate::site_names::{ROLES, listed};

/// What policies may speak of.
const SCHEMA: &str = include_str!("../policies.cedarschema");
/// Findings that are reported (LIM-1).
const FINDINGS_MAX: usize = 100;

/// Something that is probably not meant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PolicyWarning {
    /// Where, from 1; 0 where no place is known.
    pub line: usize,
    /// Where in the line, from 1.
    pub column: usize,
    /// What, and what may be meant instead.
    pub text: String,
    /// Whether it can never be right; otherwise somebody should look.
    pub is_wrong: bool,
}

impl std::fmt::Display for PolicyWarning {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { line, column, text, .. } = self;
        write!(formatter, "line {line}, column {column}: {text}")
    }
}

/// Line and column of a byte.
pub(crate) fn place(text: &str, offset: usize) -> (usize, usize) {
    let before = text.get(..offset).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}

/// What an error of Cedar says, with what it advises.
pub(crate) fn told(text: &str, error: &dyn Diagnostic) -> (usize, usize, String) {
    let offset = error.labels().and_then(|mut labels| labels.next()).map(|label| label.offset());
    let (line, column) = offset.map_or((0, 0), |offset| place(text, offset));
    let help = error.help().map(|help| format!(" ({help})")).unwrap_or_default();
    (line, column, format!("{error}{help}"))
}

/// Looks for names that nothing has, in the order of the text. Empty: all is well.
///
/// # Errors
/// [`PolicyError`] when it cannot be read as policies at all.
pub fn check(text: &str, roles: &BTreeSet<String>) -> Result<Vec<PolicyWarning>, PolicyError> {
    let policies = PolicySet::from_str(text).map_err(|error| PolicyError::at(text, &error))?;
    let schema = Schema::from_str(SCHEMA).map_err(|error| PolicyError::at(SCHEMA, &error))?;
    let result = Validator::new(schema).validate(&policies, ValidationMode::Strict);
    let finding = |(line, column, text), is_wrong| PolicyWarning { line, column, text, is_wrong };
    let errors = result.validation_errors();
    let mut findings: Vec<PolicyWarning> =
        errors.map(|error| finding(told(text, error), is_of_a_name(error))).collect();
    findings.extend(result.validation_warnings().map(|error| finding(told(text, error), false)));
    let named: BTreeSet<EntityUid> =
        policies.policies().flat_map(cedar_policy::Policy::entity_literals).collect();
    for one in named {
        let Some((problem, is_wrong)) = unknown(&one, roles) else { continue };
        for (offset, _) in text.match_indices(&one.to_string()) {
            let (line, column) = place(text, offset);
            findings.push(finding((line, column, problem.clone()), is_wrong));
        }
    }
    findings.sort_unstable();
    findings.dedup();
    findings.truncate(FINDINGS_MAX);
    Ok(findings)
}

/// Whether an error is about a name that nothing has. Others are about types, where a policy may
/// still do what it is meant to.
const fn is_of_a_name(error: &ValidationError) -> bool {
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

/// What is wrong with the name of a role, a desk or a group, and whether it can be right elsewhere.
fn unknown(one: &EntityUid, roles: &BTreeSet<String>) -> Option<(String, bool)> {
    let name = one.id().unescaped();
    let choice = |known: BTreeSet<&str>| known.into_iter().collect::<Vec<_>>().join(", ");
    match one.type_name().to_string().as_str() {
        "Role" if !ROLES.contains(&name) && !roles.contains(name) => {
            let known =
                listed(&ROLES.iter().map(|&role| role.to_owned()).chain(roles.clone()).collect());
            Some((format!("{one} is none of the known roles: {known}"), false))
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
    fn what_comes_with_the_program_is_well_spelt_and_names_the_known_roles() {
        assert_eq!(check(DEFAULT_POLICIES, &BTreeSet::new()), Ok(Vec::new()));
        let named = Policies::new(DEFAULT_POLICIES).unwrap().roles();
        assert_eq!(named.into_iter().collect::<Vec<_>>(), ROLES);
    }

    #[test]
    fn names_that_nothing_has_are_found_with_their_place() {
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
            assert!(Policies::new(&text).is_ok(), "what is in force goes on: {text}");
        }
        let own = permit("principal in Role::\"doctor\", action, resource", "true");
        assert_eq!(check(&own, &["doctor".to_owned()].into()), Ok(Vec::new()));
    }

    #[test]
    fn what_cannot_be_read_names_its_place() {
        let error =
            check("permit (principal, action, resource);\npermit (principal", &BTreeSet::new());
        let error = error.unwrap_err().to_string();
        assert!(error.contains("line 2"), "{error}");
    }
}
