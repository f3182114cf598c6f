//! X12 835 remittance advice. Each CLP loop becomes a separate `Part` (a group of resources that
//! are stored together), as does the overall payment.

mod balance;
mod benefit;

use schema_conversion::{DraftName, PartList};

use crate::context::Context;
use crate::envelope::Unit;
use crate::find::{find, split_loops};
use crate::part_builder::{PartBuilder, skipped_part};
use crate::payment::Payment;
use crate::segment::Segment;

/// The data shared by all claims of a payment.
struct Remittance<'a> {
    context: &'a Context<'a>,
    payment: Payment<'a>,
    /// For each LX loop, its header segments and its claims.
    groups: Vec<(&'a [Segment<'a>], Vec<&'a [Segment<'a>]>)>,
    /// Provider-level adjustments, which do not belong to any claim.
    adjustments: &'a [Segment<'a>],
}

/// Reads each claim of a payment, then the overall payment.
pub(crate) fn read(context: &Context<'_>, parts: &mut PartList) {
    let remittance = Remittance::new(context);
    // The bytes stored for an overall payment contain only claim numbers and amounts, and no
    // patient data. If the input is such a summary, its claims are not converted individually.
    let is_summary = find(context.set.segments, "NM1", "QC").is_none()
        && context.set.segments.iter().all(|segment| segment.name() != "SVC");
    if !is_summary {
        for (lx, claims) in &remittance.groups {
            for own in claims {
                let unit = Unit { set: context.set, above: vec![remittance.payment.head, lx], own };
                let mut shelf = PartBuilder::default();
                let read =
                    unit.check_size().and_then(|()| benefit::put(&remittance, &unit, &mut shelf));
                parts.push(match read {
                    Ok(()) => shelf.into_part(context, &unit),
                    Err(left) => skipped_part(context, &unit, left),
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
        let (first, others) = split_loops(body, |segment| segment.name() == "LX");
        let groups = [first].into_iter().chain(others).filter(|group| !group.is_empty());
        let groups = groups.map(|group| split_loops(group, |segment| segment.name() == "CLP"));
        Self {
            context,
            payment: Payment::new(context, head),
            groups: groups.collect(),
            adjustments,
        }
    }

    /// Returns the `DraftName` that identifies a claim's adjudication. A reversal is a separate
    /// adjudication.
    fn benefit_name(&self, clp: &Segment<'_>) -> DraftName {
        let decided = [1, 7, 2, 3, 4].map(|position| clp.at(position)).join("|");
        self.payment.name(&format!("payment|{decided}"))
    }
}
