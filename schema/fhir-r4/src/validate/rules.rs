//! The invariants of the standard, parsed once.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use super::issue::{IssueCode, Severity};
use super::structure::Walk;
use crate::definitions::{Element, Invariant, invariant, invariants_of, type_definition};
use crate::fhirpath::{Item, Path, type_names};

/// An invariant with its parsed expression.
struct Rule {
    invariant: &'static Invariant,
    path: Option<Path>,
}

/// Invariants that the structural checks enforce, which is faster.
const CHECKED_ELSEWHERE: [&str; 1] = ["ele-1"];

/// Corrected expressions for invariants whose published expression contradicts their description.
const CORRECTIONS: [(&str, &str); 2] = [
    // The original uses `Boolean`, a system type that no element has.
    ("que-7", "operator = 'exists' implies (answer is boolean)"),
    // The description says "more than one", so the invariant must also apply to exactly two
    // `enableWhen` elements.
    ("que-12", "enableWhen.count() > 1 implies enableBehavior.exists()"),
];

/// Constraints that the standard gives only in prose, by type.
static ADDITIONS: [(&str, Invariant); 2] = [
    (
        "Bundle.entry",
        Invariant {
            key: "fullUrl",
            is_error: true,
            expression: "fullUrl.empty() or fullUrl.matches('^[A-Za-z][A-Za-z0-9+.-]*:')",
            words: "A fullUrl must be an absolute URL",
        },
    ),
    (
        "ValueSet.compose.include",
        Invariant {
            key: "system",
            is_error: true,
            expression: "system.empty() or system.matches('^[A-Za-z][A-Za-z0-9+.-]*:')",
            words: "The code system must be an absolute URL",
        },
    ),
];

/// Returns the invariants of a type, including inherited ones.
fn of_type(name: &'static str) -> &'static [Rule] {
    static RULES: OnceLock<BTreeMap<&'static str, OnceLock<Vec<Rule>>>> = OnceLock::new();
    let rules = RULES.get_or_init(|| type_names().map(|name| (name, OnceLock::new())).collect());
    let Some(rules) = rules.get(name) else { return &[] };
    rules.get_or_init(|| {
        let additions = ADDITIONS.iter().filter(|(of, _)| *of == name).map(|(_, rule)| rule);
        invariants_of(name).chain(additions).filter_map(rule).collect()
    })
}

fn rule(invariant: &'static Invariant) -> Option<Rule> {
    if CHECKED_ELSEWHERE.contains(&invariant.key) {
        return None;
    }
    let correction = CORRECTIONS.iter().find(|(key, _)| *key == invariant.key);
    let expression = correction.map_or(invariant.expression, |(_, expression)| expression);
    Some(Rule { invariant, path: Path::parse(expression).ok() })
}

/// Returns the invariants of an element for one value type, excluding those of the value type
/// itself.
fn of_element(of: &'static str, name: &'static str, form: &'static str) -> &'static [Rule] {
    type Places = BTreeMap<(&'static str, &'static str, &'static str), Vec<Rule>>;
    static RULES: OnceLock<Places> = OnceLock::new();
    let read = || {
        let mut places = Places::new();
        for of in type_names().filter_map(type_definition) {
            for element in of.elements.iter().filter(|element| !element.invariants.is_empty()) {
                for form in &element.types {
                    let rules = own_rules(of.name, element, form.name);
                    places.insert((of.name, element.name, form.name), rules);
                }
            }
        }
        places
    };
    RULES.get_or_init(read).get(&(of, name, form)).map_or(&[], Vec::as_slice)
}

fn own_rules(of: &'static str, element: &'static Element, form: &'static str) -> Vec<Rule> {
    let path = format!("{of}.{}", element.name);
    let of_type = of_type(form);
    let is_own = |key: &&&str| !of_type.iter().any(|rule| rule.invariant.key == **key);
    let own = element.invariants.iter().filter(is_own);
    own.filter_map(|key| invariant(key, &path)).filter_map(rule).collect()
}

impl<'a> Walk<'a> {
    /// Checks the invariants of a type for the item at the current path.
    pub(super) fn type_rules(&mut self, of: &'static str, item: &Item<'a>) {
        self.rules(of_type(of), item);
    }

    /// Checks the invariants of an element for the item at the current path.
    pub(super) fn element_rules(
        &mut self,
        of: &'static str,
        name: &'static str,
        form: &'static str,
        item: &Item<'a>,
    ) {
        self.rules(of_element(of, name, form), item);
    }

    fn rules(&mut self, rules: &[Rule], item: &Item<'a>) {
        for Rule { invariant, path } in rules {
            let severity = if invariant.is_error { Severity::Error } else { Severity::Warning };
            let broken = self.evaluate_invariant(path.as_ref(), item, invariant.key, severity);
            if let Some((severity, words)) = broken {
                let words =
                    words.unwrap_or_else(|| format!("{}: {}", invariant.key, invariant.words));
                self.add(severity, IssueCode::Invariant, words);
            }
        }
    }

    /// Evaluates an invariant. Returns its severity if it is violated, or an informational message
    /// if it could not be evaluated.
    pub(super) fn evaluate_invariant(
        &self,
        path: Option<&Path>,
        item: &Item<'a>,
        key: &str,
        severity: Severity,
    ) -> Option<(Severity, Option<String>)> {
        let unchecked = |fault: String| {
            (Severity::Information, Some(format!("{key} could not be checked: {fault}")))
        };
        let Some(path) = path else {
            return Some(unchecked("the expression is invalid".to_owned()));
        };
        let environment = self.environment.clone().with_context(item.clone());
        match path.is_true(&environment) {
            Ok(true) => None,
            Ok(false) => Some((severity, None)),
            Err(fault) => Some(unchecked(fault.to_string())),
        }
    }
}
