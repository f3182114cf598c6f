//! Derives the outstanding amounts of one claim from the payers' decisions.

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use serde_json::Value;

use super::{UnpaidReason, list, money, text};

/// An outstanding amount of a claim.
pub(super) struct Outstanding {
    pub(super) why: UnpaidReason,
    pub(super) since: String,
    pub(super) amount: Decimal,
    pub(super) reasons: Vec<String>,
}

/// Returns the amounts of a claim that are outstanding after its payments and other responses.
pub(super) fn outstanding_amounts(
    claim: &Value,
    benefits: &[&Value],
    responses: &[&Value],
) -> Vec<Outstanding> {
    let billed = money(claim.get("total")).unwrap_or_default();
    let is_decided = |benefit: &&&Value| text(benefit, "/outcome") != "queued";
    let decided: Vec<&Value> = benefits.iter().filter(is_decided).copied().collect();
    if !decided.is_empty() {
        return after_payments(billed, &decided);
    }
    // A prior payer's payment is submitted with the claim and is not a response to it.
    let (prior, responses): (Vec<&Value>, Vec<&Value>) =
        responses.iter().copied().partition(|response| is_prior(claim, response));
    let paid: Decimal = prior.iter().map(|response| paid_by(response)).sum();
    let billed = billed - paid;
    let waiting = benefits.iter().chain(&responses).max_by_key(|answer| day(answer));
    vec![match waiting {
        Some(answer) => after_response(billed, answer),
        None => Outstanding {
            why: UnpaidReason::NeverAnswered,
            since: text(claim, "/created").to_owned(),
            amount: billed,
            reasons: vec![],
        },
    }]
}

/// Returns whether the claim references the response as that of a prior payer.
fn is_prior(claim: &Value, response: &Value) -> bool {
    let id = text(response, "/id");
    let named = list(claim, "insurance").iter().map(|one| text(one, "/claimResponse/reference"));
    !id.is_empty() && named.into_iter().any(|reference| reference.ends_with(&format!("/{id}")))
}

/// Returns the date of a response.
fn day(answer: &Value) -> &str {
    let paid = text(answer, "/payment/date");
    if paid.is_empty() { text(answer, "/created") } else { paid }
}

/// Returns the outstanding amount of a claim that has a response but no payment.
fn after_response(billed: Decimal, answer: &Value) -> Outstanding {
    let paid = money(answer.pointer("/payment/amount")).unwrap_or_default();
    let why = match text(answer, "/outcome") {
        "error" => UnpaidReason::Returned,
        "complete" if paid.is_zero() => UnpaidReason::Denied,
        _ => UnpaidReason::InProcess,
    };
    let mut reasons = vec![text(answer, "/disposition").to_owned()];
    reasons.retain(|reason| !reason.is_empty());
    if why == UnpaidReason::InProcess && !paid.is_zero() {
        reasons
            .push(format!("The payer reported a payment of {paid}, which has not been received"));
    }
    Outstanding { why, since: day(answer).to_owned(), amount: billed, reasons }
}

/// Returns the amounts that are outstanding after the payments.
fn after_payments(billed: Decimal, benefits: &[&Value]) -> Vec<Outstanding> {
    let paid: Decimal = benefits.iter().map(|benefit| paid_by(benefit)).sum();
    let insurer = |benefit: &&Value| text(benefit, "/insurer/reference").to_owned();
    let Some(latest) = benefits.iter().copied().max_by_key(|benefit| day(benefit)) else {
        return Vec::new();
    };
    // A reversal repeats the original amounts with the opposite sign, so the sums are correct.
    let last = insurer(&latest);
    let own: Vec<&Value> = benefits.iter().copied().filter(|one| insurer(one) == last).collect();
    let (denied, refused) = sum_of(&own, &["noncovered"]);
    let (borne, parts) = sum_of(&own, &["deductible", "coinsurance", "copay", "memberliability"]);
    let own_paid: Decimal = own.iter().map(|benefit| paid_by(benefit)).sum();
    let explained: Decimal = own.iter().flat_map(|one| reasons(one)).map(|(_, sum)| sum).sum();
    let rest = (billed - paid).max(Decimal::ZERO);
    let mut found = Vec::new();
    let mut add = |why, amount: Decimal, reasons| {
        if amount > Decimal::ZERO {
            found.push(Outstanding { why, since: day(latest).to_owned(), amount, reasons });
        }
    };
    let is_whole = paid.is_zero() && borne <= Decimal::ZERO;
    add(
        if is_whole { UnpaidReason::Denied } else { UnpaidReason::PartlyPaid },
        denied.min(rest),
        refused,
    );
    add(UnpaidReason::PatientOwes, borne.min(rest), parts);
    let is_taken_back = own.iter().any(|benefit| paid_by(benefit) < Decimal::ZERO);
    let words = if is_taken_back { "The payer reversed its payment" } else { "No reason given" };
    let unexplained = (billed - own_paid - explained).min(rest);
    let why = if paid.is_zero() { UnpaidReason::Denied } else { UnpaidReason::PartlyPaid };
    add(why, unexplained, vec![words.to_owned()]);
    found
}

/// Returns the amount that a payer paid for a claim.
fn paid_by(benefit: &Value) -> Decimal {
    let total = list(benefit, "total").iter().find(|total| category(total) == "benefit");
    let total = total.and_then(|total| money(total.get("amount")));
    total.or_else(|| money(benefit.pointer("/payment/amount"))).unwrap_or_default()
}

fn category(element: &Value) -> &str {
    text(element, "/category/coding/0/code")
}

/// Returns the claim-level and line-level adjustments that have a reason and an amount.
fn reasons(benefit: &Value) -> impl Iterator<Item = (&Value, Decimal)> {
    let lines = list(benefit, "item").iter().flat_map(|item| list(item, "adjudication"));
    let all = list(benefit, "adjudication").iter().chain(lines);
    all.filter(|one| one.get("reason").is_some())
        .filter_map(|one| Some((one, money(one.get("amount"))?)))
}

/// Returns the total of the given categories and their reasons, largest amount first.
fn sum_of(benefits: &[&Value], categories: &[&str]) -> (Decimal, Vec<String>) {
    let mut sums: BTreeMap<&str, Decimal> = BTreeMap::new();
    for (one, amount) in benefits.iter().flat_map(|benefit| reasons(benefit)) {
        if categories.contains(&category(one)) {
            *sums.entry(text(one, "/reason/text")).or_default() += amount;
        }
    }
    let mut reasons: Vec<(&str, Decimal)> =
        sums.into_iter().filter(|(_, amount)| !amount.is_zero()).collect();
    reasons.sort_by_key(|(_, amount)| std::cmp::Reverse(*amount));
    let sum = reasons.iter().map(|(_, amount)| *amount).sum();
    (sum, reasons.into_iter().map(|(words, _)| words.to_owned()).collect())
}
