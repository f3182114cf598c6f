//! Validation of codes against the value set bindings of their elements.

use serde_json::Value;

use super::issue::{IssueCode, Severity};
use super::structure::Walk;
use crate::definitions::Strength;

impl Walk<'_> {
    /// Checks a coded value against a binding and returns any issue.
    pub(super) fn binding(
        &mut self,
        strength: Strength,
        value_set: &str,
        value: &Value,
    ) -> Option<(Severity, IssueCode, String)> {
        let codes = self.options.codes?;
        let severity = match strength {
            Strength::Required => Severity::Error,
            Strength::Extensible => Severity::Warning,
            Strength::Preferred | Strength::Example => return None,
        };
        let found = codings(value);
        if value_set.is_empty() || found.is_empty() {
            return None;
        }
        let (mut is_member, mut is_known) = (false, true);
        for (system, code) in found {
            match codes.is_member(value_set, system, code) {
                Some(answer) => is_member |= answer,
                None => is_known = false,
            }
        }
        if is_member {
            return None;
        }
        if is_known {
            let words = format!("the code is not in the value set {value_set}");
            return Some((severity, IssueCode::CodeInvalid, words));
        }
        // Report an unknown value set only once.
        let is_new = self.unknown.insert(value_set.to_owned());
        let words =
            format!("codes of {value_set} could not be checked: the value set is not available");
        is_new.then_some((Severity::Information, IssueCode::NotFound, words))
    }
}

/// Returns the system and code pairs of a code, Coding, Quantity or `CodeableConcept`.
fn codings(value: &Value) -> Vec<(Option<&str>, &str)> {
    let coding = |value| {
        let value: &Value = value;
        let code = value.get("code")?.as_str()?;
        Some((value.get("system").and_then(Value::as_str), code))
    };
    if let Some(code) = value.as_str() {
        return vec![(None, code)];
    }
    match value.get("coding").and_then(Value::as_array) {
        Some(all) => all.iter().filter_map(coding).collect(),
        None => coding(value).into_iter().collect(),
    }
}
