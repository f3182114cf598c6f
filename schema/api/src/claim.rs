//! Unpaid claims, with their age and the reason for non-payment.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Number;

/// The outstanding amounts of claims.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnpaidList {
    /// The outstanding amounts, oldest first.
    pub unpaid: Vec<UnpaidAmount>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// The totals of all matches by payer, largest first.
    pub by_insurer: Vec<OpenSum>,
    /// The totals by reason, named by the values of `why`.
    pub by_why: Vec<OpenSum>,
    /// The totals by age, named by the values of `age`, most recent first.
    pub by_age: Vec<OpenSum>,
}

/// An outstanding amount, or a claim that has received no response.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnpaidAmount {
    /// The id of the FHIR Claim.
    pub claim: String,
    /// The provider's claim number; may be empty.
    pub number: String,
    /// The patient.
    pub patient: String,
    /// The payer that the claim was sent to; may be empty.
    pub insurer: String,
    /// The reason why the amount is outstanding.
    #[schemars(extend("enum" = [
        "never-answered", "returned", "in-process", "denied", "partly-paid", "patient-owes"
    ]))]
    pub why: String,
    /// The date of the latest response, or of the claim if there is no response.
    pub since: String,
    /// The number of days since that date; null if the date is unknown.
    pub days: Option<i64>,
    /// The outstanding amount.
    pub amount: Number,
    /// The currency; may be empty.
    pub currency: String,
    /// The reasons that the payer gave, ordered by amount, largest first.
    pub reasons: Vec<String>,
}

/// A total of outstanding amounts. Amounts in different currencies are never added together.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OpenSum {
    /// The value that the amounts are grouped by.
    pub name: String,
    /// The currency; may be empty.
    pub currency: String,
    /// The number of amounts.
    pub count: u64,
    /// The sum of the amounts.
    pub amount: Number,
}
