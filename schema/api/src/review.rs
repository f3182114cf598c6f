//! Audit log review: accesses that need review, and the patients whose data a user accessed.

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
    /// The findings.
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
    /// The kind of finding.
    #[schemars(extend("enum" = [
        "emergency", "many-patients", "after-hours", "colleague", "special-care"
    ]))]
    pub kind: String,
    /// The id of a break-glass access, used to record its review.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The user.
    pub principal: String,
    /// When the break-glass access started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// The reason that was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Number of patients.
    pub patients: usize,
    /// A subset of those patients.
    pub named: Vec<String>,
}

/// A page of break-glass accesses that have not been reviewed, oldest first.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EmergencyList {
    /// The break-glass accesses.
    pub emergencies: Vec<Emergency>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False while older records are still being read.
    pub complete: bool,
}

/// A break-glass (emergency) access.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Emergency {
    /// The id, used to record the review.
    pub id: String,
    /// The user.
    pub principal: String,
    /// The reason that was given.
    pub reason: String,
    /// When the access started.
    pub at: Time,
    /// The time by which the access ended at the latest.
    pub until: Time,
    /// The API path that lists the audit records of the accessed data.
    pub records: String,
}

/// The result of a review.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReviewRequest {
    /// The reviewer's conclusion, for example `justified`.
    pub finding: String,
}

/// A reviewed break-glass access.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reviewed {
    /// The id of the access.
    pub id: String,
    /// The reviewer's conclusion.
    pub finding: String,
}

/// A page of patients whose data a user accessed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Touched {
    /// The user.
    pub principal: String,
    /// The patients.
    pub patients: Vec<TouchedPatient>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if patients may be missing, either because there were too many records to read or
    /// because an earlier release did not record which patients a list or query disclosed.
    pub complete: bool,
}

/// The preferred name for [`Touched`].
pub type AccessedPatients = Touched;

/// A user's accesses to one patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TouchedPatient {
    /// The patient.
    pub patient: String,
    /// Number of accesses.
    pub times: u64,
    /// The time of the first access.
    pub first: Time,
    /// The time of the last access.
    pub last: Time,
}
