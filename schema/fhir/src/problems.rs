//! Collects the problems that validation finds.

use crate::error::FhirError;
use crate::limits::ISSUES_MAX;
use crate::path::ElementPath;
use crate::tables::Tables;

/// Collects problems up to the limit.
pub(crate) struct ProblemList {
    pub(crate) tables: &'static Tables,
    pub(crate) problems: Vec<FhirError>,
}

impl ProblemList {
    pub(crate) fn add(&mut self, path: &ElementPath<'_>, issue_type: &'static str, reason: &str) {
        if self.problems.len() < ISSUES_MAX {
            self.problems.push(FhirError::structure(&path.to_string(), issue_type, reason));
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.problems.len() >= ISSUES_MAX
    }
}
