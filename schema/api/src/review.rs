//! What somebody has to look at in the audit log, and whose data somebody touched.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A page of accesses that need a review.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Review {
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// What was found.
    pub findings: Vec<ReviewFinding>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// Number of records examined.
    pub records: usize,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// A finding that needs a review.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReviewFinding {
    /// What it is.
    #[schemars(extend("enum" = [
        "emergency", "many-patients", "after-hours", "colleague", "special-care"
    ]))]
    pub kind: String,
    /// The id of an emergency, for recording its review.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The user.
    pub principal: String,
    /// When emergency access began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// The reason that was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Number of patients.
    pub patients: usize,
    /// Some of them.
    pub named: Vec<String>,
}

/// A page of emergency accesses that have not been reviewed, oldest first.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EmergencyList {
    /// The emergencies.
    pub emergencies: Vec<Emergency>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False while older records are still being read.
    pub complete: bool,
}

/// An emergency access.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Emergency {
    /// Its id, for recording its review.
    pub id: String,
    /// The user.
    pub principal: String,
    /// The reason that was given.
    pub reason: String,
    /// When.
    pub at: Time,
    /// When it ended at the latest.
    pub until: Time,
    /// The API path of the audit records of what was opened.
    pub records: String,
}

/// The result of a review.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReviewRequest {
    /// For example `justified`.
    pub finding: String,
}

/// A reviewed emergency access.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reviewed {
    /// Its id.
    pub id: String,
    /// What was found.
    pub finding: String,
}

/// A page of patients whose data a user accessed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Touched {
    /// Who.
    pub principal: String,
    /// The patients.
    pub patients: Vec<TouchedPatient>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if patients may be missing: there were too many records to read them all, or an
    /// earlier release did not record whom a list or a query disclosed.
    pub complete: bool,
}

/// A user's accesses to one patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TouchedPatient {
    /// The patient.
    pub patient: String,
    /// Number of times.
    pub times: u64,
    /// The first time.
    pub first: Time,
    /// The last time.
    pub last: Time,
}
