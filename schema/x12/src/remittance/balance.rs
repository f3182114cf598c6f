//! The overall payment, broken down into claim payments and provider-level adjustments.

use rust_decimal::Decimal;
use schema_conversion::{Part, coding, concept};
use serde_json::{Value, json};

use super::Remittance;
use crate::claim::{claim_name, claim_number, claim_reference};
use crate::context::amount;
use crate::envelope::Unit;
use crate::part_builder::{PartBuilder, refer};
use crate::payment::Details;
use crate::segment::Segment;
use crate::{reasons, systems};

/// Builds the `Part` (a group of resources that are stored together) for the overall payment. Its
/// raw X12 bytes contain claim numbers and amounts, but no patient data.
pub(super) fn part(remittance: &Remittance<'_>) -> Part {
    let Remittance { context, payment, groups, adjustments } = remittance;
    let claims = groups.iter().flat_map(|(_, claims)| claims);
    let claims: Vec<&Segment<'_>> = claims.filter_map(|claim| claim.first()).collect();
    let mut above = vec![payment.head];
    above.extend(claims.iter().map(|clp| std::slice::from_ref(*clp)));
    let unit = Unit { set: context.set, above, own: adjustments };
    let mut details = Details::default();
    for clp in claims {
        // An unreadable claim is ignored here, because its own `Part` reports it as skipped.
        if let Some(paid) = amount(clp.at(4)) {
            details.add(claim_detail(remittance, clp, paid), paid);
        }
    }
    for (segment, position) in provider_adjustments(adjustments) {
        if let Some(sum) = amount(segment.at(position + 1)) {
            // In a PLB, a positive amount is deducted from the payment.
            details.add(adjustment_detail(remittance, segment, position, -sum), -sum);
        }
    }
    let mut shelf = PartBuilder::default();
    if let Err(left) = payment.put(&mut shelf, details) {
        shelf.left.push(left);
    }
    let place = payment.head.first().or(context.set.segments.first());
    let place = place.map_or_else(String::new, |segment| context.set.segment_path(segment));
    Part { place, ..shelf.into_part(context, &unit) }
}

fn claim_detail(remittance: &Remittance<'_>, clp: &Segment<'_>, paid: Decimal) -> Value {
    let claim = claim_name(&[remittance.payment.payee], clp.at(1));
    let is_reversal = clp.at(2) == "22";
    let (code, display) =
        if is_reversal { ("adjustment", "Adjustment") } else { ("payment", "Payment") };
    json!({
        "identifier": claim_number(systems::PAYER_CLAIM, clp.at(7)),
        "type": concept(systems::PAYMENT_TYPE, code, display),
        "request": claim_reference(&claim, clp.at(1)),
        "response": refer("ExplanationOfBenefit", &remittance.benefit_name(clp)),
        "date": remittance.payment.day(),
        "amount": remittance.context.money(paid),
    })
}

/// Returns the position of each reason and amount pair in the PLB segments.
fn provider_adjustments<'a>(
    segments: &'a [Segment<'a>],
) -> impl Iterator<Item = (&'a Segment<'a>, usize)> {
    let segments = segments.iter().filter(|segment| segment.name() == "PLB");
    segments.flat_map(|segment| [3, 5, 7, 9, 11, 13].map(|position| (segment, position)))
}

fn adjustment_detail(
    remittance: &Remittance<'_>,
    segment: &Segment<'_>,
    position: usize,
    sum: Decimal,
) -> Value {
    let (reason, number) = (segment.part(position, 1), segment.part(position, 2));
    let kind = json!({ "coding": [
        coding(systems::PAYMENT_TYPE, "adjustment", "Adjustment"),
        coding(systems::PROVIDER_ADJUSTMENT, reason, reasons::provider_adjustment(reason)),
    ] });
    let number = (!number.is_empty()).then(|| json!({ "value": number }));
    json!({
        "identifier": number,
        "type": kind,
        "date": remittance.payment.day(),
        "amount": remittance.context.money(sum),
    })
}
