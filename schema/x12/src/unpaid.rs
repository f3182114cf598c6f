//! What of the claims is not paid, since when and why.

mod decision;
mod matching;

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use serde_json::Value;

use decision::Decided;
use matching::Claims;

/// An amount that is still open, or a claim of which nothing is known.
#[derive(Clone, PartialEq, Eq)]
pub struct Unpaid {
    /// The claim, as `Claim/<id>`.
    pub claim: String,
    /// The number that the provider gave it.
    pub number: String,
    /// The patient, as `Patient/<id>`.
    pub patient: String,
    /// Whom the claim went to.
    pub insurer: String,
    /// Why it is open.
    pub why: Why,
    /// The day since when: of the last word on it, or of the claim when there is none.
    pub since: String,
    /// How much is open, with its digits.
    pub amount: String,
    /// The reasons that the insurer gave, in words; the one of the largest amount first.
    pub reasons: Vec<String>,
}

impl std::fmt::Debug for Unpaid {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { claim, why, since, .. } = self;
        write!(formatter, "Unpaid {{ {claim}, {why:?} since {since} }}")
    }
}

/// Why something is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    /// No answer has come.
    NeverAnswered,
    /// The insurer could not process the claim: it has to be sent anew.
    Returned,
    /// The insurer has it and has not decided, or has not paid yet.
    InProcess,
    /// The insurer pays nothing.
    Denied,
    /// The insurer paid, but less than it could have.
    PartlyPaid,
    /// The patient has to pay: deductible, co-payment and the like.
    PatientOwes,
}

impl Why {
    /// Its name in answers and tables.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NeverAnswered => "never-answered",
            Self::Returned => "returned",
            Self::InProcess => "in-process",
            Self::Denied => "denied",
            Self::PartlyPaid => "partly-paid",
            Self::PatientOwes => "patient-owes",
        }
    }
}

/// What is open of the claims among FHIR resources, the oldest first. Payments and answers are
/// matched by their reference to a claim, or by its number; other resources count for nothing.
///
/// Reductions on which provider and insurer agreed are not open. When several insurers decided, the
/// last one's word tells what is left.
pub fn unpaid<'a>(resources: impl IntoIterator<Item = &'a Value>) -> Vec<Unpaid> {
    let (mut claims, mut benefits, mut responses) = (Vec::new(), Vec::new(), Vec::new());
    for resource in resources {
        match text(resource, "/resourceType") {
            "Claim" if text(resource, "/use") == "claim" => claims.push(resource),
            "ExplanationOfBenefit" if text(resource, "/use") == "claim" => benefits.push(resource),
            "ClaimResponse" if text(resource, "/use") == "claim" => responses.push(resource),
            _ => {}
        }
    }
    let claims = Claims::new(claims);
    let benefits = by_claim(&claims, benefits);
    let responses = by_claim(&claims, responses);
    let replaced = claims.replaced(&benefits, &responses);
    let mut found = Vec::new();
    for (at, claim) in claims.all().enumerate() {
        if text(claim, "/status") != "active" || replaced.contains(&at) {
            continue;
        }
        let of = |answers: &BTreeMap<usize, Vec<&'a Value>>| {
            answers.get(&at).cloned().unwrap_or_default()
        };
        for decided in decision::open(claim, &of(&benefits), &of(&responses)) {
            found.push(told(claim, decided));
        }
    }
    found.sort_by(|one, two| {
        (&one.since, &one.claim, one.why).cmp(&(&two.since, &two.claim, two.why))
    });
    found
}

/// Answers by the place of the claim that they answer.
fn by_claim<'a>(claims: &Claims<'a>, answers: Vec<&'a Value>) -> BTreeMap<usize, Vec<&'a Value>> {
    let mut found: BTreeMap<usize, Vec<&'a Value>> = BTreeMap::new();
    for answer in answers {
        if matches!(text(answer, "/status"), "active" | "")
            && let Some(at) = claims.answered_by(answer)
        {
            found.entry(at).or_default().push(answer);
        }
    }
    found
}

fn told(claim: &Value, decided: Decided) -> Unpaid {
    let Decided { why, since, amount, reasons } = decided;
    Unpaid {
        claim: format!("Claim/{}", text(claim, "/id")),
        number: matching::number(claim).to_owned(),
        patient: text(claim, "/patient/reference").to_owned(),
        insurer: text(claim, "/insurer/display").to_owned(),
        why,
        since: since.get(..10).unwrap_or(&since).to_owned(),
        amount: amount.to_string(),
        reasons,
    }
}

/// The text at a place; empty when there is none.
pub(crate) fn text<'a>(resource: &'a Value, pointer: &str) -> &'a str {
    resource.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The elements of a list.
pub(crate) fn list<'a>(resource: &'a Value, name: &str) -> &'a [Value] {
    resource.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The value of a `Money`.
fn money(value: Option<&Value>) -> Option<Decimal> {
    value?.get("value")?.to_string().parse().ok()
}
