//! X12 820 premium payments, made by an employer, state or exchange for its members. Each ENT loop
//! that names a person becomes a separate `Part` (a group of resources that are stored together),
//! as does the overall payment.

use rust_decimal::Decimal;
use schema_conversion::{Part, PartList, SkippedItem, coding, concept};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::context::{Context, Span, amount};
use crate::coverage::Policy;
use crate::envelope::Unit;
use crate::find::{reference, split_loops};
use crate::insured::Insured;
use crate::part_builder::{PartBuilder, refer, skipped_part};
use crate::party::{Party, parties};
use crate::payment::{Details, Payment};
use crate::segment::Segment;
use crate::systems;

/// Reads each member of a payment, then the overall payment.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let segments = context.set.segments.get(1..).unwrap_or_default();
    let (head, entities) = split_loops(segments, |segment| segment.name() == "ENT");
    let payment = Payment::new(context, head);
    let mut details = Details::default();
    let mut above = vec![head];
    for own in entities {
        let money = own.iter().filter(|one| matches!(one.name(), "ENT" | "RMR" | "ADX"));
        above.extend(money.map(std::slice::from_ref));
        let paid = paid_amount(own);
        let unit = Unit { set: context.set, above: vec![head], own };
        // A loop without a person is a summary for several members, or the input contains only the
        // overall payment.
        let Some(party) = member(own) else {
            details.add(detail(context, &payment, own, paid, Value::Null), paid);
            continue;
        };
        let name = payment.name(&format!("member|{}", own.first().map_or("", |ent| ent.at(1))));
        details.add(detail(context, &payment, own, paid, refer("PaymentNotice", &name)), paid);
        let mut shelf = PartBuilder::default();
        let read = unit.check_size().and_then(|()| {
            let notice = notice(context, &payment, &mut shelf, own, party, paid)?;
            shelf.put(name, &unit.start_path(), notice);
            Ok(())
        });
        parts.push(match read {
            Ok(()) => shelf.into_part(context, &unit),
            Err(left) => skipped_part(context, &unit, left),
        });
    }
    let unit = Unit { set: context.set, above, own: &[] };
    let mut shelf = PartBuilder::default();
    if let Err(left) = payment.put(&mut shelf, details) {
        shelf.left.push(left);
    }
    let place = head.first().or(context.set.segments.first());
    let place = place.map_or_else(String::new, |segment| context.set.segment_path(segment));
    parts.push(Part { place, ..shelf.into_part(context, &unit) });
}

/// Returns the insured person of an ENT loop.
fn member<'a>(own: &'a [Segment<'a>]) -> Option<Party<'a>> {
    let is_member = |party: &Party<'_>| matches!(party.segment.at(1), "IL" | "QE" | "EY" | "DO");
    parties(own).find(|party| is_member(party) && party.is_person())
}

/// Returns the total of the premiums and adjustments in an ENT loop.
fn paid_amount(own: &[Segment<'_>]) -> Decimal {
    let sums = own.iter().filter_map(|segment| match segment.name() {
        "RMR" => amount(segment.at(4)),
        "ADX" => amount(segment.at(1)),
        _ => None,
    });
    sums.sum()
}

fn detail(
    context: &Context<'_>,
    payment: &Payment<'_>,
    own: &[Segment<'_>],
    paid: Decimal,
    notice: Value,
) -> Value {
    let rmr = own.iter().find(|segment| segment.name() == "RMR");
    let number = rmr.map(|rmr| rmr.at(2)).filter(|number| !number.is_empty());
    json!({
        "identifier": number.map(|number| json!({ "value": number })),
        "type": { "coding": [coding(systems::PAYMENT_TYPE, "payment", "Payment")] },
        "response": notice,
        "date": payment.day(),
        "amount": context.money(paid),
    })
}

fn notice(
    context: &Context<'_>,
    payment: &Payment<'_>,
    shelf: &mut PartBuilder,
    own: &[Segment<'_>],
    party: Party<'_>,
    paid: Decimal,
) -> Result<Value, SkippedItem> {
    let left = |segment, code, reason: &str| {
        Err(SkippedItem::new(code, context.set.segment_path(segment), reason))
    };
    let is_money = |segment: &&Segment<'_>| segment.name() == "RMR";
    if let Some(rmr) = own.iter().filter(is_money).find(|rmr| amount(rmr.at(4)).is_none()) {
        return left(rmr, ErrorCode::FileValue, "the amount (RMR04) is not a number");
    }
    let (kind, number) = party.number();
    let known = ["0F", "POL", "17"].map(|qualifier| reference(own, qualifier));
    let known = known.into_iter().find(|number| !number.is_empty());
    let own_number = if kind == "34" { "" } else { number };
    let policy = if own_number.is_empty() { known.unwrap_or_default() } else { own_number };
    let insured = Insured {
        party,
        segments: own,
        policy,
        payer: payment.payee,
        holder: None,
        is_subscriber: true,
    };
    let Some(patient) = insured.put(shelf, context) else {
        let reason =
            "the member that the payment is for cannot be identified by member number or name";
        return left(party.segment, ErrorCode::FilePerson, reason);
    };
    let organization = |shelf: &mut PartBuilder, party: Option<Party<'_>>| {
        let found = party.map(|party| shelf.organization(context, party));
        found.filter(|one| !one.is_null()).unwrap_or_else(|| json!({ "display": "not named" }))
    };
    let insurer = organization(shelf, payment.payee);
    let policy = Policy {
        sponsor: payment.payer.map(|party| shelf.organization(context, party)).unwrap_or_default(),
        period: context
            .span_by_qualifier(own, &["582"])
            .or_else(|| context.span_by_qualifier(payment.head, &["582"]))
            .map(Span::period)
            .unwrap_or_default(),
        ..Policy::new("premium", &patient, insured, insurer.clone())
    };
    let coverage = policy.put(shelf, context);
    Ok(json!({
        "resourceType": "PaymentNotice",
        "status": "active",
        "request": coverage,
        "created": context.created(),
        "payment": payment.reference(),
        "paymentDate": payment.day(),
        "recipient": insurer,
        "amount": context.money(paid),
        "paymentStatus": concept(
            "http://terminology.hl7.org/CodeSystem/paymentstatus",
            "paid",
            "Paid",
        ),
    }))
}
