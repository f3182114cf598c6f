//! Patient matching: possible duplicate records, the evidence for each pair, and the decisions of
//! reviewers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A page of possible duplicate pairs. A page can be short or empty even if more pages follow.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DuplicateList {
    /// The pairs.
    pub duplicates: Vec<Duplicate>,
    /// The thresholds in use.
    pub thresholds: Thresholds,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False while older records are still being indexed.
    pub complete: bool,
}

/// Two records that may belong to one person, without their contents.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Duplicate {
    /// The keys of the two records.
    #[schemars(length(min = 2, max = 2))]
    pub patients: Vec<String>,
    /// The matching result: `same` (one person) or `review` (needs manual review).
    #[schemars(extend("enum" = ["same", "review"]))]
    pub verdict: String,
    /// The probability, from 0 to 1.
    pub probability: f64,
    /// The sum of the weights, in bits.
    pub score: f64,
    /// The rule that determined the verdict, if any.
    pub rule: Option<String>,
    /// The agreement of each field.
    pub fields: Vec<FieldAgreement>,
    /// An explanation for the similarity other than that the records describe one person.
    pub otherwise: Otherwise,
}

/// The agreement of one field.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FieldAgreement {
    /// The field.
    pub field: String,
    /// The degree of agreement.
    pub agreement: String,
    /// The weight of the agreement, in bits.
    pub weight: f64,
}

/// An explanation of why the records of two different people are similar.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Otherwise {
    /// The alternative relationship, for example `strangers` or `twins`.
    pub who: String,
    /// The weight of the explanation, in bits.
    pub weight: f64,
}

/// The preferred name for [`Otherwise`].
pub type AlternativeExplanation = Otherwise;

/// The score thresholds.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Thresholds {
    /// The score from which the records are considered the same person.
    pub same: f64,
    /// The score from which the pair is listed for review.
    pub review: f64,
}

/// The records to merge.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JoinRequest {
    /// The surviving record.
    pub patient: String,
    /// The record that is merged into the surviving record.
    pub retired: String,
}

/// A request to mark two records as belonging to different people.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TellApartRequest {
    /// The first record.
    pub patient: String,
    /// The second record.
    pub other: String,
}

/// The preferred name for [`TellApartRequest`].
pub type NonMatchRequest = TellApartRequest;

/// The confirmed decision.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ToldApart {
    /// The first record.
    pub patient: String,
    /// The second record.
    pub other: String,
    /// Always true.
    pub refused: bool,
}

/// The preferred name for [`ToldApart`].
pub type NonMatchResult = ToldApart;
