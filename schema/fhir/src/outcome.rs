//! Builds the OperationOutcome resources that report errors and results to a client.

use serde_json::{Value, json};

use crate::error::FhirError;
use crate::limits::OUTCOME_ISSUES_MAX;

/// The severity of an issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IssueSeverity {
    /// The action failed.
    Error,
    /// The action succeeded, but there is a potential problem.
    Warning,
    /// The action succeeded.
    Information,
}

impl IssueSeverity {
    /// The FHIR code.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Information => "information",
        }
    }
}

/// Builds an OperationOutcome with one issue per problem. `diagnostics` starts with the Medulla
/// error code.
#[must_use]
pub fn error_outcome(problems: &[FhirError]) -> Value {
    let listed = problems.iter().take(OUTCOME_ISSUES_MAX);
    let mut issues: Vec<Value> = listed.map(|p| issue(p, IssueSeverity::Error)).collect();
    if problems.len() > OUTCOME_ISSUES_MAX {
        let text = format!("{} more issues are not listed", problems.len() - OUTCOME_ISSUES_MAX);
        issues.push(json!({
            "severity": IssueSeverity::Information.as_str(),
            "code": "incomplete",
            "details": { "text": text },
        }));
    }
    if issues.is_empty() {
        return message("refused", "processing", IssueSeverity::Error);
    }
    json!({ "resourceType": "OperationOutcome", "issue": issues })
}

/// Builds an OperationOutcome with a single message, for a success or an unspecific error.
#[must_use]
pub fn message(words: &str, issue_type: &str, severity: IssueSeverity) -> Value {
    json!({
        "resourceType": "OperationOutcome",
        "issue": [{
            "severity": severity.as_str(),
            "code": issue_type,
            "details": { "text": words },
        }],
    })
}

/// Builds one issue from an error.
#[must_use]
pub fn issue(problem: &FhirError, severity: IssueSeverity) -> Value {
    let mut issue = json!({
        "severity": severity.as_str(),
        "code": problem.issue_type,
        "details": { "text": problem.reason },
        "diagnostics": problem.to_string(),
    });
    if !problem.path.is_empty()
        && let Some(map) = issue.as_object_mut()
    {
        map.insert("expression".to_owned(), json!([problem.path]));
    }
    issue
}

#[cfg(test)]
mod tests {
    use schema_types::error_code::ErrorCode;

    use super::*;

    #[test]
    fn an_issue_has_code_path_and_reason() {
        let problem = FhirError::new(ErrorCode::FhirStructure, "Patient.gender", "not a code");
        let outcome = error_outcome(&[problem]);
        let issue = &outcome["issue"][0];
        assert_eq!(issue["diagnostics"], "MED-FHIR-002 at Patient.gender: not a code");
        assert_eq!(issue["expression"][0], "Patient.gender");
        assert_eq!(issue["code"], "structure");
        assert_eq!(issue["severity"], "error");
    }
}
