//! 835: what an insurer paid. Each CLP loop is a part of its own, and so is the payment as a whole.

mod balance;
mod benefit;

use schema_drafts::{DraftName, PartList};

use crate::context::Context;
use crate::envelope::Unit;
use crate::find::{find, loops};
use crate::payment::Payment;
use crate::segment::Segment;
use crate::shelf::{Shelf, part_left};

/// What all claims of a payment share.
struct Remittance<'a> {
    context: &'a Context<'a>,
    payment: Payment<'a>,
    /// The claims of each LX loop, with what stands before them.
    groups: Vec<(&'a [Segment<'a>], Vec<&'a [Segment<'a>]>)>,
    /// Changes to the payment that concern no claim.
    adjustments: &'a [Segment<'a>],
}

/// Reads every claim of a payment, and the payment.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let remittance = Remittance::new(context);
    // The payment alone keeps no person: only numbers and amounts of its claims.
    let is_summary = find(context.set.segments, "NM1", "QC").is_none()
        && context.set.segments.iter().all(|segment| segment.name() != "SVC");
    if !is_summary {
        for (lx, claims) in &remittance.groups {
            for own in claims {
                let unit = Unit { set: context.set, above: vec![remittance.payment.head, lx], own };
                let mut shelf = Shelf::default();
                let read =
                    unit.check_size().and_then(|()| benefit::put(&remittance, &unit, &mut shelf));
                parts.push(match read {
                    Ok(()) => shelf.into_part(context, &unit),
                    Err(left) => part_left(context, &unit, left),
                });
            }
        }
    }
    parts.push(balance::part(&remittance));
}

impl<'a> Remittance<'a> {
    fn new(context: &'a Context<'a>) -> Self {
        let segments = context.set.segments.get(1..).unwrap_or_default();
        let at = |names: &[&str], from: &'a [Segment<'a>]| {
            let found = from.iter().position(|segment| names.contains(&segment.name()));
            from.split_at_checked(found.unwrap_or(from.len())).unwrap_or((from, &[]))
        };
        let (head, rest) = at(&["LX", "CLP", "PLB"], segments);
        let (body, adjustments) = at(&["PLB"], rest);
        let (first, others) = loops(body, |segment| segment.name() == "LX");
        let groups = [first].into_iter().chain(others).filter(|group| !group.is_empty());
        let groups = groups.map(|group| loops(group, |segment| segment.name() == "CLP"));
        Self {
            context,
            payment: Payment::new(context, head),
            groups: groups.collect(),
            adjustments,
        }
    }

    /// The draft name of what was decided about a claim. A reversal is a decision of its own.
    fn benefit_name(&self, clp: &Segment<'_>) -> DraftName {
        let decided = [1, 7, 2, 3, 4].map(|position| clp.at(position)).join("|");
        self.payment.name(&format!("payment|{decided}"))
    }
}
