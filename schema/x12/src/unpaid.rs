//! Unpaid claim amounts, with the date and reason for each.

mod decision;
mod matching;

use std::collections::BTreeMap;

use decision::Outstanding;
use matching::Claims;
use rust_decimal::Decimal;
use serde_json::Value;

/// An outstanding amount, or a claim that has received no response.
#[derive(Clone, PartialEq, Eq)]
pub struct Unpaid {
    /// The claim, as `Claim/<id>`.
    pub claim: String,
    /// The provider-assigned claim number.
    pub number: String,
    /// The patient, as `Patient/<id>`.
    pub patient: String,
    /// The name of the payer that the claim was sent to.
    pub insurer: String,
    /// The reason why the amount is outstanding.
    pub why: UnpaidReason,
    /// The date of the latest response, or of the claim if there is no response.
    pub since: String,
    /// The outstanding amount, as an exact decimal string.
    pub amount: String,
    /// The payer's reasons as display text, largest amount first.
    pub reasons: Vec<String>,
}

impl std::fmt::Debug for Unpaid {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { claim, why, since, .. } = self;
        write!(formatter, "Unpaid {{ {claim}, {why:?} since {since} }}")
    }
}

/// The reason why an amount is outstanding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnpaidReason {
    /// No response has been received.
    NeverAnswered,
    /// The payer could not process the claim, which must be resubmitted.
    Returned,
    /// The payer has received the claim but has not yet adjudicated or paid it.
    InProcess,
    /// The payer denied payment.
    Denied,
    /// The payer paid only part of the amount.
    PartlyPaid,
    /// The patient owes the amount, for example as a deductible or co-payment.
    PatientOwes,
}

impl UnpaidReason {
    /// Returns the name used in responses and tables.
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

/// Returns the outstanding amounts of the claims in `resources`, oldest first. Payments and
/// responses are matched to a claim by reference or by claim number. Other resources are ignored.
///
/// Reductions agreed between provider and payer are not outstanding. If several payers adjudicated
/// a claim, the latest adjudication determines the remaining amount.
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
    let replaced = claims.superseded_claims(&benefits, &responses);
    let mut found = Vec::new();
    for (at, claim) in claims.all().enumerate() {
        if text(claim, "/status") != "active" || replaced.contains(&at) {
            continue;
        }
        let of = |answers: &BTreeMap<usize, Vec<&'a Value>>| {
            answers.get(&at).cloned().unwrap_or_default()
        };
        for decided in decision::outstanding_amounts(claim, &of(&benefits), &of(&responses)) {
            found.push(to_unpaid(claim, decided));
        }
    }
    found.sort_by(|one, two| {
        (&one.since, &one.claim, one.why).cmp(&(&two.since, &two.claim, two.why))
    });
    found
}

/// Groups responses by the index of the claim that they refer to.
fn by_claim<'a>(claims: &Claims<'a>, answers: Vec<&'a Value>) -> BTreeMap<usize, Vec<&'a Value>> {
    let mut found: BTreeMap<usize, Vec<&'a Value>> = BTreeMap::new();
    for answer in answers {
        if matches!(text(answer, "/status"), "active" | "")
            && let Some(at) = claims.claim_for_response(answer)
        {
            found.entry(at).or_default().push(answer);
        }
    }
    found
}

fn to_unpaid(claim: &Value, decided: Outstanding) -> Unpaid {
    let Outstanding { why, since, amount, reasons } = decided;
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

/// Returns the string at a JSON pointer, or an empty string if there is none.
pub(crate) fn text<'a>(resource: &'a Value, pointer: &str) -> &'a str {
    resource.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the elements of an array member.
pub(crate) fn list<'a>(resource: &'a Value, name: &str) -> &'a [Value] {
    resource.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Returns the value of a `Money`.
fn money(value: Option<&Value>) -> Option<Decimal> {
    value?.get("value")?.to_string().parse().ok()
}

/// Returns whether the service dates overlap, or `None` if either resource has no dates.
pub(crate) fn overlap(one: &Value, other: &Value) -> Option<bool> {
    let (one, other) = (service_days(one)?, service_days(other)?);
    Some(one.0 <= other.1 && other.0 <= one.1)
}

/// Returns the first and last day of service.
pub(crate) fn service_days(resource: &Value) -> Option<(&str, &str)> {
    let periods = ["/billablePeriod", "/request/identifier/period"];
    let period = periods.into_iter().find_map(|pointer| resource.pointer(pointer))?;
    let start = text(period, "/start").get(..10)?;
    Some((start, text(period, "/end").get(..10).unwrap_or(start)))
}
