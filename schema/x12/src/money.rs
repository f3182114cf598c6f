//! Claim adjustments (CAS segments) and FHIR adjudication categories.

use rust_decimal::Decimal;
use schema_conversion::coding;
use serde_json::{Value, json};

use crate::context::{Context, amount};
use crate::reasons;
use crate::segment::Segment;
use crate::systems;

/// A claim adjustment: the responsible party (group code), the reason and the amount.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Adjustment {
    pub(crate) group: String,
    pub(crate) reason: String,
    pub(crate) amount: Decimal,
    pub(crate) units: String,
}

/// Parses the up to six adjustments of a CAS segment. Returns an empty list for other segments.
pub(crate) fn parse_adjustments(segment: &Segment<'_>) -> Vec<Adjustment> {
    if segment.name() != "CAS" {
        return Vec::new();
    }
    let at = |position| segment.at(position).to_owned();
    let found = [2, 5, 8, 11, 14, 17].into_iter().filter_map(|position| {
        let amount = amount(segment.at(position + 1))?;
        let (reason, units) = (at(position), at(position + 2));
        (!reason.is_empty()).then(|| Adjustment { group: at(1), reason, amount, units })
    });
    found.collect()
}

/// Converts the adjustments of a CAS segment to `adjudication` elements.
pub(crate) fn adjustments(context: &Context<'_>, segment: &Segment<'_>) -> Vec<Value> {
    parse_adjustments(segment).iter().map(|one| adjudication(context, one)).collect()
}

fn adjudication(context: &Context<'_>, one: &Adjustment) -> Value {
    let Adjustment { group, reason, amount: sum, units } = one;
    let (system, code, display) = category(group, reason);
    json!({
        "category": { "coding": [
            coding(system, code, display),
            coding(systems::CARIN_DISCRIMINATOR, "adjustmentreason", "Adjustment Reason"),
        ] },
        "reason": {
            "coding": [
                coding(systems::ADJUSTMENT_REASON, reason, ""),
                coding(systems::ADJUSTMENT_GROUP, group, reasons::group(group)),
            ],
            "text": reasons::adjustment(reason),
        },
        "amount": context.money(*sum),
        "value": amount(units).map(crate::context::number),
    })
}

/// Returns the adjudication category of an adjustment, such as patient liability, agreed discount
/// or non-covered amount.
fn category(group: &str, reason: &str) -> (&'static str, &'static str, &'static str) {
    let carin = systems::CARIN_ADJUDICATION;
    match (group, reason) {
        ("PR", "1") => (systems::ADJUDICATION, "deductible", "Deductible"),
        ("PR", "2") => (carin, "coinsurance", "Co-insurance"),
        ("PR", "3") => (systems::ADJUDICATION, "copay", "CoPay"),
        ("PR", _) => (carin, "memberliability", "Member liability"),
        (_, "23" | "22") => (carin, "priorpayerpaid", "Prior payer paid"),
        _ if reasons::is_agreed(reason) => (carin, "discount", "Discount"),
        _ => (carin, "noncovered", "Noncovered"),
    }
}

/// Converts a remittance remark code to an adjudication with a reason but no amount.
pub(crate) fn remark(code: &str) -> Value {
    json!({
        "category": { "coding": [
            coding(systems::CARIN_DISCRIMINATOR, "adjustmentreason", "Adjustment Reason"),
        ] },
        "reason": {
            "coding": [coding(systems::REMARK, code, "")],
            "text": reasons::remark(code),
        },
    })
}

/// Builds an `adjudication` or `total` element from a category and an amount.
pub(crate) fn sum(context: &Context<'_>, category: Sum, amount: Decimal) -> Value {
    let (system, code, display) = match category {
        Sum::Billed => (systems::ADJUDICATION, "submitted", "Submitted Amount"),
        Sum::Allowed => (systems::ADJUDICATION, "eligible", "Eligible Amount"),
        Sum::Paid => (systems::ADJUDICATION, "benefit", "Benefit Amount"),
        Sum::OfPatient => (systems::CARIN_ADJUDICATION, "memberliability", "Member liability"),
    };
    let category = json!({ "coding": [coding(system, code, display)] });
    json!({ "category": category, "amount": context.money(amount) })
}

/// The categories of amount that every payment reports.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sum {
    /// The amount billed by the provider.
    Billed,
    /// The amount that the payer allows for the service.
    Allowed,
    /// The amount paid by the payer.
    Paid,
    /// The amount owed by the patient.
    OfPatient,
}
